//! Displays the states and actions of the state-transfer models.

use concord_systems::counter::transfer::{Message, Version};
use serde_json::{Map, Value, json};

use super::host::{DECREMENTS, NAMES};
use super::transition::{Action, Cluster, LinkStep, NodeStep};
use super::{DriverBug, Transfer};
use crate::checker::{Checkable as _, Mark, MarkKind};
use crate::violation::joined;

pub(super) fn name(node: u8) -> &'static str {
    NAMES[usize::from(node)]
}

pub(super) fn describe(model: &Transfer, action: &Action) -> String {
    let kind = model.kind_of(action).replace('_', " ");
    match *action {
        Action::Increment { call } => {
            let (node, key) = model.calls[usize::from(call)];
            let node = name(node);
            match key {
                DECREMENTS => format!("decrement k0 by {} at {node}", 1 << call),
                _ => format!("increment k{key} by {} at {node}", 1 << call),
            }
        }
        Action::Link { from, to, .. } => {
            format!("{kind} {}->{}", name(from), name(to))
        }
        Action::Node { node, step } => {
            let node = name(node);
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
        Action::Heartbeat => kind,
    }
}

pub(super) fn mark(model: &Transfer, action: &Action) -> Option<Mark> {
    let at = |kind, node| Mark::new(kind, name(node));
    Some(match *action {
        Action::Increment { call } => at(MarkKind::Write, model.calls[usize::from(call)].0),
        Action::Link { from, to, step } => match step {
            LinkStep::Deliver | LinkStep::DeliverLate => at(MarkKind::Message, to).from(name(from)),
            LinkStep::Connect | LinkStep::Send | LinkStep::SpeedUp => at(MarkKind::Local, from),
            LinkStep::NoticeLag | LinkStep::EndBypass => at(MarkKind::Local, to),
            LinkStep::Disconnect | LinkStep::Cut | LinkStep::SlowDown => at(MarkKind::Fault, from),
        },
        Action::Node {
            node,
            step: NodeStep::Backup,
        } => at(MarkKind::Local, node),
        Action::Node { node, .. } => at(MarkKind::Fault, node),
        Action::Heartbeat => at(MarkKind::Local, 0),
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
        });
        if host.replica.is_repairing() {
            node["repairing"] = true.into();
        }
        if let Some(backup) = &host.backup {
            node["backup"] = backup.sum().into();
        }
        parts.insert(host.name().to_owned(), node);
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
