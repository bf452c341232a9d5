//! Explains counter violations. The state records only a flag, so the values are recomputed from the counterexample.

use concord_systems::counter::replay::{Small, SmallAddress, SmallKey, State};
use concord_systems::merkle::Block;

use crate::cluster::{Action, letter};
use crate::merkle::{fall_text, fallen_entries};
use crate::predicates::{at_some_node, image, last_step, node_name};

use super::properties::{Cluster, GlobalState};
use super::protocol::{Counter, bumps_text};

type Actions = [Action<Counter>];

/// Returns a sub-counter's short name, as used in step descriptions, followed by its spelled-out meaning.
fn sub_counter(key: &SmallKey) -> String {
    let (node, bumps) = (letter(key.node), bumps_text(key.direction, key.key));
    format!(
        "the sub-counter {key:?} ({node}'s {bumps} in generation {})",
        key.generation
    )
}

/// Returns the node that stored a block of its own in a step, its machine before the step, and the block.
fn own_block<'a>(
    cluster: &'a Cluster,
    (before, after): (&'a GlobalState, &'a GlobalState),
) -> Option<(usize, &'a State<Small>, &'a Block<Small>)> {
    before.machines().find_map(|(node, machine)| {
        let store = machine.store();
        let (was, now) = (store.disk(), image(cluster, after, node));
        let still_storing = after
            .machine(node)
            .and_then(|machine| machine.store().storing());
        let stored = store
            .storing()
            .filter(|block| Some(*block) != still_storing);
        // A write can repeat a block that an earlier crash left stored but unprocessed.
        let is_new = |address: SmallAddress| {
            let is_merged = now.processed.contains(&address) && !was.processed.contains(&address);
            (is_merged || !was.blocks.contains(&address)) && store.fetching() != Some(address)
        };
        let mut blocks = now.blocks.iter();
        let block = stored.or_else(|| Some(blocks.find(|(address, _)| is_new(**address))?.1))?;
        Some((node, machine, &**block))
    })
}

/// Returns the fallback explanation for a violating write that is on no disk.
fn unstored_write() -> String {
    "the last write was lost in the crash before it reached the disk".to_owned()
}

pub(super) fn sub_counter_fell(cluster: &Cluster, states: &[GlobalState], _: &Actions) -> String {
    let (before, after) = last_step(states);
    let cause = at_some_node(cluster, before, |node, disk| {
        let (key, was, now) = fallen_entries(disk, image(cluster, after, node)).next()?;
        Some(format!("{} {}", sub_counter(key), fall_text(was, now)))
    });
    cause.unwrap_or_default()
}

/// Explains an acknowledged update that did not raise the sum by one. Its write may be several steps earlier.
pub(super) fn sum_not_raised(cluster: &Cluster, states: &[GlobalState], _: &Actions) -> String {
    let cause = states.windows(2).rev().find_map(|step| {
        let (node, machine, block) = own_block(cluster, last_step(step))?;
        let SmallKey { direction, key, .. } = block.key;
        let [was, now] = [machine, step[1].machine(node)?].map(|machine| machine.sum(direction, &key));
        let expected = was.wrapping_add(1);
        (now != expected).then(|| format!(
            "at {}, an acknowledged bump took the sum of {} from {was} to {now}, expected {expected}",
            node_name(node), bumps_text(direction, key)
        ))
    });
    cause.unwrap_or_else(unstored_write)
}
