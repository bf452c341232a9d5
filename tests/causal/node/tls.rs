//! Tests nodes over TLS: which peers are accepted or rejected, and how a failing peer affects the others.

mod client;
mod weak_links;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::Client;
use concord_adapters::causal::{
    Authority, Config, Event, Identity, Limits, Node, Peer, PeerStatus, Requests, Timeouts,
    write_certificates,
};
use concord_causal::replica::transfer::{Connection, MIN_WINDOW, Transfers};
use concord_causal::trace::Look;
use concord_causal::{FramedRequest, Name, Node as Member, framed, replay};
use concord_trace::{Answer, Outcome};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::group::{self, settings};

/// A timeout that only a hang reaches.
const PATIENCE: Duration = Duration::from_secs(60);

/// Certificates and directories of the group a, b, c.
struct Bench {
    folder: TempDir,
    listeners: BTreeMap<&'static str, TcpListener>,
    addresses: BTreeMap<&'static str, SocketAddr>,
    limits: Limits,
}

/// A running node with its reports of lost connections, and of lost data or incompatible peers.
struct Running {
    node: Node,
    requests: Requests,
    lost: mpsc::Receiver<String>,
    reports: mpsc::Receiver<String>,
}

const NAMES: [&str; 3] = ["a", "b", "c"];

impl Bench {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a directory");
        let names = NAMES.map(String::from);
        write_certificates(folder.path(), &names).expect("certificates");
        let listeners: BTreeMap<_, _> = NAMES
            .into_iter()
            .map(|name| (name, TcpListener::bind("127.0.0.1:0").expect("a port")))
            .collect();
        let addresses = listeners
            .iter()
            .map(|(name, listener)| (*name, listener.local_addr().expect("it is bound")));
        let addresses = addresses.collect();
        let timeouts = Timeouts {
            handshake: Duration::from_secs(10),
            ..Timeouts::default()
        };
        Self {
            folder,
            listeners,
            addresses,
            limits: Limits {
                timeouts,
                pause: Duration::from_millis(5),
                longest_pause: Duration::from_millis(50),
                ..Limits::default()
            },
        }
    }

    fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    fn identity(&self, name: &str) -> Identity {
        identity(self.folder.path(), name)
    }

    fn config(&mut self, name: &'static str) -> Config {
        let settings = settings(name);
        let listener = self.listeners.remove(name);
        let peers = self.addresses.iter().filter(|(peer, _)| **peer != name);
        let peers = peers.map(|(peer, address)| {
            let peer_of = Peer {
                address: address.to_string(),
                server_name: (*peer).to_owned(),
            };
            (Name::new(peer), peer_of)
        });
        Config {
            settings,
            directory: self.path(&format!("{name}.files")),
            listener: listener.unwrap_or_else(|| TcpListener::bind("127.0.0.1:0").expect("a port")),
            peers: peers.collect(),
            identity: self.identity(name),
            trace: Some(self.path(&format!("{name}.jsonl"))),
            limits: self.limits,
        }
    }

    fn start(&mut self, name: &'static str) -> Running {
        start(self.config(name))
    }

    /// Connects as `as_name` to the node `to`.
    fn dial(&self, as_name: &str, to: &str) -> Client {
        Client::dial(self.folder.path(), Some(as_name), self.addresses[to], to)
    }

    /// Asserts that a node's recorded trace conforms.
    fn assert_conforms(&self, name: &str) {
        let trace = File::open(self.path(&format!("{name}.jsonl"))).expect("it was recorded");
        let replayed = replay::replay(&mut BufReader::new(trace)).expect("it can be read");
        assert_eq!(replayed.outcome, Outcome::Conforms, "{name}");
        assert!(replayed.steps > 0, "{name}");
    }
}

fn identity(folder: &Path, name: &str) -> Identity {
    let file = |end: &str| folder.join(format!("{name}.{end}"));
    Identity::load(&folder.join("root.pem"), &file("pem"), &file("key")).expect("an identity")
}

fn start(config: Config) -> Running {
    let (tell, lost) = mpsc::channel();
    let tell = Mutex::new(tell);
    let (report, reports) = mpsc::channel();
    let node = Node::start(config, move |event| {
        if matches!(
            event,
            Event::Behind | Event::CaughtUp | Event::Incompatible { .. }
        ) {
            let _ = report.send(format!("{event:?}"));
        }
        if let Event::Lost { peer, error } = event {
            // The test may have dropped the receiver.
            let _ = tell
                .lock()
                .expect("no panic")
                .send(format!("{peer}: {error}"));
        }
    });
    let node = node.expect("it starts");
    let requests = node.requests();
    Running {
        node,
        requests,
        lost,
        reports,
    }
}

fn create(mailbox: &str) -> FramedRequest {
    FramedRequest::Create {
        user: Name::new("u"),
        mailbox: Name::new(mailbox),
        tag: Name::new("tag"),
    }
}

impl Running {
    fn submit(&self, request: FramedRequest) {
        let submitted = self.requests.submit(request).expect("the node is up");
        submitted.expect("the request is in order");
    }

    fn look(&self, look: Look) -> Value {
        match self.requests.look(look).expect("the node is up") {
            Answer::Returns(value) => value,
            Answer::Fails(code) => panic!("{code}"),
        }
    }

    fn clock(&self) -> Value {
        self.look(Look::Clock)
    }

    fn acked(&self, peer: &str) -> u64 {
        let send_log = self.look(Look::SendLog);
        send_log["acked"][peer].as_u64().expect("a number")
    }

    fn wait_for_clock(&self, clock: &Value) {
        wait_until("clock", || self.clock() == *clock);
    }

    fn shutdown(self) {
        self.node.shutdown().expect("nothing failed");
    }
}

fn wait_until(what: &str, mut is_so: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !is_so() {
        assert!(begun.elapsed() < PATIENCE, "{what} does not come");
        thread::sleep(Duration::from_millis(2));
    }
}

fn last_fragment(bytes: Bytes) -> Bytes {
    let is_last = true;
    framed::Fragment { bytes, is_last }.encode()
}

/// Returns the envelope of a request that carries the first message of an in-memory member.
fn request_of(name: &str) -> Bytes {
    let mut replica = group::start(name, None, 1);
    let (_, commit) = replica.submit(&create("M")).expect("it is in order");
    let request = Transfers::default().request(&replica, &Connection::new(Member(0), MIN_WINDOW));
    // Protobuf merges concatenated messages.
    last_fragment(
        [request.to_bytes(), commit.update.to_bytes()]
            .concat()
            .into(),
    )
}

fn status(answer: io::Result<Bytes>) -> u32 {
    framed::decode_confirmation(&answer.expect("the node answers")).expect("a confirmation")
}

/// Reads from a connection until the peer closes it.
fn rest(mut socket: TcpStream) -> Vec<u8> {
    socket.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let mut read = Vec::new();
    if let Err(error) = socket.read_to_end(&mut read) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset, "{error}");
    }
    read
}

#[test]
fn client_without_a_group_certificate_is_rejected() {
    let mut bench = Bench::new();
    bench.limits.timeouts.handshake = Duration::from_secs(2);
    let b = bench.start("b");
    let address = bench.addresses["b"];
    let frame = request_of("c");

    // A silent connection stays open until the node closes it.
    let silent = TcpStream::connect(address).expect("it listens");

    let mut plain = TcpStream::connect(address).expect("it listens");
    plain.write_all(&frame).expect("it is accepted");
    assert!(!rest(plain).windows(4).any(|bytes| bytes == b"Conf"));

    let elsewhere = tempfile::tempdir().expect("a directory");
    let names = ["c".to_owned()];
    write_certificates(elsewhere.path(), &names).expect("certificates");
    // This client trusts the group's root, but presents a certificate from another root.
    let root = bench.path("root.pem");
    std::fs::copy(root, elsewhere.path().join("root.pem")).expect("it is there");
    let mut stranger = Client::dial(elsewhere.path(), Some("c"), address, "b");
    assert!(stranger.ask(&frame).is_err(), "another root");
    let mut nobody = Client::dial(elsewhere.path(), None, address, "b");
    assert!(nobody.ask(&frame).is_err(), "no certificate");
    assert_eq!(b.clock(), json!({"a": 0, "b": 0, "c": 0}));

    let mut good = bench.dial("c", "b");
    assert_eq!(status(good.ask(&frame)), 0);
    b.wait_for_clock(&json!({"a": 0, "b": 0, "c": 1}));
    assert!(rest(silent).is_empty());
    assert_eq!(status(good.ask(&frame)), 0, "a duplicate is no error");
    b.shutdown();
    bench.assert_conforms("b");
}

#[test]
fn invalid_update_is_rejected_without_closing_the_connection() {
    let mut bench = Bench::new();
    let b = bench.start("b");
    let mut link = bench.dial("c", "b");
    // The first packet has only a window, and the second comes from the node itself.
    for request in [
        last_fragment(Bytes::from_static(b"\x28\x01")),
        request_of("b"),
    ] {
        assert_eq!(status(link.ask(&request)), 1);
    }
    assert_eq!(status(link.ask(&request_of("c"))), 0);
    link.close();
    b.wait_for_clock(&json!({"a": 0, "b": 0, "c": 1}));
    b.shutdown();
    bench.assert_conforms("b");
}

#[test]
fn a_peer_with_another_name_is_never_acked() {
    let mut bench = Bench::new();
    let c = bench.start("c");
    let mut config = bench.config("a");
    let at_b = Peer {
        address: bench.addresses["c"].to_string(),
        server_name: String::from("b"),
    };
    config.peers.insert(Name::new("b"), at_b);
    let a = start(config);
    a.submit(create("M"));
    c.wait_for_clock(&json!({"a": 1, "b": 0, "c": 0}));
    let lost = a.lost.recv_timeout(PATIENCE).expect("b is not reached");
    assert!(lost.starts_with("b: handshake"), "{lost}");
    wait_until("ack of c", || a.acked("c") == 1);
    assert_eq!(a.acked("b"), 0);
    a.shutdown();
    c.shutdown();
}

#[test]
fn dead_or_hanging_peer_does_not_block_others() {
    let mut bench = Bench::new();
    // b hangs: the kernel accepts its connections but nothing replies. c runs at first and then dies.
    let hanging = bench.listeners.remove("b").expect("a listener");
    let (a, c) = (bench.start("a"), bench.start("c"));
    for mailbox in ["K", "L", "M"] {
        a.submit(create(mailbox));
    }
    c.wait_for_clock(&json!({"a": 3, "b": 0, "c": 0}));
    c.shutdown();
    drop(hanging);
    a.submit(create("N"));
    assert_eq!(a.acked("b"), 0);
    a.shutdown();
    ["a", "c"]
        .iter()
        .for_each(|name| bench.assert_conforms(name));
}

const RECOVERY: [&str; 2] = ["Behind", "CaughtUp"];

#[test]
fn only_a_lost_directory_is_reported_as_behind_and_caught_up() {
    for written in [0, 1] {
        let mut bench = Bench::new();
        let [a, mut b, c] = NAMES.map(|name| bench.start(name));
        a.submit(create("K"));
        if written == 1 {
            b.submit(create("L"));
        }
        let clock = json!({"a": 1, "b": written, "c": 0});
        a.wait_for_clock(&clock);
        b.wait_for_clock(&clock);
        wait_until("acks", || a.acked("b") == 1 && a.acked("c") == 1);
        // Only `a` is known to have dropped the confirmed message.
        c.shutdown();
        for is_lost in [false, true] {
            assert_eq!(b.reports.try_recv().ok(), None);
            b.shutdown();
            let mut config = bench.config("b");
            config.trace = None;
            if is_lost {
                config.directory = bench.path("empty");
            }
            b = start(config);
            wait_until("contact with a", || {
                let status = b.requests.status().expect("the node is up");
                status.peers["a"] == PeerStatus::Current
            });
            b.wait_for_clock(&clock);
        }
        assert_eq!(Vec::from_iter(b.reports.try_iter()), RECOVERY, "{written}");
        a.shutdown();
        b.shutdown();
    }
}

const INCOMPATIBLE: &str = r#"Incompatible { peer: "c" }"#;

#[test]
fn request_of_an_earlier_release_is_refused_and_reported_once() {
    let mut bench = Bench::new();
    let b = bench.start("b");
    let mut c = group::start("c", None, 1);
    let (submitted, _) = c.submit(&create("M")).expect("it is in order");
    // Storage format 1 sends batches of messages, 2 begins with a greeting, and 3 to 5 send updates without a window.
    let batch = [&[0x0a, submitted.wire.len() as u8][..], &submitted.wire].concat();
    let greeting = b"\x12\x03\x0a\x01c";
    let update = last_fragment(c.offer(Member(1)).to_bytes());
    for request in [&batch[..], greeting, &update] {
        assert_eq!(status(bench.dial("c", "b").ask(request)), 1);
    }
    assert_eq!(Vec::from_iter(b.reports.try_iter()), [INCOMPATIBLE]);
    assert_eq!(b.clock(), json!({"a": 0, "b": 0, "c": 0}));
    b.shutdown();
}

#[test]
fn peer_of_an_earlier_release_is_incompatible_until_its_upgrade() {
    let without_window = last_fragment(group::start("c", None, 1).probe(Member(1)).to_bytes());
    // Storage formats 1 to 3 confirm a cluster name as an empty batch. Formats 4 and 5 reply without a window.
    for answers in [
        vec![Bytes::new()],
        vec![framed::encode_cluster(b""), without_window],
    ] {
        let mut bench = Bench::new();
        let b = bench.start("b");
        b.submit(create("M"));
        let (socket, _) = bench.listeners["c"].accept().expect("b dials c");
        client::answer(bench.folder.path(), "c", socket, &answers);
        assert_eq!(
            b.reports.recv_timeout(PATIENCE).as_deref(),
            Ok(INCOMPATIBLE)
        );
        let status_of_c = || b.requests.status().expect("the node is up").peers["c"];
        assert_eq!((status_of_c(), b.acked("c")), (PeerStatus::Incompatible, 0));
        let c = bench.start("c");
        c.wait_for_clock(&json!({"a": 0, "b": 1, "c": 0}));
        wait_until("the status of c", || status_of_c() == PeerStatus::Current);
        b.shutdown();
        c.shutdown();
    }
}

#[test]
fn large_updates_are_split_into_fragments() {
    let mut bench = Bench::new();
    bench.limits.bulk = 400;
    let a = bench.start("a");
    for number in 0..40 {
        a.submit(create(&format!("mailbox {number}")));
    }
    let b = bench.start("b");
    b.wait_for_clock(&json!({"a": 40, "b": 0, "c": 0}));
    wait_until("ack of b", || a.acked("b") == 40);
    a.shutdown();
    b.shutdown();
    bench.assert_conforms("b");
}

/// Counts the open sockets of this process.
#[cfg(target_os = "linux")]
fn sockets() -> usize {
    let open = std::fs::read_dir("/proc/self/fd").expect("Linux has it");
    let targets = open.filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok());
    targets
        .filter(|target| target.to_string_lossy().starts_with("socket:"))
        .count()
}

/// Runs in its own process, because other tests open sockets too.
#[cfg(target_os = "linux")]
#[test]
fn closed_connections_leak_no_file_descriptors() {
    const ROLE: &str = "CONCORD_CAUSAL_DESCRIPTORS";
    const TEST: &str = "tls::closed_connections_leak_no_file_descriptors";
    if std::env::var_os(ROLE).is_none() {
        let (mut child, _said) = common::process::again(TEST, ROLE, "1");
        assert!(child.wait().expect("it ends").success());
        return;
    }
    let mut bench = Bench::new();
    let b = bench.start("b");
    let address = bench.addresses["b"];
    let frame = request_of("c");
    let idle = sockets();
    for round in 0..60 {
        let mut plain = TcpStream::connect(address).expect("it listens");
        plain
            .write_all(b"GET / HTTP/1.1\r\n\r\n")
            .expect("it is accepted");
        drop(TcpStream::connect(address).expect("it listens"));
        let mut link = bench.dial("c", "b");
        assert_eq!(status(link.ask(&frame)), 0);
        if round % 2 == 0 {
            link.close();
        }
    }
    wait_until("all descriptors", || sockets() <= idle);
    b.shutdown();
}

/// These are the rules of RFC 5280 that OpenSSL checks with `X509_V_FLAG_X509_STRICT`.
#[test]
fn generated_certificates_pass_strict_verification() {
    use x509_parser::extensions::ParsedExtension;
    use x509_parser::pem::parse_x509_pem;

    let authority = Authority::new().expect("a root");
    let issued = authority.certify("a").expect("a certificate").certificate;
    let pems = [authority.certificate(), issued]
        .map(|text| parse_x509_pem(text.as_bytes()).expect("PEM").1);
    let [root, leaf] = pems.each_ref().map(|pem| pem.parse_x509().expect("X.509"));

    let root_id = root
        .iter_extensions()
        .find_map(|it| match it.parsed_extension() {
            ParsedExtension::SubjectKeyIdentifier(id) => Some(id),
            _ => None,
        });
    let issuer_id = leaf
        .iter_extensions()
        .find_map(|it| match it.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(id) => id.key_identifier.as_ref(),
            _ => None,
        });
    assert!(root_id.is_some());
    assert_eq!(issuer_id, root_id);

    let constraints = root
        .basic_constraints()
        .ok()
        .flatten()
        .expect("constraints");
    assert!(constraints.critical && constraints.value.ca && !leaf.is_ca());
    let [root_usage, leaf_usage] =
        [&root, &leaf].map(|it| *it.key_usage().ok().flatten().expect("a key usage").value);
    assert!(root_usage.key_cert_sign());
    assert!(leaf_usage.digital_signature() && !leaf_usage.key_cert_sign());
    let purposes = leaf.extended_key_usage().ok().flatten().expect("purposes");
    assert!(purposes.value.server_auth && purposes.value.client_auth);
}

#[test]
fn every_root_of_a_bundle_is_trusted() {
    let folder = tempfile::tempdir().expect("a directory");
    write_certificates(folder.path(), &["a".to_owned()]).expect("certificates");
    let [root, certificate, key] =
        ["root.pem", "a.pem", "a.key"].map(|name| folder.path().join(name));
    let own = std::fs::read_to_string(&root).expect("it is there");
    let other = Authority::new().expect("a root").certificate();
    let trusts_itself = |bundle: &[u8]| {
        std::fs::write(&root, bundle).expect("it is written");
        let identity = || Identity::load(&root, &certificate, &key).expect("an identity");
        // The node dials itself in place of `b`. After both handshakes, it notices that the certificate is its own.
        let mut bench = Bench::new();
        let mut config = bench.config("a");
        config.identity = identity();
        let itself = Peer {
            address: bench.addresses["a"].to_string(),
            server_name: String::from("a"),
        };
        config.peers.insert(Name::new("b"), itself);
        bench.listeners.clear();
        let a = start(config);
        let lost = a
            .lost
            .iter()
            .find(|lost| lost.starts_with("b:"))
            .expect("b is not reached");
        a.shutdown();
        !lost.starts_with("b: handshake")
    };
    for bundle in [
        format!("{own}{other}{own}"),
        format!("{}{}", other.trim_end(), own.trim_end()),
        format!("# Zürich\n{other}\nsubject=root\n{own}").replace('\n', "\r\n"),
        format!("\u{feff}{other}\u{feff}{own}"),
        format!("{other}{own}").replace('\n', " \n\t "),
    ] {
        assert!(trusts_itself(bundle.as_bytes()), "{bundle}");
        let wide = Vec::from_iter(bundle.encode_utf16().flat_map(u16::to_le_bytes));
        assert!(trusts_itself(&wide), "UTF-16: {bundle}");
    }
    let commented = format!("{other}# {}", own.replace('\n', "\n# "));
    assert!(!trusts_itself(commented.as_bytes()));
    let refused = Identity::load(&key, &certificate, &key).expect_err("no root");
    assert!(refused.to_string().contains("0 certificates"), "{refused}");
    let refused = Identity::load(&certificate, &key, &key).expect_err("a key is no certificate");
    assert!(refused.to_string().contains("a.key"), "{refused}");
}
