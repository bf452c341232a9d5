//! Tests `concord graph`: state graphs, and counterexamples as sequence diagrams.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;

use concord::stateright::Model;
use concord::{Check, cli};

use crate::support::{Ran, run, toys, with_console};

#[test]
fn graph_has_at_most_one_edge_per_state_pair() {
    let ran = toys("graph tank/guarded@no_guard");
    assert_eq!(ran.code, 0);
    assert!(
        ran.output
            .starts_with("digraph \"tank/guarded@no_guard\" {"),
        "{ran:?}"
    );
    let mut arrows: Vec<_> = ran
        .output
        .lines()
        .filter_map(|line| Some(line.split_once(" [")?.0))
        .collect();
    arrows.retain(|arrow| arrow.contains("->"));
    let number = arrows.len();
    arrows.sort_unstable();
    arrows.dedup();
    assert_eq!((arrows.len(), ran.errors.as_str()), (number, ""));
}

#[test]
fn graph_nodes_show_changes_and_violations() {
    let dot = toys("graph tank/guarded@no_guard").output;
    let initial = r#"0 [label="initially", tooltip="[0, 0]", peripheries=2];"#;
    assert!(dot.contains(initial), "{dot}");
    assert!(dot.contains(r#"label="[0, 0] → [1, 0]""#), "{dot}");
    let violated =
        r#"label="[0, 0] → [4, 0]\n✗ violates never_overflows", tooltip="[4, 0]", shape=octagon"#;
    assert!(dot.contains(violated), "{dot}");
    let mermaid = toys("graph tank/guarded@no_guard --format mermaid").output;
    assert!(
        mermaid.starts_with("flowchart TD\n  s0[[\"initially\"]]\n"),
        "{mermaid}"
    );
}

#[test]
fn truncated_graph_is_reported() {
    let ran = toys("graph big --max-states 7");
    assert_eq!(ran.code, 0);
    assert_eq!(ran.output.matches("tooltip").count(), 7);
    assert!(ran.errors.contains("the first 7 states"), "{ran:?}");
}

#[test]
fn a_large_graph_fits_the_limits_of_mermaid() {
    let ran = toys("graph big --max-states 900 --format mermaid");
    assert!(ran.output.len() <= 50_000 && ran.output.matches("-->").count() <= 500);
    let drawn = ran
        .output
        .lines()
        .filter(|line| !line.contains("-->"))
        .count()
        - 2;
    let omitted = format!("{} of 900 states", 900 - drawn);
    assert!(ran.output.contains(&omitted), "{ran:?}");
    let note = format!("drew {drawn} states to fit");
    assert!(ran.errors.contains(&note), "{ran:?}");
}

#[test]
fn large_graph_collapses_strongly_connected_components() {
    let ran = toys("graph tank --max-states 9");
    assert_eq!(ran.output.matches("tooltip").count(), 1, "{ran:?}");
    assert!(
        ran.output.contains("16 states that reach each other"),
        "{ran:?}"
    );
    assert!(
        ran.errors.contains("the 16 states are drawn as 1"),
        "{ran:?}"
    );
}

#[test]
fn graph_requires_exactly_one_model() {
    let ran = toys("graph pair");
    assert_eq!(ran.code, 2);
    assert!(ran.errors.contains("pair/a, pair/b"), "{ran:?}");
}

#[test]
fn svg_output_requires_graphviz() {
    let ran = toys("graph tank --format svg");
    match ran.code {
        0 => assert!(ran.output.contains("<svg"), "{ran:?}"),
        _ => assert!(ran.code == 2 && ran.errors.contains("Graphviz"), "{ran:?}"),
    }
}

#[test]
fn a_counterexample_is_drawn_as_a_sequence() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    assert_eq!(toys(&format!("check odd --faults --out {out}")).code, 0);
    let file = format!("{out}/odd-tank-no_guard-never_overflows.json");
    let svg = toys(&format!("graph {file}")).output;
    assert!(
        svg.starts_with("<svg") && svg.ends_with("</svg>\n"),
        "{svg}"
    );
    assert!(svg.contains("✗ violates never_overflows</text>"), "{svg}");
    assert!(
        svg.contains("&lt;script&gt;") && !svg.contains("<script"),
        "{svg}"
    );
    assert!(!svg.contains('\u{1b}'), "{svg}");
    let mermaid = toys(&format!("graph {file} --format mermaid")).output;
    assert!(mermaid.starts_with("sequenceDiagram\n"), "{mermaid}");
    assert!(mermaid.contains("4. fill #60;script#62;"), "{mermaid}");
    assert_eq!(toys(&format!("graph {file} --format dot")).code, 2);
    let itf = toys(&format!("graph {file} --format itf")).output;
    let itf: serde_json::Value = serde_json::from_str(&itf).unwrap();
    assert_eq!(itf["states"][4]["#meta"]["index"], 4, "{itf}");
    assert_eq!(toys("graph tank --format itf").code, 2);

    // A saved counterexample can be drawn without its model.
    let text = fs::read_to_string(&file)
        .unwrap()
        .replace("odd/tank", "gone/tank");
    fs::write(&file, text).unwrap();
    assert_eq!(toys(&format!("graph {file}")).output, svg);
    let ran = toys(&format!("graph {file} --format itf"));
    assert!(ran.errors.contains("missing or has changed"), "{ran:?}");
    assert_eq!(ran.document()["vars"], itf["vars"]);
}

/// Exports every counterexample of a variant as ITF, and validates it against that variant.
fn assert_itf_conforms(variant: &str, command: impl Fn(&str) -> Ran) {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    assert_eq!(command(&format!("check {variant} --out {out}")).code, 0);
    let files = Vec::from_iter(fs::read_dir(&directory).unwrap());
    assert!(!files.is_empty(), "{variant}");
    for file in files {
        let file = file.unwrap().path().display().to_string();
        let itf = command(&format!("graph {file} --format itf"));
        assert_eq!((itf.code, &*itf.errors), (0, ""), "{file}");
        fs::write(&file, itf.output).unwrap();
        let ran = command(&format!("validate {variant} {file}"));
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[test]
#[ignore = "long"]
fn exported_itf_of_each_system_conforms() {
    for variant in [
        "broadcast/steps@losses_unreported",
        "catalog/deltas@split_without_delta",
        "causal/writers@fifo_delivery",
        "counter/replicated@foreign_write",
        "pullsync/uploaders@partial_sealed",
        "stats/failures@nested_ids",
    ] {
        assert_itf_conforms(variant, |arguments| {
            run(concord::models::SYSTEMS, arguments, &Arc::default())
        });
    }
}

/// A model whose state has strings, tuples and sets, which are displayed differently from how they are logged.
struct Guests(u8);

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct Room {
    last: Option<(u8, String)>,
    seats: BTreeMap<u8, Option<char>>,
    names: BTreeSet<String>,
}

impl Model for Guests {
    type State = Room;
    type Action = u8;

    fn init_states(&self) -> Vec<Room> {
        vec![Room::default()]
    }

    fn actions(&self, _: &Room, guests: &mut Vec<u8>) {
        guests.extend(0..self.0);
    }

    fn next_state(&self, room: &Room, guest: u8) -> Option<Room> {
        let (mut room, name) = (room.clone(), format!("guest {guest}"));
        room.seats.insert(guest, (guest > 0).then_some('x'));
        room.names.insert(name.clone());
        room.last = Some((guest, name));
        Some(room)
    }
}

#[test]
fn exported_itf_of_a_users_model_conforms() {
    let check = |count| Check::new(Guests(count)).always("alone", |_, room| room.names.len() < 2);
    assert_itf_conforms("room@crowded", |arguments| {
        let room = concord::model("room", check(1)).variant("crowded", &["alone"], check(2));
        with_console(arguments, &Arc::default(), |arguments, console| {
            cli::command_with([room], arguments, console)
        })
    });
}
