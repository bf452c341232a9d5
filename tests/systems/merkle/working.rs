//! Tests that a store with only its working set in memory behaves like one with everything in memory.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;

use common::cases;
use concord_systems::counter::replay::{Small, SmallAddress};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::{Disk, Fetched, Input, Lookups, Output, Records, Store};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

use crate::{Addresses, Blocks, REPLICAS, Step, drawn, steps, writes};

/// A store, and the disk from which it reloads released data.
struct Working {
    store: Store<Small>,
    disk: Disk<Small>,
}

impl Working {
    fn new() -> Self {
        Self {
            store: Store::new(Disk::default()),
            disk: Disk::default(),
        }
    }

    fn step(&mut self, input: Input<Small>, supplied: bool) -> Vec<Output<Small>> {
        if supplied {
            let lookups = self.store.lookups(&input);
            self.store.supply(find(&self.disk, &lookups));
        }
        let mut outputs = Vec::new();
        self.store.step(input, &mut outputs);
        for output in &outputs {
            if let Output::Write(write) = output {
                self.disk.apply(write);
            }
        }
        outputs
    }
}

fn find(disk: &Disk<Small>, lookups: &Lookups<Small>) -> Records<Small> {
    let entry = |key| disk.entries.get(key).map(|entry| (*key, entry.clone()));
    let processed = lookups.blocks.iter().copied();
    Records {
        entries: lookups.keys.iter().filter_map(entry).collect(),
        processed: processed
            .filter(|block| disk.processed.contains(block))
            .collect(),
    }
}

/// Runs an input and its effects on both stores, and returns whether their outputs agree. `supplied` says whether the
/// working store gets its released data back.
fn agree(
    whole: &mut Store<Small>,
    working: &mut Working,
    supplied: bool,
    input: Input<Small>,
    all: &mut Blocks,
    missing: &Addresses,
) -> bool {
    let mut inputs = VecDeque::from([input]);
    while let Some(input) = inputs.pop_front() {
        let mut outputs = Vec::new();
        whole.step(input.clone(), &mut outputs);
        if working.step(input, supplied) != outputs {
            return false;
        }
        for output in outputs {
            match output {
                Output::Store(block) => {
                    let address = SmallAddress::of(&block);
                    // Stores the block, as a driver does.
                    working.disk.blocks.insert(address, Arc::clone(&block));
                    all.insert(address, block);
                    inputs.push_back(Input::Stored(Some(address)));
                }
                Output::Fetch { address, .. } => {
                    let found = (!missing.contains(&address)).then(|| Arc::clone(&all[&address]));
                    let outcome = found.map_or(Fetched::Unavailable, Fetched::Block);
                    inputs.push_back(Input::Fetched { address, outcome });
                }
                _ => {}
            }
        }
    }
    true
}

/// Runs the steps on both kinds of store for each replica, and returns whether their outputs always agree.
fn run(steps: Vec<(usize, Step)>, supplied: bool) -> bool {
    let mut all = Blocks::new();
    let mut wholes = vec![Store::new(Disk::default()); REPLICAS];
    let mut workings = [(); REPLICAS].map(|()| Working::new());
    for (total, (replica, step)) in (1..).zip(steps) {
        let (whole, working) = (&mut wholes[replica], &mut workings[replica]);
        let mut missing = Addresses::new();
        let input = match step {
            Step::Write(count) => Input::PutAll(writes(replica, count, total)),
            Step::Hear(heard, unavailable) => {
                missing.extend(drawn(&unavailable, &all));
                Input::Announced(drawn(&heard, &all))
            }
            Step::Repair => Input::Repair,
            Step::Reannounce => Input::Reannounce,
        };
        if !agree(whole, working, supplied, input, &mut all, &missing) {
            return false;
        }
        assert_eq!(&working.disk, whole.disk());
        let released = working.store.release_records();
        assert_eq!(released, !whole.disk().dirty);
        let disk = working.store.disk();
        assert!(!released || disk.entries.is_empty());
        if total % 5 == 0 && released {
            // Rebuilds the disk image as after reopening the store.
            let mut disk = Disk {
                entries: Default::default(),
                processed: Default::default(),
                ..disk.clone()
            };
            disk.supply_working(|lookups| Ok::<_, Infallible>(find(&working.disk, lookups)))
                .expect("memory does not fail");
            assert_eq!(&disk, working.store.disk());
        }
    }
    true
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn working_set_store_matches_the_full_store(steps in steps()) {
        prop_assert!(run(steps, true));
    }
}

#[test]
fn working_set_store_diverges_without_loading_records() {
    let mut runner = TestRunner::deterministic();
    let mut drawn = || steps().new_tree(&mut runner).expect("steps").current();
    assert!((0..100).any(|_| !run(drawn(), false)));
}
