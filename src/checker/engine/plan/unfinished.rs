//! Samples the executions that the default extent cannot search.
//!
//! A further fault multiplies the states, so a search that has found a bug may no longer get that far. The verdict must
//! not improve for that reason. Walks therefore replace each search that is given up, and a pass is only *sampled*.

use concord_search::limits::Limits;
use concord_search::model::PREEMPTIONS;
use concord_search::time::Deadline;

use super::stages::needs_state_walks;
use super::{Batch, Change, DEFAULT_WALKS, Execution, Walker, narrowing};
use crate::engine::findings::Findings;
use crate::engine::simulation::{DEFAULT_DEPTH, Walks};

impl<'a> Execution<'a, '_, '_> {
    /// Returns the larger bounds under which a search has not finished.
    fn unfinished(&self, searched: &Findings) -> Vec<Change> {
        let own = self.unsearched.into_iter().chain(self.probed.unfinished);
        own.chain(searched.unfinished.iter().copied()).collect()
    }

    /// Runs [`Task::SampleUnfinished`](super::Task::SampleUnfinished). The walks take a step for each state of the largest
    /// search, so that they cost about as much.
    pub(super) fn sample_unfinished(&mut self, deadline: Option<Deadline<'a>>) {
        let Some(searched) = &self.searched else {
            return;
        };
        let unfinished = self.unfinished(searched);
        // After a cut, the check is inconclusive in any case.
        if unfinished.is_empty() || self.has_sampled_unfinished || !self.cuts.is_empty() {
            return;
        }
        self.has_sampled_unfinished = true;
        if self.plan.backend.is_distributed() {
            let bounds = text(&unfinished);
            let cut = format!("several workers take no walks in place of the search with {bounds}");
            self.cuts.push(cut);
            return;
        }
        let states = searched.run.partial_states().unwrap_or(0);
        let given_up = self.preemptions.map_or(0, |_| narrowing::MAX_STATES);
        let steps = states.max(searched.run.states).max(given_up) as u64;
        let mut changes = [&searched.changes[..], &unfinished].concat();
        changes.retain(|(name, _)| *name != PREEMPTIONS);
        let model = self.models.any();
        let work = model.schema().live_simulator().map(|it| it.work());
        // A check without a bound on its workload has a stage of live walks, which the user may have turned off.
        if let Some(work) = work.filter(|_| self.plan.work.is_none() && self.walked.is_none()) {
            let batch = Batch {
                walks: Walks::mixed(self.plan.walks.seed, DEFAULT_WALKS),
                max_steps: Some(steps.min(work.walk_steps)),
                ..self.batch(deadline)
            };
            self.walk(batch, Walker::Live(None));
            self.probe_by_walks(batch);
        }
        if needs_state_walks(self.models.any())
            && !self.walked.as_ref().is_some_and(Findings::is_final)
        {
            self.sample_states(steps, changes, deadline);
        }
    }

    /// Checks the properties that live replicas cannot, by walks through the states under the larger bounds.
    fn sample_states(&mut self, steps: u64, changes: Vec<Change>, deadline: Option<Deadline<'a>>) {
        let limits = Limits {
            max_states: None,
            ..self.plan.search.limits.clone()
        };
        let mut batch = self.batch(deadline);
        batch.search.limits = &limits;
        // The audit of the searches follows, and covers these steps too.
        batch.search.defers_audit = true;
        batch.walks.count = steps.div_ceil(DEFAULT_DEPTH as u64);
        batch.walks.is_sample = true;
        self.models.audited(&changes);
        let mut walked = self.take_walks(batch, Walker::States, &changes);
        walked.run.deferred = None;
        if walked.is_final() {
            // Its paths belong to the model with the larger bounds.
            self.accept(Findings { changes, ..walked });
        } else if let Some(stop) = walked.run.stop {
            self.cut(Some(stop), "the random walks");
        } else if let Some(searched) = &mut self.searched {
            // The search has decided the premises.
            walked.run.omissions.clear();
            searched.merge(walked);
        }
    }

    /// Records the searches that walks have replaced.
    pub(super) fn report_unfinished(&self, findings: &mut Findings) {
        let unfinished = self.unfinished(findings);
        let has_walks = findings.run.sampled.as_ref().is_some_and(|it| it.walks > 0);
        let is_replaced = has_walks || self.preemptions.is_some();
        if is_replaced && findings.run.complete && !findings.is_final() && !unfinished.is_empty() {
            findings.run.unfinished_search = Some(text(&unfinished));
        }
    }
}

fn text(bounds: &[Change]) -> String {
    let bounds = bounds.iter().map(|(name, value)| format!("{name}={value}"));
    Vec::from_iter(bounds).join(" ")
}
