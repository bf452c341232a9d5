//! Compares the zone graph with a brute force over clock ticks, on random nodes, and walks with the zone graph.
//!
//! All bounds are whole milliseconds and none is strict, so ticks of one millisecond reach every state that real time does
//! (Henzinger, Manna and Pnueli, "What Good Are Digital Clocks?", 1992).

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use concord_checker::engine::Walks;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::model::Verdict;
use concord_search::proof::Method;
use fuzzer::{seed, sized};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const NODES: usize = 2;
const PHASES: u8 = 4;
const TIMERS: [&str; 2] = ["x", "y"];
/// The number of messages that a node sends after one start.
const SENDS: u8 = 2;

/// The phase of each node and its number of messages, or `None` if it is down.
type Views = Vec<Option<Automaton>>;

#[derive(Clone, Copy)]
enum Input {
    Start,
    Call,
    Receive(u8),
    Timer(usize),
}

#[derive(Clone, Copy, Debug)]
enum TimerChange {
    Keep,
    Cancel,
    /// Sets the timer, with a duration in milliseconds or without.
    Set(Option<u8>),
}

#[derive(Clone, Debug)]
struct Rule {
    phase: u8,
    /// The recipient and the body of a message.
    send: Option<(usize, u8)>,
    timers: [TimerChange; 2],
}

/// A random protocol with its environment.
#[derive(Clone, Debug)]
struct Case {
    /// The alternative rules for each node, phase and input. A random choice selects one.
    rules: Vec<Vec<Rule>>,
    /// Whether the drift is 50% instead of 0.
    drifts: bool,
    max_delay: Option<u8>,
    max_firings: Option<u8>,
    is_fifo: bool,
    /// The numbers of crashes, losses and duplicates.
    faults: [u8; 3],
}

impl Case {
    fn new(rng: &mut ChaCha8Rng) -> Self {
        let max_firings = rng.random_ratio(2, 3).then(|| rng.random_range(1..3));
        let rule = |rng: &mut ChaCha8Rng| Rule {
            phase: rng.random_range(0..PHASES),
            send: (rng.random_ratio(2, 5))
                .then(|| (rng.random_range(0..NODES), rng.random_range(0..2))),
            timers: [(); 2].map(|()| match rng.random_range(0..12) {
                0 => TimerChange::Cancel,
                // Without a bound on firings, such a timer would wait for its messages.
                1 if max_firings.is_some() => TimerChange::Set(None),
                2..7 => TimerChange::Set([2, 2, 4, 6, 0].choose(rng).copied()),
                _ => TimerChange::Keep,
            }),
        };
        let rules = (0..NODES * usize::from(PHASES) * 6).map(|_| {
            let options = 1 + usize::from(rng.random_ratio(1, 10));
            Vec::from_iter((0..options).map(|_| rule(rng)))
        });
        let rules = rules.collect();
        let fault = rng.random_range(0..6);
        Case {
            rules,
            drifts: rng.random_ratio(1, 3),
            max_delay: rng.random::<bool>().then(|| rng.random_range(0..4)),
            max_firings,
            is_fifo: rng.random_ratio(1, 4),
            faults: [0, 1, 2].map(|kind| u8::from(kind == fault)),
        }
    }

    /// Lets every timer fire at any time, at most twice.
    fn remove_durations(&mut self) {
        self.max_firings.get_or_insert(2);
        let rules = self.rules.iter_mut().flatten();
        for change in rules.flat_map(|rule| &mut rule.timers) {
            if let TimerChange::Set(duration) = change {
                *duration = None;
            }
        }
    }

    fn rules(&self, node: usize, phase: u8, input: Input) -> &[Rule] {
        let input = match input {
            Input::Start => 0,
            Input::Call => 1,
            Input::Receive(body) => 2 + usize::from(body),
            Input::Timer(timer) => 4 + timer,
        };
        &self.rules[(node * usize::from(PHASES) + usize::from(phase)) * 6 + input]
    }

    fn scenario(&self) -> Scenario {
        let [crashes, losses, duplicates] = self.faults;
        let mut scenario = Scenario::without_faults()
            .nodes(NODES)
            .clients([[()]])
            .converges(false)
            .audit(false)
            .fifo(self.is_fifo)
            .crashes(crashes)
            .losses(losses)
            .duplicates(duplicates)
            .clock_drift(if self.drifts { 0.5 } else { 0.0 });
        if let Some(millis) = self.max_delay {
            scenario = scenario.max_delay(Duration::from_millis(millis.into()));
        }
        if let Some(count) = self.max_firings {
            scenario = scenario.timer_firings(count);
        }
        scenario
    }
}

/// A node that follows the rules of a [`Case`].
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    serde::Serialize,
    serde::Deserialize,
)]
struct Automaton {
    phase: u8,
    sent: u8,
}

impl Automaton {
    /// Applies a rule, and returns its message.
    fn apply(&mut self, rule: &Rule) -> Option<(usize, u8)> {
        self.phase = rule.phase;
        let send = rule.send.filter(|_| self.sent < SENDS);
        self.sent += u8::from(send.is_some());
        send
    }

    fn handle(&mut self, input: Input, context: &mut Context<Self>) {
        let case = context.config::<Case>();
        let rules = case.rules(context.node(), self.phase, input).to_vec();
        let choice = if rules.len() > 1 {
            context.choose(rules.len())
        } else {
            0
        };
        if let Some((to, body)) = self.apply(&rules[choice]) {
            context.send(to, body);
        }
        for (name, change) in TIMERS.into_iter().zip(rules[choice].timers) {
            match change {
                TimerChange::Keep => {}
                TimerChange::Cancel => context.cancel_timer(name),
                TimerChange::Set(millis) => {
                    context.set_timer(
                        name,
                        millis.map(|millis| Duration::from_millis(millis.into())),
                    );
                }
            }
        }
    }
}

impl Node for Automaton {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = &'static str;
    type View = Self;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Automaton::default();
        node.handle(Input::Start, context);
        node
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.handle(Input::Call, context);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, body: u8, context: &mut Context<Self>) {
        self.handle(Input::Receive(body), context);
    }

    fn timer(&mut self, name: &'static str, context: &mut Context<Self>) {
        self.handle(Input::Timer(usize::from(name == TIMERS[1])), context);
    }

    fn view(&self) -> Self {
        *self
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Running {
    duration: Option<u8>,
    age: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Host {
    node: Automaton,
    timers: [Option<Running>; 2],
    firings: [u8; 2],
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Packet {
    from: usize,
    to: usize,
    body: u8,
    age: u8,
}

/// A state with the exact age of each timer and message.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct World {
    hosts: [Option<Host>; NODES],
    /// In the order of sending on each link.
    packets: Vec<Packet>,
    has_called: bool,
    faults: [u8; 3],
}

/// The brute force. If it ignores time, every timer can fire at once.
struct Oracle<'a> {
    case: &'a Case,
    ignores_time: bool,
}

impl Oracle<'_> {
    /// Returns the earliest and the latest expiry of a timer.
    fn expiry(&self, timer: Running) -> Option<[u8; 2]> {
        let duration = timer.duration.filter(|_| !self.ignores_time)?;
        let error = duration / 2 * u8::from(self.case.drifts);
        Some([duration - error, duration + error])
    }

    /// Returns the world after one tick at the nodes and senders that `ages` selects, unless a deadline passes.
    fn tick(&self, world: &World, ages: impl Fn(usize) -> bool) -> Option<World> {
        let mut next = world.clone();
        for node in (0..NODES).filter(|node| ages(*node)) {
            let timers = next.hosts[node]
                .iter_mut()
                .flat_map(|host| &mut host.timers);
            for timer in timers.flatten() {
                if let Some([_, latest]) = self.expiry(*timer) {
                    timer.age = Some(timer.age + 1).filter(|age| *age <= latest)?;
                }
            }
        }
        if let Some(max) = self.case.max_delay.filter(|_| !self.ignores_time) {
            for packet in next.packets.iter_mut().filter(|packet| ages(packet.from)) {
                packet.age = Some(packet.age + 1).filter(|age| *age <= max)?;
            }
        }
        Some(next)
    }

    fn handle(&self, world: &World, node: usize, input: Input) -> Vec<World> {
        let host = world.hosts[node].unwrap_or_default();
        let apply = |rule: &Rule| {
            let mut next = world.clone();
            let host = next.hosts[node].insert(host);
            for (timer, change) in host.timers.iter_mut().zip(rule.timers) {
                match change {
                    TimerChange::Keep => {}
                    TimerChange::Cancel => *timer = None,
                    TimerChange::Set(duration) => *timer = Some(Running { duration, age: 0 }),
                }
            }
            let send = host.node.apply(rule);
            next.packets.extend(send.map(|(to, body)| Packet {
                from: node,
                to,
                body,
                age: 0,
            }));
            next.packets.sort_by_key(|packet| (packet.from, packet.to));
            next
        };
        let rules = self.case.rules(node, host.node.phase, input);
        rules.iter().map(apply).collect()
    }

    fn node_steps(&self, world: &World, node: usize, all: &mut Vec<World>) {
        let Some(host) = world.hosts[node] else {
            return all.extend(self.handle(world, node, Input::Start));
        };
        if node == 0 && !world.has_called {
            let mut next = world.clone();
            next.has_called = true;
            all.extend(self.handle(&next, node, Input::Call));
        }
        for (index, timer) in host.timers.into_iter().enumerate() {
            let is_due =
                |timer: Running| self.expiry(timer).is_none_or(|[min, _]| timer.age >= min);
            if timer.is_some_and(is_due) && self.case.max_firings != Some(host.firings[index]) {
                let mut next = world.clone();
                let host = next.hosts[node].insert(host);
                host.timers[index] = None;
                host.firings[index] += u8::from(self.case.max_firings.is_some());
                all.extend(self.handle(&next, node, Input::Timer(index)));
            }
        }
        if let Some(mut next) = spend(world, 0) {
            next.hosts[node] = None;
            all.push(next);
        }
    }

    fn packet_steps(&self, world: &World, index: usize, all: &mut Vec<World>) {
        let Packet { from, to, body, .. } = world.packets[index];
        let mut without = world.clone();
        without.packets.remove(index);
        if world.hosts[to].is_none() {
            return all.push(without);
        }
        all.extend(spend(&without, 1));
        let mut earlier = world.packets[..index].iter();
        if !(self.case.is_fifo && earlier.any(|other| (other.from, other.to) == (from, to))) {
            for next in spend(world, 2).into_iter().chain([without]) {
                all.extend(self.handle(&next, to, Input::Receive(body)));
            }
        }
    }

    /// Returns the worlds in which each node has started at some earlier time.
    fn initial(&self) -> Vec<World> {
        let faults = self.case.faults;
        let mut worlds = vec![World {
            faults,
            ..World::default()
        }];
        for node in 0..NODES {
            let started = worlds
                .iter()
                .flat_map(|world| self.handle(world, node, Input::Start));
            let aged = started.flat_map(|world| {
                let older = |world: &World| {
                    self.tick(world, |other| other == node)
                        .filter(|next| next != world)
                };
                std::iter::successors(Some(world), older)
            });
            worlds = aged.collect();
        }
        worlds
    }

    /// Returns the reachable views, unless there are more than `max` worlds.
    fn reachable_views(&self, max: usize) -> Option<BTreeSet<Views>> {
        let mut pending = self.initial();
        let mut visited = HashSet::<_, foldhash::fast::FixedState>::default();
        while let Some(world) = pending.pop() {
            if visited.contains(&world) {
                continue;
            }
            pending.extend(self.tick(&world, |_| true));
            (0..NODES).for_each(|node| self.node_steps(&world, node, &mut pending));
            (0..world.packets.len())
                .for_each(|index| self.packet_steps(&world, index, &mut pending));
            visited.insert(world);
            if visited.len() > max {
                return None;
            }
        }
        let views = |world: &World| world.hosts.map(|host| Some(host?.node)).to_vec();
        Some(visited.iter().map(views).collect())
    }
}

/// Returns the world with one fault of a kind less, if there is one left.
fn spend(world: &World, kind: usize) -> Option<World> {
    let left = world.faults[kind].checked_sub(1)?;
    let mut next = world.clone();
    next.faults[kind] = left;
    Some(next)
}

#[test]
fn timed_verdicts_agree_with_a_brute_force_over_ticks() {
    let cases = sized(5, 20);
    let max_worlds = sized(1_000, 4_000);
    let mut saved_by_time = 0;
    let mut violated = 0;
    let small = (0..).filter_map(|seed| {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let case = Case::new(&mut rng);
        let views = |ignores_time| {
            Oracle {
                case: &case,
                ignores_time,
            }
            .reachable_views(max_worlds)
        };
        let timed = views(false)?;
        let untimed = views(true)?;
        Some((seed, rng, case, timed, untimed))
    });
    for (seed, mut rng, case, timed, untimed) in small.take(cases) {
        // Half of the invariants hold only because of time, if such an invariant exists.
        let excluded = untimed.difference(&timed).last().filter(|_| rng.random());
        let forbidden = excluded.or(timed.last()).unwrap().clone();
        saved_by_time += usize::from(excluded.is_some());
        violated += usize::from(excluded.is_none());

        let reached = Arc::new(Mutex::new(BTreeSet::new()));
        let record = Arc::clone(&reached);
        let checked = Nodes::<Automaton>::cloned(case.scenario())
            .config(case.clone())
            .invariant("records", move |views| {
                record.lock().unwrap().insert(views.to_vec());
                true
            })
            .invariant("avoids", move |views| views != forbidden)
            .check()
            .method(Method::Search)
            .safety_only()
            .run();
        assert!(checked.is_complete(), "seed {seed}: {checked}");
        let expected = excluded.map_or(Verdict::Violated, |_| Verdict::Holds);
        assert_eq!(
            checked.verdict("avoids"),
            expected,
            "seed {seed}: {checked}"
        );
        assert_eq!(*reached.lock().unwrap(), timed, "seed {seed}");
    }
    println!("{cases} cases: {violated} violated, {saved_by_time} hold only because of time");
    assert!(saved_by_time.min(violated) >= cases / 10);
}

/// Returns a case with a scenario that may have any fault, and checks liveness.
fn walked_case(rng: &mut ChaCha8Rng) -> (Case, Scenario) {
    let mut case = Case::new(rng);
    if rng.random_ratio(1, 3) {
        case.remove_durations();
    }
    let scenario = case.scenario().converges(true).quiesces(true);
    let scenario = scenario
        .settle_steps(sized(40, 160))
        .slow_timers(rng.random_ratio(1, 5))
        .partitions(rng.random_ratio(1, 6).into())
        .data_losses(rng.random_ratio(1, 6).into())
        .faulty_nodes([0..1, 1..2, 0..2].choose(rng).unwrap().clone());
    (case, scenario)
}

/// Returns nodes with properties about a phase, and the views that their check has reached.
fn recorded(
    case: &Case,
    scenario: &Scenario,
    phase: u8,
) -> (Nodes<Automaton>, Arc<Mutex<BTreeSet<Views>>>) {
    let reached = Arc::new(Mutex::new(BTreeSet::new()));
    let record = Arc::clone(&reached);
    let has_phase = move |view: &Option<Automaton>| view.is_some_and(|node| node.phase == phase);
    let nodes = Nodes::<Automaton>::cloned(scenario.clone())
        .config(case.clone())
        .invariant("records", move |views| {
            record.lock().unwrap().insert(views.to_vec());
            true
        })
        .invariant("apart", move |views| !views.iter().all(has_phase))
        .eventually_always("leaves", move |views| !has_phase(&views[0]));
    (nodes, reached)
}

#[test]
fn walks_refute_no_property_that_the_search_proves() {
    let cases = sized(10, 40);
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut compared = 0;
    let mut proved = 0;
    let mut refuted = 0;
    let mut found = 0;
    while compared < cases {
        let (case, scenario) = walked_case(&mut rng);
        let oracle = Oracle {
            case: &case,
            ignores_time: false,
        };
        // A search that ends at a limit would spend its time on a hint.
        if oracle.reachable_views(sized(100, 400)).is_none() {
            continue;
        }
        compared += 1;
        let phase = rng.random_range(0..PHASES);
        let (nodes, searched_views) = recorded(&case, &scenario, phase);
        let searched = nodes.run();
        assert!(searched.is_complete(), "seed {}: {searched}", seed());
        let (nodes, walked_views) = recorded(&case, &scenario, phase);
        let walked = nodes.simulate(Walks::new(compared, sized(20, 50), 12).keep_going(true));
        let report = format!("seed {}, case {compared}: {searched}\n{walked}", seed());
        assert_eq!(walked.error(), None, "{report}");
        let searched_views = searched_views.lock().unwrap();
        let is_subset = walked_views.lock().unwrap().is_subset(&searched_views);
        assert!(is_subset, "a walk has left the state space; {report}");
        for property in ["apart", "leaves", "converges", "quiesces", "calls_return"] {
            let is_found = walked.verdict(property) == Verdict::Violated;
            if searched.verdict(property) == Verdict::Holds {
                assert!(!is_found, "false alarm for {property}; {report}");
                proved += 1;
            } else if searched.verdict(property) == Verdict::Violated {
                refuted += 1;
                found += usize::from(is_found);
            }
        }
    }
    let counts = format!("{proved} proved, {found} of {refuted} violations found");
    println!("seed {}, {cases} cases: {counts}", seed());
    assert!(proved >= cases && 2 * found > refuted, "{counts}");
}
