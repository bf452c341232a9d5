//! Records the parts of a check that a limit has cut short, and keeps a strict check from passing without them.
//!
//! Only a part of the default extent counts. A check that is not strict has the same cuts, and merely reports them.

use concord_search::limits::Stop;
use concord_search::model::{Description, Kind, PropertyInfo, Verdict};
use concord_search::readable::counted;
use concord_search::simulator::Work;

use super::stages::Pace;
use super::{Change, DEFAULT_WALKS, Execution};
use crate::engine::findings::{Finding, Findings};
use crate::engine::report::Strategy;

/// The name of the pseudo-property that keeps a strict check with a cut from passing.
const FULL_EXTENT: &str = "full_extent";

impl Execution<'_, '_, '_> {
    /// Records that a limit has ended a part of the check. Without a `stop`, it was the maximum depth, if there is one.
    pub(super) fn cut(&mut self, stop: Option<Stop>, part: &str) {
        let plan = self.plan;
        let limit = match stop {
            _ if self.pace == Pace::Spare => return,
            Some(Stop::Time) if plan.shares_timeout && plan.has_timeout && self.is_timed() => {
                "its share of the timeout"
            }
            // The default time is the default extent of a check that is not strict.
            Some(Stop::Time) if plan.has_timeout || self.pace == Pace::Work => "the timeout",
            // Without a limit of the user, it is that of a round, and the timeout has left no time for another.
            Some(Stop::States) if plan.has_timeout && plan.max_states.is_none() => "the timeout",
            Some(Stop::States) => "the state limit",
            Some(Stop::Memory) => "the memory limit",
            None if plan.search.max_depth.is_some() => "the depth limit",
            _ => return,
        };
        self.cuts.push(format!("{limit} ended {part}"));
    }

    /// Returns whether the current stage ends with its part of the budget, and not only with the timeout.
    fn is_timed(&self) -> bool {
        self.pace == Pace::Time && self.plan.work.is_some()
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

    /// Records walks that the timeout has ended before the default extent.
    pub(super) fn cut_walks(&mut self, walked: &Findings) {
        let walks = self.plan.walks;
        if walked.stop != Some(Stop::Time) || walks.is_sample {
            return;
        }
        let model = self.models.any();
        let min_steps = if self.plan.needs_all_walks {
            u64::MAX
        } else if self.searched.is_some() {
            // `Convergence` warns about the walks that its user has counted.
            self.plan.work.map_or(0, |work| work.walk_steps)
        } else if model.options.denies_warnings {
            let simulator = model.schema().simulator.as_ref();
            let simulator = simulator.filter(|_| walks.count == DEFAULT_WALKS);
            simulator.map_or(u64::MAX, |it| it.work().walk_steps)
        } else {
            // The report of a simulation says what has ended it.
            0
        };
        if walked.run.transitions < min_steps {
            let taken = counted(walked.walks() as usize, "walk");
            self.cut(walked.stop, &format!("the random walks after {taken}"));
        }
    }
}

impl Findings {
    /// Adds the cuts of a check that has no other reason to fail.
    pub(super) fn add_cuts(&mut self, model: &Description<'_>, cuts: Vec<String>) {
        if cuts.is_empty() || self.is_aborted() || self.has_violation() || !self.run.is_correct() {
            return;
        }
        let property = PropertyInfo::new(FULL_EXTENT, Kind::Always);
        let finding = match &mut self.assurance {
            Some(_) if !self.run.complete => return,
            Some(assurance) => {
                assurance.cuts = cuts;
                Finding::new(property, Verdict::Unknown)
            }
            // A simulation is inconclusive at best, so only a violation shows that it has failed.
            None => Finding::new(property, Verdict::Violated)
                .by(Strategy::Simulation)
                .because(cuts.join("; ")),
        };
        if model.options.denies_warnings {
            self.properties.push(finding);
        }
    }
}
