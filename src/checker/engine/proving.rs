//! Shares the time of a check between the model's [`Prover`] and the search.
//!
//! A short search comes first, because a shallow violation makes the attempt pointless. If the prover is undecided after
//! [`FIRST_SLICE`], the whole search begins, and pauses whenever the prover has had less than its share of the time that
//! this search will take. A proof witnesses nothing, so it counts only once the short search and random walks have
//! reached every `sometimes` property, premise, fault and action kind.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use concord_search::assurance::{Assurance, Comparison};
use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Clock, Limits, Notice, Observer, Progress, Stop};
use concord_search::model::{Description, Kind, Verdict};
use concord_search::progress::Estimate;
use concord_search::proof::{Attempt, Method, Proof, Prover};

use super::deepening::{self, Describe, RunSearch, has_violation};
use super::findings::{Finding, Findings};
use super::open_bound::share;
use super::report::Run;
use super::run::Search;
use super::simulation::witnesses;
use super::vacuity;

/// The [`Run::strategy`] of a proof.
pub(super) const PAIRS: &str = "pairs";
/// The time that the prover gets before the search, and the minimum time for finding witnesses.
const FIRST_SLICE: Duration = Duration::from_millis(300);
/// The prover's share of the time that the whole search will take.
const SHARE: f64 = 0.15;
/// The maximum ratio of the prover's time to the search's time so far, because the search may find a violation early.
const MAX_LEAD: f64 = 8.0;
/// The maximum number of states of the short search.
const SHORT_SEARCH: usize = 2_000;
/// The interval at which the limits are checked while the prover runs.
const POLL: Duration = Duration::from_millis(50);

/// Proves the model's properties if its method allows that, and otherwise [searches](deepening::search).
pub(super) fn search<'m>(
    search: &Search<'_>,
    describe: &mut Describe<'_, 'm>,
    run: &RunSearch<'_>,
    diagnosis: &mut Diagnosis,
) -> Result<(Description<'m>, Findings), SearchError> {
    let model = describe(&[]);
    let is_forced = model.options.method == Method::Pairs;
    let is_wanted = is_forced || model.options.method == Method::Auto && search.may_prove;
    let prover = (model.schema().prover.clone())
        .filter(|_| is_wanted && search.job.variant.is_none() && model.schema().mistake.is_none());
    let Some(prover) = prover else {
        if is_forced {
            let hint =
                "only correct variants of nodes have a pair invariant, so this run is a search";
            search.observer.notice(&Notice::Hint(hint.to_owned()));
        }
        drop(model);
        return deepening::search(search, describe, run, diagnosis);
    };
    let properties = model.properties.iter();
    let properties = properties.filter(|property| property.kind != Kind::Sometimes);
    let pacer = Pacer {
        prover: &*prover,
        properties: properties.map(|property| property.doc.name).collect(),
        limits: search.limits,
        clock: Clock::start(search.limits),
        is_forced,
        ends_early: model.options.fails_fast,
        has_violation: AtomicBool::new(false),
    };
    let short = (!is_forced).then(|| pacer.short_search(search, &model));
    drop(model);
    let mut search_rest = |pacer_of_search, describe: &mut Describe<'_, 'm>| {
        let limits = pacer.remaining_limits();
        let search = Search {
            pacer: pacer_of_search,
            ..search.within(&limits)
        };
        deepening::search(&search, describe, run, diagnosis)
    };

    if short.as_ref().is_some_and(is_final) {
        return search_rest(None, describe);
    }
    let mut attempt = pacer.advance(if is_forced {
        Duration::MAX
    } else {
        FIRST_SLICE
    });
    if !is_forced && !matches!(attempt, Attempt::Proved(..)) {
        let (model, findings) = search_rest(Some(&pacer), describe)?;
        attempt = pacer.status();
        if !matches!(attempt, Attempt::Proved(..)) || is_final(&findings) {
            return Ok((model, pacer.unproved(findings, pacer.reason(attempt))));
        }
    }
    let model = describe(&[]);
    let findings = match attempt {
        Attempt::Proved(proof, restrictions) => {
            let short = short.unwrap_or_else(|| pacer.short_search(search, &model));
            match pacer.witness(search, &model, short, proof, restrictions) {
                (findings, None) => findings,
                (findings, why) if is_forced => pacer.unproved(findings, why),
                (_, why) => {
                    drop(model);
                    let (model, findings) = search_rest(None, describe)?;
                    return Ok((model, pacer.unproved(findings, why)));
                }
            }
        }
        attempt => pacer.unproved(pacer.undecided(search, &model), pacer.reason(attempt)),
    };
    diagnosis.add(&model);
    Ok((model, findings))
}

/// Returns whether a search has ended with a violation, an error or an interrupt, which no proof overrides.
fn is_final(findings: &Findings) -> bool {
    has_violation(findings)
        || findings.assurance.is_none()
        || findings.stop == Some(Stop::Interrupt)
}

/// Grants time to a prover.
pub(super) struct Pacer<'a> {
    prover: &'a dyn Prover,
    properties: Vec<&'static str>,
    limits: &'a Limits,
    clock: Clock<'a>,
    is_forced: bool,
    /// Whether a violation ends the search, so that its size says nothing about its duration.
    ends_early: bool,
    has_violation: AtomicBool,
}

impl Pacer<'_> {
    fn status(&self) -> Attempt {
        (self.prover).advance(&self.properties, Duration::ZERO, self.limits)
    }

    /// Runs the prover until it is decided, has taken `total` time, or reaches a limit. Unless it is the only method,
    /// it leaves half of each limit to the search.
    fn advance(&self, total: Duration) -> Attempt {
        let timeout = self.limits.timeout.filter(|_| !self.is_forced);
        let total = timeout.map_or(total, |timeout| total.min(timeout / 2));
        let mut attempt = self.status();
        while let Attempt::Paused(spent) = attempt
            && spent < total
        {
            let is_short = match self.clock.stop_growing() {
                Some(Stop::Memory) => true,
                Some(_) => break,
                None => !self.is_forced && self.clock.memory().is_half_spent(),
            };
            if is_short {
                self.prover.abandon(&self.shortage("memory"));
            }
            attempt = (self.prover).advance(&self.properties, total.min(spent + POLL), self.limits);
        }
        attempt
    }

    /// Returns the reason why an attempt has no proof.
    fn reason(&self, attempt: Attempt) -> Option<String> {
        match attempt {
            Attempt::Paused(_) => Some(self.shortage("time")),
            Attempt::Proved(..) => None,
            Attempt::Failed(why) => Some(why),
        }
    }

    fn shortage(&self, resource: &str) -> String {
        if self.is_forced {
            format!("it needs more {resource}")
        } else {
            format!(
                "it needs more than its share of the {resource}; the method `pairs` gives it all"
            )
        }
    }

    fn remaining_limits(&self) -> Limits {
        Limits {
            timeout: (self.limits.timeout).map(|time| time.saturating_sub(self.clock.elapsed())),
            ..self.limits.clone()
        }
    }

    /// Includes the prover's time and memory in a report.
    fn account(&self, run: &mut Run) {
        run.seconds = self.clock.elapsed().as_secs_f64();
        run.states_per_second = (run.states as f64 / run.seconds.max(1e-6)) as u64;
        run.peak_bytes = run.peak_bytes.max(self.clock.memory().peak_bytes);
    }

    /// Adds the reason why there is no proof to the findings.
    fn unproved(&self, mut findings: Findings, why: Option<String>) -> Findings {
        self.account(&mut findings.run);
        if !has_violation(&findings)
            && let Some(assurance) = &mut findings.assurance
        {
            assurance.unproved = why;
        }
        findings
    }

    /// Returns the findings of a check that has searched nothing.
    fn undecided(&self, search: &Search<'_>, model: &Description<'_>) -> Findings {
        let actions = vec![0; model.compiled.kinds];
        let properties = model.properties.iter();
        Findings {
            run: Run {
                strategy: PAIRS.to_owned(),
                ..Run::counted(model, &search.job.origin(), 1, 0, &actions, 0.0)
            },
            stop: self.clock.stop(),
            notices: Vec::new(),
            assurance: Some(Assurance::new(model.options.hashing, Comparison::Exact)),
            properties: Vec::from_iter(properties.map(|it| Finding::new(*it, Verdict::Unknown))),
            sampled: None,
            simulated: Vec::new(),
        }
    }

    fn short_search(&self, search: &Search<'_>, model: &Description<'_>) -> Findings {
        let max_states = self.limits.max_states.unwrap_or(usize::MAX);
        let limits = Limits {
            max_states: Some(max_states.min(SHORT_SEARCH)),
            ..self.remaining_limits()
        };
        // The whole search repeats any notice.
        let search = Search {
            observer: &(),
            ..search.within(&limits)
        };
        search.run_in_memory(model)
    }

    /// Adds a proof to the findings of the short search, and random walks if that is incomplete. Returns the findings,
    /// and the witness that they lack.
    fn witness(
        &self,
        search: &Search<'_>,
        model: &Description<'_>,
        mut findings: Findings,
        proof: Proof,
        restrictions: Vec<String>,
    ) -> (Findings, Option<String>) {
        if is_final(&findings) {
            return (findings, None);
        }
        let assurance = findings.assurance.as_mut().expect("there is no error");
        assurance.proof = Some(proof);
        assurance.restrictions = vacuity::with_own_restrictions(model, restrictions);
        for finding in &mut findings.properties {
            if self.properties.contains(&finding.property.doc.name) {
                *finding = Finding::new(finding.property, Verdict::Holds);
            }
        }
        findings.run.strategy = PAIRS.to_owned();
        let mut missing = None;
        if !findings.run.complete {
            let limits = Limits {
                timeout: Some(share(self.clock.elapsed(), SHARE).max(FIRST_SLICE)),
                ..self.limits.clone()
            };
            let walk = || witnesses::find(model, &mut findings, &Clock::start(&limits));
            missing = match catch_mistake(walk) {
                Ok(missing) => missing.map(|what| format!("no random walk witnesses {what}")),
                Err(error) => return (Findings::invalid(model, search.job, &error), None),
            };
            findings.run.complete = missing.is_none();
            findings.stop = None;
        }
        self.account(&mut findings.run);
        (findings, missing)
    }
}

/// The observer of a search on its leading thread, which pauses the search for the prover, and ends it after a proof.
pub(super) struct Paced<'a> {
    pub(super) observer: &'a dyn Observer,
    pub(super) pacer: Option<&'a Pacer<'a>>,
    pub(super) clock: &'a Clock<'a>,
    /// The time for which the search has paused.
    pub(super) paused: Cell<Duration>,
}

impl Paced<'_> {
    /// Returns the progress without the pauses, which would make the search look endless.
    fn own(&self, progress: &Progress) -> Progress {
        Progress {
            elapsed: progress.elapsed.saturating_sub(self.paused.get()),
            ..*progress
        }
    }

    fn pace(&self, progress: &Progress) {
        let pacer = (self.pacer).filter(|pacer| !pacer.has_violation.load(Ordering::Relaxed));
        let Some(pacer) = pacer else {
            return;
        };
        let expanded = progress.states.saturating_sub(progress.queue).max(1);
        // A search whose queue multiplies its states in this way will do so for several more layers.
        let growth = (progress.states as f64 / expanded as f64).powi(3);
        let ratio = SHARE * if pacer.ends_early { 1.0 } else { growth };
        let started = Instant::now();
        if let Attempt::Proved(..) = pacer.advance(share(progress.elapsed, ratio.min(MAX_LEAD))) {
            self.clock.expire();
        }
        self.paused.update(|paused| paused + started.elapsed());
    }
}

impl Observer for Paced<'_> {
    fn progress(&self, progress: &Progress) {
        let progress = &self.own(progress);
        self.observer.progress(progress);
        self.pace(progress);
    }

    fn estimated(&self, progress: &Progress, estimate: &Estimate) {
        let progress = &self.own(progress);
        self.observer.estimated(progress, estimate);
        self.pace(progress);
    }

    fn notice(&self, notice: &Notice) {
        self.observer.notice(notice);
    }

    fn violated(&self, property: &str, steps: &[String]) {
        if let Some(pacer) = self.pacer {
            pacer.has_violation.store(true, Ordering::Relaxed);
        }
        self.observer.violated(property, steps);
    }
}
