//! Compares, hashes and displays a replica by all that its behavior depends on.

use std::fmt;
use std::hash::{Hash, Hasher};

use super::sub_counter::SubCounter;
use super::{KnownWriter, OWN, PnCounters};

impl PartialEq for PnCounters {
    fn eq(&self, other: &Self) -> bool {
        let sizes = |it: &Self| (it.len(), it.writers.len(), it.changed.len());
        if sizes(self) != sizes(other)
            || self.writers[OWN as usize].writer != other.writers[OWN as usize].writer
        {
            return false;
        }
        // The two may have numbered their keys and their writers differently.
        let keys =
            (0..self.len() as u32).map(|key| other.counters.id(self.counters.key(key).as_bytes()));
        let Some(keys) = keys.collect::<Option<Vec<_>>>() else {
            return false;
        };
        let mut writers = self.writer_ids().zip(other.writer_ids());
        writers.all(|(id, their_id)| {
            let ours = &self.writers[id as usize];
            let theirs = &other.writers[their_id as usize];
            let counterpart = |our: &SubCounter| {
                let slot = our.slot.renumbered(&keys);
                let listed = &theirs.sub_counters;
                match their_id {
                    OWN => Some(other.counters.own(slot)),
                    _ => Some(listed.list[listed.position(slot)? as usize]),
                }
            };
            let state = |it: SubCounter| (it.version, it.is_changed);
            let count = |it: &Self, id| match id {
                OWN => it.sub_counters(OWN, 0..usize::MAX).count(),
                _ => it.writers[id as usize].sub_counters.list.len(),
            };
            (&ours.writer, &ours.clock) == (&theirs.writer, &theirs.clock)
                && count(self, id) == count(other, their_id)
                && self
                    .sub_counters(id, 0..usize::MAX)
                    .all(|our| counterpart(&our).map(state) == Some(state(our)))
        })
    }
}

impl Eq for PnCounters {}

impl Hash for PnCounters {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.writers.len().hash(state);
        for id in self.writer_ids() {
            let mut digests = [0_u64; 2];
            for sub_counter in self.sub_counters(id, 0..usize::MAX) {
                let sum = &mut digests[usize::from(sub_counter.is_changed)];
                *sum = sum.wrapping_add(sub_counter.digest(&self.counters));
            }
            let KnownWriter { writer, clock, .. } = &self.writers[id as usize];
            (writer, id == OWN, digests, &clock.partial).hash(state);
        }
    }
}

impl fmt::Debug for PnCounters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("PnCounters");
        fields.field("writer", &self.writers[OWN as usize].writer);
        fields.field("unchanged", &self.marked(false));
        fields.field("changed", &self.marked(true));
        let writers = self.writer_ids().map(|id| &self.writers[id as usize]);
        let prefixes = writers.map(|it| (&it.writer, &it.clock.partial));
        let prefixes = Vec::from_iter(prefixes.filter(|it| !it.1.is_default()));
        if !prefixes.is_empty() {
            fields.field("prefixes", &prefixes);
        }
        fields.finish()
    }
}
