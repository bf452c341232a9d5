//! Conditions on the environment under which a property is meant to hold.

use stateright::Model;

use super::{Action, Predicate, State};

/// A condition on the environment under which a property is meant to hold, such as that no disk is lost.
///
/// An assumption changes neither the search nor the verdict. A counterexample that breaks it opens by saying so, so that
/// the violation is not taken for a bug: `kept assumes that no disk is lost, but data_losses=1 (broken in step 2)`.
///
/// Attach it with `Check::assumes` or [`Stated::assumes`](super::Stated::assumes).
pub struct Assumption<M: Model> {
    statement: &'static str,
    bounds: &'static [&'static str],
    rule: Rule<M>,
}

enum Rule<M: Model> {
    State(Predicate<M>),
    Step(StepPredicate<M>),
}

type StepPredicate<M, S = <M as Model>::State> = fn(&M, &S, &<M as Model>::Action, &S) -> bool;

/// An assumption that a path breaks.
pub struct Breach {
    pub statement: &'static str,
    pub bounds: &'static [&'static str],
    /// The number of the first step that breaks the assumption, or 0 if the initial state does.
    pub step: usize,
}

impl<M: Model> Assumption<M> {
    /// Assumes that `p` holds in every state. The statement completes the sentence "the property assumes that".
    #[must_use]
    pub const fn always(statement: &'static str, p: Predicate<M>) -> Self {
        Self::new(statement, Rule::State(p))
    }

    /// Assumes that `p(model, state, action, next)` holds for every transition.
    #[must_use]
    pub const fn always_step(statement: &'static str, p: StepPredicate<M>) -> Self {
        Self::new(statement, Rule::Step(p))
    }

    const fn new(statement: &'static str, rule: Rule<M>) -> Self {
        Assumption {
            statement,
            bounds: &[],
            rule,
        }
    }

    /// Names the bounds that let the model break the assumption. A counterexample quotes those that are not 0.
    #[must_use]
    pub const fn broken_by(mut self, bounds: &'static [&'static str]) -> Self {
        self.bounds = bounds;
        self
    }

    /// Returns where a path first breaks the assumption, if it does. Pseudo-states and stuttering steps break none.
    pub(super) fn breach(&self, model: &M, states: &[State], actions: &[Action]) -> Option<Breach>
    where
        M: 'static,
    {
        let state = |index: usize| Some(states[index].value()?.get::<M::State>());
        let holds = |step: usize| match self.rule {
            Rule::State(p) => Some(p(model, state(step)?)),
            Rule::Step(p) => {
                let source = step.checked_sub(1)?;
                let action = actions[source].value()?.get::<M::Action>();
                Some(p(model, state(source)?, action, state(step)?))
            }
        };
        Some(Breach {
            statement: self.statement,
            bounds: self.bounds,
            step: (0..states.len()).find(|step| holds(*step) == Some(false))?,
        })
    }
}
