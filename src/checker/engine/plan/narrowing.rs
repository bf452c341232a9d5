//! Replaces a search of nodes that exceeds the default extent by searches with ever more preemptions.
//!
//! Most bugs need only a few departures from a default order, as Musuvathi and Qadeer show in "Iterative Context
//! Bounding for Systematic Testing of Multithreaded Programs", 2007. The user has not chosen the bound, so walks follow,
//! and a pass is only *sampled*.

use concord_search::error::SearchError;
use concord_search::limits::Stop;
use concord_search::model::{Description, PREEMPTIONS, Verdict};
use concord_search::proof::Method;
use concord_search::simulator::Work;
use concord_search::time::Deadline;

use super::stages::Pace;
use super::{Execution, Plan};
use crate::engine::backend::Backend;
use crate::engine::findings::Findings;

/// The maximum number of states of the full search, and that of the searches with preemptions together.
pub(super) const MAX_STATES: usize = Work::IN_PROCESS.states;

impl Plan<'_> {
    /// Returns whether the check may bound the preemptions. A user who sizes the search, or chooses it, gets that search.
    pub(super) fn may_narrow(&self, model: &Description<'_>) -> bool {
        let schema = model.schema();
        let is_sized = self
            .max_states
            .or(self.search.max_depth)
            .or(schema.depth)
            .is_some();
        schema
            .simulator
            .as_ref()
            .is_some_and(|it| it.has_default_order())
            && !schema.bounds.contains_key(PREEMPTIONS)
            && !is_sized
            && matches!(self.backend, Backend::Memory)
            && model.options.method == Method::Auto
    }
}

impl<'a> Execution<'a, '_, '_> {
    /// Runs [`Task::Narrow`](super::Task::Narrow). In spare time, it goes on from the last bound.
    pub(super) fn narrow(&mut self, deadline: Option<Deadline<'a>>) -> Result<(), SearchError> {
        let is_spare = self.pace == Pace::Spare;
        let first = match self.preemptions {
            Some(last) if is_spare => last + 1,
            None if self.has_used_extent() => 0,
            _ => return Ok(()),
        };
        let limits = self.optional_limits();
        let mut states = MAX_STATES;
        for preemptions in first..=u8::MAX.into() {
            let change = (PREEMPTIONS, preemptions);
            let work = (!is_spare).then_some(Work {
                states,
                ..Work::IN_PROCESS
            });
            let mut findings = self.decide(Some(change), &limits, deadline, work)?;
            let is_final = findings.is_final();
            if !is_final && !findings.run.complete {
                self.unsearched = Some(change);
                self.report_shortage(findings.run.stop, change);
                if findings.run.stop != Some(Stop::States) {
                    self.cut(
                        findings.run.stop,
                        &format!("the search with {PREEMPTIONS}={preemptions}"),
                    );
                }
                break;
            }
            self.cut_partial_search(&findings);
            let spent = findings.run.states + findings.run.partial_states().unwrap_or(0);
            states = states.saturating_sub(spent);
            if let Some(earlier) = self.searched.as_ref().filter(|_| !is_final) {
                findings.keep_witnesses(earlier);
            }
            self.is_cut_off = false;
            self.preemptions = Some(preemptions);
            self.unsearched = Some((PREEMPTIONS, preemptions + 1));
            self.accept(findings);
            if is_final || states == 0 && !is_spare {
                break;
            }
        }
        Ok(())
    }
}

impl Findings {
    /// Takes over the witnesses, the premises and the faults that another search of the model has reached.
    pub(super) fn keep_witnesses(&mut self, other: &Findings) {
        let reached = (other.properties.iter()).filter(|it| it.verdict == Verdict::Reached);
        let reached = Vec::from_iter(reached.map(|it| it.property.doc.name));
        for finding in &mut self.properties {
            if reached.contains(&finding.property.doc.name) {
                finding.verdict = Verdict::Reached;
            }
        }
        let is_shared = |omission: &_| other.run.omissions.contains(omission);
        (self.run.omissions).retain(|it| is_shared(it) || other.run.pending.contains(&it.name));
    }
}
