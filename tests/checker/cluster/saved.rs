//! Replays a saved counterexample with each fault that files encode as a crash during a step.

use concord_checker::Check;
use concord_checker::cluster::{Cluster, Faults, Order};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::{Checkable as _, MarkKind};
use stateright::Model as _;

use super::{Acknowledge, Register, Toy, bounds};

const PROPERTY: &str = "avoids_step";

/// Returns three nodes with every fault, which can take the step with this text.
fn cluster(text: &str) -> Toy {
    // Only with this setting does a node have unsynced writes between its steps.
    let acknowledge = if text.contains("unsynced") {
        Acknowledge::AtOnce
    } else {
        Acknowledge::BeforeSyncOfStep
    };
    let protocol = Register {
        acknowledge,
        plain: true,
        counts_up: true,
        ..Register::CORRECT
    };
    let faults = Faults {
        crashes: 1,
        data_losses: 1,
        losses: 1,
        partitions: 1,
        ..Faults::default()
    };
    let mut bounds = bounds(&[2], faults);
    bounds.replicas = 3;
    bounds.order = Order::Fifo;
    Cluster::new(protocol, bounds, |_| Vec::new())
        .with_timer_messages(2)
        .with_backups(1)
        .with_deaths(1)
        .with_one_way_links(1)
}

/// Returns a check that fails at the first step with this label.
fn avoiding(text: &'static str) -> Check<Toy> {
    Check::cluster(cluster(text))
        .always_step(PROPERTY, move |cluster, _, action, _| {
            cluster.format_action(action) != text
        })
        .max_depth(4)
        .fail_fast()
}

#[test]
fn saved_faults_replay_and_are_saved_as_before() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/cluster/saved");
    for (name, label, text) in [
        (
            "back_up",
            "back_up a, 1 unsynced kept",
            "back up a, keeping 1 unsynced write",
        ),
        (
            "back_up_during",
            "set 2 at a, between two writes: back_up",
            "set 2 at a, and a is backed up between two writes",
        ),
        (
            "crash_during",
            "set 2 at a, cut short: crash_value, unsent outputs 1 3",
            "set 2 at a, and a crashes after its write, without sending its reply or {2} to c",
        ),
        (
            "cut_link",
            "cut_link c -> b",
            "cut the link c -> b for good",
        ),
        ("die", "die b", "take b down for good"),
        ("drop", "drop {2} a -> b", "drop {2} a -> b"),
        (
            "lose_copy",
            "lose {2} a -> c, copy 2",
            "lose {2} a -> c, copy 2",
        ),
        (
            "lose_data_during",
            "set 2 at a, cut short: lose_data, unsent outputs 2",
            "set 2 at a, and a loses its disk, without sending {2} to b",
        ),
        (
            "partition",
            "partition a, c <-/-> b",
            "partition a, c <-/-> b",
        ),
        (
            "partition_one_way",
            "partition b, c -/-> a",
            "partition b, c -/-> a",
        ),
    ] {
        let file = std::fs::read(format!("{folder}/{name}.json")).unwrap();
        let mut saved = Saved::read(&file).unwrap().counterexample;
        let rerun = avoiding(label).rerun(&saved);
        assert_eq!(rerun.verdict, RerunVerdict::Confirmed, "{name}: {rerun:?}");
        assert_eq!(rerun.message, None, "{name}");

        let checked = avoiding(label).run();
        let found = checked.counterexample(PROPERTY).unwrap();
        assert_eq!(found.steps.last().unwrap().text, text);
        for (old, new) in saved.steps.iter_mut().zip(&found.steps) {
            old.text.clone_from(&new.text);
        }
        assert_eq!(*found, saved, "{name}");
    }
}

#[test]
fn lost_disk_is_drawn_as_a_crash_and_a_fault() {
    let label = "set 2 at a, cut short: lose_data, unsent outputs 2";
    let cluster = cluster(label);
    let initial = cluster.init_states().remove(0);
    let mut steps = cluster.next_steps(&initial).into_iter();
    let (action, next) = steps
        .find(|(action, _)| cluster.format_action(action) == label)
        .unwrap();
    let marks = cluster.marks(&[initial, next], &[action]).remove(0);
    assert_eq!(
        Vec::from_iter(marks.iter().map(|mark| mark.kind)),
        [MarkKind::Local, MarkKind::Crash, MarkKind::Fault]
    );
}

#[test]
fn crash_with_impossible_unsent_outputs_is_disabled() {
    let text = "set 2 at a, cut short: crash_value, unsent outputs 1 3";
    let file = include_str!("saved/crash_during.json");
    for unsent in ["1 9", "1 1", "1 x"] {
        let edited = file.replace("outputs 1 3", &format!("outputs {unsent}"));
        let saved = Saved::read(edited.as_bytes()).unwrap().counterexample;
        let action = serde_json::from_value(saved.steps[0].action.clone()).unwrap();
        let cluster = cluster(text);
        assert_eq!(cluster.next_state(&cluster.init_states()[0], action), None);
    }
}
