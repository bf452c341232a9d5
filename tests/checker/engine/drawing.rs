//! Tests of the Graphviz output of state graphs.

use concord_checker::borrowed::draw;
use concord_search::digest::digest;

use super::graph::{Graph, arrow, plain};

#[test]
fn states_and_steps_are_drawn() {
    let graph = Graph::eventually(&[plain(0, 1), arrow(1, 1, "a", 0)], &[]);
    let drawing = draw(&graph, 10);
    assert!(!drawing.is_cut);
    let (zero, one) = (digest(&0), digest(&1));
    let expected = format!(
        r#"digraph "a \"b\"" {{
  node [shape=box];
  0 [label="{zero}", tooltip="0", peripheries=2];
  1 [label="{one}", tooltip="1"];
  0 -> 1 [label="c 0->1"];
  1 -> 1 [label="a 1->1"];
}}
"#
    );
    assert_eq!(drawing.to_dot("a \"b\""), expected);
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
    let drawing = draw(&Graph::eventually(&steps, &[]), 10).components();
    let mut labels: Vec<&str> = drawing.nodes.iter().map(|node| &*node.digest).collect();
    labels.sort_unstable();
    let mut expected = [&*digest(&0), &*digest(&3), "2 states"];
    expected.sort_unstable();
    assert_eq!(labels, expected);
    let mut texts: Vec<&str> = drawing.edges.iter().map(|edge| &*edge.text).collect();
    texts.sort_unstable();
    assert_eq!(texts, ["c 0->1", "c 2->3", "c 3->3"]);
}

#[test]
fn drawing_is_truncated_at_the_state_limit() {
    let chain: Vec<_> = (0..9).map(|state| plain(state, state + 1)).collect();
    let drawing = draw(&Graph::eventually(&chain, &[]), 3);
    assert_eq!((drawing.nodes.len(), drawing.edges.len()), (3, 2));
    assert!(drawing.is_cut);
}
