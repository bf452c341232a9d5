//! Tests disk images that a complete exchange never leaves: after a crash, during a write, or damaged.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use concord_base::machine::Machine as _;
use concord_merkle::driver::{Backend, Interner, mixed};
use concord_merkle::strategy::{Strategies, Unreadable};
use concord_merkle::{Block, Disk, Entry, Fetched, Ids, Input, Memory, Output, Store, Write, key};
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
fn memory_backend_reuses_a_stopped_image_unless_it_is_stale() {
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

/// Runs an exchange in which a fetch of block 9 ends as `failure`, and returns its writes.
fn exchange(
    store: &mut Store<Bytes>,
    input: Input<Bytes>,
    failure: &Fetched<Bytes>,
) -> Vec<Write<Bytes>> {
    let (mut next, mut writes) = (Some(input), Vec::new());
    while let Some(input) = next.take() {
        let mut outputs = Vec::new();
        store.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Write(write) => writes.push(write),
                Output::Fetch { address, .. } => {
                    let outcome = match block(address) {
                        Write::Block(_, block) if address != 9 => Fetched::Block(block),
                        _ => failure.clone(),
                    };
                    next = Some(Input::Fetched { address, outcome });
                }
                _ => {}
            }
        }
    }
    writes
}

#[test]
fn exchange_sets_dirty_before_writing_and_clears_it_once() {
    for (writes, input) in [
        (vec![], Input::Announced(vec![1])),
        (vec![block(1)], Input::Announced(vec![1])),
        (
            vec![merged(1), head(1), block(2)],
            Input::Announced(vec![2]),
        ),
        (vec![block(1), head(1)], Input::Repair),
    ] {
        let written = exchange(&mut open(&writes), input, &Fetched::Unavailable);
        let [Write::Dirty(true), between @ .., Write::Dirty(false)] = &written[..] else {
            panic!("{writes:?}: {written:?}");
        };
        let is_flag = |write: &Write<_>| matches!(write, Write::Dirty(_));
        assert!(!between.iter().any(is_flag), "{writes:?}: {written:?}");
    }
}

#[test]
fn empty_replica_makes_every_announced_block_a_head_before_it_merges() {
    let written = exchange(
        &mut open(&[]),
        Input::Announced(vec![1, 3]),
        &Fetched::Unavailable,
    );
    assert_eq!(written[1..5], [block(1), head(1), block(3), head(3)]);
}

#[test]
fn repair_that_misses_a_block_leaves_the_image_dirty() {
    let mut store = open(&[block(1), head(1), merged(10), head(10)]);
    exchange(&mut store, Input::Repair, &Fetched::Unavailable);
    assert!(store.disk().processed.contains(&1) && store.needs_repair());
}

#[test]
fn unreadable_parent_is_a_hole_unless_it_stays_reserved() {
    for (unreadable, is_dirty) in [(Unreadable::Missing, true), (Unreadable::Reserved, false)] {
        let strategies = Strategies {
            unreadable,
            ..Strategies::CORRECT
        };
        let mut store = Store::open(Disk::default(), strategies);
        exchange(&mut store, Input::Announced(vec![10]), &Fetched::Unreadable);
        assert_eq!(store.needs_repair(), is_dirty, "{unreadable:?}");
    }
}

#[test]
fn interner_numbers_blocks_by_content() {
    use concord_counter::keys::Text;

    let mut interner = Interner::<Text<u32>>::new();
    let numbers = [7, 8, 7].map(|height| {
        interner.address(&Arc::new(Block {
            height,
            parents: Vec::new(),
            key: "k".into(),
            value: Default::default(),
        }))
    });
    assert_eq!(numbers, [(0, true), (1, true), (0, false)]);
}

#[test]
fn keys_below_a_prefix_begin_with_its_floor() {
    for (prefix, below) in [("/", "/!"), ("/a", "/a/!")] {
        assert_eq!(
            below.strip_prefix(&key::floor(prefix)),
            key::below(prefix, below)
        );
    }
}
