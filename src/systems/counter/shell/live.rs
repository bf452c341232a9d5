//! The in-memory table of all counters of a process, by key.

use hashbrown::HashTable;

use super::cell::Cell;
use super::counts::Counts;
use super::flush::{Flush, Flushed};
use super::handle::{Handle, LocalHandle, Reader};
use super::writer::{Lane, ThreadWriter};
use crate::path::KeyHasher;
use crate::sync::{Arc, Mutex, lock};
use crate::{DataKey, Direction, path};

/// The in-memory counts of all counters in one run of a process. Clones share them.
///
/// ```
/// use concord_counter::shell::Live;
/// use concord_counter::{DataKey, Direction};
///
/// let live = Live::new();
/// let key = DataKey::new("likes");
/// // The store has 5 increments and 1 decrement of other generations.
/// live.load(&key, [5, 1]);
/// live.handle(&key, Direction::Incr).add_one();
/// assert_eq!(live.read(&key), 5);
/// ```
///
/// Nothing is ever removed: memory grows with the number of different data keys.
#[derive(Clone, Debug)]
pub struct Live {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    hasher: KeyHasher,
    table: Mutex<CellIndex>,
    flushed: Mutex<Flushed>,
    /// The key caches of dropped writers, which new writers reuse.
    lanes: Mutex<Vec<Lane>>,
    counts: Arc<Counts>,
}

/// The in-memory counts (cells) of all counters, indexed by key and listed in order of first use.
#[derive(Debug, Default)]
pub(super) struct CellIndex {
    /// A hash index from each counter's key to its position in `cells`.
    index: HashTable<usize>,
    pub(super) cells: Vec<Arc<Cell>>,
}

impl Default for Live {
    fn default() -> Self {
        Self::new()
    }
}

impl Live {
    /// Creates an empty set of counts (CTR-12), for keys that the program itself chooses.
    pub fn new() -> Self {
        Self::with_hash_seed(0)
    }

    /// Like [`Self::new`], for keys that clients choose. A random `seed` keeps them from making these collide.
    pub fn with_hash_seed(seed: u128) -> Self {
        let shared = Shared {
            hasher: KeyHasher::new(seed),
            counts: Arc::new(Counts::default()),
            table: Mutex::new(CellIndex::default()),
            flushed: Mutex::new(Flushed::default()),
            lanes: Mutex::new(Vec::new()),
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Returns a handle that counts one direction of `key`. This takes a lock and may allocate, so reuse the handle.
    pub fn handle(&self, key: &DataKey, direction: Direction) -> Handle {
        Handle::new(self.cell(key), direction)
    }

    /// Like [`Self::handle`], but for one thread only, and several times faster to count with.
    pub fn local_handle(&self, key: &DataKey, direction: Direction) -> LocalHandle {
        LocalHandle::new(self.cell(key), direction)
    }

    /// Returns a writer with which one thread counts by key.
    pub fn writer(&self) -> ThreadWriter {
        ThreadWriter::new(self.clone())
    }

    /// Returns a reader for `key`. This takes a lock and may allocate, so reuse the reader.
    pub fn reader(&self, key: &DataKey) -> Reader {
        Reader::new(self.cell(key))
    }

    /// Returns the value of `key` (CTR-9), or 0 for an unknown key. Like [`Reader::value`], after a lookup under a
    /// lock.
    pub fn read(&self, key: &DataKey) -> u64 {
        self.find(key.as_str()).map_or(0, |cell| cell.value())
    }

    /// Like [`Self::read`] for the key `name`, if it was [loaded](Self::load). It saves the two atomic operations with
    /// which a [`Reader`] is created and dropped.
    #[inline]
    pub fn try_read(&self, name: &str) -> Option<u64> {
        let path = path::strip(name);
        let hash = self.hasher().hash(path.as_bytes());
        let table = lock(&self.shared.table);
        let cell = table.find(path, hash)?;
        cell.loaded.get().map(|()| cell.value())
    }

    /// Returns whether `key` was counted or read through this table.
    pub(crate) fn contains(&self, key: &str) -> bool {
        self.find(key).is_some()
    }

    /// Sets the increment and decrement sums of all other sub-counters of `key`, including this node's former
    /// generations, and marks the key as loaded. Call it under the lock that guards the entries, so that sums arrive in
    /// order.
    pub fn load(&self, key: &DataKey, sums_of_others: [u128; 2]) {
        let cell = self.cell(key);
        for direction in [Direction::Incr, Direction::Decr] {
            let sum = sums_of_others[direction as usize];
            cell.side(direction).merged(sum);
        }
        // Another thread may have been first.
        let _ = cell.loaded.set(());
    }

    /// Atomically adds `amount` to the other generations' sum for the key `name`, if it was [loaded](Self::load). Call it
    /// under the lock that guards loading.
    pub fn raise(&self, name: &str, direction: Direction, amount: u64) {
        if let Some(cell) = self.find(name).filter(|cell| cell.loaded.get().is_some()) {
            cell.side(direction).raise(amount);
        }
    }

    /// Returns a reader for the key `name`, if it was [loaded](Self::load).
    pub fn loaded(&self, name: &str) -> Option<Reader> {
        let cell = self.find(name)?;
        cell.loaded.get().is_some().then(|| Reader::new(cell))
    }

    /// Begins a flush, after waiting for any other to end.
    pub fn flush(&self) -> Flush<'_> {
        Flush::new(self, lock(&self.shared.flushed))
    }

    pub(super) fn hasher(&self) -> &KeyHasher {
        &self.shared.hasher
    }

    pub(super) fn counts(&self) -> &Counts {
        &self.shared.counts
    }

    pub(super) fn with_table<T>(&self, use_table: impl FnOnce(&CellIndex) -> T) -> T {
        use_table(&lock(&self.shared.table))
    }

    /// Returns the in-memory counts of the counter `key`, creating them if needed.
    pub(super) fn cell(&self, key: &DataKey) -> Arc<Cell> {
        let hash = self.hasher().hash(path::strip(key.as_str()).as_bytes());
        lock(&self.shared.table).intern(key, hash, &self.shared)
    }

    /// Returns the in-memory counts of a key, if it has any. A key that is not in normal form has none.
    fn find(&self, name: &str) -> Option<Arc<Cell>> {
        let path = path::strip(name);
        let hash = self.hasher().hash(path.as_bytes());
        lock(&self.shared.table).find(path, hash).cloned()
    }

    /// Returns a key cache for a new writer: that of a dropped writer, or an empty one.
    pub(super) fn take_lane(&self) -> Lane {
        lock(&self.shared.lanes).pop().unwrap_or_default()
    }

    pub(super) fn leave_lane(&self, lane: Lane) {
        lock(&self.shared.lanes).push(lane);
    }
}

impl CellIndex {
    #[inline]
    fn find(&self, path: &str, hash: u64) -> Option<&Arc<Cell>> {
        let mut cells = self.index.iter_hash(hash).map(|at| &self.cells[*at]);
        cells.find(|cell| path::is_same(&cell.key.as_str().as_bytes()[1..], path.as_bytes()))
    }

    fn intern(&mut self, key: &DataKey, hash_of_key: u64, shared: &Shared) -> Arc<Cell> {
        self.find(path::strip(key.as_str()), hash_of_key)
            .cloned()
            .unwrap_or_else(|| {
                let place = self.cells.len();
                let cell = Cell::new(key.clone(), place, Arc::clone(&shared.counts));
                let cell = Arc::new(cell);
                self.cells.push(Arc::clone(&cell));
                let cells = &self.cells;
                let path = |at: usize| path::strip(cells[at].key.as_str());
                let hash_of = |at: &usize| shared.hasher.hash(path(*at).as_bytes());
                self.index.insert_unique(hash_of_key, place, hash_of);
                cell
            })
    }
}
