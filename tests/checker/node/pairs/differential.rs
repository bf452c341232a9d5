//! Compares the pair invariant with the exhaustive search on random nodes, with and without injected bugs.

use std::collections::BTreeMap;

use concord_node::pairs::NOT_INDUCTIVE;
use concord_node::pairs::defects::{Defect, with as with_defect};
use concord_search::proof::Method;
use concord_search::proof::Proof;
use fuzzer::{seed, sized};

use super::is_violated;
use super::random::{Case, Predicate, Reply, Spread, Timing};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    Holds,
    Violated,
    Unknown,
}

fn search(case: Case, max_states: usize) -> Truth {
    let check = case.check().method(Method::Search).fail_fast();
    // Some cases have one node.
    let checked = check
        .allow("vacuous:converges")
        .max_states(max_states)
        .run();
    assert_eq!(checked.error(), None, "{case:?}");
    if is_violated(&checked) {
        Truth::Violated
    } else if checked.holds() {
        Truth::Holds
    } else {
        Truth::Unknown
    }
}

/// Returns the proof of a case, or the reason why there is none.
fn prove(case: Case) -> Result<Proof, String> {
    let checked = case.check().method(Method::Pairs).max_states(100).run();
    // Only the search after a proof can report a violation.
    if is_violated(&checked) {
        return Ok(Proof::default());
    }
    let assurance = checked
        .assurance()
        .unwrap_or_else(|| panic!("{case:?}: {checked}"));
    (assurance.proof.clone()).ok_or_else(|| assurance.unproved.clone().unwrap())
}

/// Returns the case with more of the faults of which a proof covers any number, and with unordered links.
fn widened(case: Case, proof: &Proof) -> Case {
    Case {
        crashes: case.crashes + u8::from(proof.unbounded.contains(&"crashes")),
        losses: 2,
        duplicates: case.duplicates + 1,
        partitions: u8::from(case.seed.is_multiple_of(4)),
        is_fifo: false,
        ..case
    }
}

#[test]
#[ignore = "long"]
fn no_violated_random_node_is_proved() {
    let (count, max_states) = sized((30, 1_000), (120, 4_000));
    let first = seed() * 1_000_000;
    println!("seed {}", seed());
    let mut tally = BTreeMap::<_, usize>::new();
    for case in (first..first + count).map(Case::new) {
        let proof = prove(case);
        let truth = search(case, max_states);
        let wider = proof
            .as_ref()
            .ok()
            .map(|proof| search(widened(case, proof), max_states / 2));
        match &proof {
            Ok(_) => assert!(
                ![Some(truth), wider].contains(&Some(Truth::Violated)),
                "{case:?}"
            ),
            Err(why) => assert_ne!(why, NOT_INDUCTIVE, "{case:?}"),
        }
        let method = if proof.is_ok() {
            "proved"
        } else {
            "not proved"
        };
        *tally.entry((truth, method)).or_default() += 1;
    }
    for ((truth, method), count) in &tally {
        println!("{truth:?} by the search, {method}: {count}");
    }
    for outcome in [(Truth::Holds, "proved"), (Truth::Violated, "not proved")] {
        assert!(tally[&outcome] as u64 > count / 20, "{tally:?}");
    }
}

/// Two correct nodes that gossip, with one crash.
const GOSSIP: Case = Case {
    seed: 0,
    nodes: 2,
    spread: Spread::Gossip,
    reply: Reply::AtOnce,
    timing: Timing::Default,
    predicate: Predicate::None,
    mistakes: 0.0,
    is_volatile: false,
    replies_once: false,
    has_key: false,
    moves_storage: false,
    has_offers: false,
    greets: false,
    has_expectation: true,
    is_fifo: false,
    has_one_faulty_node: false,
    crashes: 1,
    data_losses: 0,
    losses: 0,
    duplicates: 0,
    partitions: 0,
};

type Change = fn(&mut Case);

fn gossip_with(change: Change) -> Case {
    let mut case = GOSSIP;
    change(&mut case);
    case
}

#[test]
fn every_supported_feature_has_a_proof() {
    let changes: [Change; _] = [
        |case| case.nodes = 3,
        |case| case.spread = Spread::RandomPeer,
        |case| case.spread = Spread::Turns,
        |case| case.spread = Spread::Acknowledged,
        |case| case.spread = Spread::OwnMessage,
        |case| case.reply = Reply::OnTimer,
        |case| case.reply = Reply::OnEcho,
        |case| case.reply = Reply::Forwarded,
        |case| case.timing = Timing::Durations,
        |case| case.predicate = Predicate::OriginHasBit,
        |case| case.predicate = Predicate::BitArrives,
        |case| case.has_key = true,
        |case| case.moves_storage = true,
        |case| case.has_offers = true,
        |case| case.greets = true,
        |case| case.is_fifo = true,
        |case| case.partitions = 1,
        |case| (case.data_losses, case.has_expectation) = (1, false),
    ];
    for case in changes
        .map(gossip_with)
        .into_iter()
        .skip(sized(1, 0))
        .step_by(sized(4, 1))
    {
        let checked = case.check().method(Method::Pairs).max_states(100).run();
        assert!(checked.holds(), "{case:?}: {checked}");
    }
}

#[test]
fn verifier_rejects_the_invariants_of_injected_bugs() {
    let defects: [(Defect, Change); _] = [
        (Defect::NoStartMessages, |case| {
            (case.greets, case.crashes) = (true, 0)
        }),
        (Defect::SingleRound, |_| {}),
        (Defect::ConsumedMessage, |case| case.spread = Spread::Once),
        (Defect::UnpairedSends, |_| {}),
        (Defect::StagesDropMessages, |_| {}),
        (Defect::SkippedChoice, |case| {
            case.spread = Spread::RandomPeer
        }),
        (Defect::NoOwnMessages, |case| {
            case.spread = Spread::OwnMessage
        }),
        (Defect::NoDataLosses, |case| case.data_losses = 1),
    ];
    for (defect, change) in defects {
        let case = gossip_with(change);
        // Without liveness, no property fails on the wrong invariant first.
        let check = with_defect(Some(defect), || case.check());
        let checked = check.method(Method::Pairs).safety_only().run();
        assert!(
            checked.to_string().contains(NOT_INDUCTIVE),
            "{defect:?}: {checked}"
        );
    }
}

#[test]
fn search_refutes_the_proofs_of_injected_bugs() {
    let defects: [(Defect, Change); _] = [
        (Defect::CrashKeepsMemory, |case| case.is_volatile = true),
        (Defect::CallsReturnAtOnce, |case| {
            (case.nodes, case.reply, case.has_expectation) = (1, Reply::OnEcho, false);
        }),
        (Defect::RepliesAlwaysLeave, |case| {
            (case.reply, case.replies_once) = (Reply::Forwarded, true);
        }),
        (Defect::NoDownNodes, |case| {
            case.predicate = Predicate::FirstNodeRuns
        }),
        (Defect::RestartedTimersFire, |case| {
            (case.timing, case.crashes) = (Timing::Starved, 0)
        }),
        (Defect::NoCycles, |case| {
            (case.spread, case.is_volatile) = (Spread::Turns, true)
        }),
    ];
    for (defect, change) in defects.into_iter().take(sized(2, usize::MAX)) {
        let case = gossip_with(change);
        assert!(
            with_defect(Some(defect), || prove(case)).is_ok(),
            "{defect:?}"
        );
        assert!(prove(case).is_err(), "{defect:?}");
        assert_eq!(search(case, 20_000), Truth::Violated, "{defect:?}");
    }
}
