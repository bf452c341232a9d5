//! The view of the world. A clone is no node of the view, although its messages reach the others.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_causal::replica::MessageId;
use concord_model_harness::view::{Event, Events, Message, Reader};

use super::Cluster;
use super::action::{Action, CLONE, HostStep, LinkStep};
use super::ledger::Messages;
use crate::reading::Causal;

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Causal>) {
    let messages = &cluster.ledger.messages;
    let ids = |set: Messages| -> BTreeSet<MessageId> {
        let members = messages.iter().filter(|message| message.bit & set != 0);
        members.map(|message| message.id).collect()
    };
    for (number, host) in cluster.each_host().filter(|(number, _)| *number != CLONE) {
        let replica = host.process.as_ref().map(|process| process.replica());
        let reading = nodes.node(number, replica.map(|replica| replica.incarnation()));
        for message in messages.iter().filter(|it| it.id.member.index() == number) {
            let causes = reading.submitted.entry(message.id);
            causes.or_insert_with(|| Arc::new(ids(message.past)));
        }
        reading.acknowledged = ids(host.acknowledged);
        if let Some(store) = replica.map(|replica| replica.store()) {
            let all = messages.iter().map(|message| message.id);
            reading.delivered = all.filter(|id| store.contains(*id)).collect();
            reading.waiting = store.waiting().collect();
            reading.elements = Causal::elements_of(store);
            let kept = reading.waiting.len() + store.logged().count();
            let size = reading.elements.len() + store.heads().len() + kept;
            nodes.set_size(number, size);
        }
        nodes.set_tally(number, host.tally);
    }
    for link in cluster.links.iter().filter(|link| !link.joins(CLONE)) {
        for packet in link.in_flight.iter().chain(&link.stray) {
            let (from, to) = (link.sender(packet), link.receiver(packet));
            let items = (packet.change.messages | packet.change.snapshot).count_ones() as usize;
            nodes.add_message(Message::new(from, to, packet.kind.name(), items));
        }
    }
    // An exchange carries messages both ways, whichever end has dialed.
    nodes.set_links(&|one, other| {
        let mut links = cluster.links.iter();
        links.any(|link| link.joins(one) && link.joins(other) && !link.is_cut)
    });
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
        Crash | InterruptStartAfter(_) => &[Event::Crash],
        Restart => &[Event::Crash, Event::Broadcast],
        Fork if has_backup => &[Event::Restore, Event::Broadcast],
        Fork => &[Event::DiskLoss, Event::Broadcast],
        InterruptCheckpoint
        | InterruptCheckpointAfter(_)
        | FailSync
        | FailOperation
        | FailAfter(_)
        | FailEnvironment => return events.arm(Event::Crash),
        LosePower(_) | Tear(..) => &[Event::PowerFailure],
        Damage(..) | LoseCheckpoint => &[Event::Damage],
        LoseDisk => &[Event::DiskLoss],
        Restore => &[Event::Restore],
        Clone => &[Event::Copy],
        Die => &[Event::Death],
        Backup => return events.arm(Event::Restore),
        Expire | Checkpoint | Start | ScanCopies | ScanAllCopies | TryRareInputs => &[],
    };
    for event in occurred {
        if host == CLONE {
            events.elsewhere(*event);
        } else {
            events.at(host, *event);
        }
    }
}
