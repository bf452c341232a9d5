//! Stores and peers of the releases that replicated by blocks (CTR-26 to CTR-28).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::peer::{Peer, framed};
use common::saved;
use concord_adapters::codec::{encode_block, sha256};
use concord_adapters::counter::{Event, Node};
use concord_adapters::{CounterTables, Database, Durability, Offline, SharedCounter, peers};
use concord_counter::Generation;
use concord_counter::keys::Text;
use concord_counter::transfer::{Config, Entries, Version};
use concord_merkle::driver::Backend as _;
use concord_merkle::{Block, value};
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use redb::{ReadableDatabase as _, ReadableTableMetadata as _, TableDefinition, TableHandle as _};
use tempfile::TempDir;

use super::node::{config, start};
use crate::simulated::{Flush, Simulated};

const BLOCKS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("blocks");
const META: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("meta");
const TIMEOUT: Duration = Duration::from_secs(60);

/// Copies a store that an earlier release wrote to the file `a` in a new folder.
fn saved_store(format: u8, name: &str) -> (TempDir, PathBuf) {
    let folder = TempDir::new().unwrap();
    saved::unpack(&format!("counter/format{format}"), folder.path());
    let file = folder.path().join("a");
    fs::rename(folder.path().join(format!("{name}.redb")), &file).unwrap();
    (folder, file)
}

fn open(file: &Path) -> SharedCounter {
    SharedCounter::open(file, "a", Offline, Durability::OnDemand).unwrap()
}

/// Returns the stored entries, without migrating the store.
fn entries(file: &Path) -> Entries {
    Database::<CounterTables>::open(file)
        .unwrap()
        .load()
        .unwrap()
}

fn has_blocks(file: &Path) -> bool {
    let database = redb::Database::open(file).unwrap();
    let from = database.begin_read().unwrap();
    let mut tables = from.list_tables().unwrap();
    tables.any(|table| table.name() == "blocks.runs")
        || !from.open_table(BLOCKS).unwrap().is_empty().unwrap()
}

#[test]
fn opening_removes_the_blocks_and_keeps_the_entries() {
    // The store of format 3 was written with `--keep-blocks`.
    for (format, name) in [(1, "counter"), (1, "shared"), (2, "a"), (2, "c"), (3, "e")] {
        let (_folder, file) = saved_store(format, name);
        let before = entries(&file);
        assert!(has_blocks(&file) && !before.is_empty(), "{format} {name}");
        let len = fs::metadata(&file).unwrap().len();
        open(&file).close().unwrap();
        assert!(!has_blocks(&file), "{format} {name}");
        assert_eq!(entries(&file), before, "{format} {name}");
        assert!(fs::metadata(&file).unwrap().len() <= len, "{format} {name}");
    }
}

/// Returns the entry of the node `z` for a counter.
fn entry(counter: &str, priority: u64, total: u64) -> (String, Version) {
    let key = format!("/STATS/incr/{counter}/z/{}", Generation([7; 16]));
    (key, Version { priority, total })
}

/// Adds blocks as an interrupted merge leaves them: unmarked, and above a parent that has not arrived.
fn add_unmerged_blocks(file: &Path, entries: impl IntoIterator<Item = (String, Version)>) {
    let database = redb::Database::open(file).unwrap();
    let to = database.begin_write().unwrap();
    for (key, version) in entries {
        let block = Block::<Text<[u8; 32]>> {
            height: version.priority,
            parents: vec![[9; 32]],
            key: key.into(),
            value: value::encode(version.total),
        };
        let mut blocks = to.open_table(BLOCKS).unwrap();
        blocks
            .insert(&sha256(&block)[..], &*encode_block(&block))
            .unwrap();
    }
    to.open_table(META)
        .unwrap()
        .insert("dirty", &[1][..])
        .unwrap();
    to.commit().unwrap();
}

#[test]
fn unmerged_blocks_are_joined_and_a_peer_refills_the_missing_ones() {
    for (format, name) in [(1, "counter"), (2, "a")] {
        let (folder, file) = saved_store(format, name);
        let mut expected = entries(&file);
        let (key, version) = expected
            .iter()
            .find(|(_, version)| version.priority > 1)
            .unwrap();
        let outdated = (
            key.to_owned(),
            Version {
                priority: 1,
                total: version.total + 1,
            },
        );
        let flag = ("/WITHHELD/STATS/incr/k/z/0".to_owned(), version);
        let arrived = [entry("arrived", 2, 20), entry("arrived", 3, 30)];
        add_unmerged_blocks(&file, arrived.clone().into_iter().chain([outdated, flag]));
        expected.merge(Entries::from_iter(arrived));
        let a = start(folder.path(), "a", &[]);
        assert_eq!(a.counter().snapshot().unwrap(), expected);

        let peer = open(&folder.path().join("z"));
        peer.merge(Entries::from_iter([entry("missing", 1, 10)]))
            .unwrap();
        peer.close().unwrap();
        let z = start(folder.path(), "z", &[("a", a.address())]);
        common::served::until(|| match a.counter().status() {
            status if status.is_complete && status.peers == ["z"] => Ok(()),
            status => Err(format!("{status:?}")),
        });
        assert_eq!(
            ["arrived", "missing"].map(|key| a.counter().read(key)),
            [30, 10]
        );
        for node in [a, z] {
            node.shutdown().unwrap();
        }
    }
}

#[test]
fn power_failure_during_the_migration_loses_nothing() {
    let (_folder, file) = saved_store(2, "a");
    let mut expected = entries(&file);
    add_unmerged_blocks(&file, [entry("arrived", 1, 5)]);
    expected.merge(Entries::from_iter([entry("arrived", 1, 5)]));
    let old = fs::read(&file).unwrap();
    let open = |disk: &Simulated| {
        let database = Database::with_backend("simulated", disk.clone()).ok()?;
        let config = Config::new("a", Generation([1; 16]));
        SharedCounter::on(database, config, Durability::OnDemand, 1 << 20).ok()
    };
    let rng = &mut ChaCha8Rng::seed_from_u64(common::seed());
    for operations in 1.. {
        let disk = Simulated::new(old.clone(), operations, Flush::Kept);
        let migrated = open(&disk);
        let survivor = Simulated::new(disk.survivor(rng), u64::MAX, Flush::Kept);
        let found = open(&survivor).map(|counter| counter.snapshot().unwrap());
        assert_eq!(found.as_ref(), Some(&expected), "{operations} operations");
        if migrated.is_some() {
            assert!(operations > 5);
            break;
        }
    }
}

/// Starts the node `a`, and returns it with the peers that it refuses as outdated.
fn start_refusing(folder: &Path, peers: &[(&str, SocketAddr)]) -> (Node, Receiver<String>) {
    let (sender, refused) = channel();
    let report = move |event: Event<'_>| {
        if let Event::Peers(peers::Event::Outdated { peer }) = event {
            sender.send(peer.to_owned()).unwrap();
        }
    };
    (
        Node::start(config(folder, "a", peers), report).unwrap(),
        refused,
    )
}

fn read_frame(socket: &mut TcpStream) -> Vec<u8> {
    let mut len = [0; 4];
    socket.read_exact(&mut len).unwrap();
    let mut frame = vec![0; u32::from_be_bytes(len) as usize];
    socket.read_exact(&mut frame).unwrap();
    frame
}

#[test]
fn dialed_peer_that_needs_blocks_is_refused_once() {
    let folder = TempDir::new().unwrap();
    let old = TcpListener::bind("127.0.0.1:0").unwrap();
    let (node, refused) = start_refusing(folder.path(), &[("old", old.local_addr().unwrap())]);
    // A node of format 2 takes the handshake for the request of an unknown block.
    for socket in old.incoming().take(6) {
        let mut socket = socket.unwrap();
        for response in [&b"concord-peers/1 old"[..], &[0]] {
            read_frame(&mut socket);
            socket.write_all(&framed(response)).unwrap();
        }
    }
    assert_eq!(refused.recv_timeout(TIMEOUT).unwrap(), "old");
    assert!(!node.counter().status().is_complete);
    drop(old);
    node.shutdown().unwrap();
    assert_eq!(refused.try_iter().count(), 0);
}

#[test]
fn subscriber_to_blocks_is_refused_but_a_request_for_a_block_is_answered() {
    let folder = TempDir::new().unwrap();
    let (node, refused) = start_refusing(folder.path(), &[]);
    let dial = |hello: &[u8]| {
        let mut socket = TcpStream::connect(node.address()).unwrap();
        socket.write_all(&framed(hello)).unwrap();
        assert_eq!(read_frame(&mut socket), b"concord-peers/1 a");
        socket
    };
    // A node that keeps blocks but has state transfer may ask for one, and then still sends its entries.
    let mut asking = dial(b"concord-peers/1 ask");
    asking.write_all(&framed(&[1; 34])).unwrap();
    assert_eq!(read_frame(&mut asking), [0]);
    let mut peer = Peer::connect(node.address(), "z", 1).unwrap();
    peer.send([entry("k", 900, 2)].into_iter()).unwrap();
    assert_eq!(
        (node.counter().read("k"), refused.try_iter().count()),
        (2, 0)
    );

    let mut subscriber = dial(b"concord-peers/1 listen /warpnet/stats/1.0.0");
    assert_eq!(subscriber.read(&mut [0]).unwrap(), 0, "it is closed");
    assert_eq!(refused.recv_timeout(TIMEOUT).unwrap(), "127.0.0.1");
    node.shutdown().unwrap();
}
