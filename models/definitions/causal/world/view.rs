//! The view of the world. A clone is no node of the view, although its messages reach the others.

use super::Cluster;
use super::action::{Action, CLONE, HostStep, LinkStep};
use crate::view::{Causal, Event, Events, Reader};

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Causal>) {
    for (number, host) in cluster.each_host().filter(|(number, _)| *number != CLONE) {
        let replica = host.process.as_ref().map(|process| process.replica());
        let reading = nodes.node(number, replica.map(|replica| replica.incarnation()));
        if let Some(replica) = replica {
            let messages = cluster.ledger.messages.iter();
            *reading = Causal::of(replica.store(), &mut messages.map(|message| message.id));
        }
    }
}

pub(super) fn events(cluster: &Cluster, action: Action, events: &mut Events) {
    use HostStep::*;
    use LinkStep::{Cut, Disconnect, Duplicate, Lose, Malformed, WeakExchange};
    let (host, step) = match action {
        Action::Host(host, step) => (host, step),
        Action::Link(.., Malformed | Duplicate | Disconnect | Lose | Cut | WeakExchange) => {
            return events.elsewhere(Event::NetworkFault);
        }
        Action::Link(..) | Action::Select(_) | Action::Aim(_) => return,
    };
    let has_backup = cluster.hosts[host]
        .as_ref()
        .is_some_and(|host| host.backup.is_some());
    let occurred: &[Event] = match step {
        Call(_) | CallOn(..) => &[Event::Broadcast],
        Close | AcceptLoss => &[Event::Shutdown],
        Crash => &[Event::Crash],
        Restart => &[Event::Crash, Event::Broadcast],
        Fork if has_backup => &[Event::Restore, Event::Broadcast],
        Fork => &[Event::DiskLoss, Event::Broadcast],
        InterruptCheckpoint
        | InterruptCheckpointAfter(_)
        | InterruptStartAfter(_)
        | FailSync
        | FailOperation
        | FailAfter(_)
        | FailEnvironment => return events.arm(Event::Crash),
        LosePower(_) | Tear(..) => &[Event::PowerFailure],
        Damage(..) | LoseCheckpoint => &[Event::Damage],
        LoseDisk => &[Event::DiskLoss],
        Restore => &[Event::Restore],
        Clone => &[Event::Copy],
        Expire | Checkpoint | Start | ScanCopies | ScanAllCopies | Backup | Die => &[],
    };
    for event in occurred {
        if host == CLONE {
            events.elsewhere(*event);
        } else {
            events.at(host, *event);
        }
    }
}
