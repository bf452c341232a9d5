//! Tests the requests and the flags that a node refuses, and the chunks that an eviction skips.

use super::stores::holds;
use super::*;

fn upload(node: &mut Node, payload: &str) -> Value {
    node.ask("upload", &json!({"payload": payload}))["addresses"][0].take()
}

#[track_caller]
fn refusal(node: &mut Node, op: &str, args: &Value, code: &str) -> String {
    node.tell(op, args);
    let answer = node.hear();
    assert_eq!(answer["fails"], code, "{op} {args}: {answer}");
    answer["message"].as_str().expect("a reason").to_owned()
}

#[test]
fn eviction_skips_and_lists_uploads_even_after_a_kill() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    let pulled = upload(&mut source, "01");
    let pulled_and_uploaded = upload(&mut source, "02");
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    holds(&mut puller, 2);
    let uploaded = upload(&mut puller, "03");
    upload(&mut puller, "02");
    puller.kill();

    // At this depth, the node does not pull again what it evicts.
    let mut puller = home.start("puller", PULLER, &["--peer", &listen, "--depth", "31"]);
    puller.ready();
    let all = json!({"addresses": [pulled, pulled_and_uploaded, uploaded]});
    evicts_all_but(&mut puller, &all, &json!([pulled_and_uploaded, uploaded]));
    refusal(&mut puller, "get", &json!({"address": pulled}), "not_found");
    assert_eq!(puller.ask("status", &json!({}))["chunks"], 2);
    puller.ask("delete", &json!({"address": uploaded}));
    assert_eq!(puller.ask("status", &json!({}))["chunks"], 1);
    [source, puller].into_iter().for_each(Node::close);
}

/// Repeats an eviction until the node has met the peers that confirm its chunks.
#[track_caller]
fn evicts_all_but(node: &mut Node, request: &Value, skipped: &Value) {
    until(|| {
        let answer = node.ask("evict", request);
        (answer["skipped"] == *skipped)
            .then_some(())
            .ok_or(answer.to_string())
    });
}

#[test]
fn eviction_deletes_several_pages_of_confirmed_chunks() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    let payload: String = (0..300_u32)
        .map(|at| format!("{at:08x}").repeat(1024))
        .collect();
    let all = json!({"addresses": source.ask("upload", &json!({"payload": payload}))["addresses"]});
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    holds(&mut puller, 300);
    let last = &all["addresses"][299];
    source.ask("delete", &json!({"address": last}));
    puller.ask("depth", &json!({"depth": 31}));
    assert_eq!(puller.ask("evict", &all), json!({"skipped": [last]}));
    assert_eq!(puller.ask("status", &json!({}))["chunks"], 1);
    [source, puller].into_iter().for_each(Node::close);
}

#[test]
fn evictions_keep_an_upload_whose_node_has_lost_its_store() {
    let home = Home::new();
    let mut puller = home.start("puller", PULLER, &[]);
    let ready = puller.ready();
    let peer = ["--peer", ready["listen"].as_str().expect("an address")];
    let mut source = home.start("source", SOURCE, &peer);
    source.ready();
    let all = json!({"addresses": [upload(&mut source, "01")]});
    let skipped = json!({"skipped": all["addresses"]});
    holds(&mut puller, 1);
    source.kill();
    fs::remove_file(home.store("source")).expect("it is there");
    assert_eq!(puller.ask("evict", &all), skipped);

    // Both copies are pulled ones now, so neither node may rely on the other.
    let mut source = home.start("source", SOURCE, &peer);
    source.ready();
    holds(&mut source, 1);
    assert_eq!(source.ask("evict", &all), skipped);
    assert_eq!(puller.ask("evict", &all), skipped);
    [source, puller].into_iter().for_each(Node::close);
}

#[test]
fn deleted_chunk_stays_deleted_until_a_peer_gets_it_again() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    let deleted = json!({"address": upload(&mut source, "01")});
    let evicted = json!({"addresses": [upload(&mut source, "02")]});
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    holds(&mut puller, 2);
    puller.ask("delete", &deleted);
    puller.kill();

    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    evicts_all_but(&mut puller, &evicted, &json!([]));
    until(|| {
        let status = puller.ask("status", &json!({}));
        let is_synced = status["peers"][0]["finished"] == BINS;
        is_synced.then_some(()).ok_or(status.to_string())
    });
    refusal(&mut puller, "get", &deleted, "not_found");
    upload(&mut source, "01");
    holds(&mut puller, 2);
    [source, puller].into_iter().for_each(Node::close);
}

#[test]
fn repeated_put_replicates_after_every_node_has_deleted_its_chunk() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    let address = json!({"address": upload(&mut source, "01")});
    let chunk = source.ask("get", &address);
    let mut puller = home.start("puller", PULLER, &["--peer", &listen]);
    puller.ready();
    for _ in 0..3 {
        holds(&mut puller, 1);
        assert_eq!(puller.ask("get", &address), chunk);
        source.ask("delete", &address);
        puller.ask("delete", &address);
        let placed = source.ask("put", &json!({"mode": "upload", "chunks": [chunk]}));
        assert_eq!(placed.as_array().map(Vec::len), Some(1));
        assert_eq!(placed[0]["exists"], false);
    }
    [source, puller].into_iter().for_each(Node::close);
}

#[test]
fn upload_of_a_batch_that_the_node_does_not_accept_stores_nothing() {
    let home = Home::new();
    let (mut node, _) = home.source();
    let address = json!({"address": upload(&mut node, "01")});
    let valid = node.ask("get", &address);
    node.ask("delete", &address);
    let batch = "08".repeat(32);
    let mut foreign = valid.clone();
    foreign["stamp"] = "08".repeat(97).into();
    for (op, args) in [
        ("upload", json!({"payload": "02", "batch": batch})),
        ("generate", json!({"count": 1, "seed": 1, "batch": batch})),
        ("put", json!({"mode": "upload", "chunks": [valid, foreign]})),
    ] {
        let message = refusal(&mut node, op, &args, "invalid_stamp");
        assert!(message.contains("--batch"), "{message}");
    }
    assert_eq!(node.ask("status", &json!({}))["chunks"], 0);
    node.close();
}

#[test]
fn put_with_an_invalid_stamp_stores_nothing() {
    let home = Home::new();
    let (mut node, _) = home.source();
    let address = json!({"address": upload(&mut node, "01")});
    let valid = node.ask("get", &address);
    node.ask("delete", &address);
    for mode in ["upload", "sync", "cache"] {
        for length in [0, 96, 98, 200_000] {
            let mut invalid = valid.clone();
            invalid["stamp"] = BATCH.repeat(length).into();
            let args = json!({"mode": mode, "chunks": [valid, invalid]});
            let message = refusal(&mut node, "put", &args, "invalid_stamp");
            assert!(
                message.contains(&format!("{length} bytes, expected 97")),
                "{message}"
            );
        }
    }
    assert_eq!(node.ask("status", &json!({}))["chunks"], 0);
    node.close();
}

#[test]
fn every_request_refuses_an_unknown_argument() {
    let home = Home::new();
    let (mut node, _) = home.source();
    let address = upload(&mut node, "01");
    let mut chunk = node.ask("get", &json!({"address": address}));
    let before = node.ask("status", &json!({}));
    let requests = [
        ("put", json!({"mode": "upload", "chunks": [chunk]})),
        ("upload", json!({"payload": "02"})),
        ("generate", json!({"count": 1, "seed": 1})),
        ("get", json!({"address": address})),
        ("delete", json!({"address": address})),
        ("evict", json!({"addresses": [address]})),
        ("depth", json!({"depth": 1})),
        ("interval", json!({"peer": PULLER, "bin": 0})),
        ("cursors", json!({})),
        ("status", json!({})),
    ];
    for (op, mut args) in requests {
        args["bach"] = 1.into();
        let message = refusal(&mut node, op, &args, "invalid_request");
        assert!(message.contains("args.bach"), "{message}");
    }
    chunk["stamps"] = json!([]);
    let nested = json!({"mode": "upload", "chunks": [chunk]});
    refusal(&mut node, "put", &nested, "invalid_request");
    let both = json!({"file": home.store("source"), "payload": "02"});
    refusal(&mut node, "upload", &both, "invalid_request");
    assert_eq!(node.ask("status", &json!({})), before);
    node.close();
}

/// The wildcard address is no loopback address, but Linux connects it to the source's loopback port.
#[cfg(target_os = "linux")]
#[test]
fn node_without_certificates_leaves_loopback_only_if_it_is_open() {
    let home = Home::new();
    let (mut source, listen) = home.source();
    generate(&mut source, 5, 1);
    let peer = listen.replace("127.0.0.1", "0.0.0.0");
    let mut closed = home.start("puller", PULLER, &["--peer", &peer]);
    assert!(!closed.wait().success());
    let error = closed.complaints();
    assert!(error.contains(&peer) && error.contains("--open"), "{error}");
    assert!(!home.store("puller").exists());

    let mut open = home.start("puller", PULLER, &["--peer", &peer, "--open"]);
    open.ready();
    holds(&mut open, 5);
    assert!(open.complaints().contains("every client is trusted"));
    [source, open].into_iter().for_each(Node::close);
}
