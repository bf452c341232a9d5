//! Reduces keys to order-preserving 64-bit numbers, called heads, which are faster to search.
//!
//! Keys are treated as padded with zeros. That preserves their order, except that keys that differ only in trailing
//! zeros become equal.

use std::ops::Range;

use super::arena::Arena;

/// The size of a head (a key reduced to a `u64`), in bytes.
const BYTES: usize = 8;

/// The number of byte positions that are scanned in one pass when looking for positions where keys differ.
const WINDOW: usize = 32;

/// The mapping from the keys of one index level to 64-bit heads: their bytes at the first eight positions where any two
/// keys differ. Heads are ordered like their keys, since all keys agree at the skipped positions.
#[derive(Clone, Debug)]
pub(super) struct Heads {
    /// The byte positions that make up a head: at most eight, ascending.
    positions: Vec<usize>,
    /// The entries of `positions`, grouped into consecutive ranges that can be read at once.
    runs: Vec<Run>,
    /// The length of a prefix that all keys are known to share.
    agreed: usize,
    /// The bytes that all keys share between `agreed` and the last of `positions`; empty if there are none.
    common: Vec<SharedBytes>,
}

/// A range of consecutive byte positions that is copied from a key into its head.
#[derive(Clone, Copy, Debug)]
struct Run {
    at: usize,
    /// The length of the run, in bits.
    bits: u32,
}

/// The bytes that all keys share within eight consecutive positions.
#[derive(Clone, Copy, Debug)]
struct SharedBytes {
    /// The shared bytes, with 0 where the keys differ.
    bytes: u64,
    /// A mask with 0xff in each byte where all keys agree.
    mask: u64,
}

/// The position of a search key among the heads of the indexed keys.
pub(super) enum Head {
    /// The search key's own head. The key has all bytes that the indexed keys share, so it sorts after keys with
    /// smaller heads, and before keys with larger ones.
    Of(u64),
    /// The search key sorts after all keys whose head is at most this value, and before all other keys.
    Above(u64),
    /// The search key sorts before all keys whose head is at least this value, and after all other keys.
    Below(u64),
}

impl Heads {
    /// Builds the mapping for the keys in `range`, which agree before position `agreed`.
    pub(super) fn new(keys: &Arena, range: Range<usize>, agreed: usize) -> Self {
        let positions = differing(keys, range.clone(), agreed);
        let decided = positions.last().map_or(agreed, |last| last + 1);
        let first = keys.key_or_empty(range.start);
        let words = (agreed..decided).step_by(BYTES);
        let common = words.map(|from| SharedBytes::new(first, from, decided, &positions));
        let common: Vec<SharedBytes> = common.collect();
        let agrees_somewhere = common.iter().any(|common| common.mask != 0);
        Self {
            runs: runs(&positions),
            common: if agrees_somewhere { common } else { Vec::new() },
            positions,
            agreed,
        }
    }

    /// Returns the length of the prefix that keys with equal heads share.
    pub(super) fn decided(&self) -> usize {
        self.positions.last().map_or(self.agreed, |last| last + 1)
    }

    /// Returns the 64-bit head of a key that is in the index.
    pub(super) fn of_member(&self, key: &[u8]) -> u64 {
        self.gather(key, &self.positions)
    }

    /// Returns where a search key falls among the heads. The key must share the indexed keys' first `agreed` bytes.
    #[inline]
    pub(super) fn of(&self, key: &[u8]) -> Head {
        match self.departs(key) {
            Some((position, is_above)) => self.departed(key, position, is_above),
            None => Head::Of(self.head(key)),
        }
    }

    #[inline]
    fn head(&self, key: &[u8]) -> u64 {
        let mut head = 0_u64;
        for run in &self.runs {
            let Some(word) = key.get(run.at..).and_then(<[u8]>::first_chunk) else {
                return self.gather(key, &self.positions);
            };
            // A run of eight bytes is the only run.
            head = head.wrapping_shl(run.bits) | u64::from_be_bytes(*word) >> (64 - run.bits);
        }
        head
    }

    #[inline]
    fn gather(&self, key: &[u8], positions: &[usize]) -> u64 {
        let bytes = positions.iter().map(|at| byte(key, *at));
        bytes.fold(0, |head, byte| head << 8 | u64::from(byte))
    }

    /// Returns the first position where `key` differs from a byte that all keys share, and whether it is greater there.
    #[inline]
    fn departs(&self, key: &[u8]) -> Option<(usize, bool)> {
        if self.common.is_empty() {
            return None;
        }
        let (words, rest) = key.get(self.agreed..).unwrap_or_default().as_chunks();
        self.common.iter().enumerate().find_map(|(at, common)| {
            let word = match words.get(at) {
                Some(word) => u64::from_be_bytes(*word),
                None if at == words.len() => padded(rest),
                None => 0,
            };
            let difference = (word & common.mask) ^ common.bytes;
            if difference == 0 {
                return None;
            }
            let position = self.agreed + at * BYTES + difference.leading_zeros() as usize / 8;
            Some((position, word & common.mask > common.bytes))
        })
    }

    /// Returns where a search key falls among the heads, given that at `position` it differs from a byte that all
    /// indexed keys share. Its later bytes do not matter.
    #[cold]
    fn departed(&self, key: &[u8], position: usize, is_above: bool) -> Head {
        let before = self.positions.partition_point(|at| *at < position);
        // Shared bytes are compared only before the last of `positions`, so at least one byte of the head is left.
        let bits = 8 * (self.positions.len() - before);
        let head = self.gather(key, &self.positions[..before]);
        // The shift may be by all 64 bits.
        let head = head.checked_shl(bits as u32).unwrap_or(0);
        match is_above {
            true => Head::Above(head | u64::MAX >> (64 - bits)),
            false => Head::Below(head),
        }
    }
}

impl SharedBytes {
    fn new(key: &[u8], from: usize, decided: usize, positions: &[usize]) -> Self {
        let mut common = Self { bytes: 0, mask: 0 };
        for at in from..from + BYTES {
            let agree = at < decided && !positions.contains(&at);
            common.bytes = common.bytes << 8 | if agree { u64::from(byte(key, at)) } else { 0 };
            common.mask = common.mask << 8 | if agree { 0xff } else { 0 };
        }
        common
    }
}

fn runs(positions: &[usize]) -> Vec<Run> {
    let runs = positions.chunk_by(|one, other| one + 1 == *other);
    let run = |run: &[usize]| Run {
        at: run[0],
        bits: 8 * run.len() as u32,
    };
    runs.map(run).collect()
}

/// Returns up to eight byte positions, the first from `agreed` on, at which any two keys in `range` differ.
fn differing(keys: &Arena, range: Range<usize>, agreed: usize) -> Vec<usize> {
    let mut positions = Vec::new();
    let Some(last) = range.end.checked_sub(1).filter(|last| *last > range.start) else {
        return positions;
    };
    // In a sorted list, all keys share the common prefix of the first and the last.
    let [first, last] = [range.start, last].map(|at| keys.key(at));
    let longest = range.clone().map(|at| keys.key(at).len()).max();
    let longest = longest.unwrap_or_default();
    let mut from = (agreed..longest).find(|at| byte(first, *at) != byte(last, *at));
    while let Some(start) = from {
        let differs = differing_in_window(keys, range.clone(), first, start);
        let found = (start..).zip(differs).filter(|(_, differs)| *differs != 0);
        positions.extend(found.map(|(at, _)| at));
        let next = start + WINDOW;
        from = (positions.len() < BYTES && next < longest).then_some(next);
    }
    positions.truncate(BYTES);
    positions
}

/// Returns, for each of the `WINDOW` byte positions from `start`, the bits that differ among the keys.
fn differing_in_window(
    keys: &Arena,
    range: Range<usize>,
    first: &[u8],
    start: usize,
) -> [u8; WINDOW] {
    let first = window(first, start);
    let mut differs = [0; WINDOW];
    for at in range {
        let key = window(keys.key(at), start);
        for (differs, (one, other)) in differs.iter_mut().zip(first.iter().zip(key)) {
            *differs |= one ^ other;
        }
    }
    differs
}

fn window(key: &[u8], start: usize) -> [u8; WINDOW] {
    let rest = key.get(start..).unwrap_or_default();
    let mut window = [0; WINDOW];
    let length = rest.len().min(WINDOW);
    window[..length].copy_from_slice(&rest[..length]);
    window
}

#[inline]
fn byte(key: &[u8], at: usize) -> u8 {
    key.get(at).copied().unwrap_or(0)
}

/// Converts fewer than eight bytes to a number, padding with zeros.
#[inline]
fn padded(rest: &[u8]) -> u64 {
    (0..BYTES).fold(0, |word, at| word << 8 | u64::from(byte(rest, at)))
}
