//! Random walks.

use crate::support::{concord, toys};

#[test]
fn walks_that_find_nothing_prove_nothing() {
    let ran = toys("simulate silent --walks 50 --depth 20");
    assert_eq!(ran.code, 3);
    for told in [
        "50 walks, 1,000 steps",
        "never taken: drain, fill, steam",
        "liveness is not judged: gets_water",
    ] {
        assert!(ran.output.contains(told), "{ran:?}");
    }
}

#[test]
fn a_violation_is_shrunk_to_the_steps_that_it_needs() {
    let length = |command: &str| {
        let ran = toys(&format!("{command} broken --format json"));
        assert_eq!(ran.code, 1);
        ran.runs()[0]["properties"][0]["counterexample"]["length"]
            .as_u64()
            .unwrap()
    };
    for seed in 0..10 {
        assert_eq!(
            length(&format!("simulate --seed {seed}")),
            length("check"),
            "seed {seed}"
        );
    }
}

#[test]
fn the_seed_decides_and_the_threads_do_not() {
    let runs = |options| toys(&format!("simulate big --walks 500 --format json {options}")).runs();
    assert_eq!(runs("--threads 1"), runs("--threads 3"));
    assert_ne!(runs("--seed 1"), runs("--seed 2"));
}

#[test]
fn a_panic_is_a_counterexample() {
    let ran = toys("simulate panicking");
    assert_eq!(ran.code, 1);
    assert!(
        ran.output.contains("this model panics on purpose"),
        "{ran:?}"
    );
}

#[test]
fn what_is_found_beyond_any_search_is_confirmed() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().to_str().unwrap();
    let variant = "counter/replicated@latest_arrival_wins";
    concord(
        &["simulate", variant, "--bound", "calls=20", "--out", out],
        b"",
    );
    let rerun = concord(&["rerun", out], b"");
    assert_eq!(rerun.code, 0, "{rerun:?}");
    assert!(
        rerun.output.contains("merge_function.json: confirmed"),
        "{rerun:?}"
    );
}
