//! The table's versions of other nodes' entries, for the cached counters. They spare a merge the search of the table.
//!
//! Each position of the cache has one cell in each of a few *lanes*, and any writer can take any cell. Where the lanes
//! are full, the writer that has been silent longest loses its cell. A missing cell stands for a missing entry only
//! until its writer has lost one.

use std::hash::{Hash, Hasher};

use foldhash::fast::FixedState;
use hashbrown::HashMap;

use super::entries::Version;
use crate::Direction;

/// The memory of one version.
pub(super) const CELL_BYTES: usize = size_of::<Cell>();

/// The maximum number of positions whose cells are allocated together, as a power of two.
const MAX_PAGE_BITS: u32 = 10;

/// The memory of a listed writer, without its name.
const WRITER_BYTES: usize = 80;

/// The memory for the list of writers that even the smallest cache has, beyond its capacity.
const MIN_LIST_BYTES: usize = 1 << 10;

/// The index of a writer in the list.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct WriterId(u32);

#[derive(Clone, Debug)]
pub(super) struct PeerVersions {
    ids: HashMap<Box<str>, WriterId, FixedState>,
    writers: Vec<WriterState>,
    list_bytes: usize,
    max_list_bytes: usize,
    /// The lanes of each page of positions.
    pages: Vec<Vec<Box<[Cell]>>>,
    page_bits: u32,
    /// The number of lanes for which there is memory.
    max_lanes: usize,
    /// The number that `max_lanes` never exceeds.
    lane_limit: usize,
    /// The number of times that a writer was heard.
    clock: u64,
}

#[derive(Clone, Hash, Debug)]
struct WriterState {
    /// Whether each of its entries of a cached counter has a cell.
    is_complete: bool,
    heard_at: u64,
    /// For each direction, the lane of its last cell. Most counters have their writers in the same order.
    lanes: [u8; 2],
}

#[derive(Clone, Copy, Hash, Debug)]
struct Cell {
    total: u64,
    priority: u32,
    /// The writer and the direction, as [`owner`] returns them.
    owner: u32,
}

const FREE: Cell = Cell {
    total: 0,
    priority: 0,
    owner: u32::MAX,
};

fn owner(writer: WriterId, direction: Direction) -> u32 {
    2 * writer.0 + direction as u32
}

impl PeerVersions {
    /// Creates an empty set for a cache of about this many positions and bytes. It has no room until it is
    /// [limited](Self::limit).
    pub(super) fn new(seed: u64, positions: usize, bytes: usize, lane_limit: usize) -> Self {
        Self {
            ids: HashMap::with_hasher(FixedState::with_seed(seed)),
            writers: Vec::new(),
            list_bytes: 0,
            max_list_bytes: (bytes / 32).clamp(MIN_LIST_BYTES, u32::MAX as usize),
            pages: Vec::new(),
            page_bits: (positions / 16).max(1).ilog2().min(MAX_PAGE_BITS),
            max_lanes: 0,
            lane_limit,
            clock: 0,
        }
    }

    /// Returns the approximate memory. O(pages).
    pub(super) fn bytes(&self) -> usize {
        let lanes: usize = self.pages.iter().map(Vec::len).sum();
        (lanes << self.page_bits) * CELL_BYTES + self.list_bytes
    }

    pub(super) fn writer_count(&self) -> usize {
        self.writers.len()
    }

    /// Returns the id of a writer, unless the list is too full for it.
    pub(super) fn writer(&mut self, name: &str) -> Option<WriterId> {
        if let Some(id) = self.ids.get(name) {
            return Some(*id);
        }
        // The list only grows. A writer that it takes was therefore never refused, and has no entry without a cell.
        let list_bytes = self.list_bytes + name.len() + WRITER_BYTES;
        if list_bytes > self.max_list_bytes {
            return None;
        }
        let id = WriterId(self.writers.len() as u32);
        self.list_bytes = list_bytes;
        self.ids.insert(name.into(), id);
        self.writers.push(WriterState {
            is_complete: true,
            heard_at: 0,
            lanes: [0; 2],
        });
        Some(id)
    }

    /// Records that a message has an entry of this writer.
    pub(super) fn hear(&mut self, writer: WriterId) {
        self.clock += 1;
        self.writers[writer.0 as usize].heard_at = self.clock;
    }

    /// Keeps the memory within `bytes` for this many positions, each of which gets an equal share.
    pub(super) fn limit(&mut self, bytes: usize, positions: usize) {
        let bytes = bytes.saturating_sub(self.list_bytes.saturating_sub(MIN_LIST_BYTES));
        let lane_len = positions.max(1).next_multiple_of(1 << self.page_bits);
        let max_lanes = (bytes / CELL_BYTES / lane_len).min(self.lane_limit);
        if max_lanes < self.max_lanes {
            for lanes in &mut self.pages {
                for lane in lanes.drain(max_lanes.min(lanes.len())..) {
                    lane.iter().for_each(|cell| forget(cell, &mut self.writers));
                }
            }
        }
        self.max_lanes = max_lanes;
    }

    /// Returns whether [`Self::get`] knows all versions of this writer.
    pub(super) fn is_complete(&self, writer: WriterId) -> bool {
        self.writers[writer.0 as usize].is_complete
    }

    /// Returns the stored version of an entry of the counter at `position`, if it is known.
    #[inline(always)]
    pub(super) fn get(
        &self,
        position: u32,
        writer: WriterId,
        direction: Direction,
    ) -> Option<Version> {
        let (page, index) = self.locate(position);
        let Some(lane) = self.find(position, writer, direction) else {
            return self.is_complete(writer).then(Version::default);
        };
        let cell = self.pages[page][lane][index];
        Some(Version {
            priority: cell.priority.into(),
            total: cell.total,
        })
    }

    /// Records the stored version of an entry of the counter at `position`, or else that it is unknown.
    #[inline(always)]
    pub(super) fn set(
        &mut self,
        position: u32,
        writer: WriterId,
        direction: Direction,
        version: Version,
    ) {
        let (page, index) = self.locate(position);
        let found = self.find(position, writer, direction);
        let Some(lane) = found.or_else(|| self.claim(position, writer)) else {
            self.writers[writer.0 as usize].is_complete = false;
            return;
        };
        let state = &mut self.writers[writer.0 as usize];
        state.lanes[direction as usize] = lane as u8;
        self.pages[page][lane][index] = match u32::try_from(version.priority) {
            Ok(priority) => Cell {
                total: version.total,
                priority,
                owner: owner(writer, direction),
            },
            Err(_) => {
                state.is_complete = false;
                FREE
            }
        };
    }

    /// Frees the cells of a counter that leaves the cache.
    pub(super) fn remove(&mut self, position: u32) {
        let (page, index) = self.locate(position);
        for lane in self.pages.get_mut(page).into_iter().flatten() {
            lane[index] = FREE;
        }
    }

    #[inline]
    fn locate(&self, position: u32) -> (usize, usize) {
        let position = position as usize;
        (position >> self.page_bits, position % (1 << self.page_bits))
    }

    /// Returns the lane that has this entry.
    #[inline(always)]
    fn find(&self, position: u32, writer: WriterId, direction: Direction) -> Option<usize> {
        let (page, index) = self.locate(position);
        let lanes = self.pages.get(page)?;
        let has_entry = |lane: &[Cell]| lane[index].owner == owner(writer, direction);
        let likely = usize::from(self.writers[writer.0 as usize].lanes[direction as usize]);
        if lanes.get(likely).is_some_and(|lane| has_entry(lane)) {
            return Some(likely);
        }
        lanes.iter().position(|lane| has_entry(lane))
    }

    /// Returns a lane whose cell the writer may overwrite: a free one, a new one, or that of a writer that has been
    /// silent for longer.
    #[inline(never)]
    fn claim(&mut self, position: u32, writer: WriterId) -> Option<usize> {
        let (page, index) = self.locate(position);
        if self.pages.len() <= page {
            self.pages.resize_with(page + 1, Vec::new);
        }
        let lanes = &mut self.pages[page];
        if let Some(free) = lanes
            .iter()
            .position(|lane| lane[index].owner == FREE.owner)
        {
            return Some(free);
        }
        if lanes.len() < self.max_lanes {
            lanes.push(vec![FREE; 1 << self.page_bits].into());
            return Some(lanes.len() - 1);
        }
        let heard_at = |lane: &usize| self.writers[lanes[*lane][index].owner as usize / 2].heard_at;
        let oldest = (0..lanes.len()).min_by_key(heard_at)?;
        if heard_at(&oldest) >= self.writers[writer.0 as usize].heard_at {
            return None;
        }
        forget(&lanes[oldest][index], &mut self.writers);
        Some(oldest)
    }
}

impl Hash for PeerVersions {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            ids,
            writers,
            list_bytes,
            max_list_bytes,
            pages,
            page_bits,
            max_lanes,
            lane_limit: _,
            clock,
        } = self;
        let mut names = vec![""; ids.len()];
        for (name, id) in ids {
            names[id.0 as usize] = name;
        }
        (names, writers, list_bytes, max_list_bytes).hash(state);
        (pages, page_bits, max_lanes, clock).hash(state);
    }
}

/// Records that a cell is about to be lost, although its counter stays cached.
fn forget(cell: &Cell, writers: &mut [WriterState]) {
    if cell.owner != FREE.owner {
        // An owner is twice the writer's id plus the direction.
        writers[cell.owner as usize / 2].is_complete = false;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    const POSITIONS: u32 = 5;
    const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

    /// Returns versions with pages of two positions and with this many lanes, and four writers.
    fn with_lanes(lanes: usize) -> (PeerVersions, [WriterId; 4]) {
        let mut versions = PeerVersions::new(7, 32, 0, 64);
        versions.limit(lanes * 6 * CELL_BYTES, POSITIONS as usize);
        let writers =
            ["a", "b", "c", "d"].map(|name| versions.writer(name).expect("there is room"));
        (versions, writers)
    }

    proptest! {
        #[test]
        fn known_versions_are_the_stored_ones(
            steps in prop::collection::vec((0..10, 0..POSITIONS, 0..4_usize, 0..2_usize, 1..9_u64), 0..40),
        ) {
            let (mut versions, writers) = with_lanes(3);
            let mut stored = BTreeMap::<(u32, usize, usize), Version>::new();
            for (step, position, writer, direction, number) in steps {
                match step {
                    0 => {
                        versions.remove(position);
                        stored.retain(|(other, ..), _| *other != position);
                    }
                    1 => {
                        let bytes = 40 * number as usize;
                        versions.limit(bytes, POSITIONS as usize);
                        prop_assert!(versions.bytes() - versions.list_bytes <= bytes);
                    }
                    2 => versions.hear(writers[writer]),
                    _ => {
                        let version = Version { priority: number << 29, total: u64::MAX - number };
                        versions.set(position, writers[writer], DIRECTIONS[direction], version);
                        stored.insert((position, writer, direction), version);
                    }
                }
                for entry in (0..8 * POSITIONS).map(|entry| (entry / 8, entry as usize % 4, entry as usize / 4 % 2)) {
                    let known = versions.get(entry.0, writers[entry.1], DIRECTIONS[entry.2]);
                    let expected = stored.get(&entry).copied().unwrap_or_default();
                    prop_assert!(known.is_none_or(|known| known == expected), "{entry:?}");
                }
            }
        }
    }

    #[test]
    fn writer_that_has_been_silent_longest_loses_its_cell() {
        let (mut versions, writers) = with_lanes(2);
        let version = Version {
            priority: 1,
            total: 1,
        };
        for writer in [1, 0, 2] {
            versions.hear(writers[writer]);
        }
        for writer in writers {
            versions.set(0, writer, Direction::Incr, version);
        }
        let known =
            |position| writers.map(|writer| versions.get(position, writer, Direction::Incr));
        assert_eq!(known(0), [Some(version), None, Some(version), None]);
        let absent = Some(Version::default());
        assert_eq!(known(1), [absent, None, absent, None]);
    }

    #[test]
    fn list_of_writers_is_bounded() {
        let mut versions = PeerVersions::new(7, 1, 0, 64);
        let listed = (0..100).filter_map(|name| versions.writer(&format!("{name:048}")));
        assert_eq!(listed.count(), 8);
        assert_eq!(versions.writer(&format!("{:048}", 3)), Some(WriterId(3)));
    }
}
