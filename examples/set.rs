//! Checks a replicated set against the merge laws, and under every delivery order of its updates.

use std::collections::BTreeSet;

use concord::laws::{Broken, delivered, delivery_keeps, every_order, merge_keeps, merges};

/// A two-phase set: an item that was removed stays removed.
#[derive(Clone, Debug, Default, PartialEq)]
struct TwoPhaseSet {
    added: BTreeSet<char>,
    removed: BTreeSet<char>,
}

#[derive(Debug)]
enum Update {
    Add(char),
    Remove(char),
}

impl TwoPhaseSet {
    fn apply(&mut self, update: &Update) {
        match update {
            Update::Add(item) => self.added.insert(*item),
            Update::Remove(item) => self.removed.insert(*item),
        };
    }

    fn merge(&mut self, other: &Self) {
        self.added.extend(&other.added);
        self.removed.extend(&other.removed);
    }

    fn includes(&self, other: &Self) -> bool {
        self.added.is_superset(&other.added) && self.removed.is_superset(&other.removed)
    }

    fn shows(&self, update: &Update) -> bool {
        match update {
            Update::Add(item) => self.added.contains(item),
            Update::Remove(item) => self.removed.contains(item),
        }
    }
}

fn main() -> Result<(), Broken> {
    let updates = [
        Update::Add('a'),
        Update::Remove('a'),
        Update::Add('b'),
        Update::Add('a'),
    ];
    let start = TwoPhaseSet::default();
    let orders = || every_order(updates.len());
    delivered(&start, &updates, orders(), TwoPhaseSet::apply)?;
    delivery_keeps(
        &start,
        &updates,
        orders(),
        TwoPhaseSet::apply,
        TwoPhaseSet::shows,
    )?;

    // Build replicas that have seen only the first two updates, or only the last two.
    let known = |updates: &[Update]| {
        let mut set = start.clone();
        updates.iter().for_each(|update| set.apply(update));
        set
    };
    let sets = [known(&updates[..2]), known(&updates[2..]), start.clone()];
    merges(&sets, TwoPhaseSet::merge)?;
    merge_keeps(&sets, TwoPhaseSet::merge, TwoPhaseSet::includes)?;
    println!("every law holds");
    Ok(())
}

#[test]
fn a_two_phase_set_obeys_every_law() -> Result<(), Broken> {
    main()
}
