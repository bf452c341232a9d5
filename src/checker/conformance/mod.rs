//! A model against a running system, in both directions: whether a [`Log`] is a behaviour that the model allows, what logs
//! cover of it, and [`Cases`] to drive the system with.
//!
//! Actions and states are compared as JSON, so all of this is compiled once and not for each model.

mod bounds;
mod cases;
mod coverage;
mod depth_first;
mod event;
mod graph;
mod log;
mod mapping;
mod model;
mod order;
mod partition;
mod paths;
mod pattern;
mod read;
pub(crate) mod records;
mod refusal;
mod search;
mod space;
mod stepper;
#[cfg(test)]
mod tests;
mod validated;

pub use crate::model::logged::LogLine;
pub use cases::{Cases, Cover};
pub use coverage::{Coverage, Share};
pub use log::{Log, LogError, Place};
pub use mapping::Mapping;
pub(crate) use refusal::is_explained;
pub use refusal::{Allowed, Refusal};
pub use validated::{Conformance, Validated};

use std::sync::Arc;

use crate::counterexample::format::CORRECT;
use crate::model::{Checkable, Definition, Description, DynModel, Options, Settings, Typed};
use crate::search::limits::Limits;

/// A model as that which a system should do.
pub struct Specification {
    model: Description<'static>,
    name: String,
    variant: String,
    limits: Limits,
    /// The settings that the registry applied to the model.
    pub(crate) settings: Settings,
}

impl Specification {
    /// Most states that the system may be in at once, unless [`Limits::max_states`] says otherwise.
    pub const DEFAULT_WIDTH: usize = 100_000;
    /// Most states that are searched for coverage and cases, likewise.
    pub const DEFAULT_STATES: usize = 1_000_000;

    /// A model under the names that counterexamples have for it; without a variant it is the correct one.
    pub fn new(model: impl Checkable, name: &str, variant: Option<&str>) -> Self {
        Self::of(Typed::owned(model, Definition::declared()), name, variant)
    }

    pub(crate) fn of(model: Arc<dyn DynModel>, name: &str, variant: Option<&str>) -> Self {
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
            settings: Settings::default(),
        }
    }

    /// What ends each of its searches early. They have one thread.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> Self {
        self.limits = limits;
        self
    }

    /// Returns why the model allows nothing or is misconfigured, if it is: it has no initial state, for example.
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.model.mistake()
    }

    /// `model@variant`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}@{}", self.name, self.variant)
    }
}
