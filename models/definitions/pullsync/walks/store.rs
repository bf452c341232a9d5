//! A node's store: the core's disk beside a plain reference, with injected failures and the durability of the database.

use std::cell::{Cell, RefCell};

use concord_systems::map::FlatMap;
use concord_systems::pullsync::limits::EPOCHS;
use concord_systems::pullsync::{
    Chunk, Disk, Epoch, IntervalSet, Mode, Placed, Scan, Storage, StoreError,
};

use super::action::{Damage, Fault, Operation};
use super::properties::{INTERVALS_NORMAL, MATCHES_STORE};
use super::space::{BINS, Names, bin_at};
use crate::sampled::{Violation, require};
use crate::shared::Shared;

/// The maximum number of IDs that are listed for a set, since a bug may seal all 2^64.
const MAX_IDS: usize = 10_000;

/// Everything that a copy of the store's file holds. The oracles read only the reference, never `disk`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Contents {
    disk: Disk<Names>,
    /// The chunks in the order of their insertion.
    pub(super) records: Vec<Record>,
    pub(super) cursors: [u64; BINS as usize],
    /// The sealed IDs in ascending order, by peer and bin.
    pub(super) sets: FlatMap<(u8, u8), Vec<u64>>,
    pub(super) epochs: Shared<Vec<Epoch>>,
    pub(super) met: [Option<u64>; 5],
    /// The chunks that a client has deleted, which need not be pulled again.
    pub(super) deleted: Vec<u8>,
    pub(super) accepted_batches: u8,
    pub(super) is_closed: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Record {
    pub(super) chunk: Chunk<Names>,
    pub(super) bin: u8,
    /// The bin ID, unless the chunk is only cached.
    pub(super) id: Option<u64>,
}

impl Contents {
    pub(super) fn new(node: u8) -> Self {
        Contents {
            disk: Disk::of(node),
            records: Vec::new(),
            cursors: Default::default(),
            sets: FlatMap::new(),
            epochs: Shared::default(),
            met: Default::default(),
            deleted: Vec::new(),
            accepted_batches: 2,
            is_closed: false,
        }
    }

    pub(super) fn record(&self, address: u8) -> Option<&Record> {
        self.records
            .iter()
            .find(|record| record.chunk.address == address)
    }

    pub(super) fn is_indexed(&self, address: u8) -> bool {
        self.record(address)
            .is_some_and(|record| record.id.is_some())
    }

    /// Returns the IDs and addresses of a bin in ascending order.
    pub(super) fn entries(&self, bin: u8) -> impl Iterator<Item = (u64, u8)> {
        let records = self.records.iter().filter(move |record| record.bin == bin);
        records.filter_map(|record| Some((record.id?, record.chunk.address)))
    }

    pub(super) fn sealed(&self, peer: u8, bin: u8) -> &[u64] {
        self.sets.get(&(peer, bin)).map_or(&[], Vec::as_slice)
    }

    /// Returns the lowest unsealed ID above `id`.
    pub(super) fn missing_above(&self, peer: u8, bin: u8, id: u64) -> u64 {
        self.sealed(peer, bin)
            .iter()
            .fold(id + 1, |next, sealed| next + u64::from(*sealed == next))
    }

    pub(super) fn begin_epoch(&mut self, id: u64, keeps_cursors: bool) {
        let mut cursors = self.cursors.to_vec();
        if keeps_cursors {
            self.disk.begin_epoch(id);
        } else {
            self.disk.begin_epoch_after_crash(id);
            cursors.fill(0);
        }
        if self.epochs.len() == EPOCHS {
            self.epochs.remove(0);
        }
        self.epochs.push(Epoch { id, cursors });
    }

    /// Accepts a further batch, whose chunks the interval sets may cover (spec 9.5).
    pub(super) fn accept_batch(&mut self) {
        self.accepted_batches += 1;
        self.sets = FlatMap::new();
        self.disk
            .reset_intervals(None, None)
            .expect("a disk never fails");
    }

    fn place(&mut self, mode: Mode, chunk: &Chunk<Names>) -> Placed {
        let bin = bin_at(*self.disk.overlay(), chunk.address);
        let old = self.record(chunk.address);
        let mut bin_id = old.and_then(|old| old.id);
        let exists = bin_id.is_some() || mode == Mode::Cache && old.is_some();
        if !exists || mode == Mode::Upload && old.is_some_and(|old| old.chunk.stamp != chunk.stamp)
        {
            let mut id = None;
            if mode != Mode::Cache {
                self.cursors[usize::from(bin)] += 1;
                id = Some(self.cursors[usize::from(bin)]);
                self.deleted.retain(|address| *address != chunk.address);
            }
            self.records
                .retain(|record| record.chunk.address != chunk.address);
            self.records.push(Record {
                chunk: chunk.clone(),
                bin,
                id,
            });
            bin_id = bin_id.or(id);
        }
        Placed {
            bin,
            bin_id,
            exists,
        }
    }

    /// Compares the part of the disk that a write may have changed with the reference.
    fn agrees_after(&self, write: &Write) -> bool {
        let has_chunk = |address: u8| {
            let bin = bin_at(*self.disk.overlay(), address);
            self.disk.chunk(&address) == Ok(self.record(address).map(|record| record.chunk.clone()))
                && self.disk.has(&address) == Ok(self.is_indexed(address))
                && self.disk.entries(bin).eq(self.entries(bin))
                && self
                    .disk
                    .cursors()
                    .is_ok_and(|cursors| cursors == self.cursors)
        };
        match write {
            Write::Put(_, chunks) => chunks.iter().all(|chunk| has_chunk(chunk.address)),
            Write::Delete(address) => has_chunk(*address),
            Write::Seal { .. } | Write::Unseal { .. } => {
                self.disk.sets().map(|(key, _)| key).eq(self.sets.keys())
            }
            Write::Meet { peer, epoch } => self.disk.epoch_met(peer) == Ok(*epoch),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Store {
    pub(super) contents: Shared<Contents>,
    /// The contents that a power loss leaves, if later writes are not yet durable.
    pub(super) synced: Option<Shared<Contents>>,
    /// The chunk that is offered, but cannot be read intact.
    pub(super) damage: Option<(u8, Damage)>,
    pub(super) keeps_epochs: bool,
}

impl Store {
    /// Returns the result of reading a stored chunk.
    pub(super) fn as_read(&self, chunk: Chunk<Names>) -> Option<Chunk<Names>> {
        match self.damage.filter(|(address, _)| *address == chunk.address) {
            None => Some(chunk),
            Some((_, Damage::Corrupt)) => Some(Chunk {
                data: false,
                ..chunk
            }),
            Some((_, Damage::Missing)) => None,
        }
    }
}

/// A successful write of the core.
#[derive(Debug, PartialEq)]
pub(super) enum Write {
    Put(Mode, Vec<Chunk<Names>>),
    Delete(u8),
    Seal { peer: u8, bin: u8, ids: Vec<u64> },
    Unseal { peer: u8, bin: u8 },
    Meet { peer: u8, epoch: Option<u64> },
}

/// The core's access to a store during one input.
pub(super) struct Access<'a> {
    store: &'a mut Store,
    faults: RefCell<&'a mut Vec<Fault>>,
    struck: Cell<Option<Fault>>,
    writes: Vec<Write>,
    has_right_results: bool,
    invalid_set: Option<IntervalSet>,
}

impl<'a> Access<'a> {
    pub(super) fn new(store: &'a mut Store, faults: &'a mut Vec<Fault>) -> Self {
        Access {
            store,
            faults: RefCell::new(faults),
            struck: Cell::new(None),
            writes: Vec::new(),
            has_right_results: true,
            invalid_set: None,
        }
    }

    /// Checks the writes, and returns them with the fault that has struck, if any.
    pub(super) fn finish(self) -> Result<(Vec<Write>, Option<Fault>), Violation> {
        if let Some(set) = self.invalid_set {
            return Err(Violation::new(
                &INTERVALS_NORMAL,
                format_args!("the set {set:?} is stored as {}", set.encode()),
            ));
        }
        let agrees = self
            .writes
            .iter()
            .all(|write| self.store.contents.agrees_after(write));
        require!(
            MATCHES_STORE,
            agrees && self.has_right_results,
            "the store differs from the reference after {:?}",
            self.writes
        );
        Ok((self.writes, self.struck.get()))
    }

    /// Returns the disk, unless the operation fails. After a crash, every operation fails.
    fn attempt(&self, operation: Operation) -> Result<&Disk<Names>, StoreError> {
        let failure = || Err(StoreError("injected".into()));
        if self.struck.get().is_some_and(|fault| fault.crashes) {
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
        Ok(&self.store.contents.disk)
    }

    /// Records a write before it is applied. Seals and epochs of peers become durable only with the next other write.
    fn log(&mut self, write: Write) -> &mut Contents {
        if !matches!(write, Write::Seal { .. } | Write::Meet { .. }) {
            self.store.synced = None;
        } else if self.store.synced.is_none() {
            self.store.synced = Some(self.store.contents.clone());
        }
        self.writes.push(write);
        &mut self.store.contents
    }

    /// Deletes the selected sets of the reference, and compares their number with the disk's `count`.
    fn unseal(&mut self, count: u64, selects: &dyn Fn(u8, u8) -> bool) {
        let keys = self.store.contents.sets.keys().copied();
        let keys = Vec::from_iter(keys.filter(|(peer, bin)| selects(*peer, *bin)));
        self.has_right_results &= keys.len() as u64 == count;
        for (peer, bin) in keys {
            self.log(Write::Unseal { peer, bin })
                .sets
                .remove(&(peer, bin));
        }
    }
}

impl Storage<Names> for Access<'_> {
    fn has(&self, address: &u8) -> Result<bool, StoreError> {
        self.attempt(Operation::Has)?.has(address)
    }

    fn chunk(&self, address: &u8) -> Result<Option<Chunk<Names>>, StoreError> {
        let chunk = self.attempt(Operation::Get)?.chunk(address)?;
        Ok(chunk.and_then(|chunk| self.store.as_read(chunk)))
    }

    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<Names>, StoreError> {
        self.attempt(Operation::Scan)?.scan(bin, from, to, limit)
    }

    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        self.attempt(Operation::ReadCursors)?.cursors()
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<Names>]) -> Result<Vec<Placed>, StoreError> {
        self.attempt(Operation::Put)?;
        let contents = self.log(Write::Put(mode, chunks.to_vec()));
        let placed = contents.disk.put(mode, chunks)?;
        let mut expected = Vec::new();
        for chunk in chunks {
            expected.push(contents.place(mode, chunk));
        }
        self.has_right_results &= placed == expected;
        Ok(placed)
    }

    fn delete(&mut self, address: &u8) -> Result<bool, StoreError> {
        self.attempt(Operation::Delete)?;
        let contents = self.log(Write::Delete(*address));
        let expected = contents.record(*address).is_some();
        contents
            .records
            .retain(|record| record.chunk.address != *address);
        let existed = contents.disk.delete(address)?;
        self.has_right_results &= existed == expected;
        Ok(existed)
    }

    fn intervals(&self, peer: &u8, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        self.attempt(Operation::ReadSet)?.intervals(peer, bin)
    }

    fn set_intervals(&mut self, &peer: &u8, bin: u8, set: &IntervalSet) -> Result<(), StoreError> {
        self.attempt(Operation::Seal)?;
        let ids = Vec::from_iter(set.ranges().flat_map(|(from, to)| from..=to).take(MAX_IDS));
        let runs = ids
            .chunk_by(|id, next| id.checked_add(1) == Some(*next))
            .count();
        if runs != set.ranges().count()
            || IntervalSet::decode(set.encode().as_bytes()).as_ref() != Ok(set)
        {
            self.invalid_set = Some(set.clone());
        }
        let contents = self.log(Write::Seal {
            peer,
            bin,
            ids: ids.clone(),
        });
        contents.sets.insert((peer, bin), ids);
        contents.disk.set_intervals(&peer, bin, set)
    }

    fn reset_intervals(&mut self, peer: Option<&u8>, below: Option<u8>) -> Result<u64, StoreError> {
        self.attempt(Operation::ResetSets)?;
        let count = self.store.contents.disk.reset_intervals(peer, below)?;
        self.unseal(count, &|owner, bin| {
            peer.is_none_or(|peer| *peer == owner) && bin < below.unwrap_or(BINS)
        });
        Ok(count)
    }

    fn remove_intervals(&mut self, peer: &u8, bin: u8) -> Result<bool, StoreError> {
        self.attempt(Operation::RemoveSet)?;
        let existed = self.store.contents.disk.remove_intervals(peer, bin)?;
        self.unseal(existed.into(), &|owner, other| {
            (owner, other) == (*peer, bin)
        });
        Ok(existed)
    }

    fn keeps_epochs(&self) -> bool {
        self.store.keeps_epochs && self.store.contents.disk.keeps_epochs()
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        self.attempt(Operation::ReadEpochs)?.epochs()
    }

    fn epoch_met(&self, peer: &u8) -> Result<Option<u64>, StoreError> {
        self.attempt(Operation::ReadPeerEpoch)?.epoch_met(peer)
    }

    fn meet_epoch(&mut self, &peer: &u8, epoch: Option<u64>) -> Result<(), StoreError> {
        self.attempt(Operation::SavePeerEpoch)?;
        let contents = self.log(Write::Meet { peer, epoch });
        contents.met[usize::from(peer)] = epoch;
        contents.disk.meet_epoch(&peer, epoch)
    }
}
