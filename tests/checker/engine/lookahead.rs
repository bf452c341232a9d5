//! Tests that the depth-first lookahead agrees with the plain breadth-first search.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use concord_search::defects::start_lookahead_early;
use concord_search::fingerprint::hash;
use fuzzer::sized;
use stateright::Model;

use concord_checker::{Check, Checked};
use concord_search::model::Verdict;

/// A pseudo-random graph model whose states own heap memory, so that the lookahead applies.
#[derive(Clone, Default)]
struct Maze {
    seed: u64,
    rooms: u64,
    /// Whether the order of actions depends on the path, which `==` ignores.
    is_shuffled: bool,
    expanded: Arc<Mutex<Vec<u64>>>,
}

#[derive(Clone, Debug)]
struct Room {
    number: u64,
    path: Vec<u64>,
}

impl PartialEq for Room {
    fn eq(&self, other: &Self) -> bool {
        self.number == other.number
    }
}

impl Hash for Room {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.number.hash(hasher);
    }
}

impl Model for Maze {
    type State = Room;
    type Action = u64;

    fn init_states(&self) -> Vec<Room> {
        let path = Vec::new;
        [0, 1, 0]
            .map(|number| Room {
                number,
                path: path(),
            })
            .into()
    }

    fn actions(&self, room: &Room, doors: &mut Vec<u64>) {
        self.expanded.lock().unwrap().push(room.number);
        let start = doors.len();
        doors.extend((0..3).map(|door| hash(&(self.seed, room.number, door)) % self.rooms));
        if self.is_shuffled {
            doors[start..].rotate_left(room.path.len() % 3);
        }
    }

    fn next_state(&self, room: &Room, number: u64) -> Option<Room> {
        let path = [&room.path, &[room.number][..]].concat();
        (number % 11 != 3).then_some(Room { number, path })
    }

    fn within_boundary(&self, room: &Room) -> bool {
        room.number % 13 != 5
    }
}

fn check(seed: u64, is_shuffled: bool) -> Check<Maze> {
    let maze = Maze {
        seed,
        rooms: 1500,
        is_shuffled,
        ..Maze::default()
    };
    Check::new(maze)
        .always("safe", |maze, room| room.number != 100 + maze.seed % 100)
        .sometimes("far", |_, room| room.number % 400 == 399)
}

/// Runs a check without the depth-first lookahead, by setting a state limit.
fn breadth_first(check: Check<Maze>) -> Checked<Maze> {
    check.breadth_first().max_states(usize::MAX).run()
}

/// Returns whether the property "far" has a path, after asserting that it leads from an initial room to a far one.
fn has_far_example(checked: &Checked<Maze>) -> bool {
    let Some(path) = checked.path("far") else {
        return false;
    };
    assert!(path.start.path.is_empty());
    let (_, last) = path.steps.last().unwrap();
    assert_eq!(
        (last.number % 400, last.path.len()),
        (399, path.steps.len())
    );
    true
}

#[test]
fn lookahead_matches_breadth_first_counts_depth_and_paths() {
    start_lookahead_early();
    for seed in 0..sized(8, 40) {
        println!("seed {seed}");
        let expected = breadth_first(check(seed, seed % 4 == 0));
        let checked = check(seed, seed % 4 == 0)
            .breadth_first()
            .threads(1 + seed as usize % 3)
            .run();
        if seed % 4 != 0 {
            assert_eq!(checked.to_string(), expected.to_string());
        }
        let summary = |it: &Checked<Maze>| {
            let last = |name| Some(it.path(name)?.steps.last()?.1.number);
            let ends = (last("safe"), last("far").map(|number| number % 400));
            (
                it.is_complete(),
                it.states(),
                it.transitions(),
                it.depth(),
                it.steps("safe"),
                it.steps("far"),
                ends,
            )
        };
        assert_eq!(summary(&checked), summary(&expected));
    }
}

#[test]
fn search_without_a_graph_matches_breadth_first_under_each_limit() {
    start_lookahead_early();
    let mut outcomes = BTreeSet::new();
    for seed in 0..sized(12, 24) {
        println!("seed {seed}");
        let states = breadth_first(check(seed, false)).states();
        for (fails_fast, max_states) in [
            (false, None),
            (true, None),
            (false, Some(states)),
            (false, Some(states - 1)),
        ] {
            let check = || {
                let check = max_states
                    .into_iter()
                    .fold(check(seed, false), Check::max_states);
                if fails_fast { check.fail_fast() } else { check }
            };
            let expected = check().breadth_first().run();
            let checked = check().threads(1 + seed as usize % 3).run();
            let mut text = expected.to_string();
            let may_lack_graph =
                expected.verdict("safe") == Verdict::Holds && states > 100 && max_states.is_none();
            if may_lack_graph {
                text = text.replace(&format!(", depth {}", expected.depth().unwrap()), "");
            }
            assert_eq!(checked.to_string(), text);
            assert_eq!(
                checked.depth(),
                expected.depth().filter(|_| !may_lack_graph)
            );
            let example = |checked: &Checked<Maze>| format!("{:?}", checked.path("far"));
            if may_lack_graph {
                assert_eq!(has_far_example(&checked), has_far_example(&expected));
            } else {
                assert_eq!(example(&checked), example(&expected));
            }
            outcomes.insert(format!("{:?}", checked.verdict("safe")));
        }
    }
    assert_eq!(Vec::from_iter(outcomes), ["Holds", "Unknown", "Violated"]);
}

#[test]
fn pass_without_a_graph_lacks_its_depth_but_not_its_examples() {
    start_lookahead_early();
    let has_graph = |configure: fn(Check<Maze>) -> Check<Maze>| {
        let maze = Maze {
            rooms: 1500,
            ..Maze::default()
        };
        let expansions = || maze.expanded.lock().unwrap().len();
        let check = Check::new(maze.clone())
            .always("safe", |_, _| true)
            .sometimes("near", |_, room| room.number > 1)
            .sometimes("far", |_, room| room.number % 400 == 399);
        let checked = configure(check).run();
        let before = expansions();
        checked.assert_holds();
        assert!(checked.path("safe").is_none());
        assert_eq!(checked.steps("near"), Some(1));
        assert!(has_far_example(&checked));
        assert_eq!(expansions(), before);
        checked.depth().is_some()
    };
    assert!(!has_graph(|check| check));
    assert!(!has_graph(Check::fail_fast));
    assert!(has_graph(|check| check.max_states(1500)));
    assert!(has_graph(Check::breadth_first));
    const HOUR: Duration = Duration::from_secs(3600);
    assert!(has_graph(|check| check.timeout(HOUR)));
    assert!(!has_graph(|check| check.timeout(HOUR).depth_first()));
}

#[test]
fn depth_first_keeps_counts_verdicts_and_counterexamples() {
    start_lookahead_early();
    let mut verdicts = Vec::new();
    for seed in 0..sized(24, 96) {
        println!("seed {seed}");
        let check = || check(seed, false).sometimes("never", |_, _| false);
        let expected = breadth_first(check());
        let checked = check().depth_first().threads(1 + seed as usize % 3).run();
        let summary = |it: &Checked<Maze>| {
            let verdicts = ["safe", "far", "never"].map(|name| it.verdict(name));
            (
                it.is_complete(),
                it.states(),
                it.transitions(),
                verdicts,
                has_far_example(it),
                it.counterexample("safe").cloned(),
            )
        };
        assert_eq!(summary(&checked), summary(&expected));
        if checked.verdict("safe") == Verdict::Holds && checked.states() > 100 {
            assert!(checked.depth().is_none());
            verdicts.push(Verdict::Holds);
        }
        verdicts.extend(checked.steps("safe").map(|_| Verdict::Violated));
    }
    assert!(verdicts.contains(&Verdict::Holds) && verdicts.contains(&Verdict::Violated));
}

#[test]
fn deep_states_are_expanded_early() {
    start_lookahead_early();
    let order = |max_states: Option<usize>| {
        let maze = Maze {
            rooms: 1500,
            ..Maze::default()
        };
        let check = Check::new(maze.clone()).breadth_first();
        let checked = max_states.into_iter().fold(check, Check::max_states).run();
        assert!(checked.states() > 1000);
        maze.expanded.lock().unwrap().clone()
    };
    assert_ne!(order(None), order(Some(usize::MAX)));
}

#[test]
fn predicate_panic_after_the_property_is_decided_is_ignored() {
    static PANICS: AtomicUsize = AtomicUsize::new(0);
    start_lookahead_early();
    let checked = check(1, false).sometimes("early", |_, room| {
        if room.path.len() > 6 {
            PANICS.fetch_add(1, Ordering::Relaxed);
            panic!("too deep");
        }
        room.path.len() == 6
    });
    let checked = checked.run();
    assert!(
        checked.is_complete() && PANICS.load(Ordering::Relaxed) > 0,
        "{checked}"
    );
    assert_eq!(checked.verdict("early"), Verdict::Reached);
}

/// The smaller mazes fit into one page of the lookahead's graph.
#[test]
fn lookahead_matches_breadth_first_across_pages() {
    let check = || {
        Check::new(Maze {
            rooms: 15_000,
            ..Maze::default()
        })
    };
    let expected = breadth_first(check());
    assert!(expected.states() > 2 * 4096, "{expected}");
    for threads in 1..=3 {
        let checked = check().threads(threads).run();
        assert_eq!(checked.to_string(), expected.to_string());
    }
}
