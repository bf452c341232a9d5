//! Checks the logs of a real system against a model, and generates test cases from the model.
//!
//! A [`Specification`] validates that a [`Log`] is a behavior of the model, measures the [`Coverage`] of logs, and
//! generates test [`Cases`]. The manual is `docs/use/running/logs.md`.

// Actions and states are compared as JSON, so this module is compiled once rather than per model.

mod bounds;
mod cases;
mod coverage;
mod depth_first;
mod event;
mod graph;
mod log;
mod mapping;
mod model;
mod number;
mod order;
mod partition;
mod paths;
pub(crate) mod pattern;
mod read;
pub mod records;
mod refusal;
mod search;
mod space;
mod spelling;
mod stepper;
pub(crate) mod time;
mod validated;
pub(crate) mod value;
mod variant;

pub use cases::{Cases, Cover};
pub use concord_search::model::logged::LogLine;
pub use coverage::{Coverage, Share};
pub use log::{Log, LogError, Place};
pub use mapping::{CounterOutput, Mapping};
pub(crate) use mapping::{HistoryRules, OrderedKey, ScannedRange, Translation};
pub use refusal::{Allowed, Refusal, is_explained};
pub use validated::{Conformance, Validated, reached};

use std::sync::Arc;

use concord_search::counterexample::format::CORRECT;
use concord_search::limits::Limits;
use concord_search::model::{
    Checkable, Definition, Description, DynModel, Options, Settings, Typed,
};

/// A model used as the specification of a real system.
pub struct Specification {
    model: Description<'static>,
    name: String,
    variant: String,
    limits: Limits,
    /// The maximum number of states that one search may expand.
    max_visits: usize,
    /// The settings, such as bounds, with which the registry configured the model.
    settings: Settings,
}

/// Creates the specification of a type-erased model, which `settings` have configured.
pub fn erased_specification(
    model: Arc<dyn DynModel>,
    name: &str,
    variant: Option<&str>,
    settings: Settings,
) -> Specification {
    Specification {
        settings,
        ..Specification::of(model, name, variant)
    }
}

impl Specification {
    /// The default maximum number of states that the system may be in at once. [`Limits::max_states`] overrides it.
    pub const DEFAULT_WIDTH: usize = 100_000;
    /// The default maximum number of states explored for coverage and test cases. [`Limits::max_states`] overrides it.
    pub const DEFAULT_STATES: usize = 1_000_000;

    /// Creates a specification. Counterexamples record `name` and `variant`, where `None` is the correct model.
    pub fn new(model: impl Checkable, name: &str, variant: Option<&str>) -> Self {
        Self::of(Typed::owned(model, Definition::declared()), name, variant)
    }

    fn of(model: Arc<dyn DynModel>, name: &str, variant: Option<&str>) -> Self {
        Specification {
            model: Description::new(
                model,
                Options {
                    // Only the search of a symmetric log asks for representatives.
                    symmetry: true,
                    ..Options::default()
                },
            ),
            name: name.to_owned(),
            variant: variant.unwrap_or(CORRECT).to_owned(),
            limits: Limits::default(),
            max_visits: usize::MAX,
            settings: Settings::default(),
        }
    }

    /// Sets the limits of each search. Searches always use one thread.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Returns the reason why the model is unusable, such as having no initial state, or `None` if it is valid.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.model.mistake()
    }

    /// Returns the specification's name, in the form `model@variant`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}@{}", self.name, self.variant)
    }
}
