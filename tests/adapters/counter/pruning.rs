//! Tests that a store keeps its entries, and keeps blocks only while they are needed (CTR-26, CTR-27).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::path::Path;

use common::served::until;
use concord_adapters::codec::{decode_block, encode_block, sha256};
use concord_adapters::counter::{Node, Options};
use concord_adapters::{
    Address, CallError, Counter, Database, Durability, Ids, MerkleTables, Network, Offline,
    SharedCounter, Unreachable,
};
use concord_systems::counter::Generation;
use concord_systems::merkle::Block;
use concord_systems::merkle::driver::Backend as _;
use tempfile::TempDir;

use super::node::{KEY, add, config, start};

type Store = Database<MerkleTables<Ids>>;

/// A network that fetches through a function.
pub(crate) struct Fetching<F>(pub(crate) F);

impl<F: FnMut(&Address) -> Option<Vec<u8>>> Network for Fetching<F> {
    fn announce(&mut self, _: &[Address]) -> Result<(), Unreachable> {
        Ok(())
    }

    fn fetch(&mut self, block: &Address) -> Option<Vec<u8>> {
        self.0(block)
    }
}

/// Commits one increment of each of 100 keys, `commits` times.
fn count(file: &Path, network: impl Network + Send + 'static, commits: u64) {
    let counter = SharedCounter::open(file, "a", network, Durability::OnDemand).unwrap();
    let mut writer = counter.writer();
    for _ in 0..commits {
        (1..100).for_each(|key| writer.increment(&format!("/{key}")).unwrap());
        writer.increment(KEY).unwrap();
        counter.commit().unwrap();
    }
}

/// Returns the numbers of entries and of blocks.
fn records(file: &Path) -> (usize, usize) {
    let disk = Store::open(file).unwrap().load().unwrap();
    (disk.entries.len(), disk.blocks.len())
}

pub(crate) fn await_pruning(node: &Node) {
    until(|| match node.counter().status() {
        status if status.heads == 0 => Ok(()),
        status => Err(format!("{status:?}")),
    });
}

fn size(file: &Path) -> u64 {
    fs::metadata(file).unwrap().len()
}

#[test]
#[ignore = "long"]
fn storage_does_not_grow_with_commits() {
    let folder = TempDir::new().unwrap();
    let [few, many] = [400, 1600].map(|commits| {
        let file = folder.path().join(commits.to_string());
        count(&file, Offline, commits);
        assert_eq!(records(&file), (100, 0));
        size(&file)
    });
    assert!(many <= 2 * few, "{few} and {many} bytes");
}

#[test]
#[ignore = "long"]
fn a_node_prunes_and_shrinks_a_store_with_history() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("a");
    count(&file, Fetching(|_: &_| None), 100);
    assert_eq!(records(&file), (100, 10_000));
    let before = size(&file);
    let node = start(folder.path(), "a", &[]);
    await_pruning(&node);
    assert!(
        size(&file) < before / 3,
        "{before}, then {} bytes",
        size(&file)
    );
    assert_eq!(node.counter().read(KEY), 100);
    node.shutdown().unwrap();
    assert_eq!(records(&file), (100, 0));
}

#[test]
fn a_node_can_keep_its_blocks() {
    let folder = TempDir::new().unwrap();
    let mut options = Options::default();
    options.keep_blocks = true;
    let node = Node::start_with(config(folder.path(), "a", &[]), options, |_| {}).unwrap();
    (0..3).for_each(|_| add(&node, 1));
    node.shutdown().unwrap();
    assert_eq!(records(&folder.path().join("a")), (1, 3));
}

#[test]
#[ignore = "long"]
fn a_pruned_store_still_replicates_by_blocks() {
    type Sync = fn(&Path, &mut Counter);
    let openers: [Sync; 4] = [
        |file, peer| {
            let source = Counter::open(file, "a").unwrap();
            peer.receive(
                &source.heads(),
                &mut Fetching(|block: &_| source.block(block)),
            )
            .unwrap();
        },
        |file, peer| {
            let source = Counter::on(Store::open(file).unwrap(), "a", Generation([1; 16])).unwrap();
            peer.receive(
                &source.heads(),
                &mut Fetching(|block: &_| source.block(block)),
            )
            .unwrap();
        },
        |file, peer| {
            let source = SharedCounter::open(file, "a", Offline, Durability::OnDemand).unwrap();
            peer.receive(
                &source.announcements(),
                &mut Fetching(|block: &_| source.block(block)),
            )
            .unwrap();
        },
        |file, peer| {
            let source =
                SharedCounter::open(file, "a", Fetching(|_: &_| None), Durability::OnDemand)
                    .unwrap();
            peer.receive(
                &source.heads(),
                &mut Fetching(|block: &_| source.block(block)),
            )
            .unwrap();
        },
    ];
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("a");
    let mut peer = Counter::open(folder.path().join("b"), "b").unwrap();
    for (round, sync) in (1..).zip(openers) {
        count(&file, Offline, 3);
        assert_eq!(records(&file).1, 0);
        sync(&file, &mut peer);
        assert_eq!(
            [KEY, "/99"].map(|key| peer.read(key).unwrap()),
            [3 * round; 2]
        );
        assert!(!peer.needs_repair());
    }
}

#[test]
fn a_program_that_exchanges_blocks_keeps_them_across_restarts() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("a");
    let mut peer = Counter::open(folder.path().join("b"), "b").unwrap();
    peer.increment(KEY, &mut Offline).unwrap();
    let counter = SharedCounter::open(&file, "a", Offline, Durability::OnDemand).unwrap();
    counter
        .receive_by(&peer.heads(), |block| peer.block(block))
        .unwrap();
    drop(counter);
    count(&file, Offline, 2);
    assert_eq!(records(&file), (101, 201));
}

#[test]
fn only_a_newer_own_block_stops_a_resumed_counter() {
    let folder = TempDir::new().unwrap();
    let mut counter = Counter::resume(folder.path().join("a"), "a").unwrap();
    (0..2).for_each(|_| counter.increment(KEY, &mut Offline).unwrap());
    let own = decode_block::<Ids>(&counter.block(&counter.heads()[0]).unwrap()).unwrap();
    for (height, is_newer) in [(own.height, false), (own.height + 1, true)] {
        let block = Block {
            height,
            parents: Vec::new(),
            ..own.clone()
        };
        let received = counter.receive(
            &[sha256(&block)],
            &mut Fetching(|_: &_| Some(encode_block(&block))),
        );
        assert_eq!(matches!(received, Err(CallError::Outdated)), is_newer);
    }
}
