//! Tests of replaying counterexamples, on the original model and on changed ones.

use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Rerun, RerunVerdict};
use serde_json::json;

use super::graph::{Graph, arrow, plain};
use super::line::Line;
use super::{counterexample, rerun, run, threads, violated_by};

fn lasso() -> (Graph, Counterexample) {
    let arrows = [plain(0, 1), plain(1, 1), arrow(1, 2, "a", 0), plain(0, 3)];
    let graph = Graph::eventually(&arrows, &[2, 3]);
    let found = counterexample(&run(&graph, &threads(1)), "live").clone();
    assert_eq!((found.steps.len(), found.cycle_start), (2, Some(1)));
    (graph, found)
}

fn assert_differs(rerun: Rerun, step: Option<usize>, message: &str) {
    assert_eq!(rerun.verdict, RerunVerdict::NotReproduced);
    assert_eq!(
        (rerun.step, rerun.message.unwrap()),
        (step, message.to_owned())
    );
}

#[test]
fn rerun_reports_a_disabled_step() {
    let (mut graph, found) = lasso();
    graph.arrows.remove(1);
    assert_differs(rerun(&graph, &found), Some(1), "`c 1->1` is not enabled");
}

#[test]
fn rerun_reports_a_differing_state_and_checks_the_property() {
    let (graph, mut found) = lasso();
    found.steps[0].state = "0".repeat(16);
    let rerun = rerun(&graph, &found);
    assert_eq!(
        (rerun.verdict, rerun.step),
        (RerunVerdict::Confirmed, Some(0))
    );
    assert_eq!(rerun.message.unwrap(), "the states differ from step 1 on");
}

#[test]
fn rerun_starts_from_a_changed_initial_state() {
    let (mut graph, mut found) = lasso();
    graph.initial = vec![3];
    assert_differs(rerun(&graph, &found), Some(0), "`c 0->1` is not enabled");
    // Among several initial states, replay picks the one from which the property is violated.
    graph.initial = vec![3, 0];
    found.init = "0".repeat(16);
    let rerun = rerun(&graph, &found);
    assert_eq!(rerun.verdict, RerunVerdict::Confirmed);
    assert_eq!(
        rerun.message.unwrap(),
        "the states differ from the beginning"
    );
}

#[test]
fn rerun_reports_a_goal_that_is_now_met() {
    let (mut graph, found) = lasso();
    graph.q.push(1);
    let message = "the goal is met in state 1 of the path";
    assert_differs(rerun(&graph, &found), Some(1), message);
}

#[test]
fn rerun_reports_a_cycle_that_does_not_close() {
    let (graph, mut found) = lasso();
    found.cycle_start = Some(0);
    let message = "the cycle from step 0 does not close";
    assert_differs(rerun(&graph, &found), Some(1), message);
}

#[test]
fn rerun_reports_an_unfair_cycle() {
    let (graph, found) = lasso();
    // Replay uses the model's current fairness.
    let graph = graph.weak(&["a"]);
    let message = "the cycle is not fair to `a 1->2`";
    assert_differs(rerun(&graph, &found), Some(1), message);
}

#[test]
fn rerun_reports_a_final_state_that_is_not_terminal() {
    let (graph, mut found) = lasso();
    found.cycle_start = None;
    let message = "an action is enabled after the last step";
    assert_differs(rerun(&graph, &found), Some(1), message);
}

#[test]
fn rerun_reports_a_property_that_holds_in_the_final_state() {
    let mut found = counterexample(&run(&Line::to(30), &threads(1)), "below_three").clone();
    found.steps.pop();
    let message = "the property holds after the last step";
    assert_differs(rerun(&Line::to(30), &found), Some(1), message);
}

#[test]
fn rerun_with_unknown_schema_property_or_action_is_unusable() {
    let (graph, found) = lasso();
    let mut schema = found.clone();
    schema.schema = "concord.counterexample/2".to_owned();
    let mut property = found.clone();
    property.property = "unheard_of".to_owned();
    let mut action = found;
    action.steps[1].action = json!("fly");
    for (unusable, step) in [(schema, None), (property, None), (action, Some(1))] {
        let rerun = rerun(&graph, &unusable);
        assert_eq!((rerun.verdict, rerun.step), (RerunVerdict::Unusable, step));
        assert_eq!(rerun.exit_code(), 2);
    }
}

#[test]
fn walk_accepts_a_cycle_that_fairness_excludes() {
    let (graph, found) = lasso();
    let actions = found.actions();
    assert_eq!(violated_by(&graph, &actions), Ok(vec!["live"]));
    assert_eq!(violated_by(&graph.weak(&["a"]), &actions), Ok(vec![]));
}

#[test]
fn walk_reports_the_disabled_step() {
    let (mut graph, found) = lasso();
    graph.arrows.remove(1);
    let error = violated_by(&graph, &found.actions()).unwrap_err();
    assert!(error.starts_with("step 2 is not possible"), "{error}");
}

#[test]
fn walk_checks_every_state_of_the_path() {
    let line = Line::to(30);
    let four = vec![json!(null); 4];
    assert_eq!(violated_by(&line, &four), Ok(vec!["below_three"]));
    assert_eq!(violated_by(&line, &four[..2]), Ok(vec![]));
    let error = violated_by(&line, &[json!(5)]).unwrap_err();
    assert!(!error.contains("is not possible"), "{error}");
}
