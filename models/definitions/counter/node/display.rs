//! Displays the states and actions of the state-transfer models.

use concord_systems::counter::transfer::{Message, Version};
use concord_systems::merkle::Store;
use serde_json::{Map, Value, json};

use super::block_peer::{self, End, Exchange};
use super::host::{DECREMENTS, Ids, NAMES};
use super::transition::{Action, Cluster, LinkStep, NodeStep};
use super::{DriverBug, Transfer};
use crate::checker::{Checkable as _, Mark, MarkKind};
use crate::violation::joined;

pub(super) fn name(model: &Transfer, node: u8) -> &'static str {
    if node < model.nodes {
        NAMES[usize::from(node)]
    } else {
        block_peer::NAME
    }
}

/// Returns the names of the node at this end of the block connection and of the node at the other end.
fn names(end: End) -> [&'static str; 2] {
    match end {
        End::New => [NAMES[0], block_peer::NAME],
        End::Old => [block_peer::NAME, NAMES[0]],
    }
}

pub(super) fn describe(model: &Transfer, action: &Action) -> String {
    let (kind, old) = (model.kind_of(action).replace('_', " "), block_peer::NAME);
    match *action {
        Action::Increment { call } => {
            let (node, key) = model.calls[usize::from(call)];
            let node = name(model, node);
            match key {
                DECREMENTS => format!("decrement k0 by {} at {node}", 1 << call),
                _ => format!("increment k{key} by {} at {node}", 1 << call),
            }
        }
        Action::Link { from, to, .. } => {
            format!("{kind} {}->{}", name(model, from), name(model, to))
        }
        Action::Node { node, step } => {
            let node = name(model, node);
            match step {
                NodeStep::Backup => format!("back up {node}"),
                NodeStep::CloseAndBackup => format!("close {node}, back it up, restart"),
                NodeStep::LoseData => format!("lose the disk of {node}, restart"),
                NodeStep::Damage(entry) if model.driver_bug == Some(DriverBug::DamageTrusted) => {
                    format!("flip a bit in entry {entry} of {node}")
                }
                NodeStep::Damage(entry) => format!("damage entry {entry} of {node}, restart"),
                NodeStep::CloseAndDamage(entry) => {
                    format!("close {node}, damage entry {entry}, restart")
                }
                NodeStep::Crash | NodeStep::Close | NodeStep::Restore => {
                    format!("{kind} {node}, restart")
                }
            }
        }
        Action::Blocks { end, step } => match (step, names(end)) {
            (Exchange::Announce, [to, from]) => format!("announce heads {from}->{to}"),
            (_, [at, _]) => format!("{kind} at {at}"),
        },
        Action::ConnectBlocks | Action::DisconnectBlocks => format!("{kind} a and {old}"),
        Action::CrashInExport => "crash a during its export, restart".to_owned(),
        Action::LoseBlockPeer => format!("lose the disk of {old}, restart"),
        Action::Release => "release withheld entries at a".to_owned(),
        Action::Prune => "prune at a".to_owned(),
        Action::Heartbeat => kind,
    }
}

pub(super) fn mark(model: &Transfer, action: &Action) -> Option<Mark> {
    let at = |kind, node| Mark::new(kind, name(model, node));
    Some(match *action {
        Action::Increment { call } => at(MarkKind::Write, model.calls[usize::from(call)].0),
        Action::Link { from, to, step } => match step {
            LinkStep::Deliver | LinkStep::DeliverLate => {
                at(MarkKind::Message, to).from(name(model, from))
            }
            LinkStep::Connect | LinkStep::Send | LinkStep::SpeedUp => at(MarkKind::Local, from),
            LinkStep::NoticeLag | LinkStep::EndBypass => at(MarkKind::Local, to),
            LinkStep::Disconnect | LinkStep::Cut | LinkStep::SlowDown => at(MarkKind::Fault, from),
        },
        Action::Node {
            node,
            step: NodeStep::Backup,
        } => at(MarkKind::Local, node),
        Action::Node { node, .. } => at(MarkKind::Fault, node),
        Action::Blocks { end, step } => match (step, names(end)) {
            (Exchange::Announce, [to, from]) => Mark::new(MarkKind::Message, to).from(from),
            (_, [at, _]) => Mark::new(MarkKind::Local, at),
        },
        Action::CrashInExport | Action::DisconnectBlocks => at(MarkKind::Fault, 0),
        Action::LoseBlockPeer => at(MarkKind::Fault, model.nodes),
        Action::ConnectBlocks | Action::Release | Action::Prune | Action::Heartbeat => {
            at(MarkKind::Local, 0)
        }
    })
}

pub(super) fn readable(cluster: &Cluster) -> Value {
    let mut parts = Map::new();
    for host in &cluster.hosts {
        let table = host
            .disk
            .table
            .iter()
            .map(|(key, version)| (&**key, *version));
        let mut node = json!({
            "sum": host.disk.sum(),
            "entries": entries(table),
            "generation": host.replica.config().generation.0[15],
            "complete": host.replica.is_complete(),
            "log": log(host.replica.blocks()),
        });
        if host.replica.is_repairing() {
            node["repairing"] = true.into();
        }
        if let Some(backup) = &host.backup {
            node["backup"] = backup.sum().into();
        }
        parts.insert(host.name().to_owned(), node);
    }
    if let Some(peer) = &cluster.block_peer {
        let store = peer.core.store();
        let table = store
            .disk()
            .entries
            .iter()
            .map(|(key, entry)| (&**key, Version::of(entry)));
        let node = json!({"sum": peer.sum(), "entries": entries(table), "log": log(store), "connected": peer.is_connected});
        parts.insert(block_peer::NAME.to_owned(), node);
    }
    for link in &cluster.links {
        let state = match (link.is_open, link.is_cut) {
            (true, _) => "open",
            (_, true) => "cut",
            _ => "closed",
        };
        let mut text = link.in_flight.as_deref().map_or(state.to_owned(), message);
        if link.is_slow {
            text += "; slow";
        }
        if let Some((late, _)) = &link.late {
            text += &format!("; late: {}", message(late));
        }
        let [from, to] = [link.from, link.to].map(|node| NAMES[usize::from(node)]);
        parts.insert(format!("{from}->{to}"), text.into());
    }
    parts.into()
}

/// Abbreviates the key of a sub-counter. For example, `a1+k0` is node `a`, generation 1, counter `k0`.
fn short_key(key: &str) -> Option<String> {
    let [_, _, direction, counter, node, generation] = key.split('/').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let sign = if direction == "decr" { '-' } else { '+' };
    Some(format!(
        "{node}{}{sign}{counter}",
        u128::from_str_radix(generation, 16).ok()?
    ))
}

pub(super) fn entries<'a>(entries: impl Iterator<Item = (&'a str, Version)>) -> String {
    let entries =
        entries.filter_map(|(key, version)| Some(format!("{}={version:?}", short_key(key)?)));
    format!("{{{}}}", joined(entries, " "))
}

pub(super) fn message(message: &Message) -> String {
    match message {
        Message::Compare(ranges) if ranges.iter().any(|range| range.first > range.last) => {
            let sources = ranges[1..]
                .iter()
                .filter_map(|range| range.first.split('/').nth(1));
            format!("report the sources {{{}}}", joined(sources, " "))
        }
        Message::Compare(ranges) if ranges.iter().all(|range| range.len == 0) => {
            "compare summaries".to_owned()
        }
        Message::Compare(ranges) => {
            let keys = ranges.iter().filter_map(|range| short_key(&range.last));
            format!("compare {{{}}}", joined(keys, " "))
        }
        Message::Merge {
            entries: merged,
            depth,
        } => {
            let depth = depth.map_or(String::new(), |depth| format!(", depth {depth}"));
            format!("merge {}{depth}", entries(merged.iter()))
        }
    }
}

fn log(store: &Store<Ids>) -> Value {
    let disk = store.disk();
    json!({
        "blocks": disk.blocks.len(),
        "head_heights": disk.heads.values().collect::<Vec<_>>(),
        "dirty": disk.dirty,
        "fetching": store.fetching().is_some(),
    })
}
