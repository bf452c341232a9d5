//! Tests the Merkle store on its own: its heads, processed marks and announcements.
//!
//! The oracle keeps each replica's blocks as sets, and derives from them the state that the store maintains
//! incrementally.

mod images;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use common::cases;
use concord_base::machine::Machine as _;
use concord_counter::Direction;
use concord_counter::replay::{Small, SmallAddress, SmallKey};
use concord_merkle::{Block, Disk, Fetched, Input, Output, Store};
use proptest::prelude::*;

type Blocks = BTreeMap<SmallAddress, Arc<Block<Small>>>;
type Addresses = BTreeSet<SmallAddress>;

const REPLICAS: usize = 3;

/// An action on a replica. Blocks are drawn from those that some replica has.
#[derive(Clone, Debug)]
enum Step {
    /// Commits this number of writes as one group.
    Write(usize),
    /// Announces the blocks of the first list; those of the second cannot be fetched.
    Hear(Vec<prop::sample::Index>, Vec<prop::sample::Index>),
    Repair,
    Reannounce,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let drawn = |most| prop::collection::vec(any::<prop::sample::Index>(), 0..most);
    let step = prop_oneof![
        3 => (1_usize..4).prop_map(Step::Write),
        5 => (drawn(4), drawn(3)).prop_map(|(heard, missing)| Step::Hear(heard, missing)),
        1 => Just(Step::Repair),
        2 => Just(Step::Reannounce),
    ];
    prop::collection::vec((0..REPLICAS, step), 1..24)
}

/// Resolves drawn indices to blocks.
fn drawn(drawn: &[prop::sample::Index], all: &Blocks) -> Vec<SmallAddress> {
    let blocks: Vec<SmallAddress> = all.keys().copied().collect();
    match blocks.is_empty() {
        true => Vec::new(),
        false => drawn.iter().map(|at| *at.get(&blocks)).collect(),
    }
}

/// Returns `count` writes of a replica.
fn writes(replica: usize, count: usize, total: u64) -> Vec<(SmallKey, u64)> {
    let key = |key| SmallKey {
        direction: Direction::Incr,
        key,
        node: replica as u8,
        generation: 0,
    };
    (0..count as u8).map(|at| (key(at), total)).collect()
}

/// The expected state of a replica.
#[derive(Clone, Default)]
struct Expected {
    /// The blocks that were fetched or written here, and need not be fetched again.
    stored: Addresses,
    processed: Addresses,
    heads: Addresses,
    dirty: bool,
    heard: Addresses,
}

impl Expected {
    fn write(&mut self, written: &[SmallAddress]) {
        self.stored.extend(written);
        self.processed.extend(written);
        self.heads = written.last().copied().into_iter().collect();
    }

    fn hear(&mut self, heard: &[SmallAddress], all: &Blocks, missing: &Addresses) {
        if self.heads.is_empty() {
            let found = heard.iter().filter(|block| !missing.contains(block));
            self.heads.extend(found);
            self.stored.extend(&self.heads);
        }
        for block in heard {
            if !self.processed.contains(block) && self.obtain(*block, missing) {
                self.heads.insert(*block);
                self.process(*block, all, missing);
            }
        }
        self.heard.extend(heard);
    }

    fn repair(&mut self, all: &Blocks) {
        let below = |processed: &Addresses| {
            let mut parents = processed.iter().flat_map(|block| &all[block].parents);
            parents.find(|parent| !processed.contains(parent)).copied()
        };
        while let Some(block) = below(&self.processed) {
            self.process(block, all, &Addresses::new());
        }
        self.dirty = false;
    }

    fn obtain(&mut self, block: SmallAddress, missing: &Addresses) -> bool {
        self.stored.contains(&block) || !missing.contains(&block) && self.stored.insert(block)
    }

    /// Processes a block and its ancestors, stopping at unavailable blocks. A parent is no longer a head.
    fn process(&mut self, block: SmallAddress, all: &Blocks, missing: &Addresses) {
        let mut next = vec![block];
        while let Some(block) = next.pop() {
            self.processed.insert(block);
            for parent in &all[&block].parents {
                self.heads.remove(parent);
                if self.processed.contains(parent) {
                    continue;
                }
                match self.obtain(*parent, missing) {
                    true => next.push(*parent),
                    false => self.dirty = true,
                }
            }
        }
    }
}

/// Runs an input and its effects, and returns the blocks that were written or announced.
fn run(
    store: &mut Store<Small>,
    input: Input<Small>,
    all: &mut Blocks,
    missing: &Addresses,
) -> Vec<SmallAddress> {
    let mut said = Vec::new();
    let mut inputs = VecDeque::from([input]);
    while let Some(input) = inputs.pop_front() {
        let mut outputs = Vec::new();
        store.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Store(block) => {
                    let address = SmallAddress::of(&block);
                    all.insert(address, block);
                    said.push(address);
                    inputs.push_back(Input::Stored(Some(address)));
                }
                Output::Fetch { address, .. } => {
                    let found = (!missing.contains(&address)).then(|| Arc::clone(&all[&address]));
                    let outcome = found.map_or(Fetched::Unavailable, Fetched::Block);
                    inputs.push_back(Input::Fetched { address, outcome });
                }
                Output::Announce(heads) => said.extend(heads),
                Output::Write(_) | Output::Sync | Output::Put(_) | Output::Exchanged(_) => {}
            }
        }
    }
    said
}

/// Checks that a write's first block has the heads as parents, and that the others form a chain.
fn check_write(written: &[SmallAddress], heads: &Addresses, all: &Blocks) {
    let first = &all[&written[0]];
    assert!(first.parents.iter().eq(heads), "{written:?} on {heads:?}");
    let heights = heads.iter().map(|head| all[head].height);
    assert_eq!(first.height, 1 + heights.max().unwrap_or(0));
    for pair in written.windows(2) {
        assert_eq!(all[&pair[1]].parents, [pair[0]]);
        assert_eq!(all[&pair[1]].height, 1 + all[&pair[0]].height);
    }
}

proptest! {
    #![proptest_config(cases(2_000))]

    #[test]
    fn heads_marks_and_announcements_match_the_oracle(steps in steps()) {
        let mut all = Blocks::new();
        let mut stores = vec![Store::new(Disk::default()); REPLICAS];
        let mut expected = vec![Expected::default(); REPLICAS];
        for (total, (replica, step)) in (1..).zip(steps) {
            let (store, expected) = (&mut stores[replica], &mut expected[replica]);
            match step {
                Step::Write(count) => {
                    let heads = expected.heads.clone();
                    let writes = writes(replica, count, total);
                    let written = run(store, Input::PutAll(writes), &mut all, &Addresses::new());
                    prop_assert_eq!(written.len(), count);
                    check_write(&written, &heads, &all);
                    expected.write(&written);
                }
                Step::Hear(heard, missing) => {
                    let heard = drawn(&heard, &all);
                    let missing: Addresses = drawn(&missing, &all).into_iter().collect();
                    run(store, Input::Announced(heard.clone()), &mut all, &missing);
                    expected.hear(&heard, &all, &missing);
                }
                Step::Repair => {
                    run(store, Input::Repair, &mut all, &Addresses::new());
                    expected.repair(&all);
                }
                Step::Reannounce => {
                    let announced = run(store, Input::Reannounce, &mut all, &Addresses::new());
                    let unheard = expected.heads.difference(&expected.heard);
                    let unheard: Vec<_> = unheard.copied().collect();
                    prop_assert_eq!(announced, unheard);
                    expected.heard.clear();
                }
            }
            let disk = store.disk();
            let processed: Addresses = disk.processed.keys().copied().collect();
            prop_assert_eq!(&processed, &expected.processed);
            let heads: Addresses = disk.heads.keys().copied().collect();
            prop_assert_eq!(&heads, &expected.heads);
            for (head, height) in disk.heads.iter() {
                prop_assert_eq!(*height, all[head].height);
            }
            prop_assert_eq!(disk.dirty, expected.dirty);
        }
    }
}
