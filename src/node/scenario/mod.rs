//! The workload, faults and properties of a check, as read from TOML or JSON.

mod builder;
mod errors;
mod timers;
mod values;

use std::io::BufRead;
use std::sync::Arc;
use std::time::Duration;

use concord_checker::cluster::{Faults, letter};
use concord_logs::conformance::records::read_text_document;
use concord_logs::history::Model;
use concord_search::readable::visible_lines;
use concord_search::restriction::Restriction;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use self::timers::Firings;
pub(crate) use self::timers::stem;
use crate::Error;
use crate::clocks::MILLION;
use crate::consistency::{Consistency, Level};
use crate::json::Json;
use crate::json::round_trip::Original;

/// The names of the CRDT specifications.
pub(crate) const SPECIFICATIONS: [&str; 9] = [
    "counter",
    "add_wins_set",
    "remove_wins_set",
    "multi_value_register",
    "last_writer_wins",
    "map",
    "multi_value_map",
    "list",
    "non_interleaving",
];

const MAX_NODES: usize = 8;
const MAX_CLIENTS_PER_NODE: usize = 8;
/// The maximum number of calls of one client.
pub(crate) const MAX_CALLS: usize = 255;
const MAX_SCRIPTED_STEPS: usize = 10_000;
const DEFAULT_CALLS: usize = 3;

/// The keys of a scenario file that no saved step and no verdict on it depends on. A counterexample has its own `nodes`.
const UNRECORDED_KEYS: [&str; 3] = ["audit", "timeout", "nodes"];

/// Describes the workload, the faults and the built-in properties of a check of nodes.
///
/// Begin with [`Scenario::standard`] or [`Scenario::without_faults`], and pass the result to [`Nodes`](crate::Nodes). You
/// can also [read](Scenario::read) a scenario from a file, whose keys have the names of these methods. The manual lists the
/// keys in `docs/spec/scenarios.md`.
///
/// # Example
///
/// Both scenarios have three nodes that take two calls, with at most one crash and one lost message.
///
/// ```
/// # mod concord { pub use concord_node as node; }
/// use concord::node::Scenario;
///
/// let built = Scenario::without_faults().nodes(3).calls(2).crashes(1).losses(1);
///
/// let file = "
///     nodes = 3
///     calls = 2
///     crashes = 1
///     losses = 1
/// ";
/// let read = Scenario::read(file.as_bytes())?;
/// # Ok::<(), concord::node::Error>(())
/// ```
#[derive(Clone, Deserialize)]
#[must_use]
#[serde(default, deny_unknown_fields)]
pub struct Scenario {
    nodes: Option<usize>,
    calls: Option<Json>,
    pub(crate) clients_per_node: usize,
    crashes: u8,
    losses: u8,
    duplicates: u8,
    partitions: u8,
    data_losses: u8,
    pub(crate) backups: u8,
    pub(crate) power_loss: Option<bool>,
    faulty_nodes: Option<Vec<usize>>,
    order: Order,
    pub(crate) preemptions: Option<u8>,
    pub(crate) script: Vec<String>,
    pub(crate) slow_timers: bool,
    pub(crate) fast_timers: bool,
    pub(crate) timer_messages: Option<u8>,
    timer_firings: Firings,
    pub(crate) clock_drift: Option<f64>,
    /// In milliseconds.
    max_delay: Option<f64>,
    /// In milliseconds.
    clock_skew: Option<f64>,
    #[serde(deserialize_with = "crate::json::present")]
    pub(crate) expect: Option<Json>,
    pub(crate) converges: bool,
    pub(crate) quiesces: bool,
    linearizable: Option<String>,
    causal: Option<String>,
    eventual: Option<String>,
    read_your_writes: bool,
    monotonic_reads: bool,
    pub(crate) crdt: Option<CrdtOptions>,
    pub(crate) settle_steps: Option<usize>,
    pub(crate) audit: bool,
    /// Whether the faults are those of [`Scenario::standard`], which walks repeat at will.
    #[serde(skip)]
    pub(crate) has_default_faults: bool,
    timeout: f64,
    /// The values of `calls` and `expect` before their conversion, if they come from Rust.
    #[serde(skip)]
    original_calls: Vec<Arc<Original>>,
    #[serde(skip)]
    original_expect: Option<Arc<Original>>,
    /// The keys of the scenario's file that its counterexamples record. They have no effect on the check.
    #[serde(skip)]
    pub keys: Map<String, Value>,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Order {
    Any,
    Fifo,
}

/// The options of the CRDT check, from the scenario's `crdt` table.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct CrdtOptions {
    pub operations: Option<usize>,
    pub delivery: Option<Delivery>,
    pub merges: Option<usize>,
    pub requests: Option<usize>,
    pub duplicates: Option<usize>,
    pub reloads: usize,
    pub transactions: bool,
    pub batches: bool,
    pub garbage_collection: bool,
    pub unicode: bool,
    specification: Option<Json>,
}

/// The order in which the CRDT check delivers the messages of calls.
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
            clients_per_node: 1,
            crashes: 0,
            losses: 0,
            duplicates: 0,
            partitions: 0,
            data_losses: 0,
            backups: 0,
            power_loss: None,
            faulty_nodes: None,
            order: Order::Any,
            preemptions: None,
            script: Vec::new(),
            slow_timers: false,
            fast_timers: false,
            timer_messages: None,
            timer_firings: Firings::default(),
            clock_drift: None,
            max_delay: None,
            clock_skew: None,
            expect: None,
            converges: true,
            quiesces: false,
            linearizable: None,
            causal: None,
            eventual: None,
            read_your_writes: false,
            monotonic_reads: false,
            crdt: None,
            keys: Map::new(),
            settle_steps: None,
            audit: true,
            has_default_faults: false,
            timeout: 10.0,
            original_calls: Vec::new(),
            original_expect: None,
        }
    }
}

impl Scenario {
    /// Returns the scenario that applies without a file: two nodes take three calls, with one crash, one loss and one
    /// duplicate. Unless the calls or a fault are set, walks have any number of these faults.
    pub fn standard() -> Self {
        // Walks repeat these faults at will, so their keys get a value that no scenario file can have.
        let keys =
            ["crashes", "losses", "duplicates"].map(|key| (key.to_owned(), json!("default")));
        Scenario {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            has_default_faults: true,
            keys: keys.into_iter().collect(),
            ..Scenario::default()
        }
    }

    /// Reads a scenario in TOML or JSON.
    ///
    /// # Errors
    ///
    /// If the text is in neither format, or a key is unknown or has an invalid value.
    pub fn read(mut source: impl BufRead) -> Result<Self, Error> {
        let text = read_text_document(&mut source).map_err(|it| Error::Invalid(it.to_string()))?;
        let is_json = text.trim_start().starts_with('{');
        let keys: Result<Map<String, Value>, String> = if is_json {
            serde_json::from_str(&text).map_err(|error| format!("it is not valid JSON: {error}"))
        } else {
            toml::from_str(&text).map_err(|error| errors::of_toml(&text, &error))
        };
        if keys.as_ref().is_ok_and(Map::is_empty) {
            let why = "the scenario is empty; set at least one key, or omit it for the default with faults";
            return Err(Error::Invalid(why.to_owned()));
        }
        // The text is parsed again, because `keys` has lost any duplicate key, and any NaN.
        let parsed: Result<Self, _> = if is_json {
            serde_json::from_str(&text).map_err(|error| error.to_string())
        } else {
            toml::from_str(&text).map_err(|error| error.to_string())
        };
        let parsed = parsed.map_err(|error| match &keys {
            Ok(keys) => errors::of_keys(keys).unwrap_or(error),
            Err(syntax) => syntax.clone(),
        });
        let valid = parsed.and_then(|scenario| {
            scenario.validate()?;
            if is_json {
                Scenario::validate_json(&text)?;
            } else {
                scenario.validate_toml()?;
            }
            Ok(scenario)
        });
        let mut scenario = valid.map_err(|why| Error::Invalid(visible_lines(why.trim_end())))?;
        scenario.keys = keys.unwrap_or_default();
        scenario
            .keys
            .retain(|key, _| !UNRECORDED_KEYS.contains(&key.as_str()));
        Ok(scenario)
    }

    pub(crate) fn validate_for_rust(&self) -> Result<(), String> {
        if self.crdt.is_some() {
            return Err(
                "the table `crdt` applies only to `--node`; in Rust, use `concord::crdt`"
                    .to_owned(),
            );
        }
        self.validate_without_machine()?;
        self.validate()
    }

    /// Checks the scenario of nodes that simulate no machine.
    ///
    /// # Errors
    ///
    /// If it has a key that would have no effect on them.
    pub(crate) fn validate_without_machine(&self) -> Result<(), String> {
        let key = if self.power_loss == Some(true) {
            "power_loss"
        } else if self.clock_skew.is_some() {
            "clock_skew"
        } else {
            return Ok(());
        };
        Err(format!(
            "`{key}` needs a simulated machine, which the runtimes for asyncio and Node.js have, but this node does not; remove the key"
        ))
    }

    /// Checks the scenario of nodes that simulate a machine.
    ///
    /// # Errors
    ///
    /// If it has a key that needs the states of a search.
    pub(crate) fn validate_with_machine(&self) -> Result<(), String> {
        if self.preemptions.is_none() && self.script.is_empty() {
            return Ok(());
        }
        Err("`preemptions` and `script` need a node that can be searched, which a program on the runtimes for asyncio and Node.js cannot; remove them".to_owned())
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
        ensure(
            (1..=MAX_CLIENTS_PER_NODE).contains(&self.clients_per_node),
            format!("`clients_per_node` must be from 1 to {MAX_CLIENTS_PER_NODE}"),
        )?;
        let why = format!("`script` has at most {MAX_SCRIPTED_STEPS} steps");
        ensure(self.script.len() <= MAX_SCRIPTED_STEPS, why)?;
        self.validate_levels()?;
        self.validate_timers()?;
        let why = "`power_loss` turns some crashes into power losses, so it needs `crashes`";
        ensure(
            self.power_loss != Some(true) || self.crashes > 0,
            why.to_owned(),
        )?;
        let why = "`backups` lets a data loss restore an older disk, so it needs `data_losses`";
        ensure(self.backups == 0 || self.data_losses > 0, why.to_owned())?;
        let mut faulty = self.faulty_nodes.iter().flatten();
        let why = format!(
            "`faulty_nodes` must list indices of nodes, from 0 to {}",
            nodes - 1
        );
        ensure(
            self.faulty_mask() != 0 && faulty.all(|node| *node < nodes),
            why,
        )?;
        ensure(
            self.settle_steps != Some(0),
            "`settle_steps` must be at least 1".to_owned(),
        )?;
        let why = "`timeout` must be a positive number of seconds".to_owned();
        ensure(!self.answer_timeout().is_zero(), why)?;
        let mut keys = self.levels().map(|(level, _)| level.name());
        let others = [
            ("expect", self.expect.is_some()),
            ("quiesces", self.quiesces),
            ("clients_per_node", self.clients_per_node > 1),
            ("faulty_nodes", self.faulty_nodes.is_some()),
            ("preemptions", self.preemptions.is_some()),
            ("script", !self.script.is_empty()),
            ("clock_drift", self.clock_drift.is_some()),
            ("max_delay", self.max_delay.is_some()),
            ("clock_skew", self.clock_skew.is_some()),
            ("timer_firings", !self.timer_firings.is_empty()),
        ];
        let other = others.iter().find(|(_, is_set)| *is_set);
        if let Some(key) = keys.next().or(other.map(|(key, _)| *key)) {
            let why = format!("`{key}` needs `calls`; without them only `crdt` is checked");
            ensure(self.has_cluster(), why)?;
        }
        let faults = self.faults() != Faults::default();
        let why =
            "faults outside the table `crdt` need `calls`; without them only `crdt` is checked";
        ensure(self.has_cluster() || !faults, why.to_owned())?;
        for name in self.crdt.iter().flat_map(CrdtOptions::specifications) {
            let known = SPECIFICATIONS.join(", ");
            let why = format!("unknown specification {name}; there are: {known}");
            ensure(SPECIFICATIONS.iter().any(|known| *name == *known), why)?;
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

    /// Returns the number of nodes.
    pub(crate) fn node_count(&self) -> u8 {
        let listed = self.listed_calls().map(|lists| lists.len());
        self.nodes.or(listed).unwrap_or(2) as u8
    }

    /// Returns whether the scenario leaves the number of nodes to the default.
    pub(crate) fn has_open_nodes(&self) -> bool {
        let has_per_node_keys =
            self.faulty_nodes.is_some() || self.timer_firings.0.values().any(|it| it.len() > 1);
        self.nodes.is_none() && self.listed_calls().is_none() && !has_per_node_keys
    }

    /// Returns whether the scenario leaves the number of calls to the default. An expected view depends on it.
    pub(crate) fn has_open_calls(&self) -> bool {
        self.calls.is_none() && self.expect.is_none()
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

    /// Returns whether the nodes are checked on a network, and not only as a CRDT.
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

    /// Returns the bit mask of the nodes that faults can affect.
    pub(crate) fn faulty_mask(&self) -> u8 {
        let Some(nodes) = &self.faulty_nodes else {
            return u8::MAX;
        };
        let nodes = nodes.iter().filter(|node| **node < MAX_NODES);
        nodes.fold(0, |mask, node| mask | 1 << node)
    }

    /// Returns the bounds that a report has besides those of any cluster. Keys with their default value are omitted.
    pub(crate) fn bounds(&self) -> Vec<(&'static str, Value)> {
        let bounds = [
            ("order", json!(if self.is_fifo() { "fifo" } else { "any" })),
            (
                "faulty_nodes",
                json!(self.faulty_nodes.as_ref().map(|_| self.faulty_names())),
            ),
            (
                "timer_firings",
                json!((!self.timer_firings.is_empty()).then(|| self.timer_firings.to_string())),
            ),
            (
                "max_delay",
                json!(self.timing().max_delay.map(|delay| format!("{delay:?}"))),
            ),
        ];
        bounds
            .into_iter()
            .filter(|(_, value)| !value.is_null())
            .collect()
    }

    /// Returns the ways in which the scenario is gentler than reality.
    pub(crate) fn restrictions(&self, has_durations: bool) -> Vec<Restriction> {
        let mut restrictions = self.timer_restrictions(has_durations);
        if self.faulty_nodes.is_some() {
            restrictions.push(format!("faults only at {}", self.faulty_names()).into());
        }
        restrictions
    }

    /// Returns the restrictions of walks with this clock drift. They lift the bound `timer_messages`.
    pub(crate) fn walk_restrictions(
        &self,
        drift_ppm: u64,
        has_durations: bool,
    ) -> Vec<Restriction> {
        let walked = Scenario {
            clock_drift: Some(drift_ppm as f64 / MILLION as f64),
            timer_messages: None,
            ..self.clone()
        };
        let mut restrictions = walked.restrictions(has_durations);
        restrictions.extend(
            self.slow_timers
                .then(|| "timers wait for all messages".into()),
        );
        restrictions
    }

    /// Returns the restrictions of a proof, which covers any order and timing.
    pub(crate) fn proof_restrictions(&self) -> Vec<Restriction> {
        let untimed = Scenario {
            max_delay: None,
            ..self.clone()
        };
        untimed.restrictions(false)
    }

    fn faulty_names(&self) -> String {
        let nodes = (0..MAX_NODES as u8).filter(|node| self.faulty_mask() >> node & 1 == 1);
        Vec::from_iter(nodes.map(|node| letter(node).to_string())).join(", ")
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
        self.levels().filter_map(|(level, name)| {
            model_named(name).map(|model| Consistency {
                level,
                model,
                max_states: None,
            })
        })
    }

    /// Returns the maximum time for one answer of a child process.
    pub(crate) fn answer_timeout(&self) -> Duration {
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
    /// Returns the names of the requested specifications.
    #[must_use]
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
