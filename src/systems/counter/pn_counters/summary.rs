//! Sends a peer only what it lacks.

use super::clock::{Cover, Prefix, START};
use super::group::Writer;
use super::packed::{Pack as _, pack};
use super::ranges::Ranges;
use super::sub_counter::SubCounter;
use super::wire::FRAME;
use super::{CounterDelta, KnownWriter, PnCounters, WriterId};

/// The size up to which a summary describes ranges of keys. Any network carries such a datagram whole.
const MAX_BYTES: usize = 1_200;

/// The room for ranges in a summary with so many writers that none would be left.
const MIN_RANGE_BYTES: usize = 200;

/// A short description of the counts that a [`PnCounters`] has, from which a peer computes those that it lacks.
///
/// ```
/// use concord_counter::{Generation, PnCounters};
///
/// let mut a = PnCounters::new("a", Generation([1; 16]));
/// let mut b = PnCounters::new("b", Generation([2; 16]));
/// a.increment("likes", 3)?;
/// b.merge(&a.take_changes());
/// a.increment("views", 1)?;
/// let _lost = a.take_changes();
///
/// let summary = b.summary(); // `b` sends this to `a`,
/// let delta = a.changes_since(&summary); // and `a` replies.
/// assert_eq!(delta.len(), 1);
/// b.merge(&delta);
/// assert_eq!(b.snapshot(), a.snapshot());
/// # Ok::<(), concord_counter::OverflowError>(())
/// ```
///
/// Let each replica send its summary to its peers now and then. Neither side remembers the exchange, so summaries and
/// replies may be lost, late, repeated or filtered, and a replica may [restart](crate::SavedCounters) from an old file.
/// The next exchange makes up for it. It does not make up for a damaged message, so use a link with checksums.
///
/// # Size
///
/// In a binary format, a summary takes the node's name and 30 to 45 bytes for each writer, however many keys there are.
/// After a loss, it also describes ranges of keys, but only while it stays within 1,200 bytes, or grows by at most 200.
///
/// # Replies
///
/// A reply has exactly the sub-counters that the replica lacked, with these exceptions:
///
/// - After a lost or filtered delta of [`PnCounters::take_changes`], the reply has all of that writer's changes since the
///   gap. After a restart with a gap, it has all of its sub-counters.
/// - After more lost parts than the summary can describe, which is about 50, the reply repeats the later parts.
/// - If the writer is a node or release 0.1.4, or its amounts add up to nearly 2^64, the reply can have all of its
///   sub-counters.
///
/// In each case, a 64-bit digest leaves out each writer about which the two replicas agree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct CounterSummary(pub(super) Vec<Progress>);

/// A replica's knowledge of one writer's changes. A summary lists the writers in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Progress {
    pub(super) writer: Writer,
    pub(super) prefixes: Ranges<Prefix>,
    /// The digest of the sub-counters beyond the prefixes, if a count is missing.
    pub(super) digest: Option<u64>,
}

impl PnCounters {
    /// Describes this replica's counts, for a peer to answer with [`Self::changes_since`] or [`Self::changes_in_parts`].
    ///
    /// O(w) for w writers, plus the sub-counters that have changed since a missing count.
    pub fn summary(&self) -> CounterSummary {
        let mut summary = CounterSummary(Vec::with_capacity(self.writers.len()));
        let mut incomplete = Vec::new();
        for id in self.writer_ids() {
            let KnownWriter { writer, clock, .. } = &self.writers[id as usize];
            if !clock.has_started() {
                continue;
            }
            let complete = clock.complete_prefix();
            if complete.is_none() {
                incomplete.push((summary.0.len(), id));
            }
            summary.0.push(Progress {
                writer: writer.clone(),
                prefixes: Ranges::constant(complete.unwrap_or(Prefix::NONE)),
                // Until it is known, the longest digest holds its place.
                digest: complete.is_none().then_some(u64::MAX),
            });
        }
        if !incomplete.is_empty() {
            self.describe_gaps(&mut summary, incomplete);
        }
        summary
    }

    /// Fills in the prefixes and digests of some writers, each with its position in the summary.
    fn describe_gaps(&self, summary: &mut CounterSummary, mut writers: Vec<(usize, WriterId)>) {
        let partial = |id: WriterId| &self.writers[id as usize].clock.partial;
        let used = FRAME + summary.packed().len();
        let mut room = MAX_BYTES.saturating_sub(used).max(MIN_RANGE_BYTES);
        // The writers share the room equally, and those with few ranges leave their rest to the others.
        writers.sort_by_key(|&(_, id)| partial(id).rest.len());
        for (&(position, id), sharers) in writers.iter().zip((1..=writers.len()).rev()) {
            let (prefixes, bytes) = abridge(partial(id), room / sharers);
            room = room.saturating_sub(bytes);
            let progress = &mut summary.0[position];
            progress.digest = Some(self.digest(&self.beyond(id, &prefixes)));
            progress.prefixes = prefixes;
        }
    }

    /// Returns the sub-counters that the replica with this [summary](CounterSummary) lacks.
    ///
    /// That replica reads the same after it merges them as after a [snapshot](Self::snapshot). This call does not affect
    /// [`Self::take_changes`].
    ///
    /// O(w log w + k log k) for w writers, and k sub-counters that have changed since the oldest count that the replica
    /// lacks. Finding them also takes one comparison for every 2,048 keys.
    pub fn changes_since(&self, summary: &CounterSummary) -> CounterDelta {
        let unknown = Ranges::default();
        let mut groups = Vec::new();
        // Both lists of writers are sorted.
        let mut described = summary.0.iter().peekable();
        for id in self.writer_ids() {
            let KnownWriter { writer, clock, .. } = &self.writers[id as usize];
            while described.next_if(|it| it.writer < *writer).is_some() {}
            let progress = described.next_if(|it| it.writer == *writer);
            let prefixes = progress.map_or(&unknown, |it| &it.prefixes);
            if !prefixes.values().any(|it| it.may_lack(clock.latest)) {
                continue;
            }
            let mut lacking = self.beyond(id, prefixes);
            let digest = progress.and_then(|it| it.digest);
            if lacking.is_empty() || digest.is_some_and(|it| it == self.digest(&lacking)) {
                continue;
            }
            self.counters.sort(&mut lacking, |it| it.slot);
            let mut group = self.group(id, lacking.into_iter());
            group.covers = prefixes.zip(&clock.prefixes(), Cover::new);
            groups.push(group);
        }
        CounterDelta(groups)
    }

    /// Returns the sub-counters of a writer that a replica with these prefixes may lack, in no particular order.
    fn beyond(&self, writer: WriterId, prefixes: &Ranges<Prefix>) -> Vec<SubCounter> {
        let least = prefixes.values().fold(prefixes.first, Prefix::min);
        let greatest = prefixes.values().fold(prefixes.first, Prefix::max);
        let is_beyond = |it: &SubCounter| {
            let priority = it.version.priority;
            // Only a priority between the two needs a search for its key's range.
            let prefix = || prefixes.at((self.counters.key(it.slot.key()), it.slot.direction()));
            least.may_lack(priority) && (greatest.may_lack(priority) || prefix().may_lack(priority))
        };
        let maxima = &self.writers[writer as usize].maxima;
        let mut found = Vec::new();
        for block in maxima.blocks(|priority| least.may_lack(priority)) {
            found.extend(self.sub_counters(writer, block).filter(is_beyond));
        }
        found
    }

    fn digest(&self, sub_counters: &[SubCounter]) -> u64 {
        let digests = sub_counters.iter().map(|it| it.digest(&self.counters));
        digests.fold(0, u64::wrapping_add)
    }
}

/// Returns as many of the first ranges as fit `max_bytes`, and their size. The others become one range with their least
/// prefix, so a reply may repeat entries, but omits none.
fn abridge(prefixes: &Ranges<Prefix>, max_bytes: usize) -> (Ranges<Prefix>, usize) {
    // A range takes at least three bytes.
    let mut kept = prefixes.rest.len().min(max_bytes / 3);
    loop {
        let least = prefixes.values().skip(kept).min().expect("a range is left");
        let mut abridged = Ranges::constant(if kept == 0 { least } else { prefixes.first });
        for (range, (start, prefix)) in (1..=kept).zip(&prefixes.rest) {
            abridged.push(start, if range == kept { least } else { *prefix });
        }
        let bytes = pack(max_bytes, |out| abridged.pack(out)).len();
        if bytes <= max_bytes || kept == 0 {
            return (abridged, bytes);
        }
        kept = kept * max_bytes / bytes;
    }
}

impl Progress {
    /// Checks an item that was read.
    pub(super) fn validate(&self) -> Result<(), String> {
        let writer = &self.writer;
        if self.prefixes.is_default() && self.digest.is_none() {
            return Err(format!(
                "the writer {writer:?} has neither a prefix nor a digest"
            ));
        }
        if let Some(Prefix(prefix)) = self.prefixes.values().find(|it| !it.is_valid()) {
            return Err(format!(
                "the prefix {prefix} of {writer:?} is not from {START} to 2^64-2"
            ));
        }
        if !self.prefixes.is_valid() {
            return Err(format!(
                "the ranges of {writer:?} must be distinct and ascending"
            ));
        }
        Ok(())
    }
}
