//! Parameters, reductions and action coverage of a user's plain stateright model.

use std::sync::Arc;

use concord::stateright::Model;
use concord::{Check, cli};
use serde_json::json;

use crate::support::{Ran, with_console};

/// Interchangeable switches. Deliberately not `Clone`.
struct Switches {
    count: u8,
}

#[derive(Clone, Debug, PartialEq)]
enum Flip {
    On(usize),
    Off { switch: usize },
}

impl Model for Switches {
    type State = Vec<bool>;
    type Action = Flip;

    fn init_states(&self) -> Vec<Vec<bool>> {
        vec![vec![false; self.count.into()]]
    }

    fn actions(&self, state: &Vec<bool>, flips: &mut Vec<Flip>) {
        flips.extend(state.iter().enumerate().map(|(switch, on)| match on {
            true => Flip::Off { switch },
            false => Flip::On(switch),
        }));
    }

    fn next_state(&self, state: &Vec<bool>, flip: Flip) -> Option<Vec<bool>> {
        let (Flip::On(switch) | Flip::Off { switch }) = flip;
        let mut next = state.clone();
        next[switch] ^= true;
        Some(next)
    }
}

fn command(arguments: &str) -> Ran {
    let check = Check::new(Switches { count: 2 })
        .parameter("switches", |model| &mut model.count)
        .parameter_fn(
            "pairs",
            |model| (model.count / 2).into(),
            |model, pairs| match pairs {
                1..=3 => {
                    model.count = 2 * pairs as u8;
                    Ok(())
                }
                _ => Err("1 to 3".to_owned()),
            },
        )
        .representative(|state| {
            let mut sorted = state.clone();
            sorted.sort_unstable();
            sorted
        })
        .always("fuse", |_, state| {
            state.iter().filter(|on| **on).count() < 4
        })
        .always_eventually("light", |_, state| state.contains(&true));
    with_console(arguments, &Arc::default(), |arguments, console| {
        cli::command_with([concord::model("switches", check)], arguments, console)
    })
}

#[test]
fn every_backend_reports_parameters_and_action_coverage() {
    let folder = tempfile::tempdir().unwrap();
    let (check, run) = ("check --bound switches=3", folder.path().display());
    for arguments in [
        check.to_owned(),
        format!("{check} --workers 3"),
        format!("{check} --checkpoint {run}"),
        format!("resume {run}"),
    ] {
        let ran = command(&format!("{arguments} --format json"));
        let run = &ran.runs()[0];
        assert_eq!((ran.code, &run["states"]), (0, &json!(8)), "{ran:?}");
        assert_eq!(run["bounds"], json!({"switches": 3, "pairs": 1}));
        assert_eq!(run["actions"], json!({"On": 12, "Off": 12}), "{arguments}");
    }
}

#[test]
fn counterexamples_replay_under_their_saved_parameters() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().display();
    for arguments in [
        format!("check --bound switches=5 --out {out}/a"),
        format!("simulate switches --bound pairs=2 --out {out}/b"),
    ] {
        assert_eq!(command(&arguments).code, 1, "{arguments}");
    }
    let ran = command(&format!("rerun {out}/a {out}/b"));
    assert!(ran.code == 0 && !ran.output.contains("differ"), "{ran:?}");
}

#[test]
fn symmetry_reduces_states_and_keeps_the_verdict() {
    let run = |flag| {
        let arguments = format!("check --bound switches=5 --safety-only {flag} --format json");
        command(&arguments).runs()[0].take()
    };
    let (full, reduced) = (run(""), run("--symmetry"));
    assert_eq!([&full["states"], &reduced["states"]], [32, 6]);
    assert_eq!(full["properties"], reduced["properties"]);
    assert_eq!(full["properties"].as_array().unwrap().len(), 1);
}

#[test]
fn invalid_parameters_are_rejected_with_the_reason() {
    for (arguments, why) in [
        ("--bound lamps=3", "one of: switches, pairs"),
        ("--bound switches=256", "too large"),
        ("--bound pairs=4", "1 to 3"),
        ("--symmetry", "--safety-only"),
    ] {
        let ran = command(&format!("check {arguments}"));
        assert!(ran.code == 2 && ran.errors.contains(why), "{ran:?}");
    }
}
