//! Waives the omissions that a lowered bound causes, as `crashes=0` rules out a recovery.
//!
//! A bound rules out only what the model reaches without it. A second search, in which no bound is lowered, decides that.

use std::time::Instant;

use concord_checker::engine::{Backend, Run};
use concord_checker::registry::{Budget, Subject};
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Stop};
use concord_search::model::DEPTH;
use concord_search::omission::Omission;

use crate::options::BoundChange;
use crate::text::counted;

/// The state limits of successive searches without the lowered bounds. Most witnesses are near, and that state space
/// may be far larger than the bounded one.
const ROUNDS: [usize; 4] = [4_000, 32_000, 250_000, 2_000_000];

/// The omissions that no bound excuses. Replicas that were never compared are not checked at all, and the others are
/// events that have occurred.
const NEVER_WAIVED: [&str; 4] = [
    "unreached:replicas_compared",
    "vacuous:converges",
    "second_reply",
    "unhandled_exception",
];

/// Waives the omissions of a run that its lowered bounds cause, and returns their names. `model` has the default bounds.
///
/// An omission remains if the second search does not decide it, but then does not fail the run. The state limit of
/// `limits` does not apply to that search.
pub(crate) fn apply(
    run: &mut Run,
    mut model: Box<dyn Subject>,
    changes: &[BoundChange],
    budget: Budget,
    limits: &Limits,
) -> Result<Vec<String>, SearchError> {
    let mut unmet = run.omissions.clone();
    unmet.retain(|it| !it.is_allowed && !NEVER_WAIVED.contains(&it.name.as_str()));
    if unmet.is_empty() || run.is_strict || run.assurance.is_none() {
        return Ok(Vec::new());
    }
    let defaults = model.bounds(budget);
    let is_lowered = |change: &&BoundChange| {
        let default = defaults.get(&change.name).and_then(|it| it.as_u64());
        // Without a default, the depth is unbounded.
        default.map_or(change.name == DEPTH, |default| change.to < default)
    };
    let (lowered, others): (Vec<_>, Vec<_>) = changes.iter().partition(is_lowered);
    if lowered.is_empty() {
        return Ok(Vec::new());
    }
    // A raised bound must not hide behind a lowered one, so the second search keeps it.
    for change in others {
        // Not every selected model has every bound.
        let _ = model.set_bound(&change.name, change.to);
    }
    // The verdicts of that search are not reported, so it needs neither an audit nor a hint.
    model.defer_audits();
    let baseline = search(&*model, &unmet, budget, limits)?;
    let mut waived = Vec::new();
    for omission in unmet.iter().filter(|it| !has(&baseline, it)) {
        run.excuse(omission);
        if !is_undecided(&baseline, omission) && !waived.contains(&omission.name) {
            waived.push(omission.name.clone());
        }
    }
    run.omissions.retain(|it| !waived.contains(&it.name));
    let states = counted(baseline.states, "state");
    for omission in &mut run.omissions {
        if unmet.contains(omission) && is_undecided(&baseline, omission) && baseline.states > 0 {
            omission.message += &format!(" ({states} without the lowered bounds lack it too)");
        }
    }
    if let Some(assurance) = run.assurance.as_mut().filter(|_| !waived.is_empty()) {
        let restriction = format!("--bound waives {}", waived.join(", "));
        assurance.restrictions.push(restriction.into());
    }
    Ok(waived)
}

/// Searches a model until it has decided these omissions, or reaches a limit.
fn search(
    model: &dyn Subject,
    unmet: &[Omission],
    budget: Budget,
    limits: &Limits,
) -> Result<Run, SearchError> {
    let started = Instant::now();
    let round = |states| {
        let limits = Limits {
            max_states: Some(states),
            timeout: limits
                .timeout
                .map(|it| it.saturating_sub(started.elapsed())),
            ..limits.clone()
        };
        model.search(None, budget, &limits, &Backend::Memory, &())
    };
    let mut run = round(ROUNDS[0])?;
    for states in &ROUNDS[1..] {
        let is_open = unmet.iter().any(|it| is_undecided(&run, it));
        if run.stop == Some(Stop::States) && is_open {
            run = round(*states)?;
        }
    }
    Ok(run)
}

fn has(run: &Run, omission: &Omission) -> bool {
    run.omissions.iter().any(|it| it.name == omission.name)
}

/// Returns whether a search has failed, or has ended too early to know if it has this omission.
fn is_undecided(run: &Run, omission: &Omission) -> bool {
    !has(run, omission) && (run.assurance.is_none() || run.pending.contains(&omission.name))
}
