//! Checks a model by a fixed number of random walks instead of a search.
//!
//! A sample passes if it checks every property, violates none, takes every action kind, reaches every `sometimes`
//! property, and settles in nearly all walks. Its other verdicts stay unknown.

use concord_search::assurance::Comparison;
use concord_search::model::{Description, Kind, PropertyInfo, Verdict};

use super::Walks;
use crate::engine::findings::{Finding, Findings};
use crate::engine::plan::Plan;
use crate::engine::report::{Run, Strategy};
use crate::engine::vacuity;

/// The pseudo-property that is violated if too many walks end undecided.
const WALKS_SETTLE: &str = "walks_settle";
const MAX_UNDECIDED_PERCENT: u64 = 1;

/// Returns the walks of a simulation, with the weights and the depth of the model's sample unless they have their own.
pub(crate) fn with_defaults(walks: Walks, sample: Walks) -> Walks {
    let defaults = if walks.has_mixed_depths {
        sample
    } else {
        walks
    };
    Walks {
        depth: defaults.depth,
        has_mixed_depths: defaults.has_mixed_depths,
        weights: walks.weights.or(sample.weights),
        ..walks
    }
}

/// Returns the model as its walks run it. They reach the same states whichever properties are selected.
pub(crate) fn with_all_fair_steps<'a>(model: &Description<'a>) -> Description<'a> {
    model
        .guarded()
        .with(|options| options.keeps_fairness = true)
}

/// Takes the walks, and returns their result as that of a check.
pub(crate) fn check(mut plan: Plan<'_>, model: &Description<'_>) -> Run {
    let model = &with_all_fair_steps(model);
    plan.walks.is_sample = true;
    let mut findings = plan.simulate(model);
    if findings.error().is_none() {
        // A variant that no walk catches is inconclusive, because a longer sample might.
        if findings.run.is_correct() && findings.run.stop.is_none() && !findings.has_violation() {
            complete(&mut findings);
        }
        let mut assurance = model.options.hashing.assurance(Comparison::None);
        assurance.restrictions = vacuity::restrictions(model, &findings.run);
        if !model.schema().premises.is_empty() {
            assurance
                .restrictions
                .push("walks do not evaluate the conditions of `requires`".into());
        }
        findings.run.assurance = Some(assurance);
        let mut omissions = std::mem::take(&mut findings.run.omissions);
        omissions.extend(vacuity::unwitnessed(model, &findings.run, &|_| false));
        findings.omit(omissions, findings.run.complete);
        findings.conclude_omissions(model);
        findings.list_unchecked();
    }
    let mut run = findings.finish(model, plan.search.job);
    for property in &mut run.properties {
        if run.complete && property.verdict == Verdict::Unknown {
            property.expected = None;
        }
    }
    run
}

/// Records that all walks were taken, and what they have failed to exercise.
fn complete(findings: &mut Findings) {
    let Some(sampled) = findings
        .run
        .sampled
        .as_ref()
        .filter(|sampled| sampled.steps > 0)
    else {
        return;
    };
    let has_settled = sampled.undecided * 100 <= sampled.walks * MAX_UNDECIDED_PERCENT;
    // Live replicas cannot evaluate a liveness property that was added to their check.
    if has_settled && !sampled.unchecked.is_empty() {
        return;
    }
    findings.run.complete = true;
    for finding in &mut findings.properties {
        if finding.property.kind == Kind::Sometimes && finding.verdict == Verdict::Unknown {
            finding.verdict = Verdict::Unreached;
        }
    }
    if !has_settled {
        let why = format!(
            "{} of {} walks have not settled within the boundary and {} fair steps; the maximum is {MAX_UNDECIDED_PERCENT} %",
            sampled.undecided, sampled.walks, sampled.settle_steps
        );
        let finding = Finding::new(
            PropertyInfo::new(WALKS_SETTLE, Kind::Always),
            Verdict::Violated,
        );
        findings
            .properties
            .push(finding.by(Strategy::Simulation).because(why));
    }
}
