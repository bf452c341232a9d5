//! Checks the state after a restart against the durability table of spec 4 (CTR-13, CTR-S6).

use std::collections::BTreeMap;
use std::sync::Arc;

use concord_adapters::{Address, Ids};
use concord_systems::counter::{DataKey, Direction, Generation, Space};
use concord_systems::merkle::Disk;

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
    /// Whether the counter keeps no blocks.
    pub(crate) is_pruned: bool,
}

/// Returns the full key of one incarnation's sub-counter.
pub(crate) fn sub_counter(direction: Direction, key: &str, generation: Generation) -> Arc<str> {
    Ids::full(direction, &DataKey::new(key), &NODE.into(), &generation)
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

    /// Checks a disk image after a crash, and adopts its values as the acknowledged ones.
    pub(crate) fn check(&mut self, disk: &Disk<Ids>) -> Result<(), String> {
        for (key, (acknowledged, attempted)) in &mut self.own {
            let stored = disk.entries.get(key);
            let stored = stored.map_or(0, |entry| Ids::decode(&entry.value));
            if stored < *acknowledged || stored > *attempted {
                return Err(format!(
                    "{key} holds {stored}, acknowledged {acknowledged}, attempted {attempted}"
                ));
            }
            self.in_doubt_kept += stored - *acknowledged;
            self.in_doubt_gone += *attempted - stored;
            (*acknowledged, *attempted) = (stored, stored);
        }
        if let Some(key) = disk.entries.keys().find(|key| !self.own.contains_key(*key)) {
            return Err(format!("{key} was never bumped"));
        }
        match self.is_pruned {
            true if disk.blocks.is_empty() => Ok(()),
            true => Err("a block was kept (CTR-26)".into()),
            false => sound(disk),
        }
    }

    /// Returns the number of acknowledged bumps that survived.
    pub(crate) fn acknowledged(&self) -> u64 {
        let found: u64 = self.own.values().map(|(found, _)| found).sum();
        found - self.in_doubt_kept
    }
}

/// Checks the disk invariants: no holes, heads that cover all blocks, consistent heights and correct entries.
fn sound(disk: &Disk<Ids>) -> Result<(), String> {
    if !disk.heads_cover_processed() {
        return Err("a processed block is below no head (CTR-S12)".into());
    }
    if !disk.processed_is_closed() {
        return Err("a parent of a processed block is not processed (CTR-S13)".into());
    }
    let height = |address: &Address| disk.blocks.get(address).map_or(0, |block| block.height);
    for (address, block) in disk.blocks.iter() {
        let parents = block.parents.iter().map(height);
        if block.height != 1 + parents.max().unwrap_or(0) {
            return Err(format!("block {address:?} has height {}", block.height));
        }
    }
    for (head, at) in disk.heads.iter() {
        if height(head) != *at || !disk.processed.contains(head) {
            return Err(format!("head {head:?} at height {at}"));
        }
    }
    for (key, entry) in disk.entries.iter() {
        let writes = disk.processed.keys().filter_map(|at| disk.blocks.get(at));
        let writes = writes.filter(|block| block.key == *key);
        let highest = writes.map(|block| (block.height, &block.value)).max();
        if highest != Some((entry.priority, &entry.value)) {
            return Err(format!("entry {key} is not its highest write (CTR-16)"));
        }
    }
    Ok(())
}
