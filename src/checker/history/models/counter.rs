//! The sequential specification of an integer counter. The results of updates are not checked.

use crate::values::{CounterCall as Call, Function, delta};
use crate::{Effect, History, LogError, Model, Operation, Sequential};

pub(super) struct Counter {
    initial: i128,
    can_rise: bool,
    can_fall: bool,
}

impl Counter {
    pub(super) fn new(history: &History) -> Result<Self, LogError> {
        let updates = history.operations().iter();
        let updates = updates.filter(|operation| Function::of(operation) != Some(Function::Read));
        let mut deltas = updates.filter_map(|operation| delta(operation).ok());
        Ok(Counter {
            initial: history.initial_count()?,
            can_rise: deltas.clone().any(|delta| delta > 0),
            can_fall: deltas.any(|delta| delta < 0),
        })
    }
}

impl Sequential for Counter {
    type State = i128;
    type Call = Call;

    fn name(&self) -> &str {
        Model::Counter.name()
    }

    fn initial(&self) -> i128 {
        self.initial
    }

    fn call(&self, operation: &Operation) -> Result<Option<Call>, String> {
        Call::parse(operation)
    }

    fn apply(&self, state: &i128, call: &Call) -> Option<i128> {
        match call {
            Call::Add(delta) => Some(state + delta),
            Call::Read(value) => (state == value).then_some(*state),
        }
    }

    fn effect(&self, call: &Call) -> Effect<i128> {
        match call {
            Call::Add(_) => Effect::Total,
            Call::Read(value) => Effect::Read(*value),
        }
    }

    fn is_reachable(&self, state: &i128, goal: &Call) -> bool {
        match goal {
            Call::Add(_) => true,
            Call::Read(value) => {
                (value <= state || self.can_rise) && (value >= state || self.can_fall)
            }
        }
    }

    fn leads_to(&self, state: &i128, update: &Call, goal: &Call) -> bool {
        match (update, goal) {
            // Updates commute, so those that move toward the value can go first.
            (Call::Add(delta), Call::Read(value)) => {
                delta.signum() == (value - state).signum()
                    && self.is_reachable(&(state + delta), goal)
            }
            _ => false,
        }
    }
}
