//! The keys of the calls on a `RouteTable`.

use std::ops::Range;
use std::sync::LazyLock;

use serde::Serialize;

use super::list::Key;

/// The names by which actions refer to keys.
pub(super) const NAMES: Range<u8> = b'l'..b'r';

/// The table compares keys by columns of seven bytes, which it pads with zeros. These keys tie in such columns.
const SIMILAR: [Key; 6] = [
    b"",
    b"\0",
    b"abcdefg",
    b"abcdefg\0",
    b"abcdefg\0\0\0\0\0\0\0z",
    b"abcdefh",
];

static BYTES: LazyLock<Vec<u8>> = LazyLock::new(|| (0..=u8::MAX).collect());

/// Enough similar keys, in ascending order, that the table's tree has three levels, and splits a node on each.
pub(super) static MANY: LazyLock<Vec<Vec<u8>>> = LazyLock::new(|| {
    let pieces: [Key; 6] = [b"", b"\0", b"a", b"bcdefg", b"\0\0\0\0\0\0\0h", b"\xff"];
    let mut keys = vec![Vec::new()];
    for _ in 0..5 {
        let extended = |key: &Vec<u8>| pieces.map(|piece| [key, piece].concat());
        keys = keys.iter().flat_map(extended).collect();
    }
    // These keys first differ in the last columns that the table compares as numbers, or after them.
    keys.extend((1_770..1_800).map(|length| [&vec![b'c'; length][..], b"d"].concat()));
    keys.sort_unstable();
    keys.dedup();
    keys
});

/// The keys that the [`NAMES`] stand for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Keys {
    Letters,
    Similar,
    Many,
}

impl Keys {
    pub(super) fn get(self, name: u8) -> Key {
        let at = || usize::from(name - NAMES.start);
        match self {
            Keys::Letters => std::slice::from_ref(&BYTES[usize::from(name)]),
            Keys::Similar => SIMILAR[at()],
            Keys::Many => &MANY[at() * MANY.len() / NAMES.len()],
        }
    }

    pub(super) fn named(self) -> Vec<Key> {
        NAMES.map(|name| self.get(name)).collect()
    }
}
