//! A table from 64 bits to a number, in one row of memory.

/// No number.
pub(crate) const NONE: u32 = u32::MAX;

const FREE: [u32; 3] = [0, 0, NONE];

/// Numbers by keys whose high bits are as good as random. With linear probing, ordered by the keys:
/// who looks for one finds it in the first place or next to it.
#[derive(Default)]
pub(crate) struct Numbers {
    /// Key in two halves, and number. Half a word less than an aligned key would take.
    slots: Vec<[u32; 3]>,
    len: usize,
}

impl Numbers {
    fn place(key: u64, size: usize) -> usize {
        ((u128::from(key) * size as u128) >> 64) as usize
    }

    /// What stands where a key is looked for first.
    pub(crate) fn first(&self, key: u64) -> First {
        let place = Self::place(key, self.slots.len());
        First(self.slots.get(place).copied().unwrap_or(FREE))
    }

    /// Where a key is, or where it belongs.
    fn slot(&self, key: u64) -> usize {
        let (low, high) = (key as u32, (key >> 32) as u32);
        let mut place = Self::place(key, self.slots.len());
        loop {
            let slot = self.slots[place];
            if slot[2] == NONE || (slot[0] == low && slot[1] == high) {
                return place;
            }
            place += 1;
            if place == self.slots.len() {
                place = 0;
            }
        }
    }

    /// The number of a key, or [`NONE`].
    pub(crate) fn get(&self, key: u64) -> u32 {
        if self.slots.is_empty() {
            return NONE;
        }
        self.slots[self.slot(key)][2]
    }

    /// The number of a key; if it has none, this one from now on. Of a hundred slots at most `full` are
    /// taken.
    pub(crate) fn get_or_insert(&mut self, key: u64, number: u32, full: usize) -> u32 {
        if self.len * 100 >= self.slots.len() * full {
            self.grow();
        }
        let slot = self.slot(key);
        let slot = &mut self.slots[slot];
        if slot[2] == NONE {
            *slot = [key as u32, (key >> 32) as u32, number];
            self.len += 1;
        }
        slot[2]
    }

    fn grow(&mut self) {
        let size = (self.slots.len() * 3 / 2).max(16);
        let slots = std::mem::replace(&mut self.slots, vec![FREE; size]);
        for slot in slots.into_iter().filter(|slot| slot[2] != NONE) {
            let key = u64::from(slot[0]) | u64::from(slot[1]) << 32;
            let place = self.slot(key);
            self.slots[place] = slot;
        }
    }
}

/// A slot that was loaded and not yet looked at.
#[derive(Clone, Copy)]
pub(crate) struct First([u32; 3]);

impl First {
    pub(crate) const NOTHING: First = First(FREE);

    /// Whatever number stands there.
    pub(crate) fn number(self) -> u32 {
        self.0[2]
    }

    /// The number of `key` if it is settled by this slot alone: that, or [`NONE`].
    pub(crate) fn get(self, key: u64) -> Option<u32> {
        let [low, high, number] = self.0;
        let is_it = low == key as u32 && high == (key >> 32) as u32;
        (is_it || number == NONE).then_some(number)
    }
}
