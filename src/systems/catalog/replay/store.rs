//! Parses and replays the trace operations on the shared store, including checkpoints and injected read failures (spec
//! 15.3).

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_trace::{Args, Flaw};
use serde_json::{Value, json};
use smol_str::SmolStr;

use super::code::{Code, INJECTED_FAULT, UNKNOWN_CHECKPOINT};
use super::json::{bytes, count, hex, int, nullable_bytes};
use super::{Fields, StepResult};
use crate::Store;
use crate::store::{CommitAt, KeyRange, Memory, Mutation, Op, Pair};

/// The store and its checkpoints, which all nodes share.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) store: Memory,
    checkpoints: BTreeMap<SmolStr, Memory>,
    /// The number of upcoming reads of the catalog version that fail by injection.
    faults: u64,
}

/// A trace operation on the store, which has captured its parsed arguments.
pub(super) type Call = Box<dyn FnOnce(&mut Shared) -> StepResult>;

/// The arguments of a scan.
struct Scan {
    start: Option<Bytes>,
    end: Option<Bytes>,
    limit: i64,
    ts: u64,
}

/// A parser for the arguments of one store operation.
type Read = fn(&mut Fields<'_, '_>) -> Result<Call, Flaw>;

/// Returns the argument parser for `op`, if it is a store operation.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "put_at" => |of| {
            let key = of.read("key", bytes)?;
            let value = of.read("value", bytes)?;
            let commit_ts = of.read("commit_ts", Args::u64)?;
            let expire_at = of.read("expire_at", Args::u64)?;
            call(move |shared| {
                shared.store.put_at(key, value, commit_ts, expire_at)?;
                Ok(Value::Null)
            })
        },
        "delete_at" => |of| {
            let key = of.read("key", bytes)?;
            let commit_ts = of.read("commit_ts", Args::u64)?;
            call(move |shared| {
                shared.store.delete_at(key, commit_ts)?;
                Ok(Value::Null)
            })
        },
        "get_at" => |of| {
            let key = of.read("key", bytes)?;
            let ts = of.read("ts", Args::u64)?;
            call(move |shared| Ok(hex(shared.store.get_at(&key, ts)?)))
        },
        "exists_at" => |of| {
            let key = of.read("key", bytes)?;
            let ts = of.read("ts", Args::u64)?;
            call(move |shared| Ok(shared.store.exists_at(&key, ts)?.into()))
        },
        "scan_at" => |of| {
            let scan = Scan::read(of)?;
            call(move |Shared { store, .. }| {
                let found = store.scan_at(scan.range(), scan.limit(), scan.ts)?;
                Ok(pairs(&found))
            })
        },
        "reverse_scan_at" => |of| {
            let scan = Scan::read(of)?;
            call(move |Shared { store, .. }| {
                let found = store.reverse_scan_at(scan.range(), scan.limit(), scan.ts)?;
                Ok(pairs(&found))
            })
        },
        "latest_commit_ts" => |of| {
            let key = of.read("key", bytes)?;
            call(move |shared| Ok(json!(shared.store.latest_commit_ts(&key)?)))
        },
        "last_commit_ts" => |_| call(|shared| Ok(shared.store.last_commit_ts()?.into())),
        "min_retained_ts" => |_| call(|shared| Ok(shared.store.min_retained_ts()?.into())),
        "set_min_retained_ts" => |of| {
            let ts = of.read("ts", Args::u64)?;
            call(move |shared| {
                shared.store.set_min_retained_ts(ts)?;
                Ok(Value::Null)
            })
        },
        "compact" => |of| {
            let min_ts = of.read("min_ts", Args::u64)?;
            call(move |shared| {
                shared.store.compact(min_ts)?;
                Ok(Value::Null)
            })
        },
        "apply_mutations" => |of| {
            let mutations = of.read("mutations", Args::objects)?.into_iter();
            let mutations = mutations.map(|mutation| mutation.exactly(read_mutation));
            let mutations = mutations.collect::<Result<Vec<_>, Flaw>>()?;
            let start_ts = of.read("start_ts", Args::u64)?;
            let commit_at = CommitAt::Exactly(of.read("commit_ts", Args::u64)?);
            call(move |shared| {
                shared.store.apply(&mutations, start_ts, commit_at)?;
                Ok(Value::Null)
            })
        },
        "store_checkpoint" => |of| {
            let name = SmolStr::new(of.read("name", Args::string)?);
            call(move |shared| {
                shared.checkpoints.insert(name, shared.store.checkpoint()?);
                Ok(Value::Null)
            })
        },
        "store_rollback" => |of| {
            let name = SmolStr::new(of.read("name", Args::string)?);
            call(move |shared| {
                let checkpoint = shared.checkpoints.get(&name).ok_or(UNKNOWN_CHECKPOINT)?;
                shared.store.rollback(checkpoint)?;
                Ok(Value::Null)
            })
        },
        "fail_version_reads" => |of| {
            let count = of.read("count", count)?;
            call(move |shared| {
                shared.faults = count;
                Ok(Value::Null)
            })
        },
        _ => return None,
    })
}

/// Defers an operation until its step is replayed.
fn call(operation: impl FnOnce(&mut Shared) -> StepResult + 'static) -> Result<Call, Flaw> {
    Ok(Box::new(operation))
}

fn read_mutation(of: &mut Fields<'_, '_>) -> Result<Mutation, Flaw> {
    let op = of.read("op", Args::string)?;
    let key = of.read("key", bytes)?;
    let value = of.read("value", |args, field| args.optional(field, bytes))?;
    let expire_at = of.read("expire_at", |args, field| args.optional(field, Args::u64))?;
    let op = match op {
        "put" => Op::Put {
            value: value.unwrap_or_default(),
            expire_at: expire_at.unwrap_or_default(),
        },
        "delete" => Op::Delete,
        _ => Op::Unknown,
    };
    Ok(Mutation { key, op })
}

impl Scan {
    fn read(of: &mut Fields<'_, '_>) -> Result<Self, Flaw> {
        Ok(Self {
            start: of.read("start", nullable_bytes)?,
            end: of.read("end", nullable_bytes)?,
            limit: of.read("limit", int)?,
            ts: of.read("ts", Args::u64)?,
        })
    }

    fn range(&self) -> KeyRange<'_> {
        let start = self.start.as_deref().unwrap_or_default();
        KeyRange::new(start, self.end.as_deref())
    }

    /// Returns the scan's limit, treating a negative one as 0.
    fn limit(&self) -> usize {
        usize::try_from(self.limit.max(0)).unwrap_or(usize::MAX)
    }
}

impl Shared {
    /// Fails if an injected read failure is pending, and consumes it. Call it before each read of the catalog version
    /// that a trace can make fail.
    pub(super) fn version_read(&mut self) -> Result<(), Code> {
        match self.faults.checked_sub(1) {
            None => Ok(()),
            Some(left) => {
                self.faults = left;
                Err(INJECTED_FAULT)
            }
        }
    }
}

fn pairs(pairs: &[Pair]) -> Value {
    let told = |pair: &Pair| json!({"key": hex(&pair.key), "value": hex(&pair.value)});
    pairs.iter().map(told).collect()
}
