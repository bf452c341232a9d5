//! One cached counter, which fills a cache line unless its key or its numbers are long.
//!
//! A slot has the counter's numbers and then its path. Each number takes as many bytes as it has ever needed, so it is
//! read and changed in place.

use super::entries::Version;
use crate::Direction;

const INLINE_BYTES: usize = 46;

/// The size of a load or a store of a number. The bytes beyond the number are masked.
const WORD: usize = size_of::<u64>();

/// The room that a slot on the heap gets beyond its size, so that its numbers can grow in place.
const SPARE_BYTES: usize = 8;

/// The allocator's share of a slot on the heap, approximately.
const ALLOCATION_BYTES: usize = 16;

const MAX_USES: u8 = 3;
const FREE: u8 = u8::MAX;
const NOT_STAGED: u32 = u32::MAX;

/// The numbers of one direction, in the order of their bytes.
#[derive(Clone, Copy)]
enum Field {
    Total,
    Others,
    PublishedTotal,
    PublishedPriority,
    Priority,
}

const FIELDS: usize = Field::Priority as usize + 1;

impl Field {
    #[inline(always)]
    const fn of(self, direction: Direction) -> usize {
        direction as usize * FIELDS + self as usize
    }
}

/// The committed state of a counter. The default is a free slot.
#[derive(Clone, Hash, Debug)]
#[repr(align(64))]
pub(super) struct Slot {
    buffer: Buffer,
    staged: u32,
    /// The offset of each number, and then that of the path.
    offsets: [u8; 2 * FIELDS + 1],
    /// The number of recent uses, or [`FREE`].
    uses: u8,
}

/// The first `len` bytes are used. At least a [`WORD`] follows the numbers.
#[derive(Clone, Hash, Debug)]
enum Buffer {
    Inline { len: u8, bytes: [u8; INLINE_BYTES] },
    Heap { len: usize, bytes: Box<[u8]> },
}

impl Default for Slot {
    fn default() -> Self {
        Self {
            buffer: Buffer::Inline {
                len: 0,
                bytes: [0; INLINE_BYTES],
            },
            staged: NOT_STAGED,
            offsets: [0; 2 * FIELDS + 1],
            uses: FREE,
        }
    }
}

impl Slot {
    /// Creates a counter without entries.
    pub(super) fn new(path: &str) -> Self {
        let mut slot = Self {
            uses: 0,
            ..Self::default()
        };
        slot.buffer.resize(path.len(), path.len());
        slot.buffer.bytes_mut()[..path.len()].copy_from_slice(path.as_bytes());
        slot
    }

    pub(super) fn is_free(&self) -> bool {
        self.uses == FREE
    }

    /// Returns the memory that the slot uses outside of itself.
    #[inline]
    pub(super) fn heap_bytes(&self) -> usize {
        match &self.buffer {
            Buffer::Inline { .. } => 0,
            Buffer::Heap { bytes, .. } => bytes.len() + ALLOCATION_BYTES,
        }
    }

    #[inline(always)]
    pub(super) fn path(&self) -> &[u8] {
        &self.buffer.bytes()[self.offset(2 * FIELDS)..self.buffer.len()]
    }

    /// Counts a use, up to [`MAX_USES`].
    #[inline]
    pub(super) fn note_use(&mut self) {
        self.uses += u8::from(self.uses < MAX_USES);
    }

    /// Forgets one use. Returns `false` if none was left.
    pub(super) fn age(&mut self) -> bool {
        let was_used = self.uses > 0;
        self.uses -= u8::from(was_used);
        was_used
    }

    /// Returns the index under which the cache keeps the counter's staged amounts, if it has any.
    #[inline]
    pub(super) fn staged(&self) -> Option<usize> {
        (self.staged != NOT_STAGED).then_some(self.staged as usize)
    }

    #[inline]
    pub(super) fn set_staged(&mut self, index: Option<usize>) {
        self.staged = index.map_or(NOT_STAGED, |index| index as u32);
    }

    /// Returns whether the counter has an entry in this direction, even one whose total is 0.
    #[inline(always)]
    pub(super) fn has_entries(&self, direction: Direction) -> bool {
        let first = Field::Total.of(direction);
        self.offset(first) < self.offset(first + FIELDS)
    }

    /// Returns whether another generation has an entry in this direction.
    #[inline]
    pub(super) fn has_others(&self, direction: Direction) -> bool {
        self.width(Field::Others.of(direction)) > 0
    }

    /// Returns whether some entry has a total above 0.
    pub(super) fn has_committed_counts(&self) -> bool {
        let has_counts = |direction| self.total(direction) > 0 || self.others(direction) > 0;
        has_counts(Direction::Incr) || has_counts(Direction::Decr)
    }

    /// Returns whether the counter has neither committed nor staged counts.
    pub(super) fn is_zero(&self) -> bool {
        self.staged().is_none() && !self.has_committed_counts()
    }

    /// Returns the sum of all other generations' sub-counters.
    #[inline(always)]
    pub(super) fn others(&self, direction: Direction) -> u128 {
        let number = Field::Others.of(direction);
        if self.width(number) > WORD {
            return self.get_wide(number);
        }
        self.get(number).into()
    }

    /// Replaces the total of one sub-counter in the other generations' sum. A new sub-counter has the `old` total 0.
    #[inline(always)]
    pub(super) fn replace_other(&mut self, direction: Direction, old: u64, new: u64) {
        let number = Field::Others.of(direction);
        let sum = (self.others(direction) + u128::from(new)).saturating_sub(old.into());
        match u64::try_from(sum) {
            Ok(sum) if (1..=WORD).contains(&self.width(number)) => self.set(number, sum),
            _ => self.set_wide(number, sum),
        }
    }

    /// Returns the total of [`Slot::own`].
    #[inline(always)]
    pub(super) fn total(&self, direction: Direction) -> u64 {
        self.get(Field::Total.of(direction))
    }

    /// Returns the committed version of this generation's sub-counter.
    #[inline(always)]
    pub(super) fn own(&self, direction: Direction) -> Version {
        Version {
            priority: self.get(Field::Priority.of(direction)),
            total: self.total(direction),
        }
    }

    #[inline(always)]
    pub(super) fn set_own(&mut self, direction: Direction, version: Version) {
        self.set(Field::Total.of(direction), version.total);
        self.set(Field::Priority.of(direction), version.priority);
    }

    /// Returns the version of this generation's sub-counter that the table has.
    #[inline(always)]
    pub(super) fn published(&self, direction: Direction) -> Version {
        Version {
            priority: self.get(Field::PublishedPriority.of(direction)),
            total: self.get(Field::PublishedTotal.of(direction)),
        }
    }

    pub(super) fn set_published(&mut self, direction: Direction, version: Version) {
        self.set(Field::PublishedTotal.of(direction), version.total);
        self.set(Field::PublishedPriority.of(direction), version.priority);
    }

    #[inline(always)]
    fn offset(&self, number: usize) -> usize {
        self.offsets[number].into()
    }

    #[inline(always)]
    fn width(&self, number: usize) -> usize {
        self.offset(number + 1) - self.offset(number)
    }

    /// Returns the bits of a word that belong to a number of at most that size.
    #[inline(always)]
    fn mask(&self, number: usize) -> u64 {
        !u64::MAX.unbounded_shl(8 * self.width(number) as u32)
    }

    #[inline(always)]
    fn get(&self, number: usize) -> u64 {
        let start = self.offset(number);
        let word = self.buffer.bytes()[start..start + WORD].try_into();
        u64::from_le_bytes(word.expect("it is a word")) & self.mask(number)
    }

    #[inline(always)]
    fn set(&mut self, number: usize, value: u64) {
        let mask = self.mask(number);
        if value > mask {
            return self.set_wide(number, value.into());
        }
        let start = self.offset(number);
        let word = <&mut [u8; WORD]>::try_from(&mut self.buffer.bytes_mut()[start..start + WORD]);
        let word = word.expect("it is a word");
        *word = (u64::from_le_bytes(*word) & !mask | value).to_le_bytes();
    }

    #[cold]
    fn get_wide(&self, number: usize) -> u128 {
        let encoded = &self.buffer.bytes()[self.offset(number)..self.offset(number + 1)];
        let mut bytes = [0; size_of::<u128>()];
        bytes[..encoded.len()].copy_from_slice(encoded);
        u128::from_le_bytes(bytes)
    }

    /// Stores a number of any size in at least one byte, after moving the later bytes if it needs more room.
    #[cold]
    fn set_wide(&mut self, number: usize, value: u128) {
        let needed = (u128::BITS - (value | 1).leading_zeros()).div_ceil(8) as usize;
        let added = needed.saturating_sub(self.width(number));
        let end = self.offset(number + 1);
        let len = self.buffer.len();
        let min_capacity = len.max(self.offset(2 * FIELDS) + WORD) + added;
        self.buffer.resize(len + added, min_capacity);
        for offset in &mut self.offsets[number + 1..] {
            *offset += added as u8;
        }
        let start = self.offset(number);
        let width = self.width(number);
        let bytes = self.buffer.bytes_mut();
        bytes.copy_within(end..len, end + added);
        bytes[start..start + width].copy_from_slice(&value.to_le_bytes()[..width]);
    }
}

impl Buffer {
    #[inline(always)]
    fn len(&self) -> usize {
        match self {
            Self::Inline { len, .. } => usize::from(*len),
            Self::Heap { len, .. } => *len,
        }
    }

    #[inline(always)]
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Inline { bytes, .. } => bytes,
            Self::Heap { bytes, .. } => bytes,
        }
    }

    #[inline(always)]
    fn bytes_mut(&mut self) -> &mut [u8] {
        match self {
            Self::Inline { bytes, .. } => bytes,
            Self::Heap { bytes, .. } => bytes,
        }
    }

    fn resize(&mut self, new_len: usize, min_capacity: usize) {
        if min_capacity > self.bytes().len() {
            let mut bytes = vec![0; min_capacity + SPARE_BYTES].into_boxed_slice();
            bytes[..self.bytes().len()].copy_from_slice(self.bytes());
            *self = Self::Heap { len: 0, bytes };
        }
        match self {
            Self::Inline { len, .. } => *len = new_len as u8,
            Self::Heap { len, .. } => *len = new_len,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

    fn number() -> impl Strategy<Value = u64> {
        prop_oneof![
            Just(0),
            254..258_u64,
            any::<u64>(),
            (0..64_u32).prop_map(|shift| u64::MAX >> shift)
        ]
    }

    proptest! {
        #[test]
        fn slot_keeps_its_path_and_numbers(
            path in ".{0,50}",
            steps in prop::collection::vec((0..2_usize, 0..3, number(), number()), 0..24),
        ) {
            let mut slot = Slot::new(&path);
            prop_assert!(!slot.is_free() && slot.is_zero());
            let mut expected = [(Version::default(), Version::default(), None::<u128>); 2];
            for (index, field, priority, total) in steps {
                let (direction, version) = (DIRECTIONS[index], Version { priority, total });
                let (own, published, others) = &mut expected[index];
                match field {
                    0 => {
                        slot.set_own(direction, version);
                        *own = version;
                    }
                    1 => {
                        slot.set_published(direction, version);
                        *published = version;
                    }
                    _ => {
                        slot.replace_other(direction, priority, total);
                        *others = Some((others.unwrap_or(0) + u128::from(total)).saturating_sub(priority.into()));
                    }
                }
                let others = |direction| slot.has_others(direction).then(|| slot.others(direction));
                let actual = DIRECTIONS.map(|direction| (slot.own(direction), slot.published(direction), others(direction)));
                prop_assert_eq!((slot.path(), actual), (path.as_bytes(), expected));
                let is_zero = expected.iter().all(|(own, _, others)| own.total == 0 && others.unwrap_or(0) == 0);
                prop_assert_eq!(slot.is_zero(), is_zero);
            }
            prop_assert_eq!(slot.clone().heap_bytes(), slot.heap_bytes());
        }
    }

    #[test]
    fn slot_counts_three_uses_and_keeps_its_staged_index() {
        for uses in 0..6 {
            let mut slot = Slot::new("k");
            (0..uses).for_each(|_| slot.note_use());
            slot.set_staged(Some(uses));
            assert_eq!((slot.staged(), slot.is_zero()), (Some(uses), false));
            assert_eq!(
                [(); 4].map(|()| slot.age()),
                [0, 1, 2, 3].map(|aged| aged < uses.min(3))
            );
        }
    }

    #[test]
    fn usual_counter_fills_one_cache_line() {
        let version = Version {
            priority: 1_000_000,
            total: 200_000_000,
        };
        let mut slot = Slot::new("counter:000000000042");
        slot.replace_other(Direction::Incr, 0, u64::MAX);
        slot.set_own(Direction::Incr, version);
        slot.set_published(Direction::Incr, version);
        assert_eq!((size_of::<Slot>(), slot.heap_bytes()), (64, 0));
        assert_eq!(Slot::new(&"k".repeat(46)).heap_bytes(), 0);
        assert_eq!(Slot::new(&"k".repeat(47)).heap_bytes(), 47 + 8 + 16);
    }
}
