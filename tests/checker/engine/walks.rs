//! Tests the fair steps and the weights of random walks.

use concord_checker::engine::Walks;
use concord_checker::{Check, Checked};
use concord_search::model::Verdict;
use stateright::Model;

use super::graph::{Graph, arrow, plain};

/// Takes one walk without random steps.
fn settle(graph: Graph) -> Checked<Graph> {
    Check::declared(graph).simulate(Walks::new(1, 1, 0))
}

#[track_caller]
fn assert_settles<M: Model>(checked: &Checked<M>) {
    assert_eq!(checked.verdict("live"), Verdict::Unknown, "{checked}");
    assert_eq!(checked.sampled().unwrap().undecided, 0);
    assert_eq!(checked.checked_by("live"), ["simulation"]);
}

#[test]
fn terminal_state_violates_liveness() {
    let checked = settle(Graph::eventually(&[plain(0, 1), plain(1, 2)], &[3]));
    let found = checked.counterexample("live").unwrap();
    assert_eq!((found.steps.len(), found.cycle_start), (2, None));
}

#[test]
fn cycle_violates_liveness_only_if_it_is_fair() {
    let graph = Graph::eventually(
        &[
            arrow(0, 1, "a", 0),
            arrow(1, 0, "a", 0),
            arrow(1, 2, "b", 0),
        ],
        &[2],
    );
    let checked = settle(graph.clone().weak(&["a"]));
    assert_eq!(checked.counterexample("live").unwrap().cycle_start, Some(0));
    assert_settles(&settle(graph.weak(&["a"]).strong(&["b"])));
}

#[test]
fn fair_steps_starve_no_instance() {
    let arrows = [
        arrow(0, 0, "a", 0),
        arrow(0, 0, "a", 1),
        arrow(0, 1, "a", 2),
    ];
    assert_settles(&settle(Graph::eventually(&arrows, &[1]).weak(&["a"])));
}

#[test]
fn unfair_action_is_taken_unless_the_path_may_stop() {
    let graph = Graph::eventually(&[plain(0, 1)], &[1]).weak(&["a"]);
    assert_settles(&settle(graph.clone()));
    let checked = Check::declared(graph)
        .may_stop()
        .simulate(Walks::new(1, 1, 0));
    assert_eq!(checked.verdict("live"), Verdict::Violated);
}

#[test]
fn liveness_counterexample_keeps_only_the_needed_fault() {
    let arrows = [
        arrow(0, 0, "b", 0),
        arrow(0, 1, "a", 0),
        plain(0, 2),
        arrow(2, 2, "a", 0),
    ];
    let checked = Check::declared(Graph::eventually(&arrows, &[1]).weak(&["a"]))
        .simulate(Walks::new(1, 50, 40));
    let steps = &checked.counterexample("live").unwrap().steps;
    assert_eq!(
        Vec::from_iter(steps.iter().map(|step| &step.text)),
        ["c 0->2", "a 2->2"]
    );
}

#[test]
fn random_steps_find_the_cycle_that_weak_fairness_allows() {
    let retries = [arrow(0, 1, "a", 0), plain(1, 0), arrow(1, 2, "b", 0)];
    let checked = Check::declared(Graph::eventually(&retries, &[2]).weak(&["a", "b"]))
        .simulate(Walks::new(1, 20, 100));
    assert_eq!(checked.steps("live"), Some(2));
}

#[test]
fn strongly_fair_cycle_may_visit_a_state_several_times() {
    let arrows = [
        arrow(0, 1, "a", 0),
        arrow(1, 1, "a", 0),
        arrow(1, 0, "a", 1),
        arrow(1, 0, "a", 2),
    ];
    let checked = settle(Graph::eventually(&arrows, &[2]).strong(&["a"]));
    assert_eq!(checked.verdict("live"), Verdict::Violated);
}

#[test]
fn unfair_steps_can_undo_a_goal_that_must_stay_met() {
    let check = Check::declared(Graph::eventually(&[plain(0, 1), plain(1, 0)], &[0]));
    let checked = check
        .eventually_always("stays", |_, state| *state == 0)
        .simulate(Walks::new(1, 1, 0));
    assert_eq!(checked.verdict("stays"), Verdict::Violated);
}

#[test]
fn goal_that_is_met_once_needs_no_quiet_system() {
    let check = Check::new(Ticks(u32::MAX)).eventually("live", |_, count| *count == 9);
    assert_settles(&check.weakly_fair(|()| true).simulate(Walks::new(1, 1, 0)));
}

/// Counts without end. States above the field are beyond the boundary.
struct Ticks(u32);

impl Model for Ticks {
    type State = u32;
    type Action = ();

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, _: &u32, actions: &mut Vec<()>) {
        actions.push(());
    }

    fn next_state(&self, count: &u32, (): ()) -> Option<u32> {
        Some(count + 1)
    }

    fn within_boundary(&self, count: &u32) -> bool {
        *count <= self.0
    }
}

#[test]
fn walk_that_reaches_the_step_limit_or_the_boundary_is_undecided() {
    for boundary in [5, u32::MAX] {
        let check = Check::new(Ticks(boundary)).eventually("live", |_, count| *count == 1_000_000);
        let checked = check.weakly_fair(|()| true).simulate(Walks::new(1, 3, 2));
        assert_eq!(checked.verdict("live"), Verdict::Unknown);
        assert_eq!(checked.sampled().unwrap().undecided, 3);
        assert!(checked.checked_by("live").is_empty());
    }
}

#[test]
fn weights_select_among_declared_kinds() {
    let walk = |weights| {
        let graph = Graph::eventually(&[arrow(0, 0, "a", 0), plain(0, 1)], &[0]);
        let check = Check::declared(graph).always("stays", |_, state| *state == 0);
        check.simulate(Walks::new(1, 20, 20).weighted(weights))
    };
    assert_eq!(walk(&[("c", 0)]).verdict("stays"), Verdict::Unknown);
    assert_eq!(walk(&[("c", 1)]).verdict("stays"), Verdict::Violated);
    assert!(
        walk(&[("d", 1)])
            .error()
            .unwrap()
            .contains("`d` has a weight")
    );
}

/// Counts to 2. It lists the steps to 0, 1 and 2 in every state, although only the next one is enabled.
struct Stairs;

impl Model for Stairs {
    type State = u32;
    type Action = u32;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, _: &u32, actions: &mut Vec<u32>) {
        actions.extend(0..=2);
    }

    fn next_state(&self, count: &u32, next: u32) -> Option<u32> {
        (next == count + 1).then_some(next)
    }
}

#[test]
fn fairness_closure_may_panic_only_on_a_disabled_action() {
    let walk = |unexpected: u32| {
        let check = Check::new(Stairs).eventually("live", |_, count| *count == 2);
        let is_fair = move |next: &u32| {
            assert_ne!(*next, unexpected);
            true
        };
        check.weakly_fair(is_fair).simulate(Walks::new(1, 1, 0))
    };
    assert_settles(&walk(0));
    assert!(walk(2).error().unwrap().contains("a fairness closure"));
}
