//! Checks the [properties](crate::properties::table) of a scenario on a live cluster.

use std::sync::Arc;
use std::time::Duration;

use concord_search::invalid::abort_check;
use concord_search::model::Kind;
use concord_search::readable::counted;
use concord_search::simulator::run::Script;
use concord_trace::abridged;

use super::execution::{Cluster, MAX_TIME};
use super::{Workload, fast_forward};
use crate::consistency::{Consistency, Level};
use crate::executor::Evaluation;
use crate::json::{Json, stable_hash};
use crate::operations::Operations;
use crate::properties::table::{
    self, EXPECTED_VALUE, HistoryCheck, Observation, Premise, Property, QUIESCES,
};
use crate::sightings::Sightings;
use crate::step::Failure;

/// The maximum number of states that the check of one walk's history may search.
const MAX_HISTORY_STATES: usize = 200_000;

impl Cluster {
    /// Returns whether a property is checked, and not yet decided.
    fn is_open(&self, property: &Property) -> bool {
        let name = property.name();
        self.properties.contains(&name)
            && !self.log.violates(name)
            && !self.log.reached.contains(&name)
    }

    /// Returns whether a safety property reads the views, so that no read may be skipped.
    pub(super) fn reads_every_view(&self) -> bool {
        let reads = |property: &Property| matches!(property, Property::Predicate(it) if !it.kind.is_liveness() && self.properties.contains(&it.name));
        !self.plan.has_view || self.plan.properties.iter().any(reads)
    }

    /// Records that a handler has failed, which ends the execution.
    pub(super) fn fail(&mut self, node: u8, failure: &Failure) {
        let (Failure::Error(origin) | Failure::Assertion(origin)) = failure;
        let (property, text) = table::failure(node, failure);
        self.log.fail(property, &abridged(origin), text);
        self.log.has_ended = true;
    }

    /// Evaluates the selected invariants and `sometimes` properties.
    fn check_safety(&mut self, is_selected: fn(&Property) -> bool) {
        let plan = Arc::clone(&self.plan);
        for property in &plan.properties {
            if property.kind().is_liveness() || !is_selected(property) || !self.is_open(property) {
                continue;
            }
            match (property.kind(), property.violation(self)) {
                (Kind::Sometimes, None) => self.log.reached.push(property.name()),
                (Kind::Always, Some(why)) => {
                    // The findings of a predicate are grouped by the user's explanation.
                    let origin = if let Property::Predicate(_) = property {
                        &why
                    } else {
                        ""
                    };
                    let text = property.explanation(self, &why);
                    self.log.fail(property.name(), origin, text);
                }
                _ => {}
            }
        }
    }

    /// Checks the properties of the views, after one has changed.
    pub(super) fn check_views(&mut self) {
        if !self.log.has_ended {
            self.log.states.push(stable_hash(&self.views()));
            self.check_safety(
                |property| matches!(property, Property::Predicate(it) if !it.reads_calls),
            );
        }
    }

    /// Checks the properties of the calls and replies. An inconsistency never ends, so only the final check seeks one.
    pub(super) fn check_calls(&mut self, is_final: bool) {
        if !self.log.has_ended {
            self.check_safety(Property::reads_calls);
        }
        let records = self.operations.len();
        if is_final && std::mem::replace(&mut self.checked_records, records) != records {
            self.unchecked_levels.take();
            self.check_safety(|property| matches!(property, Property::Consistent(_)));
            let levels = self.unchecked_levels.take().into_iter();
            self.log.undecided.extend(levels.map(Level::name));
        }
        if is_final {
            self.check_premises(Premise::is_lasting);
        }
    }

    /// Records the selected premises that hold.
    pub(super) fn check_premises(&mut self, is_selected: fn(&Premise) -> bool) {
        for required in &self.plan.premises {
            let message = required.omission.message.as_str();
            if is_selected(&required.premise)
                && required.applies(&self.properties)
                && !self.log.reached.contains(&message)
                && required.premise.holds(self)
            {
                self.log.reached.push(message);
            }
        }
    }

    /// Returns each liveness property that does not hold now, with the reason. Those that are cheap to check come first.
    pub(super) fn unmet_goals(&self) -> impl Iterator<Item = (&Property, String)> {
        let all = self.plan.properties.iter();
        let is_costly =
            |it: &&Property| matches!(it, Property::Predicate(_) | Property::FinalView(..));
        let ordered = all
            .clone()
            .filter(move |it| !is_costly(it))
            .chain(all.filter(is_costly));
        let open = ordered.filter(|it| it.kind().is_liveness() && self.is_open(it));
        open.filter_map(|property| {
            // The expected value is that after all calls.
            let is_early = matches!(property, Property::ExpectedValue(_))
                && self.has_calls()
                && !self.has_unknown_outcome;
            let why = property
                .violation(self)
                .or_else(|| is_early.then(String::new))?;
            Some((property, why))
        })
    }

    /// Returns whether `quiesces` is checked, and a timer without a bound may yet keep sending.
    pub(super) fn awaits_silence(&self) -> bool {
        let scenario = &self.plan.scenario;
        scenario.quiesces
            && !scenario.bounds_all_timers()
            && self.is_open(&Property::Quiesces)
            && !self.chatter.has_ended()
    }

    fn has_calls(&self) -> bool {
        (0..self.count()).any(|node| self.next_calls(node).next().is_some())
    }

    /// Returns whether a liveness predicate of the user does not hold, and may depend on calls that every search makes.
    pub(super) fn awaits_calls(&self) -> bool {
        let is_unmet = |property: &Property| {
            matches!(property, Property::Predicate(it) if it.kind.is_liveness())
                && self.is_open(property)
                && property.violation(self).is_some()
        };
        self.log.operations < self.plan.scenario.call_count()
            && self.plan.properties.iter().any(is_unmet)
    }

    /// Returns whether a bound keeps a timer from firing.
    pub(super) fn is_starved(&self) -> bool {
        let is_out_of_time = self.deadline() > Some(MAX_TIME);
        (0..self.count()).any(|node| {
            let mut timers = self.host(node).timers().iter();
            timers.any(|timer| is_out_of_time || self.is_exhausted(node, timer))
        })
    }

    /// Checks the liveness properties at the end of a fair schedule, which was cut off if `limit` is given.
    pub(super) fn check_goals(&mut self, script: &Script, limit: Option<usize>) {
        let is_starved = self.is_starved();
        // A bounded workload must have run to its end.
        let is_unfinished =
            self.has_calls() && !matches!(self.plan.workload, Workload::Free(_, None));
        self.unchecked_levels.take();
        let explain = |(property, why): (&Property, String)| {
            (property.name(), property.explanation(self, &why))
        };
        let unmet: Vec<_> = self.unmet_goals().map(explain).collect();
        let levels = self.unchecked_levels.take().into_iter();
        self.log
            .undecided
            .extend(levels.filter_map(Level::final_property));
        let mut lasting = Vec::from_iter(unmet.iter().map(|(property, _)| *property));
        let mut caveats = String::new();
        if self.may_poll_deadline() {
            let covered = Duration::from_nanos(self.fair_time());
            caveats = format!(
                "\n  those steps have covered {covered:.1?} of virtual time; if the program may wait longer, raise `settle_steps`"
            );
        }
        match limit {
            Some(steps) if self.awaits_slow_timer() => lasting = self.fast_forward(steps),
            Some(steps) if self.may_poll_deadline() => {
                if let Err(error) = self.probe_deadlines(script, steps, &mut lasting) {
                    caveats +=
                        &format!("\n  a longer wait could not be tested by skipping time: {error}");
                }
            }
            _ => {}
        }
        for (property, why) in unmet {
            // That property is about the time after the last firing.
            if is_starved && property != QUIESCES || is_unfinished && property == EXPECTED_VALUE {
                self.log.undecided.push(property);
                continue;
            }
            if !lasting.contains(&property) {
                self.log.undecided.push(property);
                self.log.advice = Some(fast_forward::ADVICE);
                continue;
            }
            let text = match limit {
                Some(steps) => format!(
                    "suspected livelock: after {}, {why}{caveats}",
                    counted(steps, "fair step")
                ),
                None => why,
            };
            self.log
                .fail(property, limit.map_or("", |_| "suspected livelock"), text);
        }
    }
}

impl Observation for Cluster {
    fn nodes(&self) -> u8 {
        self.count()
    }

    fn is_running(&self, node: u8) -> bool {
        self.host(node).is_running
    }

    fn view(&self, node: u8) -> Option<&Json> {
        let host = self.host(node);
        host.view.as_ref()?.as_ref().filter(|_| host.is_running)
    }

    fn operations(&self) -> &Operations {
        &self.operations
    }

    fn sightings(&self) -> &Sightings {
        &self.sightings
    }

    fn has_unknown_outcome(&self) -> bool {
        self.has_unknown_outcome
    }

    fn is_quiet(&self) -> bool {
        self.network.is_quiet()
    }

    fn has_made_call(&self) -> bool {
        self.log.operations > 0
    }

    fn have_calls_returned(&self) -> bool {
        self.unanswered_calls().next().is_none()
    }

    fn open_calls(&self) -> Vec<(String, u8)> {
        self.unanswered_calls()
            .map(|(node, body)| (format!("the call {body}"), node))
            .collect()
    }

    fn evaluate(&self, evaluation: Evaluation) -> Option<String> {
        self.plan.runtime.violation(&evaluation)
    }

    fn check_history(&self, consistency: Consistency, check: &HistoryCheck<'_>) -> Option<String> {
        check(consistency.within(MAX_HISTORY_STATES)).unwrap_or_else(|error| {
            if !error.is_limit {
                abort_check(error);
            }
            self.unchecked_levels.borrow_mut().push(consistency.level);
            None
        })
    }
}
