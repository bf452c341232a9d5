//! The view of the counter's world.

use concord_counter::{DataKey, Direction};

use super::Cluster;
use super::action::{Action, LinkStep, NodeStep};
use super::deployment::{Feature, path};
use crate::view::{Counter, Event, Events, Reader};

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Counter>) {
    for node in &cluster.nodes {
        let reading = nodes.node(node.index, node.is_running.then_some(node.incarnation));
        // A read changes the cache.
        let mut copy = node.is_running.then(|| node.spare_copy());
        for (index, requested) in node.requested.iter().enumerate() {
            let key = DataKey::new(path(index));
            let answering = copy
                .as_mut()
                .filter(|copy| !copy.replica.refuses_read(&key));
            let sums = answering.and_then(|copy| copy.sums(&key).ok());
            reading.set(path(index), *requested, sums);
        }
    }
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
        Turn | Commit | Read(_) | List | Publish | Sync | Fold | Resize(_) | RemoveLog | Backup
        | Start | AddAction(_) | RemoveAction(_) => return,
    };
    events.at(node, event);
}
