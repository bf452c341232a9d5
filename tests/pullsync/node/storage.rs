//! Tests the database against the storage contract: it answers like the in-memory store of models and traces, for any
//! requests and across reopening.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use common::cases;
use concord_adapters::Error;
use concord_adapters::pullsync::{ChunkStore, Synced};
use concord_pullsync::epoch::Epoch;
use concord_pullsync::limits::{BINS, EPOCHS, MAX};
use concord_pullsync::process::Store as _;
use concord_pullsync::puller::Puller;
use concord_pullsync::{
    Address, Batches, Chunk, Disk, IntervalSet, Mode, Neighbour, Real, Storage, StoreError,
};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use rand_chacha::ChaCha8Rng;
use redb::TableHandle as _;

use crate::simulated::{Records, Simulated, check_failed_syncs};

const OVERLAY: Address = Address([0x5a; 32]);

/// A cache size of at least one database page.
const CACHE: usize = 1 << 16;

/// A call of the storage contract, or a restart of the store.
#[derive(Clone, Debug)]
enum Call {
    Has(Address),
    Chunk(Address),
    IsUpload(Address),
    Scan(u8, u64, u64, usize),
    Cursors,
    Put(Mode, Vec<Chunk<Real>>),
    OtherStamps(Address),
    Delete(Address),
    Evict(Address),
    Tombstone(Address),
    Intervals(Address, u8),
    SetIntervals(Address, u8, Vec<(u64, u64)>),
    ResetIntervals(Option<Address>, Option<u8>),
    RemoveIntervals(Address, u8),
    EpochMet(Address),
    MeetEpoch(Address, Option<u64>),
    /// The file is closed and opened again.
    Reopen,
}

/// Performs a call and formats its result.
fn answer(storage: &mut impl Storage<Real>, call: &Call) -> String {
    fn told(answer: impl Debug) -> String {
        format!("{answer:?}")
    }
    match call {
        Call::Has(address) => told(storage.has(address)),
        Call::Chunk(address) => told(storage.chunk(address)),
        Call::IsUpload(address) => told(storage.is_upload(address)),
        Call::Scan(bin, from, to, limit) => told(storage.scan(*bin, *from, *to, *limit)),
        Call::Cursors => told(storage.cursors()),
        Call::Put(mode, chunks) => told(storage.put(*mode, chunks)),
        Call::OtherStamps(address) => told(storage.other_stamps(address)),
        Call::Delete(address) => told(storage.delete(address)),
        Call::Evict(address) => told(storage.evict(address)),
        Call::Tombstone(address) => told(storage.tombstone(address)),
        Call::Intervals(peer, bin) => told(storage.intervals(peer, *bin)),
        Call::SetIntervals(peer, bin, ranges) => {
            told(storage.set_intervals(peer, *bin, &set(ranges)))
        }
        Call::ResetIntervals(peer, below) => told(storage.reset_intervals(peer.as_ref(), *below)),
        Call::RemoveIntervals(peer, bin) => told(storage.remove_intervals(peer, *bin)),
        Call::EpochMet(peer) => told(storage.epoch_met(peer)),
        Call::MeetEpoch(peer, id) => told(storage.meet_epoch(peer, *id)),
        Call::Reopen => String::new(),
    }
}

fn set(ranges: &[(u64, u64)]) -> IntervalSet {
    let mut set = IntervalSet::new(1);
    for (one, other) in ranges {
        set.add(*one.min(other), *one.max(other))
            .expect("no range is inverted");
    }
    set
}

/// Generates addresses in few bins, so that calls collide.
fn address() -> impl Strategy<Value = Address> {
    (0..4_u8, 0..4_u8).prop_map(|(bin, last)| {
        let mut address = OVERLAY;
        address.0[0] ^= 0x80_u8 >> bin;
        address.0[31] = last;
        address
    })
}

fn stamp(batch: u8, serial: u8) -> Vec<u8> {
    [&[batch; 32][..], &[serial; 65]].concat()
}

fn chunk() -> impl Strategy<Value = Chunk<Real>> {
    let well_formed = (0..3_u8, 0..3_u8).prop_map(|(batch, serial)| stamp(batch, serial));
    let stamp = prop_oneof![1 => vec(any::<u8>(), 0..4), 3 => well_formed];
    let short = vec(any::<u8>(), 0..20);
    let long = (any::<u8>(), 4000..=4104_usize).prop_map(|(byte, length)| vec![byte; length]);
    (address(), prop_oneof![3 => short, 1 => long], stamp).prop_map(|(address, data, stamp)| {
        Chunk {
            address,
            data: Bytes::from(data),
            stamp: Bytes::from(stamp),
        }
    })
}

fn mode() -> impl Strategy<Value = Mode> {
    prop_oneof![Just(Mode::Upload), Just(Mode::Sync), Just(Mode::Cache)]
}

/// Generates bins, including those whose decimal numbers share a prefix (defect D45).
fn bin() -> impl Strategy<Value = u8> {
    prop_oneof![0..4_u8, Just(10), Just(31)]
}

fn peer() -> impl Strategy<Value = Address> {
    (0..3_u8).prop_map(|peer| Address([peer; 32]))
}

fn number() -> impl Strategy<Value = u64> {
    prop_oneof![3 => 0..6_u64, 1 => Just(MAX)]
}

fn call() -> impl Strategy<Value = Call> {
    let ranges = vec((1..60_u64, 1..60_u64), 0..4);
    prop_oneof![
        2 => address().prop_map(Call::Has),
        2 => address().prop_map(Call::Chunk),
        3 => (bin(), number(), number(), 1..4_usize)
            .prop_map(|(bin, from, to, limit)| Call::Scan(bin, from, to, limit)),
        4 => address().prop_map(Call::IsUpload),
        1 => Just(Call::Cursors),
        12 => (mode(), vec(chunk(), 0..4)).prop_map(|(mode, chunks)| Call::Put(mode, chunks)),
        4 => address().prop_map(Call::OtherStamps),
        3 => address().prop_map(Call::Delete),
        1 => address().prop_map(Call::Evict),
        4 => address().prop_map(Call::Tombstone),
        2 => (peer(), bin()).prop_map(|(peer, bin)| Call::Intervals(peer, bin)),
        3 => (peer(), bin(), ranges)
            .prop_map(|(peer, bin, ranges)| Call::SetIntervals(peer, bin, ranges)),
        1 => (option::of(peer()), option::of(bin()))
            .prop_map(|(peer, below)| Call::ResetIntervals(peer, below)),
        1 => (peer(), bin()).prop_map(|(peer, bin)| Call::RemoveIntervals(peer, bin)),
        1 => peer().prop_map(Call::EpochMet),
        1 => (peer(), option::of(1..4_u64)).prop_map(|(peer, id)| Call::MeetEpoch(peer, id)),
        1 => Just(Call::Reopen),
    ]
}

fn open(file: &Path) -> ChunkStore {
    ChunkStore::open(file, OVERLAY, CACHE).expect("the file is ours")
}

proptest! {
    #![proptest_config(cases(24))]

    #[test]
    fn database_matches_the_model_disk(calls in vec(call(), 1..60)) {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("chunks.redb");
        let mut database = open(&file);
        let mut disk = Disk::<Real>::of(OVERLAY);
        let mut lives = 1;
        disk.begin_epoch(lives);
        for call in &calls {
            if let Call::Reopen = call {
                database.close().expect("it did not fail");
                database = open(&file);
                lives += 1;
                disk.begin_epoch(lives);
            }
            prop_assert_eq!(answer(&mut database, call), answer(&mut disk, call), "{:?}", call);
        }
        let sets: Vec<_> = disk.sets().map(|((peer, bin), set)| (*peer, *bin, set.clone())).collect();
        let mut found = database.sets().expect("it can be read");
        found.sort_by_key(|(peer, bin, _)| (*peer, *bin));
        prop_assert_eq!(found, sets);
        prop_assert_eq!(database.held().expect("it can be read"), disk.held().count() as u64);
        let entries: Vec<u64> = (0..BINS).map(|bin| disk.entries(bin).count() as u64).collect();
        prop_assert_eq!(database.indexed().expect("it can be read"), entries.iter().sum::<u64>());
        prop_assert_eq!(database.entries().as_slice(), entries);
        let [theirs, ours] = [database.epochs(), disk.epochs()].map(Result::unwrap);
        let begun = |epochs: &[Epoch]| -> Vec<_> {
            epochs.iter().map(|epoch| epoch.cursors.clone()).collect()
        };
        prop_assert_eq!(begun(&theirs), begun(&ours));
        let ids: BTreeSet<u64> = theirs.iter().map(|epoch| epoch.id).collect();
        prop_assert_eq!(ids.len(), theirs.len(), "no id is drawn twice");
    }
}

fn small(last: u8) -> Chunk<Real> {
    let mut address = OVERLAY;
    address.0[31] ^= last;
    address.0[0] ^= 1;
    Chunk {
        address,
        data: Bytes::from(vec![last; 8]),
        stamp: Bytes::new(),
    }
}

#[test]
fn crash_keeps_puts_and_loses_at_most_later_seals() {
    let folder = tempfile::tempdir().expect("a folder");
    let (file, left) = (folder.path().join("one"), folder.path().join("other"));
    let mut store = open(&file);
    let peer = Address([1; 32]);
    let chunks = [small(1), small(2)];
    store.put(Mode::Sync, &chunks[..1]).expect("it is stored");
    store
        .set_intervals(&peer, 7, &set(&[(1, 1)]))
        .expect("it is kept");
    store.put(Mode::Sync, &chunks).expect("it is stored");
    store
        .set_intervals(&peer, 7, &set(&[(1, 2)]))
        .expect("it is kept");
    // Copies the file as a killed process would leave it.
    std::fs::copy(&file, &left).expect("the file is there");
    drop(store);

    let mut found = open(&left);
    assert_eq!(found.cursors().expect("readable")[7], 2);
    assert_eq!(found.has(&chunks[1].address), Ok(true));
    let kept = found.intervals(&peer, 7).expect("readable").expect("a set");
    assert!(
        [set(&[(1, 1)]), set(&[(1, 2)])].contains(&kept),
        "{kept:?} is none that was written"
    );
    let synced = Synced { new: 2, again: 1 };
    assert_eq!(found.synced(), Ok(synced), "as durable as the puts");
    // A removal is durable immediately, so that a crash cannot bring back an invalidated set.
    assert_eq!(found.reset_intervals(None, None), Ok(1));
    let again = folder.path().join("again");
    std::fs::copy(&left, &again).expect("the file is there");
    drop(found);
    assert_eq!(open(&again).intervals(&peer, 7), Ok(None));
}

#[test]
fn store_keeps_only_its_latest_epochs() {
    let folder = tempfile::tempdir().unwrap();
    let mut begun = Vec::new();
    for _ in 0..EPOCHS + 2 {
        let epochs = open(&folder.path().join("chunks")).epochs().unwrap();
        begun.extend(epochs.last().cloned());
        assert_eq!(epochs, begun[begun.len().saturating_sub(EPOCHS)..]);
    }
    assert!(begun.len() > EPOCHS);
}

/// Removing the tables that were added later gives a file of the first release.
#[test]
fn first_release_store_opens_and_gains_epochs_and_stamps() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("chunks.redb");
    let peer = Address([1; 32]);
    let mut store = open(&file);
    let chunks = [small(1), small(2), small(3)];
    store.put(Mode::Sync, &chunks).expect("it is stored");
    store.delete(&chunks[1].address).expect("it is there");
    let sealed = set(&[(1, 3)]);
    store.set_intervals(&peer, 7, &sealed).expect("it is kept");
    store.close().expect("it did not fail");
    let redb = redb::Database::open(&file).expect("a database");
    let to = redb.begin_write().expect("nobody else writes");
    for name in [
        "epochs",
        "epochs of peers",
        "batches",
        "stamps",
        "evictable",
        "tombstones",
    ] {
        let tables = to.list_tables().expect("readable");
        let later = tables.into_iter().find(|table| table.name() == name);
        if let Some(later) = later {
            to.delete_table(later).expect("it is not open");
        }
    }
    to.commit().expect("there is room");
    drop(redb);

    let mut store = open(&file);
    assert_eq!(store.chunk(&chunks[0].address), Ok(Some(chunks[0].clone())));
    assert_eq!((store.held(), store.indexed()), (Ok(2), Ok(2)));
    assert_eq!(store.is_upload(&chunks[0].address), Ok(true));
    assert_eq!(
        (store.entries()[7], store.cursors().expect("readable")[7]),
        (2, 3)
    );
    let epochs = store.epochs().expect("readable");
    assert_eq!((epochs.len(), epochs[0].cursors[7]), (1, 3));
    assert_eq!(store.epoch_met(&peer), Ok(None));
    // The old store does not record which batches it accepted.
    store.accept(&batches(&[1])).expect("it is noted");
    assert_eq!(store.intervals(&peer, 7), Ok(Some(sealed)));

    let address = chunks[0].address;
    assert_eq!(store.other_stamps(&address), Ok(Vec::new()));
    let paid = [1, 2].map(|batch| Chunk {
        stamp: stamp(batch, 0).into(),
        ..chunks[0].clone()
    });
    store.put(Mode::Upload, &paid).expect("it is stored");
    drop(store);
    let [first, _] = paid;
    assert_eq!(open(&file).other_stamps(&address), Ok(vec![first.stamp]));

    // An earlier release replaces the chunk, and does not know its further stamps.
    let redb = redb::Database::open(&file).expect("a database");
    let to = redb.begin_write().expect("nobody else writes");
    let table = redb::TableDefinition::<&[u8; 32], (&[u8], &[u8])>::new("chunks");
    let mut table = to.open_table(table).expect("it exists");
    table
        .insert(&address.0, (&first.data[..], &stamp(3, 0)[..]))
        .expect("writable");
    drop(table);
    to.commit().expect("it is committed");
    drop(redb);
    assert_eq!(open(&file).other_stamps(&address), Ok(Vec::new()));
}

/// Returns the bins whose sets a peer deletes when it fetches the store's cursors.
fn reset_bins(peer: &mut Disk<Real>, store: &ChunkStore) -> Vec<u8> {
    let mut puller = Puller::new(BINS);
    let neighbour = Neighbour {
        peer: OVERLAY,
        order: 0,
    };
    puller.change(peer, 0, &[neighbour]).unwrap();
    let (cursors, epochs) = (store.cursors().unwrap(), store.epochs().unwrap());
    puller
        .cursors(peer, OVERLAY, Some(&cursors), &epochs)
        .unwrap()
        .reset
}

#[test]
#[cfg_attr(not(unix), ignore = "a locked file cannot be copied")]
fn peer_unseals_a_deleted_chunk_that_a_snapshot_restores_but_not_after_a_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let [file, snapshot] = ["chunks.redb", "snapshot.redb"].map(|name| folder.path().join(name));
    // The record of this clean close must not vouch for the next epoch.
    open(&file).close().expect("it did not fail");
    let mut store = open(&file);
    store
        .put(Mode::Upload, &[small(1), small(2)])
        .expect("it is stored");
    std::fs::copy(&file, &snapshot).expect("the lock is advisory");
    store.delete(&small(1).address).expect("it is there");
    let mut peer = Disk::of(Address([1; 32]));
    reset_bins(&mut peer, &store);
    peer.set_intervals(&OVERLAY, 7, &set(&[(1, 2)])).unwrap();
    store.close().expect("it did not fail");

    assert!(reset_bins(&mut peer.clone(), &open(&file)).is_empty());
    assert_eq!(reset_bins(&mut peer, &open(&snapshot)), [7]);
}

fn batches(firsts: &[u8]) -> Batches {
    let batches = firsts.iter().map(|first| [*first; 32]);
    Batches(Arc::new(batches.collect()))
}

#[test]
fn sets_are_deleted_when_more_batches_are_accepted() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("chunks.redb");
    let mut store = open(&file);
    let peer = Address([1; 32]);
    for (accepted, stays) in [
        (&[1, 2][..], true),
        (&[1, 2], true),
        (&[1], true),
        (&[1, 2], false),
        (&[3], false),
        (&[], true),
        (&[3], false),
    ] {
        store
            .set_intervals(&peer, 7, &set(&[(1, 3)]))
            .expect("it is kept");
        store.accept(&batches(accepted)).expect("it is noted");
        let found = store.intervals(&peer, 7).expect("readable");
        assert_eq!(found.is_some(), stays, "{accepted:?}");
        store.close().expect("it did not fail");
        store = open(&file);
    }
}

#[test]
fn store_rejects_a_second_process_and_another_overlay() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("chunks.redb");
    let mut store = open(&file);
    store.put(Mode::Upload, &[small(1)]).expect("it is stored");
    let second = ChunkStore::open(&file, OVERLAY, CACHE).expect_err("it is in use");
    assert!(matches!(second, Error::InUse { .. }), "{second}");
    store.close().expect("it did not fail");
    let before = std::fs::read(&file).expect("it is there");
    let other = ChunkStore::open(&file, Address([7; 32]), CACHE).expect_err("another's");
    assert!(matches!(other, Error::OtherFormat { .. }), "{other}");
    assert_eq!(std::fs::read(&file).expect("it is there"), before);
}

#[test]
fn write_failure_stops_the_store_and_is_reported() {
    let storage = failing::Memory::default();
    let mut store = ChunkStore::with_backend("memory", storage.clone(), OVERLAY, CACHE)
        .expect("nothing fails yet");
    store.put(Mode::Upload, &[small(1)]).expect("it is stored");
    assert_eq!(store.failure(), None);
    storage.fail();
    let failed = store.put(Mode::Upload, &[small(2)]);
    let failed = failed.expect_err("the storage fails");
    assert!(failed.to_string().contains("memory"), "{failed}");
    assert_eq!(store.failure(), Some(&failed));
    assert_eq!(store.has(&small(1).address), Err(failed));
}

/// Returns the outcomes of calls that read, write, or find nothing to change.
fn outcomes(store: &mut ChunkStore) -> [Result<(), StoreError>; 7] {
    [
        store.has(&small(1).address).map(drop),
        store.chunk(&small(9).address).map(drop),
        store.put(Mode::Upload, &[small(1)]).map(drop),
        store.put(Mode::Upload, &[small(3)]).map(drop),
        store.delete(&small(9).address).map(drop),
        store.set_intervals(&OVERLAY, 1, &set(&[(1, 2)])),
        store.sync(),
    ]
}

#[test]
fn first_failed_commit_stops_the_store_although_the_disk_recovers() {
    type Commit = fn(&mut ChunkStore) -> Result<(), StoreError>;
    let commits: [Commit; 3] = [
        |store| store.put(Mode::Upload, &[small(2)]).map(drop),
        |store| store.delete(&small(1).address).map(drop),
        |store| store.sync(),
    ];
    for commit in commits {
        let storage = failing::Memory::default();
        let mut store = ChunkStore::with_backend("memory", storage.clone(), OVERLAY, CACHE)
            .expect("nothing fails yet");
        store.put(Mode::Upload, &[small(1)]).expect("it is stored");
        storage.fail();
        let failure = commit(&mut store).expect_err("the storage fails");
        storage.recover();
        for outcome in outcomes(&mut store) {
            assert_eq!(outcome, Err(failure.clone()));
        }
    }
}

#[test]
fn damaged_read_fails_every_later_call() {
    let storage = failing::Memory::default();
    let mut store =
        ChunkStore::with_backend("memory", storage.clone(), OVERLAY, 0).expect("nothing fails yet");
    store.put(Mode::Upload, &[small(1)]).expect("it is stored");
    storage.zero_pages();
    let failure = store.chunk(&small(1).address).expect_err("it is damaged");
    assert!(failure.to_string().contains("memory: damaged"), "{failure}");
    for outcome in outcomes(&mut store) {
        assert_eq!(outcome, Err(failure.clone()));
    }
}

mod failing {
    use std::io;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    use redb::backends::InMemoryBackend;
    use redb::{BackendError, StorageBackend};

    /// An in-memory backend whose writes can be made to fail.
    #[derive(Clone, Debug, Default)]
    pub(super) struct Memory(Arc<(InMemoryBackend, AtomicBool)>);

    impl Memory {
        pub(super) fn fail(&self) {
            self.0.1.store(true, Ordering::SeqCst);
        }

        pub(super) fn recover(&self) {
            self.0.1.store(false, Ordering::SeqCst);
        }

        /// Overwrites everything after the header's page with zeros.
        pub(super) fn zero_pages(&self) {
            let zeros = vec![0; self.len().unwrap() as usize - 4096];
            self.write(4096, &zeros).unwrap();
        }

        fn works(&self) -> io::Result<&InMemoryBackend> {
            match self.0.1.load(Ordering::SeqCst) {
                true => Err(io::Error::other("no room")),
                false => Ok(&self.0.0),
            }
        }
    }

    impl StorageBackend for Memory {
        fn len(&self) -> Result<u64, BackendError> {
            self.0.0.len()
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
            self.0.0.read(offset, out)
        }

        fn set_len(&self, len: u64) -> Result<(), BackendError> {
            self.works()?.set_len(len)
        }

        fn sync_data(&self) -> Result<(), BackendError> {
            self.works()?.sync_data()
        }

        fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
            self.works()?.write(offset, data)
        }
    }
}

/// A store in which each record is one chunk that fills most of a page.
struct Chunks(ChunkStore);

impl Records for Chunks {
    fn open(disk: Simulated, _: &mut ChaCha8Rng) -> Result<Self, String> {
        let store = ChunkStore::with_backend("simulated", disk, OVERLAY, CACHE);
        store.map(Self).map_err(|error| error.to_string())
    }

    fn insert(&mut self, id: u8) -> bool {
        let chunk = Chunk {
            address: Address([id; 32]),
            data: Bytes::from(vec![id; 3000]),
            stamp: Bytes::new(),
        };
        self.0.put(Mode::Upload, &[chunk]).is_ok()
    }

    fn contains(&mut self, id: u8) -> Option<bool> {
        self.0.has(&Address([id; 32])).ok()
    }
}

#[test]
fn acknowledged_chunks_survive_failed_syncs() {
    check_failed_syncs::<Chunks>();
}
