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
use concord_search::model::{Description, Verdict};
use concord_search::proof::{Attempt, Method, Proof};
use concord_search::restriction::Restriction;
use concord_search::simulator::Work;
use concord_search::time::{Deadline, Stopwatch, share};

use super::pacing::{Pacer, SHARE};
use super::{Change, Models, Plan};
use crate::engine::findings::{Finding, Findings};
use crate::engine::report::Strategy;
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
        let is_wanted = is_forced || model.options.method == Method::Auto && self.may_prove;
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
        if short.as_ref().is_some_and(is_final) {
            return self.search(None, models);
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
            if !matches!(attempt, Attempt::Proved(..)) || is_final(&findings) {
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

    /// Runs a search, and then one in memory under the first of the model's larger bounds that is due. Returns the second
    /// result if that completes or finds a violation, and otherwise the first.
    fn search(
        &self,
        pacer: Option<&Pacer<'_>>,
        models: &mut Models<'_, '_>,
    ) -> Result<Findings, SearchError> {
        let search = Search {
            pacer,
            ..self.search
        };
        let mut changes = self.changes.clone();
        let model = models.audited(&changes);
        let mut first = search.run_on(model, self.plan.backend)?;
        first.changes.clone_from(&changes);
        let deepening = model.deepening().into_iter().find(|deepening| {
            // A search that fails fast ends at a spurious counterexample, and so is not complete.
            let is_due = if deepening.is_refinement {
                first.run.stop.is_none() && first.properties.iter().any(|it| it.is_spurious)
            } else {
                first.run.complete
            };
            is_due && deepening.kinds.iter().any(|kind| first.run.has_taken(kind))
        });
        let Some(deepening) = deepening.filter(|_| self.plan.deepens && !first.has_violation())
        else {
            return Ok(first);
        };

        changes.push((deepening.bound, deepening.to));
        let limits = &self.up_to(deepening.max_states);
        let mut second = Search { limits, ..search }.run_in_memory(models.audited(&changes));
        second.changes = changes;
        second.run.seconds += first.run.seconds;
        second.run.peak_bytes = second.run.peak_bytes.max(first.run.peak_bytes);
        if second.run.complete || is_final(&second) {
            return Ok(second);
        }
        // The second search need not finish, so the first result stands with a restriction.
        first.run.seconds = second.run.seconds;
        first.run.peak_bytes = second.run.peak_bytes;
        let due = self.work.map_or(usize::MAX, |work| work.states);
        let has_all_states = second.run.stop == Some(Stop::States)
            && self.search.limits.state_limit() >= due.min(deepening.max_states);
        first.partial_search =
            (!has_all_states).then_some((second.run.stop, (deepening.bound, deepening.to)));
        if let Some(assurance) = &mut first.run.assurance {
            let states = second.run.states;
            assurance.partial_states = Some(states);
            assurance.restrictions.push(Restriction::PartialSearch {
                bound: deepening.bound,
                value: deepening.to,
                states,
            });
        }
        Ok(first)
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
        if is_final(findings) {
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

/// Returns whether a search has ended with a violation, an error or an interrupt, which no proof overrides.
fn is_final(findings: &Findings) -> bool {
    findings.has_violation() || findings.is_aborted()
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
