//! The view of a cluster.

use super::Cluster;
use super::action::{Action, Call, Restart};
use crate::view::{Event, Events, Pullsync, Reader};

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Pullsync>) {
    for (node, host) in cluster.hosts.iter().enumerate() {
        if host.is_down {
            nodes.node(node, None);
            continue;
        }
        let contents = &host.store.contents;
        let mut reading = Pullsync::default();
        for chunk in &contents.chunks {
            reading.chunks.insert(chunk.address);
        }
        for (place, address) in contents.index.iter() {
            reading.index.insert(*place, *address);
        }
        for (&(peer, bin), sealed) in contents.sets.iter() {
            // A higher number is the alias of a clone, which is no position in the view.
            if cluster.nodes().contains(&peer) {
                let synced = reading.synced.entry((peer.into(), bin));
                synced.or_default().extend(&sealed.ids);
            }
        }
        for (_, running) in host.core().exchanges() {
            reading.waiting.extend(running.exchange.outstanding());
        }
        *nodes.node(node, Some(host.life.into())) = reading;
    }
}

pub(super) fn events(action: Action, events: &mut Events) {
    use Action::*;
    match action {
        Call(node, call) => call_events(node.into(), call, events),
        Restart(node, restart) => events.at(node.into(), restart_event(restart)),
        Reopen(node) => events.at(node.into(), Event::Shutdown),
        Inject(fault) if fault.crashes => events.arm(Event::Crash),
        Inject(_) => events.elsewhere(Event::StoreError),
        Expire(_) | Timeout(..) | Refuse(..) | Stall(..) | Disconnect(..) | Partition(..)
        | Forge(..) | Request(..) => {
            events.elsewhere(Event::NetworkFault);
        }
        Focus(_) | Idle(_) | Retry(_) | EarlyRetry(_) | Deliver(..) | Flush(..) | Settle(..)
        | Connect(..) | Dial(..) | Identify(..) | Notice(..) | Join(..) | Resume(_)
        | EndEviction(_) => {}
    }
}

fn call_events(node: usize, call: Call, events: &mut Events) {
    use Call::*;
    match call {
        Upload(_) | UploadForeign | UploadInvalid | UploadZero | UploadPaidTwice | PutLatest(_)
        | Restamp(_) | Republish(..) => events.at(node, Event::Upload),
        Revert(_) | Mistake => {
            events.at(node, Event::Upload);
            events.at(node, Event::Delete);
        }
        Delete(_) | Evict => events.at(node, Event::Delete),
        Close => events.arm(Event::Shutdown),
        Damage(..) => events.at(node, Event::Damage),
        Depth(_) | Mend | Snapshot => {}
    }
}

fn restart_event(restart: Restart) -> Event {
    use Restart::*;
    match restart {
        Clean | Often | AcceptBatch | SwapBatch | Backup | AcceptLoss => Event::Shutdown,
        Kill | Outage => Event::Crash,
        PowerLoss => Event::PowerFailure,
        Restore => Event::Restore,
        LoseStore => Event::DiskLoss,
        Rebuild | Salvage(_) => Event::Damage,
    }
}
