//! Decides the properties of a model under one value of its open bound, by a proof or by a search.
//!
//! A short search comes first, because a shallow violation makes a proof pointless. If the prover is undecided after
//! [`FIRST_SLICE`], the whole search begins, and [shares its time](super::pacing). A proof witnesses nothing, so it counts
//! only once the short search and random walks have reached every `sometimes` property, premise, fault and action kind.

use std::time::Duration;

use concord_search::assurance::Comparison;
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Clock, Limits, Notice, Stop};
use concord_search::model::{Deepening, Description, Verdict};
use concord_search::proof::{Attempt, Method, Proof};
use concord_search::restriction::Restriction;
use concord_search::simulator::Work;
use concord_search::time::{Deadline, Stopwatch, share};

use super::pacing::{Pacer, SHARE};
use super::{Change, Models, Plan};
use crate::engine::backend::Backend;
use crate::engine::findings::{Finding, Findings};
use crate::engine::report::{Run, Strategy};
use crate::engine::run::Search;
use crate::engine::simulation::witnesses;
use crate::engine::vacuity;

/// The time that the prover gets before the search, and the minimum time for finding witnesses.
const FIRST_SLICE: Duration = Duration::from_millis(300);
/// The maximum number of states of the short search.
const SHORT_SEARCH: usize = 2_000;
/// The maximum number of walks for finding witnesses, that does not depend on the time.
const WITNESS_WALKS: u64 = 200;

/// The settings for deciding the properties under one value of the open bound.
pub(super) struct Decision<'a> {
    pub(super) plan: &'a Plan<'a>,
    pub(super) search: Search<'a>,
    pub(super) backend: &'a Backend,
    pub(super) stopwatch: &'a dyn Stopwatch,
    /// The bounds that differ from the model's own.
    pub(super) changes: Vec<Change>,
    /// Whether the automatic method may try a proof. The method `pairs` ignores it.
    pub(super) may_prove: bool,
    /// The remaining work, if that limits the decision instead of the time. The prover then runs before the search.
    pub(super) work: Option<Work>,
}

impl Decision<'_> {
    pub(super) fn run(&self, models: &mut Models<'_, '_>) -> Result<Findings, SearchError> {
        let model = models.audited(&self.changes);
        let is_forced = model.options.method == Method::Pairs;
        let may_prove = self.may_prove && model.schema().depth.is_none();
        let is_wanted = is_forced || model.options.method == Method::Auto && may_prove;
        // A variant needs a counterexample and a mistake in the model needs an error, and only a search yields these.
        let is_provable = self.search.job.variant.is_none() && model.schema().mistake.is_none();
        let prover = model.schema().prover.clone();
        if let Some(prover) = prover.filter(|_| is_wanted && is_provable) {
            return self.prove(
                &Pacer::new(&*prover, model, &self.search, self.work),
                models,
            );
        }
        if is_forced {
            let hint =
                "a pair invariant needs a `Node` without a seeded bug, so this run is a search";
            self.search.observer.notice(&Notice::Hint(hint.to_owned()));
        }
        self.search(None, models)
    }

    fn prove(
        &self,
        pacer: &Pacer<'_>,
        models: &mut Models<'_, '_>,
    ) -> Result<Findings, SearchError> {
        let changes = self.changes.as_slice();
        let short = (!pacer.is_forced).then(|| self.short_search(models.with(changes)));
        // The short search reports nothing to the observer, so the whole search has to find that result again.
        if short.as_ref().is_some_and(Findings::is_final) {
            let whole = self.search(None, models)?;
            // A limit can end the whole search before it gets that far.
            return Ok(match short {
                Some(mut short) if !whole.is_final() && short.has_violation() => {
                    short.changes = changes.to_vec();
                    short
                }
                _ => whole,
            });
        }
        let mut attempt = pacer.advance(if pacer.is_forced || self.work.is_some() {
            Duration::MAX
        } else {
            FIRST_SLICE
        });
        if !pacer.is_forced && !matches!(attempt, Attempt::Proved(..)) {
            let findings = self.search(Some(pacer), models)?;
            // The prover has advanced during the search. If it has succeeded, it has ended the search early.
            attempt = pacer.status();
            if !matches!(attempt, Attempt::Proved(..)) || findings.is_final() {
                return Ok(unproved(pacer, findings, pacer.reason(attempt)));
            }
        }
        let model = models.audited(changes);
        let (mut findings, why) = match attempt {
            Attempt::Proved(proof, restrictions) => {
                let mut findings = short.unwrap_or_else(|| self.short_search(model));
                let missing = self.witness(pacer, model, &mut findings, proof, restrictions);
                (findings, missing)
            }
            attempt => (self.undecided(pacer, model), pacer.reason(attempt)),
        };
        findings.changes = changes.to_vec();
        // A proof that lacks a witness may be vacuous, so a search decides instead.
        if why.is_some() && !pacer.is_forced {
            findings = self.search(None, models)?;
        }
        Ok(unproved(pacer, findings, why))
    }

    /// Runs a search, and then one in memory for each of the model's larger bounds that is due. Returns the result of the
    /// last one that completes or finds a violation.
    fn search(
        &self,
        pacer: Option<&Pacer<'_>>,
        models: &mut Models<'_, '_>,
    ) -> Result<Findings, SearchError> {
        let search = Search {
            pacer,
            ..self.search
        };
        let model = models.audited(&self.changes);
        let mut accepted = search.run(model, self.backend)?;
        accepted.changes.clone_from(&self.changes);
        let mut partial = Vec::new();
        for deepening in model.deepening() {
            let is_due = self.plan.deepens && is_due(&deepening, &accepted);
            let mut changes = accepted.changes.clone();
            changes.extend(is_due.then_some((deepening.bound, deepening.to)));
            // Every worker must take part, even one for which this search is not due.
            models.release(Some(&changes), self.backend, false)?;
            if !is_due {
                continue;
            }
            let limits = &self.up_to(deepening.max_states);
            let mut deeper = Search { limits, ..search }.run_in_memory(models.audited(&changes));
            deeper.changes = changes;
            accepted.run.seconds += deeper.run.seconds;
            accepted.run.peak_bytes = accepted.run.peak_bytes.max(deeper.run.peak_bytes);
            if deeper.run.complete || deeper.is_final() {
                deeper.run.seconds = accepted.run.seconds;
                deeper.run.peak_bytes = accepted.run.peak_bytes;
                accepted = deeper;
            } else {
                partial.push((deepening, deeper.run));
            }
        }
        for (deepening, run) in partial {
            self.add_partial(&mut accepted, &deepening, &run);
        }
        Ok(accepted)
    }

    /// Records a search under a larger bound that has not finished.
    fn add_partial(&self, findings: &mut Findings, deepening: &Deepening, partial: &Run) {
        let change = (deepening.bound, deepening.to);
        findings.unfinished.push(change);
        let due = self.work.map_or(usize::MAX, |work| work.states);
        let has_all_states = partial.stop == Some(Stop::States)
            && self.search.limits.state_limit() >= due.min(deepening.max_states);
        if !has_all_states {
            findings.partial_search = Some((partial.stop, change));
        }
        if let Some(assurance) = &mut findings.run.assurance {
            assurance.partial_states = assurance.partial_states.max(Some(partial.states));
            assurance.restrictions.push(Restriction::PartialSearch {
                bound: deepening.bound,
                value: deepening.to,
                states: partial.states,
            });
        }
    }

    /// Returns the limits with at most this number of states.
    fn up_to(&self, states: usize) -> Limits {
        Limits {
            max_states: Some(self.search.limits.state_limit().min(states)),
            ..self.search.limits.clone()
        }
    }

    fn short_search(&self, model: &Description<'_>) -> Findings {
        // The whole search repeats any notice.
        let search = Search {
            limits: &self.up_to(SHORT_SEARCH),
            observer: &(),
            ..self.search
        };
        search.run_in_memory(model)
    }

    /// Returns the findings of a check that has searched nothing.
    fn undecided(&self, pacer: &Pacer<'_>, model: &Description<'_>) -> Findings {
        let mut findings = Findings::unknown(model, self.search.job, &model.properties);
        findings.run.strategy = Strategy::Pairs;
        findings.run.stop = pacer.clock.stop();
        findings.run.assurance = Some(model.options.hashing.assurance(Comparison::None));
        findings
    }

    /// Adds a proof to the findings of the short search. If that search is incomplete, random walks look for the
    /// remaining witnesses. Returns the reason why the proof does not count, if one is still missing.
    fn witness(
        &self,
        pacer: &Pacer<'_>,
        model: &Description<'_>,
        findings: &mut Findings,
        proof: Proof,
        restrictions: Vec<Restriction>,
    ) -> Option<String> {
        if findings.is_final() {
            return None;
        }
        let assurance = findings.run.assurance.as_mut().expect("there is no error");
        assurance.proof = Some(proof);
        if let Some(prover) = &model.schema().prover {
            findings.activity = prover.activity();
        }
        assurance.restrictions = vacuity::with_own_restrictions(model, restrictions);
        for finding in &mut findings.properties {
            if pacer.properties.contains(&finding.property.doc.name) {
                *finding = Finding::new(finding.property, Verdict::Holds).by(Strategy::Pairs);
            }
        }
        findings.run.strategy = Strategy::Pairs;
        // Walks cannot reach anything that a complete search has not.
        if findings.run.complete {
            return None;
        }
        findings.has_partial_counts = true;
        let deadline = Deadline {
            stopwatch: self.stopwatch,
            time: self.stopwatch.elapsed() + share(pacer.clock.elapsed(), SHARE).max(FIRST_SLICE),
        };
        let mut find = |max_walks, deadline| {
            let clock = Clock::until(self.search.limits, deadline);
            witnesses::find(model, findings, self.plan.walks.seed, max_walks, &clock)
        };
        let missing = catch_mistake(|| {
            if self.work.is_some() {
                return find(WITNESS_WALKS, None);
            }
            find(u64::MAX, Some(deadline))?;
            // A slow machine must not cost a check its proof.
            find(WITNESS_WALKS, None)
        });
        match missing {
            Ok(missing) => {
                findings.run.complete = missing.is_none();
                // The state limit of the short search does not restrict the proof.
                findings.run.stop = None;
                missing.map(|what| format!("no random walk witnesses {what}"))
            }
            Err(error) => {
                *findings = Findings::invalid(model, self.search.job, &error);
                None
            }
        }
    }
}

/// Returns whether the search under a larger bound follows these findings.
fn is_due(deepening: &Deepening, findings: &Findings) -> bool {
    let run = &findings.run;
    let is_spurious = findings.properties.iter().any(|it| it.is_spurious);
    // A search that fails fast ends at a spurious counterexample, and so is not complete.
    let follows = if deepening.is_refinement {
        run.stop.is_none() && is_spurious
    } else {
        run.complete
    };
    follows && !findings.is_final() && deepening.kinds.iter().any(|kind| run.has_taken(kind))
}

/// Adds the prover's effort to the findings, and the reason if there is no proof.
fn unproved(pacer: &Pacer<'_>, mut findings: Findings, why: Option<String>) -> Findings {
    pacer.account(&mut findings.run);
    if !findings.has_violation()
        && let Some(assurance) = &mut findings.run.assurance
    {
        assurance.unproved = why;
    }
    findings
}
