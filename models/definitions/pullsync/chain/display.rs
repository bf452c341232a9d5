//! Formats the states of a chain's nodes for counterexamples.

use concord_systems::pullsync::puller::Worker;
use concord_systems::pullsync::server::{Handler, HandlerState, Server};
use concord_systems::pullsync::{Disk, Mode, Storage as _, Write};
use serde_json::Value;

use super::history::{has_valid_stamp, is_indexed, is_stamped, worker};
use super::protocol::{BIN, Ids, Member, Stream};
use super::text;
use crate::cluster::{changing, letter};
use crate::pullsync::display::{range, ranges};
use crate::readable;
use crate::violation::braced;

/// Formats the pull index as `{1: x, 2: y}`.
pub(super) fn index(disk: &Disk<Ids>) -> String {
    let entries = disk.entries(BIN);
    braced(entries.map(|(number, address)| format!("{number}: {}", text::name(address))))
}

/// Formats the bin IDs of its source that a node has sealed, that is, recorded as synced.
pub(super) fn sealed(disk: &Disk<Ids>) -> String {
    ranges(disk.sets().flat_map(|(_, set)| set.ranges()))
}

/// Formats the chunks in the pull index without their bin IDs, which differ between nodes.
pub(super) fn view(disk: &Disk<Ids>) -> String {
    let indexed = disk.held().filter(|address| is_indexed(disk, **address));
    braced(indexed.map(|address| text::name(*address)))
}

pub(super) fn disk(disk: &Disk<Ids>) -> Value {
    let cached = disk.held().filter(|address| !is_indexed(disk, **address));
    let is_restamped = |address: &&u8| !is_stamped(**address) && has_valid_stamp(disk, address);
    let restamped = disk.held().filter(is_restamped);
    let epochs = disk.epochs().unwrap_or_default();
    let source = disk.overlay().checked_sub(1);
    let met = source.and_then(|peer| disk.epoch_met(&peer).ok()?);
    readable::parts([
        ("index", index(disk).into()),
        ("unindexed", cached.map(|it| text::name(*it)).collect()),
        ("restamped", restamped.map(|it| text::name(*it)).collect()),
        ("sealed", source.map(|_| sealed(disk)).into()),
        ("epochs", epochs.iter().map(|epoch| epoch.id).collect()),
        ("peer's epoch", met.into()),
    ])
}

/// Describes a write in the terms that [`disk`] uses for its effect.
pub(super) fn write(write: &Write<Ids>) -> String {
    match write {
        Write::Put { mode, chunks } => {
            let verb = if *mode == Mode::Cache {
                "cache"
            } else {
                "store"
            };
            let addresses = Vec::from_iter(chunks.iter().map(|chunk| chunk.address));
            format!("{verb} {}", text::names(&addresses))
        }
        Write::Delete { address } => format!("delete {}", text::name(*address)),
        Write::SetIntervals { set, .. } => format!("seal {}", ranges(set.ranges())),
        Write::RemoveIntervals { .. } => "reset the sealed ranges".to_owned(),
        Write::BeginEpoch { id } => format!("begin epoch {id}"),
        Write::MeetEpoch { id: Some(id), .. } => format!("save the peer's epoch {id}"),
        Write::MeetEpoch { id: None, .. } => "forget the peer's epoch".to_owned(),
    }
}

pub(super) fn handler((stream, handler): (&Stream, &Handler<Ids>)) -> String {
    let state = match &handler.state {
        HandlerState::Open => "open".to_owned(),
        HandlerState::Waiting { from, to, .. } => format!("waits for {}", range((*from, *to))),
        HandlerState::Offered { hashes, .. } => format!("offered {}", text::names(hashes)),
        HandlerState::Canceled => "canceled".to_owned(),
        HandlerState::Finished => "finished".to_owned(),
    };
    format!("{} {state}", text::stream(*stream))
}

/// Formats a server's registry of running requests as `peer/ruid: stream`.
pub(super) fn registry(server: &Server<Ids>) -> String {
    braced(server.registered().map(|((peer, ruid), stream)| {
        format!(
            "{}/{}: {}",
            letter(*peer),
            text::ruid(*ruid),
            text::stream(*stream)
        )
    }))
}

/// Formats a worker's state, or its exchange if it has one.
pub(super) fn activity(member: &Member, which: Worker) -> Option<String> {
    let mut exchanges = member.core.node().exchanges();
    let Some((_, running)) = exchanges.find(|(_, running)| running.worker == which) else {
        return Some(format!("{:?}", worker(member, which)?).to_lowercase());
    };
    Some(match running.exchange.outstanding() {
        [] => format!("requests {}", range(running.exchange.range())),
        wanted => format!("wants {}", text::names(wanted)),
    })
}

pub(super) fn memory(member: &Member, nodes: usize) -> Value {
    let node = member.core.node();
    let server = node.server();
    let pending = (0..nodes as u8).flat_map(|peer| {
        let ruids = server.pending(&peer).iter();
        ruids.map(move |ruid| format!("{}/{}", letter(peer), text::ruid(*ruid)))
    });
    // The messages of a step show the progress of its exchanges.
    let state = |which| worker(member, which).map(|it| format!("{it:?}").to_lowercase());
    let workers = state(Worker::Hist).zip(state(Worker::Live));
    let workers = workers.map(|(hist, live)| format!("hist {hist}, live {live}"));
    let failing_open = member.unreachable.then(|| "open".to_owned());
    let failing = changing(&member.core)["failing"]
        .as_str()
        .map(str::to_lowercase);
    readable::parts([
        ("workers", workers.into()),
        ("next failure", failing_open.or(failing).into()),
        ("serves", server.handlers().map(handler).collect()),
        ("pending cancels", pending.collect()),
        ("peer dropped", (!member.listed).then_some(true).into()),
        ("closed", server.is_closed().then_some(true).into()),
        ("halted", node.halted().then_some(true).into()),
    ])
}
