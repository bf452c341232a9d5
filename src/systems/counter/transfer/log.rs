//! The block log: a Merkle-DAG history of changes, kept only for peers that replicate by blocks instead of by state
//! transfer (CTR-26 to CTR-29).

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use concord_base::map::SortedMap;
use concord_merkle::value::{Bytes, decode, encode};
use concord_merkle::{Block, Disk, Input, Store, Write};
use serde::Serialize;

use super::defect::Defect;
use super::entries::{Entries, Version};
use super::faulty;
use super::replica::{Merged, Replica, Update};
use super::retention::Retention;
use super::table::{self, Table};
use super::withheld::Withheld;
use crate::Text;

/// A type that can be the address of a block: shorthand for the bounds of
/// [`Ids::Address`](concord_merkle::Ids::Address).
pub trait BlockAddress: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static {}

impl<A: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static> BlockAddress for A {}

/// Computes the content address of a block.
pub type BlockHash<A> = fn(&Block<Text<A>>) -> A;

/// The key of filler blocks, which carry no sub-counter. No counter read includes it.
const MARKER: &str = "/LOG";

/// The key prefix of a flag block, which stays stored but unprocessed while some entries have no block yet (CTR-29).
const FLAG: &str = "/WITHHELD";

/// The maximum number of stored blocks that one filler block links to, which keeps it small enough for any peer.
const MAX_LINKS: usize = 16;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Log<A: BlockAddress> {
    /// The log's blocks and heads. The store's entries are only a cache: [`Replica::merge_blocks`] joins them into the
    /// table.
    store: Store<Text<A>>,
    /// Whether the log is on: every entry has a block that is reachable from the heads.
    is_on: bool,
    pub(super) retention: Retention,
    /// Whether a peer has connected for blocks since all entries were last exported as blocks.
    has_new_peer: bool,
    /// The export of all entries as blocks, if in progress: its chain, and the key at which it continues.
    pub(super) export: Option<(Chain<A>, String)>,
    withheld: Withheld,
    /// The address of the [`FLAG`] block, while entries are withheld from the log.
    flag: Option<A>,
}

/// A chain of new blocks under construction, each the parent of the next.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Chain<A: BlockAddress> {
    /// The parents of the next block.
    tips: Vec<A>,
    /// The height of the chain's last block; 0 while the chain is empty.
    height: u64,
    /// The greatest height among the chain's blocks and the heads that it extends.
    pub(super) max_height: u64,
}

impl<A: BlockAddress> Chain<A> {
    fn push(
        &mut self,
        key: &str,
        height: u64,
        value: Bytes,
        writes: &mut Vec<Write<Text<A>>>,
        hash: BlockHash<A>,
    ) {
        let block = Block {
            height,
            parents: std::mem::take(&mut self.tips),
            key: key.into(),
            value,
        };
        let address = hash(&block);
        self.tips = vec![address];
        self.height = height;
        self.max_height = self.max_height.max(height);
        writes.extend([
            Write::Block(address, Arc::new(block)),
            Write::Processed(address),
        ]);
    }

    /// Appends a filler block that has these stored blocks as further parents.
    fn link(&mut self, blocks: &[A], writes: &mut Vec<Write<Text<A>>>, hash: BlockHash<A>) {
        for block in blocks {
            // Peers refuse a block whose parents are not in ascending order.
            if let Err(position) = self.tips.binary_search(block) {
                self.tips.insert(position, *block);
            }
        }
        self.push(MARKER, 1, Bytes::new(), writes, hash);
    }

    /// Appends a block that carries an entry. The block's height is the entry's priority, so every peer orders it like
    /// the original write.
    fn push_entry(
        &mut self,
        (key, version): (&str, Version),
        writes: &mut Vec<Write<Text<A>>>,
        hash: BlockHash<A>,
    ) {
        self.push(
            key,
            version.priority.max(1),
            encode(version.total),
            writes,
            hash,
        );
    }
}

impl<A: BlockAddress> Log<A> {
    pub(super) fn open(mut image: Disk<Text<A>>, has_entries: bool) -> Self {
        image.entries = Default::default();
        Self {
            is_on: !image.heads.is_empty() || !has_entries,
            retention: Retention::Unused,
            store: Store::new(image),
            has_new_peer: false,
            export: None,
            withheld: Withheld::default(),
            flag: None,
        }
    }

    /// Returns the greatest height of a head.
    pub(super) fn height(&self) -> u64 {
        self.store.disk().heads.values().copied().max().unwrap_or(0)
    }

    fn chain(&self) -> Chain<A> {
        Chain {
            tips: self.store.disk().heads.keys().copied().collect(),
            height: 0,
            max_height: self.height(),
        }
    }

    /// Returns the latest block of each sub-counter whose writer may replicate by blocks.
    fn latest_blocks_of_peers(&self) -> Vec<A> {
        let disk = self.store.disk();
        let mut latest = SortedMap::<Arc<str>, Version>::new();
        let mut candidates = Vec::new();
        for address in disk.ancestry().keys() {
            if let Some(block) = disk.blocks.get(address)
                && disk.processed.contains(address)
                && self.withheld.applies_to(&block.key)
            {
                let version = Version {
                    priority: block.height,
                    total: decode(&block.value),
                };
                let greatest = latest.or_default(Arc::clone(&block.key));
                *greatest = version.max(*greatest);
                candidates.push((*address, &block.key, version));
            }
        }
        candidates.retain(|(_, key, version)| latest.get(*key) == Some(version));
        candidates.iter().map(|(address, ..)| *address).collect()
    }

    /// Writes or retires the flag block, so that the disk shows whether entries are withheld. The list of withheld
    /// entries is only in memory.
    fn update_flag(&mut self, writes: &mut Vec<Write<Text<A>>>, hash: BlockHash<A>) {
        match (self.withheld.entries.iter().next(), self.flag) {
            (Some((key, (version, _))), None) => {
                // No entry is withheld twice in one version, so this block is new.
                let block = Block {
                    height: version.priority.max(1),
                    parents: Vec::new(),
                    key: format!("{FLAG}{key}").into(),
                    value: encode(version.total),
                };
                let address = hash(&block);
                self.flag = Some(address);
                writes.push(Write::Block(address, Arc::new(block)));
            }
            (None, Some(address)) => {
                self.flag = None;
                writes.push(Write::Processed(address));
            }
            _ => {}
        }
    }

    /// Makes the end of a chain the only head, and returns its address.
    pub(super) fn replace_heads(
        &self,
        chain: &mut Chain<A>,
        writes: &mut Vec<Write<Text<A>>>,
        hash: BlockHash<A>,
    ) -> A {
        // A peer writes one above its highest head. Below a lower head, its next write would lose against its last.
        if chain.height < chain.max_height {
            chain.push(MARKER, chain.max_height, Bytes::new(), writes, hash);
        }
        writes.push(Write::Heads {
            remove: self.store.disk().heads.keys().copied().collect(),
            add: (chain.tips[0], chain.height),
        });
        chain.tips[0]
    }
}

impl<A: BlockAddress> Replica<A> {
    /// Returns the store that holds the log's blocks, heads and processed marks.
    pub fn blocks(&self) -> &Store<Text<A>> {
        &self.log.store
    }

    /// Returns the log's store, to run an announcement or a repair on it. The log must be on. Pass the writes of its
    /// steps to [`Replica::merge_blocks`] instead of performing them.
    pub fn blocks_mut(&mut self) -> &mut Store<Text<A>> {
        &mut self.log.store
    }

    /// Returns whether the log is on: its heads cover every entry, and each change adds a block.
    pub fn is_logging(&self) -> bool {
        self.log.is_on
    }

    /// Adds the blocks for an update's changes, if the log is on.
    pub(super) fn append_blocks(&mut self, update: &mut Update<A>, hash: BlockHash<A>) {
        assert!(
            self.log.export.is_none(),
            "an export must run to its end first"
        );
        if !self.log.is_on {
            return;
        }
        let mut chain = self.log.chain();
        let mut logged = Update::default();
        for (key, version) in update.changes.entries.iter() {
            if self.log.withheld.applies_to(key) {
                self.log.withheld.insert(key, version);
            } else {
                chain.push_entry((key, version), &mut logged.writes, hash);
            }
        }
        let logged = self.finish_chain(chain, logged, hash);
        update.writes.extend(logged.writes);
        update.head = logged.head;
    }

    /// Completes an update: makes the chain's last block, if any, the only head, and applies the update's writes to the
    /// in-memory log.
    pub(super) fn finish_chain(
        &mut self,
        mut chain: Chain<A>,
        mut update: Update<A>,
        hash: BlockHash<A>,
    ) -> Update<A> {
        if self.config.has(Defect::HeadBelowParents) {
            return faulty::finish_chain(self, chain, update, hash);
        }
        if chain.height > 0 {
            update.head = Some(self.log.replace_heads(&mut chain, &mut update.writes, hash));
        }
        self.log.update_flag(&mut update.writes, hash);
        self.log.store.record(&update.writes);
        update
    }

    /// Joins the entries that an announcement or a repair wrote into the table, and returns the update to persist
    /// (CTR-28).
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn merge_blocks<T: Table>(
        &mut self,
        writes: Vec<Write<Text<A>>>,
        table: &T,
        hash: BlockHash<A>,
    ) -> Result<Update<A>, T::Error> {
        self.join_blocks(writes, table, hash)
            .map(Merged::into_update)
    }

    /// Like [`Replica::merge_blocks`], for a driver with a [`Cache`](super::Cache).
    ///
    /// # Errors
    /// If the table cannot be read.
    #[doc(hidden)]
    pub fn join_blocks<T: Table>(
        &mut self,
        mut writes: Vec<Write<Text<A>>>,
        table: &T,
        hash: BlockHash<A>,
    ) -> Result<Merged<A>, T::Error> {
        let mut entries = Vec::new();
        writes.retain(|write| {
            let Write::Entry(key, entry) = write else {
                return true;
            };
            if &**key != MARKER {
                self.log.withheld.cover(key, Version::of(entry));
                entries.push((Arc::clone(key), Version::of(entry)));
            }
            false
        });
        let entries = entries.into_iter().collect();
        let stored = table::lookup(table, &entries)?.into_versions();
        let mut merged = self.merge(stored, entries, None);
        merged.update.writes.append(&mut writes);
        self.log.update_flag(&mut writes, hash);
        self.log.store.record(&writes);
        merged.update.writes.append(&mut writes);
        Ok(merged)
    }

    /// Records whether a peer may replicate by blocks, as every [required](Replica::require) peer may at first.
    pub fn set_block_peer(
        &mut self,
        peer: &str,
        uses_blocks: bool,
        hash: BlockHash<A>,
    ) -> Update<A> {
        if uses_blocks {
            self.add_block_peer(peer);
        } else {
            self.log.withheld.peers.remove(&peer.into());
        }
        self.release_withheld(u32::MAX, hash)
    }

    pub(super) fn add_block_peer(&mut self, peer: &str) {
        if self.config.has(Defect::NothingWithheld) {
            return;
        }
        self.log.withheld.peers.insert(peer.into(), ());
    }

    /// Advances the age of the entries that are withheld from the log by one timer period, and creates blocks for those
    /// older than `max_age` periods (CTR-29). Call it only when all announcements and repairs are done.
    pub fn age_withheld(&mut self, max_age: u32, hash: BlockHash<A>) -> Update<A> {
        self.log.withheld.entries.change_each(|(_, age)| *age += 1);
        self.release_withheld(max_age, hash)
    }

    fn release_withheld(&mut self, max_age: u32, hash: BlockHash<A>) -> Update<A> {
        let (mut chain, mut update) = (self.log.chain(), Update::default());
        for entry in self.log.withheld.take_due(max_age).iter() {
            chain.push_entry(entry, &mut update.writes, hash);
        }
        self.finish_chain(chain, update, hash)
    }

    /// Returns whether an earlier process ended before it wrote the blocks for some entries. The log then lacks them,
    /// and the caller must prune it before anything else.
    pub fn has_stale_log(&self) -> bool {
        if self.config.has(Defect::WithheldForgotten) {
            return false;
        }
        let Disk {
            blocks, processed, ..
        } = self.blocks().disk();
        let mut unmarked = blocks
            .iter()
            .filter(|(address, _)| !processed.contains(address));
        unmarked
            .any(|(address, block)| block.key.starts_with(FLAG) && Some(*address) != self.log.flag)
    }

    /// Returns the inputs that fetch missing blocks. A plain repair ends at the first unavailable block, and after
    /// pruning that may be forever, so each missing block is first requested separately.
    pub fn repair_inputs(&self) -> [Input<Text<A>>; 2] {
        if self.config.has(Defect::RepairStopsAtHole) {
            return faulty::repair_inputs();
        }
        let Disk {
            blocks, processed, ..
        } = self.blocks().disk();
        let merged = blocks
            .iter()
            .filter(|(address, _)| processed.contains(address));
        let mut missing: Vec<A> = merged
            .flat_map(|(_, block)| block.parents.iter().copied())
            .collect();
        missing.retain(|parent| !processed.contains(parent));
        [Input::Announced(missing), Input::Repair]
    }

    /// Turns the block log off and drops it from memory (CTR-26). The caller must have removed all blocks, processed
    /// marks and heads from its disk, atomically. No announcement or repair may be in progress.
    pub fn pruned(&mut self) {
        let peers = std::mem::take(&mut self.log.withheld.peers);
        self.log = Log::open(Disk::default(), true);
        self.log.retention = Retention::Pruned;
        self.log.withheld.peers = peers;
    }

    /// Records that a peer that replicates by blocks has connected.
    pub fn block_peer_connected(&mut self) {
        self.log.has_new_peer = true;
    }

    /// Returns whether a peer's request for an unknown block should trigger an export of all entries as blocks. The
    /// block may have been pruned, which would stop all of the peer's repairs. One export per connection suffices.
    pub fn exports_for_unknown_block(&self) -> bool {
        if self.config.has(Defect::NoExportForHoles) {
            return false;
        }
        self.log.has_new_peer
    }

    /// Exports the next page of entries as blocks (CTR-27). The update for the last page has a head, and turns the log
    /// on. Until then, call nothing else that changes the replica. `nonce` must differ for each export.
    ///
    /// # Errors
    /// If the table cannot be read.
    pub fn export<T: Table>(
        &mut self,
        nonce: &[u8],
        table: &T,
        hash: BlockHash<A>,
    ) -> Result<Update<A>, T::Error> {
        if self.config.has_any(faulty::EXPORT) {
            return faulty::export(self, nonce, table, hash);
        }
        let Self { log, config, .. } = self;
        let mut update = Update::default();
        let writes = &mut update.writes;
        let (mut chain, first) = log.export.take().unwrap_or_else(|| {
            let mut chain = log.chain();
            // The nonce makes every block new. A peer's walk ends at a block that it has processed, even if blocks
            // below that one are missing.
            chain.push(MARKER, 1, Bytes::from_slice(nonce), writes, hash);
            // The entries of block peers get no new blocks (CTR-29), so the walk needs links to their stored ones.
            for blocks in log.latest_blocks_of_peers().chunks(MAX_LINKS) {
                chain.link(blocks, writes, hash);
            }
            (chain, String::new())
        });
        let mut page = Entries::default();
        let next = table::fill_page(table, &first, None, config.page_bytes, &mut page)?;
        for (key, version) in page.iter() {
            if !log.withheld.applies_to(key) {
                chain.push_entry((key, version), writes, hash);
            } else if !log.is_on {
                log.withheld.insert(key, version);
            }
        }
        let Some(next) = next else {
            (log.is_on, log.has_new_peer) = (true, false);
            return Ok(self.finish_chain(chain, update, hash));
        };
        log.export = Some((chain, next));
        log.store.record(&update.writes);
        Ok(update)
    }
}
