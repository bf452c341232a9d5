//! Parses and replays the trace operations of a node's watcher, which syncs its engine with the catalog (spec 15.6).

use concord_trace::Flaw;
use serde_json::{Value, json};

use super::Fields;
use super::code::Code;
use super::json::{count, int};
use super::node::{Node, Plan, Read, call, plan};
use super::store::Shared;
use crate::durable::{Step, Syncing};
use crate::settings::{Level, Settings};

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
                let mut sync = Syncing::begin(0);
                while sync.will_read() {
                    match sync.advance(&shared.store, node, settings) {
                        Step::Next(next) => sync = next,
                        Step::Done(result) => {
                            return Err(result
                                .expect_err("only an error ends a sync at a read")
                                .into());
                        }
                    }
                }
                let (version, newer) = sync.read().expect("the sync has read the version");
                node.keep(name, Plan::Watch(sync));
                Ok(json!({"newer": newer, "version": version}))
            })
        },
        ("watch_apply", Level::One) => |of, _| {
            let name = plan(of)?;
            call(move |node, shared, settings| {
                let sync = node.take(name, Plan::watch)?;
                sync.finish(&shared.store, node, settings)?;
                Ok(Value::Null)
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
        Ok(sync.finish(&shared.store, self, settings)?)
    }
}

impl Plan {
    fn watch(self) -> Result<Syncing, Self> {
        match self {
            Self::Watch(sync) => Ok(sync),
            other => Err(other),
        }
    }
}
