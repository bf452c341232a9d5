//! Explains why the search of a node does not finish: the part of the state that keeps growing, and a bound that stops it.
//!
//! A bound is promised only after a second [`Probe`], under that bound, has found no growth.

mod parts;
pub mod probe;

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use concord_checker::cluster::letter;
use concord_search::model::Bounds;

use self::parts::{Part, Place};
use self::probe::{ENOUGH, MANY, Probe, Track, VARIETY};
use crate::Scenario;
use crate::diagnostics::{Diagnostics, Language};
use crate::json::excerpt;
use crate::properties::{self, Features};

/// The number of firings that a hint suggests.
const FIRINGS: u8 = 2;
/// The maximum number of timers that a hint bounds, each of which takes a probe.
const MAX_TIMERS: usize = 4;
/// The maximum number of parts that a hint names.
const MAX_PARTS: usize = 3;

/// The explanation of an unfinished search.
#[derive(Clone)]
pub(crate) struct Hint {
    pub(crate) text: String,
    /// Whether some part keeps growing.
    pub(crate) is_endless: bool,
}

/// Returns the hint for the cluster of a node, unless the node fails on the way.
pub(crate) fn hint(node: &Diagnostics, bounds: &Bounds, timeout: Option<Duration>) -> Option<Hint> {
    // The model of a CRDT has no network, and is finite.
    bounds.get("network")?;
    let deadline = timeout.and_then(probe::common_deadline);
    let analysis = Analysis {
        node,
        bounds,
        deadline,
    };
    let probe = analysis.probe(&node.scenario)?;
    let mut text = match probe.growing() {
        Some(_) => analysis.endless(&probe),
        None => analysis.finite(&probe),
    };
    if probe
        .tracks
        .keys()
        .any(|(part, ..)| part.place == Place::Inputs)
    {
        text += match node.language {
            Language::Rust => {
                ". The node has no key, so each sequence of inputs is a state of its own: implement `Node::key`, or use `Nodes::cloned`"
            }
            Language::Any => {
                ". The node answers neither `state` nor `key`, so each sequence of inputs is a state of its own: add one of them"
            }
        };
    }
    let is_endless = probe.growing().is_some();
    Some(Hint { text, is_endless })
}

struct Analysis<'a> {
    node: &'a Diagnostics,
    bounds: &'a Bounds,
    /// The end of all probes, if the check has a timeout.
    deadline: Option<Instant>,
}

impl Analysis<'_> {
    /// Probes a scenario on a table of its own, so that neither its steps nor its errors reach the check.
    fn probe(&self, scenario: &Scenario) -> Option<Probe> {
        let table = (*self.node.new_table)().ok()?;
        let features = Features::of(&table, scenario).ok()?;
        let model = properties::bounded_model(&table, scenario, &features, self.bounds);
        catch_unwind(AssertUnwindSafe(|| Probe::run(model, self.deadline))).ok()
    }

    /// Bounds the timers that feed the growth, one by one, until it ends or no timer is left.
    fn endless(&self, first: &Probe) -> String {
        let growth = self.growth(first);
        let mut scenario = self.node.scenario.clone();
        let mut timers = Vec::new();
        let mut latest = None;
        loop {
            let probe = latest.as_ref().unwrap_or(first);
            let Some(track) = probe.growing() else {
                let certainty = if probe.is_cut_short { "may" } else { "would" };
                return format!("{growth}{}", self.bound(&timers, certainty));
            };
            let mut suspects = probe.suspects(track).into_iter();
            let Some(timer) = suspects.find(|timer| !timers.contains(timer)) else {
                return self.growth(probe) + unfed(probe, track);
            };
            scenario = scenario.timer_firings_of(&timer, &[FIRINGS]);
            timers.push(timer);
            latest = (timers.len() <= MAX_TIMERS)
                .then(|| self.probe(&scenario))
                .flatten();
            if latest.is_none() {
                return format!("{growth}{}", self.bound(&timers, "may"));
            }
        }
    }

    /// Returns a text such as "`term` of a, b keeps growing (200 values so far)".
    fn growth(&self, probe: &Probe) -> String {
        let most = probe.growing().map_or(0, |track| track.count);
        let tracks = probe.tracks.iter().filter(|((.., measure), track)| {
            *measure != VARIETY && track.count >= MANY.max(most / 4) && probe.is_rising(track)
        });
        let parts = BTreeSet::from_iter(tracks.map(|((part, ..), _)| part));
        // The later places mostly repeat the first.
        let first = parts.first().map(|part| part.place);
        let parts = parts.into_iter().filter(|part| Some(part.place) == first);
        let texts = Vec::from_iter(
            parts
                .take(MAX_PARTS)
                .map(|part| self.text(probe, part, false)),
        );
        let verb = if texts.len() == 1 { "keeps" } else { "keep" };
        format!(
            "{} {verb} growing ({most} values so far)",
            texts.join(" and ")
        )
    }

    fn text(&self, probe: &Probe, part: &Part, is_variety: bool) -> String {
        let owners = probe.owners(part, is_variety).into_iter();
        let owners = Vec::from_iter(owners.map(|node| letter(node).to_string())).join(", ");
        let of = if owners.is_empty() { "" } else { " of " };
        part.text(&format!("{of}{owners}"), self.node.language)
    }

    /// Returns a text such as ", by timer election; `timer_firings = { election = 2 }` would stop that".
    fn bound(&self, timers: &[String], certainty: &str) -> String {
        let names = Vec::from_iter(timers.iter().map(|timer| excerpt(timer))).join(" and ");
        let setting = match self.node.language {
            Language::Rust => {
                let call = |timer| format!(".timer_firings_of({timer:?}, &[{FIRINGS}])");
                timers.iter().map(call).collect()
            }
            Language::Any => {
                let bound = |scenario: Scenario, timer: &String| {
                    scenario.timer_firings_of(timer, &[FIRINGS])
                };
                timers
                    .iter()
                    .fold(self.node.scenario.clone(), bound)
                    .firings_line()
            }
        };
        let noun = if timers.len() == 1 { "timer" } else { "timers" };
        format!(", by {noun} {names}; `{setting}` {certainty} stop that")
    }

    /// Names the part with the most values, in a space that seems finite.
    fn finite(&self, probe: &Probe) -> String {
        let mut text = "nothing seems to grow without end".to_owned();
        let varieties = probe.tracks.iter().filter(|((part, _, measure), track)| {
            *measure == VARIETY && part.place != Place::Inputs && track.count >= MANY
        });
        let widest = varieties
            .rev()
            .max_by_key(|(_, track)| track.count.min(ENOUGH));
        if let Some(((part, ..), track)) = widest {
            let count = track.count;
            text += &format!(
                ", but {} has many values ({count} so far)",
                self.text(probe, part, true)
            );
            if let Some(timer) = probe.suspects(track).into_iter().next() {
                text += &self.bound(std::slice::from_ref(&timer), "may");
                let longest = probe
                    .durations
                    .iter()
                    .max_by_key(|(_, duration)| **duration);
                if let (Place::Clocks, Some(short), Some((other, long))) =
                    (part.place, probe.durations.get(&timer), longest)
                    && long > short
                {
                    let other = excerpt(other);
                    text += &format!(
                        ", but also stops time; it repeats every {short:?} while timer {other} takes {long:?}, so try closer durations first"
                    );
                }
                return text;
            }
        }
        text += "; raise the limit, or use fewer nodes, calls or faults";
        let evaluations = &self.node.table.memo().evaluations;
        if probe.model.protocol.records_operations
            || evaluations
                .keys()
                .any(|evaluation| evaluation.operations.is_some())
        {
            text += ". A property reads the history of calls, so each order of calls and replies is a state of its own";
        }
        text
    }
}

/// Returns the end of the hint for growth that no timer feeds.
fn unfed(probe: &Probe, track: &Track) -> &'static str {
    if probe.calls(track) >= MANY {
        ", with the calls; use fewer"
    } else {
        ", in an endless exchange of messages that no timer feeds; no bound of the scenario stops that, so end the exchange in the node"
    }
}
