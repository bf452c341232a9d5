//! Nodes in a cluster with a peer that speaks only the block protocol (CTR-26 to CTR-29).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};

use common::served::until;
use concord_adapters::integrity::OnDamage;
use concord_adapters::peers::{self, Peers, Served};
use concord_adapters::{Address, Counter, Offline};
use concord_systems::broadcast::{PubSub as _, TOPIC};
use tempfile::TempDir;

use super::node::{KEY, add, config, reads, start};
use super::pruning::{Fetching, await_pruning};
use super::repair::{await_repair, damage, options, start_with};

const NAME: &str = "old";

struct BlockPeer {
    counter: Blocks,
    peers: Peers,
    announcements: Receiver<Vec<u8>>,
}

#[derive(Clone)]
struct Blocks(Arc<Mutex<Counter>>);

fn announcement(heads: &[Address]) -> Vec<u8> {
    [&[NAME.len() as u8], NAME.as_bytes(), heads.as_flattened()].concat()
}

impl Served for Blocks {
    fn answer(&self, question: &[u8]) -> Option<Vec<u8>> {
        let (address, [_, _]) = question.split_first_chunk()? else {
            return None;
        };
        let block = self.0.lock().unwrap().block(address)?;
        Some([&(block.len() as u32).to_be_bytes(), &block[..]].concat())
    }

    fn greeting(&self) -> Option<Vec<u8>> {
        let heads = self.0.lock().unwrap().heads();
        (!heads.is_empty()).then(|| announcement(&heads))
    }
}

impl BlockPeer {
    fn connect(counter: &Blocks, listener: &TcpListener, to: &[(&str, SocketAddr)]) -> Self {
        let like_a_node = config(Path::new(""), NAME, to);
        let config = peers::Config {
            name: like_a_node.name,
            listener: listener.try_clone().unwrap(),
            peers: like_a_node.peers,
            identity: None,
            limits: like_a_node.limits.connections,
        };
        let peers = Peers::start(config, counter.clone(), |_| {}).unwrap();
        let (sender, announcements) = channel();
        peers
            .subscribe(TOPIC, Box::new(move |message| drop(sender.send(message))))
            .unwrap();
        Self {
            counter: counter.clone(),
            peers,
            announcements,
        }
    }

    fn increment(&self) {
        let mut counter = self.counter.0.lock().unwrap();
        counter.increment(KEY, &mut Offline).unwrap();
        self.peers.say(TOPIC, announcement(&counter.heads()));
    }

    /// Merges announcements until the peer reads this value.
    #[track_caller]
    fn reads(&self, expected: u64) {
        let mut network = Fetching(|address: &Address| {
            let question = [&address[..], &[0, 1]].concat();
            let answer = self
                .peers
                .names()
                .find_map(|peer| self.peers.ask(peer, &question))?;
            Some(answer[4..].to_vec())
        });
        until(|| {
            let mut counter = self.counter.0.lock().unwrap();
            for message in self.announcements.try_iter() {
                let (heads, _) = message[1 + usize::from(message[0])..].as_chunks();
                let merged = counter.receive(heads, &mut network).unwrap().merged;
                let own = counter.generation().to_string();
                let is_own =
                    |block| String::from_utf8_lossy(&counter.block(block).unwrap()).contains(&own);
                assert!(
                    !merged.iter().any(is_own),
                    "a block peer that resumes would stop"
                );
            }
            match counter.read(KEY).unwrap() {
                value if value == expected => Ok(()),
                value => Err(format!("{value}, expected {expected}")),
            }
        });
    }
}

fn open(file: &Path) -> Blocks {
    Blocks(Arc::new(Mutex::new(Counter::open(file, NAME).unwrap())))
}

#[test]
#[ignore = "long"]
fn a_block_peer_converges_across_pruning_and_the_loss_of_its_disk() {
    let folder = TempDir::new().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let old_address = (NAME, listener.local_addr().unwrap());
    let a = start(folder.path(), "a", &[old_address]);
    let b = start(folder.path(), "b", &[old_address, ("a", a.address())]);
    // The counts of c reach the block peer only in blocks that other nodes create for them.
    let c = start(folder.path(), "c", &[("b", b.address())]);
    let nodes = [("a", a.address()), ("b", b.address())];

    let mut counter = open(&folder.path().join("first disk"));
    let mut expected = 0;
    for round in 0..3 {
        if round == 2 {
            counter = open(&folder.path().join("second disk"));
        }
        add(&c, 100);
        expected += 100;
        let old = BlockPeer::connect(&counter, &listener, &nodes);
        old.reads(expected);
        for node in [&a, &b, &c].repeat(3) {
            old.increment();
            add(node, 10);
            expected += 11;
        }
        [&a, &b, &c]
            .into_iter()
            .for_each(|node| reads(node, expected));
        old.reads(expected);
        assert_eq!(c.counter().status().heads, 0);
        old.peers.stop();
        [&a, &b].into_iter().for_each(await_pruning);
    }
    for node in [a, b, c] {
        node.shutdown().unwrap();
    }
}

#[test]
fn block_peer_repairs_a_node_that_keeps_blocks() {
    let folder = TempDir::new().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let peers = [(NAME, listener.local_addr().unwrap())];
    let mut options = options(OnDamage::Repair);
    options.keep_blocks = true;
    let counter = open(&folder.path().join(NAME));
    for (round, expected) in [(0, 11), (1, 22)] {
        let (a, _) = start_with(folder.path(), "a", &peers, &options).unwrap();
        assert_eq!(a.counter().status().is_repairing, round == 1);
        let old = BlockPeer::connect(&counter, &listener, &[("a", a.address())]);
        await_repair(&a);
        assert_eq!(a.counter().read(KEY), expected - 11);
        old.increment();
        add(&a, 10);
        reads(&a, expected);
        old.reads(expected);
        old.peers.stop();
        a.shutdown().unwrap();
        damage(&folder.path().join("a"), KEY);
    }
}
