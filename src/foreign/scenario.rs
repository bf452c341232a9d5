//! The workload, faults and properties of a check, as read from TOML or JSON.

use std::collections::BTreeMap;
use std::io::BufRead;
use std::time::Duration;

use concord_checker::cluster::Faults;
use concord_checker::history::Model;
use concord_checker::readable::visible_lines;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::consistency::{Consistency, Level};
use crate::json::Json;
use crate::{Error, specifications};

const MAX_NODES: usize = 8;
/// The maximum number of calls of one client.
pub(crate) const MAX_CALLS: usize = 255;
const DEFAULT_CALLS: usize = 3;

type Keys = BTreeMap<String, IgnoredAny>;

/// A scenario file.
#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Scenario {
    nodes: Option<usize>,
    calls: Option<Json>,
    crashes: u8,
    losses: u8,
    duplicates: u8,
    partitions: u8,
    data_losses: u8,
    order: Order,
    pub(crate) slow_timers: bool,
    pub(crate) fast_timers: bool,
    pub(crate) timer_messages: Option<u8>,
    #[serde(deserialize_with = "crate::json::present")]
    pub(crate) expect: Option<Json>,
    pub(crate) converges: bool,
    linearizable: Option<String>,
    causal: Option<String>,
    eventual: Option<String>,
    read_your_writes: bool,
    monotonic_reads: bool,
    pub(crate) crdt: Option<CrdtOptions>,
    pub(crate) audit: bool,
    timeout: f64,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Order {
    Any,
    Fifo,
}

/// The options of the CRDT check, from the scenario's `crdt` table.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct CrdtOptions {
    pub(crate) operations: Option<usize>,
    pub(crate) delivery: Option<Delivery>,
    pub(crate) merges: Option<usize>,
    pub(crate) requests: Option<usize>,
    pub(crate) duplicates: usize,
    pub(crate) reloads: usize,
    specification: Option<Json>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Delivery {
    Causal,
    PerSender,
    Any,
    Never,
}

/// Provides the values of the keys that a scenario file omits.
impl Default for Scenario {
    fn default() -> Self {
        Scenario {
            nodes: None,
            calls: None,
            crashes: 0,
            losses: 0,
            duplicates: 0,
            partitions: 0,
            data_losses: 0,
            order: Order::Any,
            slow_timers: false,
            fast_timers: false,
            timer_messages: None,
            expect: None,
            converges: true,
            linearizable: None,
            causal: None,
            eventual: None,
            read_your_writes: false,
            monotonic_reads: false,
            crdt: None,
            audit: true,
            timeout: 10.0,
        }
    }
}

impl Scenario {
    /// Returns the scenario that applies without a file.
    #[must_use]
    pub fn standard() -> Self {
        Scenario {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Scenario::default()
        }
    }

    /// Reads a scenario in TOML or JSON.
    ///
    /// # Errors
    ///
    /// If the text is in neither format, or a key is unknown or has an invalid value.
    pub fn read(source: impl BufRead) -> Result<Self, Error> {
        let text = concord_trace::read_text(source).map_err(|it| Error::Invalid(it.to_string()))?;
        let is_json = text.trim_start().starts_with('{');
        let is_empty = if is_json {
            serde_json::from_str(&text).is_ok_and(|keys: Keys| keys.is_empty())
        } else {
            toml::from_str(&text).is_ok_and(|keys: Keys| keys.is_empty())
        };
        if is_empty {
            let why = "the scenario is empty; set at least one key, or omit it for the default with faults";
            return Err(Error::Invalid(why.to_owned()));
        }
        let parsed: Result<Self, _> = match is_json {
            true => serde_json::from_str(&text).map_err(|error| error.to_string()),
            false => toml::from_str(&text).map_err(|error| error.to_string()),
        };
        let valid = parsed.and_then(|scenario| scenario.validate().map(|()| scenario));
        valid.map_err(|why| Error::Invalid(visible_lines(why.trim_end())))
    }

    fn validate(&self) -> Result<(), String> {
        let ensure = |condition: bool, why: String| condition.then_some(()).ok_or(why);
        let lists = self.listed_calls();
        let nodes = self.nodes.unwrap_or(lists.as_ref().map_or(2, Vec::len));
        let why = format!("1 to {MAX_NODES} nodes are supported, got {nodes}");
        ensure((1..=MAX_NODES).contains(&nodes), why)?;
        if let Some(calls) = &self.calls {
            let why =
                "`calls` must be a number, or a list of calls for each node such as [[1, 2], [3]]";
            ensure(calls.is_u64() || lists.is_some(), why.to_owned())?;
        }
        let clients = lists.as_ref().map_or(0, Vec::len);
        ensure(
            clients <= nodes,
            format!("`calls` has {clients} lists, but `nodes` is {nodes}"),
        )?;
        let longest = lists.iter().flatten().map(Vec::len).max();
        let longest = longest.unwrap_or(self.call_count().div_ceil(nodes));
        ensure(
            longest <= MAX_CALLS,
            format!("a node takes at most {MAX_CALLS} calls, got {longest}"),
        )?;
        self.validate_levels()?;
        let why = "`slow_timers` and `fast_timers` exclude each other".to_owned();
        ensure(!(self.slow_timers && self.fast_timers), why)?;
        let why = "`timer_messages` excludes `slow_timers` and `fast_timers`".to_owned();
        ensure(
            self.timer_messages.is_none() || !(self.slow_timers || self.fast_timers),
            why,
        )?;
        let why = "`timer_messages` must be at least 1; `fast_timers` lifts the bound".to_owned();
        ensure(self.timer_messages != Some(0), why)?;
        let why = "`timeout` must be a positive number of seconds".to_owned();
        ensure(!self.timeout().is_zero(), why)?;
        let mut keys = self.levels().map(|(level, _)| level.name());
        if let Some(key) = keys.next().or(self.expect.as_ref().map(|_| "expect")) {
            let why = format!("`{key}` needs `calls`; without them only `crdt` is checked");
            ensure(self.has_cluster(), why)?;
        }
        let faults = self.faults() != Faults::default();
        let why =
            "faults outside the table `crdt` need `calls`; without them only `crdt` is checked";
        ensure(self.has_cluster() || !faults, why.to_owned())?;
        for name in self.crdt.iter().flat_map(CrdtOptions::specifications) {
            let known = specifications::NAMES.join(", ");
            let why = format!("unknown specification {name}; there are: {known}");
            ensure(
                specifications::NAMES.iter().any(|known| *name == *known),
                why,
            )?;
        }
        Ok(())
    }

    fn validate_levels(&self) -> Result<(), String> {
        for (level, name) in self.levels() {
            let key = level.name();
            let model = model_named(name);
            if level == Level::Causal && model.is_none_or(|model| model == Model::Counter) {
                return Err(
                    "`causal` must be register, kv or set; for a counter, set `eventual`"
                        .to_owned(),
                );
            }
            if model.is_none() {
                return Err(format!("`{key}` must be register, kv, set or counter"));
            }
        }
        if self.eventual.is_none() && (self.read_your_writes || self.monotonic_reads) {
            let why = "`read_your_writes` and `monotonic_reads` need `eventual`; the other levels include both";
            return Err(why.to_owned());
        }
        let mut levels = self.levels();
        if let Some((first, name)) = levels.next()
            && let Some((other, _)) = levels.find(|(_, other)| *other != name)
        {
            let keys = format!("`{}` and `{}`", first.name(), other.name());
            return Err(format!("{keys} must name one data type"));
        }
        Ok(())
    }

    pub(crate) fn nodes(&self) -> u8 {
        let listed = self.listed_calls().map(|lists| lists.len());
        self.nodes.or(listed).unwrap_or(2) as u8
    }

    /// Returns the calls of each node's client, if the scenario lists them.
    pub(crate) fn listed_calls(&self) -> Option<Vec<Vec<Json>>> {
        Deserialize::deserialize(self.calls.as_deref()?).ok()
    }

    /// Returns the number of calls that are chosen among the node's `ops`.
    pub(crate) fn call_count(&self) -> usize {
        let count = self.calls.as_ref().and_then(|calls| calls.as_u64());
        count.map_or(DEFAULT_CALLS, |count| {
            count.try_into().unwrap_or(usize::MAX)
        })
    }

    pub(crate) fn has_cluster(&self) -> bool {
        self.crdt.is_none() || self.calls.is_some()
    }

    pub(crate) fn faults(&self) -> Faults {
        Faults {
            crashes: self.crashes,
            losses: self.losses,
            duplicates: self.duplicates,
            partitions: self.partitions,
            data_losses: self.data_losses,
            ..Faults::default()
        }
    }

    pub(crate) fn is_fifo(&self) -> bool {
        self.order == Order::Fifo
    }

    /// Returns the requested levels, each with the name of its data type.
    fn levels(&self) -> impl Iterator<Item = (Level, &str)> {
        let eventual = Level::Eventual {
            read_your_writes: self.read_your_writes,
            monotonic_reads: self.monotonic_reads,
        };
        let levels = [
            (Level::Linearizable, &self.linearizable),
            (Level::Causal, &self.causal),
            (eventual, &self.eventual),
        ];
        (levels.into_iter()).filter_map(|(level, name)| Some((level, name.as_deref()?)))
    }

    pub(crate) fn consistencies(&self) -> impl Iterator<Item = Consistency> {
        self.levels()
            .filter_map(|(level, name)| model_named(name).map(|model| Consistency { level, model }))
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::try_from_secs_f64(self.timeout).unwrap_or_default()
    }
}

fn model_named(name: &str) -> Option<Model> {
    Model::ALL
        .iter()
        .copied()
        .find(|model| model.name() == name)
}

impl CrdtOptions {
    pub(crate) fn specifications(&self) -> Vec<Json> {
        let names = self
            .specification
            .iter()
            .flat_map(|names| match names.as_array() {
                Some(list) => list.iter().cloned().map(Json::new).collect(),
                None => vec![names.clone()],
            });
        names.collect()
    }
}
