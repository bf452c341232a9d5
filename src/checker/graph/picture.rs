//! A state graph with a short label and the violated invariants of each state.

use concord_search::counterexample::wrap::wrap;
use concord_search::model::Description;
use concord_search::readable;
use petgraph::algo::kosaraju_scc;
use petgraph::graph::NodeIndex;
use petgraph::visit::EdgeRef as _;

use super::drawing::{Drawing, Edge, Node, dot};
use super::reachable::Reached;

/// A state graph whose nodes have short labels.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Picture {
    /// The states' full texts, and the transitions.
    pub drawing: Drawing,
    /// The label of each node of the drawing.
    pub states: Vec<Pictured>,
    /// The number of searched states, if each node is a strongly connected component.
    pub condensed: Option<usize>,
}

/// The label of a state or of a strongly connected component.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Pictured {
    /// The node's label, which may have several lines.
    pub label: String,
    /// The invariants that the node violates.
    pub violated: Vec<&'static str>,
}

/// Maximum number of states that are searched to draw components.
const MAX_SEARCHED: usize = 50_000;
/// Maximum number of differences from the initial state in a label, and the length at which a line is wrapped.
const MAX_LINES: usize = 5;
const MAX_LENGTH: usize = 48;

/// Returns a labelled graph of the `max_states` states nearest to the initial ones. Each strongly connected component
/// becomes one node if `components` is set, or if that makes the whole state space fit.
pub fn picture(model: &Description<'_>, max_states: usize, components: bool) -> Picture {
    let mut reached = Reached::of(model, max_states.max(MAX_SEARCHED));
    let is_large = reached.graph.node_count() > max_states;
    if components || is_large && !reached.is_cut {
        let groups = kosaraju_scc(&reached.graph);
        if groups.len() <= max_states {
            return condensed(model, &reached, &groups);
        }
    }
    if is_large {
        reached = Reached::of(model, max_states);
    }
    if components {
        let groups = kosaraju_scc(&reached.graph);
        return condensed(model, &reached, &groups);
    }
    let alone = reached.graph.node_indices().map(|state| vec![state]);
    described(model, &reached, &alone.collect::<Vec<_>>())
}

fn condensed(model: &Description<'_>, reached: &Reached, groups: &[Vec<NodeIndex>]) -> Picture {
    Picture {
        condensed: Some(reached.graph.node_count()),
        ..described(model, reached, groups)
    }
}

/// Draws each group of states as one node.
fn described(model: &Description<'_>, reached: &Reached, groups: &[Vec<NodeIndex>]) -> Picture {
    let graph = &reached.graph;
    let first = graph.node_weights().next();
    let first = first.map(|state| model.readable(state)).unwrap_or_default();
    let mut group_of = vec![0; graph.node_count()];
    let mut drawing = Drawing {
        nodes: Vec::new(),
        edges: Vec::new(),
        is_cut: reached.is_cut,
    };
    let mut states = Vec::new();
    for (number, group) in groups.iter().enumerate() {
        for state in group {
            group_of[state.index()] = number;
        }
        let is_initial = group.iter().any(|state| state.index() < reached.initial);
        let state = &graph[group[0]];
        let shown = model.readable(state);
        let members: Vec<_> = group.iter().map(|state| &graph[*state]).collect();
        let own_label = || model.model.label(state.value()?);
        let violated = model.violated_in(&members);
        let label = match group.len() {
            1 => own_label().unwrap_or_else(|| match is_initial {
                true => "initially".to_owned(),
                false if violated.is_empty() => wrapped(differences(&first, &shown, MAX_LINES)),
                false => wrapped(violating(model.views(state), &first, &shown)),
            }),
            several => format!("{several} states that reach each other"),
        };
        states.push(Pictured { label, violated });
        drawing.nodes.push(Node {
            text: readable::lines(&shown).join("\n"),
            is_initial,
        });
    }
    for step in graph.edge_references() {
        let [from, to] = [step.source(), step.target()].map(|state| group_of[state.index()]);
        if from != to || groups[from].len() == 1 {
            drawing.edges.push(Edge {
                from,
                to,
                text: model.describe(step.weight()),
            });
        }
    }
    Picture {
        drawing,
        states,
        condensed: None,
    }
}

fn differences(first: &serde_json::Value, state: &serde_json::Value, max: usize) -> Vec<String> {
    readable::first_changes(readable::changes(first, state), max, usize::MAX)
}

/// Describes a state that violates an invariant: by the values that its nodes read, or else by all its differences.
fn violating(
    views: Vec<(String, String)>,
    first: &serde_json::Value,
    state: &serde_json::Value,
) -> Vec<String> {
    if views.is_empty() {
        return differences(first, state, usize::MAX);
    }
    views
        .iter()
        .map(|(name, value)| format!("{name} reads {value}"))
        .collect()
}

fn wrapped(lines: Vec<String>) -> String {
    if lines.is_empty() {
        return "as initially".to_owned();
    }
    Vec::from_iter(lines.iter().flat_map(|line| wrap(line, MAX_LENGTH))).join("\n")
}

impl Picture {
    /// Returns the picture as Graphviz source. Initial states have a double frame, and states that violate an invariant
    /// are octagons.
    #[must_use]
    pub fn to_dot(&self, name: &str) -> String {
        let labels = self
            .states
            .iter()
            .map(|state| (text(state), !state.violated.is_empty()));
        dot(name, &self.drawing, labels)
    }
}

pub(super) fn text(state: &Pictured) -> String {
    let violated = state
        .violated
        .iter()
        .map(|property| format!("✗ violates {property}"));
    let lines = [state.label.clone()].into_iter().chain(violated);
    lines.collect::<Vec<_>>().join("\n")
}
