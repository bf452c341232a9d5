//! A state graph as a Mermaid flowchart, within Mermaid's default limits.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use concord_search::counterexample::mermaid::{self, MAX_BYTES, largest};
use indexmap::{IndexMap, IndexSet};

use super::drawing::Edge;
use super::picture::{Picture, text};

/// The maximum number of edges in a flowchart: Mermaid's default `maxEdges`.
const MAX_EDGES: usize = 500;

impl Picture {
    /// Returns the picture as Mermaid text.
    ///
    /// The text stays within Mermaid's default limits of 50,000 characters and 500 edges. A larger picture keeps a
    /// shortest path to a violation and the states nearest to the initial ones. A box counts the rest.
    #[must_use]
    pub fn to_mermaid(&self) -> String {
        self.flowchart(&self.fitting_nodes())
    }

    /// Returns the number of states that [`Picture::to_mermaid`] draws.
    #[must_use]
    pub fn mermaid_states(&self) -> usize {
        self.fitting_nodes().len()
    }

    fn node_count(&self) -> usize {
        self.drawing.nodes.len().min(self.states.len())
    }

    fn fitting_nodes(&self) -> BTreeSet<usize> {
        let ranked = self.ranked_nodes();
        let first = |count| ranked.iter().take(count).copied().collect();
        first(largest(ranked.len(), |count| {
            let nodes = first(count);
            self.edges_among(&nodes).count() <= MAX_EDGES
                && self.flowchart(&nodes).len() <= MAX_BYTES
        }))
    }

    /// Returns all nodes: first a shortest path to a violation, then the others breadth first.
    fn ranked_nodes(&self) -> IndexSet<usize> {
        let all = 0..self.node_count();
        let mut targets = BTreeMap::<usize, Vec<usize>>::new();
        for edge in self.edges_among(&all.clone().collect()) {
            targets.entry(edge.from).or_default().push(edge.to);
        }
        let is_initial = |node: &usize| self.drawing.nodes[*node].is_initial;
        let initial = all.clone().filter(is_initial);
        let mut parents: IndexMap<_, _> = initial.map(|node| (node, None)).collect();
        let mut next = 0;
        while let Some((&from, _)) = parents.get_index(next) {
            for to in targets.remove(&from).unwrap_or_default() {
                parents.entry(to).or_insert(Some(from));
            }
            next += 1;
        }
        let nearest = parents.keys().copied();
        let violates = |node: &usize| !self.states[*node].violated.is_empty();
        let violation = nearest.clone().find(violates);
        let path: Vec<usize> = successors(violation, |node| parents[node]).collect();
        path.into_iter().rev().chain(nearest).chain(all).collect()
    }

    fn edges_among(&self, nodes: &BTreeSet<usize>) -> impl Iterator<Item = &Edge> {
        let edges = self.drawing.edges.iter();
        edges.filter(|edge| nodes.contains(&edge.from) && nodes.contains(&edge.to))
    }

    fn flowchart(&self, nodes: &BTreeSet<usize>) -> String {
        let label = |text: &str| mermaid::label(text).replace("\\n", "<br>");
        let mut chart = String::from("flowchart TD\n");
        for &number in nodes {
            let (node, state) = (&self.drawing.nodes[number], &self.states[number]);
            let (open, close) = match (state.violated.is_empty(), node.is_initial) {
                (false, _) => ("{{", "}}"),
                (true, true) => ("[[", "]]"),
                (true, false) => ("[", "]"),
            };
            chart += &format!("  s{number}{open}\"{}\"{close}\n", label(&text(state)));
        }
        for Edge { from, to, text } in self.edges_among(nodes) {
            chart += &format!("  s{from} -->|\"{}\"| s{to}\n", label(text));
        }
        let mut notes = Vec::new();
        if nodes.len() < self.node_count() {
            let (states, edges) = (self.node_count(), self.drawing.edges.len());
            notes.push(format!(
                "{} of {states} states and {} of {edges} edges<br>left out to fit Mermaid's size limits",
                states - nodes.len(),
                edges - self.edges_among(nodes).count(),
            ));
        }
        if self.drawing.is_cut {
            notes.push("the model has further states".to_owned());
        }
        if !notes.is_empty() {
            chart += &format!("  omitted>\"{}\"]\n", notes.join("<br>"));
        }
        chart
    }
}

#[cfg(test)]
mod tests {
    use super::super::drawing::{Drawing, Node};
    use super::super::picture::Pictured;
    use super::*;

    /// Returns a test graph whose last node is the initial one, as in a graph of strongly connected components.
    fn picture(nodes: usize, text: &str, edges: impl Iterator<Item = (usize, usize)>) -> Picture {
        let node = |at| Node {
            text: String::new(),
            is_initial: at == nodes - 1,
        };
        let edges = edges.map(|(from, to)| Edge {
            from,
            to,
            text: text.to_owned(),
        });
        let drawing = Drawing {
            nodes: (0..nodes).map(node).collect(),
            edges: edges.collect(),
            is_cut: false,
        };
        let state = Pictured {
            label: text.to_owned(),
            violated: Vec::new(),
        };
        Picture {
            drawing,
            states: vec![state; nodes],
            condensed: None,
        }
    }

    fn chain(edges: usize, text: &str) -> Picture {
        picture(edges + 1, text, (0..edges).map(|to| (to + 1, to)))
    }

    #[test]
    fn at_most_500_edges_are_drawn() {
        assert!(!chain(500, "x").to_mermaid().contains("left out"));
        let chart = chain(501, "x").to_mermaid();
        assert_eq!(chart.matches("-->").count(), 500);
        assert!(chart.contains("1 of 502 states and 1 of 501 edges"));
        assert!(chart.contains("  s501[[") && !chart.contains("  s0["));
    }

    #[test]
    fn escaped_labels_count_towards_the_size() {
        for length in [100, 60_000] {
            let picture = chain(60, &"#".repeat(length));
            let bytes = picture.to_mermaid().len();
            assert!((40_000..=50_000).contains(&bytes), "{bytes}");
            assert!((1..61).contains(&picture.mermaid_states()));
        }
    }

    #[test]
    fn flowchart_prefers_the_violation_path_to_nearer_states() {
        let star = (2..999).map(|to| (999, to));
        let mut picture = picture(1000, "x", star.chain([(998, 1), (1, 0)]));
        picture.states[0].violated.push("safe");
        let chart = picture.to_mermaid();
        for line in ["|\"x\"| s998\n", "s998 -->", "s1 -->", "✗ violates safe"] {
            assert!(chart.contains(line), "{line}");
        }
    }
}
