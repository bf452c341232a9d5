//! Runs checks and simulations, and reports their results.

pub(crate) mod backend;
pub(crate) mod check;
pub(crate) mod checked;
mod comparison;
mod diagnostics;
mod early_end;
mod exploration;
pub(crate) mod findings;
mod once;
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

use concord_counterexample::explanation::Explanation;
use concord_counterexample::format::Counterexample;
use concord_counterexample::rerun::Reproduction;
use concord_search::model::Description;

/// Replays a counterexample on a model. It may also be the prefix of a log that the model rejected.
pub(crate) fn reproduce(
    model: &Description<'_>,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
) -> Reproduction {
    #[cfg(feature = "logs")]
    let explains = Some(crate::conformance::is_explained as _);
    #[cfg(not(feature = "logs"))]
    let explains = None;
    concord_counterexample::rerun::reproduce(model, recorded, explanation, explains)
}
