//! Tests of the `Check` builder on plain stateright models.

use std::collections::HashSet;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord_checker::Check;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::model::{Claim, Fairness, Verdict, safety};
use stateright::actor::{Actor, ActorModel, ActorModelAction, Id, Network, Out};
use stateright::{Checker as _, Expectation, Model, Property};

/// A model whose states are numbers up to `most`, and whose successors are given by the function `steps`.
#[derive(Clone)]
struct Numbers {
    steps: fn(u8) -> Vec<u8>,
    most: u8,
}

impl Numbers {
    fn new(steps: fn(u8) -> Vec<u8>) -> Self {
        Numbers { steps, most: 200 }
    }
}

impl Model for Numbers {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, state: &u8, actions: &mut Vec<u8>) {
        actions.extend((self.steps)(*state));
    }

    fn next_state(&self, _: &u8, action: u8) -> Option<u8> {
        assert!(action != 99, "99 is too much");
        Some(action)
    }

    fn within_boundary(&self, state: &u8) -> bool {
        *state <= self.most
    }
}

/// Returns the successors in a graph where 0 and 1 form a cycle, and 1 also leads to the terminal state 2.
fn restless(state: u8) -> Vec<u8> {
    match state {
        0 => vec![1],
        1 => vec![0, 2],
        _ => vec![],
    }
}

#[test]
fn always_eventually_differs_from_eventually_always() {
    let checked = Check::new(Numbers::new(|state| vec![1 - state]))
        .always_eventually("recurs", |_, state| *state == 1)
        .eventually_always("lasts", |_, state| *state == 1)
        .eventually("comes", |_, state| *state == 1)
        .run();
    assert_eq!(checked.verdict("recurs"), Verdict::Holds);
    assert_eq!(checked.verdict("comes"), Verdict::Holds);
    assert_eq!(checked.verdict("lasts"), Verdict::Violated);
    assert_eq!(checked.path("lasts").unwrap().cycle_start, Some(0));
    assert!(!checked.holds());
}

#[test]
fn eventually_always_holds_if_every_fair_path_stabilizes() {
    let check =
        || Check::new(Numbers::new(restless)).eventually_always("ends", |_, state| *state == 2);
    assert_eq!(check().run().verdict("ends"), Verdict::Violated);
    let weak = check().weakly_fair(|action| *action == 2).run();
    assert_eq!(
        weak.verdict("ends"),
        Verdict::Violated,
        "2 is not always possible"
    );
    let strong = check().strongly_fair(|action| *action == 2).run();
    strong.assert_holds();
}

#[test]
fn property_closures_can_capture_values() {
    let wanted = [2_u8];
    let checked = Check::new(Numbers::new(restless))
        .sometimes("end", move |_, state| wanted.contains(state))
        .run();
    assert_eq!(
        (
            checked.states(),
            checked.transitions(),
            checked.depth().unwrap()
        ),
        (3, 3, 2)
    );
    assert_eq!(checked.steps("end"), Some(2));
    let steps = &checked.path("end").unwrap().steps;
    assert_eq!(steps, &[(1, 1), (2, 2)]);
    checked.assert_holds();
}

#[test]
fn stuttering_requires_may_stop() {
    let check = || {
        Check::new(Numbers::new(|state| {
            Vec::from_iter((state < 2).then_some(state + 1))
        }))
        .eventually("two", |_, state| *state == 2)
    };
    check().run().assert_holds();
    let stopped = check().may_stop().run();
    assert_eq!(stopped.verdict("two"), Verdict::Violated);
    assert!(stopped.to_string().contains("a path may stutter"));
    check()
        .may_stop()
        .weakly_fair(|_| true)
        .run()
        .assert_holds();
}

#[test]
fn panic_in_a_transition_is_a_counterexample() {
    let checked = Check::new(Numbers::new(|state| vec![state + 33]))
        .always("small", |_, state| *state < 200)
        .run();
    assert!(!checked.holds() && !checked.is_complete());
    assert_eq!(checked.verdict("small"), Verdict::Unknown);
    let text = checked.to_string();
    assert!(text.contains("it panics: 99 is too much"), "{text}");
    assert!(text.contains("    3  99"), "{text}");
}

#[test]
fn a_panic_of_a_predicate_or_the_boundary_is_a_counterexample() {
    let count = || Numbers::new(|state| vec![state + 1, state + 2]);
    let check = || {
        Check::new(count())
            .always("small", |_, state| *state < 100)
            .sometimes("large", |_, state| {
                assert!(*state != 7, "7 is no number");
                *state > 150
            })
    };
    for threads in [1, 2] {
        let checked = check().threads(threads).run();
        assert!(!checked.holds());
        assert_eq!(checked.verdict("small"), Verdict::Unknown);
        let text = checked.to_string();
        let why = "the predicate of \"large\" panics: 7 is no number";
        assert!(text.contains(why) && text.contains("    4  "), "{text}");
    }

    struct Bounded(Numbers);
    impl Model for Bounded {
        type State = u8;
        type Action = u8;

        fn init_states(&self) -> Vec<u8> {
            self.0.init_states()
        }

        fn actions(&self, state: &u8, actions: &mut Vec<u8>) {
            self.0.actions(state, actions);
        }

        fn next_state(&self, state: &u8, action: u8) -> Option<u8> {
            self.0.next_state(state, action)
        }

        fn within_boundary(&self, state: &u8) -> bool {
            10 / (3 - i32::from(*state)) > 0
        }
    }
    let text = Check::new(Bounded(count())).run().to_string();
    assert!(
        text.contains("it panics: attempt to divide by zero"),
        "{text}"
    );
}

#[test]
fn nondeterministic_action_order_is_detected() {
    let checked = Check::new(Numbers::new(|_| {
        let set: HashSet<u8> = (0..9).collect();
        set.into_iter().collect()
    }))
    .always("small", |_, state| *state < 9)
    .run();
    let text = checked.to_string();
    assert!(!checked.holds(), "{text}");
    assert!(
        text.contains("different actions, or a different order"),
        "{text}"
    );
}

#[test]
fn single_nondeterministic_transition_is_detected() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let checked = Check::new(Numbers::new(|state| match state {
        0 if CALLS.fetch_add(1, Ordering::Relaxed) == 4 => vec![2],
        0 => vec![1],
        _ => vec![],
    }))
    .always("small", |_, state| *state < 2)
    .run();
    let text = checked.to_string();
    assert!(!checked.holds(), "{text}");
    assert!(
        text.contains("different actions, or a different order"),
        "{text}"
    );
}

#[test]
fn liveness_is_unknown_if_the_boundary_cuts_transitions() {
    // A message arrives (state 1) or is lost again. The boundary limits the number of losses.
    let retry = |state| match state {
        1 => vec![],
        losses => vec![1, losses.max(1) + 1],
    };
    let model = Numbers {
        steps: retry,
        most: 5,
    };
    let checked = Check::new(model)
        .eventually("arrives", |_, state| *state == 1)
        .run();
    assert_eq!(checked.verdict("arrives"), Verdict::Unknown);
    assert!(checked.is_complete() && !checked.holds());
    assert!(
        checked.to_string().contains("beyond the boundary"),
        "{checked}"
    );
}

#[test]
fn limits_leave_properties_unknown() {
    let count = || {
        Check::new(Numbers::new(|state| vec![state / 2 + 1, state + 1]))
            .always("small", |_, state| *state < 100)
    };
    let shallow = count().max_depth(3).run();
    assert_eq!(
        (shallow.depth().unwrap(), shallow.is_complete()),
        (3, false)
    );
    assert_eq!(shallow.verdict("small"), Verdict::Unknown);
    let few = count().max_states(10).run();
    assert_eq!((few.states(), few.is_complete()), (10, false));
    let none = count().timeout(std::time::Duration::ZERO).run();
    assert!(!none.is_complete() && none.to_string().contains("the time limit"));
}

#[test]
fn saved_counterexample_reruns() {
    let check = || Check::new(Numbers::new(restless)).always("never_two", |_, state| *state != 2);
    let checked = check().run();
    let json = serde_json::to_string(checked.counterexample("never_two").unwrap()).unwrap();
    let recorded = serde_json::from_str(&json).unwrap();
    assert_eq!(check().rerun(&recorded).verdict, RerunVerdict::Confirmed);
    let other = Check::new(Numbers::new(|_| vec![1])).always("never_two", |_, state| *state != 2);
    assert_eq!(other.rerun(&recorded).verdict, RerunVerdict::NotReproduced);
}

#[test]
#[should_panic(expected = "there is no property \"smal\", only [\"small\"]")]
fn verdict_of_an_unknown_property_panics() {
    let checked = Check::new(Numbers::new(restless))
        .always("small", |_, _| true)
        .run();
    let _ = checked.verdict("smal");
}

struct PingPong;

impl Actor for PingPong {
    type Msg = u8;
    type State = u8;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> u8 {
        if id == Id::from(0) {
            out.send(Id::from(1), 1);
        }
        0
    }

    fn on_msg(
        &self,
        _: Id,
        state: &mut std::borrow::Cow<'_, u8>,
        from: Id,
        message: u8,
        out: &mut Out<Self>,
    ) {
        if message < 5 && message > **state {
            *state.to_mut() = message;
            out.send(from, message + 1);
        }
    }
}

fn ping_pong() -> ActorModel<PingPong> {
    ActorModel::new((), ())
        .actors([PingPong, PingPong])
        .init_network(Network::new_unordered_duplicating([]))
        .lossy_network(stateright::actor::LossyNetwork::Yes)
        .property(Expectation::Always, "close", |_, state| {
            state.actor_states[0].abs_diff(*state.actor_states[1]) <= 1
        })
        .property(Expectation::Sometimes, "four", |_, state| {
            state.actor_states.iter().any(|count| **count == 4)
        })
}

#[test]
fn actor_model_state_space_matches_stateright() {
    let delivers =
        |action: &ActorModelAction<u8, (), ()>| matches!(action, ActorModelAction::Deliver { .. });
    let checked = Check::new(ping_pong())
        .strongly_fair(delivers)
        .eventually("ends", |_, state| *state.actor_states[1] >= 3)
        .run();
    let theirs = ping_pong().checker().spawn_bfs().join();
    assert_eq!(checked.states(), theirs.unique_state_count());
    assert_eq!(checked.verdict("close"), Verdict::Holds);
    assert_eq!(checked.verdict("four"), Verdict::Reached);
    assert!(theirs.discovery("four").is_some());
    assert_eq!(checked.steps("four"), Some(4));
    // A lost message never arrives, under any fairness.
    assert_eq!(checked.verdict("ends"), Verdict::Violated);
}

#[test]
fn properties_declared_by_the_model_are_checked() {
    struct Clock;
    impl Model for Clock {
        type State = i8;
        type Action = &'static str;

        fn init_states(&self) -> Vec<i8> {
            vec![0, 1]
        }

        fn actions(&self, state: &i8, actions: &mut Vec<&'static str>) {
            actions.push(if *state == 0 { "high" } else { "low" });
        }

        fn next_state(&self, _: &i8, action: &'static str) -> Option<i8> {
            Some(i8::from(action == "high"))
        }

        fn properties(&self) -> Vec<Property<Self>> {
            vec![Property::always("in [0, 1]", |_, state| {
                (0..=1).contains(state)
            })]
        }
    }
    let checked = Check::new(Clock).threads(2).run();
    checked.assert_holds();
    assert_eq!(checked.verdict("in [0, 1]"), Verdict::Holds);
    assert!(
        checked
            .to_string()
            .starts_with("Clock: 2 states, 2 transitions, depth 0\n")
    );
}

#[test]
fn violation_report_includes_the_property_statement() {
    let text = Check::new(Numbers::new(restless))
        .always("never_two", |_, state| *state != 2)
        .stated("Nobody gets to two.")
        .id("NUM-1")
        .run()
        .to_string();
    let expected = "\
Numbers: 3 states, 3 transitions, depth 2
  never_two: violated
    step 2 leads to the state 2
    NUM-1: Nobody gets to two.
         initially 0
    1  1
         0 → 1
    2  2  ← violates never_two
         1 → 2
";
    assert_eq!(text, expected);
}

/// The transition from 1 to 250 leaves the boundary before the checkpoint, and the resumed search does not recompute
/// it.
#[test]
fn checkpoint_records_transitions_cut_by_the_boundary() {
    let folder = tempfile::tempdir().unwrap();
    let steps = |state| match state {
        0 => vec![1],
        1 => vec![2, 250],
        _ => vec![],
    };
    for _ in 0..2 {
        let check = Check::new(Numbers::new(steps)).eventually("two", |_, state| *state == 2);
        let checked = check.run_on_disk(&Disk::checkpoint(folder.path())).unwrap();
        assert_eq!(checked.verdict("two"), Verdict::Unknown);
    }
}

#[test]
fn fairness_constraints_survive_a_checkpoint() {
    let folder = tempfile::tempdir().unwrap();
    let verdicts = [1, 2, 9].map(|depth| {
        let check = Check::new(Numbers::new(restless)).eventually("ends", |_, state| *state == 2);
        let check = check
            .weakly_fair(|_| true)
            .strongly_fair(|action| *action == 2);
        let checked = check
            .max_depth(depth)
            .run_on_disk(&Disk::checkpoint(folder.path()));
        checked.unwrap().verdict("ends")
    });
    assert_eq!(
        verdicts,
        [Verdict::Unknown, Verdict::Unknown, Verdict::Holds]
    );
}

#[test]
fn resumed_disk_search_detects_changed_transitions() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::checkpoint(folder.path());
    let run = |steps, depth| {
        Check::new(Numbers::new(steps))
            .max_depth(depth)
            .run_on_disk(&disk)
    };
    run(|state| vec![state + 1], 3).unwrap();
    let other = run(|state| vec![2 * state + 1], 5);
    assert!(matches!(other, Err(SearchError::Unstable)), "{other:?}");
}

#[test]
fn liveness_omitted_from_stateright_properties_is_unknown() {
    struct Omitting;
    impl Model for Omitting {
        type State = ();
        type Action = ();

        fn init_states(&self) -> Vec<()> {
            vec![()]
        }

        fn actions(&self, (): &(), _: &mut Vec<()>) {}

        fn next_state(&self, (): &(), (): ()) -> Option<()> {
            None
        }

        fn properties(&self) -> Vec<Property<Self>> {
            let fairness = Fairness::default();
            safety(&[Claim::leads_to("live", |_, _| true, |_, _| false, fairness)])
        }
    }
    let checked = Check::new(Omitting).run();
    assert_eq!(checked.verdict("liveness properties"), Verdict::Unknown);
    assert!(!checked.holds() && checked.to_string().contains("Check::declared"));
    let safe = Check::new(Omitting).always("true", |_, _| true);
    safe.safety_only().allow("no_change").run().assert_holds();
}

#[test]
fn violation_found_before_a_panic_is_still_reported() {
    let check = Check::new(Numbers::new(|state| vec![state + 33]));
    let checked = check.always("zero", |_, state| *state == 0).run();
    assert_eq!(checked.steps("zero"), Some(1));
    assert!(checked.to_string().contains("99 is too much"));
}

#[test]
fn panic_during_a_rerun_is_not_a_repair() {
    let check = |steps| Check::new(Numbers::new(steps)).always("not_two", |_, state| *state != 2);
    let checked = check(restless).run();
    let broken: [fn(u8) -> Vec<u8>; 2] = [|_| vec![99], |_| panic!("no actions")];
    for steps in broken {
        let rerun = check(steps).rerun(checked.counterexample("not_two").unwrap());
        assert_eq!(rerun.verdict, RerunVerdict::Unusable);
    }
}

#[test]
fn checkpoint_of_another_parameter_value_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let run = |most| {
        let steps = |state| vec![state + 1];
        let check = Check::new(Numbers { steps, most }).parameter("most", |model| &mut model.most);
        check.run_on_disk(&Disk::checkpoint(folder.path()))
    };
    assert_eq!(run(5).unwrap().states(), 6);
    assert!(matches!(run(9), Err(SearchError::Foreign { what, .. }) if what == "bounds"));
}

#[test]
#[should_panic = "a `Check` runs only once"]
fn second_run_of_a_check_panics() {
    let check = Check::new(Numbers::new(|_| Vec::new()));
    let _ = check.run();
    let _ = check.run();
}
