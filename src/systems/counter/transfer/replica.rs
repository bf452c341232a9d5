//! A replica that replicates by state transfer: its publications, merges and peer connections.
//!
//! A replica counts only in the entries of its own generation, and a read adds up the entries of all generations. A
//! node that has lost its disk starts a new generation, so its new counts never compete with those that its peers kept.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use concord_base::map::SortedMap;
use serde::Serialize;

use super::actions::add_implied;
use super::cache::Published;
use super::entries::{Changes, Entries, Version, sorted};
use super::message::{Message, RangeDigest, Reply};
use super::prefetch::Prefetched;
use super::ranges::CoarseRanges;
use super::relay::{Bypass, Report, WriterSuffix};
use super::repair::KeyRange;
use super::root_digest::RootDigest;
use super::sender::{Context, Sender, Suspension};
use super::table::{self, Table};
use super::thresholds::Thresholds;
use crate::keys::{self, Place, place, push_writer, saturate};
use crate::{DataKey, Direction, Generation};

/// Identifies one run of a peer's process. Unlike its generation, it is new after every start.
pub type Incarnation = u64;

/// The connection on which a message has arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Origin<'a> {
    /// The name of the sending node.
    pub node: &'a str,
    /// The number of the connection, which no other open connection of the receiver has.
    pub connection: u64,
    /// The sending process.
    pub incarnation: Incarnation,
}

/// The identity and the limits of a [`Replica`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[non_exhaustive]
pub struct Config {
    /// The name of the node, which is part of its store keys.
    pub node: Arc<str>,
    /// The id under which this process counts. It must be new, unless the process resumes after a graceful close.
    pub generation: Generation,
    /// Whether an earlier process wrote under this generation: see [`Ticket`](super::Ticket).
    pub is_resumed: bool,
    /// The secret of the hash tables, without which clients cannot choose keys that collide. No result depends on it.
    /// The default is the generation, so draw another if clients can learn that.
    #[serde(skip)]
    pub hash_seed: u128,
    /// The size, in bytes, at which a page of entries in a transfer is full.
    pub page_bytes: usize,
    /// The maximum number of entries that one range digest covers.
    pub range_len: usize,
    /// The mean number of entries in a coarse range, with which a replica that has a root digest begins a pass (CTR-39).
    #[serde(skip)]
    pub coarse_len: u64,
    /// The maximum memory, in bytes, for the digests of coarse ranges. Each pass reads the other ranges again.
    #[serde(skip)]
    pub max_digest_bytes: usize,
    /// The maximum size, in bytes, of the queue of unsent changes for one peer.
    pub max_pending_bytes: usize,
    /// The size, in bytes, at which a message with changes is full.
    #[serde(skip)]
    pub message_bytes: usize,
    /// The number of hops that [`Replica::is_complete`] covers.
    pub max_depth: u8,
    #[doc(hidden)]
    #[serde(skip)]
    pub thresholds: Thresholds,
}

impl Config {
    /// Returns the configuration that nodes use, for a generation that was never used before.
    pub fn new(node: &str, generation: Generation) -> Self {
        Self {
            node: node.into(),
            generation,
            is_resumed: false,
            hash_seed: u128::from_le_bytes(generation.0),
            page_bytes: 1 << 19,
            range_len: 64,
            coarse_len: 1024,
            max_digest_bytes: 8 << 20,
            max_pending_bytes: 1 << 20,
            message_bytes: 2 << 20,
            max_depth: 16,
            thresholds: Thresholds::default(),
        }
    }

    /// Returns the last two segments of the store keys that this generation writes.
    pub fn writer(&self) -> String {
        let mut writer = String::new();
        push_writer(&self.node, &self.generation, &mut writer);
        writer
    }
}

/// The result of [`Replica::receive`]. The caller must store the changed entries, atomically, before it does anything else
/// with the replica or acknowledges the step.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Update {
    /// The changed entries and sums.
    pub changes: Changes,
    /// The number of remote commits of a sub-counter that a merge caught up on. A version may stand for several.
    pub merged: u64,
}

/// The result of a merge, for [`Cache::begin_merge`](super::Cache::begin_merge).
/// Unlike an [`Update`], it lists no increases, which would allocate for each entry.
#[derive(Debug, Default)]
pub struct Merged {
    pub(super) changed: Entries,
    /// The version that each changed entry has replaced.
    pub(super) previous: Vec<Version>,
}

impl Merged {
    fn into_update(self) -> Update {
        Update {
            merged: self.changed.commits_since(&self.previous),
            changes: Changes {
                increases: self.changed.increases_over(&self.previous),
                entries: self.changed,
            },
        }
    }
}

/// The replication state of a node: what it owes to each peer, and how far it has caught up with them.
///
/// ```
/// use concord_counter::process::{CommitMode, Incoming, MemoryStore, Options, Process};
/// use concord_counter::shell::Live;
/// use concord_counter::transfer::{Config, Origin};
/// use concord_counter::{DataKey, Direction, Generation};
///
/// let open = |name, generation| {
///     let options = Options::new(Config::new(name, Generation([generation; 16])));
///     Process::open(MemoryStore::default(), options, Live::new())
/// };
/// let (Ok(mut a), Ok(mut b)) = (open("a", 1), open("b", 2));
/// let likes = DataKey::new("likes");
/// Process::count(&mut a, Direction::Incr, "likes", 3)?;
/// a.commit(&[], CommitMode::Synced)?;
/// a.publish_slice()?;
///
/// let from_a = Origin { node: "a", connection: 1, incarnation: 10 };
/// let incarnation_of_b = 20;
/// a.replica.start_sending(incarnation_of_b);
/// while let Some(message) = a.next_message(incarnation_of_b)? {
///     let mut incoming = Incoming::new(vec![message]);
///     b.receive(from_a, &mut incoming)?;
///     a.replica.replied(incarnation_of_b, &incoming.reply);
/// }
/// assert_eq!(b.sums(&likes)?, [3, 0]);
/// # Ok::<(), concord_counter::process::Error<std::convert::Infallible>>(())
/// ```
///
/// After an error of the [`Table`], create a new replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Replica {
    pub(super) config: Config,
    senders: SortedMap<Incarnation, Sender>,
    /// The depth (hops caught up, CTR-25) that each incoming connection last reported, by peer name and connection
    /// number.
    depths: SortedMap<(Arc<str>, u64), Option<u8>>,
    /// The configured peers, which must be connected for this replica to count as caught up.
    pub(super) required: Vec<Arc<str>>,
    /// The ranges in which damage may have destroyed entries, until the repair ends (CTR-31).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) lost: Vec<KeyRange>,
    /// The root digest of the table, if the driver has supplied it (CTR-37).
    // Saved counterexamples have digests of this form.
    #[serde(rename = "summary", skip_serializing_if = "Option::is_none")]
    root_digest: Option<RootDigest>,
    #[serde(skip_serializing_if = "CoarseRanges::is_empty")]
    coarse: CoarseRanges,
    /// The last report of each incoming connection that has sent one, and the process that sent it (CTR-40).
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    reports: SortedMap<(Arc<str>, u64), (Incarnation, Report)>,
    #[serde(skip)]
    bypasses: Vec<Bypass>,
    #[serde(skip)]
    prefetched: Prefetched,
}

impl Replica {
    /// Creates a replica that has no peers yet.
    pub fn new(config: Config) -> Self {
        Self {
            config,
            senders: SortedMap::new(),
            depths: SortedMap::new(),
            required: Vec::new(),
            lost: Vec::new(),
            root_digest: None,
            coarse: CoarseRanges::default(),
            reports: SortedMap::new(),
            bypasses: Vec::new(),
            prefetched: Prefetched::default(),
        }
    }

    /// Sets the root digest of the table, which the replica then keeps current. A pass then ends at once if the peer's
    /// root digest is equal (CTR-37), and otherwise compares coarse ranges first (CTR-39).
    pub fn set_root_digest(&mut self, root_digest: RootDigest) {
        self.root_digest = Some(root_digest);
    }

    /// Returns the replica's identity and limits.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the coarse ranges whose digests the replica keeps (CTR-39).
    pub fn kept_digests(&self) -> impl Iterator<Item = &RangeDigest> {
        self.coarse.iter()
    }

    /// Returns the sum of one direction of a counter, saturating (CTR-9, CTR-30). O(sub-counters).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn sum<T: Table>(table: &T, direction: Direction, key: &DataKey) -> Result<u64, T::Error> {
        Self::exact_sum(table, direction, key).map(saturate)
    }

    /// Like [`Replica::sum`], without saturation. A counter's value is the difference of its exact sums.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn exact_sum<T: Table>(
        table: &T,
        direction: Direction,
        key: &DataKey,
    ) -> Result<u128, T::Error> {
        let prefix = keys::prefix(direction, key);
        let mut sum = 0;
        table.scan(&prefix, &mut |full, version| {
            match place(&prefix, full) {
                Place::Outside => return ControlFlow::Break(()),
                Place::Nested => {}
                Place::Own => sum += u128::from(version.total),
            }
            ControlFlow::Continue(())
        })?;
        Ok(sum)
    }

    /// Queues the versions that a [`Cache`](super::Cache) has committed for the peers, and returns them for the table.
    pub fn publish(&mut self, published: Published) -> Entries {
        if let Some(root_digest) = &mut self.root_digest {
            root_digest.apply(published.root_digest_change);
        }
        let entries = sorted(published.entries);
        self.enqueue(&entries, None);
        entries
    }

    /// Returns the end of the store keys that this generation writes.
    fn own_suffix(&self) -> String {
        let mut suffix = "/".to_owned();
        push_writer(&self.config.node, &self.config.generation, &mut suffix);
        suffix
    }

    /// Joins entries into the table, and queues those that were newer for every peer but `origin`.
    /// `stored` has the table's version of each entry.
    pub(super) fn merge(
        &mut self,
        mut stored: Vec<Version>,
        mut entries: Entries,
        origin: Option<Incarnation>,
    ) -> Merged {
        entries.retain_newer(&mut stored);
        if let Some(root_digest) = &mut self.root_digest {
            for ((key, new), old) in entries.iter().zip(&stored) {
                root_digest.replace(key, *old, new);
            }
        }
        self.enqueue(&entries, origin);
        Merged {
            changed: entries,
            previous: stored,
        }
    }

    /// Joins entries that came on no connection, and queues those that were newer for every peer.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn import<T: Table>(
        &mut self,
        mut entries: Entries,
        table: &T,
    ) -> Result<Merged, T::Error> {
        add_implied(&mut entries, table)?;
        let stored = table::lookup(table, &entries)?.into_versions();
        Ok(self.merge(stored, entries, None))
    }

    /// Queues changed entries for every peer but `origin`.
    pub(super) fn enqueue(&mut self, changed: &Entries, origin: Option<Incarnation>) {
        // A kept digest would hide these changes from the next pass (CTR-39).
        self.coarse.invalidate(changed);
        self.prefetched.update(changed);
        if changed.is_empty() || self.senders.is_empty() {
            return;
        }
        self.senders.retain(|peer, sender| {
            // Only that very process has the entries. Another one of the same name may have lost its disk.
            if Some(*peer) != origin {
                sender.enqueue(changed, &self.config);
            }
            true
        });
    }

    /// Returns whether merged entries show that another process wrote under this replica's generation.
    pub fn is_forked(&self, merged: &Entries) -> bool {
        // A generation that was never used before has had no other writer.
        self.config.is_resumed && {
            let suffix = self.own_suffix();
            merged.iter().any(|(key, _)| key.ends_with(&suffix))
        }
    }

    /// Begins a transfer to a peer. Returns `false` if another connection already sends to it.
    pub fn start_sending(&mut self, peer: Incarnation) -> bool {
        match self.senders.get_mut(&peer) {
            Some(sender) if sender.suspension.is_none() => return false,
            Some(sender) => sender.suspension = None,
            None => drop(self.senders.insert(peer, Sender::new(&self.config))),
        }
        self.update_sources(peer);
        true
    }

    /// Like [`Replica::start_sending`], for a link that may be weak: the first messages are small (CTR-43).
    pub fn start_sending_slowly(&mut self, peer: Incarnation) -> bool {
        let has_started = self.start_sending(peer);
        if has_started && let Some(sender) = self.senders.get_mut(&peer) {
            sender.window.restart(&self.config.thresholds);
        }
        has_started
    }

    /// Makes the messages for a peer smaller, because its last reply took a considerable part of the timeout.
    pub fn note_late_reply(&mut self, peer: Incarnation) {
        if let Some(sender) = self.senders.get_mut(&peer) {
            sender.window.note_late(&self.config.thresholds);
        }
    }

    /// Like [`Replica::stop_sending`], but the transfer continues where it ended if it is started again within `timeout`
    /// (CTR-43). `node` is the peer's name.
    pub fn suspend_sending(&mut self, node: &str, peer: Incarnation, timeout: Duration) {
        // A node that keeps restarting must not leave a queue for each of its processes.
        self.retain_suspended(&|suspension| *suspension.node != *node);
        if let Some(sender) = self.senders.get_mut(&peer) {
            sender.suspend(Suspension {
                node: node.into(),
                remaining: timeout,
            });
        }
    }

    /// Keeps a lost message of `bytes` bytes in flight during the next suspension, unless a smaller one can replace it
    /// (CTR-45).
    pub fn keep_if_oversized(&mut self, peer: Incarnation, lost: &Message, bytes: usize) {
        if let Some(sender) = self.senders.get_mut(&peer) {
            sender.keep_if_oversized(lost, bytes);
        }
    }

    /// Returns the message that has stayed in flight, if any. It must be the first one on the new connection.
    pub fn take_kept_message(&mut self, peer: Incarnation) -> Option<Message> {
        self.senders.get_mut(&peer)?.take_kept()
    }

    fn retain_suspended(&mut self, keeps: &dyn Fn(&mut Suspension) -> bool) {
        self.senders
            .retain(|_, sender| sender.suspension.as_mut().is_none_or(keeps));
    }

    /// Asks the other peers to relay the entries of `peer` for the next `period`, because its connection has
    /// [lagged](super::Lag) or ended (CTR-44).
    pub fn bypass(&mut self, peer: Incarnation, period: Duration) {
        self.bypasses.retain(|bypass| bypass.peer != peer);
        self.bypasses.push(Bypass {
            peer,
            remaining: period,
        });
    }

    /// Lets time pass for the bypasses and the suspended transfers, and ends those that expire.
    pub fn elapse(&mut self, time: Duration) {
        let count_down = |remaining: &mut Duration| {
            *remaining = remaining.saturating_sub(time);
            !remaining.is_zero()
        };
        self.bypasses
            .retain_mut(|bypass| count_down(&mut bypass.remaining));
        self.retain_suspended(&|suspension| count_down(&mut suspension.remaining));
    }

    fn connected_senders(&self) -> impl Iterator<Item = &Sender> {
        let senders = self.senders.values();
        senders.filter(|sender| sender.suspension.is_none())
    }

    /// Returns the number of processes to which this replica is sending.
    pub fn receiver_count(&self) -> usize {
        self.connected_senders().count()
    }

    /// Ends the transfer to a peer, after its connection has ended.
    pub fn stop_sending(&mut self, peer: Incarnation) {
        self.senders.remove(&peer);
    }

    /// Does a slice of the work for a peer's next message, and returns whether more may remain.
    /// [`Replica::next_message`] does only one slice, so without these calls a transfer takes more round trips.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn prepare_message<T: Table>(
        &mut self,
        peer: Incarnation,
        table: &T,
    ) -> Result<bool, T::Error> {
        match self.senders.get_mut(&peer) {
            Some(sender) => sender.prepare(table, &mut self.coarse, &self.config),
            None => Ok(false),
        }
    }

    /// Returns the next message for a peer, unless there is nothing to send or a reply is outstanding.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn next_message<T: Table>(
        &mut self,
        peer: Incarnation,
        table: &T,
    ) -> Result<Option<Message>, T::Error> {
        // A replica sends even during its repair. Otherwise two repairing replicas would wait for each other.
        let context = Context {
            depth: self.depth(),
            new_report: self.new_report_for(peer),
            config: &self.config,
            root_digest: self.root_digest,
            coarse: &mut self.coarse,
        };
        let sender = self.senders.get_mut(&peer);
        sender.map_or(Ok(None), |sender| sender.next(table, context))
    }

    /// Returns the writers from which this replica receives directly, other than `peer` (CTR-40), unless `peer` already
    /// has that report. A replica that has a single peer reports nothing, since nobody can relay to it or for it.
    fn new_report_for(&self, peer: Incarnation) -> Option<Report> {
        let last = self.senders.get(&peer)?.last_report();
        if self.root_digest.is_none() || (last.is_none() && self.connected_senders().count() < 2) {
            return None;
        }
        // A writer is a source only after its first pass, so that omissions concern no count from before it connected.
        let sources = || {
            let direct = self.reports.iter().filter(|(connection, (origin, _))| {
                *origin != peer
                    && self.bypasses.iter().all(|bypass| bypass.peer != *origin)
                    && self.depths.get(*connection).is_some_and(Option::is_some)
            });
            direct.map(|(_, (_, report))| &report.writer)
        };
        // The replica's own writer never changes, so only the sources can differ.
        if last.is_some_and(|last| sources().eq(&last.sources)) {
            return None;
        }
        Some(Report {
            writer: self.own_suffix().into(),
            sources: sources().cloned().collect(),
        })
    }

    /// Passes the sources that a peer reports to its sender. A connection that is about to time out may still have an
    /// older report, so only the sources in all of them count.
    fn update_sources(&mut self, peer: Incarnation) {
        let reports = self.reports.values().filter(|(origin, _)| *origin == peer);
        let reported: Vec<&Vec<WriterSuffix>> =
            reports.map(|(_, report)| &report.sources).collect();
        let mut writers = reported.first().map_or(Vec::new(), |first| first.to_vec());
        writers.retain(|writer| reported.iter().all(|sources| sources.contains(writer)));
        if let Some(sender) = self.senders.get_mut(&peer) {
            sender.set_sources(&writers);
        }
    }

    /// Returns whether the queue of some peer is so full that a large publication should wait.
    pub fn is_congested(&self) -> bool {
        self.senders
            .values()
            .any(|sender| sender.is_congested(&self.config))
    }

    /// Handles a peer's reply to the last message sent to it.
    pub fn replied(&mut self, peer: Incarnation, reply: &Reply) {
        if let Some(sender) = self.senders.get_mut(&peer) {
            sender.replied(reply);
        }
    }

    /// Returns whether every connected peer has acknowledged every entry.
    pub fn is_drained(&self) -> bool {
        self.connected_senders().all(Sender::is_drained)
    }

    /// Adds a required peer: `is_complete` is false whenever this peer is not connected.
    pub fn require(&mut self, peer: &str) {
        self.required.push(peer.into());
    }

    /// Records the depth that an incoming connection has reported: the number of hops within which its peer has caught
    /// up (CTR-25). Pass `None` for a new connection.
    pub fn set_depth(&mut self, peer: &str, connection: u64, depth: Option<u8>) {
        self.depths.insert((peer.into(), connection), depth);
    }

    /// Forgets an incoming connection that has ended.
    pub fn stop_receiving(&mut self, peer: &str, connection: u64) {
        self.prefetched.remove(connection);
        let connection = (peer.into(), connection);
        self.depths.remove(&connection);
        if let Some((origin, _)) = self.reports.remove(&connection) {
            self.update_sources(origin);
        }
    }

    /// Handles a message that arrived on a peer's incoming connection. Returns the update to persist, and the reply.
    /// It joins the entries of [actions](super::Action) like any others. Only [`Replica::receive_cached`] counts them.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn receive<T: Table>(
        &mut self,
        origin: Origin<'_>,
        message: Message,
        table: &T,
    ) -> Result<(Update, Reply), T::Error> {
        let known = vec![None; message.entry_count()];
        let (merged, reply) = self.receive_known(origin, message, known, table)?;
        Ok((merged.into_update(), reply))
    }

    /// Like [`Replica::receive`], but does not search the table for the entries whose stored version is `known`.
    pub(super) fn receive_known<T: Table>(
        &mut self,
        origin: Origin<'_>,
        message: Message,
        known: Vec<Option<Version>>,
        table: &T,
    ) -> Result<(Merged, Reply), T::Error> {
        let Origin {
            node,
            connection,
            incarnation,
        } = origin;
        match message {
            Message::Compare(ranges) => {
                // A report is encoded as ranges, so that a node that knows no reports can still answer it (CTR-40).
                if let Some(report) = Report::decode(&ranges) {
                    self.reports
                        .insert((node.into(), connection), (incarnation, report));
                    self.update_sources(incarnation);
                    return Ok((Merged::default(), vec![true; ranges.len()]));
                }
                Ok((Merged::default(), self.compare(&ranges, table)?))
            }
            Message::Merge { entries, depth } => {
                let stored = self.prefetched.finish(connection, &entries, known, table)?;
                let merged = self.merge(stored, entries, Some(incarnation));
                // A message without a depth, such as an early part of a large queue, does not withdraw the last one.
                if depth.is_some() {
                    self.set_depth(node, connection, depth);
                }
                Ok((merged, Reply::new()))
            }
        }
    }

    /// Looks up a slice of the `wanted` entries, for the next message that the replica receives on a connection. Returns
    /// whether more remain. No other connection may have this number.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn prefetch<T: Table>(
        &mut self,
        connection: u64,
        wanted: &Entries,
        table: &T,
    ) -> Result<bool, T::Error> {
        let max_scans = self.config.thresholds.prefetch_scans;
        self.prefetched.extend(connection, wanted, max_scans, table)
    }

    /// Returns, for each of a peer's ranges, whether this replica's entries differ.
    fn compare<E>(
        &mut self,
        ranges: &[RangeDigest],
        table: &dyn Table<Error = E>,
    ) -> Result<Reply, E> {
        let root_digest = self.root_digest.map(RootDigest::range);
        let differs = ranges.iter().map(|range| match &root_digest {
            Some(root_digest) if range == root_digest => Ok(false),
            Some(_) => self.coarse.differs(range, table, &self.config),
            None => range.differs(table),
        });
        differs.collect()
    }

    /// Returns the names of the peers that have an incoming connection. A name can occur more than once.
    pub fn connected(&self) -> impl Iterator<Item = &str> {
        self.depths.keys().map(|(peer, _)| &**peer)
    }

    /// Returns whether the replica has caught up with every node within [`Config::max_depth`] hops (CTR-25).
    pub fn is_complete(&self) -> bool {
        self.depth() == self.config.max_depth
    }

    /// Returns the number of hops within which this replica has caught up: one more than the least depth of its
    /// required and connected peers, or 0 if one has reported none (CTR-25).
    fn depth(&self) -> u8 {
        let max_depth = self.config.max_depth;
        let via = |peer: &str| {
            let connections = self.depths.iter().filter(|((name, _), _)| **name == *peer);
            match connections.filter_map(|(_, depth)| *depth).max() {
                None => 0,
                Some(depth) => depth.saturating_add(1),
            }
        };
        let peers = self
            .required
            .iter()
            .map(|peer| &**peer)
            .chain(self.connected());
        peers.map(via).fold(max_depth, u8::min)
    }
}
