//! The keys of a scenario that concern timers and time.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use concord_search::restriction::Restriction;

use super::Scenario;
use crate::clocks::{MILLION, Timing};
use crate::json::excerpt;
use crate::step::duration_from_millis;

/// The name in `timer_firings` that stands for all other timers.
pub(super) const OTHERS: &str = "*";
/// The default of `clock_skew`, which NTP usually achieves even over the internet.
const DEFAULT_SKEW: Duration = Duration::from_millis(100);

/// The maximum number of firings by the stem of a timer's name, and by node. The last number applies to all further nodes.
#[derive(Clone, Default, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Firings(pub(super) BTreeMap<String, Vec<u8>>);

/// Returns the start of a timer's name, without arguments such as those of `retry:7` or `Probe(7)`.
pub(crate) fn stem(name: &Option<String>) -> &str {
    let name = name.as_deref().unwrap_or("timer");
    let is_argument = |char: char| !char.is_alphanumeric() && !"_-".contains(char);
    name.split(is_argument).next().unwrap_or(name)
}

impl Firings {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl TryFrom<Value> for Firings {
    type Error = &'static str;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let entries = match value {
            Value::Object(entries) => Vec::from_iter(entries),
            other => vec![(OTHERS.to_owned(), other)],
        };
        let parse = |(name, value): (String, Value)| {
            let list = if value.is_array() {
                value
            } else {
                vec![value].into()
            };
            Some((name, serde_json::from_value(list).ok()?))
        };
        let firings = entries.into_iter().map(parse).collect::<Option<_>>();
        firings.map(Firings).ok_or(
            "`timer_firings` must be a number up to 255, a list with one for each node, or a table of those by timer",
        )
    }
}

/// Writes a text such as `election 1/1/0, others 2`.
impl Display for Firings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (others, named): (Vec<_>, Vec<_>) =
            self.0.iter().partition(|(name, _)| *name == OTHERS);
        let entries = named.iter().chain(&others).map(|(name, counts)| {
            let counts = Vec::from_iter(counts.iter().map(u8::to_string)).join("/");
            match name.as_str() {
                OTHERS if named.is_empty() => counts,
                OTHERS => format!("others {counts}"),
                name => format!("{} {counts}", excerpt(name)),
            }
        });
        f.write_str(&Vec::from_iter(entries).join(", "))
    }
}

impl Scenario {
    pub(super) fn validate_timers(&self) -> Result<(), String> {
        let has_mode = self.slow_timers || self.fast_timers;
        let max_delay = self.timing().max_delay;
        let errors = [
            (
                self.slow_timers && self.fast_timers,
                "`slow_timers` and `fast_timers` exclude each other",
            ),
            (
                self.timer_messages.is_some() && has_mode,
                "`timer_messages` excludes `slow_timers` and `fast_timers`",
            ),
            (
                self.timer_messages == Some(0),
                "`timer_messages` must be at least 1; `fast_timers` lifts the bound",
            ),
            (
                !(0.0..=1.0).contains(&self.clock_drift.unwrap_or_default()),
                "`clock_drift` must be a fraction from 0 to 1, such as 0.01 for 1%",
            ),
            (
                self.max_delay.is_some() && max_delay.is_none(),
                "`max_delay` must be a number of milliseconds, from 0 to ten years",
            ),
            (
                duration_from_millis(self.clock_skew.unwrap_or_default()).is_none(),
                "`clock_skew` must be a number of milliseconds, from 0 to ten years",
            ),
            (
                max_delay.is_some() && self.fast_timers,
                "`max_delay` excludes `fast_timers`",
            ),
        ];
        if let Some((_, why)) = errors.iter().find(|(applies, _)| *applies) {
            return Err((*why).to_owned());
        }
        for (name, counts) in &self.timer_firings.0 {
            let key = excerpt(name);
            if name != OTHERS && stem(&Some(name.clone())) != name {
                return Err(format!(
                    "`timer_firings` names `{key}`; use only the letters, digits, `_` and `-` that a timer's name begins with"
                ));
            }
            if !(1..=self.node_count().into()).contains(&counts.len()) {
                return Err(format!(
                    "`timer_firings` must have one number for `{key}`, or one for each node"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn timing(&self) -> Timing {
        Timing {
            drift_ppm: (self.clock_drift.unwrap_or_default() * MILLION as f64).round() as u64,
            max_delay: self.max_delay.and_then(duration_from_millis),
        }
    }

    /// Returns the maximum difference between the dates of two machines.
    pub(crate) fn max_skew(&self) -> Duration {
        self.clock_skew
            .and_then(duration_from_millis)
            .unwrap_or(DEFAULT_SKEW)
    }

    /// Returns the number of times that a timer, together with those of the same [`stem`], may fire after a node's start.
    pub(crate) fn max_firings(&self, node: u8, name: &Option<String>) -> Option<u8> {
        let firings = &self.timer_firings.0;
        let counts = firings.get(stem(name)).or(firings.get(OTHERS))?;
        counts.get(usize::from(node)).or(counts.last()).copied()
    }

    /// Returns the line of a scenario file that sets `timer_firings` as this scenario has it.
    pub(crate) fn firings_line(&self) -> String {
        let entries = self.timer_firings.0.iter().map(|(name, counts)| {
            let is_bare = !name.is_empty() && name.is_ascii() && name != OTHERS;
            let quote = if is_bare { "" } else { "\"" };
            match counts[..] {
                [count] => format!("{quote}{name}{quote} = {count}"),
                _ => format!("{quote}{name}{quote} = {counts:?}"),
            }
        });
        format!(
            "timer_firings = {{ {} }}",
            Vec::from_iter(entries).join(", ")
        )
    }

    /// Returns the stems of the timers that `timer_firings` names.
    pub(crate) fn bounded_timers(&self) -> impl Iterator<Item = &str> {
        let names = self.timer_firings.0.keys().map(String::as_str);
        names.filter(|name| *name != OTHERS)
    }

    pub(crate) fn bounds_all_timers(&self) -> bool {
        self.timer_firings.0.contains_key(OTHERS)
    }

    /// Returns whether the retransmissions of some timer may be merged, because nothing else bounds them.
    pub(crate) fn may_merge(&self) -> bool {
        self.fast_timers
            || !self.delays_timeouts() && self.max_delay.is_none() && !self.bounds_all_timers()
    }

    /// Returns whether timers with a duration wait for messages, as the others do by default.
    pub(crate) fn delays_timeouts(&self) -> bool {
        self.slow_timers || self.timer_messages.is_some()
    }

    pub(super) fn timer_restrictions(&self, has_durations: bool) -> Vec<Restriction> {
        let mut restrictions = Vec::new();
        if has_durations {
            restrictions.push(match self.timing().drift_ppm {
                0 => Restriction::ExactTimers,
                ppm => Restriction::DriftingTimers { ppm },
            });
        }
        if has_durations && self.delays_timeouts() {
            restrictions.push(Restriction::WaitingTimers);
        }
        if let Some(delay) = self.timing().max_delay {
            restrictions.push(format!("no message takes longer than {delay:?}").into());
        }
        if !self.timer_firings.is_empty() {
            let maxima = self.timer_firings.to_string();
            restrictions.push(Restriction::TimerFirings { maxima });
        }
        restrictions
    }
}
