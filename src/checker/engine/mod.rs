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
pub(crate) mod extension;
pub(crate) mod findings;
mod order;
pub(crate) mod plan;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod runnable;
mod shape;
pub(crate) mod simulation;
mod slow_property;
mod symmetry;
#[cfg(test)]
mod tests;
pub(crate) mod vacuity;

use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::Description;

pub use backend::Backend;
pub use findings::Job;
pub use plan::OpenCheck;
pub use report::{
    Frequency, Judgement, Maximum, PropertyVerdict, Reference, Report, Run, Strategy,
};
pub use shape::shape;
pub use simulation::recheck::{Case, recheck};
pub use simulation::{Coverage, Walks};

/// Runs one search and nothing else, for the tests and benchmarks of the engine. Unlike [`Check`](crate::Check), it does
/// not audit the determinism of a model from [`Description::of`], or turn its panics into counterexamples.
///
/// # Errors
///
/// As [`Check::run_on_disk`](crate::Runnable::run_on_disk). Errors of a search in memory are part of its result.
pub fn search_unaudited(
    model: &Description<'_>,
    job: Job<'_>,
    limits: &Limits,
    backend: &Backend,
    observer: &dyn Observer,
) -> Result<Run, SearchError> {
    let mut findings = run::Search::new(job, limits, observer).run(model, backend)?;
    findings.conclude_omissions(model);
    Ok(findings.finish(model, job))
}
