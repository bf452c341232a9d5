//! Trace operations on epochs, and on lost or restored stores (spec 12.5).

use serde_json::Value;
use smol_str::SmolStr;

use crate::pullsync::store::{Disk, Storage};
use crate::replay::{Answer, Flaw};

use super::code;
use super::json;
use super::names::not_created;
use super::node::{self, Read, Replica};

/// A trace operation on a whole store: beginning or listing epochs, or copying or replacing the store.
#[derive(Debug)]
pub(super) enum Call {
    Begin { id: u64 },
    List,
    Copy { name: SmolStr },
    Replace { by: Option<SmolStr> },
}

/// Returns the parser for `op`, if it is an operation on a whole store.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "epoch_begin" => |args, _| {
            let id = json::epoch_id(args)?;
            call(Call::Begin { id })
        },
        "epochs" => |_, _| call(Call::List),
        "store_copy" => |args, names| {
            let name = names.copies.renewed(args, "copy")?;
            call(Call::Copy { name })
        },
        "store_replace" => |args, names| {
            let known = |args: &_, field: &str| names.copies.known(args, field);
            let by = args.nullable("copy", known)?;
            call(Call::Replace { by })
        },
        _ => return None,
    })
}

fn call(call: Call) -> Result<node::Call, Flaw> {
    Ok(node::Call::Epoch(call))
}

impl Replica {
    pub(super) fn epoch(&mut self, call: Call) -> Result<Answer, Flaw> {
        match call {
            Call::Begin { id } => self.disk.begin_epoch(id),
            Call::List => {
                let epochs = self.disk.epochs().map_err(code::store)?;
                return Ok(Answer::Returns(json::epoch_list(&epochs)));
            }
            Call::Copy { name } => {
                self.copies.insert(name, self.disk.clone());
            }
            Call::Replace { by } => {
                self.disk = match by {
                    None => Disk::of(self.overlay),
                    Some(name) => {
                        let copy = self.copies.get(&name).cloned();
                        copy.ok_or_else(|| not_created("copy", &name))?
                    }
                };
            }
        }
        Ok(Answer::Returns(Value::Null))
    }
}
