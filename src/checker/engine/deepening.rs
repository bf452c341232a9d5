//! Follows a search with a partial one under a larger bound.

use std::time::Duration;

use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Stop};
use concord_search::model::{Description, Verdict};

use super::findings::Findings;
use super::run::Search;
use super::vacuity::NO_WARNINGS;

/// Returns the model, with these bounds changed. The previous result has been dropped.
pub(crate) type Describe<'f, 'm> = dyn FnMut(&[(&'static str, u64)]) -> Description<'m> + 'f;

/// Runs one search of a model.
pub(crate) type RunSearch<'f> =
    dyn Fn(&Search<'_>, &Description<'_>) -> Result<Findings, SearchError> + 'f;

/// Runs a search. If it ends without a violation and within its limits, and the model has a [`Deepening`], searches again
/// in memory under the larger bound. Returns the second result if that completes or finds a violation, otherwise the first.
///
/// [`Deepening`]: concord_search::model::Deepening
pub(super) fn search<'m>(
    search: &Search<'_>,
    describe: &mut Describe<'_, 'm>,
    run: &RunSearch<'_>,
    diagnosis: &mut Diagnosis,
) -> Result<(Description<'m>, Findings), SearchError> {
    let model = describe(&[]);
    diagnosis.add(&model);
    let mut first = run(search, &model)?;
    let deepening = model.deepening().into_iter().find(|deepening| {
        let is_bounded = deepening.kinds.iter().any(|kind| first.run.has_taken(kind));
        // A search that fails fast ends at a spurious counterexample, and so is not complete.
        let is_due = if deepening.is_refinement {
            has_spurious_path(&first) && first.stop.is_none()
        } else {
            first.run.complete
        };
        search.deepens && is_bounded && is_due && !has_violation(&first)
    });
    let Some(deepening) = deepening else {
        return Ok((model, first));
    };
    drop(model);

    let elapsed = Duration::from_secs_f64(first.run.seconds);
    let limits = Limits {
        max_states: Some(
            deepening
                .max_states
                .min(search.limits.max_states.unwrap_or(usize::MAX)),
        ),
        timeout: search.limits.timeout.map(|it| it.saturating_sub(elapsed)),
        ..search.limits.clone()
    };
    let deeper = describe(&[(deepening.bound, deepening.to)]);
    diagnosis.add(&deeper);
    let mut second = search.within(&limits).run_in_memory(&deeper);
    second.run.seconds += first.run.seconds;
    second.run.peak_bytes = second.run.peak_bytes.max(first.run.peak_bytes);
    let is_invalid = second.assurance.is_none();
    let is_interrupted = second.stop == Some(Stop::Interrupt);
    if second.run.complete || has_violation(&second) || is_invalid || is_interrupted {
        return Ok((deeper, second));
    }
    drop(deeper);

    first.run.seconds = second.run.seconds;
    first.run.peak_bytes = second.run.peak_bytes;
    if let Some(assurance) = &mut first.assurance {
        let states = second.run.states;
        assurance.partial_states = Some(states);
        assurance.restrictions.push(format!(
            "{}={} searched only up to {states} states",
            deepening.bound, deepening.to
        ));
    }
    Ok((describe(&[]), first))
}

fn has_spurious_path(findings: &Findings) -> bool {
    let mut properties = findings.properties.iter();
    properties.any(|it| it.verdict == Verdict::Unknown && it.path.is_some())
}

pub(super) fn has_violation(findings: &Findings) -> bool {
    let mut properties = findings.properties.iter();
    properties.any(|it| it.verdict == Verdict::Violated && it.property.doc.name != NO_WARNINGS)
}
