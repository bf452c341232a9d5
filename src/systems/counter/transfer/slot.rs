//! One cached counter, packed into 48 bytes unless its key or its numbers are long.
//!
//! A slot has the counter's path, then its nonzero numbers as varints, then a trailer with flags, the set of those
//! numbers and their size. The numbers of a *staged* counter are kept elsewhere, and its slot has their index instead.

use smallvec::SmallVec;

use super::entries::Version;

const INLINE_BYTES: usize = 40;
const TRAILER_BYTES: usize = 3;

/// The room that a slot on the heap gets beyond its size, so that its numbers can grow in place.
const SPARE_BYTES: usize = 8;

/// The allocator's share of a slot on the heap, approximately.
const ALLOCATION_BYTES: usize = 16;

const NUMBERS: usize = 12;

// The flags follow the bits of the numbers.
const LOADED: u16 = 1 << NUMBERS;
const STAGED: u16 = LOADED << 1;

/// The last two bits count the recent uses.
const ONE_USE: u16 = LOADED << 2;
const USES: u16 = 3 * ONE_USE;

/// The committed state of a counter. Arrays are indexed by direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Counts {
    /// The sums of all other generations' sub-counters, if the slot is loaded.
    pub(super) others: [u128; 2],
    pub(super) own: [Version; 2],
    /// The versions of `own` that the table has.
    pub(super) published: [Version; 2],
}

/// A packed counter. The default is a free slot, which has no other methods than [`Slot::is_free`].
#[derive(Debug, Default)]
pub(super) struct Slot(SmallVec<[u8; INLINE_BYTES]>);

/// A clone keeps the capacity, because the cache has added it to its memory and subtracts it at the eviction.
impl Clone for Slot {
    fn clone(&self) -> Self {
        let mut bytes = SmallVec::with_capacity(self.0.capacity());
        bytes.extend_from_slice(&self.0);
        Self(bytes)
    }
}

impl Slot {
    /// Creates a counter without counts, whose sums are not loaded.
    pub(super) fn new(path: &str) -> Self {
        let mut slot = Self::default();
        slot.reserve(path.len() + TRAILER_BYTES);
        slot.0.extend_from_slice(path.as_bytes());
        slot.0.extend_from_slice(&[0; TRAILER_BYTES]);
        slot
    }

    pub(super) fn is_free(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the memory that the slot uses outside of itself.
    #[inline]
    pub(super) fn heap_bytes(&self) -> usize {
        if self.0.spilled() {
            self.0.capacity() + ALLOCATION_BYTES
        } else {
            0
        }
    }

    /// Returns the path, the encoded numbers, and the flags.
    #[inline]
    fn parts(&self) -> (&[u8], &[u8], u16) {
        let (rest, &[low, high, len]) = self.0.split_last_chunk().expect("the slot is used");
        let (path, numbers) = rest.split_at(rest.len() - usize::from(len));
        (path, numbers, u16::from_le_bytes([low, high]))
    }

    #[inline]
    fn flags(&self) -> u16 {
        self.parts().2
    }

    #[inline]
    fn set_flags(&mut self, flags: u16) {
        let [low, high, _] = self.0.last_chunk_mut().expect("the slot is used");
        [*low, *high] = flags.to_le_bytes();
    }

    /// Returns the data key without its leading slash.
    #[inline]
    pub(super) fn path(&self) -> &[u8] {
        self.parts().0
    }

    /// Returns whether [`Counts::others`] is known.
    #[inline]
    pub(super) fn is_loaded(&self) -> bool {
        self.flags() & LOADED != 0
    }

    pub(super) fn set_loaded(&mut self, is_loaded: bool) {
        self.set_flags(self.flags() & !LOADED | if is_loaded { LOADED } else { 0 });
    }

    /// Counts a use, up to three.
    #[inline]
    pub(super) fn note_use(&mut self) {
        let flags = self.flags();
        self.set_flags(flags.checked_add(ONE_USE).unwrap_or(flags));
    }

    /// Forgets one use. Returns `false` if none was left.
    pub(super) fn age(&mut self) -> bool {
        let Some(flags) = self.flags().checked_sub(ONE_USE) else {
            return false;
        };
        self.set_flags(flags);
        true
    }

    /// Returns whether the counter is known to have neither committed nor staged counts.
    pub(super) fn is_zero(&self) -> bool {
        self.flags() & !USES == LOADED
    }

    /// Returns the argument of [`Slot::set_staged`], unless [`Slot::set_counts`] was called since.
    #[inline]
    pub(super) fn staged(&self) -> Option<usize> {
        let (_, numbers, flags) = self.parts();
        let index = numbers.first_chunk().filter(|_| flags & STAGED != 0)?;
        Some(u32::from_le_bytes(*index) as usize)
    }

    /// Replaces the counts with the index under which the caller keeps them.
    #[inline]
    pub(super) fn set_staged(&mut self, index: u32) {
        self.replace_numbers(&index.to_le_bytes(), STAGED);
    }

    /// Decodes the counts of a counter that is not staged.
    #[inline]
    pub(super) fn counts(&self) -> Counts {
        let (_, encoded, flags) = self.parts();
        let mut numbers = [0; NUMBERS];
        let mut present = flags % LOADED;
        let mut shift = 0;
        for byte in encoded {
            numbers[present.trailing_zeros() as usize] |= u64::from(byte & 0x7f) << shift;
            shift += 7;
            if *byte < 0x80 {
                present &= present - 1;
                shift = 0;
            }
        }
        let mut counts = Counts::default();
        for (index, numbers) in numbers.as_chunks().0.iter().enumerate() {
            let [low, high, priority, total, commits, amount] = *numbers;
            counts.others[index] = u128::from(high) << u64::BITS | u128::from(low);
            counts.own[index] = Version { priority, total };
            counts.published[index] = Version {
                priority: priority.wrapping_sub(commits),
                total: total.wrapping_sub(amount),
            };
        }
        counts
    }

    #[inline]
    pub(super) fn set_counts(&mut self, counts: &Counts) {
        // The published version is stored as a difference, which is small or zero.
        let numbers = [0, 1].map(|index| {
            let own = counts.own[index];
            let published = counts.published[index];
            [
                counts.others[index] as u64,
                (counts.others[index] >> u64::BITS) as u64,
                own.priority,
                own.total,
                own.priority.wrapping_sub(published.priority),
                own.total.wrapping_sub(published.total),
            ]
        });
        let mut encoded = [0; NUMBERS * 10];
        let mut len = 0;
        let mut present = 0;
        for (index, number) in numbers.as_flattened().iter().enumerate() {
            let mut rest = *number;
            present |= u16::from(rest != 0) << index;
            while rest != 0 {
                encoded[len] = (rest & 0x7f) as u8 | u8::from(rest >= 0x80) << 7;
                len += 1;
                rest >>= 7;
            }
        }
        self.replace_numbers(&encoded[..len], present);
    }

    #[inline]
    fn replace_numbers(&mut self, numbers: &[u8], flags: u16) {
        let (path, _, old_flags) = self.parts();
        let start = path.len();
        let [low, high] = (old_flags & (LOADED | USES) | flags).to_le_bytes();
        self.0.truncate(start);
        self.reserve(start + numbers.len() + TRAILER_BYTES);
        self.0.extend(numbers.iter().copied());
        self.0.extend([low, high, numbers.len() as u8]);
    }

    /// Makes room for `len` bytes in all. Left to itself, the vector would grow to a power of two.
    #[inline]
    fn reserve(&mut self, len: usize) {
        if len > self.0.capacity() {
            self.0.grow(len + SPARE_BYTES);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn counts() -> impl Strategy<Value = Counts> {
        let number = || prop_oneof![Just(0), 126..130_u64, any::<u64>()];
        let version =
            || (number(), number()).prop_map(|(priority, total)| Version { priority, total });
        let sum = || {
            (number(), number()).prop_map(|(high, low)| u128::from(high) << 64 | u128::from(low))
        };
        let parts = (
            [sum(), sum()],
            [version(), version()],
            [version(), version()],
        );
        parts.prop_map(|(others, own, published)| Counts {
            others,
            own,
            published,
        })
    }

    proptest! {
        #[test]
        fn slot_keeps_its_path_flags_and_counts(path in ".{0,50}", steps in prop::collection::vec((any::<bool>(), 0..6_usize, any::<u32>()), 4), counts in [counts(), counts()]) {
            let mut slot = Slot::new(&path);
            prop_assert!(!slot.is_free() && !slot.is_loaded() && !slot.age());
            prop_assert_eq!(slot.counts(), Counts::default());
            for ((is_loaded, uses, index), counts) in steps.into_iter().zip(counts.iter().cycle()) {
                slot.set_loaded(is_loaded);
                slot.set_staged(index);
                (0..uses).for_each(|_| slot.note_use());
                prop_assert_eq!((slot.staged(), slot.is_zero()), (Some(index as usize), false));
                slot.set_counts(counts);
                prop_assert_eq!((slot.path(), slot.counts(), slot.staged()), (path.as_bytes(), *counts, None));
                prop_assert_eq!(slot.is_zero(), is_loaded && *counts == Counts::default());
                prop_assert_eq!([(); 4].map(|()| slot.age()), [0, 1, 2, 3].map(|aged| aged < uses.min(3)));
                prop_assert_eq!(slot.is_loaded(), is_loaded);
            }
        }
    }

    #[test]
    fn cloned_slot_keeps_its_heap_size() {
        let slot = Slot::new(&"k".repeat(38));
        assert_eq!(slot.clone().heap_bytes(), slot.heap_bytes());
    }

    #[test]
    fn usual_counter_fits_into_48_bytes() {
        let version = Version {
            priority: 1_000_000,
            total: 200_000_000,
        };
        let mut slot = Slot::new("counter:000000000042");
        slot.set_counts(&Counts {
            others: [1_000_000, 0],
            own: [version, Version::default()],
            published: [Version::default(); 2],
        });
        assert!(size_of::<Slot>() <= 48);
        assert_eq!(slot.heap_bytes(), 0);
        assert_eq!(Slot::new(&"k".repeat(37)).heap_bytes(), 0);
        assert_eq!(Slot::new(&"k".repeat(38)).heap_bytes(), 41 + 8 + 16);
    }
}
