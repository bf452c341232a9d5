//! A model's state graph, with the action of each transition.

use std::ops::Range;

use concord_search::breadth_first::BreadthFirst;
use concord_search::fingerprint::Fingerprint;
use concord_search::identifier::restarting;
use concord_search::limits::Clock;
use foldhash::fast::FixedState;
use indexmap::{IndexMap, IndexSet};

use super::Specification;
use super::model::{IndexPath, Labels};

#[derive(Default)]
pub(super) struct StateGraph {
    /// The states by fingerprint, in breadth-first order.
    pub(super) states: IndexSet<Fingerprint, FixedState>,
    /// The position in `init_states` of each initial state. These states come first.
    initial: Vec<u32>,
    /// For each other state, the transition that first reached it.
    arrivals: Vec<usize>,
    /// The transitions, ordered by source state.
    pub(super) steps: Vec<Step>,
    /// For each expanded state, the index in `steps` of its first transition. The last element is the total.
    starts: Vec<usize>,
    pub(super) labels: Labels,
    /// Whether the graph was built without reaching a limit.
    pub(super) is_complete: bool,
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
        let model = &specification.model;
        let max_states = specification.limits.max_states;
        let max_states = max_states.unwrap_or(Specification::DEFAULT_STATES);
        let key = |state: &_| Some(model.states.identify(state));
        let mut search = BreadthFirst::new(model, &key, usize::MAX);
        let mut graph = StateGraph::default();
        graph.starts.push(0);
        while search.found.len() <= max_states
            && clock.stop_growing().is_none()
            && let Some((_, transitions)) = search.next()
        {
            for step in transitions {
                if step.target as usize == search.initial.len() + graph.arrivals.len() {
                    graph.arrivals.push(graph.steps.len());
                }
                graph.steps.push(Step {
                    source: graph.starts.len() as u32 - 1,
                    number: step.position,
                    label: graph.labels.number(model, &step.action),
                    target: step.target,
                });
            }
            graph.starts.push(graph.steps.len());
        }
        StateGraph {
            is_complete: search.is_done(),
            states: search.found,
            initial: search.initial,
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
        let before = |step: &usize| {
            let source = self.steps[*step].source as usize;
            Some(self.arrivals[source.checked_sub(self.initial.len())?])
        };
        let mut path: Vec<_> = std::iter::successors(Some(step), before).collect();
        path.reverse();
        path
    }

    /// Converts a path from an initial state to the action indices that replay it.
    pub(super) fn numbers(&self, path: &[usize]) -> IndexPath {
        [self.initial[self.steps[path[0]].source as usize]]
            .into_iter()
            .chain(path.iter().map(|step| self.steps[*step].number))
            .collect()
    }
}
