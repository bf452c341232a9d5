//! The view of the state-transfer model.

use concord_systems::counter::Direction;
use concord_systems::counter::transfer::Replica;

use super::Transfer;
use super::host::{DECREMENTS, counter};
use super::transition::{Action, Cluster, LinkStep, NodeStep};
use crate::view::{Counter, Event, Events, Observable, Reader};

/// The numbers of the sums of `k0`, which is the only counter of an observed model.
const SUMS: [u8; 2] = [0, DECREMENTS];

impl Observable for Transfer {
    type Reading = Counter;

    fn read(&self, cluster: &Cluster, nodes: &mut Reader<'_, Counter>) {
        let (_, key) = counter(0);
        for (node, host) in (0..).zip(&cluster.hosts) {
            let requested = SUMS.map(|sum| {
                let calls = self.amounts(node).filter(|(counted, _)| *counted == sum);
                let made = calls.map(|(_, amount)| amount & cluster.acknowledged);
                made.sum::<u64>().into()
            });
            let sums = [Direction::Incr, Direction::Decr].map(|direction| {
                let Ok(sum) = Replica::exact_sum(&host.disk.table, direction, &key);
                sum
            });
            let reading = nodes.node(node.into(), Some(host.incarnation(self)));
            reading.set("k0", requested, Some(sums));
        }
    }

    fn events(&self, _: &Cluster, action: &Action, events: &mut Events) {
        let (node, event) = match *action {
            Action::Increment { call } => match self.calls[usize::from(call)] {
                (node, DECREMENTS) => (node, Event::Decrement),
                (node, _) => (node, Event::Increment),
            },
            Action::Node { node, step } => match step {
                NodeStep::Crash => (node, Event::Crash),
                NodeStep::Close | NodeStep::CloseAndBackup => (node, Event::Shutdown),
                NodeStep::LoseData => (node, Event::DiskLoss),
                NodeStep::Restore => (node, Event::Restore),
                NodeStep::Damage(_) | NodeStep::CloseAndDamage(_) => (node, Event::Damage),
                NodeStep::Backup => return,
            },
            Action::Link {
                step: LinkStep::Disconnect | LinkStep::Cut | LinkStep::SlowDown,
                ..
            } => return events.elsewhere(Event::NetworkFault),
            _ => return,
        };
        events.at(node.into(), event);
    }
}
