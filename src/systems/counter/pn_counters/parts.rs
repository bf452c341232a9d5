//! Cuts a reply into parts that fit a message.

use std::iter;
use std::ops::Range;

use super::group::{Entry, Group, Writer};
use super::ranges::{Name, Ranges};
use super::wire::FRAME;
use super::{CounterDelta, CounterSummary, PnCounters};

/// The place at which the last [reply in parts](PnCounters::changes_in_parts) to a peer has ended.
///
/// Keep one for each peer, for as long as the process runs. It only decides which parts come first, so a restart may lose it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ReplyCursor {
    /// The last entry that was taken, unless it was the greatest of its reply.
    last: Option<(Writer, Name)>,
    /// The number of entries that are left of this *lap*, which is one pass over all entries of a reply.
    left: usize,
    laps: u32,
}

impl PnCounters {
    /// Returns the reply of [`Self::changes_since`] in parts of at most `max_bytes` in a binary format.
    ///
    /// ```
    /// use concord_counter::{Generation, PnCounters, ReplyCursor};
    ///
    /// let mut a = PnCounters::new("a", Generation([1; 16]));
    /// let mut b = PnCounters::new("b", Generation([2; 16]));
    /// for page in 0..1_000 {
    ///     a.increment(&format!("views/{page}"), 1)?;
    /// }
    /// let mut cursor = ReplyCursor::default();
    /// while b.len() < a.len() {
    ///     // Each reply is limited to three datagrams, and the second of them is lost.
    ///     for part in a.changes_in_parts(&b.summary(), 1_400, &mut cursor).take(3).step_by(2) {
    ///         b.merge(&part);
    ///     }
    /// }
    /// assert_eq!(b.snapshot(), a.snapshot());
    /// # Ok::<(), concord_counter::OverflowError>(())
    /// ```
    ///
    /// Each part says which keys it covers, so parts may be lost, repeated and reordered, and the next reply has the
    /// missing ones.
    ///
    /// To limit a reply, take only its first parts. The next reply goes on at `cursor`, which moves past each part that you
    /// take, and wraps around. So entries that change in every round, or that you filter out, cannot hold up the others.
    ///
    /// The size holds for bincode, postcard, CBOR and MessagePack. Leave room for your own envelope. In JSON, each entry
    /// takes about 70 bytes more. An entry that exceeds the size alone, such as one with a longer key, is a part of its own.
    ///
    /// Each call takes the time of the whole reply, however few parts you take. A backlog of n parts therefore costs
    /// O(n²) at one part for each reply, so take as many as the link carries.
    pub fn changes_in_parts<'a>(
        &self,
        summary: &CounterSummary,
        max_bytes: usize,
        cursor: &'a mut ReplyCursor,
    ) -> impl Iterator<Item = CounterDelta> + use<'a> {
        let reply = self.changes_since(summary);
        let len = reply.len();
        let first = reply.fitting(0..len, max_bytes);
        // A reply of one part has no order to choose, and leaves the cursor alone.
        let start = (first.len() < len).then(|| cursor.start(&reply));
        let whole = (start.is_none() && len > 0).then_some(first);
        let mut unsent = start.map(|start| [start..len, 0..start]);
        whole.into_iter().chain(iter::from_fn(move || {
            let unsent = unsent.as_mut()?.iter_mut().find(|it| it.start < it.end)?;
            let part = reply.fitting(unsent.clone(), max_bytes);
            unsent.start += part.len();
            cursor.pass(&part, unsent.start == len);
            Some(part)
        }))
    }
}

impl ReplyCursor {
    /// Returns the position of the entry with which `reply` begins.
    fn start(&mut self, reply: &CounterDelta) -> usize {
        if self.left > 0 {
            let last = self.last.as_ref();
            let last = last.map(|(writer, (key, direction))| (writer, (key.as_str(), *direction)));
            return reply
                .iter()
                .take_while(|it| Some(it.place()) <= last)
                .count();
        }
        // Each lap begins elsewhere, or a link that always loses the same parts, such as the last, would always lose the
        // same keys. The multiples of the golden ratio spread the beginnings evenly.
        let fraction = self.laps.wrapping_mul(0x9e37_79b9);
        self.laps = self.laps.wrapping_add(1);
        self.left = reply.len();
        ((u128::from(fraction) * reply.len() as u128) >> u32::BITS) as usize
    }

    fn pass(&mut self, part: &CounterDelta, is_greatest: bool) {
        self.left = self.left.saturating_sub(part.len());
        // After the greatest entry, new keys that ascend must not keep the cursor from wrapping around.
        let last = part.iter().last().filter(|_| !is_greatest);
        self.last = last.map(|entry| {
            let (writer, (key, direction)) = entry.place();
            (writer.clone(), (key.into(), direction))
        });
    }
}

impl CounterDelta {
    /// Returns a beginning of the entries at `positions` that takes nearly `max_bytes`, or else its first entry.
    fn fitting(&self, positions: Range<usize>, max_bytes: usize) -> Self {
        let size = |part: &Self| FRAME + part.packed().len();
        // The numbers of an entry take at least three bytes, so no more entries than these can fit.
        let mut bytes = 0;
        let entries = self.runs(positions.clone()).flat_map(|(_, run)| run);
        let candidates = entries.take_while(|entry| {
            bytes += entry.key().len() + 3;
            bytes <= max_bytes
        });
        let mut len = candidates.count().max(1).min(positions.len());
        loop {
            let runs = self.runs(positions.start..positions.start + len);
            let part = Self(runs.map(|(group, run)| group.select(run.iter())).collect());
            let bytes = size(&part);
            if bytes <= max_bytes {
                return part;
            }
            if len <= 1 {
                // A range can have more boundaries than a message holds, and an entry is valid without it.
                let mut bare = part.clone();
                bare.0
                    .iter_mut()
                    .for_each(|it| it.covers = Ranges::default());
                return if size(&bare) <= max_bytes { bare } else { part };
            }
            len = (len as u128 * max_bytes as u128 / bytes as u128).max(1) as usize;
        }
    }

    /// Returns the groups that have the entries at `positions`, each with those of its own.
    fn runs(&self, positions: Range<usize>) -> impl Iterator<Item = (&Group, &[Entry])> {
        let runs = self.0.iter().scan(0, move |offset, group| {
            let start = positions.start.saturating_sub(*offset);
            let end = positions.end.checked_sub(*offset)?.min(group.entries.len());
            *offset += group.entries.len();
            Some((group, &group.entries[start.min(end)..end]))
        });
        runs.filter(|(_, run)| !run.is_empty())
    }
}
