//! The command `SCAN`.
//!
//! A scan continues at a key or in the cache, but clients expect its cursor to be a number. So the server remembers the latest ones.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, RandomState};

use super::commands::{Refusal, integer};
use super::keys;
use super::session::short;
use crate::adapters::counter::{Cursor, Requests};
use crate::adapters::resp::Replies;

const DEFAULT_COUNT: usize = 10;

/// The maximum number of counters per direction that one call visits, so that other clients do not wait long.
const MAX_COUNT: usize = 1000;

/// The maximum memory for cursors, in bytes. It holds over 40,000 with short keys.
const MAX_BYTES: usize = 3 << 20;

/// The positions at which scans continue, numbered consecutively.
pub(super) struct Cursors {
    /// The number of the first position. It starts at random, so that a cursor of an earlier process is invalid.
    first: u64,
    positions: VecDeque<Cursor>,
    bytes: usize,
}

impl Cursors {
    pub(super) fn new() -> Self {
        Self {
            // Some clients keep a cursor in a floating-point number.
            first: 1 + RandomState::new().hash_one(()) % (1 << 50),
            positions: VecDeque::new(),
            bytes: 0,
        }
    }

    pub(super) fn scan(
        &mut self,
        requests: &Requests,
        cursor: &[u8],
        options: &[&[u8]],
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        // Redis allows leading spaces and `-0` here.
        let cursor = str::from_utf8(cursor.trim_ascii_start()).ok();
        let cursor = cursor.and_then(|text| u64::try_from(text.parse::<i128>().ok()?).ok());
        let position = self
            .position(cursor.ok_or("invalid cursor")?)
            .ok_or_else(|| {
                Refusal::unsupported(
                    "invalid cursor: it has expired, or the node has restarted; begin again with 0",
                )
            })?;
        let mut pattern = &b"*"[..];
        let mut count = DEFAULT_COUNT;
        let mut wants_strings = true;
        for option in options.chunks(2) {
            match (option[0].to_ascii_uppercase().as_slice(), option.get(1)) {
                (b"MATCH", Some(value)) => pattern = short(value)?,
                (b"COUNT", Some(value)) if integer(value)? > 0 => {
                    count = integer(value)?.min(MAX_COUNT as i128) as usize;
                }
                (b"TYPE", Some(value)) => wants_strings = value.eq_ignore_ascii_case(b"string"),
                (b"NOVALUES", _) => return Err("NOVALUES option can only be used in HSCAN".into()),
                (b"NOSCORES", _) => return Err("NOSCORES option can only be used in ZSCAN".into()),
                _ => return Err("syntax error".into()),
            }
        }
        let page = requests.list(position, count)?;
        let found = page.paths.iter().filter_map(|path| keys::key(path));
        let found =
            Vec::from_iter(found.filter(|key| wants_strings && keys::matches(pattern, key)));
        replies.array(2);
        replies.digits(page.next.map_or(0, |next| self.remember(next)));
        replies.array(found.len());
        found.iter().for_each(|key| replies.bulk(key));
        Ok(())
    }

    fn position(&self, cursor: u64) -> Option<&Cursor> {
        match cursor {
            0 => Some(&Cursor::Start),
            number => {
                let index = usize::try_from(number.checked_sub(self.first)?).ok()?;
                self.positions.get(index)
            }
        }
    }

    /// Returns the cursor for a position, and forgets the oldest ones if necessary.
    fn remember(&mut self, position: Cursor) -> u64 {
        let size = |position: &Cursor| match position {
            Cursor::Stored(key) => size_of::<Cursor>() + key.len(),
            _ => size_of::<Cursor>(),
        };
        self.bytes += size(&position);
        while self.bytes > MAX_BYTES
            && let Some(oldest) = self.positions.pop_front()
        {
            self.bytes -= size(&oldest);
            self.first += 1;
        }
        self.positions.push_back(position);
        self.first + self.positions.len() as u64 - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_cursors_expire() {
        let mut cursors = Cursors::new();
        let positions =
            ["a", "b", "c"].map(|letter| Cursor::Stored(letter.repeat(MAX_BYTES * 2 / 5)));
        let numbers = positions.clone().map(|position| cursors.remember(position));
        let found = numbers.map(|number| cursors.position(number));
        assert!(found == [None, Some(&positions[1]), Some(&positions[2])]);
        assert_eq!(cursors.position(0), Some(&Cursor::Start));
        assert_eq!(cursors.position(u64::MAX), None);
    }
}
