//! A state graph for drawing, and its Graphviz form.

use std::collections::BTreeMap;

use concord_search::model::Description;
use concord_search::readable::visible_lines;
use petgraph::algo::condensation;
use petgraph::graph::DiGraph;
use petgraph::visit::EdgeRef as _;

use super::reachable::Reached;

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
    /// Digest of the state, as in counterexamples.
    pub digest: String,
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

/// Draws the first `max_states` states of `model`, breadth first, and all steps between them.
pub(crate) fn draw(model: &Description<'_>, max_states: usize) -> Drawing {
    let reached = Reached::of(model, max_states);
    let states = reached.graph.node_weights().enumerate();
    let nodes = states.map(|(number, state)| Node {
        digest: model.digest(state),
        text: format!("{state:?}"),
        is_initial: number < reached.initial,
    });
    let edges = reached.graph.edge_references().map(|step| Edge {
        from: step.source().index(),
        to: step.target().index(),
        text: model.describe(step.weight()),
    });
    Drawing {
        nodes: nodes.collect(),
        edges: edges.collect(),
        is_cut: reached.is_cut,
    }
}

impl Drawing {
    /// Returns the drawing with one node for each strongly connected component. Omits the transitions within a component
    /// of several states.
    #[must_use]
    pub fn components(self) -> Self {
        let mut graph = DiGraph::new();
        let nodes = self.nodes.into_iter().map(|node| graph.add_node(node));
        let nodes: Vec<_> = nodes.collect();
        for Edge { from, to, text } in self.edges {
            graph.add_edge(nodes[from], nodes[to], text);
        }
        let graph = condensation(graph, false);
        let edges = graph.edge_references().map(|step| Edge {
            from: step.source().index(),
            to: step.target().index(),
            text: step.weight().clone(),
        });
        let is_shown =
            |edge: &Edge| edge.from != edge.to || graph.raw_nodes()[edge.from].weight.len() == 1;
        Drawing {
            edges: edges.filter(is_shown).collect(),
            nodes: graph.node_weights().map(|nodes| together(nodes)).collect(),
            is_cut: self.is_cut,
        }
    }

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

    /// Returns the drawing as Graphviz source. Initial states have a double frame.
    pub fn to_dot(&self, name: &str) -> String {
        let nodes = self.nodes.iter().map(|node| (node.clone(), false));
        dot(name, nodes, &self.edges)
    }
}

/// Returns Graphviz source. A node's digest is its label, and its flag says whether it violates an invariant.
pub(super) fn dot(name: &str, nodes: impl Iterator<Item = (Node, bool)>, edges: &[Edge]) -> String {
    let mut dot = format!("digraph {} {{\n  node [shape=box];\n", quoted(name));
    for (number, (node, violates)) in nodes.enumerate() {
        let [label, tooltip] = [&node.digest, &node.text].map(|text| quoted(text));
        dot += &format!("  {number} [label={label}, tooltip={tooltip}");
        if violates {
            dot += ", shape=octagon, color=red, penwidth=2";
        }
        if node.is_initial {
            dot += ", peripheries=2";
        }
        dot += "];\n";
    }
    for Edge { from, to, text } in edges {
        dot += &format!("  {from} -> {to} [label={}];\n", quoted(text));
    }
    dot + "}\n"
}

/// Merges the states of a component into one node.
fn together(nodes: &[Node]) -> Node {
    if let [node] = nodes {
        return node.clone();
    }
    let texts = nodes
        .iter()
        .take(MAX_TOOLTIP_STATES)
        .map(|node| &*node.text);
    let more = (nodes.len() > MAX_TOOLTIP_STATES).then_some("…");
    Node {
        digest: format!("{} states", nodes.len()),
        text: texts.chain(more).collect::<Vec<_>>().join("\n"),
        is_initial: nodes.iter().any(|node| node.is_initial),
    }
}

/// Maximum number of states in a component's tooltip.
const MAX_TOOLTIP_STATES: usize = 20;

/// Returns text as a string of Graphviz source.
fn quoted(text: &str) -> String {
    // Graphviz decodes entities such as `&lt;` in labels.
    let text = visible_lines(text).replace('&', "&amp;");
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", escaped.replace('\n', "\\n"))
}
