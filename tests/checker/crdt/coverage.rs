//! A pass lists its restrictions, and warns if it is vacuous.

use std::time::Duration;

use concord::checker::Walks;
use concord::crdt::spec::{self, Specification};
use concord::crdt::{Convergence, Delivery, Replicated as _, Schedule};
use concord::{Check, Verdict};

use crate::textbook::{or_set, rga};
use crate::{Bag, violation};

const NO_CONCURRENCY: &str = "concurrent updates were never compared";

fn bag() -> Convergence<Bag> {
    Bag::check(|_, _| {}).operations(2)
}

fn synced_bag() -> Convergence<Bag> {
    bag().delivery(Delivery::Never)
}

#[track_caller]
fn assert_warns<R: concord::crdt::Replicated + 'static>(check: Convergence<R>, warning: &str) {
    let report = check.run();
    report.assert_holds();
    assert!(
        report.to_string().contains(&format!("warning: {warning}")),
        "{report}"
    );
    let strict = check.strict();
    assert_eq!(strict.run().verdict(), Verdict::Unknown);
    assert_eq!(
        Check::from(strict).run().verdict("no_warnings"),
        Verdict::Violated
    );
}

/// A flag whose only operation assigns `VALUE`.
struct Flag<const VALUE: bool>(bool);

impl<const VALUE: bool> concord::crdt::Replicated for Flag<VALUE> {
    type Op = ();
    type Message = ();
    type Value = bool;

    fn ops(&self, _: char) -> Vec<()> {
        vec![()]
    }

    fn apply(&mut self, (): &()) -> Option<()> {
        self.receive(&());
        Some(())
    }

    fn receive(&mut self, (): &()) {
        self.0 = VALUE;
    }

    fn value(&self) -> bool {
        self.0
    }
}

#[test]
fn walks_warn_unless_values_change_and_are_compared_and_constrained() {
    let working = || Convergence::new(|_| Flag::<true>(false));
    let stuck = Convergence::new(|_| Flag::<false>(false));
    for (check, warning) in [
        (Check::from(working()), None),
        (
            working()
                .satisfies(Specification::new("any", |_, _| Ok(())))
                .into(),
            None,
        ),
        (
            working()
                .satisfies(spec::counter().project(|_| None, |_| 0))
                .into(),
            Some("`counter` never met a case that it constrains"),
        ),
        (
            stuck.into(),
            Some("no update ever succeeds: no operation changes a value"),
        ),
        (
            working().replicas(1).into(),
            Some("no two replicas were compared after an exchange"),
        ),
    ] {
        let checked = check.simulate(Walks::new(1, 4, 20));
        assert_eq!(
            checked.sampled().unwrap().warnings,
            warning.as_slice(),
            "{checked}"
        );
    }
}

#[test]
fn report_wraps_its_restrictions() {
    let report = bag().merges(1, Bag::value).duplicates(0).run();
    let line = "
  restrictions: at most 2 operations, 1 merge; causal delivery;
    operations without a message travel only by sync; no duplicates;
    no operation arrives after a sync has carried it; no restarts; a read after every input
";
    assert!(report.to_string().contains(line), "{report}");
    let report = bag()
        .delivery(Delivery::Any)
        .duplicates(1)
        .reloads(2, |bag| bag)
        .run();
    let expected = [
        "at most 2 operations, 1 duplicate, 2 reloads",
        "only causally closed states are compared",
        "a read after every input",
    ];
    assert_eq!(report.restrictions(), expected);
    let table = bag().networks().to_string();
    assert_eq!(table.matches("restrictions: ").count(), 1, "{table}");
}

#[test]
fn check_without_concurrent_updates_warns() {
    assert_warns(bag().operations(1), NO_CONCURRENCY);
    // One merge cannot give two replicas both of two concurrent updates.
    assert_warns(synced_bag().merges(1, Bag::value), NO_CONCURRENCY);
    assert_warns(
        synced_bag().deltas(1, |from, _| from.value()),
        NO_CONCURRENCY,
    );
}

#[test]
fn comparison_among_the_final_receipts_counts_as_coverage() {
    for check in [
        bag(),
        bag().replicas(2).duplicates(1),
        synced_bag().merges(2, Bag::value),
        synced_bag()
            .replicas(2)
            .requests(2, |_| (), |bag, ()| bag.value()),
    ] {
        check.strict().run().assert_holds();
    }
    rga(false).strict().run().assert_holds();
}

#[test]
fn fault_that_cannot_occur_warns() {
    let session = |one: &mut Bag, other: &mut Bag| {
        other.receive(&one.value());
        one.receive(&other.value());
    };
    let check = synced_bag().sessions(1, session).duplicates(2);
    assert_warns(check, "fault never injected: duplicates=2");
}

#[test]
fn duplicate_among_the_final_receipts_counts_as_injected() {
    let report = bag().operations(1).duplicates(1).run();
    assert!(!report.to_string().contains("never injected"), "{report}");
}

#[test]
fn specification_without_a_constrained_case_warns() {
    let unused = || spec::counter().project(|_| None, |_| 0);
    assert_warns(bag().satisfies(unused()), "`counter` never met a case");
    // Two inserts cannot form a run beside a concurrent insert.
    assert_warns(
        rga(false).operations(2),
        "`non_interleaving` never met a case",
    );
    let other = Check::from(bag().satisfies(unused()).strict()).only("converges");
    other.run().assert_holds();
    let custom = Specification::new("anything", |_, _| Ok(()));
    or_set(false)
        .satisfies(custom)
        .strict()
        .run()
        .assert_holds();
}

#[test]
fn walks_that_the_timeout_ends_warn() {
    let report = bag().walks(100).timeout(Duration::ZERO).run();
    assert_eq!(
        report.warnings(),
        ["the timeout ended the walks after 0 of 100"]
    );
}

#[test]
fn sync_count_of_zero_keeps_the_violation() {
    let check = || {
        let new = |index| Bag {
            sends: |bag, item| (bag.items.len() == 1).then(|| item.into()),
            ..Bag::new(index)
        };
        Convergence::new(new).operations(2)
    };
    let expected = violation(check());
    for check in [
        check().merges(0, Bag::value),
        check().deltas(0, |from, _| from.value()),
        check().requests(0, |_| (), |bag, ()| bag.value()),
        check().sessions(0, |_, _| {}),
    ] {
        let found = violation(check);
        assert_eq!(found.values(), expected.values());
        assert!(
            found.to_string().contains("the bounds allow no sync"),
            "{found}"
        );
    }
}

#[test]
fn selected_property_does_not_hide_a_panic_or_an_empty_check() {
    let only = |check| Check::from(check).only("converges").run();
    let panics = only(Bag::check(|_, _| panic!("no route")));
    assert_eq!(panics.verdict("no_panic"), Verdict::Violated);
    assert_eq!(
        only(synced_bag()).verdict("replicas_compared"),
        Verdict::Unreached
    );
}

#[test]
#[should_panic(expected = "no two replicas were compared")]
fn replay_rejects_bounds_without_communication() {
    _ = synced_bag().replay(&Schedule::from(vec![(0, 0)]));
}
