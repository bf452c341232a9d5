//! The compact form that binary formats store.
//!
//! A value is packed into one string, which takes the place of a writer in the form of text formats. That string begins
//! with [`MARKER`], as no writer does, so a reader tells the two forms apart even if its format cannot try both.
//!
//! A string is checked for UTF-8 once, instead of once for each key. To be part of one, numbers are written as [ASCII](concord_base::ascii).

use concord_base::ascii::{push_number, take_number};

use super::clock::{Cover, Prefix, START};
use super::group::Writer;
use super::ranges::Ranges;
use super::sub_counter::direction_of;
use crate::Generation;
use crate::transfer::shared_len;

const MARKER: &str = "//1";
const COLUMN_BITS: u32 = 7;

/// A value with a packed form.
pub(super) trait Pack: Sized {
    fn pack(&self, out: &mut Packer);

    /// Returns `None` if the text is not such a form.
    fn unpack(input: &mut Unpacker<'_>) -> Option<Self>;
}

pub(super) struct Packer(Vec<u8>);

pub(super) struct Unpacker<'a> {
    text: &'a str,
    read: usize,
}

/// Returns the string that `write` fills. `capacity` is an estimate of its length.
pub(super) fn pack(capacity: usize, write: impl FnOnce(&mut Packer)) -> String {
    let mut out = Packer(Vec::with_capacity(capacity));
    out.0.extend_from_slice(MARKER.as_bytes());
    write(&mut out);
    String::from_utf8(out.0).expect("texts and ASCII are UTF-8")
}

pub(super) fn is_packed(text: &str) -> bool {
    text.starts_with(MARKER)
}

/// Reads the whole of a [packed](is_packed) string.
pub(super) fn unpack<T>(
    text: &str,
    read: impl FnOnce(&mut Unpacker<'_>) -> Option<T>,
) -> Result<T, String> {
    let mut input = Unpacker {
        text,
        read: MARKER.len(),
    };
    let value = read(&mut input).filter(|_| input.read == text.len());
    value.ok_or_else(|| format!("the packed counts are damaged near byte {}", input.read))
}

impl Packer {
    #[inline(always)]
    pub(super) fn number(&mut self, number: u64) {
        push_number(&mut self.0, number);
    }

    #[inline]
    pub(super) fn text(&mut self, text: &str) {
        self.number(text.len() as u64);
        self.0.extend_from_slice(text.as_bytes());
    }

    /// Writes one number of each item: the least of them, and then the distances from it, seven bits of all at a time.
    /// Unlike numbers of varying length, these are written and read without a branch.
    #[inline]
    pub(super) fn column<T>(&mut self, items: &[T], number: impl Fn(&T) -> u64) {
        let widen = |(least, greatest): (u64, u64), it: u64| (least.min(it), greatest.max(it));
        let (least, greatest) = items.iter().map(&number).fold((u64::MAX, 0), widen);
        let bits = greatest.saturating_sub(least).bit_width();
        let width = bits.div_ceil(COLUMN_BITS).max(1);
        self.number(least);
        self.number(width.into());
        for digit in 0..width {
            let distances = items
                .iter()
                .map(|it| (number(it) - least) >> (COLUMN_BITS * digit));
            self.0.extend(distances.map(|it| it as u8 & 0x7f));
        }
    }

    pub(super) fn list<T: Pack>(&mut self, items: &[T]) {
        self.number(items.len() as u64);
        items.iter().for_each(|item| item.pack(self));
    }
}

impl<'a> Unpacker<'a> {
    #[inline(always)]
    pub(super) fn number(&mut self) -> Option<u64> {
        let mut rest = &self.text.as_bytes()[self.read..];
        let number = take_number(&mut rest);
        self.read = self.text.len() - rest.len();
        number
    }

    /// Reads a number of items or bytes. Each takes at least a byte, so damage cannot cause a huge allocation.
    #[inline]
    pub(super) fn len(&mut self) -> Option<usize> {
        let len = usize::try_from(self.number()?).ok()?;
        (len <= self.text.len() - self.read).then_some(len)
    }

    #[inline]
    pub(super) fn text(&mut self) -> Option<&'a str> {
        let len = self.len()?;
        self.read += len;
        self.text.get(self.read - len..self.read)
    }

    /// Reads a [column](Packer::column) into a field of each item.
    #[inline]
    pub(super) fn column<T>(
        &mut self,
        items: &mut [T],
        field: impl Fn(&mut T) -> &mut u64,
    ) -> Option<()> {
        let least = self.number()?;
        let width = self.number().filter(|it| (1..=10).contains(it))? as u32;
        for digit in 0..width {
            let digits = self.text.as_bytes().get(self.read..)?.get(..items.len())?;
            self.read += items.len();
            for (item, &byte) in items.iter_mut().zip(digits) {
                let field = field(item);
                let lower = if digit == 0 { least } else { *field };
                *field = lower.wrapping_add(u64::from(byte) << (COLUMN_BITS * digit));
            }
        }
        Some(())
    }

    pub(super) fn list<T: Pack>(&mut self) -> Option<Vec<T>> {
        (0..self.len()?).map(|_| T::unpack(self)).collect()
    }
}

impl Pack for Writer {
    fn pack(&self, out: &mut Packer) {
        out.text(&self.node);
        let generation = u128::from_le_bytes(self.generation.0);
        out.number(generation as u64);
        out.number((generation >> 64) as u64);
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        let node = input.text().filter(|node| !node.contains('/'))?;
        let low = u128::from(input.number()?);
        let high = u128::from(input.number()?);
        Some(Self {
            node: node.into(),
            generation: Generation((high << 64 | low).to_le_bytes()),
        })
    }
}

impl Pack for Option<u64> {
    fn pack(&self, out: &mut Packer) {
        out.number(self.is_some().into());
        self.iter().for_each(|&number| out.number(number));
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        match input.number()? {
            0 => Some(None),
            1 => input.number().map(Some),
            _ => None,
        }
    }
}

/// No prefix lies between zero and [`START`], so these numbers are left out.
impl Pack for Prefix {
    fn pack(&self, out: &mut Packer) {
        out.number(self.0.saturating_sub(START - 1));
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        match input.number()? {
            0 => Some(Self::NONE),
            number => number.checked_add(START - 1).map(Self),
        }
    }
}

impl Pack for Cover {
    fn pack(&self, out: &mut Packer) {
        self.since.pack(out);
        self.until.pack(out);
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        let since = Prefix::unpack(input)?;
        Some(Self::new(since, Prefix::unpack(input)?))
    }
}

/// A key leaves out the beginning that it shares with the previous one. That is at most this long, so that a short message
/// cannot stand for a huge one.
const MAX_SHARED: usize = 255;

impl<T: Pack> Pack for Ranges<T> {
    fn pack(&self, out: &mut Packer) {
        self.first.pack(out);
        out.number(self.rest.len() as u64);
        let mut previous = "";
        for ((key, direction), value) in &self.rest {
            let shared = shared_len(previous.as_bytes(), key.as_bytes());
            let shared = key.floor_char_boundary(shared.min(MAX_SHARED));
            out.number((shared as u64) << 1 | *direction as u64);
            out.text(&key[shared..]);
            value.pack(out);
            previous = key;
        }
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        let first = T::unpack(input)?;
        let mut rest = Vec::new();
        let mut key = String::new();
        for _ in 0..input.len()? {
            let head = input.number()?;
            let shared = usize::try_from(head >> 1).ok()?;
            if shared > MAX_SHARED || !key.is_char_boundary(shared) {
                return None;
            }
            key.truncate(shared);
            key.push_str(input.text()?);
            rest.push(((key.as_str().into(), direction_of(head)), T::unpack(input)?));
        }
        Some(Self { first, rest })
    }
}
