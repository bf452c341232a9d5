//! The calls that are tried on copies of a replica, because their results need no place in the search's state.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use concord_counter::transfer::Entries;
use concord_counter::{CounterDelta, Direction, Generation, PnCounters, SavedCounters};
use concord_model_harness::lockstep::{Comparison, compare};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::replica::{Replica, check_delta, place_of};

/// A generation that no replica has used.
const UNUSED: Generation = Generation([0xfe; 16]);
/// The size that a summary of at most [`FEW_WRITERS`] writers never exceeds.
const SUMMARY_BYTES: usize = 1_200;
const FEW_WRITERS: usize = 10;

/// Saves a value in the text form and in the packed form of binary formats, and loads each.
fn reloaded<T: DeserializeOwned>(value: &impl Serialize) -> Result<[T; 2], String> {
    let packed = bincode::serialize(value).expect("every value has a packed form");
    Ok([
        serde_json::from_value(json!(value)).map_err(|error| error.to_string())?,
        bincode::deserialize(&packed).map_err(|error| error.to_string())?,
    ])
}

fn packed_bytes(message: &impl Serialize) -> usize {
    bincode::serialized_size(message).expect("every value has a packed form") as usize
}

/// Requires that a message survives each format, and that it is refused if it is invalid.
fn check_forms<T>(subject: &str, message: &T) -> Comparison
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
{
    let text = json!(message);
    // These replace a part of the text form by an impossible value, or by a copy of its neighbor.
    let flaws = [
        ("/0/writer", Some(&json!("a/b/0"))),
        ("/0/entries", Some(&json!([]))),
        ("/0/prefix", Some(&json!(1))),
        ("/0/covers/first/until", Some(&json!(1))),
        ("/0/entries/1", text.pointer("/0/entries/0")),
        ("/0/ranges/1", text.pointer("/0/ranges/0")),
        ("/1", text.pointer("/0")),
    ];
    for (pointer, replacement) in flaws {
        let mut flawed = text.clone();
        if let Some((part, replacement)) = flawed.pointer_mut(pointer).zip(replacement) {
            part.clone_from(replacement);
            let loaded = T::deserialize(flawed).ok();
            compare!(format!("{subject} with an invalid {pointer}"), loaded, None);
        }
    }
    for loaded in reloaded::<T>(message)? {
        compare!(format!("{subject} after it is loaded"), &loaded, message);
    }
    Ok(())
}

impl Replica {
    /// Tries every call that concerns this replica alone, or its reply from `peer`.
    pub(super) fn inspect(&self, peer: &Self, part_sizes: &[usize]) -> Comparison {
        self.check_limits()?;
        self.check_equality()?;
        self.check_restart(peer)?;
        self.check_union(peer)?;
        self.check_conversion()?;

        let summary = self.counters.summary();
        check_forms("a summary", &summary)?;
        check_forms("a generation", &self.generation)?;
        check_forms("a reply", &self.reply_of(peer))?;
        let writers = BTreeSet::from_iter(
            self.totals
                .keys()
                .map(|(node, generation, ..)| (node, generation)),
        );
        if writers.len() <= FEW_WRITERS {
            let excess = packed_bytes(&summary).saturating_sub(SUMMARY_BYTES);
            compare!(
                format!("the bytes of a summary beyond {SUMMARY_BYTES}"),
                excess,
                0
            );
        }
        part_sizes
            .iter()
            .try_for_each(|&max_bytes| self.check_parts(peer, max_bytes))
    }

    /// Counts nothing, then all that a sum has room for, and then too much.
    fn check_limits(&self) -> Comparison {
        let mut copy = self.clone();
        copy.count("uncounted", Direction::Incr, 0, &self.counters)?;
        for direction in [Direction::Incr, Direction::Decr] {
            let sum = copy.sums("x")[direction as usize];
            let room = u64::MAX - u64::try_from(sum).unwrap_or(u64::MAX);
            for amount in [room, 1, 0] {
                copy.count("x", direction, amount, &self.counters)?;
            }
        }
        copy.check_reads()?;
        copy.take_changes()?;
        self.check_reply(&copy)
    }

    fn check_equality(&self) -> Comparison {
        let after = |counts: &[(&str, u64)]| {
            let mut counters = self.counters.clone();
            for (key, amount) in counts {
                _ = counters.increment(key, *amount);
            }
            counters
        };
        let counted = after(&[("p", 1), ("q", 2)]);
        let mut sent = counted.clone();
        _ = sent.take_changes();
        let others = [
            after(&[("p", 1), ("r", 2)]),
            after(&[("p", 2), ("q", 1)]),
            sent,
        ];
        compare!(
            "whether a replica equals one with another key, one with other totals, and one that has sent its changes",
            others.map(|other| other == counted),
            [false; 3]
        );
        Ok(())
    }

    /// Every way to save the replica must keep its counts and its changes, and must refuse its generations.
    fn check_restart(&self, peer: &Self) -> Comparison {
        let saved = SavedCounters::from(&self.counters);
        let own = self.totals.keys().filter(|place| place.0 == self.name);
        for generation in BTreeSet::from_iter(own.map(|place| place.1).chain([self.generation])) {
            let refused = saved.restart(generation).err().map(|it| it.generation);
            compare!(
                "the generation that a restart refuses",
                refused,
                Some(generation)
            );
        }

        let restart =
            |saved: &SavedCounters| saved.restart(UNUSED).map_err(|error| error.to_string());
        let hash = |it: &PnCounters| BuildHasherDefault::<DefaultHasher>::new().hash_one(it);
        let expected = restart(&saved)?;
        check_forms("a saved replica", &saved)?;
        for loaded in reloaded(&self.counters)? {
            // The two forms number the keys differently, which neither equality nor the hash may show.
            let counters = restart(&loaded)?;
            compare!(
                "a loaded replica and its hash",
                (&counters, hash(&counters)),
                (&expected, hash(&expected))
            );

            let mut restarted = self.restarted(counters, UNUSED);
            restarted.count("z", Direction::Decr, 1, &self.counters)?;
            restarted.check_reads()?;
            restarted.check_reply(peer)?;
            peer.check_reply(&restarted)?;
            restarted.take_changes()?;
        }
        Ok(())
    }

    /// Collecting and extending must keep the greater totals, in whatever order the entries come.
    fn check_union(&self, peer: &Self) -> Comparison {
        let [ours, theirs] = [self, peer].map(|it| it.counters.snapshot());
        let mut totals = self.totals.clone();
        totals.append(&mut self.lacks(peer));

        let mut extended = ours.clone();
        extended.extend(&theirs);
        check_delta("an extended delta", &extended, &totals)?;
        let entries = Vec::from_iter(ours.iter().chain(&theirs));
        compare!(
            "a delta of entries in reverse",
            CounterDelta::from_iter(entries.into_iter().rev()),
            extended
        );

        let order = ours.cmp(&theirs);
        compare!(
            "whether two snapshots are equal, and their opposite order",
            (ours == theirs, order.is_eq(), theirs.partial_cmp(&ours)),
            (
                self.totals == peer.totals,
                self.totals == peer.totals,
                Some(order.reverse())
            )
        );
        for (one, other) in ours.iter().zip(&theirs) {
            let is_equal = (place_of(one), one.total()) == (place_of(other), other.total());
            compare!("whether two entries are equal", one == other, is_equal);
        }
        Ok(())
    }

    /// The entries of nodes have the keys of CTR-3, and cannot hold a key that is no path.
    fn check_conversion(&self) -> Comparison {
        let snapshot = self.counters.snapshot();
        let is_path =
            |key: &&str| key.is_empty() || key.split('/').all(|it| !["", ".", ".."].contains(&it));
        let unsupported = self
            .totals
            .keys()
            .map(|place| place.2)
            .find(|key| !is_path(key));
        let converted = Entries::try_from(&snapshot);
        compare!(
            "the key that a node cannot hold",
            converted.as_ref().err().map(|error| &*error.key),
            unsupported
        );
        let Ok(entries) = converted else {
            return Ok(());
        };

        let expected = self
            .totals
            .iter()
            .map(|((node, generation, key, direction), total)| {
                let key = format!("/STATS/{}/{key}/{node}/{generation}", direction.segment());
                (key.replace("//", "/"), *total)
            });
        compare!(
            "the entries for a node",
            BTreeSet::from_iter(entries.iter().map(|(key, it)| (key.to_owned(), it.total))),
            BTreeSet::from_iter(expected)
        );
        compare!(
            "the delta of these entries",
            CounterDelta::try_from(&entries),
            Ok(snapshot)
        );
        Ok(())
    }

    /// The parts of a reply must fit their size. No selection of them may hide a total from the next reply, even at a
    /// replica that has lost its disk since it asked.
    fn check_parts(&self, peer: &Self, max_bytes: usize) -> Comparison {
        let mut reply = self.reply_of(peer);
        let parts = self.parts_of(peer, max_bytes);
        let mut places = Vec::from_iter(parts.iter().flatten().map(place_of));
        places.sort_unstable();
        compare!(
            "the entries in the parts of a reply",
            places,
            Vec::from_iter(reply.iter().map(place_of))
        );
        for part in parts.iter().filter(|part| part.len() != 1) {
            let fits = !part.is_empty() && packed_bytes(part) <= max_bytes;
            compare!(format!("whether a part fits {max_bytes} bytes"), fits, true);
        }
        self.check_limited_replies(peer, max_bytes, false)?;

        let mut position = 0;
        reply.retain(|_| {
            position += 1;
            position % 2 == 1
        });
        let every_other = Vec::from_iter(parts.iter().rev().step_by(2).cloned());
        for selection in [vec![reply], every_other] {
            let messages = Vec::from_iter(selection.into_iter().map(|part| peer.message(part)));
            for mut receiver in [self.clone(), Self::new("a new replica", 1)] {
                for message in &messages {
                    receiver.merge(message);
                }
                receiver.check_reply(peer)?;
            }
        }
        Ok(())
    }
}
