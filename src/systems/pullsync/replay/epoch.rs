//! Trace operations on epochs, and on lost or restored stores (spec 12.5).

use concord_trace::Answer;
use serde_json::Value;

use super::code;
use super::json;
use super::names::not_created;
use super::node::{Read, call};
use crate::store::{Disk, Storage};

/// Returns the parser for `op`, if it is an operation on a whole store.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "epoch_begin" => |args, _| {
            let id = json::epoch_id(args)?;
            call(move |node| {
                node.disk.begin_epoch(id);
                Ok(Answer::Returns(Value::Null))
            })
        },
        "epochs" => |_, _| {
            call(|node| {
                let epochs = node.disk.epochs().map_err(code::store)?;
                Ok(Answer::Returns(json::epoch_list(&epochs)))
            })
        },
        "store_copy" => |args, names| {
            let name = names.copies.renewed(args, "copy")?;
            call(move |node| {
                node.copies.insert(name, node.disk.clone());
                Ok(Answer::Returns(Value::Null))
            })
        },
        "store_replace" => |args, names| {
            let known = |args: &_, field: &str| names.copies.known(args, field);
            let name = args.nullable("copy", known)?;
            call(move |node| {
                node.disk = match name {
                    None => Disk::of(node.overlay),
                    Some(name) => {
                        let copy = node.copies.get(&name).cloned();
                        copy.ok_or_else(|| not_created("copy", &name))?
                    }
                };
                Ok(Answer::Returns(Value::Null))
            })
        },
        _ => return None,
    })
}
