//! The small ids and values with which models run the reference core.

use std::sync::Arc;

use concord_counter::Direction;
use concord_counter::replay::{Small, SmallAddress, SmallKey};
use concord_merkle::{Block, Disk, Entry};

fn block(key: SmallKey, value: u64, height: u64, parents: Vec<SmallAddress>) -> Block<Small> {
    Block {
        height,
        parents,
        key,
        value,
    }
}

fn key(direction: Direction, key: u8, node: u8, generation: u8) -> SmallKey {
    SmallKey {
        direction,
        key,
        node,
        generation,
    }
}

#[test]
fn small_address_debug_shows_the_block_contents() {
    let blocks = [
        (key(Direction::Incr, 1, 0, 0), 2, 3, "a0+k1=2@3"),
        (key(Direction::Decr, 0, 1, 7), 1, 1, "b7-k0=1@1"),
        (
            key(Direction::Decr, 15, 7, 255),
            255,
            255,
            "h255-k15=255@255",
        ),
        (key(Direction::Incr, 8, 4, 128), 128, 128, "e128+k8=128@128"),
    ];
    for (key, value, height, text) in blocks {
        let first = SmallAddress::of(&block(key, value, height, Vec::new()));
        let second = SmallAddress::of(&block(key, value, height, vec![first]));
        assert_eq!(format!("{first:?}"), text);
        assert_eq!(format!("{second:?}"), text);
        assert_ne!(first, second, "parents count, too");
    }
}

#[test]
fn disks_that_differ_in_one_part_have_different_hashes() {
    let other = block(key(Direction::Incr, 1, 0, 0), 1, 1, Vec::new());
    let block = block(key(Direction::Incr, 0, 0, 0), 1, 1, Vec::new());
    let address = SmallAddress::of(&block);
    let mut disks = vec![Disk::<Small>::default(); 7];
    disks[1].dirty = true;
    disks[2].heads.insert(address, 1);
    disks[3].processed.insert(address, ());
    disks[4].entries.insert(
        block.key,
        Entry {
            priority: 1,
            value: 1,
        },
    );
    disks[5].blocks.insert(address, Arc::new(block));
    disks[6]
        .blocks
        .insert(SmallAddress::of(&other), Arc::new(other));
    common::assert_distinct(&disks);
}
