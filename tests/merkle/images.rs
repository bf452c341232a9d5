//! Images in the states that a whole exchange never leaves behind: after a crash, during a write, or damaged.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use concord::systems::machine::Machine as _;
use concord::systems::merkle::driver::{Backend, mixed};
use concord::systems::merkle::{
    Block, Disk, Entry, Ids, Input, Memory, Records, Store, Strategies, Write,
};
use serde::Serialize;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
struct Bytes;

impl Ids for Bytes {
    type Key = u8;
    type Value = u8;
    type Address = u8;
}

const ENTRY: Entry<Bytes> = Entry {
    priority: 9,
    value: 9,
};

/// Stores a block of a chain. Its address is also its height and its key.
fn block(key: u8) -> Write<Bytes> {
    let parents = Vec::from_iter((key > 1).then(|| key - 1));
    Write::Block(
        key,
        Arc::new(Block {
            height: key.into(),
            parents,
            key,
            value: 0,
        }),
    )
}

fn merged(address: u8) -> Write<Bytes> {
    Write::Batch(vec![block(address), Write::Processed(address)])
}

fn head(address: u8) -> Write<Bytes> {
    Write::Heads {
        remove: Vec::new(),
        add: (address, address.into()),
    }
}

fn image(writes: &[Write<Bytes>]) -> Disk<Bytes> {
    let mut disk = Disk::default();
    writes.iter().for_each(|write| disk.apply(write));
    disk
}

fn open(writes: &[Write<Bytes>]) -> Store<Bytes> {
    Store::open(image(writes), Strategies::default())
}

#[test]
fn release_keeps_the_records_that_an_unmerged_block_needs() {
    let kept = [
        merged(2),
        head(2),
        Write::Processed(1),
        block(3),
        Write::Entry(3, ENTRY),
    ];
    let mut store = open(&[&kept[..], &[block(1), Write::Entry(2, ENTRY)]].concat());
    assert!(store.release_records());
    assert_eq!(*store.disk(), image(&kept));

    let (mut loaded, keys) = (
        image(&[block(2), head(2), block(3)]),
        RefCell::new(Vec::<u8>::new()),
    );
    let Ok(()) = loaded.supply_working(|lookups| {
        keys.borrow_mut().extend(&lookups.keys);
        Ok::<_, Infallible>(Records {
            entries: lookups.keys.iter().map(|key| (*key, ENTRY)).collect(),
            processed: lookups
                .blocks
                .iter()
                .copied()
                .filter(|block| *block < 3)
                .collect(),
        })
    });
    assert_eq!((loaded, keys.take()), (image(&kept), vec![3]));
}

#[test]
fn busy_store_releases_nothing() {
    for input in [Input::Put { key: 0, value: 0 }, Input::Announced(vec![3])] {
        let mut store = open(&[merged(1), merged(2), head(2)]);
        store.step(input, &mut Vec::new());
        let before = store.clone();
        store.release();
        assert!(!store.release_records());
        assert_eq!(store, before);
    }
}

#[test]
fn invariants_reject_damaged_images() {
    assert!(!image(&[merged(1), merged(2), head(1)]).heads_cover_processed());
    assert!(open(&[merged(1), merged(2), head(2)]).holes_are_known());
    assert!(open(&[merged(2), head(2), Write::Dirty(true)]).holes_are_known());
    let mut holed = open(&[merged(2), head(2)]);
    assert!(!holed.holes_are_known());
    holed.step(Input::Announced(vec![3]), &mut Vec::new());
    assert!(holed.holes_are_known());
}

#[test]
fn hash_covers_every_part_of_an_image() {
    let writes = [
        Write::Dirty(false),
        Write::Dirty(true),
        block(1),
        block(2),
        head(1),
        Write::Processed(1),
        Write::Entry(1, ENTRY),
    ];
    let hasher = RandomState::new();
    let hashes = writes.map(|write| hasher.hash_one(image(&[write])));
    assert_eq!(BTreeSet::from(hashes).len(), hashes.len());
}

#[test]
fn memory_hands_a_stopped_image_to_the_next_process_unless_it_is_stale() {
    fn exercise(mut memory: impl Backend<Disk<Bytes>, Write<Bytes>, Error = Infallible>) {
        assert!(memory.stopped(image(&[block(1)])));
        assert_eq!(memory.load(), Ok(image(&[block(1)])));
        memory.stopped(Disk::default());
        let Ok(()) = memory.write(&block(2));
        assert_eq!(memory.load(), Ok(image(&[block(2)])));
        let Ok(()) = memory.wipe();
        assert_eq!(memory.load(), Ok(Disk::default()));
    }
    exercise(Memory::default());
}

/// Saved counterexamples contain these addresses.
#[test]
fn addresses_of_models_are_stable() {
    assert_eq!(mixed([1, 2, u64::MAX]), 0x2736_37c1_7936_dd55);
}
