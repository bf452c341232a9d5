//! A default check lets a sync overtake an operation, and warns of a violation.

use concord::checker::Walks;
use concord::crdt::{Convergence, Delivery, Replicated};
use concord::{Check, Verdict};

use crate::command::command_for;
use crate::{Bag, violation};

const WARNING: &str = "`converges` is violated if a sync overtakes an operation";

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
fn counter_that_ignores_overtaken_operations_passes_a_strict_check() {
    for check in with_each_sync(u32::MAX) {
        check.walks(8).strict().run().assert_holds();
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
            .walk_operations(20)
            .strict();
        check.run().assert_holds();
        violation(check.duplicates(1));
    }
}

#[test]
fn operation_that_counts_twice_after_any_sync_warns_and_fails_a_strict_check() {
    for check in with_each_sync(1) {
        let report = check.run();
        report.assert_holds();
        let [warning] = report.warnings() else {
            panic!("{report}")
        };
        assert!(
            warning.starts_with(WARNING) && warning.contains("1 late;"),
            "{report}"
        );
        let strict = check.strict();
        assert_eq!(strict.run().verdict(), Verdict::Unknown);
        assert_eq!(
            Check::from(strict).run().verdict("no_warnings"),
            Verdict::Violated
        );
    }
}

#[test]
fn explicit_duplicates_and_delivery_decide_about_overtaken_operations() {
    let check = || counter(1).merges(2, Counter::state).strict();
    check().duplicates(0).run().assert_holds();
    check().delivery(Delivery::Never).run().assert_holds();
    violation(check().duplicates(1));
}

#[test]
fn command_turns_the_warning_into_a_counterexample_that_replays() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    for (arguments, expected) in [
        ("check", 0),
        ("check --strict", 1),
        ("check --strict --workers 2", 1),
        ("check --strict --timeout 600", 1),
        ("check --strict --bound duplicates=0", 0),
        (&format!("check --bound overtaken=1 --out {out}"), 1),
        (&format!("rerun {out}"), 0),
    ] {
        let (code, text) = command_for("counter", counter(1).merges(1, Counter::state), arguments);
        assert_eq!(code, expected, "{arguments}\n{text}");
    }
}

#[test]
fn walks_overtake_operations_beyond_the_bounds_of_the_search() {
    let check = || counter(4).merges(1, Counter::state).walk_operations(12);
    check().strict().run().assert_holds();
    let report = check().walks(100).run();
    assert!(report.to_string().contains(WARNING), "{report}");
    let simulated = Check::from(check()).simulate(Walks::mixed(0, 100));
    assert!(
        simulated.sampled().unwrap().warnings[0].starts_with(WARNING),
        "{simulated}"
    );
}

#[test]
fn warning_names_a_command_that_finds_a_counterexample() {
    for (recounts_from, subcommand, flags) in [
        (2, "check", "counter"),
        (4, "simulate", "counter --walks 100"),
    ] {
        let check = || {
            counter(recounts_from)
                .merges(1, Counter::state)
                .walk_operations(12)
        };
        let report = check().walks(100).run();
        let warning = &report.warnings()[0];
        assert!(warning.contains("`duplicates(1)`"), "{warning}");
        let prefix = format!("{subcommand} --bound overtaken=1");
        let command = warning
            .split('`')
            .find(|part| part.starts_with(&prefix))
            .expect(warning);
        let (code, text) = command_for("counter", check(), &format!("{command} {flags}"));
        assert_eq!(code, 1, "{command}\n{text}");
    }
}
