//! The actions that a cluster enables.

use concord_systems::pullsync::Mode;

use super::Cluster;
use super::action::{
    Action, Call, Damage, Fault, Focus, Loss, Operation, Pick, Publication, Request, Restart,
};
use super::network::Packet;
use super::space::{BINS, FOREIGN_BATCH};

/// A node retries a bad record forever. After this many retries without any write, further ones are omitted, so that
/// the cluster becomes quiet.
const MAX_FUTILE_RETRIES: u8 = 2;

const CALLS: &[Call] = &[
    Call::Upload(1),
    Call::Upload(4),
    Call::Upload(20),
    Call::UploadForeign,
    Call::UploadInvalid,
    Call::UploadZero,
    Call::UploadPaidTwice,
    Call::PutLatest(Mode::Cache),
    Call::PutLatest(Mode::Sync),
    Call::PutLatest(Mode::Upload),
    Call::Close,
    Call::Snapshot,
    Call::Mistake,
];
const CALLS_ON_CHUNKS: &[Call] = &[
    Call::Restamp(Pick::Oldest),
    Call::Restamp(Pick::Newest),
    Call::Republish(Pick::Oldest, Publication::Newer),
    Call::Republish(Pick::Newest, Publication::Newer),
    Call::Republish(Pick::Newest, Publication::Tied),
    Call::Republish(Pick::Newest, Publication::Foreign),
    Call::Revert(Pick::Newest),
    Call::Delete(Pick::Oldest),
    Call::Delete(Pick::Middle),
    Call::Delete(Pick::Newest),
    Call::Evict,
    Call::Damage(Pick::Middle, Damage::Corrupt),
    Call::Damage(Pick::Middle, Damage::Missing),
    Call::Damage(Pick::Newest, Damage::Missing),
    Call::Damage(Pick::Oldest, Damage::Oversized),
];
const LOSSES: [Loss; 3] = [
    Loss::OldestChunkAndPlaces,
    Loss::NewestEntry,
    Loss::NewestChunkAndEntry,
];

impl Cluster {
    pub(super) fn list_actions(&self, actions: &mut Vec<Action>) {
        let is_silent = self
            .links
            .iter()
            .all(|links| links.iter().all(|link| link.packets.is_empty()));
        for node in self.nodes() {
            self.list_timers(node, is_silent, actions);
            for peer in self.nodes().filter(|peer| *peer != node) {
                self.list_link(node, peer, actions);
            }
        }
        let foci = self.nodes().map(Focus::Node).chain([Focus::Environment]);
        actions.extend(foci.filter(|focus| *focus != self.focus).map(Action::Focus));
        match self.focus {
            Focus::Node(node) => self.list_events(node, actions),
            Focus::Environment => {
                self.list_faults(actions);
                self.list_requests(actions);
            }
        }
    }

    fn list_requests(&self, actions: &mut Vec<Action>) {
        // Every node has the same server, so one link is enough for these.
        if self.link(1, 0).is_connected {
            use Request::*;
            let requests = [
                BinZero,
                EarlyWant,
                ResetAfterWant,
                CancelledFirst,
                ShortWant,
                InvalidBin,
                InvertedRange,
                EmptyRange,
                OutOfTurn,
                RepeatedCancel,
            ];
            actions.extend(requests.map(|request| Action::Request(1, 0, request)));
        }
    }

    fn list_events(&self, node: u8, actions: &mut Vec<Action>) {
        use Restart::*;
        let host = self.host(node);
        let contents = &host.store.contents;
        let call = |call: &Call| Action::Call(node, *call);
        actions.extend(CALLS.iter().map(call));
        if !contents.chunks.is_empty() {
            actions.extend(CALLS_ON_CHUNKS.iter().map(call));
            actions.extend(LOSSES.map(|loss| Action::Restart(node, Salvage(loss))));
        }
        actions.extend(
            (0..BINS)
                .filter(|depth| *depth != host.process.depth())
                .map(|depth| call(&Call::Depth(depth))),
        );
        actions.extend(
            [Clean, Kill, PowerLoss, Often, Backup, LoseStore, Rebuild]
                .map(|restart| Action::Restart(node, restart)),
        );
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        list(call(&Call::Mend), host.store.damage.is_some());
        list(Action::Restart(node, Restore), host.backup.is_some());
        list(
            Action::Restart(node, AcceptBatch),
            !host.store.accepts_batch(FOREIGN_BATCH),
        );
        list(
            Action::Restart(node, SwapBatch),
            host.store.accepted_batches.count_ones() == 2,
        );
        // These matter only to a store that has lost chunks before.
        for restart in [AcceptLoss, Salvage(Loss::Format), Salvage(Loss::LostTable)] {
            list(
                Action::Restart(node, restart),
                !contents.history.destroyed.is_empty(),
            );
        }
    }

    fn list_timers(&self, node: u8, is_silent: bool, actions: &mut Vec<Action>) {
        let host = self.host(node);
        let has_retries = host.process.has_retries();
        let mut streams = host.core().exchanges().map(|(stream, _)| stream);
        let is_silent = is_silent && !streams.any(|stream| host.core().is_deferred(stream));
        let is_futile = self.futile_retries[usize::from(node)] == MAX_FUTILE_RETRIES;
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        list(Action::Reopen(node), host.core().server().is_closed());
        list(Action::Idle(node), self.timer(node).is_some());
        list(
            Action::Expire(node),
            host.core().exchanges().next().is_some(),
        );
        list(Action::Retry(node), has_retries && is_silent && !is_futile);
        list(Action::EarlyRetry(node), has_retries && !is_silent);
    }

    /// Returns the first stream whose idle timer runs.
    pub(super) fn timer(&self, node: u8) -> Option<u32> {
        let mut streams = self.host(node).streams.open.iter();
        streams.find_map(|(stream, open)| open.has_timer.then_some(*stream))
    }

    fn list_link(&self, from: u8, to: u8, actions: &mut Vec<Action>) {
        let link = self.link(from, to);
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        if from < to {
            list(Action::Settle(from, to), !self.is_silent(from, to));
            list(
                Action::Connect(from, to),
                link.is_reachable && !link.is_connected,
            );
        }
        if from < to && self.focus == Focus::Environment {
            list(Action::Disconnect(from, to), link.is_connected);
            list(
                Action::Partition(from, to),
                link.is_reachable && self.hosts.len() > 2,
            );
            // Nodes with one overlay refuse each other.
            let are_twins = self.host(from).store.overlay == self.host(to).store.overlay;
            list(Action::Join(from, to), !link.is_reachable && !are_twins);
        }
        list(
            Action::Dial(from, to),
            link.is_reachable && !link.is_connected,
        );
        list(
            Action::Identify(from, to),
            link.is_connected && !link.is_identified,
        );
        list(
            Action::Stall(from, to),
            link.is_connected && !link.is_stalled && self.hosts.len() > 2,
        );
        list(Action::Notice(from, to), !link.lingering.is_empty());
        list(
            Action::Refuse(from, to),
            link.packets.iter().any(Packet::is_open),
        );
        list(Action::Flush(from, to), !link.packets.is_empty());
        let mut is_listed = [false; 16];
        let mut forgeries: &[_] = &[];
        for packet in &link.packets {
            let lane = packet.lane();
            if !is_listed[usize::from(lane.0)] {
                is_listed[usize::from(lane.0)] = true;
                actions.extend([
                    Action::Deliver(from, to, lane),
                    Action::Timeout(from, to, lane),
                ]);
            }
            if forgeries.is_empty() {
                forgeries = packet.forgeries();
            }
        }
        actions.extend(
            forgeries
                .iter()
                .map(|forgery| Action::Forge(from, to, *forgery)),
        );
    }

    fn list_faults(&self, actions: &mut Vec<Action>) {
        use Operation::*;
        let mut list = |operations: &[Operation], after, crashes| {
            for &operation in operations {
                if self.faults.iter().all(|fault| fault.operation != operation) {
                    actions.push(Action::Inject(Fault {
                        operation,
                        after,
                        crashes,
                    }));
                }
            }
        };
        list(
            &[
                Has,
                Get,
                Scan,
                ReadCursors,
                ReadEpochs,
                ReadPeerEpoch,
                ReadSet,
            ],
            0,
            false,
        );
        list(
            &[Put, Delete, Seal, ResetSets, RemoveSet, SavePeerEpoch],
            0,
            false,
        );
        list(&[Get, ReadSet, Put, Delete, RemoveSet], 1, false);
        // One input reads the sets of many bins.
        for after in [2, 4, 7] {
            list(&[ReadSet], after, false);
        }
        list(&[Put, Delete, Seal, SavePeerEpoch], 0, true);
        list(&[Delete, RemoveSet], 1, true);
    }
}
