//! Tests stores that are killed, cloned or full, and batches that a node initially rejected.

use std::fs;

use common::served::{Node, until};
#[cfg(unix)]
use concord::systems::pullsync::Address;
use concord::systems::pullsync::Storage as _;
#[cfg(unix)]
use serde_json::Value;
use serde_json::json;

#[cfg(unix)]
use super::BATCH;
#[cfg(unix)]
use super::number;
use super::{Home, PULLER, SOURCE, generate};

pub(super) fn holds(node: &mut Node, count: u64) {
    until(|| {
        let status = node.ask("status", &json!({}));
        let is_done = status["indexed"] == count;
        is_done.then_some(()).ok_or_else(|| status.to_string())
    });
}

#[test]
fn only_a_store_that_was_shut_down_vouches_for_its_ids() {
    for (is_killed, vouched) in [(false, 6), (true, 0)] {
        let home = Home::new();
        let (mut source, _) = home.source();
        generate(&mut source, 6, 1);
        if is_killed {
            source.kill();
        } else {
            source.close();
        }
        let epochs = home.left("source", SOURCE).epochs().expect("readable");
        assert_eq!(epochs[1].cursors.iter().sum::<u64>(), vouched);
    }
}

#[test]
fn a_node_pulls_from_a_peer_and_its_clone_and_warns() {
    let home = Home::new();
    let (mut source, _) = home.source();
    generate(&mut source, 6, 1);
    source.close();
    fs::copy(home.store("source"), home.store("clone")).expect("the node has ended");
    let (mut source, listen) = home.source();
    let mut clone = home.start("clone", SOURCE, &[]);
    let ready = clone.ready();
    let clone_listen = ready["listen"].as_str().expect("an address");
    let peers = ["--peer", &listen, "--peer", clone_listen];
    let mut puller = home.start("puller", PULLER, &peers);
    puller.ready();
    // Both assign the same ids to different chunks.
    generate(&mut source, 6, 2);
    generate(&mut clone, 6, 3);
    holds(&mut puller, 18);
    let warning = format!("warning: two running nodes have the overlay {SOURCE:?}");
    until(|| {
        let stderr = puller.complaints();
        stderr.contains(&warning).then_some(()).ok_or(stderr)
    });
    clone.close();
    generate(&mut source, 6, 4);
    holds(&mut puller, 24);
    until(|| {
        let peers = puller.ask("status", &json!({}))["peers"].take();
        let has_no_alias = peers[0]["overlay"] == json!(SOURCE) && peers[1].is_null();
        has_no_alias.then_some(()).ok_or_else(|| peers.to_string())
    });
}

#[test]
fn chunks_of_a_rejected_batch_arrive_once_it_is_accepted() {
    let home = Home::new();
    let batch = "08".repeat(32);
    let mut source = home.start("source", SOURCE, &["--batch", &batch]);
    let listen = source.ready()["listen"]
        .as_str()
        .expect("an address")
        .to_owned();
    generate(&mut source, 5, 1);
    let others = json!({"count": 4, "seed": 2, "order": 1, "batch": batch});
    source.ask("generate", &others);
    let peer = ["--peer", &listen];
    let mut puller = home.start("puller", PULLER, &peer);
    puller.ready();
    until(|| {
        let status = puller.ask("status", &json!({}));
        let is_done = status["exchanges"]["rejected"] == 4 && status["indexed"] == 5;
        is_done.then_some(()).ok_or_else(|| status.to_string())
    });
    puller.close();
    let mut puller = home.start(
        "puller",
        PULLER,
        &[&peer[..], &["--batch", &batch]].concat(),
    );
    puller.ready();
    holds(&mut puller, 9);
    puller.close();
    source.close();
    let said = fs::read_to_string(home.0.path().join("puller.stderr")).expect("it is there");
    assert_eq!(said.matches("--batch").count(), 1, "{said}");
}

/// A node whose files cannot grow beyond 1 MB, as on a full disk.
#[cfg(unix)]
fn confined(home: &Home, name: &'static str, overlay: Address, arguments: &[&str]) -> Node {
    let mut command = std::process::Command::new("sh");
    let limited = "ulimit -f 2100; exec \"$0\" \"$@\"";
    command.args(["-c", limited, env!("CARGO_BIN_EXE_concord")]);
    command.args(["pullsync", "node", "--overlay", &format!("{overlay:?}")]);
    command.args(["--batch", &BATCH.repeat(32), "--store"]);
    command.arg(home.store(name)).args(arguments);
    Node::start(name, command, home.0.path().join(format!("{name}.stderr")))
}

#[cfg(unix)]
#[test]
#[ignore = "long"]
fn node_exits_on_a_full_disk_and_recovers_with_space() {
    let home = Home::new();
    let file = home.0.path().join("file");
    let content: Vec<u8> = (0..1_u32 << 19).flat_map(u32::to_le_bytes).collect();
    fs::write(&file, content).expect("a new file");
    let upload = json!({"file": file});

    // The source fills its disk with an upload.
    let mut source = confined(&home, "source", SOURCE, &[]);
    source.ready();
    generate(&mut source, 9, 1);
    source.tell("upload", &upload);
    let answer = source.hear();
    assert_eq!(answer["fails"], "store_failed", "{answer}");
    let message = answer["message"].as_str().expect("a reason").to_owned();
    source.ends_with(70, &message);

    let (mut source, listen) = home.source();
    let status = source.ask("status", &json!({}));
    assert!(number(&status["indexed"]) >= 9, "{status}");
    let addresses = source.ask("upload", &upload)["addresses"].take();
    assert_eq!(addresses.as_array().map(Vec::len), Some(512));

    // The puller fills its disk with pulled chunks.
    let mut puller = confined(&home, "puller", PULLER, &["--peer", &listen]);
    puller.ready();
    puller.ends_with(70, "the storage failed");
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    let status: Value = source.ask("status", &json!({}));
    holds(&mut puller, number(&status["indexed"]));
    puller.close();
    source.close();
}
