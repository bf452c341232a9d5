//! Tests of the Graphviz output of state graphs.

use concord_checker::graph::picture;
use concord_search::model::Description;

use super::graph::{Graph, arrow, plain};

#[test]
fn states_and_steps_are_drawn() {
    let graph = Graph::eventually(&[plain(0, 1), arrow(1, 1, "a", 0)], &[]);
    let picture = picture(&Description::of(&graph), 10, false);
    assert!(!picture.drawing.is_cut);
    let expected = r#"digraph "a \"b\"" {
  node [shape=box];
  0 [label="initially", tooltip="0", peripheries=2];
  1 [label="0 → 1", tooltip="1"];
  0 -> 1 [label="c 0->1"];
  1 -> 1 [label="a 1->1"];
}
"#;
    assert_eq!(picture.to_dot("a \"b\""), expected);
}

#[test]
fn strongly_connected_component_is_drawn_as_one_node() {
    let steps = [
        plain(0, 1),
        plain(1, 2),
        plain(2, 1),
        plain(2, 3),
        plain(3, 3),
    ];
    let graph = Graph::eventually(&steps, &[]);
    let picture = picture(&Description::of(&graph), 10, true);
    let mut labels: Vec<&str> = picture.states.iter().map(|state| &*state.label).collect();
    labels.sort_unstable();
    assert_eq!(
        labels,
        ["0 → 3", "2 states that reach each other", "initially"]
    );
    let mut texts: Vec<&str> = picture
        .drawing
        .edges
        .iter()
        .map(|edge| &*edge.text)
        .collect();
    texts.sort_unstable();
    assert_eq!(texts, ["c 0->1", "c 2->3", "c 3->3"]);
}

#[test]
fn drawing_is_truncated_at_the_state_limit() {
    let chain: Vec<_> = (0..9).map(|state| plain(state, state + 1)).collect();
    let graph = Graph::eventually(&chain, &[]);
    let drawing = picture(&Description::of(&graph), 3, false).drawing;
    assert_eq!((drawing.nodes.len(), drawing.edges.len()), (3, 2));
    assert!(drawing.is_cut);
}
