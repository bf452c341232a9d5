//! Trace operations on the puller (spec 12.9).

use concord_trace::{Answer, Args, Flaw};
use serde_json::{Value, json};

use super::code;
use super::json::{self, address, hex};
use super::node::{Call, Read, Replica, call};
use crate::epoch::Epoch;
use crate::error::{SealError, StoreError};
use crate::puller::{self, Arrived, Changed, CursorsError, Neighbour, Outcome, Worker};
use crate::space::{Address, Real};
use crate::store::{Storage, interval_key};

const WORKERS: &[(&str, Worker)] = &[("hist", Worker::Hist), ("live", Worker::Live)];

const OUTCOMES: &[(&str, Outcome)] =
    &[("finished", Outcome::Finished), ("failed", Outcome::Failed)];

/// Returns the parser for `op`, if it is a puller operation.
pub(super) fn reader(op: &str) -> Option<Read> {
    Some(match op {
        "hist_next" => |args, _| next(args, Worker::Hist),
        "live_next" => |args, _| next(args, Worker::Live),
        "seal" => |args, _| {
            let peer = address(args, "peer")?;
            let bin = json::bin(args)?;
            let from = args.u64("from")?;
            let topmost = args.u64("topmost")?;
            call(move |node| {
                let sealed = puller::seal(&mut node.disk, &peer, bin, from, topmost);
                Ok(match sealed {
                    Ok(set) => Answer::Returns(hex(set.encode())),
                    Err(SealError::TopmostOutOfRange { .. }) => {
                        Answer::Fails("topmost_out_of_range")
                    }
                    Err(SealError::Store(error)) => return Err(code::store(error)),
                })
            })
        },
        "peer_interval" => |args, _| {
            let peer = address(args, "peer")?;
            let bin = json::bin(args)?;
            call(move |node| {
                let key = interval_key(&peer, bin.into());
                let set = node.disk.intervals(&peer, bin).map_err(code::store)?;
                let value = set.map(|set| hex(set.encode()));
                Ok(Answer::Returns(json!({"key": key, "value": value})))
            })
        },
        "reset_intervals" => |args, _| {
            let peer = args.nullable("peer", address)?;
            let below = args.nullable("below_bin", Args::u64)?.map(narrow);
            call(move |node| {
                let deleted = node.disk.reset_intervals(peer.as_ref(), below);
                Ok(Answer::Returns(deleted.map_err(code::store)?.into()))
            })
        },
        "puller_change" => |args, _| {
            let depth = args.u64("depth")?;
            let peers = neighbours(args, depth)?;
            call(move |node| {
                let change = change(node, narrow(depth), peers);
                Ok(Answer::Returns(changed(&change.map_err(code::store)?)))
            })
        },
        "peer_cursors" => |args, _| {
            let peer = address(args, "peer")?;
            let numbers = |args: &Args<'_>, field: &str| args.integers(field, 0..=u64::MAX);
            let cursors = args.nullable("cursors", numbers)?;
            let epochs = json::epochs(args)?;
            call(
                move |node| match take_cursors(node, peer, cursors.as_deref(), &epochs) {
                    Ok(Arrived { reset, start }) => {
                        let start = json::starts(&start);
                        Ok(Answer::Returns(json!({"reset": reset, "start": start})))
                    }
                    Err(CursorsError::LengthMismatch { .. }) => {
                        Ok(Answer::Fails("cursors_length_mismatch"))
                    }
                    Err(CursorsError::Store(error)) => Err(code::store(error)),
                },
            )
        },
        "worker_done" => |args, _| {
            let peer = address(args, "peer")?;
            let bin = json::bin(args)?;
            let worker = args.choice("worker", WORKERS)?;
            let outcome = args.choice("outcome", OUTCOMES)?;
            call(move |node| {
                node.puller.worker_done(peer, bin, worker, outcome);
                Ok(Answer::Returns(Value::Null))
            })
        },
        _ => return None,
    })
}

fn change(
    node: &mut Replica,
    mut depth: u8,
    mut peers: Vec<Neighbour<Real>>,
) -> Result<Changed<Real>, StoreError> {
    // Upstream's depth 0 has the bins of depth 1, and keeps every peer.
    if depth == 0 && !node.pulls_bin_zero {
        depth = 1;
        for neighbour in &mut peers {
            neighbour.order = neighbour.order.max(depth);
        }
    }
    node.puller.change(&node.disk, depth, &peers)
}

fn take_cursors(
    node: &mut Replica,
    peer: Address,
    cursors: Option<&[u64]>,
    epochs: &[Epoch],
) -> Result<Arrived<Real>, CursorsError> {
    let Replica { disk, puller, .. } = node;
    let set_of_bin_zero = disk.intervals(&peer, 0)?;
    let mut arrived = puller.cursors(disk, peer, cursors, epochs)?;
    // Upstream never deletes this set, which only the operations `seal` and `hist_next` can have written.
    if let Some(set) = set_of_bin_zero
        && !node.pulls_bin_zero
    {
        disk.set_intervals(&peer, 0, &set)?;
        arrived.reset.retain(|bin| *bin != 0);
    }
    Ok(arrived)
}

fn next(args: &Args<'_>, worker: Worker) -> Result<Call, Flaw> {
    let peer = address(args, "peer")?;
    let bin = json::bin(args)?;
    let cursor = args.u64("cursor")?;
    call(move |Replica { disk, .. }| {
        let next = match worker {
            Worker::Hist => puller::hist_next(disk, &peer, bin, cursor),
            Worker::Live => puller::live_next(disk, &peer, bin, cursor),
        };
        Ok(Answer::Returns(json::range(next.map_err(code::store)?)))
    })
}

/// Converts a bin, depth or proximity order to `u8`. Saturating is safe: all values beyond the last bin are equivalent.
fn narrow(number: u64) -> u8 {
    u8::try_from(number).unwrap_or(u8::MAX)
}

fn neighbours(args: &Args<'_>, depth: u64) -> Result<Vec<Neighbour<Real>>, Flaw> {
    let read = |args: &Args<'_>| {
        let peer = address(args, "peer")?;
        let order = args.u64("po")?;
        // An order below the depth stays below it.
        let most = if order < depth { u8::MAX - 1 } else { u8::MAX };
        let order = narrow(order).min(most);
        Ok(Neighbour { peer, order })
    };
    let peers = args.objects("peers")?;
    let peers: Vec<Neighbour<Real>> = peers.iter().map(read).collect::<Result<_, Flaw>>()?;
    let mut listed: Vec<Address> = peers.iter().map(|neighbour| neighbour.peer).collect();
    listed.sort_unstable();
    match listed.windows(2).find(|two| two[0] == two[1]) {
        Some(two) => Err(args.flaw("peers", format!("{:?} is listed twice", two[0]))),
        None => Ok(peers),
    }
}

fn changed(changed: &Changed<Real>) -> Value {
    let stop = changed.stop.iter();
    let stop: Value = stop
        .map(|(peer, bin)| json!({"peer": peer, "bin": bin}))
        .collect();
    json!({
        "fetch": changed.fetch,
        "start": json::starts(&changed.start),
        "stop": stop,
        "drop": changed.drop,
    })
}
