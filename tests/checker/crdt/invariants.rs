//! Tests invariants on the values of replicas, and what the table of networks says about properties.

use concord::crdt::spec::{self, Specification};
use concord::crdt::{Convergence, Delivery, Replicated, Schedule};
use serde_json::json;

use crate::command::command_for;
use crate::{Bag, violation};

/// A stock level from which only replica b takes, and only while it reads more than 0.
struct Stock {
    index: usize,
    level: i64,
}

impl Replicated for Stock {
    type Op = i64;
    type Message = i64;
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        match self.index {
            0 => vec![1],
            1 if self.level > 0 => vec![-1],
            _ => Vec::new(),
        }
    }

    fn apply(&mut self, change: &i64) -> Option<i64> {
        self.receive(change);
        Some(*change)
    }

    fn receive(&mut self, change: &i64) {
        self.level += change;
    }

    fn value(&self) -> i64 {
        self.level
    }
}

fn stock() -> Convergence<Stock> {
    Convergence::new(|index| Stock { index, level: 0 }).operations(3)
}

fn never_negative(delivery: Delivery) -> Convergence<Stock> {
    let check = stock().delivery(delivery);
    check.local_invariant("never_negative", |level| *level >= 0)
}

fn weakest(check: &Convergence<Stock>) -> Vec<String> {
    let networks = check.networks().weakest().into_iter();
    networks.map(|network| network.to_string()).collect()
}

#[test]
fn an_invariant_applies_to_a_replica_that_lacks_a_dependency() {
    never_negative(Delivery::Causal)
        .walks(20)
        .strict()
        .run()
        .assert_holds();
    for threads in [1, 2] {
        let found = violation(never_negative(Delivery::PerSender).threads(threads));
        assert_eq!(found.values(), ["1", "0", "-1"]);
        assert_eq!(found.counterexample().steps.len(), 4);
        let text = found.to_string();
        assert!(
            text.contains("c reads -1, which violates never_negative"),
            "{text}"
        );
        assert!(found.diagram().to_mermaid().contains("p2: reads -1"));
        let test = found.to_test("new");
        assert!(
            test.contains(r#"assert_ne!(format!("{c_after4:?}"), "-1""#),
            "{test}"
        );
    }
}

#[test]
fn walks_and_schedules_find_and_shrink_a_violation_that_reruns() {
    // One operation violates nothing, so only a walk can.
    let walked = violation(never_negative(Delivery::Any).operations(1).walks(200));
    assert!(walked.counterexample().is_simulated());
    let scheduled = (0..=u8::MAX).find_map(|seed| {
        let choice = |at: u8| {
            (
                seed.wrapping_mul(at * 2 + 1).rotate_left(at.into()),
                u16::from(seed.rotate_left(at.into())) << 8,
            )
        };
        let schedule = Schedule::from(Vec::from_iter((0..8).map(choice)));
        never_negative(Delivery::Any).replay(&schedule).err()
    });
    for found in [walked, scheduled.unwrap()] {
        assert_eq!(
            (found.property(), found.operations()),
            ("never_negative", 2)
        );
        let rerun = |check: Convergence<Stock>| check.rerun(found.counterexample()).exit_code();
        assert_eq!(rerun(never_negative(Delivery::Any)), 0, "{found}");
        assert_eq!(
            rerun(stock().local_invariant("never_negative", |_| true)),
            1
        );
    }
}

#[test]
fn an_invariant_on_all_replicas_sees_every_interleaving() {
    // The reduced search would let only one replica receive after the last operation.
    let check = || {
        let bag = Bag::check(|_, _| {}).replicas(4).operations(1);
        bag.invariant("not_halfway", |values| values != ["a", "", "a", "a"])
    };
    let found = violation(check());
    assert_eq!(found.counterexample().steps.len(), 3);
    let text = r#"a reads "a", b reads "", c reads "a", d reads "a", which violates not_halfway"#;
    assert!(found.to_string().contains(text), "{found}");
    assert_eq!(found.heals(), Some(true));
    assert_eq!(check().rerun(found.counterexample()).exit_code(), 0);
}

#[test]
fn shrinking_keeps_the_replicas_that_an_invariant_reads() {
    let check = stock().operations(1).walks(50);
    let found = violation(check.invariant("close", |levels| levels[0] - levels[2] < 2));
    assert_eq!(found.values(), ["2", "0", "0"]);
}

#[test]
fn an_invariant_is_checked_at_the_start_after_a_reload_and_after_healing() {
    let found = violation(stock().local_invariant("positive", |level| *level > 0));
    assert_eq!(
        (found.counterexample().steps.len(), found.heals()),
        (0, Some(false))
    );
    // Convergence says nothing about a reload of a replica that lacks a dependency.
    let reload = |stock: Stock| Stock {
        level: stock.level.min(stock.level * 9),
        ..stock
    };
    let check = stock()
        .operations(2)
        .delivery(Delivery::Any)
        .reloads(1, reload);
    let model = check
        .local_invariant("bounded", |level| *level > -9)
        .model();
    assert_eq!(
        concord::Check::declared(model).run().steps("bounded"),
        Some(5)
    );
}

#[test]
fn a_mistaken_invariant_is_an_error() {
    let many = (0..65).fold(stock(), |check, _| check.invariant("many", |_| true));
    for (check, expected) in [
        (
            stock().invariant("fourth", |levels| *levels[3] > 0),
            "the invariant `fourth` panicked",
        ),
        (stock().local_invariant("converges", |_| false), "converges"),
        (many, "at most 64 invariants"),
    ] {
        let report = check.run();
        assert!(
            report.error().is_some_and(|it| it.contains(expected)),
            "{report}"
        );
    }
}

#[test]
fn command_checks_simulates_and_reruns_an_invariant() {
    for subcommand in ["check", "simulate stock --walks 100"] {
        let directory = tempfile::tempdir().unwrap();
        let out = directory.path().display();
        let command = |line: String| command_for("stock", never_negative(Delivery::Any), &line);
        let (code, text) = command(format!("{subcommand} --out {out}"));
        assert!(code == 1 && text.contains("c reads -1"), "{text}");
        let (code, text) = command(format!("rerun {out}"));
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn table_calls_no_network_sufficient_whose_states_a_specification_skips() {
    let causal = ["causal order, no duplicates"];
    assert_eq!(weakest(&never_negative(Delivery::Causal)), causal);

    let specified = |check: fn(i64) -> Result<(), String>| {
        stock().satisfies(Specification::new("never_negative", move |_, level| {
            check(*level)
        }))
    };
    let refuses = |level| {
        if level < 0 {
            Err(String::new())
        } else {
            Ok(())
        }
    };
    let panics = |level| {
        assert!(level >= 0);
        Ok(())
    };
    assert_eq!(weakest(&specified(panics)), causal);
    // Only the walks reach a replica that lacks a dependency.
    assert_eq!(weakest(&specified(refuses).operations(1).walks(50)), causal);
    let table = specified(refuses).networks();
    let (per_sender, report) = &table.rows()[2];
    assert!(
        report.holds() && !table.is_sufficient(*per_sender),
        "{table}"
    );
    assert_eq!(table.unchecked(*per_sender), ["never_negative"]);
    assert!(
        table.to_string().contains("not sufficient: never_negative"),
        "{table}"
    );

    // With two replicas, the specification also passes in the states that it usually skips.
    let pair = weakest(&specified(refuses).replicas(2));
    assert_eq!(pair, ["any order, no duplicates"]);
    // A counter skips no state for which it defines a value.
    assert_eq!(
        weakest(&stock().satisfies(spec::counter())),
        ["any order, no duplicates"]
    );
}

#[test]
fn table_serializes_its_rows_and_weakest_networks() {
    let table = serde_json::to_value(never_negative(Delivery::Causal).networks()).unwrap();
    assert_eq!(table["name"], "Stock");
    assert_eq!(
        table["weakest"],
        json!([{"delivery": "causal", "duplicates": false}])
    );
    let [causal, per_sender] = [0, 2].map(|row| &table["rows"][row]);
    assert_eq!(causal["sufficient"], true);
    assert_eq!(causal["exhaustive"]["operations"], 3);
    assert_eq!(per_sender["delivery"], "per_sender");
    assert_eq!(per_sender["verdict"], "violated");
    assert_eq!(per_sender["violation"]["values"], json!(["1", "0", "-1"]));
}
