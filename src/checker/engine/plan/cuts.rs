//! Records the parts of a check's default extent that a limit has cut short.

use concord_search::limits::Stop;
use concord_search::readable::counted;
use concord_search::simulator::Work;

use super::stages::Pace;
use super::{Batch, Change, DEFAULT_WALKS, Execution};
use crate::engine::findings::Findings;

impl Execution<'_, '_, '_> {
    /// Records that a limit has ended a part of the check. Without a `stop`, it was the maximum depth, if there is one.
    pub(super) fn cut(&mut self, stop: Option<Stop>, part: &str) {
        let plan = self.plan;
        let has_timeout = plan.search.limits.timeout.is_some();
        let limit = match stop {
            _ if self.pace == Pace::Spare => return,
            Some(Stop::Time) => "the timeout",
            // Without a limit of the user, it is that of a round, and the timeout has left no time for another.
            Some(Stop::States) if has_timeout && plan.max_states.is_none() => "the timeout",
            Some(Stop::States) => "the state limit",
            Some(Stop::Memory) => "the memory limit",
            None if plan.search.max_depth.is_some() => "the depth limit",
            _ => return,
        };
        self.cuts.push(format!("{limit} ended {part}"));
    }

    /// Records that a limit has ended the second search of a decision.
    pub(super) fn cut_partial_search(&mut self, findings: &Findings) {
        if let Some((stop, (name, value))) = findings.partial_search {
            self.cut(stop, &format!("the search with {name}={value}"));
        }
    }

    /// Records a search with a larger open bound that has ended after these states, unless that is all the work that
    /// was `due` for it.
    pub(super) fn cut_larger_search(
        &mut self,
        stop: Option<Stop>,
        (name, value): Change,
        states: usize,
        due: Option<Work>,
    ) {
        // The count of a search that has stopped at a limit on states need not equal that limit.
        let states = match stop {
            Some(Stop::States) => self.plan.max_states.unwrap_or(usize::MAX),
            _ => states,
        };
        if due.is_some_and(|work| states < work.states) {
            self.cut(stop, &format!("the search with {name}={value}"));
        }
    }

    /// Records walks that the timeout or the memory has ended before the default extent.
    pub(super) fn cut_walks(&mut self, walked: &Findings, batch: Batch<'_>) {
        let walks = batch.walks;
        if !matches!(walked.run.stop, Some(Stop::Time | Stop::Memory)) || walks.is_sample {
            return;
        }
        let model = self.models.any();
        let min_steps = if self.plan.needs_all_walks {
            u64::MAX
        } else if self.searched.is_some() {
            batch.max_steps.unwrap_or(0)
        } else {
            // A simulation with the default number of walks needs only as many steps as the walks of a check take.
            let simulator = model.schema().simulator.as_ref();
            let simulator = simulator.filter(|_| walks.count == DEFAULT_WALKS);
            simulator.map_or(u64::MAX, |it| it.work().walk_steps)
        };
        if walked.run.transitions < min_steps {
            let taken = counted(walked.walks() as usize, "walk");
            self.cut(walked.run.stop, &format!("the random walks after {taken}"));
        }
    }
}

impl Findings {
    /// Adds the cuts of a check, unless a violation, an error or the end of its main search has decided it.
    pub(super) fn add_cuts(&mut self, cuts: Vec<String>) {
        let is_unfinished_search = self.run.assurance.is_some() && !self.run.complete;
        if !self.is_aborted() && !self.has_violation() && !is_unfinished_search {
            self.run.cuts = cuts;
        }
    }
}
