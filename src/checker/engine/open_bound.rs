//! Checks a CRDT or nodes whose workload the user has not bounded: searches as far as part of the time allows, and then
//! simulates.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Limits, Stop};
use concord_search::model::Description;
use concord_search::proof::{Method, Proof};

use super::deepening::{Describe, RunSearch, has_violation};
use super::findings::Findings;
use super::proving;
use super::run::Search;
use super::simulation::Walks;
use super::simulation::campaign::{Campaign, scope};

pub(crate) const DEFAULT_TIME: Duration = Duration::from_secs(10);
pub(crate) const DEFAULT_MEMORY: usize = 4 << 30;
pub(crate) const DEFAULT_WALKS: u64 = 10_000;
/// The share of the time that searches may take. Walks get the rest.
pub(crate) const SEARCH_SHARE: f64 = 0.5;
/// The share of the time that walks get even if the search with the default bound does not finish.
const MIN_WALK_SHARE: f64 = 0.1;

/// The settings of a check that may exceed the model's default bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenCheck {
    /// The time for larger searches and for walks, if it is not the default.
    pub budget: Option<Duration>,
    pub seed: u64,
}

/// Runs the search with the default bound, which alone can pass. If the model has an open bound, larger searches and
/// walks follow, which can only find violations or widen the result.
pub(super) fn search<'m>(
    search: &Search<'_>,
    describe: &mut Describe<'_, 'm>,
    run: &RunSearch<'_>,
    diagnosis: &mut Diagnosis,
) -> Result<(Description<'m>, Findings), SearchError> {
    let Some(open) = search.open else {
        return proving::search(search, describe, run, diagnosis);
    };
    let model = describe(&[]);
    let only_proves = model.options.method == Method::Pairs && model.schema().prover.is_some();
    let bound = open_bound(&model).filter(|_| !only_proves);
    drop(model);
    let Some((bound, default, max)) = bound else {
        return proving::search(search, describe, run, diagnosis);
    };
    let started = Instant::now();
    let budget = open.budget.unwrap_or(DEFAULT_TIME);
    let timeout = search.limits.timeout;
    let until = |deadline: Duration| {
        let deadline = deadline.min(timeout.unwrap_or(deadline));
        Some(deadline.saturating_sub(started.elapsed()))
    };
    let describe = RefCell::new(describe);
    // Returns the findings with the bounds that their model had.
    let mut search_with = |value: u64, limits: &Limits, may_prove: bool| {
        let mut last = Vec::new();
        let mut describe = |others: &[(&'static str, u64)]| {
            last = others.to_vec();
            last.extend((value != default).then_some((bound, value)));
            describe.borrow_mut()(&last)
        };
        let search = Search {
            may_prove: may_prove && search.may_prove,
            ..search.within(limits)
        };
        let (_, findings) = proving::search(&search, &mut describe, run, diagnosis)?;
        Ok::<_, SearchError>((findings, last))
    };

    let first_limits = Limits {
        timeout: Some(match timeout {
            Some(timeout) => timeout.saturating_sub(share(budget.min(timeout), MIN_WALK_SHARE)),
            None => share(budget, SEARCH_SHARE),
        }),
        ..search.limits.clone()
    };
    let (mut findings, mut bounds) = search_with(default, &first_limits, true)?;
    // Without a timeout, the walks only interrupt the search.
    let is_postponed =
        timeout.is_none() && until(share(budget, SEARCH_SHARE)) == Some(Duration::ZERO);
    if is_final(&findings, search.limits) {
        return Ok((describe.borrow_mut()(&bounds), findings));
    }

    let mut estimate = findings.run.seconds;
    for value in (default + 1..=max).take_while(|_| !is_postponed) {
        let limits = Limits {
            timeout: until(share(budget, SEARCH_SHARE)),
            max_states: None,
            memory: (search.limits.memory).or(Some(Limits::default_memory(DEFAULT_MEMORY))),
            ..search.limits.clone()
        };
        if !findings.run.complete
            || limits
                .timeout
                .is_some_and(|time| time.as_secs_f64() < estimate)
        {
            break;
        }
        let (larger, larger_bounds) = search_with(value, &limits, proof(&findings).is_some())?;
        let growth = size(&larger) as f64 / size(&findings) as f64;
        if is_final(&larger, &limits) {
            return Ok((describe.borrow_mut()(&larger_bounds), larger));
        }
        if !larger.run.complete || size(&larger) == size(&findings) {
            break;
        }
        // Half the expected time: a search that may just finish is worth starting.
        estimate = larger.run.seconds * growth / 2.0;
        (findings, bounds) = (larger, larger_bounds);
    }

    let model = describe.borrow_mut()(&[]);
    let limits = Limits {
        timeout: until(budget.max(started.elapsed() + share(budget, MIN_WALK_SHARE))),
        ..search.limits.clone()
    };
    let campaign = Campaign {
        simulator: model
            .schema()
            .simulator
            .as_deref()
            .expect("it has named the bound"),
        model: &model,
        job: search.job,
        walks: Walks::mixed(open.seed, DEFAULT_WALKS),
        selected: &[],
        fixed: Vec::new(),
        timeout: timeout.map(|timeout| timeout.saturating_sub(started.elapsed())),
    };
    let sample = match catch_mistake(|| campaign.run(&limits, search.observer)) {
        Ok(sample) => sample,
        Err(error) => {
            let findings = Findings::invalid(&model, search.job, &error);
            return Ok((model, findings));
        }
    };
    drop(model);
    let is_interrupted = sample.stop == Some(Stop::Interrupt);
    if is_postponed && sample.findings.is_empty() && !is_interrupted {
        (findings, bounds) = search_with(default, search.limits, true)?;
    }
    if is_interrupted {
        findings.stop = sample.stop;
    }
    findings.add(&sample);
    findings.run.seconds = started.elapsed().as_secs_f64();
    Ok((describe.borrow_mut()(&bounds), findings))
}

fn proof(findings: &Findings) -> Option<&Proof> {
    findings.assurance.as_ref()?.proof.as_ref()
}

/// Returns the number of states from which the growth of a check is estimated.
fn size(findings: &Findings) -> usize {
    proof(findings).map_or(findings.run.states, |proof| proof.local_states)
}

/// Returns the name, the default and the maximum of the model's open bound.
pub(super) fn open_bound(model: &Description<'_>) -> Option<(&'static str, u64, u64)> {
    let simulator = model.schema().simulator.as_deref()?;
    let scope = scope(model, simulator);
    let (name, max) = simulator.open_bound(&scope)?;
    Some((name, scope.bound(name)?, max))
}

/// Returns whether nothing should follow a search: it has a violation or an error, was interrupted, or is one of the
/// rounds with a growing state limit.
fn is_final(findings: &Findings, limits: &Limits) -> bool {
    let Some(assurance) = &findings.assurance else {
        return true;
    };
    let partial = assurance.partial_states.zip(limits.max_states);
    has_violation(findings)
        || matches!(findings.stop, Some(Stop::Interrupt | Stop::States))
        || partial.is_some_and(|(states, max)| states >= max)
}

/// Returns a fraction of a duration, which may be the maximum.
pub(crate) fn share(duration: Duration, fraction: f64) -> Duration {
    Duration::try_from_secs_f64(duration.as_secs_f64() * fraction).unwrap_or(duration)
}
