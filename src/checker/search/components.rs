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
