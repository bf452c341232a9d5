//! The `Process` that a counter node runs, on a store in memory.

use concord_cases::{KEYS, keys, sample, sample_each};
use concord_counter::process::{CommitMode, Incoming, MemoryStore, Options, Process, SyncPolicy};
use concord_counter::shell::Live;
use concord_counter::transfer::{Config, Message, Origin, Version};
use concord_counter::{Direction, Generation};

fn main() {
    concord_cases::main(&[
        ("counter/node/increment", increment),
        ("counter/node/read", read),
        ("counter/node/commit", commit),
        ("counter/node/merge", merge),
    ]);
}

type Node = Process<MemoryStore>;

const RUNNING: &str = "a store in memory never fails";

/// Returns a node that has counted each key once.
fn node() -> Node {
    let options = Options {
        syncs: SyncPolicy::OnDemand,
        ..Options::new(Config::new("a", Generation([1; 16])))
    };
    let Ok(mut node) = Process::open(MemoryStore::default(), options, Live::new());
    count_and_commit(&mut node, &keys());
    node
}

fn count_and_commit(node: &mut Node, keys: &[String]) {
    for key in keys {
        Process::count(&mut *node, Direction::Incr, key, 1).expect(RUNNING);
    }
    node.commit(&[], CommitMode::Written).expect(RUNNING);
}

fn increment() {
    let mut node = node();
    sample_each(&keys(), 25, |key| {
        Process::count(&mut node, Direction::Incr, key, 1).expect(RUNNING)
    });
}

fn read() {
    let node = node();
    sample_each(&keys(), 25, |key| {
        node.staging.try_read(key).expect("it is cached")
    });
}

/// An operation is an increment, with its share of the commits and of the checkpoints that they cause.
fn commit() {
    const COMMITS: usize = 5;
    let keys = keys();
    let mut node = node();
    let work = |()| (0..COMMITS).for_each(|_| count_and_commit(&mut node, &keys));
    sample(COMMITS * KEYS, || (), work);
}

/// Merges decoded messages that raise every key. An operation is an entry, with its share of the checkpoints.
fn merge() {
    const MESSAGES: usize = 2;
    let entry_key = |key| format!("/STATS/incr/{key}/b/{}", Generation([2; 16]));
    let keys = Vec::from_iter(keys().into_iter().map(entry_key));
    let mut version = Version::default();
    let mut next_message = || {
        version.priority += 1;
        version.total += 1;
        Message::Merge {
            entries: keys.iter().map(|key| (key, version)).collect(),
            depth: None,
        }
    };
    let mut node = node();
    sample(
        MESSAGES * KEYS,
        || [(); MESSAGES].map(|()| next_message()),
        |messages| messages.into_iter().for_each(|it| receive(&mut node, it)),
    );
}

/// Makes the calls of a connection that has decoded a message.
fn receive(node: &mut Node, message: Message) {
    const PEER: Origin<'_> = Origin {
        node: "b",
        connection: 1,
        incarnation: 1,
    };
    let mut incoming = Incoming::new(message.into_slices());
    while incoming.next_slice().is_some() {
        while node.prefetch(1, &mut incoming).expect(RUNNING) {}
        let earlier = node.staging.cache().sweep_end();
        while !node.prepare_merge(&mut incoming, earlier).expect(RUNNING) {}
        node.receive(PEER, &mut incoming).expect(RUNNING);
    }
    assert!(incoming.merged > 0, "the message raises its entries");
}
