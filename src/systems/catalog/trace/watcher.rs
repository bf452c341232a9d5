//! Parses and replays the trace operations of a node's watcher, which syncs its engine with the catalog (spec 15.6).

use concord_trace::Flaw;
use serde_json::{Value, json};

use super::Fields;
use super::code::Code;
use super::json::{count, int};
use super::node::{Node, Plan, Read, call, plan};
use super::store::Shared;
use crate::durable::{Reading, Syncing};
use crate::strategy::{Level, Settings};
use crate::{Error, Snapshot};

/// Returns the argument parser for `op`, if it is a watcher operation at this feature level.
pub(super) fn reader(op: &str, level: Level) -> Option<Read> {
    Some(match (op, level) {
        ("sync_once", _) => |of, level| {
            let batch = read_batch(of, level)?;
            call(move |node, shared, settings| {
                node.sync(batch, shared, settings)?;
                Ok(Value::Null)
            })
        },
        ("watch", _) => |of, level| {
            let ticks = of.read("ticks", count)?;
            let batch = read_batch(of, level)?;
            call(move |node, shared, settings| {
                let mut errors = Vec::new();
                for _ in 0..=ticks {
                    let before = node.engine.version();
                    match node.sync(batch, shared, settings) {
                        Err(Code(code)) => errors.push(code),
                        // Further ticks would change nothing either.
                        Ok(()) if node.engine.version() == before => break,
                        Ok(()) => {}
                    }
                }
                Ok(json!({"errors": errors, "version": node.engine.version()}))
            })
        },
        ("watch_read", Level::One) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                shared.version_read()?;
                let reading = Reading::begin(&shared.store)?;
                let newer = reading.version > node.engine.version();
                let finish = || reading.finish(&shared.store, settings);
                let found = newer.then(finish).transpose()?;
                node.keep(name, Plan::Watch(found));
                Ok(json!({"newer": newer, "version": reading.version}))
            })
        },
        ("watch_apply", Level::One) => |of, _| {
            let name = plan(of)?;
            call(move |node, _, _| {
                let Some(found) = node.take(name, Plan::watch)? else {
                    return Ok(Value::Null);
                };
                match node.engine.apply_snapshot(found.version, &found.routes) {
                    Ok(()) | Err(Error::SnapshotVersionStale { .. }) => Ok(Value::Null),
                    Err(error) => Err(error.into()),
                }
            })
        },
        _ => return None,
    })
}

/// Reads the maximum number of deltas per sync, which applies only at level 2.
fn read_batch(of: &mut Fields<'_, '_>, level: Level) -> Result<i64, Flaw> {
    match level {
        Level::One => Ok(0),
        Level::Two => of.read("batch", int),
    }
}

impl Node {
    fn sync(&mut self, batch: i64, shared: &mut Shared, settings: &Settings) -> Result<(), Code> {
        shared.version_read()?;
        let sync = Syncing::begin(batch);
        Ok(sync.finish(&shared.store, &mut self.engine, settings)?)
    }
}

impl Plan {
    fn watch(self) -> Result<Option<Snapshot>, Self> {
        match self {
            Self::Watch(found) => Ok(found),
            other => Err(other),
        }
    }
}
