//! The view of a cluster.

use std::collections::BTreeSet;

use concord_model_harness::view::{Event, Events, Message, Reader, Tally};
use concord_pullsync::process::Input;
use concord_pullsync::{Message as Sent, Mode, Output};

use super::Cluster;
use super::action::{Action, Call, Restart};
use super::host::Host;
use super::network::Packet;
use super::space::Names;
use crate::reading::Pullsync;

/// The answers and the messages of a node, which only a user's model records.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Clients {
    tally: Tally,
    uploaded: BTreeSet<u8>,
    deleted: BTreeSet<u8>,
}

impl Clients {
    pub(super) fn record(&mut self, input: &Input<Names>, output: &Output<Names>) {
        match (input, output) {
            (_, Output::Send { .. }) => self.tally.sent += 1,
            (Input::Put { mode, chunks }, Output::Placed(placed)) => {
                self.tally.answer(placed.is_ok());
                if placed.is_ok() && *mode == Mode::Upload {
                    self.uploaded
                        .extend(chunks.iter().map(|chunk| chunk.address));
                }
            }
            (Input::Delete { address }, Output::Deleted(deleted)) => {
                self.tally.answer(deleted.is_ok());
                self.deleted.extend(deleted.is_ok().then_some(*address));
            }
            (Input::Evict { addresses }, Output::Evicted(evicted)) => {
                self.tally.answer(evicted.is_ok());
                if let Ok(skipped) = evicted {
                    self.deleted
                        .extend(addresses.iter().filter(|it| !skipped.contains(it)));
                }
            }
            _ => {}
        }
    }
}

pub(super) fn read(cluster: &Cluster, nodes: &mut Reader<'_, Pullsync>) {
    for (node, host) in cluster.hosts.iter().enumerate() {
        if host.is_down {
            nodes.node(node, None);
            continue;
        }
        *nodes.node(node, Some(host.life.into())) = reading(cluster, host);
        let contents = &host.store.contents;
        let intervals = contents
            .sets
            .iter()
            .map(|(_, sealed)| sealed.set.iter().count());
        nodes.set_size(node, contents.chunks.len() + intervals.sum::<usize>());
        nodes.set_tally(node, host.clients.tally);
    }
    for (from, to) in cluster.pairs() {
        for packet in &cluster.link(from, to).packets {
            if let Packet::Message(_, message) = packet {
                let (kind, items) = kind_and_items(message);
                nodes.add_message(Message::new(from.into(), to.into(), kind, items));
            }
        }
    }
    nodes.set_links(&|from, to| {
        let link = cluster.link(from as u8, to as u8);
        link.is_reachable && !link.is_stalled
    });
}

fn reading(cluster: &Cluster, host: &Host) -> Pullsync {
    let contents = &host.store.contents;
    let mut reading = Pullsync {
        uploaded: host.clients.uploaded.clone(),
        deleted: host.clients.deleted.clone(),
        ..Pullsync::default()
    };
    for chunk in &contents.chunks {
        reading.chunks.insert(chunk.address);
        let version = contents.summary(chunk);
        let is_accepted = cluster
            .hosts
            .iter()
            .all(|peer| peer.store.accepts_any(version));
        // A drawing shows what the node itself reads, so only a user's properties see the peers' batches.
        if host.store.is_bad(chunk.address) || cluster.audience.is_observed && !is_accepted {
            reading.invalid.insert(chunk.address);
        }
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
    reading
}

fn kind_and_items(message: &Sent<Names>) -> (&'static str, usize) {
    match message {
        Sent::Syn => ("syn", 0),
        Sent::Ack { .. } | Sent::AckWithEpochs { .. } => ("ack", 0),
        Sent::Ruid { .. } => ("ruid", 0),
        Sent::GetRange { .. } => ("get_range", 0),
        Sent::Offer { hashes, .. } => ("offer", hashes.len()),
        Sent::Want { .. } => ("want", 0),
        Sent::Delivery(_) => ("delivery", 1),
        Sent::Cancel { .. } => ("cancel", 0),
    }
}

pub(super) fn events(action: Action, events: &mut Events) {
    use Action::*;
    match action {
        Call(node, call) => call_events(node.into(), call, events),
        Restart(node, restart) => {
            events.at(node.into(), restart_event(restart));
            if restart == self::Restart::Backup {
                events.arm(Event::Restore);
            }
        }
        Reopen(node) => events.at(node.into(), Event::Shutdown),
        Inject(fault) if fault.crashes => events.arm(Event::Crash),
        Inject(_) => events.elsewhere(Event::StoreError),
        Expire(_) | Timeout(..) | Refuse(..) | Stall(..) | Trickle(..) | Disconnect(..)
        | Partition(..) | Forge(..) | Request(..) => {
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
        Upload(_) | UploadSeries(_) | UploadForeign | UploadPaidTwice | PutLatest(_)
        | Restamp(_) | Republish(..) => {
            events.at(node, Event::Upload);
        }
        // A real node checks its clients' chunks, so these stand for records that have gone bad.
        UploadInvalid | UploadZero => {
            events.at(node, Event::Upload);
            events.at(node, Event::Damage);
        }
        Revert(_) | Mistake => {
            events.at(node, Event::Upload);
            events.at(node, Event::Delete);
            if call == Mistake {
                events.arm(Event::Restore);
            }
        }
        Delete(_) | DeleteLost | Evict => events.at(node, Event::Delete),
        Close => events.arm(Event::Shutdown),
        Damage(..) => events.at(node, Event::Damage),
        Snapshot => events.arm(Event::Restore),
        Depth(_) | Mend => {}
    }
}

fn restart_event(restart: Restart) -> Event {
    use Restart::*;
    match restart {
        Clean | Often | AcceptBatch | SwapBatch | Backup | AcceptLoss | Downgrade | Upgrade => {
            Event::Shutdown
        }
        Kill | Outage => Event::Crash,
        Death => Event::Death,
        PowerLoss => Event::PowerFailure,
        Restore => Event::Restore,
        LoseStore => Event::DiskLoss,
        Rebuild | Salvage(_) => Event::Damage,
    }
}
