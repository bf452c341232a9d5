//! The flags, warnings and errors that qualify a pass.

use std::sync::Arc;

use concord::stateright::Model;
use concord::{Check, cli, model};
use concord_checker::registry::Named;
use serde_json::json;

use crate::schemas::assert_valid;
use crate::support::{Ran, with_console};

/// Counts from `start` to `end`. The boundary excludes 7777.
struct Count {
    start: fn() -> Vec<u64>,
    end: u64,
}

impl Model for Count {
    type State = u64;
    type Action = &'static str;

    fn init_states(&self) -> Vec<u64> {
        (self.start)()
    }

    fn actions(&self, count: &u64, actions: &mut Vec<&'static str>) {
        actions.extend(["one", "two"].into_iter().filter(|_| *count < self.end));
    }

    fn next_state(&self, count: &u64, action: &'static str) -> Option<u64> {
        Some(self.end.min(count + 1 + u64::from(action == "two")))
    }

    fn within_boundary(&self, count: &u64) -> bool {
        *count != 7777
    }
}

fn count_to(end: u64) -> Check<Count> {
    let start = || vec![0];
    Check::new(Count { start, end }).always_step("grows", |_, from, _, to| from < to)
}

fn small(end: u64) -> Check<Count> {
    count_to(end).always("small", |_, count| *count < 4)
}

#[track_caller]
fn command(models: &[Named], arguments: &str, code: i32, says: &str) -> Ran {
    let ran = with_console(arguments, &Arc::default(), |arguments, console| {
        cli::command_with(models.to_vec(), arguments, console)
    });
    let is_said = ran.output.contains(says) || ran.errors.contains(says);
    assert!(ran.code == code && is_said, "{arguments}: {ran:?}");
    ran
}

#[test]
fn report_states_the_comparison_and_the_cuts() {
    let models = [model("count", count_to(11_000))];
    command(
        &models,
        "check",
        0,
        "states compared exactly; 2 transitions cut",
    );
    let arguments = "check --wide-fingerprints --fingerprint-seed 5 --format json";
    let document = command(&models, arguments, 0, "").document();
    assert_valid(&document);
    let fields = [
        "comparison",
        "fingerprint_bits",
        "fingerprint_seed",
        "symmetry",
        "cut_transitions",
    ];
    let values = fields.map(|field| &document["runs"][0][field]);
    assert_eq!(json!(values), json!(["exact", 128, 5, false, 2]));
}

#[test]
#[ignore = "long"]
fn report_states_that_a_large_space_was_sampled_at_full_size() {
    let models = [model("count", count_to(800_000))];
    command(
        &models,
        "check --threads 1",
        0,
        "64-bit fingerprint; Hash agrees with Debug on a sample",
    );
    command(
        &models,
        "check --threads 1 --trust-hash",
        0,
        "Hash is declared to be their identity",
    );
    command(
        &models,
        "check --threads 1 --exact",
        0,
        "states compared exactly",
    );
}

#[test]
fn violation_is_reported_when_found_or_ends_the_search() {
    let models = [model("count", small(u64::MAX))];
    let ran = command(&models, "check --max-states 50", 1, "");
    assert!(
        ran.errors.contains("small is violated in 2 steps"),
        "{ran:?}"
    );
    for backend in ["", " --disk 1G", " --workers 2"] {
        let ran = command(
            &models,
            &format!("check --fail-fast --format json{backend}"),
            1,
            "",
        );
        assert_eq!(ran.runs()[0]["states"], 5);
    }
}

#[test]
fn property_flag_selects_the_relevant_runs() {
    let first = model("first", small(9)).variant("bug", &["small"], small(9));
    let models = [first, model("second", count_to(9))];
    command(&models, "check --property grows", 0, "2 runs, 2 hold");
    command(
        &models,
        "check --property small",
        1,
        "2 runs, 1 caught, 1 VIOLATED",
    );
    command(&models, "check --property smal", 2, "did you mean `small`");
    command(&models, "simulate first --walks 9 --property grows", 3, "");
}

#[test]
fn deadlock_is_found_on_request_and_replays() {
    let folder = tempfile::tempdir().unwrap();
    let (models, folder) = ([model("count", count_to(4))], folder.path().display());
    command(&models, "check", 0, "");
    command(
        &models,
        &format!("check --deadlock --out {folder}"),
        1,
        "no_deadlock is violated in 2 steps",
    );
    command(&models, &format!("rerun {folder}"), 0, "confirmed");
    command(
        &models,
        "simulate count --deadlock",
        1,
        "no_deadlock is violated",
    );
    let models = [model(
        "count",
        count_to(4).terminates_when(|_, count| *count == 4),
    )];
    command(&models, "check --deadlock --property no_deadlock", 0, "");
    command(
        &models,
        &format!("rerun {folder} --expect holds"),
        0,
        "no longer violated",
    );
}

#[test]
fn rerun_confirms_a_violation_after_the_terminal_state_moves() {
    let models = |end| {
        let check = count_to(end).eventually("ends", |_, count| *count == 9);
        [model(
            "count",
            check.no_deadlock().terminates_when(|_, count| *count >= 9),
        )]
    };
    let folder = tempfile::tempdir().unwrap();
    command(
        &models(4),
        &format!("check --out {}", folder.path().display()),
        1,
        "",
    );
    let rerun = format!("rerun {} --expect holds", folder.path().display());
    command(&models(6), &rerun, 1, "2 still violated");
    command(&models(9), &rerun, 0, "2 no longer violated");
}

#[test]
fn rerun_is_inconclusive_if_its_search_reaches_the_timeout() {
    let models = |end| {
        [model(
            "count",
            count_to(end)
                .no_deadlock()
                .terminates_when(|_, count| *count >= 9),
        )]
    };
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().display();
    command(&models(4), &format!("check --out {folder}"), 1, "");
    let rerun = format!("rerun {folder} --expect holds");
    command(&models(100), &rerun, 0, "no longer violated");
    let cut = format!("{rerun} --timeout 0.000000001");
    command(&models(100), &cut, 3, "was inconclusive");
    let document = command(&models(100), &format!("{cut} --format json"), 3, "").document();
    assert!(document["inconclusive"].is_string(), "{document}");
}

#[test]
fn omissions_are_in_text_and_json_and_can_be_allowed() {
    let models = [model(
        "count",
        count_to(4).leads_to("idle", |_, _| false, |_, _| false),
    )];
    command(&models, "check", 3, "not checked: `idle` is vacuous");
    command(&models, "check --strict", 3, "--allow \"vacuous:idle\"");
    let ran = command(&models, "check --format json", 3, "");
    assert_eq!(ran.runs()[0]["omissions"][0]["name"], "vacuous:idle");
    let allowed = "check --strict --allow vacuous:idle";
    command(&models, allowed, 0, "count: allowed vacuous:idle");
    command(&models, "check --strict --property grows", 0, "");
}

#[test]
fn model_definition_errors_exit_2() {
    let count = || model("count", small(9));
    let variant = |named: Named, name| named.variant(name, &["small"], small(9));
    let starting = |start| model("count", Count { start, end: 1 });
    for (models, why) in [
        (vec![count(), count()], "two models are named `count`"),
        (vec![variant(variant(count(), "bug"), "bug")], "`count@bug`"),
        (vec![variant(count(), "correct")], "`count@correct`"),
        (vec![starting(Vec::new)], "no initial state"),
        (vec![starting(|| panic!("oops"))], "`init_states`: oops"),
    ] {
        for arguments in [
            "check",
            "check --workers 2",
            "simulate count",
            "cases count",
        ] {
            command(&models, arguments, 2, why);
        }
    }
}
