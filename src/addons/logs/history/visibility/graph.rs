//! The order that a history forces on its operations. It can be extended to an arbitration order unless it has a cycle.

use std::collections::VecDeque;
use std::iter;

use foldhash::HashMap;

use super::execution::Id;
use super::table::{Arena, Table};
use crate::history::Relation;

/// The index of no edge.
const NONE: u32 = u32::MAX;
/// The number of edges from a node that are compared with a new one.
const RECENT: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Edge {
    pub(super) from: Id,
    pub(super) to: Id,
    pub(super) relation: Relation,
    /// The read that forces an edge of [`Relation::Arbitration`]. For any other edge, `to`.
    pub(super) witness: Id,
}

impl Edge {
    pub(super) fn new(from: Id, to: Id, relation: Relation) -> Self {
        Edge {
            from,
            to,
            relation,
            witness: to,
        }
    }
}

/// A directed graph whose latest edges can be removed.
pub(super) struct Graph {
    /// Each edge, with the index of the previous edge from the same node.
    edges: Arena<(Edge, u32)>,
    /// The index of the latest edge from each node.
    latest: Table<u32>,
    /// For each node, `epoch` while the current cycle search visits its descendants, and `epoch + 1` afterwards.
    marks: Table<u64>,
    epoch: u64,
}

impl Graph {
    pub(super) fn new(nodes: usize) -> Self {
        Graph {
            edges: Arena::new(),
            latest: Table::filled(NONE, nodes),
            marks: Table::filled(0, nodes),
            epoch: 0,
        }
    }

    pub(super) fn len(&self) -> u32 {
        self.edges.end()
    }

    pub(super) fn truncate(&mut self, len: u32) {
        for index in (len..self.len()).rev() {
            let (edge, previous) = self.edge(index);
            self.latest[edge.from] = previous;
        }
        self.edges.truncate(len);
    }

    pub(super) fn add(&mut self, edge: Edge) {
        self.latest[edge.from] = self.edges.push(&[(edge, self.latest[edge.from])]);
    }

    /// Returns whether one of the latest few edges from a node leads to another by arbitration.
    pub(super) fn has_recent_arbitration(&self, from: Id, to: Id) -> bool {
        let edge = |index: u32| (index != NONE).then(|| self.edge(index));
        let edges = iter::successors(edge(self.latest[from]), |(_, previous)| edge(*previous));
        edges
            .take(RECENT)
            .any(|(edge, _)| edge.to == to && edge.relation == Relation::Arbitration)
    }

    /// Returns an edge, and the index of the previous one from the same node.
    fn edge(&self, index: u32) -> (Edge, u32) {
        self.edges.tail(index)[0]
    }

    /// Returns a short cycle through one of the edges that were added since [`Graph::len`] returned `len`. The cycle ends
    /// with its latest edge.
    pub(super) fn cycle(&mut self, len: u32) -> Option<Vec<Edge>> {
        self.epoch += 2;
        let closing = (len..self.len()).find_map(|index| self.visit(self.edge(index).0.to))?;
        let (last, _) = self.edge(closing);
        let mut cycle = self.search(last.to, last.from, |index, _| index < closing);
        cycle.push(last);
        Some(cycle)
    }

    /// Searches depth-first from a node, and returns the index of the latest edge of the first cycle found.
    fn visit(&mut self, start: Id) -> Option<u32> {
        if self.marks[start] >= self.epoch {
            return None;
        }
        self.marks[start] = self.epoch;
        let mut stack = vec![(start, self.latest[start])];
        while let Some((node, index)) = stack.last_mut() {
            if *index == NONE {
                self.marks[*node] = self.epoch + 1;
                stack.pop();
                continue;
            }
            let (Edge { to, .. }, previous) = self.edge(*index);
            if self.marks[to] > self.epoch {
                *index = previous;
            } else if self.marks[to] == self.epoch {
                let cycle = stack.iter().skip_while(|(node, _)| *node != to);
                return cycle.map(|(_, index)| *index).max();
            } else {
                self.marks[to] = self.epoch;
                stack.push((to, self.latest[to]));
            }
        }
        None
    }

    /// Returns a short path by which one operation causally precedes another.
    pub(super) fn causal_path(&self, from: Id, to: Id) -> Vec<Edge> {
        self.search(from, to, |_, edge| edge.relation != Relation::Arbitration)
    }

    /// Returns the path with the fewest edges between sessions, with each stretch of a session as one edge.
    fn search(&self, from: Id, to: Id, is_usable: impl Fn(u32, &Edge) -> bool) -> Vec<Edge> {
        let mut reached_by = HashMap::default();
        let mut queue = VecDeque::from([(from, None)]);
        while let Some((node, via)) = queue.pop_front() {
            if reached_by.contains_key(&node) {
                continue;
            }
            reached_by.insert(node, via);
            if node == to {
                break;
            }
            let mut index = self.latest[node];
            while index != NONE {
                let (edge, previous) = self.edge(index);
                if is_usable(index, &edge) {
                    match edge.relation {
                        Relation::Session => queue.push_front((edge.to, Some(edge))),
                        _ => queue.push_back((edge.to, Some(edge))),
                    }
                }
                index = previous;
            }
        }
        let backwards = iter::successors(reached_by[&to], |edge| reached_by[&edge.from]);
        let mut path = Vec::from_iter(backwards);
        path.reverse();
        merge_sessions(&mut path);
        path
    }
}

/// Replaces consecutive session edges of a path by one.
pub(super) fn merge_sessions(path: &mut Vec<Edge>) {
    path.dedup_by(|next, edge| {
        let is_stretch = [edge.relation, next.relation] == [Relation::Session; 2];
        if is_stretch {
            *edge = Edge::new(edge.from, next.to, Relation::Session);
        }
        is_stretch
    });
}
