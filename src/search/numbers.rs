//! A hash table from 64-bit keys to numbers, in which most lookups read one cache line.

/// The lookup result for a key that is not in the table.
pub(crate) const NONE: u32 = u32::MAX;

const SLOTS: usize = 5;
/// The number of hash table buckets per allocated page.
const PAGE: usize = 64;

/// A hash table from uniformly distributed keys to numbers. Buckets are probed linearly.
#[derive(Default)]
pub(crate) struct Numbers {
    /// The buckets, in pages of equal size so that growing tables reuse freed pages. Only a sole page can be smaller.
    pages: Vec<Box<[Bucket]>>,
    buckets: usize,
    len: usize,
}

#[derive(Clone, Copy)]
#[repr(align(64))]
struct Bucket {
    keys: [u64; SLOTS],
    numbers: [u32; SLOTS],
    len: u16,
    /// A Bloom filter of the keys that overflowed into the next bucket.
    overflow: u16,
}

impl Bucket {
    const EMPTY: Bucket = Bucket {
        keys: [0; SLOTS],
        numbers: [NONE; SLOTS],
        len: 0,
        overflow: 0,
    };

    /// Returns a key's number, or [`NONE`]. Compares all slots, because a branch on each would be unpredictable.
    #[inline(always)]
    fn get(&self, key: u64) -> u32 {
        let matches = (0..SLOTS).map(|slot| u32::from(self.keys[slot] == key) << slot);
        let slot = matches.sum::<u32>().trailing_zeros() as usize;
        self.numbers.get(slot).copied().unwrap_or(NONE)
    }
}

/// Returns a key's bit in a bucket's Bloom filter. It avoids the bits that select the shard and the bucket.
#[inline(always)]
fn overflow_bit(key: u64) -> u16 {
    1 << (key >> 8 & 15)
}

impl Numbers {
    #[inline(always)]
    fn home(&self, key: u64) -> usize {
        ((u128::from(key) * self.buckets as u128) >> 64) as usize
    }

    #[inline(always)]
    fn after(&self, bucket: usize) -> usize {
        if bucket + 1 < self.buckets {
            bucket + 1
        } else {
            0
        }
    }

    #[inline(always)]
    fn bucket(&self, at: usize) -> Option<&Bucket> {
        self.pages.get(at / PAGE)?.get(at % PAGE)
    }

    /// Loads the first two buckets of a key's probe sequence into the CPU cache. See [`prefetch`].
    #[inline(always)]
    pub(crate) fn touch(&self, key: u64) -> u32 {
        let (home, len) = (self.home(key), |it: &Bucket| it.len.into());
        self.bucket(home).map_or(0, len) ^ self.bucket(home + 1).map_or(0, len)
    }

    /// Returns the number of a key, or [`NONE`].
    #[inline]
    pub(crate) fn get(&self, key: u64) -> u32 {
        let mut at = self.home(key);
        while let Some(bucket) = self.bucket(at) {
            let number = bucket.get(key);
            if number != NONE || bucket.overflow & overflow_bit(key) == 0 {
                return number;
            }
            at = self.after(at);
        }
        NONE
    }

    /// Returns the value of a key, after inserting `number` if the key is absent. `full` is the maximum load in
    /// percent.
    #[inline]
    pub(crate) fn get_or_insert(&mut self, key: u64, number: u32, full: usize) -> u32 {
        if (self.len + 1) * 100 > self.buckets * SLOTS * full {
            self.grow();
        }
        let known = self.place(key, number, |bucket| bucket.get(key));
        self.len += usize::from(known == NONE);
        if known == NONE { number } else { known }
    }

    /// Probes for a key. Returns its value if `find` finds one; otherwise inserts it into the first bucket with room
    /// and returns [`NONE`].
    #[inline(always)]
    fn place(&mut self, key: u64, number: u32, find: impl Fn(&Bucket) -> u32) -> u32 {
        let mut at = self.home(key);
        loop {
            let bucket = &mut self.pages[at / PAGE][at % PAGE];
            let (known, slot) = (find(bucket), usize::from(bucket.len));
            if known != NONE {
                return known;
            }
            if slot < SLOTS {
                (bucket.keys[slot], bucket.numbers[slot]) = (key, number);
                bucket.len += 1;
                return NONE;
            }
            bucket.overflow |= overflow_bit(key);
            at = self.after(at);
        }
    }

    #[cold]
    fn grow(&mut self) {
        let size = (self.buckets * 3 / 2).max(4);
        let page = if size < PAGE / 4 { size } else { PAGE };
        self.buckets = size.next_multiple_of(page);
        let pages = vec![vec![Bucket::EMPTY; page].into(); self.buckets / page];
        for bucket in std::mem::replace(&mut self.pages, pages).iter().flatten() {
            for slot in 0..usize::from(bucket.len) {
                self.place(bucket.keys[slot], bucket.numbers[slot], |_| NONE);
            }
        }
    }
}

/// The number of hash tables in a [`Shards`].
pub(crate) const SHARDS: usize = 64;

/// The number of keys that [`Shards::get_all`] looks up together.
const AT_ONCE: usize = 128;

/// A [`Numbers`] hash table sharded by the keys' low bits. Shards grow separately, so growth never copies the whole
/// table.
pub(crate) struct Shards(pub(crate) Box<[Numbers; SHARDS]>);

impl Default for Shards {
    fn default() -> Self {
        Shards(Box::new(std::array::from_fn(|_| Numbers::default())))
    }
}

impl Shards {
    #[inline(always)]
    pub(crate) fn of(&self, key: u64) -> &Numbers {
        &self.0[key as usize % SHARDS]
    }

    #[inline(always)]
    pub(crate) fn of_mut(&mut self, key: u64) -> &mut Numbers {
        &mut self.0[key as usize % SHARDS]
    }

    /// Calls `found` with each item and the number of its key, or [`NONE`]. The cache misses of the lookups overlap.
    #[inline(always)]
    pub(crate) fn get_all<T>(
        &self,
        items: &[T],
        key: impl Fn(&T) -> u64,
        mut found: impl FnMut(&T, u32),
    ) {
        for items in items.chunks(AT_ONCE) {
            let mut homes = [&Bucket::EMPTY; AT_ONCE];
            for (home, key) in homes.iter_mut().zip(items.iter().map(&key)) {
                let shard = self.of(key);
                *home = shard.bucket(shard.home(key)).unwrap_or(home);
            }
            prefetch(homes[..items.len()].iter().map(|home| home.len.into()));
            for (item, home) in items.iter().zip(homes) {
                let key = key(item);
                found(
                    item,
                    match home.get(key) {
                        NONE if home.overflow & overflow_bit(key) != 0 => self.of(key).get(key),
                        number => number,
                    },
                );
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0
            .iter()
            .map(|it| it.buckets * size_of::<Bucket>())
            .sum()
    }
}

/// Performs independent loads, so that their cache misses overlap and the code that needs the values finds them cached.
#[inline(always)]
pub(crate) fn prefetch(loads: impl Iterator<Item = u32>) {
    std::hint::black_box(loads.fold(0, |all, value| all ^ value));
}
