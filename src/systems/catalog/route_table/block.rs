//! A short sorted list that is searched by offset-value coding, which mostly compares numbers instead of keys.
//!
//! A key is read as columns of seven bytes, padded with zeros. Its *code* relative to a lower key holds the first column in
//! which the two differ: the offset, which is inverted, and then the value. Of two keys with codes relative to the same
//! key, the one with the greater code is greater, and has that code relative to the other one too.
//!
//! Each item has its code relative to the item before it. A search can therefore pass all smaller codes without changing its
//! own, stops at a greater one, and reads an item's key only on a tie.

use bytes::Bytes;

/// The bytes in a column. The eighth byte of a code is the offset.
const WIDTH: usize = 7;

/// Keys that agree in this many columns have the code 0, so a search compares them whole.
const COLUMNS: usize = u8::MAX as usize;

/// An item that is responsible for the keys from its start up to the start of the next item.
pub(super) trait Item {
    fn start(&self) -> &Bytes;
}

/// Items in the order of their starts.
#[derive(Clone)]
pub(super) struct Block<T> {
    items: Vec<T>,
    /// `codes[i]` is the code of `items[i + 1]` relative to `items[i]`.
    codes: Vec<u64>,
    /// Whether the codes ascend, as they do if all keys differ in one column. That allows a binary search.
    is_sorted: bool,
}

/// A search for the last item that starts at or below a key. It continues from a block to the block of the found item.
pub(super) struct Search<'a> {
    key: &'a [u8],
    /// Whether the item may start at the key itself.
    is_inclusive: bool,
    /// The code of the key relative to the last item that was found, and at first to the empty key.
    code: u64,
}

impl<'a> Search<'a> {
    #[inline]
    pub(super) fn at(key: &'a [u8]) -> Self {
        Self {
            key,
            is_inclusive: true,
            code: code(key, &[]),
        }
    }

    #[inline]
    pub(super) fn below(key: &'a [u8]) -> Self {
        Self {
            is_inclusive: false,
            ..Self::at(key)
        }
    }

    /// Returns a position in `block`, whose first item must start where the last found item does.
    #[inline(always)]
    pub(super) fn position<T: Item>(&mut self, block: &Block<T>) -> usize {
        let mut at = 0;
        if block.is_sorted {
            at = block.codes.partition_point(|code| *code < self.code);
        }
        loop {
            at += block.codes[at..]
                .iter()
                .take_while(|code| **code < self.code)
                .count();
            if block.codes.get(at) != Some(&self.code) || !self.passes(block.items[at + 1].start())
            {
                return at;
            }
            at += 1;
        }
    }

    /// Compares the key with a start that has the same code. If the search goes on, its code becomes relative to `start`.
    #[inline]
    fn passes(&mut self, start: &[u8]) -> bool {
        let equal_columns = COLUMNS - (self.code >> 56) as usize + 1;
        let [ours, theirs] = difference(self.key, start, equal_columns);
        let passes = if ours != theirs {
            ours > theirs
        } else if self.is_inclusive {
            self.key >= start
        } else {
            self.key > start
        };
        if passes {
            self.code = ours;
        }
        passes
    }
}

impl<T: Item> Block<T> {
    pub(super) fn new(items: Vec<T>) -> Self {
        let mut codes = Vec::with_capacity(items.capacity());
        codes.extend(
            items
                .array_windows()
                .map(|[low, high]| code(high.start(), low.start())),
        );
        Self {
            is_sorted: codes.is_sorted(),
            items,
            codes,
        }
    }

    pub(super) fn items(&self) -> &[T] {
        &self.items
    }

    pub(super) fn into_items(self) -> Vec<T> {
        self.items
    }

    /// Returns an item, whose start the caller must leave as it is.
    pub(super) fn item_mut(&mut self, at: usize) -> &mut T {
        &mut self.items[at]
    }

    pub(super) fn insert_after(&mut self, at: usize, item: T) {
        if let Some(next) = self.items.get(at + 1) {
            self.codes[at] = code(next.start(), item.start());
        }
        self.codes
            .insert(at, code(item.start(), self.items[at].start()));
        self.items.insert(at + 1, item);
        self.is_sorted = self.codes.is_sorted();
    }

    /// Removes one of at least two items.
    pub(super) fn remove(&mut self, at: usize) {
        self.items.remove(at);
        self.codes.remove(at.saturating_sub(1));
        if let Some([low, high]) = at
            .checked_sub(1)
            .and_then(|low| self.items[low..].first_chunk())
        {
            self.codes[at - 1] = code(high.start(), low.start());
        }
        self.is_sorted = self.codes.is_sorted();
    }
}

/// Returns the code of `key` relative to `lower`.
#[inline]
fn code(key: &[u8], lower: &[u8]) -> u64 {
    difference(key, lower, 0)[0]
}

/// Returns the codes of two keys for the first column, from `first` on, in which they differ.
#[inline]
fn difference(a: &[u8], b: &[u8], first: usize) -> [u64; 2] {
    let mut offset = first;
    while offset < COLUMNS && offset * WIDTH < a.len().max(b.len()) {
        let values = [column(a, offset), column(b, offset)];
        if values[0] != values[1] {
            let offset = ((COLUMNS - offset) as u64) << 56;
            return [offset | values[0], offset | values[1]];
        }
        offset += 1;
    }
    [0, 0]
}

/// Returns the bytes of a column as a big-endian number.
#[inline]
fn column(key: &[u8], offset: usize) -> u64 {
    let rest = key.get(offset * WIDTH..).unwrap_or_default();
    if let Some(word) = rest.first_chunk() {
        u64::from_be_bytes(*word) >> 8
    } else if let Some(word) = key.last_chunk() {
        // Shift the last bytes into place, because a loop over them would be mispredicted.
        u64::from_be_bytes(*word) << (8 * (WIDTH - rest.len())) & u64::MAX >> 8
    } else {
        rest.iter()
            .rfold(0, |value, byte| value >> 8 | u64::from(*byte) << 48)
    }
}
