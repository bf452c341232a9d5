//! Compares one replica of the Merkle store with a reference that states spec CTR-16 to CTR-20 over sets of blocks.
//!
//! The replica runs twice: once with all blocks in memory, and once releasing unneeded blocks after every step.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::{self, Durable, Host};
use concord_systems::merkle::{
    self, Disk, Exchanged, Fetched, Ids, Input, Lookups, Output, Records, Store, Strategies,
    WalkRoot, Write,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::readable;
use crate::registry::Precompiled;

/// Returns the model `counter/store`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Replica>()
}

/// The store's identifier types for this model, in which a block's address is its index in the DAG.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
struct Indexed;

impl Ids for Indexed {
    type Key = u8;
    type Value = u8;
    type Address = usize;
}

type Block = Arc<merkle::Block<Indexed>>;

/// The peers' blocks as height, parents, key and value: two roots that tie in height, a diamond whose sides write
/// equal entries, and a block that joins everything.
const REMOTE: [(u64, &[usize], u8, u8); 6] = [
    (1, &[], 0, 2),
    (1, &[], 0, 3),
    (2, &[0], 1, 1),
    (2, &[0], 1, 1),
    (3, &[2, 3], 0, 1),
    (4, &[1, 4], 1, 0),
];

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Announce {
        blocks: Vec<usize>,
        unavailable: Option<usize>,
    },
    Repair {
        unavailable: Option<usize>,
    },
    Put {
        keys: u8,
    },
    FailedPut,
    Reannounce,
    Restart,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Replica {
    strategies: Strategies,
    whole: Store<Indexed>,
    working: Store<Indexed>,
    reference: Reference,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Reference {
    dag: Vec<Block>,
    processed: BTreeSet<usize>,
    heads: BTreeSet<usize>,
    heard: BTreeSet<usize>,
    dirty: bool,
}

impl Reference {
    /// Merges a block and its ancestors. Returns whether they include the `unavailable` block.
    fn walk(&mut self, block: usize, unavailable: Option<usize>) -> bool {
        self.processed.insert(block);
        let mut is_missing = false;
        for &parent in &Arc::clone(&self.dag[block]).parents {
            self.heads.remove(&parent);
            if !self.processed.contains(&parent) {
                is_missing |= Some(parent) == unavailable || self.walk(parent, unavailable);
            }
        }
        is_missing
    }

    /// Merges the announced blocks. Returns whether the unavailable block was needed.
    fn announce(&mut self, blocks: &[usize], unavailable: Option<usize>) -> bool {
        let mut is_missing = false;
        for &block in blocks {
            self.heard.insert(block);
            if Some(block) == unavailable {
                is_missing = true;
            } else if !self.processed.contains(&block) {
                self.heads.insert(block);
                if self.walk(block, unavailable) {
                    (self.dirty, is_missing) = (true, true);
                }
            }
        }
        is_missing
    }

    /// Merges all ancestors of the heads. Returns whether the unavailable block was needed.
    fn repair(&mut self, unavailable: Option<usize>) -> bool {
        let mut queue: VecDeque<_> = self.heads.iter().copied().collect();
        while let Some(block) = queue.pop_front() {
            if Some(block) == unavailable {
                return true;
            }
            if !self.processed.contains(&block) {
                self.walk(block, unavailable);
            }
            queue.extend(&self.dag[block].parents);
        }
        self.dirty = false;
        false
    }

    fn put(&mut self, key: u8) {
        let heights = self.heads.iter().map(|head| self.dag[*head].height);
        let height = heights.max().unwrap_or(0) + 1;
        let parents = self.heads.iter().copied().collect();
        self.heads = [self.dag.len()].into();
        self.processed.insert(self.dag.len());
        self.dag.push(Arc::new(merkle::Block {
            height,
            parents,
            key,
            value: 0,
        }));
    }

    fn is_ancestor(&self, ancestor: usize, block: usize) -> bool {
        let mut parents = self.dag[block].parents.iter();
        ancestor == block || parents.any(|parent| self.is_ancestor(ancestor, *parent))
    }

    fn is_closed(&self) -> bool {
        let mut parents = self
            .processed
            .iter()
            .flat_map(|block| &self.dag[*block].parents);
        parents.all(|parent| self.processed.contains(parent))
    }

    fn disk(&self) -> Disk<Indexed> {
        let blocks = || {
            self.processed
                .iter()
                .map(|at| (*at, Arc::clone(&self.dag[*at])))
        };
        let mut entries = BTreeMap::new();
        for (_, block) in blocks() {
            let entry = entries.entry(block.key).or_default();
            *entry = (block.height, block.value).max(*entry);
        }
        let entries = entries.into_iter();
        Disk {
            blocks: blocks().collect(),
            entries: entries
                .map(|(key, (priority, value))| (key, merkle::Entry { priority, value }))
                .collect(),
            processed: self.processed.iter().map(|at| (*at, ())).collect(),
            heads: self
                .heads
                .iter()
                .map(|at| (*at, self.dag[*at].height))
                .collect(),
            dirty: self.dirty,
        }
    }
}

/// A Merkle store without a counter on top, wrapped so that [`driver::exchange`] can drive it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Driven(Store<Indexed>);

impl concord_systems::machine::Machine for Driven {
    type Input = Input<Indexed>;
    type Output = Output<Indexed>;

    fn step(&mut self, input: Self::Input, outputs: &mut Vec<Self::Output>) {
        self.0.step(input, outputs);
    }
}

impl Host for Driven {
    type Ids = Indexed;

    fn store(&self) -> Option<&Store<Indexed>> {
        Some(&self.0)
    }

    fn wrap(input: Self::Input) -> Self::Input {
        input
    }

    fn unwrap(output: Self::Output) -> Result<Self::Output, Self::Output> {
        Ok(output)
    }
}

fn find(disk: &Disk<Indexed>, lookups: &Lookups<Indexed>) -> Records<Indexed> {
    if lookups.is_empty() {
        return Records::default();
    }
    let entry = |key: &u8| Some((*key, disk.entries.get(key)?.clone()));
    let blocks = lookups.blocks.iter().copied();
    Records {
        entries: lookups.keys.iter().filter_map(entry).collect(),
        processed: blocks
            .filter(|block| disk.processed.contains(block))
            .collect(),
    }
}

/// Applies a write, and checks that it changes the disk and leaves it consistent if the node crashes now.
fn persist(disk: &mut Disk<Indexed>, write: &Write<Indexed>) -> Comparison {
    let before = disk.clone();
    disk.apply(write);
    let has_hole =
        !disk.processed_is_closed() || disk.heads.keys().any(|head| !disk.processed.contains(head));
    let fault = if *disk == before {
        "changes nothing"
    } else if has_hole && !disk.dirty {
        "leaves an unmarked hole"
    } else if !disk.heads_cover_processed() {
        "leaves a merged block that no head covers"
    } else {
        return Ok(());
    };
    Err(format!("{write:?} {fault}"))
}

impl Replica {
    /// Runs an input to its end on both stores, and returns the outputs that report a result.
    fn run(
        &mut self,
        input: Input<Indexed>,
        unavailable: Option<usize>,
        mut address: Option<usize>,
    ) -> Result<Vec<Output<Indexed>>, String> {
        let mut disk = self.whole.disk().clone();
        let (mut next, mut results) = (Some(input), Vec::new());
        // An announced block and a parent each take at most two fetches.
        for _ in 0..4 * REMOTE.len() {
            let Some(input) = next.take() else {
                compare_disks("the disk after all writes", &disk, &self.reference.disk())?;
                compare_disks("the image in memory", self.whole.disk(), &disk)?;
                return Ok(results);
            };
            let (mut outputs, mut of_working) = (Vec::new(), Vec::new());
            self.working
                .supply(find(&disk, &self.working.lookups(&input)));
            self.working.step(input.clone(), &mut of_working);
            self.whole.step(input, &mut outputs);
            compare!("the outputs with a working image", of_working, outputs);
            let mut is_synced = true;
            for output in outputs {
                match output {
                    Output::Write(write) => {
                        persist(&mut disk, &write)?;
                        is_synced = false;
                    }
                    Output::Sync if !is_synced => is_synced = true,
                    output if !is_synced => return Err(format!("{output:?} precedes the sync")),
                    Output::Store(block) => {
                        next = Some(Input::Stored(address));
                        if let Some(address) = &mut address {
                            disk.blocks.insert(*address, block);
                            *address += 1;
                        }
                    }
                    Output::Fetch { address, .. } => {
                        let outcome = match Some(address) == unavailable {
                            true if address % 2 == 0 => Fetched::Unreadable,
                            true => Fetched::Unavailable,
                            false => Fetched::Block(Arc::clone(&self.reference.dag[address])),
                        };
                        next = Some(Input::Fetched { address, outcome });
                    }
                    result => results.push(result),
                }
            }
            compare!(
                "whether the records are released",
                self.working.release_records(),
                next.is_none() && !disk.dirty
            );
        }
        Err("the store keeps fetching".to_owned())
    }

    fn exchange(&mut self, input: Input<Indexed>, unavailable: Option<usize>) -> Comparison {
        let reference = &mut self.reference;
        let before = reference.processed.clone();
        let is_missing = match &input {
            Input::Announced(blocks) => reference.announce(blocks, unavailable),
            _ => reference.repair(unavailable),
        };
        let expected = Exchanged {
            dirty: reference.dirty,
            merged: reference.processed.difference(&before).copied().collect(),
            missing: Vec::from_iter(unavailable.filter(|_| is_missing)),
        };
        let mut driven = Driven(self.whole.clone());
        let mut disk = self.whole.disk().clone();
        compare!(
            "the result of the exchange",
            self.run(input.clone(), unavailable, None)?,
            [Output::Exchanged(expected.clone())]
        );

        let fetch =
            |at: &usize| (Some(*at) != unavailable).then(|| Arc::clone(&self.reference.dag[*at]));
        let Ok(exchanged) = driver::exchange(&mut driven, input, fetch, |durable| {
            if let Durable::Write(write) = durable {
                disk.apply(write);
            }
            Ok::<_, Infallible>(())
        });
        compare!(
            "the result and the disk of the driver",
            (exchanged, &disk),
            (Some(expected), self.whole.disk())
        );
        Ok(())
    }

    fn restart(&mut self) -> Comparison {
        let disk = self.whole.disk().clone();
        let mut image = Disk {
            entries: Default::default(),
            processed: Default::default(),
            ..self.working.disk().clone()
        };
        let Ok(()) = image.supply_working(|lookups| Ok::<_, Infallible>(find(&disk, lookups)));
        if !disk.dirty {
            compare!(
                "the working image after a restart",
                image,
                *self.working.disk()
            );
        }
        self.working = Store::open(image, self.strategies);
        self.whole = Store::open(disk, self.strategies);
        self.reference.heard.clear();
        Ok(())
    }
}

impl Pair for Replica {
    type Strategies = Strategies;
    type Action = Action;

    const NAME: &str = "counter/store";
    const STATEMENT: &str = comparison!(
        "Entries, heads, the dirty flag and all results match CTR-16 to \
        CTR-20, whether or not blocks are released from memory. Every write changes the disk, is \
        crash-safe, and is synced before any other output."
    );
    const WITNESS: (&str, &str) = (
        "blocks_released",
        "The replica merged every remote block and keeps only its head in memory.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "heads_accumulate",
        statement: "A DAG walk keeps the old heads that it reaches instead of replacing them.",
        seed: |strategies| strategies.walk_root = WalkRoot::BesideHeads,
    }];
    const SETUPS: &[&str] = &["empty"];
    const KINDS: &[&str] = &["announce", "repair", "put", "reannounce", "restart"];
    const STEPS: u8 = 3;

    fn new(_: &str, strategies: Strategies) -> Self {
        let dag = REMOTE.map(|(height, parents, key, value)| {
            Arc::new(merkle::Block {
                height,
                parents: parents.into(),
                key,
                value,
            })
        });
        let whole = Store::open(Disk::default(), strategies);
        let reference = Reference {
            dag: dag.into(),
            ..Reference::default()
        };
        Self {
            strategies,
            working: whole.clone(),
            whole,
            reference,
        }
    }

    fn actions(&self) -> Vec<Action> {
        let reference = &self.reference;
        let needed = |roots: &[usize]| {
            let absent = (0..REMOTE.len()).filter(|block| !reference.processed.contains(block));
            let needed = absent.filter(|block| {
                roots
                    .iter()
                    .any(|root| reference.is_ancestor(*block, *root))
            });
            Vec::from_iter([None].into_iter().chain(needed.map(Some)))
        };
        let mut actions = vec![
            Action::Put { keys: 1 },
            Action::Put { keys: 2 },
            Action::FailedPut,
            Action::Reannounce,
            Action::Restart,
        ];
        for blocks in [&[0][..], &[1, 2], &[3, 0], &[4], &[5]] {
            for unavailable in needed(blocks) {
                actions.push(Action::Announce {
                    blocks: blocks.into(),
                    unavailable,
                });
            }
        }
        let needed = needed(&Vec::from_iter(reference.heads.iter().copied()));
        actions.extend(
            needed
                .into_iter()
                .map(|unavailable| Action::Repair { unavailable }),
        );
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Announce { .. } => "announce",
            Action::Repair { .. } => "repair",
            Action::Put { .. } | Action::FailedPut => "put",
            Action::Reannounce => "reannounce",
            Action::Restart => "restart",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Announce {
                blocks,
                unavailable,
            } => self.exchange(Input::Announced(blocks), unavailable)?,
            Action::Repair { unavailable } => self.exchange(Input::Repair, unavailable)?,
            Action::Put { keys } => {
                let first = self.reference.dag.len();
                (0..keys).for_each(|key| self.reference.put(key));
                let input = Input::PutAll((0..keys).map(|key| (key, 0)).collect());
                let last = self.reference.dag.len() - 1;
                compare!(
                    "the result of the put",
                    self.run(input, None, Some(first))?,
                    [Output::Put(Some(last))]
                );
            }
            Action::FailedPut => compare!(
                "the result of the failed put",
                self.run(Input::Put { key: 0, value: 0 }, None, None)?,
                [Output::Put(None)]
            ),
            Action::Reannounce => {
                let heard = std::mem::take(&mut self.reference.heard);
                let heads = Vec::from_iter(&self.reference.heads - &heard);
                let expected = (!heads.is_empty()).then_some(Output::Announce(heads));
                compare!(
                    "the announcement",
                    self.run(Input::Reannounce, None, None)?,
                    expected.as_slice()
                );
            }
            Action::Restart => self.restart()?,
        }
        compare!(
            "whether all parents of processed blocks are processed",
            self.whole.disk().processed_is_closed(),
            self.reference.is_closed()
        );
        let Reference {
            processed,
            heads,
            heard,
            dirty,
            ..
        } = &mut self.reference;
        heard.retain(|block| heads.contains(block) || !processed.contains(block));
        compare!(
            "whether any announcement is remembered",
            self.whole.has_heard(),
            !heard.is_empty()
        );
        compare!(
            "the unannounced heads",
            self.whole.unannounced(),
            Vec::from_iter(&*heads - heard)
        );
        if !*dirty {
            let kept = self.working.disk();
            compare!(
                "the blocks in the working image",
                BTreeSet::from_iter(kept.blocks.keys().copied()),
                *heads
            );
            compare!(
                "the number of entries in the working image",
                kept.entries.len(),
                0
            );
        }
        Ok(())
    }

    fn describe(action: &Action) -> String {
        let except = |block: &Option<usize>| {
            block.map_or(String::new(), |block| {
                format!(", block {block} is unavailable")
            })
        };
        match action {
            Action::Announce {
                blocks,
                unavailable,
            } => format!(
                "a peer announces the blocks {blocks:?}{}",
                except(unavailable)
            ),
            Action::Repair { unavailable } => format!("repair{}", except(unavailable)),
            Action::Put { keys } => format!("put {}", readable::counted((*keys).into(), "key")),
            Action::FailedPut => "put, which the disk fails".to_owned(),
            Action::Reannounce => "reannounce".to_owned(),
            Action::Restart => "restart".to_owned(),
        }
    }

    fn displayed(&self) -> Value {
        readable::parts([
            ("code", displayed_disk(self.whole.disk())),
            ("reference", displayed_disk(&self.reference.disk())),
        ])
    }

    fn is_witness(&self) -> bool {
        let is_merged = (0..REMOTE.len()).all(|block| self.reference.processed.contains(&block));
        is_merged && self.working.disk().blocks.len() == 1
    }
}

fn displayed_disk(disk: &Disk<Indexed>) -> Value {
    crate::merkle::readable(disk, |address, block| {
        format!("block {address} with parents {:?}", block.parents)
    })
}

/// Compares two disks. The cause of a mismatch lists only the parts that differ.
fn compare_disks(subject: &str, actual: &Disk<Indexed>, expected: &Disk<Indexed>) -> Comparison {
    let differences = |disk: &Disk<Indexed>| {
        let other = displayed_disk(if disk == actual { expected } else { actual });
        let mut parts = displayed_disk(disk);
        if let Value::Object(parts) = &mut parts {
            parts.retain(|name, part| other[name] != *part);
        }
        readable::compact(&parts)
    };
    compare!(subject, *actual, *expected, differences);
    Ok(())
}
