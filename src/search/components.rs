//! Computes strongly connected components with an iterative version of Tarjan's algorithm.

use super::edges::{Edges, Row};

/// The set number that marks a state as belonging to no set of the partition.
pub(crate) const NONE: u32 = 0;

/// A partition of states into sets, which is refined repeatedly into strongly connected components.
///
/// Each state stores the number of its set, so a membership test is one comparison, and a set is split by renumbering
/// its states.
pub(crate) struct Partition {
    /// The set number of each state.
    set: Vec<u32>,
    unused: u32,
    /// Tarjan's visit index of each state, or 0 if it is not visited yet. `low` holds the low links.
    index: Vec<u32>,
    low: Vec<u32>,
}

impl Partition {
    /// Creates a partition of `states` states, none of which is in a set.
    pub(crate) fn new(states: u32) -> Self {
        Partition {
            set: vec![NONE; states as usize],
            unused: NONE + 1,
            index: vec![0; states as usize],
            low: vec![0; states as usize],
        }
    }

    /// Returns the number of the set that contains `state`.
    pub(crate) fn set(&self, state: u32) -> u32 {
        self.set[state as usize]
    }

    /// Returns whether `state` is in the set `number`. An unexpanded state is in no set.
    pub(crate) fn is_in(&self, state: u32, number: u32) -> bool {
        self.set.get(state as usize) == Some(&number)
    }

    /// Moves `states` into a new set, and returns the set's number.
    pub(crate) fn gather(&mut self, states: &[u32]) -> u32 {
        let number = self.unused;
        self.unused += 1;
        for state in states {
            self.set[*state as usize] = number;
        }
        number
    }

    /// Takes `state` out of its set.
    pub(crate) fn remove(&mut self, state: u32) {
        self.set[state as usize] = NONE;
    }

    /// Splits the set `states` into strongly connected components by Tarjan's algorithm, and calls `each` with the
    /// states of each component. Stops early if `cut` signals a limit.
    pub(crate) fn divide(
        &mut self,
        states: &[u32],
        edges: &Edges,
        mut cut: impl FnMut() -> bool,
        mut each: impl FnMut(&mut Self, Vec<u32>),
    ) {
        let Some(first) = states.first() else { return };
        let whole = self.set(*first);
        for state in states {
            self.index[*state as usize] = 0;
        }
        let mut visited = 0;
        let mut open: Vec<u32> = Vec::new();
        // States on the current path, each with its steps that are not yet followed.
        let mut path: Vec<(u32, Row<'_>)> = Vec::new();
        for root in states {
            // A state leaves the set when its component is split off.
            if !self.is_in(*root, whole) {
                continue;
            }
            path.push((*root, edges.row(*root)));
            while let Some((state, row)) = path.last_mut() {
                let state = *state;
                let at = state as usize;
                if self.index[at] == 0 {
                    visited += 1;
                    if visited % 65_536 == 0 && cut() {
                        return;
                    }
                    self.index[at] = visited;
                    self.low[at] = visited;
                    open.push(state);
                }
                if let Some(edge) = row.next() {
                    let target = edge.target;
                    if !self.is_in(target, whole) {
                        continue;
                    }
                    match self.index[target as usize] {
                        0 => path.push((target, edges.row(target))),
                        visited => self.low[at] = self.low[at].min(visited),
                    }
                    continue;
                }
                path.pop();
                if let Some((parent, _)) = path.last() {
                    let parent = *parent as usize;
                    self.low[parent] = self.low[parent].min(self.low[at]);
                }
                if self.low[at] == self.index[at] {
                    let start = open
                        .iter()
                        .rposition(|open| *open == state)
                        .expect("a state stays open until its component is complete");
                    let component = open.split_off(start);
                    self.gather(&component);
                    each(self, component);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use petgraph::algo::tarjan_scc;
    use petgraph::graph::DiGraph;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::{Edges, Partition};
    use crate::fairness::PLAIN;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 3000,
            failure_persistence: None,
            rng_seed: RngSeed::Fixed(fuzzer::seed()),
            ..ProptestConfig::default()
        })]

        #[test]
        fn strongly_connected_components_match_petgraph(steps in vec((0_u32..12, 0_u32..12), 0..40)) {
            let mut edges = Edges::new();
            for state in 0..12 {
                let targets = steps.iter().filter(|(from, _)| *from == state).map(|(_, to)| *to);
                let targets: Vec<u32> = targets.collect();
                edges.push_row(&targets, &vec![PLAIN; targets.len()]);
            }
            let states: Vec<u32> = (0..12).collect();
            let mut partition = Partition::new(12);
            partition.gather(&states);
            let mut found = Vec::new();
            partition.divide(&states, &edges, || false, |_, component| found.push(component));

            let mut graph = DiGraph::<(), (), u32>::from_edges(&steps);
            while graph.node_count() < 12 {
                graph.add_node(());
            }
            let expected = tarjan_scc(&graph).into_iter();
            let expected = expected.map(|nodes| nodes.iter().map(|node| node.index() as u32).collect());
            let sorted = |mut components: Vec<Vec<u32>>| {
                components.iter_mut().for_each(|component| component.sort_unstable());
                components.sort_unstable();
                components
            };
            prop_assert_eq!(sorted(found), sorted(expected.collect()));
        }
    }
}
