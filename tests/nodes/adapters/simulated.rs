//! A simulated disk that keeps, drops or tears unflushed writes when the machine crashes, and whose flushes can fail.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use common::{seed, sized};
use concord_adapters::{BackendError, StorageBackend};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// How the disk handles a flush.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Flush {
    Kept,
    /// The disk reports success without flushing: a seeded bug.
    Ignored,
}

/// A disk shared by the database and the test.
#[derive(Clone, Debug)]
pub(crate) struct Simulated(Arc<Mutex<Platter>>);

#[derive(Debug)]
struct Platter {
    flush: Flush,
    /// The contents that are certain to survive a crash.
    flushed: Vec<u8>,
    /// The contents that the database reads.
    current: Vec<u8>,
    /// The unflushed changes, oldest first.
    pending: Vec<Pending>,
    /// Writes, length changes and flushes left until the crash.
    left: u64,
    failing_flush: Option<FailingFlush>,
}

/// A flush that will fail as on Linux: its writes stay readable, but no later flush makes them durable.
#[derive(Debug)]
struct FailingFlush {
    /// The number of flushes that succeed first.
    after: u64,
    /// The writes that reach the disk anyway: one bit for each, repeated.
    written: u64,
}

#[derive(Debug)]
enum Pending {
    Write(usize, Vec<u8>),
    Len(usize),
}

impl Simulated {
    pub(crate) fn new(content: Vec<u8>, left: u64, flush: Flush) -> Self {
        Self(Arc::new(Mutex::new(Platter {
            flush,
            flushed: content.clone(),
            current: content,
            pending: Vec::new(),
            left,
            failing_flush: None,
        })))
    }

    fn with<T>(&self, f: impl FnOnce(&mut Platter) -> T) -> T {
        f(&mut self.0.lock().expect("no panic while it is held"))
    }

    pub(crate) fn crash(&self) {
        self.crash_after(0);
    }

    /// Makes the disk crash after this number of operations.
    pub(crate) fn crash_after(&self, operations: u64) {
        self.with(|platter| platter.left = operations);
    }

    /// Returns the flushed contents.
    pub(crate) fn flushed(&self) -> Vec<u8> {
        self.with(|platter| platter.flushed.clone())
    }

    pub(crate) fn has_crashed(&self) -> bool {
        self.with(|platter| platter.left == 0)
    }

    /// Returns the contents after a crash, with each pending change applied fully, partly or not at all.
    pub(crate) fn survivor(&self, rng: &mut ChaCha8Rng) -> Vec<u8> {
        self.with(|platter| {
            let mut content = platter.flushed.clone();
            let kept = [0.0, 0.5, 0.9, 1.0][rng.random_range(0..4)];
            for change in &platter.pending {
                let keep = rng.random_bool(kept);
                match change {
                    Pending::Len(len) if keep => content.resize(*len, 0),
                    Pending::Len(_) => {}
                    Pending::Write(at, data) if keep => put(&mut content, *at, data),
                    Pending::Write(at, data) if rng.random_bool(0.5) => {
                        let from = rng.random_range(0..=data.len());
                        let to = rng.random_range(from..=data.len());
                        // Keeps either the middle of the write or both ends.
                        if rng.random_bool(0.5) {
                            put(&mut content, at + from, &data[from..to]);
                        } else {
                            put(&mut content, *at, &data[..from]);
                            put(&mut content, at + to, &data[to..]);
                        }
                    }
                    Pending::Write(..) => {}
                }
            }
            content
        })
    }
}

fn put(content: &mut Vec<u8>, at: usize, data: &[u8]) {
    if data.is_empty() {
        return;
    }
    if content.len() < at + data.len() {
        content.resize(at + data.len(), 0);
    }
    content[at..at + data.len()].copy_from_slice(data);
}

fn dead() -> io::Error {
    io::Error::other("the simulated machine has crashed")
}

impl Platter {
    /// Counts one operation, and fails if the machine has crashed.
    fn survives(&mut self) -> io::Result<()> {
        self.left = self.left.saturating_sub(1);
        if self.left == 0 { Err(dead()) } else { Ok(()) }
    }

    /// Makes the pending length changes durable, and the writes that `written` selects. Forgets the other writes.
    fn flush_some(&mut self, written: u64) {
        for (index, change) in self.pending.drain(..).enumerate() {
            match change {
                Pending::Len(len) => self.flushed.resize(len, 0),
                Pending::Write(at, data) if written >> (index % 64) & 1 == 1 => {
                    put(&mut self.flushed, at, &data);
                }
                Pending::Write(..) => {}
            }
        }
        self.flushed.resize(self.current.len(), 0);
    }

    fn change(&mut self, change: Pending) -> io::Result<()> {
        if self.left == 0 {
            return Err(dead());
        }
        match &change {
            Pending::Write(at, data) => put(&mut self.current, *at, data),
            Pending::Len(len) => self.current.resize(*len, 0),
        }
        self.pending.push(change);
        self.survives()
    }
}

fn index(at: u64) -> usize {
    usize::try_from(at).expect("simulated disks are small")
}

impl StorageBackend for Simulated {
    fn len(&self) -> Result<u64, BackendError> {
        self.with(|platter| Ok(platter.current.len() as u64))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.with(|platter| {
            let end = index(offset) + out.len();
            let data = platter.current.get(index(offset)..end);
            out.copy_from_slice(data.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
            if platter.left == 0 {
                Err(dead().into())
            } else {
                Ok(())
            }
        })
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.with(|platter| platter.change(Pending::Len(index(len))))?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.with(|platter| {
            platter.survives()?;
            if let Some(failing) = platter.failing_flush.take_if(|it| it.after == 0) {
                platter.flush_some(failing.written);
                return Err(io::Error::other("the simulated flush has failed").into());
            }
            if let Some(failing) = &mut platter.failing_flush {
                failing.after -= 1;
            }
            if platter.flush == Flush::Kept {
                platter.flush_some(u64::MAX);
            }
            Ok(())
        })
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.with(|platter| platter.change(Pending::Write(index(offset), data.to_vec())))?)
    }
}

/// Crash counts of a disk.
#[derive(Default, Debug)]
pub(crate) struct Crashes {
    pub(crate) crashes: u64,
    pub(crate) while_opening: u64,
}

/// Runs four incarnations of a process on one disk, each ended by a machine crash after a random number of disk
/// operations. Returns the reopened database, or a description of the failure.
pub(crate) fn lives<T, E: Display>(
    rng: &mut ChaCha8Rng,
    flush: Flush,
    operations: Range<u64>,
    crashes: &mut Crashes,
    open: impl Fn(Simulated) -> Result<T, E>,
    mut life: impl FnMut(T, &mut ChaCha8Rng) -> Result<(), String>,
) -> Result<T, String> {
    let mut content = Vec::new();
    for _ in 0..4 {
        let left = rng.random_range(operations.clone());
        let simulated = Simulated::new(content.clone(), left, flush);
        crashes.crashes += 1;
        match open(simulated.clone()) {
            Ok(opened) => {
                life(opened, rng)?;
                // Few incarnations get this far without a crash.
                simulated.crash();
            }
            Err(_) if simulated.has_crashed() => {
                crashes.while_opening += 1;
                if content.is_empty() {
                    // The file is renamed into place only once it is complete.
                    continue;
                }
            }
            Err(error) => return Err(format!("does not open: {error}")),
        }
        content = simulated.survivor(rng);
    }
    let simulated = Simulated::new(content, u64::MAX, Flush::Kept);
    open(simulated).map_err(|error| format!("does not open: {error}"))
}

/// A store of numbered records, for [`check_failed_syncs`]. Dropping it stops it.
pub(crate) trait Records: Sized {
    /// Opens or creates the store.
    fn open(disk: Simulated, rng: &mut ChaCha8Rng) -> Result<Self, String>;

    /// Writes a record, and returns whether it was acknowledged as durable.
    fn insert(&mut self, id: u8) -> bool;

    /// Returns whether the store has a record, or `None` if the store has failed.
    fn contains(&mut self, id: u8) -> Option<bool>;
}

/// Fails each sync of a process in turn, and then syncs of its successor, including those of the recovery. Each restart
/// keeps the page cache. Finally drops the cache, and checks every record that was acknowledged or read.
pub(crate) fn check_failed_syncs<T: Records>() {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed());
    let stride = sized(23, 5);
    for first in 0.. {
        if !survives::<T>(&[first], rng) {
            assert!(first > 8, "only {first} syncs");
            break;
        }
        let mut second = rng.random_range(0..stride);
        while survives::<T>(&[first, second], rng) {
            second += stride;
        }
    }
}

/// Runs one process for each of `failures`, in which the sync with that index fails, and then a process without a
/// failure. Panics if a record is lost. Returns whether all failures occurred.
fn survives<T: Records>(failures: &[u64], rng: &mut ChaCha8Rng) -> bool {
    let context = format!("seed {}, failed syncs {failures:?}", seed());
    let disk = Simulated::new(Vec::new(), u64::MAX, Flush::Kept);
    let mut history = History::default();
    // A file gets its name only once it is complete, so its creation does not fail here.
    history.run::<T>(&disk, 1, rng).expect("a new store");
    let mut have_occurred = true;
    for &after in failures {
        let written = [0, rng.random()][rng.random_range(0..2)];
        disk.with(|platter| platter.failing_flush = Some(FailingFlush { after, written }));
        let result = history.run::<T>(&disk, 2, rng);
        if disk.with(|platter| platter.failing_flush.take()).is_some() {
            result.unwrap_or_else(|error| panic!("{context}: {error}"));
            have_occurred = false;
        }
        assert_eq!(history.lost, [0; 0], "{context}");
    }
    // Further writes may replace the lost pages, so some runs have none.
    let restarted = history.run::<T>(&disk, rng.random_range(0..3), rng);
    let uncached = Simulated::new(disk.flushed(), u64::MAX, Flush::Kept);
    let checked = restarted.and_then(|()| history.run::<T>(&uncached, 0, rng));
    checked.unwrap_or_else(|error| panic!("{context}: {error}"));
    assert_eq!(history.lost, [0; 0], "{context}");
    have_occurred
}

/// The records of all processes on one disk.
#[derive(Default)]
struct History {
    next_id: u8,
    /// The records that were acknowledged or read.
    promised: BTreeSet<u8>,
    /// The promised records that a later process lacked.
    lost: Vec<u8>,
}

impl History {
    /// Opens the store, reads all records, and inserts `count` new ones.
    fn run<T: Records>(
        &mut self,
        disk: &Simulated,
        count: u8,
        rng: &mut ChaCha8Rng,
    ) -> Result<(), String> {
        let mut store = T::open(disk.clone(), rng)?;
        for id in 0..self.next_id {
            if store.contains(id).ok_or("a read failed")? {
                self.promised.insert(id);
            } else if self.promised.contains(&id) {
                self.lost.push(id);
            }
        }
        for _ in 0..count {
            let id = self.next_id;
            self.next_id += 1;
            if !store.insert(id) {
                return Err("a write failed".to_owned());
            }
            self.promised.insert(id);
        }
        Ok(())
    }
}
