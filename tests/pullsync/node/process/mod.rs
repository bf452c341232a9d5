//! Two nodes as processes on TCP: one has chunks, the other pulls them.

mod damage;
mod peers;
mod requests;
mod stores;

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use common::proxy::{Link, Proxy};
use common::served::{Node, scrape, until};
use concord::adapters::causal::write_certificates;
use concord::adapters::pullsync::ChunkStore;
use concord::systems::pullsync::limits::{BINS, MAX};
use concord::systems::pullsync::{Address, IntervalSet, Storage};
use serde_json::{Value, json};
use tempfile::TempDir;

const SOURCE: Address = Address([0x00; 32]);
const PULLER: Address = Address([0xff; 32]);
const BATCH: &str = "07";

/// The size of each store's page cache in bytes.
const CACHE: usize = 1 << 18;

/// The temporary folder for the nodes' files.
struct Home(TempDir);

impl Home {
    fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    fn store(&self, name: &str) -> PathBuf {
        self.0.path().join(format!("{name}.redb"))
    }

    fn start(&self, name: &'static str, overlay: Address, arguments: &[&str]) -> Node {
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(["pullsync", "node", "--overlay", &format!("{overlay:?}")]);
        command.args(["--batch", &BATCH.repeat(32), "--cache", &CACHE.to_string()]);
        command.arg("--store").arg(self.store(name)).args(arguments);
        let complaints = self.0.path().join(format!("{name}.stderr"));
        Node::start(name, command, complaints)
    }

    /// Starts the source node, and returns it with its address.
    fn source(&self) -> (Node, String) {
        let mut source = self.start("source", SOURCE, &[]);
        let ready = source.ready();
        let listen = ready["listen"].as_str().expect("an address").to_owned();
        (source, listen)
    }

    /// Opens the store of a node that has exited.
    fn left(&self, name: &str, overlay: Address) -> ChunkStore {
        ChunkStore::open(self.store(name), overlay, CACHE).expect("the node left it in order")
    }
}

#[test]
fn metrics_report_chunks_and_exchanges() {
    let home = Home::new();
    let mut node = home.start("source", SOURCE, &["--metrics", "127.0.0.1:0"]);
    let ready = node.ready();
    generate(&mut node, 5, 1);
    let metrics = scrape(&ready);
    for line in [
        "concord_pullsync_chunks 5",
        "concord_pullsync_exchanges_total{outcome=\"sealed\"} 0",
    ] {
        assert!(
            metrics.lines().any(|said| said == line),
            "{line}: {metrics}"
        );
    }
    node.close();
}

#[test]
fn tls_nodes_replicate_and_reject_an_uncertified_peer() {
    let home = Home::new();
    let folder = home.0.path();
    let names = ["source", "puller"].map(str::to_owned);
    write_certificates(folder, &names).expect("a new folder");
    let file = |name: &str| folder.join(name).display().to_string();
    let of = |name: &str| {
        let files = ["root.pem", &format!("{name}.pem"), &format!("{name}.key")].map(file);
        let flags = ["--ca", "--cert", "--key"].map(str::to_owned);
        let both = flags.into_iter().zip(files);
        both.flat_map(|(flag, file)| [flag, file])
            .collect::<Vec<_>>()
    };
    let start = |name, overlay, arguments: &[String]| {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        home.start(name, overlay, &arguments)
    };
    let mut source = start("source", SOURCE, &of("source"));
    let ready = source.ready();
    let listen = ready["listen"].as_str().expect("an address");
    generate(&mut source, 20, 3);
    let peer = ["--peer".to_owned(), format!("{listen},source")];
    let mut stranger = start("stranger", Address([0xfe; 32]), &peer);
    stranger.ready();
    let mut puller = start("puller", PULLER, &[&peer[..], &of("puller")].concat());
    puller.ready();
    replicated(&mut source, &mut puller, 20);
    let status = stranger.ask("status", &json!({}));
    assert_eq!(status["chunks"], 0, "{status}");
    [source, stranger, puller].into_iter().for_each(Node::close);
}

#[test]
fn breaking_connections_waste_little_traffic() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    generate(&mut source, 500, 1);
    let mut pull = |name: &'static str, quota: Option<usize>| {
        let link = Link::default();
        link.set_target(listen.parse().ok());
        link.set_quota(quota);
        let mut puller = home.start(name, PULLER, &["--peer", &link.address().to_string()]);
        puller.ready();
        replicated(&mut source, &mut puller, 500);
        let bytes = link.bytes();
        puller.close();
        bytes
    };
    let unbroken = pull("first", None);
    let broken = pull("second", Some(64 << 10));
    assert!(broken <= unbroken * 5 / 3, "{broken} against {unbroken}");
    source.close();
}

#[test]
#[ignore = "long"]
fn exchanges_that_wait_behind_others_on_a_slow_link_do_not_time_out() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    generate(&mut source, 400, 1);
    let target = listen.parse().expect("an address");
    let proxy = Proxy::throttled(target, Arc::new(AtomicU64::new(20_000)));
    let arguments = ["--peer", &proxy.address().to_string(), "--deadline", "3"];
    let mut puller = home.start("puller", PULLER, &arguments);
    puller.ready();
    replicated(&mut source, &mut puller, 400);
    assert_eq!(failed(&mut puller), 0);
    [source, puller].into_iter().for_each(Node::close);
}

fn generate(source: &mut Node, count: u64, seed: u64) {
    let args = json!({"count": count, "seed": seed});
    source.ask("generate", &args);
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

/// Waits until the puller holds `count` chunks and has sealed everything up to the cursors of the source.
fn replicated(source: &mut Node, puller: &mut Node, count: u64) {
    until(|| {
        let status = puller.ask("status", &json!({}));
        let cursors = source.ask("cursors", &json!({}));
        let is_sealed = |bin: u8| {
            let cursor = number(&cursors[usize::from(bin)]);
            let args = json!({"peer": SOURCE, "bin": bin});
            let set = puller.ask("interval", &args)["set"].take();
            let set = set
                .as_str()
                .map(|text| IntervalSet::decode(text.as_bytes()));
            let set = set.transpose().expect("a set");
            covers(set.as_ref(), cursor)
        };
        let is_done = status["indexed"] == count && (0..BINS).all(is_sealed);
        is_done.then_some(()).ok_or_else(|| status.to_string())
    });
}

/// Whether nothing up to the cursor is missing.
fn covers(set: Option<&IntervalSet>, cursor: u64) -> bool {
    cursor == 0 || set.is_some_and(|set| set.next(Some(cursor)).empty)
}

/// Checks the final stores: the puller has each of the source's chunks exactly once, and its sets cover them.
fn check(home: &Home, count: u64) {
    let source = home.left("source", SOURCE);
    let puller = home.left("puller", PULLER);
    let cursors = source.cursors().expect("readable");
    assert_eq!(cursors.iter().sum::<u64>(), count, "chunks of the source");
    for bin in 0..BINS {
        let cursor = cursors[usize::from(bin)];
        let entries = source
            .scan(bin, 1, MAX, usize::MAX)
            .expect("readable")
            .entries;
        assert_eq!(entries.len() as u64, cursor, "bin {bin}");
        for (_, address) in &entries {
            let chunk = source.chunk(address).expect("readable");
            assert!(chunk.is_some(), "{address:?}");
            assert_eq!(puller.chunk(address), Ok(chunk), "{address:?}");
            assert_eq!(puller.has(address), Ok(true), "{address:?}");
        }
        let set = puller.intervals(&SOURCE, bin).expect("readable");
        assert!(covers(set.as_ref(), cursor), "bin {bin}: {set:?}, {cursor}");
        assert!(set.is_none_or(|set| set.last() <= cursor), "bin {bin}");
    }
    // The cursors add up to the number of chunks, so no chunk was numbered twice.
    let assigned: u64 = puller.cursors().expect("readable").iter().sum();
    assert_eq!((puller.indexed(), assigned), (Ok(count), count));
    let synced = puller.synced().expect("readable");
    assert_eq!((synced.new, synced.again), (count, 0), "delivered twice");
    let back = source.synced().expect("readable");
    assert_eq!(
        (back.new, back.again),
        (0, 0),
        "delivered to where they came from"
    );
}

/// Returns the number of failed exchanges since the node started.
fn failed(node: &mut Node) -> u64 {
    let status = node.ask("status", &json!({}));
    number(&status["exchanges"]["failed"])
}

#[test]
fn exchanges_that_miss_their_deadline_are_repeated_and_leak_no_handler() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    generate(&mut source, 20, 1);
    let rate = Arc::new(AtomicU64::new(u64::MAX));
    let proxy = Proxy::throttled(listen.parse().expect("an address"), Arc::clone(&rate));
    let peer = proxy.address().to_string();
    // This live deadline is shorter than the half second for which the source awaits further chunks before an offer.
    let arguments = ["--peer", &peer, "--deadline", "1", "--live-deadline", "0.4"];
    let mut puller = home.start("puller", PULLER, &arguments);
    puller.ready();
    replicated(&mut source, &mut puller, 20);

    // At this rate, the proxy holds each block of 64 bytes for longer than either deadline.
    rate.store(32, Ordering::SeqCst);
    let failed_before = failed(&mut puller);
    generate(&mut source, 80, 2);
    until(|| {
        let has_failed = failed(&mut puller) > failed_before;
        has_failed
            .then_some(())
            .ok_or("no exchange has missed its deadline".to_owned())
    });
    rate.store(u64::MAX, Ordering::SeqCst);
    replicated(&mut source, &mut puller, 100);

    puller.close();
    until(|| {
        let status = source.ask("status", &json!({}));
        let is_idle = status["handlers"] == 0 && status["peers"] == json!([]);
        is_idle.then_some(()).ok_or_else(|| status.to_string())
    });
    source.close();
    check(&home, 100);
}

/// Peak resident memory of a process, in KiB.
#[cfg(target_os = "linux")]
fn peak(node: &Node) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", node.id())).expect("it runs");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.and_then(|peak| peak.trim().strip_suffix(" kB"));
    peak.expect("the line is there").parse().expect("a number")
}

/// Returns the peak memory of the source and the puller after syncing `count` full chunks.
#[cfg(target_os = "linux")]
fn peaks(count: u64) -> [u64; 2] {
    let home = Home::new();
    let (mut source, listen) = home.source();
    let file = home.0.path().join("file");
    let chunks = (0..count).flat_map(|at| at.to_le_bytes().repeat(512));
    fs::write(&file, Vec::from_iter(chunks)).expect("a new file");
    source.ask("upload", &json!({"file": file}));
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    replicated(&mut source, &mut puller, count);
    let peaks = [peak(&source), peak(&puller)];
    puller.close();
    source.close();
    check(&home, count);
    peaks
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "long"]
fn memory_does_not_grow_with_the_number_of_chunks_at_full_size() {
    let count = 1_000;
    let [few, many] = [count, 10 * count].map(peaks);
    println!(
        "pair: peak memory in KiB of source and puller: {few:?} with {count} chunks, {many:?} with 10 times as many"
    );
    for (few, many) in few.into_iter().zip(many) {
        // The peak varies by about 10 MiB between runs, because much of it is file-backed pages.
        let added = 9 * count * 4;
        assert!(many <= few + added / 2, "{few} KiB, then {many} KiB");
    }
}

#[test]
fn multipart_upload_round_trips_and_bad_requests_fail() {
    let home = Home::new();
    let file = home.0.path().join("file");
    let content: Vec<u8> = (0..10_000_u32).map(|at| (at / 100) as u8).collect();
    fs::write(&file, &content).expect("a new file");
    let (mut node, _) = home.source();
    let uploaded = node.ask("upload", &json!({"file": file}));
    let addresses = uploaded["addresses"].as_array().expect("a list");
    assert_eq!(addresses.len(), 3);
    let mut read = Vec::new();
    for address in addresses {
        let chunk = node.ask("get", &json!({"address": address}));
        let data = chunk["data"].as_str().expect("hex");
        read.extend(
            data_encoding::HEXLOWER
                .decode(data.as_bytes())
                .expect("hex")
                .split_off(8),
        );
        let put = json!({"mode": "upload", "chunks": [chunk]});
        assert_eq!(node.ask("put", &put)[0]["exists"], true);
    }
    assert_eq!(read, content);
    let foo = node.ask("upload", &json!({"payload": "666f6f"}));
    let address = "2387e8e7d8a48c2a9339c97c1dc3461a9a7aa07e994c5cb8b38fd7c1b3e6ea48";
    assert_eq!(foo["addresses"], json!([address]));
    assert_eq!(
        node.ask("delete", &json!({"address": address})),
        json!({"existed": true})
    );
    assert_eq!(
        node.ask("evict", &json!({"addresses": [address]})),
        json!({"skipped": []})
    );
    let cases = [
        ("get", json!({"address": address}), "not_found"),
        ("get", json!({"address": "00"}), "invalid_request"),
        ("fly", json!({}), "invalid_request"),
        ("upload", json!({"file": "/nowhere/at/all"}), "unreadable"),
        (
            "put",
            json!({"mode": "sync", "chunks": [{"address": address, "data": "00", "stamp": ""}]}),
            "invalid_chunk",
        ),
    ];
    for (op, args, code) in cases {
        node.tell(op, &args);
        let answer = node.hear();
        assert_eq!(answer["fails"], code, "{op} {args}: {answer}");
        assert!(answer["message"].is_string(), "{answer}");
    }
    node.close();
}
