//! The words for the keys and blocks of the reference core.

use concord_checker::cluster::letter;
use concord_counter::Direction;
use concord_counter::replay::{SmallAddress, SmallKey};
use concord_model_harness::violation::joined;

/// Names a counter's increments or decrements, such as `increments of k0`.
pub(super) fn bumps_text(direction: Direction, key: u8) -> String {
    match direction {
        Direction::Incr => format!("increments of k{key}"),
        Direction::Decr => format!("decrements of k{key}"),
    }
}

/// Names a sub-counter, such as `a's increments of k0`.
pub(super) fn key_text(key: &SmallKey) -> String {
    let bumps = bumps_text(key.direction, key.key);
    format!("{}'s {bumps}{}", letter(key.node), generation_text(key))
}

/// Names a block by its write, such as `{k0: +2 of a, height 3}`.
pub(super) fn block_text(block: &SmallAddress) -> String {
    let (key, entry) = block.contents();
    format!(
        "{{k{}: {}{} of {}{}, height {}}}",
        key.key,
        ['+', '-'][key.direction as usize],
        entry.value,
        letter(key.node),
        generation_text(&key),
        entry.priority
    )
}

pub(super) fn blocks_text<'a>(blocks: impl IntoIterator<Item = &'a SmallAddress>) -> String {
    let text = joined(blocks.into_iter().map(block_text), " and ");
    if text.is_empty() {
        "none".to_owned()
    } else {
        text
    }
}

/// Names the generation of a key. The first is omitted, because most counterexamples have no restart.
fn generation_text(key: &SmallKey) -> String {
    match key.generation {
        0 => String::new(),
        generation => format!(" in generation {generation}"),
    }
}
