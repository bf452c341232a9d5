//! The view of the counter's world.

use concord_counter::keys::saturate;
use concord_counter::{DataKey, Direction};
use concord_model_harness::view::{Event, Events, Reader};

use super::Cluster;
use super::action::{Action, LinkStep, NodeStep, Route};
use super::clients::Sums;
use super::deployment::{Feature, NAMES, path};
use super::node::Node;
use super::reference::{StoreKey, Versions, entry_text};
use crate::reading::Counter;

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Counter>) {
    let mut on_disks = Versions::default();
    if cluster.deployment.audience.is_observed {
        for node in cluster.living() {
            on_disks.join(&on_disk(node));
        }
    }
    for node in &cluster.nodes {
        let reading = nodes.node(node.index, node.is_running.then_some(node.incarnation));
        read_requests(node, &on_disks, reading);
        if node.is_running {
            read_values(node, reading);
            nodes.set_size(node.index, node.committed.0.len());
        }
        nodes.set_tally(node.index, node.clients.tally);
    }
    for message in cluster.lanes.iter().filter_map(|lane| lane.in_flight()) {
        nodes.add_message(message);
    }
    nodes.set_links(&|from, to| {
        let mut links = cluster.lanes.chunks(2);
        let link = links.find(|link| (link[0].route.from, link[0].route.to) == (from, to));
        link.is_some_and(|link| link.iter().all(|lane| !lane.is_cut))
    });
}

/// Returns the entries that the node has written, or that its next process would find.
fn on_disk(node: &Node) -> Versions {
    let store = &node.storage.store;
    if node.is_running {
        return store.running.logged.clone();
    }
    let mut store = store.clone();
    store.running = Default::default();
    store.file.remaining = None;
    // The node's start reports a violation in its recovery.
    _ = store.recover();
    store.database.entries
}

fn read_requests(node: &Node, on_disks: &Versions, reading: &mut Counter) {
    let mut own = on_disks.clone();
    own.0
        .retain(|key, _| StoreKey::parse(key).node == node.name());
    for (index, requested) in node.requested.iter().enumerate() {
        let pending = if node.is_running {
            node.clients.pending(index)
        } else {
            [0; 2]
        };
        let [incremented, decremented] = [0, 1].map(|sum| requested[sum] - pending[sum]);
        let key = path(index);
        let amounts = |sums: &Sums| sums.get(&index).copied().unwrap_or_default().into();
        reading.values.entry(key).or_default();
        reading.incremented.insert(key, incremented);
        reading.decremented.insert(key, decremented);
        reading
            .acknowledged
            .insert(key, amounts(&node.clients.acknowledged));
        reading.refused.insert(key, amounts(&node.clients.refused));
        reading.stored.insert(key, own.sums(key).into());
    }
}

fn read_values(node: &Node, reading: &mut Counter) {
    reading.is_repairing = node.replica.is_repairing();
    // A read changes the cache.
    let mut copy = node.spare_copy();
    for (path, value) in &mut reading.values {
        let key = DataKey::new(path);
        if !copy.replica.refuses_read(&key)
            && let Ok(sums) = copy.sums(&key)
        {
            // A read that has seen a staged count is answered only after that count's commit.
            let staged = node.staged.sums(path);
            let [increments, decrements] = [0, 1].map(|sum| sums[sum].saturating_sub(staged[sum]));
            *value = saturate(increments.saturating_sub(decrements));
        }
    }
}

/// Describes an action whose arguments depend on the state.
pub(super) fn describe(cluster: &Cluster, action: Action) -> Option<String> {
    match action {
        Action::Node(node, step) => describe_at(&cluster.nodes[node], step),
        Action::Link(route, step @ (LinkStep::Send | LinkStep::Deliver)) => {
            Some(describe_traffic(cluster, route, step))
        }
        _ => None,
    }
}

fn describe_at(node: &Node, step: NodeStep) -> Option<String> {
    let (name, store) = (node.name(), &node.storage.store);
    let count = |key, direction: Direction, earlier| {
        let verb = ["increments", "decrements"][direction as usize];
        let amount = node.deployment.amount(key, node.counts + earlier);
        format!("{verb} /{} by {amount}", path(key))
    };
    let text = match step {
        NodeStep::Increment(key) => count(key, Direction::Incr, 0),
        NodeStep::Decrement(key) => count(key, Direction::Decr, 0),
        NodeStep::Write(key, direction) => count(key, direction, 0) + ", and commits",
        NodeStep::Stream(key) => count(key, Direction::Incr, 0) + ", commits and publishes",
        NodeStep::Transaction(key) => format!(
            "{} and {} in one transaction",
            count(key, Direction::Incr, 0),
            count((key + 1) % node.deployment.keys, Direction::Decr, 1)
        ),
        NodeStep::CountAll => {
            ["increments", "decrements"][node.index % 2].to_owned() + " every key"
        }
        NodeStep::Sync if store.running.syncing.is_some() => {
            "notes that its sync has ended".to_owned()
        }
        NodeStep::DamageEntry(index) => {
            let (key, version) = store.database.entries.iter_from("").nth(index)?;
            format!(
                "loses the stored entry {} to damage",
                entry_text(key, version)
            )
        }
        NodeStep::Backup if !node.is_running => {
            return Some(format!(
                "the store of {name} is backed up while {name} is down"
            ));
        }
        _ => return None,
    };
    Some(format!("{name} {text}"))
}

fn describe_traffic(cluster: &Cluster, route: Route, step: LinkStep) -> String {
    let (from, to) = (NAMES[route.from], NAMES[route.to]);
    let lane = &cluster.lanes[cluster.lane(route)];
    let text = match (step, lane.flight(cluster.deployment)) {
        (LinkStep::Send, Some(reply)) => {
            return format!("{from} receives {to}'s reply {}", reply.label);
        }
        (_, Some(message)) => return format!("{to} receives {from}'s message {}", message.label),
        (LinkStep::Send, None) if lane.is_standing_by() => {
            format!("{from} prepares to send to {to}")
        }
        (LinkStep::Send, None) => format!("{from} checks what {to} needs"),
        (_, None) => format!("{to} goes on handling {from}'s message"),
    };
    text + route.suffix()
}

pub(super) fn events(cluster: &Cluster, action: Action, events: &mut Events) {
    use LinkStep::{Break, Cut, Lag, ResetReceiver, ResetSender, Stall};
    match action {
        Action::Node(node, step) => node_events(node, step, events),
        Action::Link(_, Break(_) | Cut | Lag | Stall | ResetSender | ResetReceiver) => {
            events.elsewhere(Event::NetworkFault);
        }
        Action::CatchUp if cluster.deployment.feature == Feature::ManyKeys => {
            for (node, host) in cluster.hosts.iter().enumerate() {
                if !host.has_counted_all {
                    node_events(node, NodeStep::CountAll, events);
                }
            }
        }
        // No observed model serves rounds.
        _ => {}
    }
}

fn node_events(node: usize, step: NodeStep, events: &mut Events) {
    use NodeStep::*;
    let event = match step {
        Increment(_) | Stream(_) | Write(_, Direction::Incr) => Event::Increment,
        Decrement(_) | Write(_, Direction::Decr) => Event::Decrement,
        CountAll => [Event::Increment, Event::Decrement][node % 2],
        Transaction(_) => {
            events.at(node, Event::Increment);
            Event::Decrement
        }
        Close => Event::Shutdown,
        Crash => Event::Crash,
        Doom(_) => return events.arm(Event::Crash),
        PowerFailure(_) => Event::PowerFailure,
        DamageLog(_) | DamageEntry(_) | DamageRanges => Event::Damage,
        LoseData => Event::DiskLoss,
        Restore => Event::Restore,
        Copy(_) => Event::Copy,
        Die => Event::Death,
        Backup => return events.arm(Event::Restore),
        Turn | Commit | Read(_) | List | Publish | Sync | Fold | Resize(_) | RemoveLog | Start
        | AddAction(_) | RemoveAction(_) => return,
    };
    events.at(node, event);
}
