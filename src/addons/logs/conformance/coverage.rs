//! Measures how much of a model's behavior a set of paths covers.

use std::collections::{BTreeSet, HashSet};

use concord_search::identifier::restarting;
use concord_search::properties::Expectation;
use serde::Serialize;

use super::graph::StateGraph;
use super::model::{ActionPath, retake};
use super::search::{Goal, Search};
use super::stepper::PathSummary;
use super::{Log, LogError, Specification};

/// The maximum number of missed items that are listed per category.
const MAX_MISSED: usize = 1_000;

/// The parts of a bounded model that logs or test cases cover.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Coverage {
    /// Whether the model was fully explored. Otherwise the totals are lower bounds.
    pub complete: bool,
    pub kinds: Share,
    /// The coverage of pairs of consecutive action kinds.
    pub kind_pairs: Share,
    /// The coverage of actions, distinguished by kind and arguments.
    pub actions: Share,
    pub action_pairs: Share,
    /// The coverage of the model's `sometimes` properties.
    pub witnesses: Share,
    pub states: Share,
}

/// The coverage of one category, such as states or action kinds.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Share {
    pub visited: usize,
    pub all: usize,
    /// Up to 1,000 items that were not covered, those nearest to an initial state first. States are not listed.
    pub missed: Vec<String>,
}

impl Share {
    fn of<T: Ord + Copy>(
        possible: impl Iterator<Item = T>,
        visited: impl Iterator<Item = T>,
        name: impl Fn(T) -> String,
    ) -> Self {
        let mut all: BTreeSet<T> = visited.collect();
        let visited = all.len();
        let missed: Vec<T> = possible.filter(|thing| all.insert(*thing)).collect();
        Share {
            visited,
            all: all.len(),
            missed: missed.into_iter().take(MAX_MISSED).map(name).collect(),
        }
    }
}

impl Specification {
    /// Returns the part of the model that the logs cover. Each log contributes one path that explains its lines, with
    /// the fewest hidden steps.
    ///
    /// # Errors
    ///
    /// If a line cannot be read or mapped.
    pub fn covered_by(&self, logs: &[Log]) -> Result<Coverage, LogError> {
        let (mut paths, mut is_whole) = (Vec::new(), true);
        for log in logs {
            let (_, stop) = self.for_each_partition(log, |partition, clock| {
                let search = Search::run(self, partition, clock, Goal::Path)?;
                paths.extend(search.simplest().map(PathSummary::trail));
                is_whole &= search.stop.is_none();
                Ok(true)
            })?;
            is_whole &= stop.is_none();
        }
        let coverage = self.coverage(StateGraph::of(self), paths.into_iter());
        Ok(Coverage {
            complete: coverage.complete && is_whole,
            ..coverage
        })
    }

    /// Computes the coverage of paths by replaying them on the model.
    pub(super) fn coverage(
        &self,
        mut graph: StateGraph,
        paths: impl Iterator<Item = ActionPath>,
    ) -> Coverage {
        let model = &self.model;
        let properties = model.properties.iter().zip(&model.compiled.claims);
        let witnesses = properties.filter_map(|(property, compiled)| match compiled {
            Expectation::Sometimes(bit) => Some((property.doc.name, *bit)),
            _ => None,
        });
        let witnesses: Vec<_> = witnesses.collect();
        let (mut states, mut actions, mut pairs, mut reached) = (
            HashSet::new(),
            BTreeSet::new(),
            BTreeSet::new(),
            BTreeSet::new(),
        );
        for path in paths {
            let (mut state, mut last) = (model.initial().swap_remove(path.initial as usize), None);
            let (mut steps, mut is_listed) = (path.actions.iter(), true);
            loop {
                // Properties may assume the model's own workload, so they are not evaluated outside it.
                if states.insert(restarting(|| model.states.identify(&state))) && is_listed {
                    reached.extend(
                        witnesses
                            .iter()
                            .filter(|(_, bit)| model.holds(*bit, &state))
                            .map(|(name, _)| *name),
                    );
                }
                let Some(action) = steps.next() else { break };
                is_listed = is_listed && model.listed(&state).contains(action);
                let label = graph.labels.number(model, action);
                actions.insert(label);
                pairs.extend(last.replace(label).map(|last| [last, label]));
                state = retake(model, &state, action);
            }
        }
        let ((names, kinds), possible) = (graph.kinds(), graph.pairs());
        let kind = |label: u32| names[kinds[label as usize] as usize];
        let text = |label: u32| graph.labels.all[label as usize].text.clone();
        let (labels, kinds_of) = (0..kinds.len() as u32, |pair: &[u32; 2]| pair.map(kind));
        let beyond = states
            .iter()
            .filter(|state| !graph.states.contains(*state))
            .count();
        Coverage {
            complete: graph.is_complete,
            kinds: Share::of(
                labels.clone().map(kind),
                actions.iter().copied().map(kind),
                str::to_owned,
            ),
            kind_pairs: Share::of(
                possible.keys().map(kinds_of),
                pairs.iter().map(kinds_of),
                |pair| pair.join(" → "),
            ),
            actions: Share::of(labels, actions.into_iter(), text),
            action_pairs: Share::of(possible.into_keys(), pairs.into_iter(), |pair| {
                pair.map(text).join(" → ")
            }),
            witnesses: Share::of(
                witnesses.iter().map(|(name, _)| *name),
                reached.into_iter(),
                str::to_owned,
            ),
            states: Share {
                visited: states.len(),
                all: graph.states.len() + beyond,
                missed: Vec::new(),
            },
        }
    }
}

impl Coverage {
    /// Returns each category's name and coverage.
    #[must_use]
    pub fn rows(&self) -> [(&'static str, &Share); 6] {
        [
            ("kinds", &self.kinds),
            ("pairs of kinds", &self.kind_pairs),
            ("actions", &self.actions),
            ("pairs of actions", &self.action_pairs),
            ("witnesses", &self.witnesses),
            ("states", &self.states),
        ]
    }
}
