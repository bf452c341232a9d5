//! The table of data keys.

use hashbrown::HashTable;

use crate::counter::{DataKey, Direction, Totals};
use crate::sync::{Arc, Mutex, lock};

use super::cell::Cell;
use super::counts::Counts;
use super::flush::{Counted, Flush, Flushed, totals};
use super::handle::{Handle, LocalHandle, Reader};
use super::writer::{Lane, Writer, hash};

/// The live counts of one process life. Clones share them.
///
/// Nothing is ever removed: memory grows with the number of different data keys in normal form.
#[derive(Clone, Debug)]
pub struct Live {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    table: Mutex<Table>,
    flushed: Mutex<Flushed>,
    /// Of writers that ended.
    lanes: Mutex<Vec<Lane>>,
    counts: Arc<Counts>,
}

/// Data keys by name and in the order in which they were first met.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// Places of cells, by key.
    index: HashTable<usize>,
    pub(super) cells: Vec<Arc<Cell>>,
}

impl Default for Live {
    fn default() -> Self {
        Self::new()
    }
}

impl Live {
    /// Nothing was counted yet (CTR-12).
    pub fn new() -> Self {
        let shared = Shared {
            counts: Arc::new(Counts::default()),
            table: Mutex::new(Table::default()),
            flushed: Mutex::new(Flushed::default()),
            lanes: Mutex::new(Vec::new()),
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// To count one direction of `key`. Takes a lock and may allocate: keep it.
    pub fn handle(&self, key: &DataKey, direction: Direction) -> Handle {
        Handle::new(self.cell(key), direction)
    }

    /// To count one direction of `key` in one thread, at a fraction of the time. Takes a lock and may allocate: keep it.
    pub fn local_handle(&self, key: &DataKey, direction: Direction) -> LocalHandle {
        LocalHandle::new(self.cell(key), direction)
    }

    /// To count by name, for one thread.
    pub fn writer(&self) -> Writer {
        Writer::new(self.clone())
    }

    /// To read `key`. Takes a lock and may allocate: keep it.
    pub fn reader(&self, key: &DataKey) -> Reader {
        Reader::new(self.cell(key))
    }

    /// The value of `key` (CTR-9), 0 if nobody named it. Looks it up under a lock; apart from that
    /// as [`Reader::value`].
    pub fn read(&self, key: &DataKey) -> u64 {
        let hash = hash(key.as_str());
        let cell = lock(&self.shared.table).find(key.as_str(), hash);
        cell.map_or(0, |cell| cell.value())
    }

    /// Goes on from totals that an earlier life made durable, each above 0. Before anything is counted.
    pub fn resume(&self, totals: impl IntoIterator<Item = Counted>) {
        for ((direction, key), total) in totals {
            self.handle(&key, direction).resume(total);
        }
        let mut flush = self.flush();
        flush.counted(&mut Vec::new());
        flush.done();
    }

    /// The own total of one direction of `key`.
    pub fn total(&self, key: &DataKey, direction: Direction) -> u64 {
        self.cell(key).side(direction).own()
    }

    /// Tells the sum of all sub-counters of `key` but the own one, former generations of this node
    /// included. For callers that keep the entries themselves: call it under the lock that guards
    /// these, so that sums are told in the order in which they came to be.
    pub fn merged(&self, key: &DataKey, direction: Direction, sum_of_others: u64) {
        self.cell(key).side(direction).merged(sum_of_others);
    }

    /// Tells both sums of others as [`Self::merged`] does, for callers who look a key up once it is asked for.
    pub fn load(&self, key: &DataKey, sums_of_others: [u64; 2]) {
        let cell = self.cell(key);
        for direction in [Direction::Incr, Direction::Decr] {
            let sum = sums_of_others[direction as usize];
            cell.side(direction).merged(sum);
        }
        // Another thread may have been first.
        let _ = cell.loaded.set(());
    }

    /// Adds to a sum of others in one atomic step, if the key was [loaded](Self::load). Call it under the lock that
    /// guards loading.
    pub fn raise(&self, key: &DataKey, direction: Direction, amount: u64) {
        let cell = lock(&self.shared.table).find(key.as_str(), hash(key.as_str()));
        if let Some(cell) = cell.filter(|cell| cell.loaded.get().is_some()) {
            cell.side(direction).raise(amount);
        }
    }

    /// To read the key of this name, if it was [loaded](Self::load).
    pub fn loaded(&self, name: &str) -> Option<Reader> {
        let find = |name: &str| lock(&self.shared.table).find(name, hash(name));
        let cell = find(name).or_else(|| find(DataKey::new(name).as_str()))?;
        cell.loaded.get().is_some().then(|| Reader::new(cell))
    }

    /// Merges sub-counters of `key`, the own one not among them. Not for keys whose sums are told by
    /// [`Self::merged`]. O(sub-counters).
    pub fn merge(&self, key: &DataKey, direction: Direction, others: &Totals) {
        self.cell(key).side(direction).merge(others);
    }

    /// Merges one sub-counter of `key`, as [`Self::merge`] does many. O(log sub-counters) for a known
    /// one.
    pub fn apply(&self, key: &DataKey, direction: Direction, id: u32, total: u64) {
        self.cell(key).side(direction).apply(id, total);
    }

    /// Begins a flush, once no other is under way.
    pub fn flush(&self) -> Flush<'_> {
        Flush::new(self, lock(&self.shared.flushed))
    }

    /// Appends to `out` all totals of this life that are not 0, ascending. Nothing orders them with
    /// flushes or with each other.
    pub fn totals(&self, out: &mut Vec<Counted>) {
        let cells = lock(&self.shared.table).cells.clone();
        let from = out.len();
        let counted = totals(&cells).filter(|(.., total)| *total != 0);
        out.extend(
            counted.map(|(at, direction, total)| ((direction, cells[at].key.clone()), total)),
        );
        out[from..].sort_unstable();
    }

    pub(super) fn counts(&self) -> &Counts {
        &self.shared.counts
    }

    pub(super) fn with_table<T>(&self, use_table: impl FnOnce(&Table) -> T) -> T {
        use_table(&lock(&self.shared.table))
    }

    /// The cell of `key`, made if it is not there.
    pub(super) fn cell(&self, key: &DataKey) -> Arc<Cell> {
        self.cell_by(key, hash(key.as_str()))
    }

    /// The same for a key whose hash is known.
    pub(super) fn cell_by(&self, key: &DataKey, hash: u64) -> Arc<Cell> {
        lock(&self.shared.table).intern(key, hash, &self.shared.counts)
    }

    /// What a writer that ended left behind, or nothing yet.
    pub(super) fn take_lane(&self) -> Lane {
        lock(&self.shared.lanes).pop().unwrap_or_default()
    }

    pub(super) fn leave_lane(&self, lane: Lane) {
        lock(&self.shared.lanes).push(lane);
    }
}

impl Table {
    fn find(&self, key: &str, hash: u64) -> Option<Arc<Cell>> {
        let is_it = |at: &usize| self.cells[*at].key.as_str() == key;
        let at = self.index.find(hash, is_it)?;
        Some(Arc::clone(&self.cells[*at]))
    }

    fn intern(&mut self, key: &DataKey, hash_of_key: u64, counts: &Arc<Counts>) -> Arc<Cell> {
        self.find(key.as_str(), hash_of_key).unwrap_or_else(|| {
            let place = self.cells.len();
            let cell = Cell::new(key.clone(), place, Arc::clone(counts));
            let cell = Arc::new(cell);
            self.cells.push(Arc::clone(&cell));
            let cells = &self.cells;
            let hash_of = |at: &usize| hash(cells[*at].key.as_str());
            self.index.insert_unique(hash_of_key, place, hash_of);
            cell
        })
    }
}
