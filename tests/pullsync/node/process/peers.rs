//! Nodes that get one address in several versions, or from several peers.

use super::*;

/// The address of a single-owner chunk with the ID 0, whose owner has the secret key 1.
const SIGNED: &str = "411d9c57d74b5e3da96f5bc44e2384c522b2d81f712e412e3704ddfa99d28e93";

/// The owner's signatures of the payloads 1, 2 and 3, each one ASCII digit.
const SIGNATURES: [&str; 3] = [
    "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f8179830c97088e9cb52c725fc7aec4e725f00af98e8b469aaedbb786348ddd6607dce1b",
    "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f8179840cc5ae22a31a3fda15f78daa88874cdd1e170b761a8f6b9a2122cf25c63eada1b",
    "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798eafd07348a22f4a88d2bd9eaea8d6a5f9ae461f881d4ddd7bee0cee3643b3f711b",
];

const OTHER_BATCH: &str = "08";

/// Returns the arguments of the upload of a payload.
fn publication(payload: usize, batch: &str, serial: u8) -> Value {
    let signature = SIGNATURES[payload - 1];
    let data = format!("{:064}{signature}01000000000000003{payload}", 0);
    let stamp = format!("{}{serial:0130x}", batch.repeat(32));
    json!({"mode": "upload", "chunks": [{"address": SIGNED, "data": data, "stamp": stamp}]})
}

/// Starts a node, and returns it with its address. Its name is a hex digit.
fn start(home: &Home, name: &'static str, batches: &[&str], arguments: &[&str]) -> (Node, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.args(["pullsync", "node", "--overlay", &format!("4{name:0>63}")]);
    for batch in batches {
        command.args(["--batch", &batch.repeat(32)]);
    }
    command.arg("--store").arg(home.store(name)).args(arguments);
    let mut node = Node::start(name, command, home.0.path().join(format!("{name}.stderr")));
    let listen = node.ready()["listen"].as_str().unwrap().to_owned();
    (node, listen)
}

fn returns(node: &mut Node, payload: usize) {
    until(|| {
        node.tell("get", &json!({"address": SIGNED}));
        let answer = node.hear();
        let is_held =
            answer["returns"]["data"] == publication(payload, BATCH, 0)["chunks"][0]["data"];
        is_held.then_some(()).ok_or_else(|| answer.to_string())
    });
}

fn holds(node: &mut Node, count: u64) -> Value {
    until(|| {
        let status = node.ask("status", &json!({}));
        let text = status.to_string();
        (number(&status["chunks"]) >= count)
            .then_some(status)
            .ok_or(text)
    })
}

#[test]
fn newest_payload_reaches_every_node_and_an_older_upload_fails() {
    let home = Home::new();
    let (mut a, to_a) = start(&home, "a", &[BATCH], &[]);
    let (mut c, to_c) = start(&home, "c", &[BATCH], &[]);
    a.ask("put", &publication(3, BATCH, 1));
    c.ask("put", &publication(1, BATCH, 2));
    let (b, _) = start(&home, "b", &[BATCH], &["--peer", &to_a, "--peer", &to_c]);
    returns(&mut a, 1);

    b.kill();
    a.ask("put", &publication(2, BATCH, 3));
    let (mut b, _) = start(&home, "b", &[BATCH], &["--peer", &to_a, "--peer", &to_c]);
    returns(&mut c, 2);

    c.tell("put", &publication(3, BATCH, 2));
    assert_eq!(c.hear()["fails"], "superseded");

    // After a deletion, the node cannot know that the upload is older.
    c.ask("delete", &json!({"address": SIGNED}));
    c.ask("put", &publication(3, BATCH, 2));
    for node in [&mut c, &mut b, &mut a] {
        returns(node, 2);
    }
    [a, b, c].into_iter().for_each(Node::close);
}

#[test]
fn chunk_of_two_batches_passes_through_peers_that_accept_either() {
    let home = Home::new();
    let (mut a, _) = start(&home, "a", &[BATCH, OTHER_BATCH], &[]);
    a.ask("put", &publication(1, BATCH, 1));
    a.ask("put", &publication(2, OTHER_BATCH, 2));
    a.kill();
    let (a, to_a) = start(&home, "a", &[BATCH], &[]);
    let (mut b, to_b) = start(&home, "b", &[BATCH], &["--peer", &to_a]);
    let (mut c, _) = start(&home, "c", &[OTHER_BATCH], &["--peer", &to_b]);
    returns(&mut b, 2);
    returns(&mut c, 2);
    [a, b, c].into_iter().for_each(Node::close);
}

/// Starts a node with chunks that are the same at every node.
fn filled(home: &Home, name: &'static str, count: u64) -> (Node, String) {
    let (mut node, listen) = start(home, name, &[BATCH], &[]);
    generate(&mut node, count, 1);
    (node, listen)
}

#[test]
#[ignore = "long"]
fn joining_node_downloads_each_chunk_about_once() {
    let count = 500;
    let home = Home::new();
    let peers = ["a", "b", "c", "d"].map(|name| filled(&home, name, count));
    let arguments = Vec::from_iter(peers.iter().flat_map(|(_, listen)| ["--peer", listen]));
    let (mut joining, _) = start(&home, "e", &[BATCH], &arguments);
    let status = until(|| {
        let status = joining.ask("status", &json!({}));
        let is_done = |peer: &Value| peer["finished"] == BINS;
        let done = status["peers"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|peer| is_done(peer));
        let is_synced = done.count() == peers.len();
        let text = status.to_string();
        is_synced.then_some(status).ok_or(text)
    });
    assert_eq!(status["synced"]["new"], count);
    assert!(number(&status["synced"]["again"]) <= count / 5, "{status}");
    joining.close();
    peers.into_iter().for_each(|(peer, _)| peer.close());
}

#[test]
#[ignore = "long"]
fn stalled_peer_keeps_no_chunk_from_arriving() {
    let count = 300;
    let home = Home::new();
    let (stalling, to_stalling) = filled(&home, "a", count);
    let (healthy, to_healthy) = filled(&home, "b", count);
    let rate = Arc::new(AtomicU64::new(20_000));
    let proxy = Proxy::throttled(to_stalling.parse().unwrap(), Arc::clone(&rate));
    let link = Link::default();
    let [slow, late] = [proxy.address(), link.address()].map(|address| address.to_string());
    let arguments = ["--peer", &slow, "--peer", &late, "--deadline", "3600"];
    let (mut joining, _) = start(&home, "c", &[BATCH], &arguments);
    holds(&mut joining, 50);
    rate.store(1, Ordering::SeqCst);
    link.set_target(to_healthy.parse().ok());
    let status = holds(&mut joining, count);
    assert_eq!(status["exchanges"]["failed"], 0, "{status}");
    for node in [joining, stalling, healthy] {
        node.kill();
    }
}

#[test]
fn chunks_of_a_fast_peer_arrive_before_a_slow_peer_has_delivered_the_common_ones() {
    let (common, own) = (600, 20);
    let home = Home::new();
    let (slow, to_slow) = filled(&home, "a", common);
    let (mut fast, to_fast) = filled(&home, "b", common);
    let payload = String::from_iter((0..own).map(|number| format!("{number:08192x}")));
    let addresses = fast.ask("upload", &json!({"payload": payload}))["addresses"].take();
    // The slow peer never stalls, but needs more than a minute for its chunks.
    let proxy = Proxy::throttled(to_slow.parse().unwrap(), Arc::new(AtomicU64::new(4_000)));
    let link = Link::default();
    let [to_slow, late] = [proxy.address(), link.address()].map(|address| address.to_string());
    let arguments = ["--peer", &to_slow, "--peer", &late];
    let (mut joining, _) = start(&home, "c", &[BATCH], &arguments);
    holds(&mut joining, 1);
    link.set_target(to_fast.parse().ok());
    for address in addresses.as_array().unwrap() {
        until(|| {
            joining.tell("get", &json!({"address": address}));
            let answer = joining.hear();
            answer.get("returns").map(drop).ok_or(answer.to_string())
        });
    }
    let status = joining.ask("status", &json!({}));
    assert!(number(&status["chunks"]) < common + own, "{status}");
    assert!(number(&status["exchanges"]["postponed"]) > 0, "{status}");
    for node in [joining, slow, fast] {
        node.kill();
    }
}

#[test]
fn not_pulled_counts_the_chunks_below_the_depth_and_no_versions() {
    let home = Home::new();
    let (mut a, to_a) = start(&home, "a", &[BATCH], &[]);
    for serial in 1..=5 {
        a.ask("put", &publication(1, BATCH, serial));
    }
    // The chunk is in bin 7.
    let (mut b, _) = start(&home, "b", &[BATCH], &["--peer", &to_a, "--depth", "8"]);
    let report = |a: &mut Node, b: &mut Node, count: u64| {
        until(|| {
            let own = a.ask("status", &json!({}))["not_pulled"].take();
            let theirs = b.ask("status", &json!({}))["peers"][0]["not_pulled"].clone();
            let text = format!("{own} and {theirs}");
            (own == count && theirs == count).then_some(()).ok_or(text)
        });
    };
    report(&mut a, &mut b, 1);
    a.ask("delete", &json!({"address": SIGNED}));
    report(&mut a, &mut b, 0);
    a.ask("put", &publication(1, BATCH, 6));
    report(&mut a, &mut b, 1);
    b.ask("depth", &json!({"depth": 0}));
    report(&mut a, &mut b, 0);
    returns(&mut b, 1);
    [a, b].into_iter().for_each(Node::close);
}
