//! Runs checks and simulations, and reports their results.
//!
//! The `transitions` and `depth` of a [`Run`] exclude the initial states. In contrast, stateright and TLC count initial
//! states as generated, and measure a path in states where concord counts its steps.

pub(crate) mod backend;
pub(crate) mod check;
pub(crate) mod checked;
mod comparison;
mod diagnostics;
mod early_end;
mod exploration;
pub(crate) mod findings;
pub(crate) mod plan;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod shape;
pub(crate) mod simulation;
mod slow_property;
mod symmetry;
#[cfg(test)]
mod tests;
pub(crate) mod vacuity;

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::Reproduction;
use concord_search::model::Description;

pub use findings::{Job, Outcome};
pub use plan::OpenCheck;
pub use report::{Judgement, PropertyVerdict, Reference, Report, Run, Strategy};
pub use simulation::recheck::{Recheck, Suspect};
pub use simulation::{Coverage, Simulated, Walks};

/// Replays a counterexample on a model. It may also be the prefix of a log that the model rejected.
pub(crate) fn reproduce(
    model: &Description<'_>,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
) -> Reproduction {
    #[cfg(feature = "logs")]
    let explains = Some(concord_logs::conformance::is_explained as _);
    #[cfg(not(feature = "logs"))]
    let explains = None;
    concord_search::counterexample::rerun::reproduce(model, recorded, explanation, explains)
}
