//! Estimates the memory that a copy of a state takes, from the state alone, so that no result depends on the machine.

use std::fmt::{self, Debug, Write};
use std::hash::{Hash, Hasher};

use super::fingerprint::{Hashing, WordHasher};
use super::panics::catch_panic;

/// One value in this many is formatted, and stands for the others. Formatting costs far more than a step of a model.
const FORMATTED: usize = 16;

/// Estimates the bytes that a value owns on the heap, as those that `Hash` writes plus those of its `Debug` text. The
/// text covers the fields that `Hash` omits. Memory that both omit is not counted.
///
/// The hash selects the values that are formatted, so the sum over many values does not depend on their order.
pub(crate) fn heap_bytes<S: Hash + Debug + ?Sized>(value: &S) -> usize {
    let mut hashed = HashedBytes {
        hasher: Hashing::default().word_hasher(),
        count: 0,
    };
    value.hash(&mut hashed);
    if hashed.finish() <= u64::MAX / FORMATTED as u64 {
        hashed.count + FORMATTED * text_bytes(&value)
    } else {
        hashed.count
    }
}

fn text_bytes(value: &dyn Debug) -> usize {
    let mut text = TextBytes(0);
    // A pass shows no state, so a faulty `Debug` must not prevent it.
    let _ = catch_panic(|| write!(text, "{value:?}"));
    text.0
}

struct HashedBytes {
    hasher: WordHasher,
    count: usize,
}

impl Hasher for HashedBytes {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        self.count += bytes.len();
        self.hasher.write(bytes);
    }

    fn finish(&self) -> u64 {
        self.hasher.finish()
    }
}

struct TextBytes(usize);

impl Write for TextBytes {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0 += text.len();
        Ok(())
    }
}
