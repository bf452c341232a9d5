//! Sends a peer only what it lacks.

use concord_base::wide::Wide;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use super::clock::START;
use super::delta::Writer;
use super::{CounterDelta, KnownWriter, PnCounters, WriterId};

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
/// The next exchange makes up for it.
///
/// A summary has one item for each writer, however many keys there are. A reply has exactly the sub-counters that the
/// replica lacked, with two exceptions:
///
/// - If the replica has merged a writer's later counts without some earlier ones, as after a lost or filtered delta, the
///   reply has all of that writer's changes since the gap. After a restart with such a gap, it has all of its sub-counters.
/// - If the writer is a node or release 0.1.4, or its amounts add up to nearly 2^64, the reply can have all of its
///   sub-counters.
///
/// In both cases, a 64-bit digest leaves out each writer about which the two replicas agree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
#[serde(transparent)]
pub struct CounterSummary(Vec<Progress>);

/// A replica's knowledge of one writer's changes. A summary lists the writers in ascending order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Progress {
    writer: Writer,
    /// The replica has every count up to this priority.
    prefix: Option<Wide>,
    /// The digest of all sub-counters, if some lie beyond the prefix.
    digest: Option<Wide>,
}

impl PnCounters {
    /// Describes this replica's counts, for a peer to answer with [`Self::changes_since`].
    ///
    /// O(w log w) for w writers, plus the sub-counters of the writers that need a [digest](CounterSummary).
    pub fn summary(&self) -> CounterSummary {
        let mut summary = Vec::with_capacity(self.writers.len());
        for id in self.writer_ids() {
            let KnownWriter { writer, clock, .. } = &self.writers[id as usize];
            if clock.has_started() {
                summary.push(Progress {
                    writer: writer.clone(),
                    prefix: clock.prefix().map(Wide),
                    digest: clock.current_prefix().is_none().then(|| self.digest(id)),
                });
            }
        }
        summary.sort_by(|a, b| a.writer.cmp(&b.writer));
        CounterSummary(summary)
    }

    /// Returns the sub-counters that the replica with this [summary](CounterSummary) lacks.
    ///
    /// That replica reads the same after it merges them as after a [snapshot](Self::snapshot). This call does not affect
    /// [`Self::take_changes`]. It takes O(w log w) for w writers, scans the sub-counters of each writer that is ahead or
    /// has a digest, and sorts those that it returns.
    pub fn changes_since(&self, summary: &CounterSummary) -> CounterDelta {
        let mut lacking = Vec::new();
        for (id, KnownWriter { writer, clock, .. }) in (0..).zip(&self.writers) {
            let progress = summary.get(writer);
            let prefix = progress.and_then(|progress| progress.prefix);
            let digest = progress.and_then(|progress| progress.digest);
            let is_later = |priority| prefix.is_none_or(|prefix| priority > prefix.0);
            if clock.has_started()
                && is_later(clock.latest)
                && digest.is_none_or(|digest| digest != self.digest(id))
            {
                let later = self
                    .sub_counters(id)
                    .filter(|(_, it)| is_later(it.version.priority));
                lacking.extend(later.map(|(id, _)| id));
            }
        }
        self.delta(&mut lacking)
    }

    fn digest(&self, writer: WriterId) -> Wide {
        let digests = self
            .sub_counters(writer)
            .map(|(_, it)| it.digest(&self.counters));
        Wide(digests.fold(0, u128::wrapping_add) as u64)
    }
}

impl CounterSummary {
    fn get(&self, writer: &Writer) -> Option<&Progress> {
        let position = self.0.binary_search_by(|it| it.writer.cmp(writer)).ok()?;
        Some(&self.0[position])
    }
}

impl<'de> Deserialize<'de> for CounterSummary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let summary = Vec::<Progress>::deserialize(deserializer)?;
        validate(&summary).map_err(D::Error::custom)?;
        Ok(Self(summary))
    }
}

fn validate(summary: &[Progress]) -> Result<(), String> {
    if !summary.is_sorted_by(|a, b| a.writer < b.writer) {
        return Err("the writers of a summary must be distinct and ascending".into());
    }
    for Progress {
        writer,
        prefix,
        digest,
    } in summary
    {
        match prefix {
            None if digest.is_none() => {
                return Err(format!(
                    "the writer {writer:?} has neither a prefix nor a digest"
                ));
            }
            Some(Wide(prefix)) if !(START..u64::MAX).contains(prefix) => {
                return Err(format!(
                    "the prefix {prefix} of {writer:?} is not from {START} to 2^64-2"
                ));
            }
            _ => {}
        }
    }
    Ok(())
}
