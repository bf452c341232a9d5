//! Tests that unequal states are never merged, and that one model's results are never reused for another.

use std::sync::atomic::{AtomicUsize, Ordering};

use concord_checker::checker::{Comparison, Verdict};
use concord_checker::conformance::{Conformance, Log};
use concord_checker::registry::{Budget, Subject as _};
use stateright::actor::{Actor, ActorModel, Id, Out, model_timeout};

use super::*;

/// Returns a check of a grid in which each selected point leads to an unequal state with the same hash.
fn with_twins(max: i64, has_twin: fn(Point) -> bool) -> Check<Plane> {
    let grid = grid(max);
    let model = plane(move |point @ Point(x, y, _)| {
        let twin = has_twin(point).then(|| go(2, "twin", Point(x, y, 1)));
        (grid.moves)(point).into_iter().chain(twin).collect()
    });
    Check::new(model).always("no twin", |_, point| point.2 == 0)
}

#[test]
#[ignore = "long"]
fn signed_states_are_all_found_with_any_fingerprint() {
    let model = plane(|Point(x, y, _)| {
        let targets = [Point(!x, y, 0), Point(y, x, 0), Point((x + 1) % 60, y, 0)];
        Vec::from(targets.map(|target| go(0, "", target)))
    });
    let check = || Check::new(model.clone());
    let wide = everywhere(&|| check().wide_fingerprints().fingerprint_seed(9));
    assert_says(
        wide[0].assurance().unwrap(),
        "128-bit fingerprint, and a sample by Eq; fingerprint seed 9",
    );
    for checked in wide.into_iter().chain([check().run()]) {
        assert_eq!(checked.states(), 120 * 120);
        assert_eq!(checked.assurance().unwrap().comparison, Comparison::Sampled);
    }
}

#[test]
#[ignore = "long"]
fn single_collision_in_a_small_space_is_resolved_or_refused() {
    let check = || with_twins(98, |point| point.0 + point.1 == 196);
    for checked in locally(&check) {
        assert_eq!(
            (checked.states(), checked.steps("no twin")),
            (99 * 99 + 1, Some(197))
        );
        assert_says(checked, "Point(98, 98, 1)");
    }
    for result in shared(&check) {
        assert_says(result.unwrap_err(), "Point(98, 98, 0)\n  Point(98, 98, 1)");
    }
}

#[test]
#[ignore = "long"]
fn collision_in_the_sample_restarts_the_search() {
    for checked in locally(&|| with_twins(129, |point| point.0.min(point.1) >= 100)) {
        assert_eq!(checked.states(), 130 * 130 + 30 * 30);
        assert_eq!(checked.assurance().unwrap().comparison, Comparison::Exact);
    }
}

#[test]
fn exact_search_finds_a_collision_outside_the_sample() {
    let check = || with_twins(110, |point| point.0 + point.1 == 220);
    assert_eq!(
        check().run().assurance().unwrap().comparison,
        Comparison::Sampled
    );
    assert_eq!(check().exact().run().verdict("no twin"), Verdict::Violated);
    assert!(shared(&|| check().exact()).iter().all(Result::is_err));
}

#[test]
fn timers_of_different_actors_are_different_states() {
    struct Alarm;
    impl Actor for Alarm {
        type Msg = ();
        type State = ();
        type Timer = ();
        type Random = ();
        type Storage = ();

        fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) {
            out.set_timer((), model_timeout());
        }
    }
    let model = ActorModel::new((), ()).actors([Alarm, Alarm, Alarm]);
    assert_eq!(Check::new(model).run().states(), 8);
}

#[test]
fn logs_and_drawings_distinguish_colliding_states() {
    let model = plane(|point| match point.2 {
        0 => vec![go(0, "Open", Point(0, 0, 1))],
        _ => vec![go(1, "Close", at(0))],
    });
    let specification = Check::new(model.clone()).specification();
    for (second, conforms) in [("Close", true), ("Open", false)] {
        let lines = ["Open", second].map(|action| serde_json::json!({ "kind": action }));
        let log = Log::default().text("log", lines.map(|line| format!("{line}\n")).concat());
        assert_eq!(
            specification.validate(&log).unwrap().verdict == Conformance::Conforms,
            conforms
        );
    }
    assert_eq!(specification.covered_by(&[]).unwrap().kinds.missed.len(), 2);
    let picture = concord_checker::model("door", model).picture(None, Budget::Quick, 9, false);
    assert_says(picture.to_mermaid(), "Close");
}

#[test]
fn coverage_counts_unequal_actions_with_equal_debug_text() {
    let model = plane(|_| vec![go(0, "Set", at(0)), go(1, "Set", at(1))]);
    let coverage = Check::new(model).specification().covered_by(&[]).unwrap();
    assert_eq!(coverage.actions.all, 2);
}

#[test]
fn checkpoints_and_peers_of_another_model_are_refused() {
    type Build = fn(i64) -> Check<Plane>;
    let models: [(&str, Build); 6] = [
        ("name", |n| Check::new(grid(3)).named(n.to_string())),
        ("seed", |n| Check::new(grid(3)).fingerprint_seed(n as u64)),
        ("size", |n| Check::new(grid(110 + n))),
        ("predicate", |n| {
            Check::new(grid(9)).always("p", move |_, p| n == 0 || *p != Point(4, 5, 0))
        }),
        ("deep predicate", |n| {
            Check::new(grid(110)).always("p", move |_, p| p.0 + p.1 + n <= 220)
        }),
        ("fairness", |n| {
            Check::new(grid(3))
                .eventually("p", |_, p| p.0 == 3)
                .weakly_fair(move |it| it.id == n)
        }),
    ];
    for (difference, build) in models {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::checkpoint(folder.path());
        let run = |n| {
            concord_checker::model("one", build(n)).check_on_disk(
                None,
                Budget::Quick,
                &Default::default(),
                &disk,
                &(),
            )
        };
        assert_eq!(
            [0, 1, 0].map(|n| run(n).is_ok()),
            [true, false, true],
            "{difference}"
        );
        let peers = together(&Process::workers(2), |n, process| {
            build(n as i64).run_distributed(process)
        });
        assert!(peers.iter().all(Result::is_err), "{difference}");
    }
}

#[test]
#[ignore = "long"]
fn wide_and_deep_spaces_are_not_replayed_from_the_start() {
    static EXPANDED: AtomicUsize = AtomicUsize::new(0);
    let mut lanes = plane(|Point(lane, depth, _)| {
        EXPANDED.fetch_add(1, Ordering::Relaxed);
        Vec::from_iter((depth < 39).then(|| go(0, "", Point(lane, depth + 1, 0))))
    });
    lanes.initial = (0..17_000).map(at).collect();
    let per_state =
        |checked: Checked<Plane>| EXPANDED.swap(0, Ordering::Relaxed) / checked.states();
    let check = || Check::new(lanes.clone());
    assert!(per_state(check().run_on_disk(&Disk::temporary()).unwrap()) <= 4);
    let mut peers = together(&Process::workers(2), |_, process| {
        check().run_distributed(process)
    });
    assert!(per_state(peers.remove(0).unwrap()) <= 6);
}
