//! The built-in sequential specifications. They use only the public [`Sequential`](super::Sequential) interface.

mod counter;
pub(super) mod kv;
mod register;
mod set;

use serde_json::Value;

use super::operation::shown;
use super::values::elements;
use super::{History, Limits, LogError, Model, Report};

/// The search states that may be spent on explaining a known violation: a constant, plus a number per operation.
const EXPLANATION: (usize, usize) = (1 << 14, 16);

impl History {
    /// Checks linearizability against a built-in model.
    ///
    /// # Errors
    ///
    /// If the history is empty or malformed, or if an operation or the initial value does not fit the model.
    pub fn check(&self, model: Model, limits: &Limits) -> Result<Report, LogError> {
        self.check_readings(false, limits, &|history, limits| {
            history.linearizability_report(model, limits)
        })
    }

    fn linearizability_report(&self, model: Model, limits: &Limits) -> Result<Report, LogError> {
        let Some(violation) = self.refute_linearizability(model, limits) else {
            return self.linearize(model, limits);
        };
        // If the search ends soon, its violation is the earliest one, and often shorter.
        let states = EXPLANATION.0 + EXPLANATION.1 * self.operations.len();
        let brief = Limits {
            max_states: Some(limits.state_limit().min(states)),
            ..limits.clone()
        };
        let searched = self.linearize(model, &brief)?;
        if let Some(found) = &searched.violation
            && (found.minimal || found.operations.len() < violation.operations.len())
        {
            return Ok(searched);
        }
        let counts = searched.counts;
        let result = Ok(Some(violation));
        let report = Report::new(
            self,
            model.name(),
            &searched.consistency,
            counts.constraining,
            result,
        );
        Ok(Report { counts, ..report })
    }

    /// Searches for a linearization.
    pub(super) fn linearize(&self, model: Model, limits: &Limits) -> Result<Report, LogError> {
        match model {
            Model::Register => self.linearize_with(&register::Register(&self.initial), limits),
            Model::Kv => self.linearize_with(&kv::Kv::new(self), limits),
            Model::Set => set::check(self, limits),
            Model::Counter => counter::check(self, limits),
        }
    }

    /// Returns the initial value of a counter.
    pub(super) fn initial_count(&self) -> Result<i128, LogError> {
        let count = match &self.initial {
            Value::Null => Some(0),
            value => value.as_number().and_then(|number| number.as_i128()),
        };
        count.ok_or_else(|| self.invalid_initial("an integer for a counter"))
    }

    /// Returns the initial elements of a set, which may repeat.
    pub(super) fn initial_elements(&self) -> Result<&[Value], LogError> {
        elements(&self.initial).ok_or_else(|| self.invalid_initial("a list or a set of elements"))
    }

    fn invalid_initial(&self, expected: &str) -> LogError {
        let why = format!("expected {expected}, got {}", shown(&self.initial));
        LogError::new("initial value", why)
    }
}
