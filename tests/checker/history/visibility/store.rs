//! Simulates clients of a store with causal delivery. The benchmark includes this file too.
//!
//! In registers and key-value stores the update with the later Lamport timestamp wins, and in sets an add wins.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::{History, Model, Operation, Outcome};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Store {
    pub(crate) model: Model,
    /// The function names from which each operation's is drawn.
    pub(crate) functions: &'static [&'static str],
    /// The number of clients, each with a replica of its own.
    pub(crate) clients: usize,
    pub(crate) operations: usize,
    pub(crate) keys: usize,
    /// The number of different arguments; `None` if all are different.
    pub(crate) values: Option<u64>,
    /// The percentage of operations with an unknown outcome. As in Jepsen, the client then becomes a new process.
    pub(crate) unknown: u32,
    /// The maximum delay of a message, in steps. A step starts at most one operation.
    pub(crate) max_delay: u64,
    /// The additional delay from the first replica to the second.
    pub(crate) slow_link: u64,
    /// Whether an update waits for the updates of other replicas that precede it.
    pub(crate) is_causal: bool,
    pub(crate) seed: u64,
}

/// A Lamport timestamp and a replica.
type Timestamp = (u64, usize);

enum Effect {
    Write(u64),
    Append(u64),
    Add(u64),
    Remove(Vec<Timestamp>),
}

struct Update {
    key: usize,
    effect: Effect,
    timestamp: Timestamp,
    /// The number of each replica's updates that precede this one.
    dependencies: Vec<usize>,
    /// The time at which it reaches each replica.
    arrivals: Vec<u64>,
}

#[derive(Clone, Default)]
struct Object {
    written: Option<(Timestamp, u64)>,
    /// The appended or added values.
    items: BTreeMap<Timestamp, u64>,
    removed: BTreeSet<Timestamp>,
}

impl Object {
    fn apply(&mut self, update: &Update) {
        match &update.effect {
            Effect::Write(value) => {
                self.written = self.written.max(Some((update.timestamp, *value)))
            }
            Effect::Append(value) | Effect::Add(value) => {
                if !self.removed.contains(&update.timestamp) {
                    self.items.insert(update.timestamp, *value);
                }
            }
            Effect::Remove(timestamps) => {
                self.removed.extend(timestamps);
                self.items
                    .retain(|timestamp, _| !timestamps.contains(timestamp));
            }
        }
    }

    fn read(&self, model: Model) -> Value {
        let (since, written) = self.written.unzip();
        let appended = self
            .items
            .range(since.unwrap_or_default()..)
            .map(|(_, value)| value);
        match model {
            Model::Register => json!(written),
            Model::Kv => json!(Vec::from_iter(written.iter().chain(appended))),
            _ => json!(BTreeSet::from_iter(self.items.values())),
        }
    }
}

#[derive(Clone)]
struct Replica {
    objects: Vec<Object>,
    applied: Vec<usize>,
    clock: u64,
    process: usize,
    busy_until: u64,
}

impl Replica {
    fn apply(&mut self, update: &Update) {
        self.objects[update.key].apply(update);
        self.applied[update.timestamp.1] += 1;
        self.clock = self.clock.max(update.timestamp.0);
    }

    fn receive(&mut self, index: usize, logs: &[Vec<Update>], now: u64, is_causal: bool) {
        let mut has_progressed = true;
        while std::mem::take(&mut has_progressed) {
            for (origin, log) in logs.iter().enumerate() {
                while let Some(update) = log.get(self.applied[origin]) {
                    let mut counts = update.dependencies.iter().zip(&self.applied);
                    if update.arrivals[index] > now
                        || is_causal && counts.any(|(needed, applied)| needed > applied)
                    {
                        break;
                    }
                    self.apply(update);
                    has_progressed = true;
                }
            }
        }
    }
}

impl Store {
    /// Returns a history that ends with a final read of the first key by each client.
    pub(crate) fn run(&self) -> History {
        let rng = &mut ChaCha8Rng::seed_from_u64(self.seed);
        let mut replicas = Vec::from_iter((0..self.clients).map(|process| Replica {
            objects: vec![Object::default(); self.keys],
            applied: vec![0; self.clients],
            clock: 0,
            process,
            busy_until: 0,
        }));
        let mut logs = Vec::from_iter(replicas.iter().map(|_| Vec::new()));
        let mut history = History::new();
        let mut now = 0;
        while history.operations().len() < self.operations {
            now += 1;
            let index = rng.random_range(0..self.clients);
            let replica = &mut replicas[index];
            if replica.busy_until >= now {
                continue;
            }
            replica.busy_until = now + rng.random_range(0..self.clients as u64);
            replica.receive(index, &logs, now, self.is_causal);
            let key = rng.random_range(0..self.keys);
            let (operation, effect) = self.call(replica, key, now, rng);
            let mut operation = operation.key(key).during(now, replica.busy_until);
            if rng.random_ratio(self.unknown, 100) {
                operation.outcome = Outcome::Info;
                replica.process += self.clients;
            }
            let is_lost = operation.outcome == Outcome::Info && rng.random();
            if let Some(effect) = effect.filter(|_| !is_lost) {
                let arrivals = (0..self.clients).map(|to| {
                    let slow = self.slow_link * u64::from((index, to) == (0, 1));
                    now + slow + rng.random_range(0..=self.max_delay)
                });
                let update = Update {
                    key,
                    effect,
                    timestamp: (replica.clock + 1, index),
                    dependencies: replica.applied.clone(),
                    arrivals: arrivals.collect(),
                };
                replica.apply(&update);
                logs[index].push(update);
            }
            history.push(operation);
        }
        now += self.max_delay + self.slow_link + self.clients as u64;
        for (index, replica) in replicas.iter_mut().enumerate() {
            replica.receive(index, &logs, now, self.is_causal);
            let read = Operation::new(replica.process, "read", ())
                .key(0)
                .during(now, now);
            history.push(read.ok(replica.objects[0].read(self.model)).mark_final());
        }
        history
    }

    /// Performs a random call at a replica, and returns it with the effect that it is to have.
    fn call(
        &self,
        replica: &Replica,
        key: usize,
        now: u64,
        rng: &mut ChaCha8Rng,
    ) -> (Operation, Option<Effect>) {
        let object = &replica.objects[key];
        let function = self.functions[rng.random_range(0..self.functions.len())];
        let value = self
            .values
            .map_or(now, |values| rng.random_range(0..values));
        let oldest = object.items.values().next().copied();
        let element = oldest.filter(|_| self.values.is_none()).unwrap_or(value);
        let (argument, result, effect) = match function {
            "read" => (Value::Null, object.read(self.model), None),
            "contains" => (
                json!(element),
                json!(object.items.values().any(|item| *item == element)),
                None,
            ),
            "write" if self.model == Model::Kv => {
                (json!([value]), Value::Null, Some(Effect::Write(value)))
            }
            "write" => (json!(value), Value::Null, Some(Effect::Write(value))),
            "cas" => (
                json!([object.read(self.model), value]),
                Value::Null,
                Some(Effect::Write(value)),
            ),
            "append" => (json!(value), Value::Null, Some(Effect::Append(value))),
            "add" => (json!(value), Value::Null, Some(Effect::Add(value))),
            _ => {
                let observed = object.items.iter().filter(|(_, item)| **item == element);
                let effect = Effect::Remove(observed.map(|(timestamp, _)| *timestamp).collect());
                (json!(element), Value::Null, Some(effect))
            }
        };
        (
            Operation::new(replica.process, function, argument).ok(result),
            effect,
        )
    }
}
