//! The lookup of the range that owns a key.

use bytes::Bytes;

use super::Index;

/// An index of half-open ranges, in which the shared engine looks keys up.
#[derive(Clone, Debug)]
pub struct RangeIndex {
    starts: Index,
    /// A bit set of the ranges that end before the next one begins. Only for these must a lookup check the end.
    gaps: Vec<u64>,
}

impl RangeIndex {
    /// Indexes ranges that are sorted by start, in time linear in the total length of the keys.
    pub fn new<'a>(
        ranges: impl ExactSizeIterator<Item = (&'a Bytes, &'a Option<Bytes>)> + Clone,
    ) -> Self {
        let starts = ranges.clone().map(|(start, _)| &start[..]);
        let mut next_starts = starts.clone().skip(1);
        let mut gaps = vec![0; ranges.len().div_ceil(64)];
        for (at, (_, end)) in ranges.enumerate() {
            let has_gap = match (end, next_starts.next()) {
                (None, _) => false,
                (Some(end), Some(next)) => end < next,
                (Some(_), None) => true,
            };
            gaps[at / 64] |= u64::from(has_gap) << (at % 64);
        }
        Self {
            starts: Index::new(starts),
            gaps,
        }
    }

    /// Returns the position of the range that owns `key`, like [`owner`](crate::engine::table::owner). `end_of`
    /// returns the end of the range at a position.
    #[inline]
    pub fn owner<'a>(
        &self,
        key: &[u8],
        end_of: impl FnOnce(usize) -> &'a Option<Bytes>,
    ) -> Option<usize> {
        let at = self.starts.predecessor(key)?;
        if self.gaps[at / 64] >> (at % 64) & 1 == 0 {
            return Some(at);
        }
        let end = end_of(at).as_ref();
        end.is_none_or(|end| end > key).then_some(at)
    }
}
