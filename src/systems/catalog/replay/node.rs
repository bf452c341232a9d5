//! Replays the trace operations that run on a node, and tracks each node's engine and half-finished operations, which
//! traces call *plans* (spec 15.4).

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use bytes::Bytes;
use concord_trace::{Args, Flaw};
use serde_json::Value;
use smol_str::SmolStr;

use super::code::{Code, NODE_DOWN, NODE_RUNNING, UNKNOWN_PLAN};
use super::revision::Revision;
use super::store::Shared;
use super::{Fields, StepResult, deltas, durable, engine, watcher};
use crate::durable::{Snapshot, Syncing};
use crate::settings::{Level, Settings};
use crate::{Engine, EngineOptions, SavePlan, SplitPlan};

/// The nodes that the trace's header declares.
#[derive(Debug)]
pub(super) struct Nodes {
    /// The nodes; `None` while a node is down.
    slots: Vec<Option<Node>>,
    revision: Revision,
}

/// A running node in a replay: its engine, and its half-finished operations by name.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) engine: Engine,
    pub(super) revision: Revision,
    plans: BTreeMap<SmolStr, Plan>,
}

/// An operation that one trace step has prepared, and that a later step completes.
#[derive(Debug)]
pub(super) enum Plan {
    Save(SavePlan),
    Split(Box<SplitPlan>),
    /// A bootstrap that has read this snapshot.
    Bootstrap(Snapshot),
    /// A counted access to this key, whose route reached the split threshold.
    Access(Bytes),
    /// A sync that has read the store.
    Watch(Syncing),
}

/// A trace operation that runs on one node.
pub(super) enum Call {
    Start(EngineOptions),
    Crash,
    WhileUp(Operation),
}

/// An operation on a running node, which has captured its parsed arguments.
type Operation = Box<dyn FnOnce(&mut Node, &mut Shared, &Settings) -> StepResult>;

/// A parser for the arguments of one node operation, except the argument `node`.
pub(super) type Read = fn(&mut Fields<'_, '_>, Level) -> Result<Call, Flaw>;

/// Returns the argument parser for `op`, if it is a node operation at this feature level.
pub(super) fn reader(op: &str, level: Level) -> Option<Read> {
    Some(match op {
        "start" => |of, level| {
            let default_route = of.read("default_route", Args::bool)?;
            let split_threshold = match level {
                Level::One => NonZeroU64::new(of.read("threshold", Args::u64)?),
                Level::Two => None,
            };
            Ok(Call::Start(EngineOptions {
                default_route,
                split_threshold,
                ..EngineOptions::default()
            }))
        },
        "crash" => |_, _| Ok(Call::Crash),
        _ => {
            let read = durable::reader(op, level).or_else(|| engine::reader(op, level));
            let read = read.or_else(|| watcher::reader(op, level));
            return read.or_else(|| deltas::reader(op, level));
        }
    })
}

/// Defers an operation on a running node until its step is replayed.
pub(super) fn call(
    operation: impl FnOnce(&mut Node, &mut Shared, &Settings) -> StepResult + 'static,
) -> Result<Call, Flaw> {
    Ok(Call::WhileUp(Box::new(operation)))
}

/// Reads the argument `plan`, which names a half-finished operation.
pub(super) fn plan(of: &mut Fields<'_, '_>) -> Result<SmolStr, Flaw> {
    of.read("plan", Args::string).map(SmolStr::new)
}

impl Nodes {
    /// Creates `number` nodes, all down.
    pub(super) fn new(number: usize, revision: Revision) -> Self {
        let slots = (0..number).map(|_| None).collect();
        Self { slots, revision }
    }

    pub(super) fn call(
        &mut self,
        node: usize,
        call: Call,
        shared: &mut Shared,
        settings: &Settings,
    ) -> StepResult {
        let place = &mut self.slots[node];
        match (call, place.as_mut()) {
            (Call::Start(_), Some(_)) => Err(NODE_RUNNING),
            (Call::Start(options), None) => {
                let engine = Engine::new(*settings, options);
                let plans = BTreeMap::new();
                *place = Some(Node {
                    engine,
                    revision: self.revision,
                    plans,
                });
                Ok(Value::Null)
            }
            (_, None) => Err(NODE_DOWN),
            (Call::Crash, Some(_)) => {
                *place = None;
                Ok(Value::Null)
            }
            (Call::WhileUp(operation), Some(node)) => operation(node, shared, settings),
        }
    }
}

impl Node {
    /// Stores a half-finished operation under `name`, replacing any previous one.
    pub(super) fn keep(&mut self, name: SmolStr, plan: Plan) {
        self.plans.insert(name, plan);
    }

    /// Removes and returns the half-finished operation `name`, so it is consumed even if completing it fails. If
    /// `of_kind` rejects it, it stays, and the error is `unknown_plan`.
    pub(super) fn take<T>(
        &mut self,
        name: SmolStr,
        of_kind: fn(Plan) -> Result<T, Plan>,
    ) -> Result<T, Code> {
        let plan = self.plans.remove(&name).ok_or(UNKNOWN_PLAN)?;
        of_kind(plan).map_err(|other| {
            self.keep(name, other);
            UNKNOWN_PLAN
        })
    }

    /// Returns the prepared save with this name, without removing it.
    pub(super) fn save_plan(&mut self, name: &SmolStr) -> Result<&mut SavePlan, Code> {
        match self.plans.get_mut(name) {
            Some(Plan::Save(plan)) => Ok(plan),
            _ => Err(UNKNOWN_PLAN),
        }
    }
}
