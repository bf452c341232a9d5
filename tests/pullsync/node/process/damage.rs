//! Tests the detection and repair of damaged stores, and cluster names.

use std::fs::{self, File};
use std::io::{Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::process::Command;

use common::served::{Node, until};
use concord::systems::pullsync::limits::{BINS, MAX, MAX_MESSAGE};
use concord::systems::pullsync::{Address, Chunk, Mode, Real, Storage as _, chunk};
use serde_json::{Value, json};

use super::stores::holds;
use super::{Home, PULLER, SOURCE, generate, number};

/// Returns the chunks in the index of the source, which has exited.
fn indexed(home: &Home) -> Vec<Chunk<Real>> {
    let store = home.left("source", SOURCE);
    let scans = (0..BINS).map(|bin| store.scan(bin, 1, MAX, usize::MAX).expect("readable"));
    let entries = scans.flat_map(|scan| scan.entries);
    let chunks = entries.map(|(_, address)| store.chunk(&address).expect("readable"));
    chunks.map(|chunk| chunk.expect("held")).collect()
}

/// Fills the source, lets the puller copy its chunks, and stops both.
fn replicate(home: &Home, count: u64) -> Vec<Chunk<Real>> {
    let (mut source, listen) = home.source();
    generate(&mut source, count, 1);
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    holds(&mut puller, count);
    puller.close();
    source.close();
    indexed(home)
}

/// Flips a bit, in place, in every copy of `bytes` in the file.
fn damage(store: &Path, bytes: &[u8]) {
    let content = fs::read(store).expect("readable");
    let mut file = File::options().write(true).open(store).expect("writable");
    let mut copies = 0;
    for (position, window) in content.windows(bytes.len()).enumerate() {
        if window[0] == bytes[0] && window == bytes {
            file.seek(SeekFrom::Start(position as u64)).expect("a file");
            file.write_all(&[bytes[0] ^ 1]).expect("writable");
            copies += 1;
        }
    }
    assert!(copies > 0, "the bytes are not in the store");
}

fn payload(chunk: &Chunk<Real>) -> &[u8] {
    &chunk.data[8..24]
}

fn listen(node: &mut Node) -> String {
    let ready = node.ready();
    ready["listen"].as_str().expect("an address").to_owned()
}

fn answer(node: &mut Node, op: &str, address: Address) -> Value {
    node.tell(op, &json!({ "address": address }));
    node.hear()
}

fn says(node: &Node, text: &str) {
    until(|| {
        let stderr = node.complaints();
        stderr.contains(text).then_some(()).ok_or(stderr)
    });
}

/// Returns the exit code and the output of `concord verify` for the source's store.
fn verify(home: &Home) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    let output = command.arg("verify").arg(home.store("source")).output();
    let output = output.expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into())
}

fn assert_serves(node: &mut Node, chunks: &[Chunk<Real>]) {
    for chunk in chunks {
        let held = node.ask("get", &json!({"address": chunk.address}));
        assert_eq!(held["data"], data_encoding::HEXLOWER.encode(&chunk.data));
    }
}

#[cfg(unix)]
#[test]
fn repair_survives_a_restart_and_fetches_from_unpulled_bins() {
    let home = Home::new();
    let chunks = replicate(&home, 80);
    let store = home.store("source");
    damage(&store, payload(&chunks[0]));
    let damaged = fs::read(&store).expect("readable");
    assert_eq!(verify(&home).0, Some(1));
    let mut refusing = home.start("source", SOURCE, &[]);
    assert!(!refusing.wait().success());
    assert!(fs::read(&store).expect("readable") == damaged);

    let mut puller = home.start("puller", PULLER, &[]);
    let peer = listen(&mut puller);
    puller.freeze(|| {
        for arguments in [&["--peer", &peer][..], &[]] {
            let mut source = home.start("source", SOURCE, arguments);
            source.ready();
            assert_eq!(source.ask("status", &json!({}))["repairing"], true);
            for op in ["get", "delete"] {
                let refusal = answer(&mut source, op, chunks[0].address);
                assert_eq!(refusal["fails"], "repairing", "{refusal}");
            }
            let mut is_served = |chunk: &Chunk<Real>| {
                answer(&mut source, "get", chunk.address)["returns"].is_object()
            };
            assert!(chunks.iter().any(&mut is_served));
            source.kill();
        }
    });
    // At this depth, the node pulls nothing from its peer.
    let mut source = home.start("source", SOURCE, &["--peer", &peer, "--depth", "1"]);
    source.ready();
    says(&source, "the store is repaired");
    assert_eq!(source.ask("status", &json!({}))["repairing"], false);
    let restored = json!([chunks[0].address]);
    let evicted = source.ask("evict", &json!({"addresses": restored}));
    assert_eq!(evicted["skipped"], restored, "it is still an upload");
    assert_serves(&mut source, &chunks);
    assert!(!source.complaints().contains("still missing"));
    generate(&mut source, 5, 2);
    holds(&mut puller, 85);
    source.close();
    assert_eq!(verify(&home).0, Some(0));
    let evidence = fs::read(store.with_extension("redb.damaged.1"));
    assert!(evidence.expect("it is kept") == damaged);
}

#[test]
fn repair_restores_chunks_whose_addresses_are_lost_too() {
    let home = Home::new();
    let chunks = replicate(&home, 200);
    // The address is in a page of each table, and the format names the overlay.
    damage(&home.store("source"), &chunks[40].address.0);
    damage(&home.store("source"), b"concord/1 chunks");
    let mut puller = home.start("puller", PULLER, &[]);
    let peer = listen(&mut puller);
    let mut stranger = home.start("source", Address([0xf0; 32]), &["--peer", &peer]);
    assert!(!stranger.wait().success());
    says(&stranger, "another overlay");
    let mut source = home.start("source", SOURCE, &["--peer", &peer]);
    source.ready();
    says(&source, "the store is repaired");
    says(&source, "possibly others");
    assert_serves(&mut source, &chunks);
    holds(&mut source, 200);
    source.close();
    assert_eq!(verify(&home).0, Some(0));
}

#[test]
fn repair_restores_no_deleted_chunk() {
    let home = Home::new();
    let chunks = replicate(&home, 200);
    let mut store = home.left("source", SOURCE);
    assert_eq!(store.delete(&chunks[199].address), Ok(true));
    store.close().expect("nothing failed");
    // The repair does not know which chunks are lost, so it fetches all that the node lacks.
    damage(&home.store("source"), &chunks[40].address.0);
    let mut puller = home.start("puller", PULLER, &[]);
    let mut source = home.start("source", SOURCE, &["--peer", &listen(&mut puller)]);
    source.ready();
    says(&source, "the store is repaired");
    assert_serves(&mut source, &chunks[..199]);
    assert_eq!(source.ask("status", &json!({}))["chunks"], 199);
}

#[test]
fn accepted_loss_reports_the_missing_chunks() {
    let home = Home::new();
    let chunks = replicate(&home, 40);
    damage(&home.store("source"), payload(&chunks[0]));
    let mut source = home.start("source", SOURCE, &["--accept-loss"]);
    source.ready();
    let status = source.ask("status", &json!({}));
    assert_eq!(status["repairing"], false);
    let missing = 40 - number(&status["indexed"]);
    says(&source, &format!("still missing: {missing};"));
    let absent = answer(&mut source, "get", chunks[0].address);
    assert_eq!(absent["fails"], "not_found");
}

#[test]
fn unrestored_chunk_stays_lost_until_the_loss_is_accepted() {
    let home = Home::new();
    let chunks = replicate(&home, 40);
    damage(&home.store("source"), payload(&chunks[0]));
    damage(&home.store("source"), payload(&chunks[1]));
    let mut empty = home.start("empty", PULLER, &[]);
    let peer = listen(&mut empty);
    let mut source = home.start("source", SOURCE, &["--peer", &peer]);
    source.ready();
    says(&source, "still missing");
    source.ask("delete", &json!({"address": chunks[1].address}));
    source.kill();
    for (arguments, code) in [
        (&[][..], "lost"),
        (&["--accept-loss"], "not_found"),
        (&[], "not_found"),
    ] {
        let mut source = home.start("source", SOURCE, arguments);
        source.ready();
        assert_eq!(answer(&mut source, "get", chunks[0].address)["fails"], code);
        for address in [chunks[1].address, Address([9; 32])] {
            assert_eq!(answer(&mut source, "get", address)["fails"], "not_found");
        }
        source.close();
    }
}

#[test]
fn invalid_chunk_fails_verification_and_does_not_stall_the_puller() {
    let home = Home::new();
    let stamp = [[7; 32].as_slice(), &[0; 65]].concat();
    let chunks = (0_u32..).map(|seed| chunk::new(&seed.to_le_bytes()).expect("a short payload"));
    let chunks = chunks.filter(|(address, _)| chunk::proximity(&SOURCE, address) == 1);
    let chunks = chunks.take(60).map(|(address, data)| Chunk::<Real> {
        address,
        data,
        stamp: stamp.clone().into(),
    });
    let mut chunks: Vec<_> = chunks.collect();
    chunks[3].data = chunks[4].data.clone();
    let put = home.left("source", SOURCE).put(Mode::Upload, &chunks);
    put.expect("the store does not validate chunks");
    let (code, output) = verify(&home);
    assert_eq!(code, Some(1), "{output}");
    let address = format!("{:?}", chunks[3].address);
    assert!(output.contains(&address), "{output}");

    let (_source, peer) = home.source();
    let mut puller = home.start("puller", PULLER, &["--peer", &peer]);
    puller.ready();
    holds(&mut puller, 59);
    let interval = puller.ask("interval", &json!({"peer": SOURCE, "bin": 1}));
    assert_eq!(interval["set"], "1;1,3;5,1o", "all IDs but 4 are sealed");
}

#[test]
fn records_that_exceed_a_message_do_not_stall_the_puller() {
    let home = Home::new();
    let stamp = [[7; 32].as_slice(), &[0; 65]].concat();
    let chunks = (0_u32..).map(|seed| chunk::new(&seed.to_le_bytes()).expect("a short payload"));
    let chunks = chunks.filter(|(address, _)| chunk::proximity(&SOURCE, address) == 0);
    let chunks = chunks.take(10).map(|(address, data)| Chunk::<Real> {
        address,
        data,
        stamp: stamp.clone().into(),
    });
    let mut chunks: Vec<_> = chunks.collect();
    chunks[0].stamp = vec![7; MAX_MESSAGE].into();
    chunks[5].data = vec![7; MAX_MESSAGE].into();
    let put = home.left("source", SOURCE).put(Mode::Upload, &chunks);
    put.expect("the store does not validate chunks");

    let (_source, peer) = home.source();
    let mut puller = home.start("puller", PULLER, &["--peer", &peer]);
    puller.ready();
    holds(&mut puller, 8);
}

#[test]
fn cluster_name_is_stored_and_keeps_other_nodes_out() {
    let home = Home::new();
    let mut source = home.start("source", SOURCE, &["--cluster", "production"]);
    source.ready();
    generate(&mut source, 5, 1);
    source.close();
    let mut renamed = home.start("source", SOURCE, &["--cluster", "staging"]);
    assert!(!renamed.wait().success());
    says(&renamed, "belongs to cluster \"production\"");

    let (source, peer) = home.source();
    let others: [(_, &[_], _); 2] = [
        (
            "staging",
            &["--cluster", "staging"],
            "in cluster \"staging\"",
        ),
        ("unnamed", &[], "without a cluster name"),
    ];
    for (name, arguments, membership) in others {
        // Each address is dialled separately.
        let peers = ["--peer", &peer, "--peer", &peer];
        let mut other = home.start(name, PULLER, &[arguments, &peers].concat());
        other.ready();
        says(&other, "warning: refused a peer in cluster \"production\"");
        says(&source, &format!("warning: refused a peer {membership}"));
        assert_eq!(other.ask("status", &json!({}))["chunks"], 0);
    }
    let arguments = ["--cluster", "production", "--peer", &peer];
    let mut puller = home.start("puller", PULLER, &arguments);
    puller.ready();
    holds(&mut puller, 5);
    assert_eq!(source.complaints().matches("refused a peer").count(), 2);
}
