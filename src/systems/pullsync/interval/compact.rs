//! The form of an interval set in binary formats of serde.
//!
//! It is an ASCII string, like the text that earlier releases wrote. Bytes would be an eighth shorter, but no call of
//! serde reads both bytes and strings in all formats: CBOR tells them apart, and bincode cannot say which one follows.
//!
//! | marker | contents after the start limit |
//! |---|---|
//! | [`LIST`] | for each range: its distance from the least number at which it could begin, and its size less 1 |
//! | [`BITMAP`] | the index of the first word; the number of members that run up to that word; the words |
//!
//! Numbers are those of [`concord_base::ascii`]. Words come in groups
//! of up to seven, little-endian and without the top bits of their bytes. A further word after each group has those bits.

use std::error::Error;

use concord_base::ascii::{push_number, take_number};

use super::IntervalSet;
use super::bits::{Bits, WORD};
use super::blocks::CAPACITY;
use super::form::{Form, bitmap};

// The text begins with a digit in base 36, and so with neither marker.
const LIST: u8 = 1;
const BITMAP: u8 = 2;

const GROUP: usize = 7;
const TOP_BITS: u64 = 0x8080_8080_8080_8080;

/// Encodes a set. The result depends only on its limit and its numbers, and not on its form in memory.
pub(super) fn encode(set: &IntervalSet) -> String {
    let count = set.range_count();
    let mut bytes = Vec::with_capacity(4 * count + 16);
    // The first range is often long, and needs no bits.
    if let Some((from, to)) = set.ranges().next()
        && count > CAPACITY
        && (set.last() - to) / (WORD as u64) < count as u64
    {
        let first_word = (to + 1) / WORD as u64;
        let base = first_word * WORD as u64;
        bytes.push(BITMAP);
        for number in [set.start, first_word, base.saturating_sub(from)] {
            push_number(&mut bytes, number);
        }
        let bits = match &set.form {
            Form::Dense(bits) => bits,
            _ => &bitmap(set.start, &[set]).expect("the ranges are dense"),
        };
        push_words(&mut bytes, bits.words(base, set.last()));
    } else {
        bytes.push(LIST);
        push_number(&mut bytes, set.start);
        let mut least = set.start;
        for (from, to) in set.ranges() {
            push_number(&mut bytes, from - least);
            push_number(&mut bytes, to - from);
            least = to.wrapping_add(2);
        }
    }
    String::from_utf8(bytes).expect("no byte has its top bit")
}

/// Decodes the result of [`encode`], or the text of a set.
pub(super) fn decode(string: &str) -> Result<IntervalSet, Box<dyn Error>> {
    let (marker, mut rest) = match string.as_bytes() {
        [marker @ (LIST | BITMAP), rest @ ..] if rest.is_ascii() => (*marker, rest),
        text => return super::text::decode_canonical(text),
    };
    let set = take_number(&mut rest).and_then(|start| {
        let mut set = IntervalSet::new(start);
        set.replace(match marker {
            LIST => take_list(start, &mut rest)?,
            _ => take_bitmap(start, &mut rest)?,
        });
        Some(set)
    });
    let Some(mut set) = set else {
        let at = string.len() - rest.len();
        let cause =
            "is cut off, or has a number outside the range from its start limit to 2^64 - 1";
        return Err(format!("byte {at}: the interval set {cause}").into());
    };
    match set.form {
        Form::Blocked(_) => set.choose_form(),
        _ => set.settle(),
    }
    Ok(set)
}

fn take_list(start: u64, rest: &mut &[u8]) -> Option<Form> {
    let mut ranges = Vec::with_capacity(rest.len() / 2);
    let mut least = Some(start);
    while !rest.is_empty() {
        let from = least?.checked_add(take_number(rest)?)?;
        let to = from.checked_add(take_number(rest)?)?;
        ranges.push((from, to));
        least = to.checked_add(2);
    }
    Some(Form::listed(ranges))
}

fn take_bitmap(start: u64, rest: &mut &[u8]) -> Option<Form> {
    let base = take_number(rest)?.checked_mul(WORD as u64)?;
    let floor = base.checked_sub(take_number(rest)?)?;
    let (stored, []) = rest.as_chunks() else {
        return None;
    };
    let mut words = Vec::with_capacity(stored.len());
    for group in stored.chunks(GROUP + 1) {
        let (top_bits, group) = group.split_last().filter(|_| group.len() > 1)?;
        let top_bits = u64::from_le_bytes(*top_bits);
        let restored = |(word, shift)| u64::from_le_bytes(word) | top_bits << shift & TOP_BITS;
        words.extend(group.iter().copied().zip(1..=GROUP).map(restored));
    }
    Some(Form::Dense(Box::new(Bits::of(start, floor, base, words)?)))
}

fn push_words(bytes: &mut Vec<u8>, words: &[u64]) {
    for group in words.chunks(GROUP) {
        let mut top_bits = 0;
        for (word, shift) in group.iter().zip(1..) {
            bytes.extend_from_slice(&(word & !TOP_BITS).to_le_bytes());
            top_bits |= (word & TOP_BITS) >> shift;
        }
        bytes.extend_from_slice(&top_bits.to_le_bytes());
    }
}
