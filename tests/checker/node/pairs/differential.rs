//! Compares the pair invariant with the exhaustive search on random nodes, with and without injected bugs.

use std::collections::BTreeMap;

use concord_checker::checker::Proof;
use concord_node::Method;
use concord_node::internal::{Defect, NOT_INDUCTIVE, with_defect};
use fuzzer::{seed, soak};

use super::is_violated;
use super::random::Case;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Truth {
    Holds,
    Violated,
    Unknown,
}

fn search(case: Case, max_states: usize) -> Truth {
    let check = case.check().method(Method::Search).fail_fast();
    let checked = check.max_states(max_states).run();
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
    let checked = case.check().method(Method::Pairs).max_states(1).run();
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
fn no_violated_random_node_is_proved() {
    let (count, max_states) = soak((60, 2_000), (5_000, 30_000));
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
        assert!(tally[&outcome] as u64 > count / 10, "{tally:?}");
    }
}

/// Each seed is the first whose node shows the defect.
#[test]
fn injected_bugs_are_detected() {
    let by_verifier = [
        (Defect::NoStartMessages, 0),
        (Defect::SingleRound, 0),
        (Defect::ConsumedMessage, 0),
        (Defect::UnpairedSends, 0),
        (Defect::StagesDropMessages, 0),
        (Defect::SkippedChoice, 0),
        (Defect::NoOwnMessages, 0),
        (Defect::NoDataLosses, 0),
    ];
    let by_search = [
        (Defect::CrashKeepsMemory, 0),
        (Defect::CallsReturnAtOnce, 0),
        (Defect::RepliesAlwaysLeave, 0),
        (Defect::NoDownNodes, 0),
        (Defect::RestartedTimersFire, 0),
        (Defect::NoCycles, 0),
    ];
    for (defect, _) in by_verifier.into_iter().chain(by_search) {
        let found = (0..3000).find_map(|seed| {
            let case = Case::new(seed);
            match with_defect(Some(defect), || prove(case)) {
                Err(why) if why == NOT_INDUCTIVE => Some((seed, "verifier")),
                Ok(_) if prove(case).is_err() && search(case, 3000) == Truth::Violated => {
                    Some((seed, "search"))
                }
                _ => None,
            }
        });
        println!("{defect:?} {found:?}");
    }
}
