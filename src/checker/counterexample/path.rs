//! Executed paths, and whether they violate a property.

use std::collections::HashSet;

use super::format::Step;
use crate::model::{Action, Description, RecordedAction, State};
use crate::readable;
use crate::search::edges::{Constraint, Instance};
use crate::search::properties::Expectation;

/// An executed path. It has one more state than actions.
pub(crate) struct Path {
    pub(crate) states: Vec<State>,
    pub(crate) actions: Vec<Action>,
}

impl Path {
    fn new(initial: State) -> Self {
        Path {
            states: vec![initial],
            actions: Vec::new(),
        }
    }

    /// Executes a path given as the index of its initial state, then of each action among the enabled ones. Returns
    /// `None` if the model no longer offers one of them.
    pub(crate) fn of_enabled(model: &Description<'_>, indices: &[u32]) -> Option<Self> {
        let mut path = Path::of_listed(model, &indices[..1])?;
        for index in &indices[1..] {
            let (action, next) = model.enabled(path.last()).nth(*index as usize)?;
            path.actions.push(action);
            path.states.push(next);
        }
        Some(path)
    }

    /// As [`Path::of_enabled`], with indices that count disabled actions too.
    pub(crate) fn of_listed(model: &Description<'_>, indices: &[u32]) -> Option<Self> {
        let mut path = Path::new(model.initial().into_iter().nth(indices[0] as usize)?);
        for index in &indices[1..] {
            let action = model.listed(path.last()).into_iter().nth(*index as usize)?;
            path.take(model, action).then_some(())?;
        }
        Some(path)
    }

    /// Executes recorded actions. Fails with the executed prefix if one of them is not enabled.
    pub(crate) fn replay(
        model: &Description<'_>,
        initial: State,
        actions: &[RecordedAction],
    ) -> Result<Self, Self> {
        let mut path = Path::new(initial);
        for recorded in actions {
            let mut listed = model.listed(path.last()).into_iter();
            if !listed.any(|action| recorded.matches(&action) && path.take(model, action)) {
                return Err(path);
            }
        }
        Ok(path)
    }

    pub(crate) fn last(&self) -> &State {
        self.states.last().expect("a path has a first state")
    }

    /// Appends `action` if it is enabled, and returns whether it was.
    pub(crate) fn take(&mut self, model: &Description<'_>, action: Action) -> bool {
        let Some(next) = model.successor(self.last(), &action) else {
            return false;
        };
        self.actions.push(action);
        self.states.push(next);
        true
    }

    /// Returns the steps as they are saved.
    pub(crate) fn steps(&self, model: &Description<'_>, by_position: bool) -> Vec<Step> {
        let steps = self.actions.iter().zip(&self.states[1..]);
        let steps = steps.map(|(action, state)| Step {
            action: model.encode(action, by_position),
            text: readable::visible(&model.describe(action)),
            state: model.digest(state),
        });
        steps.collect()
    }

    /// Returns why this path does not violate a property, or `None` if it does. A liveness property must be violated
    /// by the cycle from `cycle_start` or, without one, by ending in a terminal state.
    pub(crate) fn objection(
        &self,
        model: &Description<'_>,
        property: usize,
        cycle_start: Option<usize>,
    ) -> Option<String> {
        let holds = |bit| move |state| model.holds(bit, state);
        let mut states = self.states.iter();
        let objection = match model.compiled.claims[property] {
            Expectation::Always(p) => {
                let holds = states.rev().all(holds(p));
                return holds.then(|| "the property holds after the last step".to_owned());
            }
            Expectation::Sometimes(_) => Some("no path violates a `sometimes`".to_owned()),
            Expectation::Stays(p) => {
                let mut lasting = states.skip(cycle_start.unwrap_or(self.actions.len()));
                let holds = lasting.all(holds(p));
                holds.then(|| "the property holds in the end, and stays".to_owned())
            }
            Expectation::LeadsTo(None, p) => {
                let met = states.position(holds(p));
                met.map(|at| format!("the goal is met in state {at} of the path"))
            }
            Expectation::LeadsTo(Some(p), q) => {
                let met = states.rposition(holds(q));
                let pending = &self.states[met.map_or(0, |at| at + 1)..];
                if !pending.iter().any(holds(p)) {
                    return Some("the goal is not owed after it was last met".to_owned());
                }
                // A cycle repeats, so the goal must not be met anywhere on it.
                let met = met.filter(|met| cycle_start.is_some_and(|start| *met >= start));
                met.map(|met| format!("the goal is met in state {met}, on the cycle"))
            }
        };
        objection.or_else(|| match cycle_start {
            None => {
                let enabled = model.enabled(self.last()).next();
                enabled.map(|_| "an action is enabled after the last step".to_owned())
            }
            Some(start) if !self.closes(start) => {
                Some(format!("the cycle from step {start} does not close"))
            }
            Some(start) => {
                let action = model.describe(&self.starved(model, property, start)?);
                Some(format!("the cycle is not fair to `{action}`"))
            }
        })
    }

    /// Returns whether the steps from `start` on form a cycle.
    pub(crate) fn closes(&self, start: usize) -> bool {
        start < self.actions.len() && self.states[start] == *self.last()
    }

    /// Returns an action to which the cycle from `start` is unfair.
    fn starved(&self, model: &Description<'_>, property: usize, start: usize) -> Option<Action> {
        let liveness = model.liveness(property);
        let cycle = self.actions[start..].iter();
        let taken: HashSet<_> = cycle.filter_map(|action| model.instance(action)).collect();
        let fair_actions = |state| {
            let enabled = model.enabled(state);
            let fair = enabled.filter_map(|(action, _)| Some((model.instance(&action)?, action)));
            fair.collect::<Vec<_>>()
        };
        let enabled: Vec<_> = self.states[start..].iter().map(fair_actions).collect();
        let is_due = |instance: Instance| match liveness.constraint(instance) {
            Constraint::None => false,
            Constraint::Weak => enabled
                .iter()
                .all(|here| here.iter().any(|(other, _)| *other == instance)),
            Constraint::Strong => true,
        };
        let mut all = enabled.iter().flatten();
        let starved = all.find(|(instance, _)| !taken.contains(instance) && is_due(*instance));
        starved.map(|(_, action)| action.clone())
    }
}
