//! Tests that a search which may discard its graph still ends in huge, unbounded and failing models.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use concord_checker::{Check, Checked};
use concord_search::defects::start_lookahead_early;
use concord_search::model::{Bounds, Checkable, Claim, Verdict};
use concord_search::omission::Omission;
use stateright::Model;

/// The number of steps after which a model ends, so that a search that is lost in it fails its test.
const MAX_STEPS: usize = 300_000;

/// A tree in which `step` computes the three children of each state.
#[derive(Clone)]
struct Tree {
    step: fn(&str, char) -> Option<String>,
    steps: Arc<AtomicUsize>,
}

impl Model for Tree {
    type State = String;
    type Action = char;

    fn init_states(&self) -> Vec<String> {
        vec![String::new()]
    }

    fn actions(&self, _: &String, letters: &mut Vec<char>) {
        letters.extend('a'..='c');
    }

    fn next_state(&self, word: &String, letter: char) -> Option<String> {
        assert!(self.steps.fetch_add(1, Ordering::Relaxed) < MAX_STEPS);
        (self.step)(word, letter)
    }
}

fn append(word: &str, letter: char, max_len: usize) -> Option<String> {
    (word.len() < max_len).then(|| format!("{word}{letter}"))
}

/// Returns the result of a check, after comparing it with that of a breadth-first search.
fn compared(
    step: fn(&str, char) -> Option<String>,
    configure: fn(Check<Tree>) -> Check<Tree>,
) -> Checked<Tree> {
    start_lookahead_early();
    let check = || {
        let tree = Tree {
            step,
            steps: Arc::default(),
        };
        configure(Check::new(tree).always("safe", |_, word| word != "bbbbbb"))
    };
    let expected = check().breadth_first().run();
    for threads in [1, 2] {
        assert_eq!(
            check().threads(threads).run().to_string(),
            expected.to_string()
        );
    }
    expected
}

#[test]
fn shallow_violation_is_found_in_a_huge_space() {
    let checked = compared(|word, letter| append(word, letter, 40), Check::fail_fast);
    assert_eq!(checked.steps("safe"), Some(6));
}

#[test]
fn violation_within_the_state_limit_is_found_in_an_unbounded_space() {
    let checked = compared(
        |word, letter| append(word, letter, usize::MAX),
        |check| check.max_states(1000),
    );
    assert_eq!((checked.steps("safe"), checked.states()), (Some(6), 1000));
}

#[test]
fn panic_beyond_the_end_of_a_search_is_ignored() {
    let step = |word: &str, letter| Some(append(word, letter, 10).expect("too deep"));
    assert_eq!(compared(step, Check::fail_fast).steps("safe"), Some(6));
    let limited = compared(step, |check| check.max_states(200));
    assert_eq!(limited.verdict("safe"), Verdict::Unknown);
    assert!(!limited.has_violation());
}

#[test]
fn panic_that_does_not_recur_fails_a_complete_search() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let tree = Tree {
        step: |word, letter| {
            assert_ne!(CALLS.fetch_add(1, Ordering::Relaxed), 50, "flaky");
            append(word, letter, 3)
        },
        steps: Arc::default(),
    };
    let checked = Check::new(tree)
        .always("safe", |_, _| true)
        .fail_fast()
        .run();
    assert!(
        !checked.holds() && checked.to_string().contains("flaky"),
        "{checked}"
    );
}

#[test]
fn single_repeat_detects_a_nondeterministic_step() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let tree = Tree {
        step: |word, letter| match word.len() {
            6 => Some(format!(
                "{word}{}",
                CALLS.fetch_add(1, Ordering::Relaxed) % 2
            )),
            _ => append(word, letter, 6),
        },
        steps: Arc::default(),
    };
    let checked = Check::new(tree).always("safe", |_, _| true).run();
    assert!(
        !checked.holds() && checked.to_string().contains("nondeterministic"),
        "{checked}"
    );
}

#[test]
fn second_pass_is_announced_and_ends_at_the_depth_of_the_violation() {
    static VIOLATIONS: AtomicUsize = AtomicUsize::new(0);
    start_lookahead_early();
    let tree = Tree {
        step: |word, letter| append(word, letter, 10),
        steps: Arc::default(),
    };
    let reports = Arc::new(Mutex::new(Vec::new()));
    let shared = Arc::clone(&reports);
    let checked = Check::new(tree)
        .always("safe", |_, word| {
            if word == "bbbbbb" && VIOLATIONS.fetch_add(1, Ordering::Relaxed) == 0 {
                // A report is due after this pause.
                thread::sleep(Duration::from_millis(150));
            }
            word != "bbbbbb"
        })
        .fail_fast()
        .progress(move |progress| shared.lock().unwrap().push(*progress))
        .run();
    assert_eq!(checked.steps("safe"), Some(6));
    assert_eq!((checked.states(), checked.depth()), (1093, Some(6)));
    let reports = reports.lock().unwrap();
    let last = reports.last().unwrap();
    assert!(last.restarts == 1 && last.states <= 1093, "{reports:?}");
    assert!(reports.iter().any(|progress| progress.restarts == 0));
}

#[test]
fn violation_that_the_second_pass_misses_fails_the_check() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    start_lookahead_early();
    let checked = Check::new(ShortWords)
        .always("safe", |_, _| CALLS.fetch_add(1, Ordering::Relaxed) != 900)
        .run();
    assert!(
        !checked.holds() && checked.to_string().contains("nondeterministic"),
        "{checked}"
    );
}

#[test]
fn pass_without_a_graph_has_the_path_to_each_late_example() {
    const WORDS: [&str; 5] = ["aaaaaaaa", "abbcbbbc", "bcabcabc", "cbacbacb", "cccccccc"];
    start_lookahead_early();
    for threads in 1..=3 {
        let tree = Tree {
            // The first action is disabled in some states, so positions and enabled transitions differ.
            step: |word, letter| append(word, letter, 8).filter(|it| !it.ends_with("bba")),
            steps: Arc::default(),
        };
        let mut check = Check::new(tree).always("safe", |_, _| true);
        for example in WORDS {
            check = check.sometimes(example, move |_, word| word == example);
        }
        let checked = check.threads(threads).run();
        checked.assert_holds();
        assert_eq!(checked.depth(), None);
        for example in WORDS {
            let steps = &checked.path(example).unwrap().steps;
            let letters = String::from_iter(steps.iter().map(|(letter, _)| letter));
            assert_eq!(letters, example);
        }
    }
}

#[test]
fn result_does_not_own_the_model() {
    start_lookahead_early();
    let steps = Arc::default();
    let tree = Tree {
        step: |word, letter| append(word, letter, 6),
        steps: Arc::clone(&steps),
    };
    let checked = Check::new(tree).always("safe", |_, _| true).run();
    checked.assert_holds();
    assert_eq!(Arc::strong_count(&steps), 1);
}

/// Words of up to six letters.
struct ShortWords;

impl Model for ShortWords {
    type State = String;
    type Action = char;

    fn init_states(&self) -> Vec<String> {
        vec![String::new()]
    }

    fn actions(&self, _: &String, letters: &mut Vec<char>) {
        letters.extend('a'..='c');
    }

    fn next_state(&self, word: &String, letter: char) -> Option<String> {
        append(word, letter, 6)
    }
}

#[test]
fn result_drops_each_kind_of_closure_that_has_a_destructor() {
    start_lookahead_early();
    let check = || Check::new(ShortWords).always("safe", |_, _| true);

    type Addition = fn(Check<ShortWords>, Arc<bool>) -> Check<ShortWords>;
    let additions: [Addition; 7] = [
        |check, shared| check.always("other", move |_, _| *shared),
        |check, shared| check.always_step("step", move |_, _, _, _| *shared),
        |check, shared| check.terminates_when(move |_, _| *shared),
        |check, shared| check.requires(Omission::new("vacuous", ""), move |_, _| *shared),
        |check, shared| check.explains(move |_, _| shared.to_string()),
        |check, shared| check.label(move |_, _| shared.to_string()),
        |check, shared| check.weakly_fair(move |_| *shared),
    ];
    for (index, add) in additions.into_iter().enumerate() {
        let shared = Arc::new(true);
        let checked = add(check(), Arc::clone(&shared)).run();
        assert_eq!(Arc::strong_count(&shared), 1, "closure {index}");
        checked.assert_holds();
    }
}

/// Words of up to eight letters. The model counts its steps from the longest words, and the tests of their successors.
#[derive(Clone, Default)]
struct Words {
    last_steps: Arc<AtomicUsize>,
    boundary_tests: Arc<AtomicUsize>,
}

impl Model for Words {
    type State = String;
    type Action = char;

    fn init_states(&self) -> Vec<String> {
        vec![String::new()]
    }

    fn actions(&self, _: &String, letters: &mut Vec<char>) {
        letters.extend('a'..='c');
    }

    fn next_state(&self, word: &String, letter: char) -> Option<String> {
        self.last_steps
            .fetch_add(usize::from(word.len() == 8), Ordering::Relaxed);
        Some(format!("{word}{letter}"))
    }

    fn within_boundary(&self, word: &String) -> bool {
        self.boundary_tests
            .fetch_add(usize::from(word.len() > 8), Ordering::Relaxed);
        word.len() <= 8
    }
}

impl Checkable for Words {
    fn bounds(&self) -> Bounds {
        Bounds::new()
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["append"]
    }

    fn kind_of(&self, _: &char) -> &'static str {
        "append"
    }

    fn describe(&self, letter: &char) -> String {
        letter.to_string()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        vec![Claim::always("safe", |_, _| true)]
    }
}

#[test]
fn declared_model_has_its_boundary_tested_once_per_step() {
    let words = Words::default();
    let checked = Check::declared(words.clone()).run();
    assert_eq!(
        checked.assurance().unwrap().cut_transitions,
        Some(3_u64.pow(9))
    );
    let tests = words.boundary_tests.load(Ordering::Relaxed);
    let steps = words.last_steps.load(Ordering::Relaxed);
    assert!(tests <= steps, "{tests} tests, {steps} steps");
}
