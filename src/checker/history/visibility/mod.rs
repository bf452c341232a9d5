//! Causal consistency, and eventual consistency of registers and key-value stores.

use super::{Eventual, History, Limits, LogError, Model, Report};

/// The options of [`History::check_causal`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Causal {
    only_marked_final: bool,
}

impl Causal {
    /// Returns the default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Treats no read as final unless it is [marked](super::Operation::mark_final), even if no read is marked.
    pub fn only_marked_final(mut self, enabled: bool) -> Self {
        self.only_marked_final = enabled;
        self
    }
}

impl History {
    /// Checks that a register, a key-value store or a set is causally consistent and converges.
    ///
    /// # Errors
    ///
    /// If the model is a counter, the history is empty, or an operation does not belong to the model.
    pub fn check_causal(
        &self,
        model: Model,
        _options: Causal,
        _limits: &Limits,
    ) -> Result<Report, LogError> {
        let why = "causal consistency is not supported";
        Err(LogError::new(format_args!("model {model}"), why))
    }
}

pub(super) fn check_eventual(
    _history: &History,
    model: Model,
    _options: Eventual,
    _limits: &Limits,
) -> Result<Report, LogError> {
    let why = "eventual consistency is defined only for counters and sets";
    Err(LogError::new(format_args!("model {model}"), why))
}
