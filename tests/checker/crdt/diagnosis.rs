//! Tests a counterexample's text, its generated regression test, and the table of results by network.

use concord::crdt::{Convergence, Delivery, Replicated};

use crate::textbook::{or_set, pn_counter, rga};
use crate::{Bag, NaiveSet, naive_set, violation};

#[test]
fn a_divergence_shows_values_histories_and_healing() {
    let report = naive_set().replicas(2).run();
    insta::assert_snapshot!("divergence", report);
    let diagram = report.violation().unwrap().diagram().to_mermaid();
    assert!(diagram.contains("a1"), "{diagram}");
}

#[test]
fn every_sync_mechanism_can_heal_a_divergence() {
    // Loses an operation that arrives second, but not a state with several items.
    let check = || {
        Bag::check(|bag, items| {
            if bag.receipts == 2 && items.len() == 1 {
                bag.items.retain(|item| !items.contains(*item));
            }
        })
        .replicas(2)
    };
    for check in [
        check(),
        check().merges(0, Bag::value),
        check().deltas(0, |from, _| from.value()),
        check().requests(0, |_| (), |bag, ()| bag.value()),
        check().sessions(0, session),
    ] {
        assert_eq!(violation(check).heals(), Some(true));
    }
    let found = violation(check().merges(0, |_| String::new()));
    assert_eq!(found.heals(), Some(false));
    let text = "a further full sync does not heal it";
    assert!(found.to_string().contains(text), "{found}");
}

fn weakest<R: Replicated + 'static>(check: Convergence<R>) -> Vec<String> {
    let networks = check.networks().weakest().into_iter();
    networks.map(|network| network.to_string()).collect()
}

#[test]
#[ignore = "long"]
fn network_table_reports_the_weakest_safe_networks() {
    assert_eq!(weakest(pn_counter(false)), ["any order, with duplicates"]);
    assert_eq!(
        weakest(pn_counter(true)),
        ["per-sender order, no duplicates"]
    );
    assert_eq!(weakest(rga(false)), ["causal order, no duplicates"]);
    assert_eq!(weakest(naive_set().operations(3)), [""; 0]);
    let merged = Bag::check(|_, _| {}).merges(2, Bag::value).operations(2);
    let merged = merged.delivery(Delivery::Never);
    assert_eq!(weakest(merged), ["sync only, with duplicates"]);

    // Tolerates a duplicate or an overtaken message, but not both.
    let either = Bag::check(|bag, items| {
        if items == "b" && !bag.items.contains(&'a') {
            bag.index = usize::MAX;
        }
        let is_broken = bag.index == usize::MAX && bag.receipts > 2;
        bag.items.retain(|_| !is_broken);
    });
    let expected = [
        "per-sender order, with duplicates",
        "any order, no duplicates",
    ];
    assert_eq!(weakest(either.operations(2)), expected);
}

#[test]
fn violation_reports_the_network_it_requires() {
    let needed = |check: Convergence<_>| violation(check).network().to_string();
    let any = |has_bug| or_set(has_bug).delivery(Delivery::Any);
    assert_eq!(needed(any(false)), "any order, no duplicates");
    assert_eq!(needed(or_set(true)), "causal order, no duplicates");
    let allowed = Bag::check(|bag, items| bag.items.retain(|_| items != "b")).duplicates(2);
    assert!(!violation(allowed).network().duplicates);
    let repeating = or_set(false).duplicates(1);
    assert_eq!(needed(repeating), "causal order, with duplicates");
}

fn lossy(index: usize) -> Bag {
    Bag {
        on_receipt: |bag, _| bag.items.retain(|_| bag.receipts < 5),
        ..Bag::new(index)
    }
}

fn state(bag: &Bag) -> String {
    bag.value()
}

fn delta(from: &mut Bag, _: &Bag) -> String {
    from.value()
}

fn request(_: &mut Bag) -> u8 {
    0
}

fn reply(bag: &mut Bag, _: &u8) -> String {
    bag.value()
}

fn session(one: &mut Bag, other: &mut Bag) {
    other.receive(&one.value());
    one.receive(&other.value());
}

fn reload(mut bag: Bag) -> Bag {
    bag.receipts += 1;
    bag
}

/// The printed tests, without their `#[test]`.
mod divergence {
    use super::*;
    include!("printed/divergence.rs");
    pub(crate) const TEST: fn() = replay_converges;
}

mod every_callback {
    use super::*;
    include!("printed/every_callback.rs");
    pub(crate) const TEST: fn() = replay_converges;
}

#[track_caller]
fn assert_printed(printed: &str, file: &str, test: fn()) {
    let printed = printed.replace("#[test]\n", "");
    assert_eq!(printed, file, "{printed}");
    let panic = std::panic::catch_unwind(test).expect_err("the test fails");
    let message = panic.downcast_ref::<String>().expect("it has a message");
    assert!(message.starts_with("assertion `left == right`"));
}

#[test]
#[ignore = "long"]
fn a_printed_test_compiles_and_fails() {
    let found = violation(naive_set().replicas(2));
    let printed = found.to_test("|_| NaiveSet::default()");
    assert_printed(
        &printed,
        include_str!("printed/divergence.rs"),
        divergence::TEST,
    );

    let check = Convergence::new(lossy).replicas(2).operations(1);
    let check = check.delivery(Delivery::Never).merges(1, state);
    let check = check.deltas(1, delta).requests(1, request, reply);
    let found = violation(check.sessions(1, session).reloads(1, reload));
    let file = include_str!("printed/every_callback.rs");
    assert_printed(&found.to_test("lossy"), file, every_callback::TEST);
}
