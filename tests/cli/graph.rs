//! Tests `concord graph`: state graphs, and counterexamples as sequence diagrams.

use std::fs;

use crate::support::toys;

#[test]
fn a_graph_has_one_arrow_between_two_states() {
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
fn states_say_how_they_differ_and_what_they_violate() {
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
fn a_graph_that_is_cut_says_so() {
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
fn of_too_many_states_those_that_reach_each_other_are_one() {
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
fn one_model_is_wanted_where_one_is_drawn() {
    let ran = toys("graph pair");
    assert_eq!(ran.code, 2);
    assert!(ran.errors.contains("pair/a, pair/b"), "{ran:?}");
}

#[test]
fn a_picture_needs_graphviz() {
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
    assert_eq!(toys(&format!("check odd --out {out}")).code, 0);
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
}
