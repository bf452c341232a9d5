//! A state graph for drawing, and its Graphviz form.

use std::collections::BTreeMap;

use concord_search::readable::visible_lines;

/// A state graph with the texts of its states and transitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drawing {
    /// States in the order in which they were found.
    pub nodes: Vec<Node>,
    /// The transitions between the states.
    pub edges: Vec<Edge>,
    /// Whether states were left out because there are too many.
    pub is_cut: bool,
}

/// One state of a drawing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The state's display text.
    pub text: String,
    /// Whether the state is an initial state.
    pub is_initial: bool,
}

/// One transition of a drawing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edge {
    /// The index of the source node.
    pub from: usize,
    /// The index of the target node.
    pub to: usize,
    /// The action's display text.
    pub text: String,
}

impl Drawing {
    /// Returns the drawing with parallel edges merged into one.
    #[must_use]
    pub fn merged(mut self) -> Self {
        let mut texts: BTreeMap<(usize, usize), Vec<String>> = BTreeMap::new();
        for Edge { from, to, text } in self.edges {
            texts.entry((from, to)).or_default().push(text);
        }
        let edges = texts.into_iter().map(|((from, to), texts)| Edge {
            from,
            to,
            text: texts.join("\n"),
        });
        self.edges = edges.collect();
        self
    }
}

/// Returns Graphviz source. Each node comes with its label, and with whether it violates an invariant.
pub(super) fn dot(
    name: &str,
    drawing: &Drawing,
    labels: impl Iterator<Item = (String, bool)>,
) -> String {
    let mut dot = format!("digraph {} {{\n  node [shape=box];\n", quoted(name));
    for (number, (node, (label, violates))) in drawing.nodes.iter().zip(labels).enumerate() {
        let [label, tooltip] = [&label, &node.text].map(|text| quoted(text));
        dot += &format!("  {number} [label={label}, tooltip={tooltip}");
        if violates {
            dot += ", shape=octagon, color=red, penwidth=2";
        }
        if node.is_initial {
            dot += ", peripheries=2";
        }
        dot += "];\n";
    }
    for Edge { from, to, text } in &drawing.edges {
        dot += &format!("  {from} -> {to} [label={}];\n", quoted(text));
    }
    dot + "}\n"
}

/// Returns text as a string of Graphviz source.
fn quoted(text: &str) -> String {
    // Graphviz decodes entities such as `&lt;` in labels.
    let text = visible_lines(text).replace('&', "&amp;");
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", escaped.replace('\n', "\\n"))
}
