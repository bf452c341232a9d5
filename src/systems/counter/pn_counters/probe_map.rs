//! A hash table whose worst case is a search in a tree.
//!
//! A core has no random source, so its hashes may be predictable. In an ordinary table, keys that were chosen to collide
//! then take linear time each. Here, a key tries only a few buckets, and goes to a tree if they are full.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::mem;

/// The number of rows in a bucket.
const WIDTH: usize = 8;

/// The number of buckets that a key tries.
const PROBES: usize = 8;

/// A map that only grows. The *place* of a row changes when the table grows.
#[derive(Clone)]
pub(super) struct ProbeMap<K, V> {
    /// For each bucket, one byte with the [`tag`] of each row, followed by zeros. The number of buckets is zero or a power
    /// of two.
    tags: Vec<u64>,
    /// For each bucket, the [`mark`] of each key that has found it full. Most searches for an absent key end here.
    passed: Vec<u8>,
    /// The rows of the buckets, and then those of `overflow`.
    rows: Vec<Option<Row<K, V>>>,
    /// The places of the keys that have found no room. Ordinary keys rarely come here.
    overflow: BTreeMap<K, usize>,
    len: usize,
}

/// The key lies beside the start of the value, so that a read seldom waits for a second cache line.
#[derive(Clone)]
#[repr(C)]
pub(super) struct Row<K, V> {
    pub(super) key: K,
    pub(super) value: V,
}

/// Returns seven bits of a hash that do not select its bucket. The eighth tells a tag from a free place.
#[inline(always)]
const fn tag(hash: u64) -> u64 {
    hash >> 56 | 0x80
}

/// Returns one of eight bits, by yet another part of a hash.
#[inline(always)]
const fn mark(hash: u64) -> u8 {
    1 << (hash >> 48 & 7)
}

impl<K, V> Default for ProbeMap<K, V> {
    fn default() -> Self {
        Self {
            tags: Vec::new(),
            passed: Vec::new(),
            rows: Vec::new(),
            overflow: BTreeMap::new(),
            len: 0,
        }
    }
}

impl<K: Ord + Clone, V> ProbeMap<K, V> {
    /// Returns the place of `key`. `is_key` must agree with `==`.
    #[inline(always)]
    pub(super) fn find<Q>(&self, hash: u64, key: &Q, is_key: impl Fn(&K) -> bool) -> Option<usize>
    where
        K: Borrow<Q>,
        Q: Ord + ?Sized,
    {
        const ONES: u64 = u64::MAX / 0xff;
        let mut bucket = hash as usize;
        for step in 1..PROBES + 1 {
            bucket &= self.tags.len().wrapping_sub(1);
            let tags = *self.tags.get(bucket)?;
            // This compares all tags at once: the byte of an equal tag becomes zero, and borrows in the subtraction.
            let differences = tags ^ (ONES * tag(hash));
            let mut candidates = differences.wrapping_sub(ONES) & !differences & (ONES << 7);
            while candidates != 0 {
                let place = WIDTH * bucket + candidates.trailing_zeros() as usize / 8;
                if self.row(place).is_some_and(|row| is_key(&row.key)) {
                    return Some(place);
                }
                candidates &= candidates - 1;
            }
            if self.passed[bucket] & mark(hash) == 0 {
                return None;
            }
            bucket += step;
        }
        self.find_overflowed(key)
    }

    #[cold]
    #[inline(never)]
    fn find_overflowed<Q: Ord + ?Sized>(&self, key: &Q) -> Option<usize>
    where
        K: Borrow<Q>,
    {
        self.overflow.get(key).copied()
    }

    /// Inserts a new key, and returns its place. Reports each value that gets a place, including the new one, to `placed`.
    pub(super) fn insert(
        &mut self,
        key: K,
        value: V,
        hash: impl Fn(&K) -> u64,
        mut placed: impl FnMut(&V, usize),
    ) -> usize {
        self.len += 1;
        self.reserve(self.len, &hash, &mut placed);
        let place = self.claim(hash(&key), &key);
        placed(&value, place);
        self.rows[place] = Some(Row { key, value });
        place
    }

    /// Makes room for `len` rows in all. Reports each value that moves to `placed`.
    #[inline]
    pub(super) fn reserve(
        &mut self,
        len: usize,
        hash: impl Fn(&K) -> u64,
        mut placed: impl FnMut(&V, usize),
    ) {
        if len <= (WIDTH - 1) * self.tags.len() {
            return;
        }
        let buckets = len.div_ceil(WIDTH - 1).next_power_of_two();
        self.tags = vec![0; buckets];
        self.passed = vec![0; buckets];
        self.overflow.clear();
        let empty = (0..WIDTH * buckets).map(|_| None).collect();
        for row in mem::replace(&mut self.rows, empty).into_iter().flatten() {
            let place = self.claim(hash(&row.key), &row.key);
            placed(&row.value, place);
            self.rows[place] = Some(row);
        }
    }

    /// Takes the first free place that [`Self::find`] visits.
    #[inline]
    fn claim(&mut self, hash: u64, key: &K) -> usize {
        let mut bucket = hash as usize;
        for step in 1..PROBES + 1 {
            bucket &= self.tags.len() - 1;
            let used = WIDTH - self.tags[bucket].leading_zeros() as usize / 8;
            if used < WIDTH {
                self.tags[bucket] |= tag(hash) << (8 * used);
                return WIDTH * bucket + used;
            }
            self.passed[bucket] |= mark(hash);
            bucket += step;
        }
        // A few such keys must not double the memory of all rows.
        if self.rows.len() == self.rows.capacity() {
            self.rows.reserve_exact(self.rows.len() / 16);
        }
        self.overflow.insert(key.clone(), self.rows.len());
        self.rows.push(None);
        self.rows.len() - 1
    }

    #[inline(always)]
    pub(super) fn row(&self, place: usize) -> Option<&Row<K, V>> {
        self.rows.get(place)?.as_ref()
    }

    #[inline(always)]
    pub(super) fn value_mut(&mut self, place: usize) -> &mut V {
        &mut self.rows[place]
            .as_mut()
            .expect("the place is in use")
            .value
    }

    /// Returns the rows in an order that depends on the hashes.
    pub(super) fn rows(&self) -> impl Iterator<Item = &Row<K, V>> {
        self.rows.iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn any_hash_function_finds_each_key_among_a_bounded_number_of_rows() {
        // The low bits of a hash select the bucket, and its top byte is the tag. The last function mixes all bits.
        let constant = |_| 0;
        let one_bucket = |key: u64| key << 56;
        let one_tag = |key| key / 100;
        let scattered = |key: u64| key.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(20);
        for hash in [constant, one_bucket, one_tag, scattered] {
            let mut table = ProbeMap::default();
            let mut places = BTreeMap::new();
            let find = |table: &ProbeMap<u64, u64>, key: u64| {
                let compared = Cell::new(0);
                let place = table.find(hash(key), &key, |other| {
                    compared.set(compared.get() + 1);
                    *other == key
                });
                assert!(compared.get() <= WIDTH * PROBES);
                place
            };
            for key in 0..1_000 {
                assert_eq!(find(&table, key), None);
                let placed = |value: &u64, place| _ = places.insert(*value, place);
                let place = table.insert(key, key, |key| hash(*key), placed);
                assert_eq!(find(&table, key), Some(place));
            }
            assert_eq!((places.len(), table.rows().count()), (1_000, 1_000));
            for (key, place) in places {
                assert_eq!(find(&table, key), Some(place));
                assert_eq!(*table.value_mut(place), key);
            }
        }
    }
}
