//! A `PnCounters` beside its reference, which is a map from each sub-counter to its total.

use std::collections::{BTreeMap, BTreeSet};

use concord_counter::{CounterDelta, CounterEntry, Direction, Generation, PnCounters, ReplyCursor};
use concord_model_harness::lockstep::{Comparison, compare};
use concord_model_harness::violation::braced;

/// The node, the generation, the key and the direction of a sub-counter. A delta is sorted by these.
pub(super) type Place<'a> = (&'a str, Generation, &'a str, Direction);
pub(super) type Totals<'a> = BTreeMap<Place<'a>, u64>;

/// A delta with the totals that it should have.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Message {
    pub(super) delta: CounterDelta,
    pub(super) totals: Totals<'static>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Replica {
    pub(super) counters: PnCounters,
    /// The node's name as deltas spell it.
    pub(super) name: &'static str,
    pub(super) generation: Generation,
    pub(super) totals: Totals<'static>,
    /// The totals that have changed since the last delta.
    changes: Totals<'static>,
}

pub(super) fn place_of(entry: CounterEntry<'_>) -> Place<'_> {
    (
        entry.node(),
        entry.generation(),
        entry.key(),
        entry.direction(),
    )
}

/// Requires that a delta has exactly these totals, in their order.
pub(super) fn check_delta(subject: &str, delta: &CounterDelta, totals: &Totals<'_>) -> Comparison {
    let entries = Vec::from_iter(delta.iter().map(|entry| (place_of(entry), entry.total())));
    compare!(
        subject,
        entries,
        Vec::from_iter(totals.iter().map(|(place, total)| (*place, *total)))
    );
    compare!(
        format!("the length of {subject}"),
        (delta.len(), delta.is_empty()),
        (totals.len(), totals.is_empty())
    );
    Ok(())
}

/// Returns a text such as `{x: +2 of a}`.
pub(super) fn totals_text(totals: &Totals<'_>) -> String {
    const MOST: usize = 6;
    let texts = totals
        .iter()
        .take(MOST)
        .map(|((node, _, key, direction), total)| {
            format!(
                "{key}: {}{total} of {node}",
                ['+', '-'][*direction as usize]
            )
        });
    let rest = totals.len().saturating_sub(MOST);
    braced(texts.chain((rest > 0).then(|| format!("and {rest} more"))))
}

fn clamped([increments, decrements]: [u128; 2]) -> u64 {
    increments
        .saturating_sub(decrements)
        .try_into()
        .unwrap_or(u64::MAX)
}

impl Replica {
    pub(super) fn new(name: &'static str, generation: u8) -> Self {
        let generation = Generation([generation; 16]);
        Self {
            counters: PnCounters::new(name, generation),
            name,
            generation,
            totals: Totals::new(),
            changes: Totals::new(),
        }
    }

    /// Returns the replica that `counters` should be, which has restarted from this one under a new generation.
    pub(super) fn restarted(&self, counters: PnCounters, generation: Generation) -> Self {
        Self {
            counters,
            generation,
            ..self.clone()
        }
    }

    pub(super) fn own(&self, key: &'static str, direction: Direction) -> Place<'static> {
        (self.name, self.generation, key, direction)
    }

    pub(super) fn total(&self, place: Place<'_>) -> u64 {
        self.totals.get(&place).copied().unwrap_or(0)
    }

    /// Returns the sums of a key's increments and decrements in the reference.
    pub(super) fn sums(&self, key: &str) -> [u128; 2] {
        let mut sums = [0; 2];
        for ((.., direction), total) in self.totals.iter().filter(|(place, _)| place.2 == key) {
            sums[*direction as usize] += u128::from(*total);
        }
        sums
    }

    fn raise(&mut self, place: Place<'static>, total: u64) {
        if total > self.total(place) {
            self.totals.insert(place, total);
            self.changes.insert(place, total);
        }
    }

    /// Increments a key without a comparison, which keeps large setups quick.
    pub(super) fn add(&mut self, key: &'static str, amount: u64) {
        _ = self.counters.increment(key, amount);
        let own = self.own(key, Direction::Incr);
        self.raise(own, self.total(own) + amount);
    }

    /// Counts by key, and requires the same of a handle from `other`, which may keep the key in another place.
    pub(super) fn count(
        &mut self,
        key: &'static str,
        direction: Direction,
        amount: u64,
        other: &PnCounters,
    ) -> Comparison {
        let mut handle = other.handle(key);
        let mut twin = self.counters.clone();
        let (by_key, by_handle) = match direction {
            Direction::Incr => (
                self.counters.increment(key, amount),
                handle.increment(&mut twin, amount),
            ),
            Direction::Decr => (
                self.counters.decrement(key, amount),
                handle.decrement(&mut twin, amount),
            ),
        };

        let sum = self.sums(key)[direction as usize] + u128::from(amount);
        let fits = amount == 0 || sum <= u64::MAX.into();
        if fits {
            let own = self.own(key, direction);
            self.raise(own, self.total(own) + amount);
        }
        compare!(
            format!(
                "the result of a count of {key} by {amount} at {}",
                self.name
            ),
            by_key.ok(),
            fits.then(|| clamped(self.sums(key)))
        );
        compare!(
            "the result and the counters after the same count through a handle",
            (by_handle, twin.sum(key, direction), &twin),
            (by_key, self.counters.sum(key, direction), &self.counters)
        );
        Ok(())
    }

    pub(super) fn take_changes(&mut self) -> Result<Message, String> {
        let delta = self.counters.take_changes();
        let totals = std::mem::take(&mut self.changes);
        check_delta("the changes", &delta, &totals)?;
        Ok(Message { delta, totals })
    }

    /// Pairs a part of this replica's reply with its totals.
    pub(super) fn message(&self, delta: CounterDelta) -> Message {
        let places = BTreeSet::from_iter(delta.iter().map(place_of));
        let mut totals = self.totals.clone();
        totals.retain(|place, _| places.contains(place));
        Message { delta, totals }
    }

    pub(super) fn merge(&mut self, message: &Message) {
        self.counters.merge(&message.delta);
        for (place, total) in &message.totals {
            self.raise(*place, *total);
        }
    }

    pub(super) fn reply_of(&self, peer: &Self) -> CounterDelta {
        peer.counters.changes_since(&self.counters.summary())
    }

    pub(super) fn parts_of(&self, peer: &Self, max_bytes: usize) -> Vec<CounterDelta> {
        let mut cursor = ReplyCursor::default();
        let summary = self.counters.summary();
        Vec::from_iter(
            peer.counters
                .changes_in_parts(&summary, max_bytes, &mut cursor),
        )
    }

    pub(super) fn pull(&mut self, peer: &Self) {
        self.merge(&Message {
            delta: self.reply_of(peer),
            totals: peer.totals.clone(),
        });
    }

    /// Returns the totals of `peer` that exceed this replica's.
    pub(super) fn lacks(&self, peer: &Self) -> Totals<'static> {
        let mut lacking = peer.totals.clone();
        lacking.retain(|place, total| *total > self.total(*place));
        lacking
    }

    pub(super) fn check_reads(&self) -> Comparison {
        let Self { counters, name, .. } = self;
        let mut all: BTreeMap<&str, [u128; 2]> = BTreeMap::new();
        for ((_, _, key, direction), total) in &self.totals {
            all.entry(key).or_default()[*direction as usize] += u128::from(*total);
        }
        for (key, &sums) in all.iter().chain([(&"uncounted", &[0; 2])]) {
            compare!(
                format!("the increments and the decrements of {key} at {name}"),
                [Direction::Incr, Direction::Decr].map(|it| counters.sum(key, it)),
                sums
            );
            compare!(
                format!("the value and the difference of {key} at {name}"),
                (counters.value(key), counters.difference(key)),
                (clamped(sums), sums[0].cast_signed() - sums[1].cast_signed())
            );
        }
        compare!(
            format!("the number of keys of {name}"),
            (counters.len(), counters.is_empty()),
            (all.len(), all.is_empty())
        );
        compare!(
            format!("the keys and the values of {name}"),
            Vec::from_iter(counters.iter()),
            Vec::from_iter(all.iter().map(|(key, sums)| (*key, clamped(*sums))))
        );
        // A snapshot also caches the order of the sub-counters, which later merges must keep up to date.
        check_delta("the snapshot", &counters.snapshot(), &self.totals)
    }

    /// A reply must have all totals that this replica lacks, and none of a writer about which the two agree.
    pub(super) fn check_reply(&self, peer: &Self) -> Comparison {
        let subject = |which| format!("{which} if {} pulled from {} now", self.name, peer.name);
        let mut lacking: Totals<'_> = self.lacks(peer);
        let differing = lacking.keys().copied().chain(peer.lacks(self).into_keys());
        let differing =
            BTreeSet::from_iter(differing.map(|(node, generation, ..)| (node, generation)));

        let reply = self.reply_of(peer);
        let mut needless = Totals::new();
        for entry in &reply {
            let place = place_of(entry);
            compare!(
                subject("a total that would arrive"),
                entry.total(),
                peer.total(place)
            );
            lacking.remove(&place);
            if !differing.contains(&(entry.node(), entry.generation())) {
                needless.insert(place, entry.total());
            }
        }
        compare!(
            subject("the totals that would stay missing"),
            &lacking,
            &Totals::new(),
            |it| totals_text(it)
        );
        compare!(
            subject("the totals of an equal writer that would arrive"),
            &needless,
            &Totals::new(),
            |it| totals_text(it)
        );
        Ok(())
    }

    /// Replies that are limited to one part must bring all totals too, even if the receiver filters them all out. The
    /// cursor of `changes_in_parts` moves past each part and wraps around, so no entry comes twice before all have come.
    pub(super) fn check_limited_replies(
        &self,
        peer: &Self,
        max_bytes: usize,
        merges: bool,
    ) -> Comparison {
        let mut lacking = self.lacks(peer);
        if lacking.is_empty() {
            return Ok(());
        }
        let mut counters = self.counters.clone();
        let mut cursor = ReplyCursor::default();
        let mut unsent = peer.totals.clone();
        while !lacking.is_empty() {
            let summary = counters.summary();
            let mut parts = peer
                .counters
                .changes_in_parts(&summary, max_bytes, &mut cursor);
            let part = parts.next().unwrap_or_default();
            let arrived = BTreeSet::from_iter(part.iter().map(place_of));
            lacking.retain(|place, _| !arrived.contains(place));
            let new = unsent.extract_if(.., |place, _| arrived.contains(place));
            if part.is_empty() || new.count() < part.len() {
                break;
            }
            if merges {
                counters.merge(&part);
            }
        }
        compare!(
            format!(
                "the totals still missing when the parts end or repeat, if {} pulled from {} one part at a time",
                self.name, peer.name
            ),
            &lacking,
            &Totals::new(),
            |it| totals_text(it)
        );
        Ok(())
    }
}
