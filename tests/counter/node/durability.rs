//! Checks the state after a restart against the durability table of spec 4 (CTR-13, CTR-S6).

use std::collections::BTreeMap;
use std::sync::Arc;

use concord_counter::transfer::Entries;
use concord_counter::{Direction, Generation};

pub(crate) const NODE: &str = "a";
pub(crate) const KEYS: [&str; 3] = ["/LIKES/INCR/t1", "/LIKES/INCR/t2", "/TWEETS/VIEWS/t1"];

/// The bounds on the value of every sub-counter.
#[derive(Default, Debug)]
pub(crate) struct Ledger {
    /// The numbers of acknowledged and attempted bumps, by full key.
    own: BTreeMap<Arc<str>, (u64, u64)>,
    /// The numbers of bumps in flight at a crash that were applied, and that were not.
    pub(crate) in_doubt_kept: u64,
    pub(crate) in_doubt_gone: u64,
}

/// Returns the full key of one incarnation's sub-counter.
pub(crate) fn sub_counter(direction: Direction, key: &str, generation: Generation) -> Arc<str> {
    let sum = ["incr", "decr"][direction as usize];
    format!("/STATS/{sum}{key}/{NODE}/{generation}").into()
}

impl Ledger {
    pub(crate) fn begin(&mut self, sub_counter: &Arc<str>) {
        let (_, attempted) = self.own.entry(Arc::clone(sub_counter)).or_default();
        *attempted += 1;
    }

    pub(crate) fn acknowledge(&mut self, sub_counter: &Arc<str>) {
        let own = self.own.get_mut(sub_counter);
        own.expect("it was begun").0 += 1;
    }

    /// Checks the stored entries after a crash, and adopts its values as the acknowledged ones.
    pub(crate) fn check(&mut self, entries: &Entries) -> Result<(), String> {
        for (key, (acknowledged, attempted)) in &mut self.own {
            let stored = entries.iter().find(|(stored, _)| *stored == &**key);
            let stored = stored.map_or(0, |(_, version)| version.total);
            if stored < *acknowledged || stored > *attempted {
                return Err(format!(
                    "{key} holds {stored}, acknowledged {acknowledged}, attempted {attempted}"
                ));
            }
            self.in_doubt_kept += stored - *acknowledged;
            self.in_doubt_gone += *attempted - stored;
            (*acknowledged, *attempted) = (stored, stored);
        }
        if let Some((key, _)) = entries.iter().find(|(key, _)| !self.own.contains_key(*key)) {
            return Err(format!("{key} was never bumped"));
        }
        Ok(())
    }

    /// Returns the number of acknowledged bumps that survived.
    pub(crate) fn acknowledged(&self) -> u64 {
        let found: u64 = self.own.values().map(|(found, _)| found).sum();
        found - self.in_doubt_kept
    }
}
