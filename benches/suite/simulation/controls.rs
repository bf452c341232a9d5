//! Two plain random schedulers, such as an author would write for one protocol. Their numbers were chosen for Raft,
//! with knowledge of its bugs.

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::protocol::{Bug, NODES, Protocol, Step, Timer, is_safe};

/// The number of steps after which a search for a bug gives up.
pub(crate) const MAX_STEPS: u64 = 1_000_000;

/// A scheduler, which takes one run on a new cluster.
type Control<P> = fn(&mut Cluster<P>, &mut ChaCha8Rng);

/// Returns the number of steps of all runs up to the first violation.
pub(crate) fn steps_to_find<P: Protocol>(
    control: Control<P>,
    bug: Option<Bug>,
    seed: u64,
) -> Option<u64> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut steps = 0;
    while steps < MAX_STEPS {
        let mut cluster = Cluster::new(bug);
        control(&mut cluster, &mut random);
        steps += u64::from(cluster.steps);
        if cluster.has_failed {
            return (steps <= MAX_STEPS).then_some(steps);
        }
    }
    None
}

struct Packet<P: Protocol> {
    from: usize,
    to: usize,
    message: P::Message,
}

enum Input<P: Protocol> {
    Call,
    Receive(usize, P::Message),
    Fire(Timer),
    Restart,
}

/// The nodes of one run, and the check of their property.
pub(crate) struct Cluster<P: Protocol> {
    nodes: [P; NODES],
    views: [Option<P::View>; NODES],
    bug: Option<Bug>,
    now: f64,
    steps: u32,
    /// The highest version that any call has returned.
    version: usize,
    /// For each open call, the value of `version` when it was made.
    open_calls: [Option<usize>; NODES],
    has_failed: bool,
}

impl<P: Protocol> Cluster<P> {
    fn new(bug: Option<Bug>) -> Self {
        Cluster {
            nodes: Default::default(),
            views: [(); NODES].map(|()| Some(P::default().view())),
            bug,
            now: 0.0,
            steps: 0,
            version: 0,
            open_calls: [None; NODES],
            has_failed: false,
        }
    }

    /// Counts a step, unless the run has ended.
    fn advance(&mut self, max_steps: u32) -> bool {
        let continues = !self.has_failed && self.steps < max_steps;
        self.steps += u32::from(continues);
        continues
    }

    fn handle(&mut self, node: usize, input: Input<P>) -> Step<P> {
        let mut step = Step::new(node, self.now, self.bug);
        let state = &mut self.nodes[node];
        let open_call = &mut self.open_calls[node];
        match input {
            Input::Call if open_call.is_some() => {}
            Input::Call => {
                *open_call = Some(self.version);
                state.call(self.steps, &mut step);
            }
            Input::Receive(from, message) => state.receive(from, message, &mut step),
            Input::Fire(timer) => state.fire(timer, &mut step),
            Input::Restart => {
                *open_call = None;
                state.restart(&mut step);
            }
        }
        if let Some(reply) = step.reply
            && let Some(min_version) = open_call.take()
            && let Some(version) = reply
        {
            self.has_failed |= version < min_version;
            self.version = self.version.max(version);
        }
        self.views[node] = Some(state.view());
        self.has_failed |= !is_safe::<P>(&self.views);
        step
    }
}

fn packets<P: Protocol>(step: Step<P>) -> impl Iterator<Item = Packet<P>> {
    let from = step.node;
    let sends = step.sends.into_iter();
    sends.map(move |(to, message)| Packet { from, to, message })
}

fn pick<T: Copy>(options: &[T], random: &mut ChaCha8Rng) -> T {
    *options.choose(random).expect("there is an option")
}

enum Event<P: Protocol> {
    Client,
    Nemesis,
    Expiry(usize, Timer),
    Arrival(Packet<P>),
}

/// The future events of a timed run, each with its time.
struct Agenda<P: Protocol>(Vec<(f64, Event<P>)>);

impl<P: Protocol> Agenda<P> {
    fn pop(&mut self) -> (f64, Event<P>) {
        let indices = 0..self.0.len();
        let first = indices.min_by(|one, other| self.0[*one].0.total_cmp(&self.0[*other].0));
        self.0.swap_remove(first.expect("the client never stops"))
    }

    /// Starts and cancels the timers of a node after its step.
    fn set_timers(&mut self, state: &P, step: &Step<P>, restarts: bool, random: &mut ChaCha8Rng) {
        for timer in Timer::ALL {
            let is_expiry = |event: &Event<P>| match *event {
                Event::Expiry(node, kind) => node == step.node && kind == timer,
                _ => false,
            };
            if restarts || step.resets(timer) || !state.is_set(timer) {
                self.0.retain(|(_, event)| !is_expiry(event));
            }
            if state.is_set(timer) && !self.0.iter().any(|(_, event)| is_expiry(event)) {
                let time = step.now + timer.millis(random.random());
                self.0.push((time, Event::Expiry(step.node, timer)));
            }
        }
    }
}

/// Runs 1,000 steps in the manner of Jepsen: real timeouts, exponential latencies, one steady client, and a nemesis
/// that heals the network, isolates a node or restarts one.
pub(crate) fn timed<P: Protocol>(cluster: &mut Cluster<P>, random: &mut ChaCha8Rng) {
    let mean_latency = pick(&[10.0, 50.0, 100.0], random);
    let mut agenda = Agenda(vec![(0.0, Event::Client), (300.0, Event::Nemesis)]);
    for (node, state) in cluster.nodes.iter().enumerate() {
        agenda.set_timers(state, &Step::new(node, 0.0, None), true, random);
    }
    let mut isolated = None;
    while cluster.advance(1_000) {
        let (now, event) = agenda.pop();
        cluster.now = now;
        let any_node = random.random_range(0..NODES);
        let (node, input) = match event {
            Event::Client => {
                agenda
                    .0
                    .push((now + random.random_range(0.0..200.0), event));
                (any_node, Input::Call)
            }
            Event::Nemesis => {
                agenda
                    .0
                    .push((now + random.random_range(0.0..600.0), event));
                if random.random_ratio(2, 3) {
                    isolated = pick(&[None, Some(any_node)], random);
                    continue;
                }
                (any_node, Input::Restart)
            }
            Event::Expiry(node, timer) => (node, Input::Fire(timer)),
            Event::Arrival(Packet { from, to, message }) => {
                if (isolated == Some(from)) != (isolated == Some(to)) {
                    continue;
                }
                (to, Input::Receive(from, message))
            }
        };
        let restarts = matches!(input, Input::Restart);
        let step = cluster.handle(node, input);
        agenda.set_timers(&cluster.nodes[node], &step, restarts, random);
        for packet in packets(step) {
            let latency = -mean_latency * (1.0 - random.random::<f64>()).ln();
            agenda.0.push((now + latency, Event::Arrival(packet)));
        }
    }
}

#[derive(Clone, Copy)]
enum Action {
    Deliver,
    Fire(Timer),
    Call,
    Restart,
}

/// Runs 100 steps with at most two restarts. The run draws a weight for each kind of action, and holds back the
/// messages on a third of the links, which change at random steps. Timers ignore the clock, which has a random pace.
pub(crate) fn held<P: Protocol>(cluster: &mut Cluster<P>, random: &mut ChaCha8Rng) {
    let weights = [
        (Action::Deliver, [1.0; 3]),
        (Action::Fire(Timer::Timeout), [0.01, 0.03, 0.1]),
        (Action::Fire(Timer::Tick), [0.03, 0.1, 0.3]),
        (Action::Call, [0.03, 0.1, 0.3]),
        (Action::Restart, [0.0, 0.01, 0.05]),
    ];
    let weights = weights.map(|(action, options)| (action, pick(&options, random)));
    let max_pause = pick(&[6.0, 20.0, 60.0], random);
    let mut network = Vec::<Packet<P>>::new();
    let mut is_held = [[false; NODES]; NODES];
    let mut restarts = 0;
    while cluster.advance(100) {
        cluster.now += random.random_range(0.0..max_pause);
        if random.random_ratio(1, 10) {
            (is_held.as_flattened_mut()).fill_with(|| random.random_ratio(1, 3));
        }
        // The index is that of a packet for a delivery, and otherwise that of a node.
        let is_enabled = |action, index: usize| match action {
            Action::Deliver => {
                (network.get(index)).is_some_and(|packet| !is_held[packet.from][packet.to])
            }
            _ if index >= NODES => false,
            Action::Fire(timer) => cluster.nodes[index].is_set(timer),
            Action::Call => {
                cluster.open_calls[index].is_none() && cluster.nodes[index].wants_call()
            }
            Action::Restart => restarts < 2,
        };
        let indices = 0..network.len().max(NODES);
        let enabled = |action| {
            indices
                .clone()
                .filter(move |index| is_enabled(action, *index))
        };
        let weight =
            |(action, weight): &(Action, f64)| enabled(*action).next().map_or(0.0, |_| *weight);
        let Ok(&(action, _)) = weights.choose_weighted(random, weight) else {
            continue;
        };
        let index = pick(&Vec::from_iter(enabled(action)), random);
        let step = match action {
            Action::Deliver => {
                let Packet { from, to, message } = network.swap_remove(index);
                cluster.handle(to, Input::Receive(from, message))
            }
            Action::Fire(timer) => cluster.handle(index, Input::Fire(timer)),
            Action::Call => cluster.handle(index, Input::Call),
            Action::Restart => {
                restarts += 1;
                cluster.handle(index, Input::Restart)
            }
        };
        network.extend(packets(step));
    }
}
