//! The tests that every system gets in a module of its own.

use concord_checker::engine::{Backend, Run, Walks};
use concord_checker::registry::{Budget, CheckOptions, System};
use concord_distributed::Process;
use concord_logs::conformance::{Cases, Log};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::RerunKind;
use concord_search::counterexample::walk::walk;
use concord_search::disk::Disk;
use concord_search::limits::Limits;
use concord_search::model::{Kind, Verdict};

use crate::runs::{
    Checked, check, checked, correct, counterexamples, limits, replay, samples, targets,
};
pub(crate) use crate::second_opinion::stateright_finds_the_same_states_and_verdicts;

/// Declares a module for each system, with a test for each function of this file. The compiler reports a function
/// that is not listed as dead code.
macro_rules! test_modules {
    ($($system:ident),+) => {
        const _: () = assert!([$(stringify!($system)),+].len() == concord::models::SYSTEMS.len());
        $(mod $system {
            crate::each_system::test_modules! {
                $system:
                correct_models_hold_and_are_covered,
                correct_models_do_not_deadlock,
                variants_are_caught,
                counterexamples_take_at_least_two_steps,
                counterexamples_are_confirmed,
                counterexamples_survive_a_round_trip_through_json,
                counterexamples_are_harmless_on_the_correct_model,
                stateright_finds_the_same_states_and_verdicts,
                results_are_independent_of_thread_count,
                disk_search_matches_in_memory_search,
                distributed_search_matches_single_process_search,
                random_walks_of_every_model_conform_as_logs,
                truncated_search_never_reports_holds,
            }
        })+
    };
    ($system:ident: $($test:ident,)+) => {
        $(#[test]
        fn $test() {
            crate::each_system::$test(crate::system(stringify!($system)));
        })+
    };
}
pub(crate) use test_modules;

/// Returns the JSON form of `run`, without the fields that vary between runs and backends.
fn fixed(run: &Run) -> serde_json::Value {
    let run = Run {
        seconds: 0.0,
        states_per_second: 0,
        threads: 0,
        peak_bytes: 0,
        assurance: None,
        ..run.clone()
    };
    serde_json::to_value(run).expect("it has a JSON form")
}

pub(crate) fn correct_models_hold_and_are_covered(system: &System) {
    for Checked { outcome: run, .. } in correct(system) {
        assert_eq!(run.caveats(), Vec::<String>::new(), "{}", run.name());
        assert_eq!(run.failures(), Vec::<String>::new(), "{}", run.name());
        assert!(run.complete, "{}", run.name());
        for property in &run.properties {
            let wanted = match property.kind {
                Kind::Sometimes => Verdict::Reached,
                _ => Verdict::Holds,
            };
            assert_eq!(property.verdict, wanted, "{} {}", run.name(), property.name);
        }
    }
}

/// Random walks reach the final states of large models sooner than a search does.
pub(crate) fn correct_models_do_not_deadlock(system: &System) {
    let mut options = CheckOptions::default();
    options.no_deadlock = true;
    options.only = vec!["no_deadlock".to_owned()];
    let seed = 1;
    for mut subject in (system.models)() {
        subject
            .set_options(&options)
            .expect("every model has this property");
        let walks = Walks::new(seed, common::sized(1, 10), common::sized(30, 100));
        let walked = subject.simulate(None, Budget::Quick, walks, &limits(1), &());
        let found = walked.expect("it can be walked").counterexamples;
        assert_eq!(found, [], "{}, seed {seed}", subject.name());
    }
}

pub(crate) fn variants_are_caught(system: &System) {
    for Checked { outcome: run, .. } in checked(system)
        .iter()
        .filter(|checked| checked.variant.is_some())
    {
        assert_eq!(run.failures(), Vec::<String>::new(), "{}", run.name());
        let expected = run.properties.iter().filter(|p| p.expected.is_some());
        let caught: Vec<_> = expected.map(|p| p.verdict).collect();
        assert!(!caught.is_empty(), "{}", run.name());
        assert!(
            caught.iter().all(|v| *v == Verdict::Violated),
            "{}",
            run.name()
        );
    }
}

pub(crate) fn counterexamples_take_at_least_two_steps(system: &System) {
    for (_, found) in counterexamples(system) {
        let length = found.steps.len();
        assert!(
            length >= 2,
            "{} {}: {length}",
            found.file_name(),
            found.property
        );
    }
}

pub(crate) fn counterexamples_are_confirmed(system: &System) {
    for (checked, found) in counterexamples(system) {
        let kind = replay(&*checked.subject, found).kind;
        assert_eq!(kind, RerunKind::Confirmed, "{}", found.file_name());
    }
}

pub(crate) fn counterexamples_survive_a_round_trip_through_json(system: &System) {
    for (checked, found) in counterexamples(system) {
        let text = serde_json::to_string(found).expect("counterexamples have a JSON form");
        let read: Counterexample = serde_json::from_str(&text).expect("and are read from it");
        assert_eq!(&read, found);
        assert_eq!(replay(&*checked.subject, &read).exit_code(), 0);
    }
}

/// The seeded bug causes each counterexample: on the correct model, its actions are disabled or violate nothing.
pub(crate) fn counterexamples_are_harmless_on_the_correct_model(system: &System) {
    for (checked, found) in counterexamples(system) {
        let name = found.file_name();
        let model = checked.subject.state_space(None, Budget::Quick);
        let model = model.expect("it is a model").guarded();
        for beginning in 0..model.initial().len() {
            match walk(&model, beginning, &found.actions()) {
                Ok(walk) => assert_eq!(walk.violations, [], "{name}"),
                Err(why) => assert!(why.contains("is not possible"), "{name}: {why}"),
            }
        }
    }
}

pub(crate) fn results_are_independent_of_thread_count(system: &System) {
    for Checked {
        subject,
        variant,
        outcome,
        ..
    } in samples(system, common::sized(2_000, 10_000))
    {
        let alone = check(&**subject, *variant, &limits(1));
        assert_eq!(fixed(&alone), fixed(outcome));
        assert_eq!(alone.counterexamples, outcome.counterexamples);
    }
}

pub(crate) fn disk_search_matches_in_memory_search(system: &System) {
    // The other tests share this process and its memory.
    let limits = Limits {
        memory: Some(16 << 30),
        ..limits(1)
    };
    for Checked {
        subject,
        variant,
        outcome,
        ..
    } in samples(system, 1_000)
    {
        let disk = Disk::temporary().spill_at(outcome.states / 20);
        let spilled = subject.search(*variant, Budget::Quick, &limits, &Backend::Disk(disk), &());
        let spilled = spilled.unwrap_or_else(|error| panic!("{}: {error}", outcome.name()));
        assert_eq!(fixed(&spilled), fixed(outcome));
        assert_eq!(spilled.counterexamples, outcome.counterexamples);
    }
}

pub(crate) fn distributed_search_matches_single_process_search(system: &System) {
    let processes = Process::workers(2);
    std::thread::scope(|scope| {
        for process in processes {
            scope.spawn(move || {
                for Checked {
                    subject,
                    variant,
                    outcome,
                    ..
                } in samples(system, 1_000)
                {
                    let shared = subject.search(
                        *variant,
                        Budget::Quick,
                        &limits(1),
                        &Backend::Distributed(process.clone()),
                        &(),
                    );
                    let shared =
                        shared.unwrap_or_else(|error| panic!("{}: {error}", outcome.name()));
                    assert_eq!(fixed(&shared), fixed(outcome));
                    assert_eq!(shared.counterexamples, outcome.counterexamples);
                }
            });
        }
    });
}

/// Fails if distinct states or actions serialize alike, or equal ones differently.
pub(crate) fn random_walks_of_every_model_conform_as_logs(system: &System) {
    let seed = 1;
    println!("seed {seed}");
    for subject in (system.models)() {
        let model = crate::specification(&*subject);
        for case in Cases::none(&model).and_walks(seed, common::sized(1, 4), common::sized(8, 30)) {
            let lines: String = case.iter().map(|line| line.to_string() + "\n").collect();
            let log = Log::default().text(subject.name(), lines);
            model
                .validate(&log)
                .expect("it can be read")
                .assert_conforms();
        }
    }
}

pub(crate) fn truncated_search_never_reports_holds(system: &System) {
    for (subject, variant) in targets(system) {
        let few = Limits {
            max_states: Some(3),
            ..limits(1)
        };
        let run = check(&*subject, variant, &few);
        assert!(!run.complete, "{}", run.name());
        let proved = run.properties.iter().find(|p| p.verdict == Verdict::Holds);
        assert_eq!(proved, None, "{}", run.name());
    }
}
