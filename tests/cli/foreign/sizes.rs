//! Lists in `--bound`, and `explore` with a bound and a script.

use super::{Project, SMALL, assert_ran};
use crate::explore::ask;

#[test]
fn each_row_has_the_result_and_the_counterexample_of_a_separate_check() {
    let project = Project::new(SMALL);
    let ran = project.check(
        "forgets",
        "--bound crashes=2,1,0 --method search --format csv --out found",
    );
    assert_ran(&ran, 1, &[]);
    let rows = Vec::from_iter(
        ran.output
            .lines()
            .map(|line| Vec::from_iter(line.split(','))),
    );
    let verdicts = Vec::from_iter(rows[1..].iter().map(|row| (row[1], row[2])));
    assert_eq!(
        verdicts,
        [("2", "VIOLATED"), ("1", "VIOLATED"), ("0", "holds")]
    );
    let alone = project.check("forgets", "--bound crashes=0 --method search --format json");
    assert_eq!(
        rows[3][3..5],
        [&alone.runs()[0]["states"].to_string(), "true"]
    );
    assert!(
        rows[3][5..7]
            .iter()
            .all(|it| it.parse::<f64>().unwrap() > 0.0)
    );
    // These bounds have commas.
    assert!(
        rows[3][7].starts_with('"') && ran.output.ends_with("\",\n"),
        "{ran:?}"
    );
    for size in ["crashes=1", "crashes=2"] {
        let rerun = format!("rerun found/{size} --scenario scenario");
        assert_ran(&project.run(&rerun, Some("forgets")), 0, &[size]);
    }
}

#[test]
fn only_a_complete_search_has_an_exact_number_of_states() {
    let project = Project::new(SMALL);
    let cut = project.check("snapshot", "--format csv --max-states 5");
    assert_ran(&cut, 3, &[",inconclusive,5,false,"]);
    assert_ran(
        &project.check("snapshot", "--format csv"),
        0,
        &[",verified,,,"],
    );
    assert!(!project.check("snapshot", "-v").output.contains(" 0 states"));
}

#[test]
fn list_is_refused_before_any_row_runs() {
    for arguments in [
        "check --bound crashes=0,",
        "check --bound replicas=2,99",
        "check --bound crashes=0,1 --bound crashes=2",
        "check --bound crashes=0,1 --checkpoint run",
        "simulate --bound crashes=0,1",
    ] {
        let ran = Project::new(SMALL).run(
            &format!("{arguments} --scenario scenario"),
            Some("snapshot"),
        );
        assert_eq!((ran.code, &*ran.output), (2, ""), "{arguments}: {ran:?}");
    }
}

#[test]
fn manual_walk_begins_after_the_script_and_keeps_to_the_bound() {
    let project = Project::new(format!("{SMALL}script = ['call at a', 'timer at a']"));
    let page = project.serving("snapshot", "--bound preemptions=0", |url| {
        ask(url.split('/').nth(2).unwrap(), "GET / HTTP/1.0\r\n\r\n")
    });
    assert!(page.contains(r#"data-after="2""#), "{page}");
    // Only the delivery of the timer's message is no preemption.
    let actions = Vec::from_iter(page.split("data-take=\"").skip(1).map(|it| &it[..20]));
    let steps = actions.iter().filter(|it| !it.contains("stutter"));
    assert_eq!(steps.count(), 1, "{actions:?}");
}

#[test]
fn impossible_step_of_a_script_lists_the_possible_ones() {
    let project = Project::new(format!("{SMALL}script = ['crash a']"));
    assert_ran(
        &project.check("snapshot", ""),
        2,
        &["`crash a`", "\n  timer at b"],
    );
}
