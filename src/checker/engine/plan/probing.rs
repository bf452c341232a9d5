//! Runs the searches and the walks of a model's [`Probe`]. Their violations fail the check like any other.

use concord_search::error::SearchError;
use concord_search::limits::{Limits, Stop};
use concord_search::model::Verdict;
use concord_search::simulator::Probe;
use concord_search::time::Deadline;

use super::{Batch, Change, Execution, Walker};
use crate::engine::findings::Findings;
use crate::engine::run::Search;
use crate::engine::simulation::campaign::scope;

/// The workload up to which only the user's timeout limits the time of a probe. Two operations can be concurrent.
const MIN_WORKLOAD: u64 = 2;
/// The maximum number of states of a probe's search, unless the model's own search has had more.
const MAX_STATES: usize = 200_000;
/// The number of the model's own walks for each walk of the probe.
const WALK_RATIO: u64 = 4;
/// The share of the time that the model's own walks get if those of a probe follow.
const OWN_SHARE: f64 = 0.8;

/// The results of a probe so far.
#[derive(Default)]
pub(super) struct Probed {
    /// The workload of the largest search that has finished, or 0.
    workload: u64,
    /// The bound of the probe, if a search with it has not finished.
    pub(super) unfinished: Option<Change>,
    has_walked: bool,
    is_interrupted: bool,
}

impl<'a> Execution<'a, '_, '_> {
    /// Returns the model's probe, unless an interrupt has ended it.
    fn probe(&mut self) -> Option<Probe> {
        if self.probed.is_interrupted {
            return None;
        }
        let model = self.models.any();
        let simulator = model.schema().simulator.as_deref()?;
        let mut scope = scope(model, simulator);
        scope.fixed.clone_from(&self.plan.fixed);
        simulator.probe(&scope)
    }

    /// Searches with each workload up to that of the model's own search, so that a counterexample has few steps.
    pub(super) fn probe_by_search(
        &mut self,
        may_search: bool,
        deadline: Option<Deadline<'a>>,
    ) -> Result<(), SearchError> {
        let (Some(probe), Some(searched)) = (self.probe(), &self.searched) else {
            return Ok(());
        };
        // After a limit of the user, the check is inconclusive in any case.
        let may_pass = may_search && (searched.run.complete || self.is_cut_off);
        let max = searched.run.bounds[probe.workload].as_u64().unwrap_or(0);
        let limits = Limits {
            max_states: Some(MAX_STATES.max(searched.run.states)),
            ..self.optional_limits()
        };
        // All workers must take the same searches, so each question is put to all of them.
        let backend = self.plan.backend;
        if self.models.release(None, backend, !may_pass)? || !backend.any(probe.is_relevant)? {
            return Ok(());
        }
        for workload in self.probed.workload + 1..=max {
            let is_required = workload <= MIN_WORKLOAD;
            let search = Search {
                limits: &limits,
                observer: &(),
                deadline: if is_required {
                    self.deadline(None)
                } else {
                    deadline
                },
                ..self.plan.search
            };
            let findings = self.search_probe(&probe, workload, search);
            let is_due = is_required || self.work().is_some() || findings.run.states < MAX_STATES;
            if is_due && findings.run.stop.is_some_and(|stop| stop != Stop::States) {
                let part = format!("the search with 1 {}", probe.step);
                self.cut(findings.run.stop, &part);
            }
            self.probed.is_interrupted = findings.run.stop == Some(Stop::Interrupt);
            let is_final = findings.has_violation() || findings.error().is_some();
            let has_ended = is_final || !findings.run.complete;
            self.probed.unfinished = (!findings.run.complete).then_some((probe.bound, 1));
            if is_final {
                self.adopt(findings);
            }
            if self.models.release(None, backend, has_ended)? {
                break;
            }
            self.probed.workload = workload;
        }
        Ok(())
    }

    fn search_probe(&mut self, probe: &Probe, workload: u64, search: Search<'_>) -> Findings {
        let changes = vec![(probe.workload, workload), (probe.bound, 1)];
        let model = self.models.audited(&changes);
        // A smaller workload may not reach the goal of a liveness property that the user has added.
        let model = &model.with(|options| options.safety_only = true);
        Findings {
            changes,
            ..search.run_in_memory(model)
        }
    }

    /// Reports the violation or the error of a probe's search. Its workload may be too small for the other verdicts, for
    /// some actions and for the premises, so these remain those of the model's own search.
    fn adopt(&mut self, mut probed: Findings) {
        if let Some(own) = self.searched.as_mut().filter(|_| probed.error().is_none()) {
            let mut properties = std::mem::take(&mut own.properties);
            for finding in probed.properties {
                let name = finding.property.doc.name;
                match properties
                    .iter_mut()
                    .find(|it| it.property.doc.name == name)
                {
                    _ if finding.verdict != Verdict::Violated => {}
                    Some(known) => *known = finding,
                    None => properties.push(finding),
                }
            }
            probed.properties = properties;
            probed.run.actions.retain(|_, count| *count > 0);
            probed.run.omissions = std::mem::take(&mut own.run.omissions);
            probed.run.pending = std::mem::take(&mut own.run.pending);
        }
        self.accept(probed);
    }

    /// Returns the end of the model's own walks, which leaves time for those of its probe.
    pub(super) fn before_probe(&mut self, end: Option<Deadline<'a>>) -> Option<Deadline<'a>> {
        // Without a search, only the walks show whether the probe is relevant.
        let is_due = self
            .probe()
            .is_some_and(|it| it.is_relevant || self.searched.is_none());
        end.map(|end| if is_due { end.part(OWN_SHARE) } else { end })
    }

    /// Takes the walks of the probe, if the model's own have found nothing.
    pub(super) fn probe_by_walks(&mut self, mut batch: Batch<'_>) {
        let probe = self.probe().filter(|probe| probe.is_relevant);
        let passed = self.walked.as_ref().filter(|it| !it.is_final());
        let (Some(probe), Some(sampled)) = (probe, passed.and_then(|it| it.run.sampled.as_ref()))
        else {
            return;
        };
        batch.search.observer = &();
        batch.walks = batch.walks.keep_going(false);
        batch.walks.count = sampled.walks.div_ceil(WALK_RATIO);
        let mut findings = self.take_walks(batch, Walker::Live(Some((probe.bound, 1))), &[]);
        self.probed.is_interrupted = findings.run.stop == Some(Stop::Interrupt);
        self.probed.has_walked |= findings.walks() > 0;
        if findings.has_violation() || findings.error().is_some() {
            if let Some(own) = &mut self.walked {
                findings.take_audits(own);
            }
            self.walked = Some(findings);
        } else if findings.run.stop == Some(Stop::Time) {
            // A simulation may take fewer of these walks, as it may of its own.
            if self.searched.is_some() || findings.walks() == 0 {
                let part = format!("the random walks with {}s", probe.step);
                self.cut(findings.run.stop, &part);
            }
        }
    }

    /// Moves the results of the probe into the findings of the check.
    pub(super) fn report_probe(&mut self, findings: &mut Findings) {
        let probed = std::mem::take(&mut self.probed);
        findings.unfinished.extend(probed.unfinished);
        let Some(probe) = self.probe().filter(|_| !findings.has_violation()) else {
            return;
        };
        if probed.is_interrupted {
            findings.run.stop = Some(Stop::Interrupt);
        }
        let assurance = findings.run.assurance.as_mut();
        if let Some(assurance) = assurance.filter(|_| probed.workload > 0) {
            let is_partial = findings.run.bounds[probe.workload] != probed.workload;
            let remaining =
                (probe.remaining)(is_partial.then_some((probe.workload, probed.workload)));
            assurance.restrictions.retain(|it| it != probe.restriction);
            assurance.restrictions.push(remaining);
        }
        if let Some(sampled) = findings.run.sampled.as_mut().filter(|_| probed.has_walked) {
            sampled.restrictions.retain(|it| it != probe.restriction);
        }
    }
}

impl Findings {
    /// Returns why a model without liveness properties is invalid, or how its own code has failed.
    pub(crate) fn failure(&self) -> Option<&str> {
        let mut reasons = self.properties.iter().filter_map(|it| it.why.as_deref());
        self.error().or_else(|| reasons.next())
    }
}
