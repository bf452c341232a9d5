//! A default check lets a sync overtake an operation.

use concord::Check;
use concord::crdt::{Convergence, Delivery, Replicated};
use concord_checker::engine::Walks;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;

use crate::command::command_for;
use crate::{Bag, violation};

const REMEDY: &str = "a sync has overtaken an operation";

/// A counter that sends numbered increments, and also merges states.
#[derive(Clone)]
struct Counter {
    me: usize,
    counts: [u32; 2],
    /// The number from which an increment counts even if a state has carried it.
    recounts_from: u32,
}

enum Message {
    Increment(u32),
    State([u32; 2]),
}

impl Counter {
    fn state(&self) -> Message {
        Message::State(self.counts)
    }
}

impl Replicated for Counter {
    type Op = ();
    type Message = Message;
    type Value = u32;

    fn ops(&self, _: char) -> Vec<()> {
        vec![()]
    }

    fn apply(&mut self, (): &()) -> Option<Message> {
        self.counts[self.me] += 1;
        Some(Message::Increment(self.counts[self.me]))
    }

    fn receive(&mut self, message: &Message) {
        let peer = 1 - self.me;
        let count = &mut self.counts[peer];
        match *message {
            Message::Increment(number) => {
                *count += u32::from(number > *count || number >= self.recounts_from)
            }
            Message::State(counts) => *count = counts[peer].max(*count),
        }
    }

    fn value(&self) -> u32 {
        self.counts.iter().sum()
    }
}

fn counter(recounts_from: u32) -> Convergence<Counter> {
    let new = move |me| Counter {
        me,
        counts: [0; 2],
        recounts_from,
    };
    Convergence::new(new).replicas(2).operations(2)
}

fn with_each_sync(recounts_from: u32) -> [Convergence<Counter>; 4] {
    let check = || counter(recounts_from);
    [
        check().merges(1, Counter::state),
        check().deltas(1, |from, _| from.state()),
        check().requests(1, |_| (), |from, ()| from.state()),
        check().sessions(1, |one, other| {
            one.receive(&other.state());
            other.receive(&one.state());
        }),
    ]
}

#[test]
fn counter_that_ignores_overtaken_operations_holds() {
    for check in with_each_sync(u32::MAX) {
        check.walks(8).run().assert_holds();
    }
}

#[test]
fn overtaken_operations_arrive_once_and_in_the_delivery_order() {
    /// The last character of each author that has arrived in an operation's own message.
    struct Ordered(Bag, [char; 2]);

    impl Replicated for Ordered {
        type Op = char;
        type Message = (Option<usize>, String);
        type Value = String;

        fn ops(&self, fresh: char) -> Vec<char> {
            self.0.ops(fresh)
        }

        fn apply(&mut self, item: &char) -> Option<Self::Message> {
            Some((Some(self.0.index), self.0.apply(item)?))
        }

        fn receive(&mut self, (author, items): &Self::Message) {
            if let Some((author, item)) = author.zip(items.chars().next()) {
                assert!(std::mem::replace(&mut self.1[author], item) < item);
            }
            self.0.receive(items);
        }

        fn value(&self) -> String {
            self.0.value()
        }
    }

    for delivery in [Delivery::Causal, Delivery::PerSender] {
        let check = Convergence::new(|index| Ordered(Bag::new(index), [' '; 2]))
            .replicas(2)
            .operations(2)
            .delivery(delivery)
            .merges(1, |replica| (None, replica.value()))
            .walks(40)
            .walk_operations(20);
        check.run().assert_holds();
        violation(check.duplicates(1));
    }
}

#[test]
fn operation_that_counts_twice_after_any_sync_is_a_violation() {
    for check in with_each_sync(1) {
        let report = check.run();
        let found = report.violation().expect("it diverges");
        assert!(found.to_string().contains(REMEDY), "{report}");
        assert_eq!(found.operations(), 1);
        let rerun = check.rerun(found.counterexample());
        assert_eq!(rerun.verdict, RerunVerdict::Confirmed);
        let checked = Check::from(check).run();
        assert_eq!(checked.verdict("converges"), Verdict::Violated);
    }
}

#[test]
fn explicit_duplicates_and_delivery_decide_about_overtaken_operations() {
    let check = || counter(1).merges(2, Counter::state);
    check().duplicates(0).run().assert_holds();
    check().delivery(Delivery::Never).run().assert_holds();
    violation(check().duplicates(1));
}

#[test]
fn command_saves_a_counterexample_that_replays() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    for (arguments, expected) in [
        ("check --workers 2", 1),
        ("check --timeout 600", 1),
        ("check --bound duplicates=0", 0),
        ("check --bound overtaken=1", 1),
        (&format!("check --out {out}"), 1),
        (&format!("rerun {out}"), 0),
    ] {
        let (code, text) = command_for("counter", counter(1).merges(1, Counter::state), arguments);
        assert_eq!(code, expected, "{arguments}\n{text}");
        assert!(!text.contains("never"), "{arguments}\n{text}");
    }
}

#[test]
fn walks_overtake_operations_beyond_the_bounds_of_the_search() {
    let check = || counter(4).merges(1, Counter::state).walk_operations(12);
    check().run().assert_holds();
    let found = violation(check().walks(100));
    assert!(found.to_string().contains(REMEDY), "{found}");
    let simulated = Check::from(check()).simulate(Walks::mixed(0, 100));
    assert_eq!(simulated.verdict("converges"), Verdict::Violated);

    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    for (arguments, expected) in [
        (format!("check --out {out}"), 1),
        (format!("rerun {out}"), 0),
    ] {
        let (code, text) = command_for("counter", check().walks(100), &arguments);
        assert_eq!(code, expected, "{arguments}\n{text}");
    }
}
