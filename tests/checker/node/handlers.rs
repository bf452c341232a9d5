//! The means of a handler, on a node that hands out ids and on one that gossips a number.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use concord_checker::Checked;
use concord_logs::history::Model as DataType;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use concord_search::model::Verdict;

/// The behaviour of [`Ids`].
#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Durable,
    Volatile,
    /// Keeps its count through [`Node::restart`].
    Moved,
    Random,
    Silent,
    Panics,
    Asserts,
    Misaddresses,
}

/// Node 0 counts, and the others ask it. The type has none of `Clone`, `Eq`, `Hash` and `Send`.
struct Ids(Rc<Cell<u8>>);

impl Node for Ids {
    type Call = ();
    type Reply = u8;
    type Message = (u32, Option<u8>);
    type Timer = ();
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        Ids(Rc::new(Cell::new(context.durable().unwrap_or(0))))
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        match context.config() {
            Mode::Moved => self,
            _ => Ids::start(context),
        }
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.send(0, (id, None));
    }

    fn receive(&mut self, from: usize, (id, granted): Self::Message, context: &mut Context<Self>) {
        if let Some(granted) = granted {
            return context.reply(id, granted);
        }
        self.0.update(|count| count + 1);
        let mut next = self.0.get();
        match context.config() {
            Mode::Durable => context.save(&next),
            Mode::Random => next += context.choose(2) as u8,
            Mode::Silent => return,
            Mode::Panics => assert!(next < 2, "too many"),
            Mode::Asserts => context.assert(next < 2, "too many"),
            Mode::Misaddresses => context.send(2, (id, None)),
            Mode::Volatile | Mode::Moved => {}
        }
        context.send(from, (id, Some(next)));
    }

    fn view(&self) {}

    fn key(&self) -> Option<Key> {
        Some(Key::new(self.0.get()))
    }

    fn describe((_, granted): &Self::Message) -> Option<String> {
        granted.map(|id| format!("grant {id}"))
    }
}

fn ids(mode: Mode, scenario: Scenario) -> Checked<Model> {
    let calls: [&[()]; 2] = [&[], &[(), ()]];
    Nodes::<Ids>::replayed(scenario.clients(calls).converges(false))
        .config(mode)
        .history_invariant("unique", |calls, _| {
            let mut seen = BTreeSet::new();
            let mut replies = calls.iter().filter_map(|call| call.reply);
            replies.all(|id| seen.insert(id))
        })
        .history_invariant("ordered", |calls, _| {
            let mut pairs = calls.windows(2).filter(|pair| pair[0].precedes(&pair[1]));
            pairs.all(|pair| pair[1].reply.is_none() || pair[0].reply < pair[1].reply)
        })
        .run()
}

#[test]
fn history_invariant_sees_late_replies_across_crashes() {
    for (mode, verdict) in [
        (Mode::Durable, Verdict::Holds),
        (Mode::Moved, Verdict::Holds),
        (Mode::Volatile, Verdict::Violated),
    ] {
        let checked = ids(mode, Scenario::without_faults().crashes(1));
        assert_eq!(checked.verdict("unique"), verdict, "{checked}");
        assert_eq!(checked.verdict("ordered"), verdict, "{checked}");
    }
}

#[test]
fn data_loss_erases_saved_and_moved_state() {
    for mode in [Mode::Durable, Mode::Moved] {
        let checked = ids(mode, Scenario::without_faults().data_losses(1));
        assert_eq!(checked.verdict("unique"), Verdict::Violated, "{checked}");
    }
}

#[test]
fn every_random_choice_is_explored_and_shown() {
    ids(Mode::Volatile, Scenario::without_faults()).assert_holds();
    let text = ids(Mode::Random, Scenario::without_faults()).to_string();
    for part in ["unique: violated", "choose 1 at a", "deliver grant 2"] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn failing_handlers_violate_their_property() {
    for (mode, property, why) in [
        (Mode::Silent, "calls_return", "never gets a reply"),
        (Mode::Panics, "no_exception", "too many (at "),
        (Mode::Asserts, "assertions", "fails at a: too many"),
    ] {
        let checked = ids(mode, Scenario::without_faults());
        assert_eq!(checked.verdict(property), Verdict::Violated, "{checked}");
        assert!(checked.to_string().contains(why), "{checked}");
    }
}

#[test]
fn message_to_a_failed_node_does_not_violate_quiescence() {
    let scenario = Scenario::without_faults().duplicates(1).quiesces(true);
    let checked = ids(Mode::Panics, scenario);
    assert_eq!(checked.verdict("quiesces"), Verdict::Unknown, "{checked}");
}

#[test]
fn unknown_recipient_is_an_error_with_the_inputs() {
    let checked = ids(Mode::Misaddresses, Scenario::without_faults());
    let error = checked.error().unwrap();
    assert!(error.contains("unknown recipient 2"), "{error}");
    assert!(error.contains("inputs of a"), "{error}");
}

#[test]
fn node_without_ops_is_inconclusive_unless_no_call_is_requested() {
    for calls in [0, 1] {
        let scenario = Scenario::without_faults().calls(calls).converges(false);
        let checked = Nodes::<Ids>::replayed(scenario).run();
        assert_eq!(checked.holds(), calls == 0, "{checked}");
        assert_eq!(checked.to_string().contains("no call is made"), calls > 0);
    }
}

#[test]
#[should_panic(expected = "invalid scenario: `faulty_nodes`")]
fn invalid_scenario_is_refused() {
    _ = ids(Mode::Durable, Scenario::standard().faulty_nodes([2]));
}

/// Counts its own calls, and gossips all counts. With `ECHOES`, it also answers every message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Counter<const ECHOES: bool>([u8; 2]);

impl<const ECHOES: bool> Node for Counter<ECHOES> {
    type Call = u8;
    type Reply = ();
    type Message = [u8; 2];
    type Timer = &'static str;
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer("gossip", None);
        Counter(context.durable().unwrap_or_default())
    }

    fn call(&mut self, id: u32, amount: u8, context: &mut Context<Self>) {
        self.0[context.node()] += amount;
        context.save(&self.0);
        context.reply(id, ());
    }

    fn receive(&mut self, from: usize, counts: [u8; 2], context: &mut Context<Self>) {
        self.0 = [0, 1].map(|node| self.0[node].max(counts[node]));
        context.save(&self.0);
        if ECHOES {
            context.send(from, self.0);
        }
    }

    fn timer(&mut self, name: &'static str, context: &mut Context<Self>) {
        context.broadcast(self.0);
        context.set_timer(name, None);
    }

    fn view(&self) -> u8 {
        self.0.iter().sum()
    }

    fn ops(&self) -> Vec<u8> {
        vec![1]
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(self.0))
    }
}

#[test]
fn cloned_and_replayed_nodes_have_equal_state_counts() {
    let scenario = Scenario::standard().calls(1).timer_messages(1);
    let scenario = scenario.eventual(DataType::Counter).expect(1);
    let run = |nodes: Nodes<Counter<false>>| nodes.check().allow("vacuous:eventual").run();
    let cloned = run(Nodes::cloned(scenario.clone()));
    let replayed = run(Nodes::replayed(scenario));
    cloned.assert_holds();
    replayed.assert_holds();
    assert_eq!(cloned.states(), replayed.states());
}

#[test]
fn liveness_that_fails_only_at_the_bound_on_firings_is_inconclusive() {
    let scenario = Scenario::without_faults().calls(1).timer_firings(1);
    let checked = Nodes::<Counter<false>>::cloned(scenario).run();
    assert_eq!(checked.verdict("converges"), Verdict::Unknown, "{checked}");
    assert!(checked.to_string().contains("`timer_firings`"), "{checked}");
}

#[test]
fn endless_exchange_violates_quiescence() {
    let scenario = Scenario::without_faults().calls(0).converges(false);
    let scenario = scenario.timer_firings(1).quiesces(true);
    Nodes::<Counter<false>>::cloned(scenario.clone())
        .run()
        .assert_holds();
    let checked = Nodes::<Counter<true>>::cloned(scenario).run();
    assert_eq!(checked.verdict("quiesces"), Verdict::Violated, "{checked}");
}

#[test]
fn scenario_files_have_the_keys_of_the_builder() {
    let text = "calls = 1\nlosses = 1\nfaulty_nodes = [1]\ntimer_firings = { gossip = [2, 0] }";
    let built = Scenario::without_faults()
        .calls(1)
        .losses(1)
        .faulty_nodes([1]);
    let scenarios = [
        Scenario::read(text.as_bytes()).unwrap(),
        built.timer_firings_of("gossip", &[2, 0]),
    ];
    let [read, built] =
        scenarios.map(|scenario| Nodes::<Counter<false>>::cloned(scenario).run().to_string());
    assert_eq!(read, built);
    assert!(read.contains("gossip 2/0; faults only at b"), "{read}");
}

#[test]
fn invalid_keys_of_time_and_bounds_are_named() {
    for (text, why) in [
        ("clock_drift = 5", "`clock_drift`"),
        ("clock_drift = nan", "`clock_drift`"),
        ("max_delay = -1", "`max_delay`"),
        ("max_delay = 1\nfast_timers = true", "excludes"),
        ("timer_firings = 256", "`timer_firings`"),
        ("timer_firings = [1, 1, 1]", "one for each node"),
        ("timer_firings = { \"retry:1\" = 1 }", "`retry:1`"),
        ("faulty_nodes = []", "`faulty_nodes`"),
        ("quiesces = true\n[crdt]", "`quiesces` needs `calls`"),
    ] {
        let error = Scenario::read(text.as_bytes())
            .err()
            .expect(text)
            .to_string();
        assert!(error.contains(why), "{text}: {error}");
    }
}

/// Schedules two equal events, and counts their firings. With the configuration `true`, it then sets that timer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Events(u8);

impl Node for Events {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        for seconds in [1, 2] {
            context.add_timer((), Duration::from_secs(seconds));
        }
        if *context.config() {
            context.set_timer((), None);
        }
        Events(0)
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn timer(&mut self, (): (), _: &mut Context<Self>) {
        self.0 += 1;
    }

    fn view(&self) -> u8 {
        self.0
    }
}

#[test]
fn added_timers_each_fire_unless_the_timer_is_set_again() {
    for (sets_again, firings) in [(false, 2), (true, 1)] {
        let scenario = Scenario::without_faults().nodes(1).calls(0).expect(firings);
        let nodes = Nodes::<Events>::cloned(scenario.converges(false)).config(sets_again);
        nodes.run().assert_holds();
    }
}

/// Returns a message until it has done so as often as its configuration says.
struct Echo(u32);

impl Node for Echo {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 0 {
            context.send(1, ());
        }
        Echo(*context.config())
    }

    fn receive(&mut self, from: usize, (): (), context: &mut Context<Self>) {
        if self.0 > 0 {
            self.0 -= 1;
            context.send(from, ());
        }
    }

    fn view(&self) {}

    fn key(&self) -> Option<Key> {
        Some(Key::inputs())
    }
}

#[test]
fn key_of_inputs_closes_an_endless_exchange_but_not_a_long_one() {
    let scenario = Scenario::without_faults()
        .calls(0)
        .converges(false)
        .quiesces(true);
    let check = |echoes: u32| {
        Nodes::<Echo>::replayed(scenario.clone())
            .config(echoes)
            .run()
    };
    assert_eq!(check(u32::MAX).verdict("quiesces"), Verdict::Violated);
    let checked = check(100);
    assert!(
        checked
            .error()
            .is_some_and(|why| why.contains("too coarse")),
        "{checked}"
    );
}

/// Counts the messages that it receives. Node 0 sends one to node 1.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Tally(u8);

impl Node for Tally {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 0 {
            context.send(1, ());
        }
        Tally(0)
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {
        self.0 += 1;
    }

    fn view(&self) -> u8 {
        self.0
    }
}

#[test]
fn link_fails_only_if_one_of_its_ends_is_faulty() {
    for fault in [Scenario::losses, Scenario::duplicates, Scenario::partitions] {
        for faulty in 0..3 {
            let scenario = Scenario::without_faults()
                .nodes(3)
                .calls(0)
                .converges(false);
            let checked = Nodes::<Tally>::cloned(fault(scenario, 1).faulty_nodes([faulty]))
                .eventually_always("once", |views| views[1] == Some(1))
                .run();
            assert_eq!(checked.has_violation(), faulty != 2, "{checked}");
        }
    }
}
