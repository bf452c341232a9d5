//! Tests that an eviction relies only on copies that are intact in a peer's file.

use std::fs::{self, File};
use std::io::{Seek as _, SeekFrom, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use concord_adapters::integrity;
use concord_adapters::pullsync::{Config, Event, Limits, Node, Options};
use concord_pullsync::{Address, Batches, Chunk, Mode, Real, Storage as _, chunk};

/// A timeout that only a hang reaches.
const TIMEOUT: Duration = Duration::from_secs(60);

fn config(store: &Path, overlay: u8, peers: Vec<String>) -> Config {
    Config {
        overlay: Address([overlay; 32]),
        batches: Batches(Arc::new([[7; 32]].into())),
        depth: 0,
        store: store.to_owned(),
        listener: TcpListener::bind("127.0.0.1:0").unwrap(),
        peers,
        limits: Limits::default(),
    }
}

fn chunk(number: u8) -> Chunk<Real> {
    let (address, data) = chunk::new(&[number; 200]).unwrap();
    let stamp = vec![7; 97].into();
    Chunk {
        address,
        data,
        stamp,
    }
}

/// Flips a bit, in place, in every copy of `bytes` in the file.
fn damage(store: &Path, bytes: &[u8]) {
    let content = fs::read(store).unwrap();
    let mut file = File::options().write(true).open(store).unwrap();
    for (position, window) in (0..).zip(content.windows(bytes.len())) {
        if window == bytes {
            file.seek(SeekFrom::Start(position)).unwrap();
            file.write_all(&[bytes[0] ^ 1]).unwrap();
        }
    }
}

fn start_puller(folder: &Path, source: &Node) -> Node {
    let peers = vec![source.address().to_string()];
    let config = config(&folder.join("puller"), 2, peers);
    Node::start_with(config, Options::default(), |_| {}).unwrap()
}

fn await_held(is_held: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !is_held() {
        assert!(Instant::now() < deadline, "the chunks never arrive");
        thread::sleep(Duration::from_millis(10));
    }
}

#[cfg(unix)]
#[test]
fn chunk_stays_if_the_file_of_its_peer_is_removed_or_replaced() {
    for is_replaced in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let store = folder.path().join("source");
        let backup = folder.path().join("backup");
        let source = Node::start_with(config(&store, 1, vec![]), Options::default(), |_| {});
        let source = source.unwrap();
        fs::copy(&store, &backup).unwrap();
        source.requests().put(Mode::Upload, vec![chunk(1)]).unwrap();
        let puller = start_puller(folder.path(), &source);
        let puller = puller.requests();
        await_held(|| puller.inspect(|store| store.held()) == Ok(1));

        if is_replaced {
            fs::rename(&backup, &store).unwrap();
        } else {
            fs::remove_file(&store).unwrap();
        }
        let address = chunk(1).address;
        assert_eq!(puller.evict(vec![address]), Ok(vec![address]));
    }
}

#[cfg(unix)]
#[test]
fn chunk_stays_if_the_cache_of_its_peer_hides_a_damaged_page() {
    assert_damage_is_noticed(|store, victim| damage(store, &victim.data));
}

#[cfg(unix)]
#[test]
fn chunk_stays_if_the_cache_of_its_peer_hides_a_zeroed_header() {
    assert_damage_is_noticed(|store, _| {
        let mut file = File::options().write(true).open(store).unwrap();
        file.write_all(&[0; 4096]).unwrap();
    });
}

/// Asserts that a peer confirms no eviction after `inflict` has damaged its file, and reports that damage.
#[cfg(unix)]
fn assert_damage_is_noticed(inflict: impl FnOnce(&Path, &Chunk<Real>)) {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("source");
    let (sender, stops) = mpsc::channel();
    let source = Node::start_with(
        config(&store, 1, vec![]),
        Options::default(),
        move |event| {
            if let Event::Store(integrity::Event::Stopped(_)) = event {
                sender.send(()).unwrap();
            }
        },
    );
    let source = source.unwrap();
    // These fill several pages, so that a lookup passes a branch.
    let chunks = Vec::from_iter((1..=60).map(chunk));
    let addresses = Vec::from_iter(chunks.iter().map(|chunk| chunk.address));
    source.requests().put(Mode::Upload, chunks.clone()).unwrap();

    let puller = start_puller(folder.path(), &source);
    let puller = puller.requests();
    let await_chunks = || await_held(|| puller.inspect(|store| store.held()) == Ok(60));
    await_chunks();
    assert_eq!(puller.evict(addresses.clone()), Ok(vec![]));
    await_chunks();

    let victim = addresses[9];
    let intact = Ok(Some(chunks[9].clone()));
    inflict(&store, &chunks[9]);
    let cached = source.requests().inspect(|store| store.chunk(&victim));
    assert_eq!(cached, intact);
    assert_eq!(puller.evict(vec![victim]), Ok(vec![victim]));
    assert_eq!(puller.inspect(|store| store.chunk(&victim)), intact);
    assert_eq!(stops.try_recv(), Ok(()), "the peer reports its damage");
}
