//! Checks the properties of a scenario on a live cluster.

use concord_checker::checker::{Kind, abort_check};
use concord_checker::cluster::letter;
use concord_checker::readable::counted;

use super::Workload;
use super::execution::{Cluster, MAX_TIME};
use crate::Scenario;
use crate::executor::Evaluation;
use crate::json::{Json, stable_hash};
use crate::properties::{
    ASSERTIONS, CALLS_RETURN, CONVERGES, EXPECTED_VALUE, Features, NO_EXCEPTION, Predicate,
    QUIESCES, failure_text, reading, with_facts,
};
use crate::step::Failure;

/// The maximum number of states that the check of one walk's history may search.
const MAX_HISTORY_STATES: usize = 200_000;

/// Returns whether a simulation can check the property with this name.
pub(super) fn is_known(scenario: &Scenario, features: &Features, property: &str) -> bool {
    let mut levels = scenario
        .consistencies()
        .map(|consistency| consistency.level);
    [
        NO_EXCEPTION,
        ASSERTIONS,
        CONVERGES,
        EXPECTED_VALUE,
        QUIESCES,
        CALLS_RETURN,
    ]
    .contains(&property)
        || levels.any(|level| level.name() == property || level.final_property() == Some(property))
        || features
            .predicates
            .iter()
            .any(|predicate| predicate.name == property)
}

impl Cluster {
    fn is_open(&self, property: &str) -> bool {
        self.properties.contains(&property) && !self.log.violates(property)
    }

    /// Returns the user's predicates of a kind that are checked and not yet decided.
    fn predicates(&self, kind: Kind, reads_calls: bool) -> impl Iterator<Item = &Predicate> {
        self.plan
            .features
            .predicates
            .iter()
            .filter(move |predicate| {
                (predicate.kind, predicate.reads_calls) == (kind, reads_calls)
                    && self.is_open(predicate.name)
                    && !self.log.reached.contains(&predicate.name)
            })
    }

    /// Returns whether a safety property reads the views, so that no read may be skipped.
    pub(super) fn reads_every_view(&self) -> bool {
        let mut predicates = self.plan.features.predicates.iter();
        !self.plan.features.has_view
            || predicates.any(|it| !it.kind.is_liveness() && self.properties.contains(&it.name))
    }

    /// Records that a handler has failed, which ends the execution.
    pub(super) fn fail(&mut self, node: u8, failure: &Failure) {
        let (property, origin) = match failure {
            Failure::Error(text) => (NO_EXCEPTION, text),
            Failure::Assertion(text) => (ASSERTIONS, text),
        };
        self.log
            .fail(property, origin, failure_text(letter(node), failure));
        self.log.has_ended = true;
    }

    /// Returns the view of each node, or `None` if it is down.
    fn views(&self) -> Vec<Option<Json>> {
        let hosts = self.hosts.iter();
        hosts
            .map(|host| host.view.clone().flatten().filter(|_| host.is_running))
            .collect()
    }

    fn agreed_view(&self) -> Option<Json> {
        let views = self.views();
        views[0]
            .clone()
            .filter(|_| views.iter().all(|view| *view == views[0]))
    }

    fn readings(&self) -> String {
        let views = self.views();
        let readings = (0..)
            .zip(&views)
            .map(|(node, view)| reading(node, view.as_ref(), self.host(node).is_running));
        Vec::from_iter(readings).join(", ")
    }

    fn violation(&self, predicate: &Predicate) -> Option<String> {
        self.plan.runtime.violation(&Evaluation {
            name: predicate.name,
            views: self.views(),
            operations: predicate.reads_calls.then(|| self.operations.clone()),
        })
    }

    fn check_invariants(&mut self, reads_calls: bool) {
        for predicate in Vec::from_iter(self.predicates(Kind::Always, reads_calls).copied()) {
            if let Some(why) = self.violation(&predicate) {
                let facts = if reads_calls {
                    Vec::from_iter(self.operations.replies()).join(", ")
                } else {
                    self.readings()
                };
                self.log.fail(predicate.name, &why, with_facts(&why, facts));
            }
        }
    }

    /// Checks the properties of the views, after one has changed.
    pub(super) fn check_views(&mut self) {
        if self.log.has_ended {
            return;
        }
        self.log.states.push(stable_hash(&self.views()));
        self.check_invariants(false);
        let sometimes = self.predicates(Kind::Sometimes, false);
        let reached = sometimes.filter(|predicate| self.violation(predicate).is_none());
        let reached = Vec::from_iter(reached.map(|predicate| predicate.name));
        self.log.reached.extend(reached);
    }

    /// Checks the properties of the calls and replies. An inconsistency never ends, so only the final check seeks one.
    pub(super) fn check_history(&mut self, is_final: bool) {
        if !self.log.has_ended {
            self.check_invariants(true);
        }
        let records = self.operations.len();
        if !is_final || std::mem::replace(&mut self.checked_records, records) == records {
            return;
        }
        for consistency in Vec::from_iter(self.plan.scenario.consistencies()) {
            let name = consistency.level.name();
            if self.is_open(name) {
                match consistency
                    .within(MAX_HISTORY_STATES)
                    .violation(&self.operations)
                {
                    Ok(None) => {}
                    Ok(Some(why)) => self.log.fail(name, "", why),
                    Err(error) if error.is_limit => self.log.is_undecided = true,
                    Err(error) => abort_check(error),
                }
            }
        }
    }

    /// Returns each liveness property that does not hold now, with the reason.
    pub(super) fn unmet_goals(&self) -> impl Iterator<Item = (&'static str, String)> {
        let scenario = &self.plan.scenario;
        let finals = scenario
            .consistencies()
            .filter_map(|it| it.level.final_property());
        let own = self
            .predicates(Kind::Eventually, false)
            .map(|predicate| predicate.name);
        let names = [CONVERGES, EXPECTED_VALUE, QUIESCES, CALLS_RETURN].into_iter();
        let open = names
            .chain(finals)
            .chain(own)
            .filter(|name| self.is_open(name));
        open.filter_map(|name| Some((name, self.unmet(name)?)))
    }

    /// Returns whether a liveness predicate of the user does not hold, and may depend on calls that every search makes.
    pub(super) fn awaits_calls(&self) -> bool {
        let mut predicates = self.predicates(Kind::Eventually, false);
        self.log.operations < self.plan.scenario.call_count()
            && predicates.any(|predicate| self.violation(predicate).is_some())
    }

    fn unmet(&self, property: &str) -> Option<String> {
        let scenario = &self.plan.scenario;
        let mut consistencies = scenario.consistencies();
        let consistency = consistencies.find(|it| it.level.final_property() == Some(property));
        if let Some(consistency) = consistency.map(|it| it.within(MAX_HISTORY_STATES)) {
            let Some(view) = self.agreed_view() else {
                return Some(self.readings());
            };
            return match consistency.final_violation(&self.operations, &view) {
                Ok(why) => Some(with_facts(&why?, self.readings())),
                Err(error) if error.is_limit => {
                    self.is_final_view_unchecked.set(true);
                    None
                }
                Err(error) => abort_check(error),
            };
        }
        match property {
            CONVERGES => self.agreed_view().is_none().then(|| self.readings()),
            EXPECTED_VALUE => {
                let expected = Json::view(scenario.expect.as_deref()?);
                let has_calls = (0..self.count()).any(|node| self.next_call(node).is_some());
                let is_met = !has_calls && self.agreed_view().as_ref() == Some(&expected);
                let why = || format!("expected {expected}, but {}", self.readings());
                (!is_met && !self.has_unknown_outcome).then(why)
            }
            QUIESCES => (!self.is_quiet()).then(|| "the messages do not end".to_owned()),
            CALLS_RETURN => {
                let calls = (0..).zip(&self.hosts).filter_map(|(node, host)| {
                    let (_, body) = host.open_call.as_ref()?;
                    Some(format!(
                        "the call {body} at {} never gets a reply",
                        letter(node)
                    ))
                });
                Some(Vec::from_iter(calls).join(", ")).filter(|text| !text.is_empty())
            }
            _ => {
                let mut predicates = self.predicates(Kind::Eventually, false);
                let why = self.violation(predicates.find(|it| it.name == property)?)?;
                Some(with_facts(&why, self.readings()))
            }
        }
    }

    /// Checks the liveness properties at the end of a fair schedule, which was cut off if `limit` is given.
    pub(super) fn check_goals(&mut self, limit: Option<usize>) {
        let is_out_of_time = self.deadline() > Some(MAX_TIME);
        let is_starved = (0..self.count()).any(|node| {
            let mut timers = self.host(node).timers().iter();
            timers.any(|timer| is_out_of_time || self.is_exhausted(node, timer))
        });
        // A bounded workload must have run to its end.
        let has_calls = (0..self.count()).any(|node| self.next_call(node).is_some());
        let is_unfinished = has_calls && !matches!(self.plan.workload, Workload::Free(_, None));
        self.is_final_view_unchecked.set(false);
        let unmet = Vec::from_iter(self.unmet_goals());
        self.log.is_undecided |= self.is_final_view_unchecked.get();
        for (property, why) in unmet {
            // That property is about the time after the last firing.
            if is_starved && property != QUIESCES || is_unfinished && property == EXPECTED_VALUE {
                self.log.is_undecided = true;
                continue;
            }
            let text = match limit {
                Some(steps) => format!(
                    "suspected livelock: after {}, {why}",
                    counted(steps, "fair step")
                ),
                None => why,
            };
            self.log
                .fail(property, limit.map_or("", |_| "suspected livelock"), text);
        }
    }
}
