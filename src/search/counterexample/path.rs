//! Executed paths, and whether they violate a property.

use std::collections::HashSet;

use indexmap::IndexMap;

use super::format::Step;
use crate::fairness::Strength;
use crate::model::{Action, Description, RecordedAction, State};
use crate::properties::Expectation;
use crate::readable;

/// An executed path. It has one more state than actions.
#[derive(Clone)]
pub struct Path {
    pub states: Vec<State>,
    pub actions: Vec<Action>,
}

impl Path {
    /// Creates a path without steps.
    pub fn new(initial: State) -> Self {
        Path {
            states: vec![initial],
            actions: Vec::new(),
        }
    }

    /// Executes a path given as the index of its initial state, then of each action among the enabled ones. Returns
    /// `None` if the model no longer offers one of them.
    pub fn of_enabled(model: &Description<'_>, indices: &[u32]) -> Option<Self> {
        let mut path = Path::of_listed(model, &indices[..1])?;
        for index in &indices[1..] {
            path.take_enabled(model, *index)?;
        }
        Some(path)
    }

    /// Appends the action with this index among the enabled ones.
    pub fn take_enabled(&mut self, model: &Description<'_>, index: u32) -> Option<()> {
        let (action, next) = model.enabled(self.last()).nth(index as usize)?;
        self.push(action, next);
        Some(())
    }

    /// Appends an action with the state that it leads to.
    pub fn push(&mut self, action: Action, next: State) {
        self.actions.push(action);
        self.states.push(next);
    }

    /// Expands each transition that combines several steps into its individual steps.
    pub fn split(self, model: &Description<'_>) -> Option<Self> {
        let mut path = Path::new(self.states[0].clone());
        for (action, next) in self
            .actions
            .into_iter()
            .zip(self.states.into_iter().skip(1))
        {
            let parts = model.parts(&action);
            if parts.is_empty() {
                path.push(action, next);
            }
            for part in parts {
                path.take(model, part).then_some(())?;
            }
        }
        Some(path)
    }

    /// Among the first `steps` steps, merges each that only makes a choice for later ones into its successor. Returns
    /// `None` if there is no such step.
    pub fn joined(&self, model: &Description<'_>, steps: usize) -> Option<Self> {
        let mut actions: Vec<Action> = Vec::new();
        for action in &self.actions[..steps] {
            let joined = actions.last().and_then(|last| model.join(last, action));
            if joined.is_some() {
                actions.pop();
            }
            actions.push(joined.unwrap_or_else(|| action.clone()));
        }
        if actions.len() == steps {
            return None;
        }
        let mut path = self.prefix(0);
        let mut actions = actions.iter().chain(&self.actions[steps..]);
        let is_enabled = actions.all(|action| path.take(model, action.clone()));
        is_enabled.then_some(path)
    }

    /// Appends the transition that violates a transition property, since a search finds only its source.
    pub fn completed(mut self, model: &Description<'_>, property: usize) -> Self {
        if model.properties[property].is_transition
            && !self.violates_at(model, property, self.actions.len())
        {
            let violates = |(action, next): &_| {
                model.violates_on_arrival(property, Some((self.last(), action)), next)
            };
            let step = model.enabled(self.last()).find(violates);
            if let Some((action, next)) = step {
                self.push(action, next);
            }
        }
        self
    }

    /// Returns whether the state at this index, or the step into it, violates a safety property.
    pub(super) fn violates_at(&self, model: &Description<'_>, property: usize, at: usize) -> bool {
        let step = at
            .checked_sub(1)
            .map(|at| (&self.states[at], &self.actions[at]));
        model.violates_on_arrival(property, step, &self.states[at])
    }

    /// Executes a path given as indices, like [`Path::of_enabled`], but the indices also count disabled actions.
    pub fn of_listed(model: &Description<'_>, indices: &[u32]) -> Option<Self> {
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
            let mut listed = model.listed_with(path.last(), recorded).into_iter();
            if !listed.any(|action| recorded.matches(&action) && path.take(model, action)) {
                return Err(path);
            }
        }
        Ok(path)
    }

    /// Returns the path of the first `steps` steps.
    pub fn prefix(&self, steps: usize) -> Self {
        Path {
            states: self.states[..=steps].to_vec(),
            actions: self.actions[..steps].to_vec(),
        }
    }

    /// Returns the state at the end of the path.
    pub fn last(&self) -> &State {
        self.states.last().expect("a path has a first state")
    }

    /// Appends `action` if it is enabled, and returns whether it was.
    pub fn take(&mut self, model: &Description<'_>, action: Action) -> bool {
        let Some(next) = model.successor(self.last(), &action) else {
            return false;
        };
        self.push(action, next);
        true
    }

    /// Returns the path's steps in the format of a counterexample file.
    pub fn steps(&self, model: &Description<'_>, by_position: bool) -> Vec<Step> {
        let steps = self.actions.iter().zip(self.states.windows(2));
        let steps = steps.map(|(action, states)| Step {
            action: model.encode(action, by_position),
            text: readable::visible(&model.describe_step(&states[0], action)),
            state: model.digest(&states[1]),
        });
        steps.collect()
    }

    /// Returns why this path does not violate a property, or `None` if it does. A liveness property must be violated
    /// by the cycle from `cycle_start` or, without one, by ending in a terminal state. An action that crosses the
    /// boundary counts as enabled.
    pub fn objection(
        &self,
        model: &Description<'_>,
        property: usize,
        cycle_start: Option<usize>,
    ) -> Option<String> {
        let objection = self.satisfaction(model, property, cycle_start);
        if !model.properties[property].kind.is_liveness() {
            return objection;
        }
        objection.or_else(|| match cycle_start {
            None => {
                let enabled = offered(model, self.last()).next();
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

    /// Returns why the states of this path satisfy a property, whether or not the path is fair and has ended.
    pub fn satisfaction(
        &self,
        model: &Description<'_>,
        property: usize,
        cycle_start: Option<usize>,
    ) -> Option<String> {
        let holds = |bit| move |state| model.holds(bit, state);
        let mut states = self.states.iter();
        match model.compiled.claims[property] {
            Expectation::Always(_) => {
                let holds = !(0..states.len())
                    .rev()
                    .any(|at| self.violates_at(model, property, at));
                holds.then(|| "the property holds after the last step".to_owned())
            }
            Expectation::Sometimes(_) => Some("no path violates a `sometimes`".to_owned()),
            Expectation::Stays(p) => {
                let mut lasting = states.skip(cycle_start.unwrap_or(self.actions.len()));
                let holds = lasting.all(holds(p));
                let place = cycle_start.map_or("after the last step", |_| "throughout the cycle");
                holds.then(|| format!("the property holds {place}"))
            }
            Expectation::LeadsTo(None, p) => {
                let met = states.position(holds(p));
                met.map(|at| format!("the goal is met in state {at} of the path"))
            }
            Expectation::LeadsTo(Some(p), q) => {
                let met = states.rposition(holds(q));
                let pending = &self.states[met.map_or(0, |at| at + 1)..];
                if !pending.iter().any(holds(p)) {
                    return Some(
                        "the trigger does not recur after the goal was last met".to_owned(),
                    );
                }
                // A cycle repeats, so the goal must not be met anywhere on it.
                let met = met.filter(|met| cycle_start.is_some_and(|start| *met >= start));
                met.map(|met| format!("the goal is met in state {met}, on the cycle"))
            }
        }
    }

    /// Returns whether the steps from `start` on close only by their digests, and violate a liveness property as a cycle
    /// once they are repeated. The first lap of a saved cycle may change a history variable that its release lacked.
    pub(super) fn violates_on_second_lap(
        &self,
        model: &Description<'_>,
        property: usize,
        start: usize,
    ) -> bool {
        let end = self.actions.len();
        let has_last_digest = |state| model.digest(state) == model.digest(self.last());
        if start >= end || self.closes(start) || !has_last_digest(&self.states[start]) {
            return false;
        }
        let mut path = self.clone();
        let mut lap = self.actions[start..].iter();
        lap.all(|action| path.take(model, action.clone()))
            && path.objection(model, property, Some(end)).is_none()
    }

    /// Returns whether the steps from `start` on form a cycle.
    pub(crate) fn closes(&self, start: usize) -> bool {
        start < self.actions.len() && self.states[start] == *self.last()
    }

    /// Returns an action whose fairness constraint the cycle from `start` violates, if there is one.
    fn starved(&self, model: &Description<'_>, property: usize, start: usize) -> Option<Action> {
        let by_kind = model.liveness(property).by_kind;
        let constraints = |state: &State, action: &Action| {
            let instance = model.instance(state, action);
            instance.map_or_else(Vec::new, |it| it.constraints(&by_kind).collect())
        };
        let cycle = self.states[start..].iter().zip(&self.actions[start..]);
        let taken: HashSet<_> = cycle
            .flat_map(|(state, action)| constraints(state, action))
            .collect();
        let mut states = HashSet::new();
        // For each constraint that is not taken: one of its actions, and the number of states that enable it.
        let mut untaken = IndexMap::new();
        for state in self.states[start..]
            .iter()
            .filter(|state| states.insert(*state))
        {
            let mut here = HashSet::new();
            for action in offered(model, state) {
                for constraint in constraints(state, &action) {
                    if !taken.contains(&constraint) && here.insert(constraint) {
                        untaken.entry(constraint).or_insert((action.clone(), 0)).1 += 1;
                    }
                }
            }
        }
        untaken
            .into_iter()
            .find_map(|(constraint, (action, count))| {
                (constraint.strength == Strength::Strong || count == states.len()).then_some(action)
            })
    }
}

/// Returns the actions that would be enabled in `state` if the model had no boundary (state constraint).
fn offered(model: &Description<'_>, state: &State) -> impl Iterator<Item = Action> {
    let listed = model.listed(state).into_iter();
    listed.filter(|action| model.target(state, action).is_some())
}
