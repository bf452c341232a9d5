//! Tests that unequal states are never merged, and that one model's results are never reused for another.

use std::borrow::Cow;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord_checker::registry::{Budget, Subject as _};
use concord_logs::conformance::{Conformance, Log};
use concord_search::assurance::Comparison;
use concord_search::model::Verdict;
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

/// Returns a grid whose last corner leads to an unequal state with the hash of a point ten steps earlier.
fn with_distant_twin(max: i64) -> Plane {
    let grid = grid(max);
    plane(move |point| match point {
        Point(_, _, 1) => Vec::new(),
        _ if point == Point(max, max, 0) => vec![go(2, "twin", Point(max - 5, max - 5, 1))],
        _ => (grid.moves)(point),
    })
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
        "states compared exactly; Hash is not trusted; fingerprint seed 9",
    );
    for checked in wide.into_iter().chain([check().run()]) {
        assert_eq!(checked.states(), 120 * 120);
        assert_eq!(comparison(&checked), Comparison::Exact);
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
fn collision_beyond_ten_thousand_states_is_resolved_or_refused() {
    let check = || Check::new(with_distant_twin(110)).always("no twin", |_, point| point.2 == 0);
    for checked in locally(&check) {
        assert_eq!(checked.verdict("no twin"), Verdict::Violated);
    }
    for result in shared(&check) {
        assert_says(result.unwrap_err(), "Point(105, 105, 1)");
    }
}

#[test]
fn resumed_search_compares_with_the_states_of_the_earlier_run() {
    let check = |model: Plane| Check::new(model).always("no twin", |_, point| point.2 == 0);
    let resumed = |model: Plane| {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::checkpoint(folder.path());
        let begun = check(model.clone()).max_depth(200).run_on_disk(&disk);
        assert!(begun.unwrap().states() > 12_000);
        check(model).run_on_disk(&disk)
    };
    // The signature recomputes neither of the two states.
    let model = plane(|point| {
        let mut moves = (grid(110).moves)(point);
        match point {
            Point(103, 104, 0) => moves.push(go(2, "twin", Point(83, 91, 1))),
            Point(_, _, 1) => moves.clear(),
            _ => {}
        }
        moves
    });
    assert_says(resumed(model).unwrap_err(), "Point(83, 91, 1)");
    assert_eq!(comparison(&resumed(grid(110)).unwrap()), Comparison::Exact);
}

/// A model whose states are so large that about 8,000 of them fill the budget. `Debug` hides what `Hash` omits, except
/// in a twin, so `Hash` passes its test.
struct Heavy(Plane);

#[derive(Clone, PartialEq)]
struct HeavyPoint(Point, [u8; 8192]);

impl Hash for HeavyPoint {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.hash(hasher);
    }
}

impl Debug for HeavyPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Point(x, y, 0) => write!(f, "Point({x}, {y})"),
            twin => twin.fmt(f),
        }
    }
}

impl Model for Heavy {
    type State = HeavyPoint;
    type Action = Move;

    fn init_states(&self) -> Vec<HeavyPoint> {
        vec![HeavyPoint(at(0), [0; _])]
    }

    fn actions(&self, state: &HeavyPoint, moves: &mut Vec<Move>) {
        self.0.actions(&state.0, moves);
    }

    fn next_state(&self, state: &HeavyPoint, action: Move) -> Option<HeavyPoint> {
        Some(HeavyPoint(action.target, state.1))
    }
}

fn heavy(model: Plane) -> Check<Heavy> {
    Check::new(Heavy(model)).always("no twin", |_, state| state.0.2 == 0)
}

fn comparison<M: Searchable>(checked: &Checked<M>) -> Comparison {
    checked.assurance().unwrap().comparison
}

#[test]
fn kept_states_are_not_copied() {
    static COPIES: AtomicUsize = AtomicUsize::new(0);

    #[derive(Debug, Hash, PartialEq)]
    struct Large(Vec<u32>);
    impl Clone for Large {
        fn clone(&self) -> Self {
            COPIES.fetch_add(1, Ordering::Relaxed);
            Large(self.0.clone())
        }
    }

    struct Star;
    impl Model for Star {
        type State = Large;
        type Action = u32;

        fn init_states(&self) -> Vec<Large> {
            vec![Large(vec![0; 64])]
        }

        fn actions(&self, state: &Large, targets: &mut Vec<u32>) {
            if state.0[0] == 0 {
                targets.extend(0..500);
            }
        }

        fn next_state(&self, _: &Large, target: u32) -> Option<Large> {
            Some(Large(vec![target.div_ceil(2); 64]))
        }
    }
    let check = || Check::new(Star).always("all", |_, _| true);
    // The second check is breadth first.
    for checked in [check().run(), check().max_depth(9).run()] {
        checked.assert_holds();
        assert_eq!(
            (checked.states(), comparison(&checked)),
            (251, Comparison::Exact)
        );
    }
    assert_eq!(COPIES.load(Ordering::Relaxed), 0);
}

#[test]
#[ignore = "long"]
fn successor_is_compared_with_its_parent_beyond_the_budget() {
    // On a line, every search has spent its budget before it reaches the twin.
    let line = plane(|point @ Point(x, _, _)| {
        let target = if x < 9_000 { at(x + 1) } else { Point(x, 0, 1) };
        vec![go(0, "stay", point), go(1, "go", target)]
    });
    let check = || heavy(line.clone());
    let mut all = locally(&check);
    all.push(check().depth_first().run());
    all.push(check().fail_fast().run());
    all.push(check().symmetry_fn(HeavyPoint::clone).run());
    for checked in all {
        assert_eq!(checked.steps("no twin"), Some(9_001));
        assert_eq!(comparison(&checked), Comparison::Exact);
    }
    for result in shared(&check) {
        assert_says(result.unwrap_err(), "Point(9000, 0, 1)");
    }
}

#[test]
#[ignore = "long"]
fn collision_in_the_sample_restarts_the_search() {
    // A twin collides with its grandparent, which only the sample can show.
    let line = plane(|Point(x, _, twin)| {
        let next = (twin == 0 && x < 10_000).then(|| go(0, "go", at(x + 1)));
        let back = (twin == 0 && x > 9_000).then(|| go(1, "twin", Point(x - 1, 0, 1)));
        next.into_iter().chain(back).collect()
    });
    let check = || heavy(line.clone()).always("all", |_, _| true);
    for checked in locally(&check) {
        assert_eq!(checked.states(), 11_001);
        assert_eq!(comparison(&checked), Comparison::Exact);
    }
}

#[test]
#[ignore = "long"]
fn only_an_exact_search_finds_a_distant_collision_beyond_the_budget() {
    let line = plane(|point| match point {
        Point(_, _, 1) => Vec::new(),
        Point(9_000, ..) => vec![go(1, "twin", Point(8_990, 0, 1))],
        Point(x, ..) => vec![go(0, "go", at(x + 1))],
    });
    let check = || heavy(line.clone());
    assert_eq!(comparison(&check().run()), Comparison::Sampled);
    assert_eq!(check().exact().run().verdict("no twin"), Verdict::Violated);
    assert!(shared(&|| check().exact()).iter().all(Result::is_err));
}

#[test]
#[ignore = "long"]
fn comparison_is_exact_up_to_the_budget_on_every_backend() {
    for (max, expected) in [(88, Comparison::Exact), (89, Comparison::Sampled)] {
        let check = || heavy(grid(max));
        let shared = shared(&check).into_iter().map(Result::unwrap);
        for checked in shared.chain(locally(&check)) {
            assert_eq!(comparison(&checked), expected);
        }
    }
}

#[test]
fn representatives_of_actors_are_compared_by_their_parts() {
    const END: u32 = 20;

    #[derive(Clone, Debug, PartialEq, Eq)]
    struct Progress(u32, bool);
    impl Hash for Progress {
        fn hash<H: Hasher>(&self, hasher: &mut H) {
            self.0.hash(hasher);
        }
    }

    struct Ticker;
    impl Actor for Ticker {
        type Msg = ();
        type State = Progress;
        type Timer = ();
        type Random = ();
        type Storage = ();

        fn on_start(&self, _: Id, _: &Option<()>, out: &mut Out<Self>) -> Progress {
            out.set_timer((), model_timeout());
            Progress(0, false)
        }

        fn on_timeout(&self, _: Id, state: &mut Cow<'_, Progress>, (): &(), out: &mut Out<Self>) {
            out.set_timer((), model_timeout());
            *state.to_mut() = Progress(END.min(state.0 + 1), state.0 == END);
        }
    }
    let check = || Check::new(ActorModel::new((), ()).actor(Ticker));
    let checked = check().symmetry_fn(Clone::clone).run();
    assert_eq!(checked.states(), END as usize + 2);
    assert_eq!(check().trust_hash().run().states(), END as usize + 1);
}

#[test]
fn kept_states_stay_near_the_budget() {
    const PAYLOAD: usize = 64 << 10;
    static ALIVE: AtomicUsize = AtomicUsize::new(0);
    static PEAK: AtomicUsize = AtomicUsize::new(0);

    #[derive(Debug, Hash, PartialEq)]
    struct Page(u32, String);
    impl Page {
        fn new(number: u32) -> Self {
            PEAK.fetch_max(ALIVE.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
            Page(number, "x".repeat(PAYLOAD))
        }
    }
    impl Clone for Page {
        fn clone(&self) -> Self {
            Page::new(self.0)
        }
    }
    impl Drop for Page {
        fn drop(&mut self) {
            ALIVE.fetch_sub(1, Ordering::Relaxed);
        }
    }

    struct Book;
    impl Model for Book {
        type State = Page;
        type Action = u32;

        fn init_states(&self) -> Vec<Page> {
            vec![Page::new(0)]
        }

        fn actions(&self, page: &Page, numbers: &mut Vec<u32>) {
            numbers.extend((page.0 < 2_000).then_some(page.0 + 1));
        }

        fn next_state(&self, _: &Page, number: u32) -> Option<Page> {
            Some(Page::new(number))
        }
    }
    let peak_mebibytes = || (PEAK.swap(0, Ordering::Relaxed) * PAYLOAD) >> 20;
    let check = || Check::new(Book).always("all", |_, _| true);

    let checked = check().run();
    checked.assert_holds();
    assert_eq!(comparison(&checked), Comparison::Sampled);
    let peak = peak_mebibytes();
    assert!((24..=80).contains(&peak), "{peak} MiB");

    // The limit covers the process, so other tests can make it end this search.
    let _ = check().memory(256 << 20).run();
    let peak = peak_mebibytes();
    assert!(peak <= 42, "{peak} MiB");
}

#[test]
fn graph_distinguishes_colliding_states() {
    let graph = with_twins(1, |point| point == at(0)).graph();
    assert_eq!(graph.node_count(), 5);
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
    let model = concord_checker::registry::model("door", model).state_space(None, Budget::Quick);
    let picture = concord_checker::graph::picture(&model.unwrap().guarded(), 9, false);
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
        let disk = concord_checker::engine::Backend::Disk(Disk::checkpoint(folder.path()));
        let run = |n| {
            concord_checker::registry::model("one", build(n)).search(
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
