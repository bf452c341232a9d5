//! A model's state graph, with the action of each transition.

use std::collections::VecDeque;
use std::ops::Range;

use foldhash::fast::FixedState;
use indexmap::{IndexMap, IndexSet};

use super::Specification;
use super::model::{IndexPath, Labels};
use crate::search::fingerprint::Fingerprint;
use crate::search::identifier::restarting;
use crate::search::limits::Clock;

pub(super) struct StateGraph {
    /// The states by fingerprint, in breadth-first order.
    pub(super) states: IndexMap<Fingerprint, Arrival, FixedState>,
    /// The transitions, ordered by source state.
    pub(super) steps: Vec<Step>,
    /// For each expanded state, the index in `steps` of its first transition. The last element is the total.
    starts: Vec<usize>,
    pub(super) labels: Labels,
    /// Whether the graph was built without reaching a limit.
    pub(super) is_complete: bool,
}

/// The origin of a state: its index among the initial states, or the transition that first reached it.
#[derive(Clone, Copy)]
pub(super) enum Arrival {
    Initial(u32),
    Step(usize),
}

pub(super) struct Step {
    source: u32,
    /// The action's index among the enabled actions of the source state.
    pub(super) number: u32,
    pub(super) label: u32,
    pub(super) target: u32,
}

impl StateGraph {
    pub(super) fn of(specification: &Specification) -> Self {
        let clock = Clock::start(&specification.limits);
        restarting(|| Self::search(specification, &clock))
    }

    fn search(specification: &Specification, clock: &Clock<'_>) -> Self {
        let (model, limits) = (&specification.model, &specification.limits);
        let most = limits.max_states.unwrap_or(Specification::DEFAULT_STATES);
        let mut graph = StateGraph {
            states: IndexMap::default(),
            steps: Vec::new(),
            starts: vec![0],
            labels: Labels::default(),
            is_complete: false,
        };
        let mut queue = VecDeque::new();
        for (number, state) in (0..).zip(model.initial()) {
            graph
                .states
                .entry(model.states.identify(&state))
                .or_insert_with(|| {
                    queue.push_back(state);
                    Arrival::Initial(number)
                });
        }
        while let Some(state) = queue.pop_front() {
            if graph.states.len() > most || clock.stop_growing().is_some() {
                return graph;
            }
            let source = graph.starts.len() as u32 - 1;
            for (number, action) in (0..).zip(model.listed(&state)) {
                let Some(next) = model.successor(&state, &action) else {
                    continue;
                };
                let entry = graph.states.entry(model.states.identify(&next));
                let target = entry.index() as u32;
                entry.or_insert_with(|| {
                    queue.push_back(next);
                    Arrival::Step(graph.steps.len())
                });
                graph.steps.push(Step {
                    source,
                    number,
                    label: graph.labels.number(model, &action),
                    target,
                });
            }
            graph.starts.push(graph.steps.len());
        }
        StateGraph {
            is_complete: true,
            ..graph
        }
    }

    /// Returns the indices of the transitions out of a state.
    pub(super) fn row(&self, state: u32) -> Range<usize> {
        self.starts
            .get(state as usize + 1)
            .map_or(0..0, |end| self.starts[state as usize]..*end)
    }

    /// Returns the names of the action kinds and, for each distinct action, the index of its kind.
    pub(super) fn kinds(&self) -> (IndexSet<&str>, Vec<u32>) {
        let mut names = IndexSet::new();
        let kinds = self
            .labels
            .all
            .values()
            .map(|label| names.insert_full(label.kind.as_str()).0 as u32)
            .collect();
        (names, kinds)
    }

    /// Returns each pair of actions that can be consecutive, with the shallowest pair of transitions that takes them.
    pub(super) fn pairs(&self) -> IndexMap<[u32; 2], [usize; 2], FixedState> {
        let mut pairs = IndexMap::default();
        for (first, step) in self.steps.iter().enumerate() {
            for second in self.row(step.target) {
                pairs
                    .entry([step.label, self.steps[second].label])
                    .or_insert([first, second]);
            }
        }
        pairs
    }

    /// Returns a shortest path that ends with this transition.
    pub(super) fn path_through(&self, step: usize) -> Vec<usize> {
        let before = |step: &usize| match self.states[self.steps[*step].source as usize] {
            Arrival::Step(before) => Some(before),
            Arrival::Initial(_) => None,
        };
        let mut path: Vec<_> = std::iter::successors(Some(step), before).collect();
        path.reverse();
        path
    }

    /// Converts a path from an initial state to the action indices that replay it.
    pub(super) fn numbers(&self, path: &[usize]) -> IndexPath {
        let Arrival::Initial(initial) = self.states[self.steps[path[0]].source as usize] else {
            unreachable!("paths begin in initial states");
        };
        [initial]
            .into_iter()
            .chain(path.iter().map(|step| self.steps[*step].number))
            .collect()
    }
}
