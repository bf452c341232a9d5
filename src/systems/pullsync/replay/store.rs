//! Trace operations on stores, pages and wants (spec 12.5).

use concord_trace::{Answer, Args, Flaw};
use serde_json::{Value, json};

use super::code;
use super::json::{self, address, addresses, bytes};
use super::node::{Read, Replica, call};
use crate::error::StoreError;
use crate::server::{Ending, process_want};
use crate::space::{Address, Real};
use crate::store::{self, Mode, Page, Placed, Storage};

/// The bin and ID range for which to collect a page, and whether the idle timer fires.
#[derive(Clone, Copy, Debug)]
pub(super) struct Range {
    /// The bin, and the first and last bin ID.
    pub(super) bounds: (i32, u64, u64),
    pub(super) timer: store::Timer,
}

const MODES: &[(&str, Mode)] = &[
    ("upload", Mode::Upload),
    ("sync", Mode::Sync),
    ("cache", Mode::Cache),
];

impl Range {
    pub(super) fn read(args: &Args<'_>) -> Result<Self, Flaw> {
        Ok(Self {
            bounds: (json::any_bin(args)?, args.u64("from")?, args.u64("to")?),
            timer: json::timer(args)?,
        })
    }
}

/// Returns the parser for `op`, if it is a store operation.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "chunk_put" => |args, _| {
            let mode = args.choice("mode", MODES)?;
            let chunks = json::chunks(args, "chunks")?;
            call(move |node| match node.put(mode, &chunks) {
                Ok(placed) => Ok(Answer::Returns(placed.iter().map(place).collect())),
                Err(StoreError::Superseded(_)) => Ok(Answer::Fails("superseded")),
                Err(error) => Err(code::store(error)),
            })
        },
        "chunk_delete" => |args, _| {
            let address = address(args, "address")?;
            call(move |node| {
                // In a trace, a deletion is upstream's garbage collection, which leaves no tombstone.
                let existed = node.disk.evict(&address).map_err(code::store)?;
                Ok(Answer::Returns(json!({ "existed": existed })))
            })
        },
        "chunk_has" => |args, _| {
            let address = address(args, "address")?;
            call(move |node| {
                let exists = node.disk.has(&address).map_err(code::store)?;
                Ok(Answer::Returns(exists.into()))
            })
        },
        "chunk_get" => |args, _| {
            let addresses = addresses(args, "addresses")?;
            call(move |node| {
                let chunks = addresses.iter().map(|address| node.disk.chunk(address));
                let chunks = chunks.collect::<Result<Option<Vec<_>>, _>>();
                Ok(match chunks.map_err(code::store)? {
                    Some(chunks) => Answer::Returns(json::chunk_list(&chunks)),
                    None => Answer::Fails("not_found"),
                })
            })
        },
        "bin_index" => |args, _| {
            let bin = json::bin(args)?;
            call(move |node| {
                let entries = node.disk.entries(bin);
                let entries = entries.map(|(id, address)| json!([id, address]));
                Ok(Answer::Returns(entries.collect()))
            })
        },
        "cursors" => |_, _| call(cursors),
        "interval_chunks" => |args, _| {
            let range = Range::read(args)?;
            let limit = json::size(args.integer("limit", 1..=u64::MAX)?);
            call(move |node| node.page(range, limit, interval_chunks))
        },
        "make_offer" => |args, _| {
            let range = Range::read(args)?;
            call(move |node| node.page(range, node.max_page, offer))
        },
        "process_want" => |args, _| {
            let hashes = bytes(args, "hashes")?;
            let bit_vector = bytes(args, "bit_vector")?;
            call(move |Replica { disk, .. }| {
                let Ok(hashes) = json::split(hashes) else {
                    return Ok(Answer::Fails(code::INCONSISTENT_HASH_LENGTH));
                };
                match process_want(disk, &hashes, &bit_vector) {
                    Ok(wanted) => Ok(Answer::Returns(ending(&wanted))),
                    Err(error) => code::handler(error),
                }
            })
        },
        _ => return None,
    })
}

pub(super) fn cursors(node: &mut Replica) -> Result<Answer, Flaw> {
    let cursors = node.disk.cursors().map_err(code::store)?;
    Ok(Answer::Returns(json!(cursors)))
}

impl Replica {
    /// Collects a page for `range`, and returns it as formatted by `told`, or null if it is incomplete.
    fn page(
        &self,
        range: Range,
        limit: usize,
        told: fn(u64, &[Address]) -> Value,
    ) -> Result<Answer, Flaw> {
        match store::collect(&self.disk, range.bounds, limit, range.timer) {
            Ok(Page::Complete { topmost, addresses }) => {
                Ok(Answer::Returns(told(topmost, &addresses)))
            }
            Ok(Page::Waiting { .. }) => Ok(Answer::Returns(Value::Null)),
            Err(error) => code::page(error),
        }
    }
}

fn interval_chunks(topmost: u64, addresses: &[Address]) -> Value {
    json!({"addresses": addresses, "topmost": topmost})
}

fn offer(topmost: u64, addresses: &[Address]) -> Value {
    json!({"topmost": topmost, "hashes": json::concatenated(addresses)})
}

pub(super) fn ending(ending: &Ending<Real>) -> Value {
    json!({"deliveries": json::chunk_list(&ending.deliveries), "missing": ending.missing})
}

fn place(placed: &Placed) -> Value {
    json!({"bin": placed.bin, "bin_id": placed.bin_id, "exists": placed.exists})
}
