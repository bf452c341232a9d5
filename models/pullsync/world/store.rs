//! A node's store: the core's transactions on a disk that loses unsynced commits, with injected failures.

use std::cell::{Cell, RefCell};
use std::fmt::{self, Display};
use std::num::NonZeroU64;

use concord_model_harness::shared::Shared;
use concord_model_harness::violation::joined;
use concord_model_harness::world::{Violation, require};
use concord_pullsync::epoch::Epoch;
use concord_pullsync::process::repair::{self, Candidate, LostChunks, Missing};
use concord_pullsync::process::{self, Commit, Done, Listing, store};
use concord_pullsync::store::{Placed, Scan, Tombstone};
use concord_pullsync::{
    Batches, Chunk, Input, IntervalSet, Mode, Node, Output, Storage, StoreError,
};

use super::action::{Damage, Fault, Operation};
use super::host::Oracles;
use super::properties::{
    CHUNKS_SURVIVE, IDS_UNIQUE, INTERVALS_NORMAL, MATCHES_STORE, UPLOADS_NOT_EVICTED,
};
use super::space::{CORRUPT, Names, OVERSIZED, batch, bin_at, is_valid, show_peer, stamp_of};
use super::tables::{Contents, Refusal, Sealed};
use super::versions::Summary;
use super::wording::show_versions;
use crate::names;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Store {
    pub(super) overlay: u8,
    pub(super) contents: Shared<Contents>,
    /// The contents that a power loss leaves, if later commits are not yet durable.
    pub(super) synced: Option<Shared<Contents>>,
    /// The chunk that is offered, but cannot be read intact.
    pub(super) damage: Option<(u8, Damage)>,
    /// One bit for each batch that the node accepts.
    pub(super) accepted_batches: u8,
}

impl Store {
    /// Runs a transaction, and ends it in the way that it returns.
    pub(super) fn transact<T>(
        &mut self,
        apply: impl FnOnce(&mut Contents) -> Result<Done<T>, Refusal>,
    ) -> T {
        let before = self.contents.clone();
        let done = apply(&mut self.contents).expect("the tables never fail");
        match done.commit {
            Commit::Abort => self.contents = before,
            Commit::Buffered => self.synced = self.synced.take().or(Some(before)),
            Commit::Synced => self.synced = None,
        }
        done.result
    }

    /// Replaces the file by one that is wholly on the disk.
    pub(super) fn replace(&mut self, contents: Shared<Contents>) {
        self.contents = contents;
        self.synced = None;
    }

    /// Returns the result of reading a chunk.
    pub(super) fn read(&self, address: u8) -> Option<Chunk<Names>> {
        let chunk = self.contents.chunk(address)?.clone();
        match self.damage.filter(|(damaged, _)| *damaged == address) {
            None => Some(chunk),
            Some((_, Damage::Corrupt)) => Some(Chunk {
                data: chunk.data | CORRUPT,
                ..chunk
            }),
            Some((_, Damage::Oversized)) => Some(Chunk {
                data: OVERSIZED,
                ..chunk
            }),
            Some((_, Damage::Missing)) => None,
        }
    }

    pub(super) fn admits(&self, chunk: &Chunk<Names>) -> bool {
        is_valid(chunk.data) && self.accepts_batch(batch(chunk.stamp))
    }

    /// Returns whether pulled chunks may be stored: their data is valid, and an accepted batch has paid for each
    /// address, or the node has held it.
    pub(super) fn admits_all(&self, chunks: &[Chunk<Names>]) -> bool {
        let contents = &self.contents;
        let mut versions = chunks.chunk_by(|one, next| one.address == next.address);
        versions.all(|chunks| {
            let Chunk { address, data, .. } = chunks[0];
            let was_held =
                contents.is_indexed(address) || contents.history.ever_deleted.contains(&address);
            self.admits(&chunks[0]) || was_held && is_valid(data)
        })
    }

    /// Returns whether no peer can pull a chunk intact.
    pub(super) fn is_bad(&self, address: u8) -> bool {
        address == 0 || self.read(address).is_none_or(|chunk| !is_valid(chunk.data))
    }

    pub(super) fn accepts_batch(&self, batch: u8) -> bool {
        self.accepted_batches >> batch & 1 == 1
    }

    /// Checks that a power loss would take back nothing that the node may have revealed.
    pub(super) fn check_durable(&self) -> Result<(), Violation> {
        let synced = self.synced.as_ref();
        require!(
            CHUNKS_SURVIVE,
            !synced.is_some_and(|synced| self.contents.differs_visibly(synced)),
            "a write of chunks or epochs is not synced at the end of its step"
        );
        Ok(())
    }

    /// Checks the pull index, given the contents before the latest transaction.
    pub(super) fn check_index(&self, before: &Contents) -> Result<(), Violation> {
        let now = &self.contents;
        require!(
            IDS_UNIQUE,
            (now.cursors.iter().zip(before.cursors)).all(|(now, before)| *now >= before),
            "the cursors fall from {:?} to {:?}",
            before.cursors,
            now.cursors
        );
        for (place @ &(bin, id), address) in now.index.iter() {
            let bin = usize::from(bin);
            let is_fresh = id > before.cursors[bin] && now.chunk(*address).is_some();
            require!(
                IDS_UNIQUE,
                now.places.get(address) == Some(place)
                    && id <= now.cursors[bin]
                    && (is_fresh || before.index.get(place) == Some(address)),
                "#{address} must have one ID, which is its old one or a new one above the old cursor, but has the ID \
                {id} in bin {bin}, whose cursor goes from {} to {}",
                before.cursors[bin],
                now.cursors[bin]
            );
        }
        Ok(())
    }

    fn check_put(
        &self,
        before: &Contents,
        mode: Mode,
        chunks: &[Chunk<Names>],
        placed: &[Placed],
        counted: (u64, u64),
    ) -> Result<(), Violation> {
        self.check_index(before)?;
        let is_entered = |chunk: &Chunk<Names>| self.contents.is_indexed(chunk.address);
        require!(
            IDS_UNIQUE,
            mode == Mode::Cache || chunks.iter().all(is_entered),
            "each of {} must get an ID, but one gets none",
            names::chunks(chunks.iter().map(|chunk| chunk.address))
        );
        for Chunk { address, .. } in chunks {
            require!(
                UPLOADS_NOT_EVICTED,
                self.contents.is_upload(*address)
                    || !self.contents.history.uploads.contains(address),
                "#{address} is marked as evictable, although it is an upload"
            );
            let may_be_lost =
                before.listing() == Some(Listing::Partial) || before.is_listed_as_lost(*address);
            let is_new = before.chunk(*address).is_none() && !may_be_lost;
            let is_evictable =
                mode != Mode::Upload && (is_new || before.evictable.contains(address));
            require!(
                MATCHES_STORE,
                self.contents.is_upload(*address) != is_evictable,
                "#{address} must count as {}, but does not",
                if is_evictable {
                    "evictable"
                } else {
                    "an upload"
                }
            );
        }
        let mut reference = Records::of(before);
        let mut expected = Vec::new();
        let mut new = 0;
        let mut again = 0;
        let is_pulled = mode == Mode::Sync;
        for version in chunks
            .chunk_by(|one, next| is_pulled && (one.address, one.data) == (next.address, next.data))
        {
            let first = reference.place(self, mode, version);
            new += u64::from(is_pulled && !first.exists);
            again += u64::from(is_pulled && first.exists);
            expected.push(first);
            let exists = true;
            expected.extend(version[1..].iter().map(|_| Placed { exists, ..first }));
        }
        require!(
            MATCHES_STORE,
            placed == expected && reference == Records::of(&self.contents),
            "after the write \"{}\", the store answers [{}] and holds {}, expected [{}] and {reference}",
            Write::Put(mode, chunks.to_vec()),
            joined(placed.iter().map(show_placed), ", "),
            Records::of(&self.contents),
            joined(expected.iter().map(show_placed), ", ")
        );
        require!(
            MATCHES_STORE,
            counted == (new, again),
            "the store counts {counted:?} pulled versions as new and as known, expected ({new}, {again})"
        );
        Ok(())
    }

    fn check_delete(&self, before: &Contents, address: u8, existed: bool) -> Result<(), Violation> {
        self.check_index(before)?;
        require!(
            IDS_UNIQUE,
            !self.contents.is_indexed(address),
            "#{address} keeps its ID after its deletion"
        );
        require!(
            MATCHES_STORE,
            before.is_repairing() || !self.contents.is_listed_as_lost(address),
            "#{address} still counts as lost after its deletion"
        );
        let [old, new] = [before, &self.contents].map(|it| it.tombstones.get(&address));
        require!(
            MATCHES_STORE,
            old.is_none() || new == old,
            "the deletion of a cached copy changes the tombstone of #{address}"
        );
        let mut reference = Records::of(before);
        reference
            .list
            .retain(|(chunk, ..)| chunk.address != address);
        require!(
            MATCHES_STORE,
            existed == before.chunk(address).is_some() && reference == Records::of(&self.contents),
            "after the deletion of #{address}, the store answers that it was {} and holds {}, expected {reference}",
            if existed { "present" } else { "absent" },
            Records::of(&self.contents)
        );
        Ok(())
    }
}

/// The reference for puts and deletions: a plain list of chunks, each with its version, and with its bin ID unless
/// it is only cached.
#[derive(PartialEq)]
struct Records {
    list: Vec<(Chunk<Names>, Summary, Option<u64>)>,
    cursors: Vec<u64>,
}

impl Records {
    fn of(contents: &Contents) -> Self {
        let record = |chunk: &Chunk<Names>| {
            let place = contents.places.get(&chunk.address);
            (
                chunk.clone(),
                contents.summary(chunk),
                place.map(|(_, id)| *id),
            )
        };
        Records {
            list: contents.chunks.iter().map(record).collect(),
            cursors: contents.cursors.to_vec(),
        }
    }

    /// Puts the chunks of one version.
    fn place(&mut self, store: &Store, mode: Mode, chunks: &[Chunk<Names>]) -> Placed {
        let Chunk {
            address,
            data,
            mut stamp,
        } = chunks[0];
        let bin = bin_at(store.overlay, address);
        let old = self.list.iter().find(|(old, ..)| old.address == address);
        let mut bin_id = old.and_then(|(.., id)| *id);
        let exists = bin_id.is_some() || mode == Mode::Cache && old.is_some();
        let mut version = Summary::new(data, chunks.iter().map(|chunk| chunk.stamp));
        let is_written = match (old.filter(|_| exists), mode) {
            (None, _) => true,
            (Some((old, held, _)), Mode::Upload) => {
                version = version.join(*held);
                version != *held || batch(stamp) != batch(old.stamp)
            }
            (Some((old, held, _)), Mode::Sync) if version != *held => {
                version = version.join(*held);
                stamp = old.stamp;
                true
            }
            _ => false,
        };
        if is_written {
            let serial = version.serials[usize::from(batch(stamp))];
            let chunk = Chunk {
                address,
                data: version.data,
                stamp: stamp_of(batch(stamp), serial.expect("the batch has paid")),
            };
            let mut id = None;
            if mode != Mode::Cache {
                self.cursors[usize::from(bin)] += 1;
                id = Some(self.cursors[usize::from(bin)]);
            }
            self.list.retain(|(old, ..)| old.address != address);
            self.list.push((chunk, version, id));
            bin_id = bin_id.or(id);
        }
        Placed {
            bin,
            bin_id,
            exists,
        }
    }
}

impl Display for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let records = self.list.iter().map(|(chunk, version, id)| match id {
            Some(id) => format!("#{} (ID {id}, {version})", chunk.address),
            None => format!("#{} (cached, {version})", chunk.address),
        });
        let records = joined(records, ", ");
        write!(f, "{{{records}}} with the cursors {:?}", self.cursors)
    }
}

fn show_placed(placed: &Placed) -> String {
    let age = if placed.exists { "known" } else { "new" };
    match placed.bin_id {
        Some(id) => format!("{age} with ID {id} in bin {}", placed.bin),
        None => format!("{age} without an ID in bin {}", placed.bin),
    }
}

/// A successful write of the core.
#[derive(PartialEq)]
pub(super) enum Write {
    Put(Mode, Vec<Chunk<Names>>),
    Delete(u8),
    Evict(u8),
    Seal { peer: u8, bin: u8, ids: Vec<u64> },
    Unseal { peer: u8, bin: u8 },
    Meet { peer: u8, epoch: Option<u64> },
}

impl Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Write::Put(Mode::Upload, chunks) => {
                write!(f, "store uploaded {}", show_versions(chunks))
            }
            Write::Put(Mode::Sync, chunks) => write!(f, "store pulled {}", show_versions(chunks)),
            Write::Put(Mode::Cache, chunks) => write!(f, "cache {}", show_versions(chunks)),
            Write::Delete(address) => write!(f, "delete #{address}"),
            Write::Evict(address) => write!(f, "evict #{address}"),
            Write::Seal { peer, bin, ids } => {
                let (ids, peer) = (names::ids(ids), show_peer(*peer));
                write!(f, "seal {{{ids}}} in bin {bin} of {peer}")
            }
            Write::Unseal { peer, bin } => write!(f, "unseal bin {bin} of {}", show_peer(*peer)),
            Write::Meet {
                peer,
                epoch: Some(epoch),
            } => {
                write!(f, "save epoch {epoch:x} of {}", show_peer(*peer))
            }
            Write::Meet { peer, .. } => write!(f, "forget the epoch of {}", show_peer(*peer)),
        }
    }
}

/// A process's access to its store during one call.
pub(super) struct Access<'a> {
    pub(super) store: &'a mut Store,
    pub(super) faults: RefCell<&'a mut Vec<Fault>>,
    /// The fault that has struck in the current step of the core.
    pub(super) struck: Cell<Option<Fault>>,
    pub(super) writes: Vec<Write>,
    /// The result of the checks so far.
    pub(super) verdict: Result<(), Violation>,
    /// The checks of the core's steps. A start and a stop take none.
    pub(super) oracles: Option<Oracles<'a>>,
}

impl<'a> Access<'a> {
    pub(super) fn new(store: &'a mut Store, faults: &'a mut Vec<Fault>) -> Self {
        Access {
            store,
            faults: RefCell::new(faults),
            struck: Cell::new(None),
            writes: Vec::new(),
            verdict: Ok(()),
            oracles: None,
        }
    }

    pub(super) fn has_crashed(&self) -> bool {
        self.struck.get().is_some_and(|fault| fault.crashes)
    }

    /// Returns the contents, unless the operation fails. After a crash, every operation fails.
    fn attempt(&self, operation: Operation) -> Result<&Shared<Contents>, StoreError> {
        let failure = || Err(StoreError::Failed("injected".into()));
        if self.has_crashed() {
            return failure();
        }
        let mut faults = self.faults.borrow_mut();
        if let Some(index) = faults.iter().position(|fault| fault.operation == operation) {
            if faults[index].after == 0 {
                self.struck.set(Some(faults.remove(index)));
                return failure();
            }
            faults[index].after -= 1;
        }
        Ok(&self.store.contents)
    }

    pub(super) fn check(&mut self, check: impl FnOnce(&Store) -> Result<(), Violation>) {
        if self.verdict.is_ok() {
            self.verdict = check(self.store);
        }
    }

    /// Runs a transaction that removes a chunk, and returns whether the chunk existed.
    fn remove(
        &mut self,
        address: u8,
        remove: fn(&mut Contents, &u8) -> Result<Done<bool>, Refusal>,
    ) -> Result<bool, StoreError> {
        let before = self.attempt(Operation::Delete)?.clone();
        let existed = self.store.transact(|tables| remove(tables, &address));
        // After a repair, the deletion of a lost chunk gives it up (spec 9.7).
        if !before.is_repairing() {
            self.store.contents.history.destroyed.remove(&address);
        }
        self.store.contents.history.uploads.remove(&address);
        self.check(|store| store.check_delete(&before, address, existed));
        Ok(existed)
    }

    /// Records the sets that a transaction has deleted, and compares their number with the `count` that it returned.
    fn unsealed(&mut self, before: &Contents, count: u64) {
        let now = &self.store.contents.sets;
        let deleted = before.sets.keys().filter(|key| !now.contains(key));
        self.writes
            .extend(deleted.map(|&(peer, bin)| Write::Unseal { peer, bin }));
        self.check(|store| {
            require!(
                MATCHES_STORE,
                store.contents.sets.len() as u64 + count == before.sets.len() as u64,
                "the store reports {count} unsealed bins, but its bins with sealed IDs go from {} to {}",
                before.sets.len(),
                store.contents.sets.len()
            );
            Ok(())
        });
    }
}

fn check_normal(Sealed { set, ids }: &Sealed) -> Result<(), Violation> {
    let runs = ids.chunk_by(|id, next| id.checked_add(1) == Some(*next));
    require!(
        INTERVALS_NORMAL,
        runs.count() == set.ranges().count()
            && IntervalSet::decode(set.encode().as_bytes()).as_ref() == Ok(set),
        "the sealed IDs {set:?} must be merged ranges that survive their text, but are stored as {:?}",
        set.encode()
    );
    Ok(())
}

impl Storage<Names> for Access<'_> {
    fn has(&self, address: &u8) -> Result<bool, StoreError> {
        Ok(self.attempt(Operation::Has)?.is_indexed(*address))
    }

    fn chunk(&self, address: &u8) -> Result<Option<Chunk<Names>>, StoreError> {
        self.attempt(Operation::Get)?;
        Ok(self.store.read(*address))
    }

    fn is_upload(&self, address: &u8) -> Result<bool, StoreError> {
        Ok(self.attempt(Operation::Has)?.is_upload(*address))
    }

    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<Names>, StoreError> {
        let contents = self.attempt(Operation::Scan)?;
        let entries = contents.entries_from(bin, from);
        Ok(Scan {
            entries: Vec::from_iter(entries.take_while(|(id, _)| *id <= to).take(limit)),
            counter: contents.cursors.get(usize::from(bin)).map_or(0, |id| *id),
        })
    }

    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        Ok(self.attempt(Operation::ReadCursors)?.cursors.to_vec())
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<Names>]) -> Result<Vec<Placed>, StoreError> {
        let before = self.attempt(Operation::Put)?.clone();
        let overlay = self.store.overlay;
        let placed = self
            .store
            .transact(|tables| store::put(tables, &overlay, mode, chunks));
        let counted = std::mem::take(&mut self.store.contents.counted);
        let history = &mut self.store.contents.history;
        for chunk in chunks {
            history.destroyed.remove(&chunk.address);
            if mode == Mode::Upload {
                history.uploads.insert(chunk.address, ());
            }
            if mode != Mode::Cache {
                history.deleted.remove(&chunk.address);
            }
        }
        self.writes.push(Write::Put(mode, chunks.to_vec()));
        self.check(|store| store.check_put(&before, mode, chunks, &placed, counted));
        Ok(placed)
    }

    fn other_stamps(&self, address: &u8) -> Result<Vec<u8>, StoreError> {
        let stamps = self.attempt(Operation::Get)?.stamps.get(address);
        Ok(stamps.cloned().unwrap_or_default())
    }

    fn evict(&mut self, address: &u8) -> Result<bool, StoreError> {
        let existed = self.remove(*address, store::evict)?;
        self.writes.push(Write::Evict(*address));
        Ok(existed)
    }

    fn delete(&mut self, &address: &u8) -> Result<bool, StoreError> {
        let contents = &self.store.contents;
        let version = contents.chunk(address).map(|chunk| contents.summary(chunk));
        let existed = self.remove(address, store::delete)?;
        let history = &mut self.store.contents.history;
        if let Some(version) = version.filter(|_| !history.deleted.contains(&address)) {
            let earlier = history.ever_deleted.get(&address).unwrap_or(&version);
            history.ever_deleted.insert(address, earlier.join(version));
            history.deleted.insert(address, version);
        }
        self.writes.push(Write::Delete(address));
        Ok(existed)
    }

    fn tombstone(&self, address: &u8) -> Result<Option<Tombstone<Names>>, StoreError> {
        Ok(self.store.contents.tombstones.get(address).cloned())
    }

    fn intervals(&self, peer: &u8, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        let sealed = self.attempt(Operation::ReadSet)?.sets.get(&(*peer, bin));
        Ok(sealed.map(|sealed| sealed.set.clone()))
    }

    fn set_intervals(&mut self, &peer: &u8, bin: u8, set: &IntervalSet) -> Result<(), StoreError> {
        self.attempt(Operation::Seal)?;
        self.store
            .transact(|tables| store::set_intervals(tables, &peer, bin, set));
        let ids = self.store.contents.sealed(peer, bin).to_vec();
        self.writes.push(Write::Seal { peer, bin, ids });
        self.check(|store| {
            let sealed = store.contents.sets.get(&(peer, bin));
            sealed.map_or(Ok(()), |sealed| check_normal(sealed))
        });
        Ok(())
    }

    fn reset_intervals(&mut self, peer: Option<&u8>, below: Option<u8>) -> Result<u64, StoreError> {
        let before = self.attempt(Operation::ResetSets)?.clone();
        let count = self
            .store
            .transact(|tables| store::reset_intervals(tables, peer, below));
        self.unsealed(&before, count);
        Ok(count)
    }

    fn remove_intervals(&mut self, peer: &u8, bin: u8) -> Result<bool, StoreError> {
        let before = self.attempt(Operation::RemoveSet)?.clone();
        let existed = self
            .store
            .transact(|tables| store::remove_intervals(tables, peer, bin));
        self.unsealed(&before, existed.into());
        Ok(existed)
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        Ok(self.attempt(Operation::ReadEpochs)?.epochs.to_vec())
    }

    fn epoch_met(&self, peer: &u8) -> Result<Option<u64>, StoreError> {
        let contents = self.attempt(Operation::ReadPeerEpoch)?;
        Ok(contents.met.get(peer).copied())
    }

    fn meet_epoch(&mut self, &peer: &u8, epoch: Option<u64>) -> Result<(), StoreError> {
        self.attempt(Operation::SavePeerEpoch)?;
        self.store
            .transact(|tables| store::meet_epoch(tables, &peer, epoch));
        let epoch = self.store.contents.met.get(&peer).copied();
        self.writes.push(Write::Meet { peer, epoch });
        Ok(())
    }
}

impl process::Store<Names> for Access<'_> {
    fn begin_epoch(&mut self, id: NonZeroU64) -> Result<(), StoreError> {
        let begun = self.store.begin_epoch(id);
        self.check(|_| begun);
        Ok(())
    }

    fn end_epoch(&mut self) -> Result<(), StoreError> {
        self.store.close();
        Ok(())
    }

    fn accept(&mut self, batches: &Batches) -> Result<(), StoreError> {
        self.store.transact(|tables| store::accept(tables, batches));
        Ok(())
    }

    fn is_repairing(&self) -> bool {
        self.store.contents.is_repairing()
    }

    fn misses(&self, chunk: &Candidate<Names>) -> Result<bool, StoreError> {
        Ok(chunk
            .is_missed(&*self.store.contents)
            .expect("the tables never fail"))
    }

    fn end_repair(&mut self, lost: LostChunks) -> Result<Option<Missing>, StoreError> {
        if self.has_crashed() {
            return Ok(None);
        }
        Ok(self.store.transact(|tables| repair::end(tables, lost)))
    }

    fn step_node(
        &mut self,
        node: &mut Node<Names>,
        input: Input<Names>,
        outputs: &mut Vec<Output<Names>>,
    ) {
        if self.verdict.is_ok() && !self.has_crashed() {
            let mut oracles = self.oracles.take().expect("the step has oracles");
            let checked = oracles.step(self, node, input, outputs);
            self.check(|_| checked);
            self.oracles = Some(oracles);
        }
    }
}
