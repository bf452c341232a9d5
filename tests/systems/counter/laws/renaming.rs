//! Tests that the small ids of the models and the text ids of real use give the same results, up to renaming.
//!
//! Two things depend on the order of block addresses: the order in which a walk visits a block's parents, and whether
//! an ancestor of a head remains in the heads. If addresses are renamed too, nothing may differ, whatever fails. If
//! each side has its own addresses, fault-free exchanges must give equal results, entries and marks. Heads and the
//! order of writes are then not compared, and fetches do not fail, because a repair stops at the first unavailable
//! block.

use std::collections::BTreeMap;

use concord_systems::counter::{Isolation, Small, SmallAddress, SmallKey, Space, Strategies, Text};
use concord_systems::merkle::{Disk, Ids};
use proptest::prelude::*;

use super::cluster::{Cluster, Named};
use super::workload::{Operation, Trouble, workload};
use super::{cases, shape};

type TextKey = <Text<u32> as Ids>::Key;
type TextValue = <Text<u32> as Ids>::Value;

fn renamed<A>(key: &SmallKey) -> TextKey
where
    Text<A>: Named<Key = TextKey>,
{
    let life = <Text<A> as Named>::generation(key.node, key.generation);
    let (data, node) = (Text::<A>::key(key.key), <Text<A> as Named>::node(key.node));
    Text::<A>::full(key.direction, &data, &node, &life)
}

fn entries<I: Ids>(
    disk: &Disk<I>,
    rename: impl Fn(&I::Key, &I::Value) -> (TextKey, TextValue),
) -> BTreeMap<TextKey, (u64, TextValue)> {
    let entries = disk.entries.iter().map(|(key, entry)| {
        let (key, value) = rename(key, &entry.value);
        (key, (entry.priority, value))
    });
    entries.collect()
}

/// Runs the operations with small ids and with text ids, and compares all that does not depend on addresses.
fn agree<A>(
    strategies: Strategies,
    operations: &[Operation],
) -> Result<(Cluster<Small>, Cluster<Text<A>>), TestCaseError>
where
    Text<A>: Named<Key = TextKey, Value = TextValue>,
{
    let mut small = Cluster::<Small>::new(3, strategies);
    let mut text = Cluster::<Text<A>>::new(3, strategies);
    prop_assert_eq!(small.run(operations), text.run(operations));
    for node in 0..3 {
        let (small, text) = (small.disk(node), text.disk(node));
        let from_small = entries(small, |key, value| {
            (renamed::<A>(key), Text::<A>::encode(*value))
        });
        let from_text = entries(text, |key, value| (key.clone(), value.clone()));
        prop_assert_eq!(from_small, from_text);
        prop_assert_eq!(small.dirty, text.dirty);
    }
    Ok((small, text))
}

/// Returns strategies that always isolate nested keys, because only text ids can show that leak (C-6).
fn strategies(remedied: bool) -> Strategies {
    if remedied {
        return Strategies::CORRECT;
    }
    Strategies {
        isolation: Isolation::OwnSubCounters,
        ..Strategies::UPSTREAM
    }
}

proptest! {
    #![proptest_config(cases(64))]

    #[test]
    fn small_and_text_names_give_the_same_results(seed: u64, operations in 1usize..100, remedied: bool) {
        let mut operations = workload(seed, shape(operations, true));
        for operation in &mut operations {
            if let Operation::Exchange { trouble, .. } | Operation::Repair { trouble, .. } = operation {
                *trouble = Trouble::default();
            }
        }
        agree::<u32>(strategies(remedied), &operations)?;
    }

    #[test]
    fn address_renaming_preserves_results(seed: u64, operations in 1usize..100, remedied: bool) {
        let operations = workload(seed, shape(operations, true));
        let (small, text) = agree::<SmallAddress>(strategies(remedied), &operations)?;
        for node in 0..3 {
            let (small, text) = (small.disk(node), text.disk(node));
            prop_assert_eq!(&small.heads, &text.heads);
            prop_assert_eq!(&small.processed, &text.processed);
            let blocks: Vec<_> = small.blocks.keys().collect();
            prop_assert_eq!(blocks, text.blocks.keys().collect::<Vec<_>>());
        }
    }
}
