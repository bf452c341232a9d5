//! The actions that a cluster enables.

use concord_pullsync::Mode;

use super::Cluster;
use super::action::{
    Action, Call, Damage, Fault, Focus, Loss, Operation, Pick, Publication, Request, Restart,
    Series,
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
    Call::UploadSeries(Series::Rising),
    Call::UploadSeries(Series::Falling),
    Call::UploadSeries(Series::Overtaken),
    Call::UploadSeries(Series::Padded),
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
    Call::Damage(Pick::Middle, Damage::Corrupt),
    Call::Damage(Pick::Middle, Damage::Missing),
    Call::Damage(Pick::Newest, Damage::Missing),
    Call::Damage(Pick::Oldest, Damage::Oversized),
];
const LOSSES: [Loss; 4] = [
    Loss::OldestChunkAndIndex,
    Loss::OldestChunkAndPlaces,
    Loss::NewestEntry,
    Loss::NewestChunkAndEntry,
];

impl Cluster {
    /// Lists the actions of a walk.
    pub(super) fn list_actions(&self, actions: &mut Vec<Action>) {
        for (from, to) in self.pairs() {
            let link = self.link(from, to);
            if from < to && !self.is_silent(from, to) {
                actions.push(Action::Settle(from, to));
            }
            if !link.packets.is_empty() {
                actions.push(Action::Flush(from, to));
            }
            actions.extend(link.lanes().map(|lane| Action::Deliver(from, to, lane)));
        }
        self.list_connections(actions);
        self.list_notices(actions);
        self.list_evictions(actions);
        self.list_resumptions(actions);
        self.list_timers(actions);
        self.list_interruptions(actions);
        let foci = self.nodes().map(Focus::Node).chain([Focus::Environment]);
        actions.extend(foci.filter(|focus| *focus != self.focus).map(Action::Focus));
        match self.focus {
            Focus::Node(node) => self.list_events(node, actions),
            Focus::Environment => self.list_environment(actions),
        }
    }

    /// Lists the faults of connections and stores, and the requests of other implementations.
    pub(super) fn list_environment(&self, actions: &mut Vec<Action>) {
        for (one, other) in self.pairs().filter(|(one, other)| one < other) {
            let link = self.link(one, other);
            let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
            list(Action::Disconnect(one, other), link.is_connected);
            list(
                Action::Partition(one, other),
                link.is_reachable && self.hosts.len() > 2,
            );
            // Nodes with one overlay refuse each other.
            let are_twins = self.host(one).store.overlay == self.host(other).store.overlay;
            list(Action::Join(one, other), !link.is_reachable && !are_twins);
        }
        self.list_faults(actions);
        self.list_requests(actions);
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
                RepeatedWant,
                NegativeBin,
            ];
            actions.extend(requests.map(|request| Action::Request(1, 0, request)));
        }
    }

    /// Lists the calls and the restarts of a node.
    pub(super) fn list_events(&self, node: u8, actions: &mut Vec<Action>) {
        use Restart::*;
        let host = self.host(node);
        if host.is_dead {
            return;
        }
        if self.audience.is_observed && self.hosts.iter().filter(|host| !host.is_dead).count() > 1 {
            actions.push(Action::Restart(node, Death));
        }
        if host.is_down {
            return actions.push(Action::Restart(node, LoseStore));
        }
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
            [
                Clean, Kill, Outage, PowerLoss, Often, Backup, LoseStore, Rebuild,
            ]
            .map(|restart| Action::Restart(node, restart)),
        );
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        list(
            call(&Call::Evict),
            !contents.chunks.is_empty() && host.eviction.is_none(),
        );
        list(call(&Call::Mend), host.store.damage.is_some());
        list(call(&Call::DeleteLost), host.lost_chunk().is_some());
        list(Action::Restart(node, Upgrade), host.is_downgraded);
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

    /// Returns whether a node has nothing to wait for but its retry timer.
    fn awaits_only_retry(&self, node: u8) -> bool {
        let core = self.host(node).core();
        let mut links = self.links.iter().flat_map(|links| links.iter());
        links.all(|link| link.packets.is_empty())
            && !core.exchanges().any(|(stream, _)| core.is_deferred(stream))
    }

    pub(super) fn list_timers(&self, actions: &mut Vec<Action>) {
        let idle = self.nodes().filter(|node| self.timer(*node).is_some());
        actions.extend(idle.map(Action::Idle));
        for node in self.nodes() {
            let is_futile = self.futile_retries[usize::from(node)] == MAX_FUTILE_RETRIES;
            if !is_futile && self.host(node).process.has_retries() && self.awaits_only_retry(node) {
                actions.push(Action::Retry(node));
            }
        }
    }

    /// Returns the stream whose idle timer fires next. All timers have one period, so they take turns.
    pub(super) fn timer(&self, node: u8) -> Option<u32> {
        let streams = self.host(node).streams.open.iter();
        let armed = streams.filter(|(_, open)| open.has_timer);
        armed
            .min_by_key(|(_, open)| open.periods)
            .map(|(stream, _)| *stream)
    }

    /// Lists the steps by which closed nodes restart, and by which nodes connect.
    pub(super) fn list_connections(&self, actions: &mut Vec<Action>) {
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        for node in self.nodes() {
            list(
                Action::Reopen(node),
                self.host(node).core().server().is_closed(),
            );
        }
        for (from, to) in self.pairs() {
            let link = self.link(from, to);
            let are_up = !self.host(from).is_down && !self.host(to).is_down;
            let can_connect = are_up && link.is_reachable && !link.is_connected;
            list(Action::Connect(from, to), can_connect && from < to);
            list(Action::Dial(from, to), can_connect);
            list(
                Action::Identify(from, to),
                link.is_connected && !link.is_identified,
            );
        }
    }

    pub(super) fn list_evictions(&self, actions: &mut Vec<Action>) {
        let evicting = self
            .nodes()
            .filter(|node| self.host(*node).eviction.is_some());
        actions.extend(evicting.map(Action::EndEviction));
    }

    pub(super) fn list_resumptions(&self, actions: &mut Vec<Action>) {
        let may_resume = |node: &u8| self.host(*node).is_down && !self.host(*node).is_dead;
        actions.extend(self.nodes().filter(may_resume).map(Action::Resume));
    }

    pub(super) fn list_notices(&self, actions: &mut Vec<Action>) {
        for (node, peer) in self.pairs() {
            if !self.link(node, peer).lingering.is_empty() {
                actions.push(Action::Notice(node, peer));
            }
        }
    }

    /// Lists the faults of running exchanges, and the retries that do not wait for them.
    pub(super) fn list_interruptions(&self, actions: &mut Vec<Action>) {
        let mut list = |action, is_enabled: bool| actions.extend(is_enabled.then_some(action));
        for (node, host) in (0..).zip(&self.hosts) {
            list(
                Action::Expire(node),
                host.core().exchanges().next().is_some(),
            );
            list(
                Action::EarlyRetry(node),
                host.process.has_retries() && !self.awaits_only_retry(node),
            );
        }
        for (from, to) in self.pairs() {
            let link = self.link(from, to);
            list(
                Action::Stall(from, to),
                link.is_connected && !link.is_stalled && self.hosts.len() > 2,
            );
            list(Action::Trickle(from, to), !link.withheld.is_empty());
            list(
                Action::Refuse(from, to),
                link.packets.iter().any(Packet::is_open),
            );
            for lane in link.lanes() {
                list(Action::Timeout(from, to, lane), true);
            }
            let mut forgeries = link.packets.iter().map(Packet::forgeries);
            for forgery in forgeries.find(|all| !all.is_empty()).unwrap_or_default() {
                list(Action::Forge(from, to, *forgery), true);
            }
        }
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
