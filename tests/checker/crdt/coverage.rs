//! A pass lists its restrictions, and a vacuous check is inconclusive.

use std::time::Duration;

use concord::Check;
use concord::crdt::spec::{self, Specification};
use concord::crdt::{Convergence, Delivery, Replicated as _, Schedule};
use concord_checker::engine::Walks;
use concord_search::model::Verdict;

use crate::textbook::{or_set, rga};
use crate::{Bag, violation};

const NO_CONCURRENCY: &str = "no_concurrency";

fn bag() -> Convergence<Bag> {
    Bag::check(|_, _| {}).operations(2)
}

fn synced_bag() -> Convergence<Bag> {
    bag().delivery(Delivery::Never)
}

#[track_caller]
fn assert_omits<R: concord::crdt::Replicated + 'static>(
    check: impl Fn() -> Convergence<R>,
    name: &str,
) {
    let report = check().run();
    assert_eq!(report.verdict(), Verdict::Unknown, "{report}");
    assert!(
        report.to_string().contains(&format!("allow({name:?})")),
        "{report}"
    );
    let checked = Check::from(check()).run();
    assert!(!checked.holds() && !checked.has_violation(), "{checked}");
    check().allow(name).run().assert_holds();
    Check::from(check().allow(name)).run().assert_holds();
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
fn walks_have_an_omission_unless_values_change_and_are_compared_and_constrained() {
    let working = || Convergence::new(|_| Flag::<true>(false));
    let stuck = Convergence::new(|_| Flag::<false>(false));
    for (check, omission) in [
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
            Some("vacuous:counter"),
        ),
        (stuck.into(), Some("no_update")),
        (
            working().replicas(1).into(),
            Some("unreached:replicas_compared"),
        ),
    ] {
        let checked = check.simulate(Walks::new(1, 4, 20));
        let names = Vec::from_iter(checked.omissions().iter().map(|it| it.name.as_str()));
        assert_eq!(names, omission.as_slice(), "{checked}");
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
fn check_without_concurrent_updates_is_inconclusive() {
    assert_omits(|| bag().operations(1), NO_CONCURRENCY);
    // One merge cannot give two replicas both of two concurrent updates.
    assert_omits(|| synced_bag().merges(1, Bag::value), NO_CONCURRENCY);
    assert_omits(
        || synced_bag().deltas(1, |from, _| from.value()),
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
        check.run().assert_holds();
    }
    rga(false).run().assert_holds();
}

#[test]
fn fault_that_cannot_occur_is_inconclusive() {
    let session = |one: &mut Bag, other: &mut Bag| {
        other.receive(&one.value());
        one.receive(&other.value());
    };
    let check = || synced_bag().sessions(1, session).duplicates(2);
    assert_omits(check, "no_fault:duplicates");
}

#[test]
fn duplicate_among_the_final_receipts_counts_as_injected() {
    let report = bag().operations(1).duplicates(1).run();
    assert!(!report.to_string().contains("never injected"), "{report}");
}

#[test]
fn specification_without_a_constrained_case_is_inconclusive() {
    let unused = || spec::counter().project(|_| None, |_| 0);
    assert_omits(|| bag().satisfies(unused()), "vacuous:counter");
    // Two inserts cannot form a run beside a concurrent insert.
    assert_omits(|| rga(false).operations(2), "vacuous:non_interleaving");
    let other = Check::from(bag().satisfies(unused())).only("converges");
    other.run().assert_holds();
    let custom = Specification::new("anything", |_, _| Ok(()));
    or_set(false).satisfies(custom).run().assert_holds();
}

#[test]
fn walks_that_the_timeout_ends_are_inconclusive() {
    let report = bag().walks(100).timeout(Duration::ZERO).run();
    assert_eq!(report.verdict(), Verdict::Unknown, "{report}");
}

#[test]
fn walks_can_meet_a_case_that_the_search_lacks() {
    rga(false).operations(2).walks(50).run().assert_holds();
    bag().operations(1).walks(50).run().assert_holds();
    let sequential = bag().operations(1).walks(50).walk_operations(1).run();
    assert_eq!(sequential.omissions()[0].name, NO_CONCURRENCY);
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
    let only = |check: Convergence<Bag>| Check::from(check).only("converges").run();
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
