//! Paths as states and actions, and what a path violates.

use serde_json::Value;

use crate::checker::{Checkable, Fairness, Goal};
use crate::model::plan::Plan;
use crate::search::edges::Instance;

/// A path that was executed: one state more than actions.
pub(crate) struct Path<M: Checkable> {
    pub(crate) states: Vec<M::State>,
    pub(crate) actions: Vec<M::Action>,
}

impl<M: Checkable> Path<M> {
    pub(crate) fn from(state: M::State) -> Self {
        Path {
            states: vec![state],
            actions: Vec::new(),
        }
    }

    pub(crate) fn last(&self) -> &M::State {
        self.states.last().expect("a path has a first state")
    }

    pub(crate) fn push(&mut self, action: M::Action, state: M::State) {
        self.actions.push(action);
        self.states.push(state);
    }

    /// Executes a path that the search found: the number of its initial state, then those of its steps.
    pub(crate) fn along(plan: &Plan<'_, M>, numbers: impl IntoIterator<Item = u32>) -> Self {
        let mut numbers = numbers.into_iter();
        let first = numbers
            .next()
            .and_then(|at| plan.initial().nth(at as usize));
        let first = first.expect("init_states gives the same states at every call");
        let mut path = Path::from(first);
        for number in numbers {
            path.take_at(plan, number);
        }
        path
    }

    /// Takes the step of this number.
    fn take_at(&mut self, plan: &Plan<'_, M>, wanted: u32) {
        let mut number = 0;
        let mut taken = None;
        plan.steps(self.last(), &mut Vec::new(), |action, next| {
            if number == wanted {
                taken = Some((action.clone(), next));
            }
            number += 1;
        });
        let (action, next) =
            taken.expect("actions and next_state give the same steps at every call");
        self.push(action, next);
    }

    /// Takes `action` if it is enabled, and says whether it was.
    pub(crate) fn take(&mut self, plan: &Plan<'_, M>, action: &M::Action) -> bool {
        let mut taken = None;
        plan.steps(self.last(), &mut Vec::new(), |enabled, next| {
            if taken.is_none() && enabled == action {
                taken = Some((enabled.clone(), next));
            }
        });
        let is_enabled = taken.is_some();
        // What was recorded may say less than the action itself.
        if let Some((action, next)) = taken {
            self.push(action, next);
        }
        is_enabled
    }

    /// Where a cycle that ends with the path can start.
    pub(crate) fn cycle_starts(&self) -> impl Iterator<Item = usize> {
        let starts = 0..self.actions.len();
        starts.filter(|start| self.states[*start] == *self.last())
    }

    /// Why this path does not violate a claim in the way given: for liveness going round the cycle
    /// that starts at a step, or ending for good where no action is enabled.
    pub(crate) fn objection(
        &self,
        plan: &Plan<'_, M>,
        index: usize,
        cycle_start: Option<usize>,
    ) -> Option<String> {
        let claim = &plan.claims[index];
        let model = plan.model;
        match claim.goal {
            Goal::Always(p) => {
                let holds = p(model, self.last());
                holds.then(|| "the property holds after the last step".to_owned())
            }
            Goal::Sometimes(_) => Some("no path violates a `sometimes`".to_owned()),
            Goal::Eventually(p) if model.is_for_good(index) => {
                let lasting = &self.states[cycle_start.unwrap_or(self.actions.len())..];
                let holds = lasting.iter().all(|state| p(model, state));
                let objection = "the property holds in the end, and stays";
                let objection = holds.then(|| objection.to_owned());
                objection.or_else(|| self.lasso_objection(plan, claim.fairness, cycle_start))
            }
            Goal::Eventually(p) => {
                let met = self.states.iter().position(|state| p(model, state));
                met.map(|at| format!("the goal is met in state {at} of the path"))
                    .or_else(|| self.lasso_objection(plan, claim.fairness, cycle_start))
            }
            Goal::LeadsTo(p, q) => {
                let met = self.states.iter().rposition(|state| q(model, state));
                let owed = &self.states[met.map_or(0, |at| at + 1)..];
                if !owed.iter().any(|state| p(model, state)) {
                    return Some("the goal is not owed after it was last met".to_owned());
                }
                // A cycle repeats: the goal must not be met anywhere on it.
                if let (Some(met), Some(start)) = (met, cycle_start)
                    && met >= start
                {
                    return Some(format!("the goal is met in state {met}, on the cycle"));
                }
                self.lasso_objection(plan, claim.fairness, cycle_start)
            }
        }
    }

    fn lasso_objection(
        &self,
        plan: &Plan<'_, M>,
        fairness: Fairness,
        cycle_start: Option<usize>,
    ) -> Option<String> {
        let Some(start) = cycle_start else {
            let mut is_terminal = true;
            plan.steps(self.last(), &mut Vec::new(), |_, _| is_terminal = false);
            return (!is_terminal).then(|| "an action is enabled after the last step".to_owned());
        };
        if start >= self.actions.len() || self.states[start] != *self.last() {
            return Some(format!("the cycle from step {start} does not close"));
        }
        let starved = starved(
            plan,
            fairness,
            &self.states[start..],
            &self.actions[start..],
        );
        starved.map(|action| format!("the cycle is not fair to `{action}`"))
    }
}

/// An action to which a cycle is unfair, described.
fn starved<M: Checkable>(
    plan: &Plan<'_, M>,
    fairness: Fairness,
    states: &[M::State],
    actions: &[M::Action],
) -> Option<String> {
    let instance = |action: &M::Action| Instance {
        kind: plan.kind(action) as u16,
        number: plan.model.instance_of(action),
    };
    let taken: Vec<Instance> = actions.iter().map(instance).collect();
    let mut enabled: Vec<Vec<Instance>> = Vec::new();
    let mut untaken: Vec<(Instance, M::Action)> = Vec::new();
    for state in states {
        let mut here = Vec::new();
        plan.steps(state, &mut Vec::new(), |action, _| {
            let instance = instance(action);
            here.push(instance);
            let is_listed = untaken.iter().any(|(listed, _)| *listed == instance);
            if !is_listed && !taken.contains(&instance) {
                untaken.push((instance, action.clone()));
            }
        });
        enabled.push(here);
    }
    let starves = |(instance, _): &&(Instance, M::Action)| {
        let kind = plan.kinds[instance.kind as usize];
        fairness.strong.contains(&kind)
            || fairness.weak.contains(&kind) && enabled.iter().all(|here| here.contains(instance))
    };
    let starved = untaken.iter().find(starves);
    starved.map(|(_, action)| plan.model.describe(action))
}

/// A recorded action as its model knows it.
pub(crate) fn read_action<M: Checkable>(value: &Value) -> Result<M::Action, serde_json::Error> {
    serde_json::from_value(value.clone())
}
