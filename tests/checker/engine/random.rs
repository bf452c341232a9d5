//! Tests that liveness checking agrees with a brute-force oracle on random graphs.

use concord_checker::Check;
use concord_checker::engine::Walks;
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::model::{Fairness, Verdict};
use fuzzer::sized;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;

use super::disk::on_disk;
use super::distributed::{outcomes, spilling};
use super::graph::{Arrow, Form, Graph, KINDS};
use super::{
    assert_reproduces, counterexample, oracle, run, stable, threads, verdict, violated_by,
};
use crate::fixtures::together;

const FAIRNESS: [Fairness; 6] = [
    Fairness {
        weak: &[],
        strong: &[],
    },
    Fairness {
        weak: &["a"],
        strong: &[],
    },
    Fairness {
        weak: &[],
        strong: &["a"],
    },
    Fairness {
        weak: &["a"],
        strong: &["b"],
    },
    Fairness {
        weak: &["a", "b", "c"],
        strong: &[],
    },
    Fairness {
        weak: &[],
        strong: &["a", "b", "c"],
    },
];

fn graphs() -> impl Strategy<Value = Graph> {
    (2_u32..8).prop_flat_map(|count| {
        let states: Vec<u32> = (0..count).collect();
        let some = |most| subsequence(states.clone(), 0..=most);
        let arrow = (0..count, 0..count, 0..KINDS.len(), 0_u64..2);
        let arrow = arrow.prop_map(|(from, to, kind, instance)| Arrow {
            from,
            to,
            kind,
            instance,
        });
        let initial = subsequence(states.clone(), 1..=2);
        let form = select(vec![Form::Eventually, Form::LeadsTo]);
        let fairness = select(FAIRNESS.to_vec());
        let arrows = vec(arrow, 0..20);
        (
            initial,
            arrows,
            some(count as usize),
            some(2),
            form,
            fairness,
        )
            .prop_map(|(initial, arrows, p, q, form, fairness)| Graph {
                initial,
                arrows,
                p,
                q,
                form,
                fairness,
            })
    })
}

fn cases(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    }
}

proptest! {
    // Starting the workers and creating the files takes far longer than these searches.
    #![proptest_config(cases(sized(6, 60)))]

    #[test]
    fn parallel_and_disk_searches_find_the_same_lassos(graph in graphs()) {
        let expected = stable(&run(&graph, &threads(1)));
        prop_assert_eq!(&stable(&run(&graph, &threads(2))), &expected);
        let spilled = on_disk(&graph, &threads(1), &Disk::temporary().spill_at(2));
        prop_assert_eq!(&stable(&spilled), &expected);
    }

    #[test]
    fn distributed_search_finds_the_same_lassos(graph in graphs(), count in 2_usize..4, table in 0_usize..8) {
        let expected = stable(&run(&graph, &threads(1)));
        let processes = match table {
            0..4 => spilling(count, &Disk::temporary().spill_at(table)),
            _ => Process::workers(count),
        };
        for outcome in outcomes(&graph, &threads(1), &processes) {
            prop_assert_eq!(&stable(&outcome.unwrap()), &expected);
        }
        let stays = || Check::new(graph.clone()).eventually_always("stays", |graph, at| graph.p.contains(at));
        let told = together(&processes, |_, process| stays().run_distributed(process).unwrap().to_string());
        prop_assert_eq!(told, vec![stays().run().to_string(); count]);
    }
}

proptest! {
    #![proptest_config(cases(sized(300, 3000)))]

    #[test]
    fn verdicts_and_lassos_agree_with_the_oracle(graph in graphs()) {
        let outcome = run(&graph, &threads(1));
        match oracle::distance_to_violation(&graph) {
            None => prop_assert_eq!(verdict(&outcome, "live"), Verdict::Holds),
            Some(_) => {
                prop_assert_eq!(verdict(&outcome, "live"), Verdict::Violated);
                let found = counterexample(&outcome, "live");
                oracle::assert_violates(&graph, found);
                assert_reproduces(&graph, &outcome);
                prop_assert_eq!(violated_by(&graph, &found.actions()), Ok(vec!["live"]));
            }
        }
    }

    #[test]
    fn walks_report_only_violations_that_the_oracle_finds(graph in graphs(), depth in 0_usize..8) {
        let checked = Check::declared(graph.clone()).simulate(Walks::new(1, 4, depth));
        if let Some(found) = checked.counterexample("live") {
            prop_assert!(oracle::distance_to_violation(&graph).is_some());
            prop_assert_eq!(Check::declared(graph).rerun(found).exit_code(), 0);
        } else {
            prop_assert_eq!(checked.verdict("live"), Verdict::Unknown);
        }
    }

    #[test]
    fn truncated_search_gives_only_sound_verdicts(graph in graphs(), most in 0_usize..8) {
        let limits = concord_search::limits::Limits { max_states: Some(most), ..threads(1) };
        let outcome = run(&graph, &limits);
        match verdict(&outcome, "live") {
            Verdict::Violated => {
                // The part may not contain the shortest stem.
                assert_reproduces(&graph, &outcome);
                prop_assert!(oracle::distance_to_violation(&graph).is_some());
            }
            Verdict::Holds => {
                prop_assert!(outcome.complete);
                prop_assert_eq!(oracle::distance_to_violation(&graph), None);
            }
            verdict => {
                prop_assert_eq!(verdict, Verdict::Unknown);
                prop_assert!(!outcome.complete);
                prop_assert_eq!(outcome.states, most);
            }
        }
    }
}
