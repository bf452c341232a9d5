//! Nodes that start on a damaged store (CTR-31).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs::{self, File};
use std::io::BufReader;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};

use common::damage::incompressible;
use common::served::until;
use concord_adapters::counter::{
    CallError, Config, Event, Node, NodeError, Options, PostError, RequestError,
};
use concord_adapters::integrity::{self, OnDamage};
use concord_adapters::{Database, Durability, Offline, SharedCounter};
use concord_counter::{Direction, Generation, replay, transfer};
use concord_stats::{Op, Returns};
use concord_trace::Outcome;
use tempfile::TempDir;

use super::node::{config, start};

/// Enough keys for several chunks of a run.
const KEYS: usize = 400;

fn key(number: usize) -> String {
    format!("/key{number:03}{}", incompressible(number, 200))
}

fn options(on_damage: OnDamage) -> Options {
    let mut options = Options::default();
    options.on_damage = on_damage;
    options
}

/// Starts a node, and returns it with the names of its integrity events.
fn start_with(
    folder: &Path,
    name: &str,
    peers: &[(&str, SocketAddr)],
    options: &Options,
) -> Result<(Node, Receiver<&'static str>), NodeError> {
    let (sender, events) = channel();
    let node = Node::start_with(config(folder, name, peers), options.clone(), move |event| {
        let _ = sender.send(match event {
            Event::Store(integrity::Event::Found(_)) => "found",
            Event::Store(integrity::Event::Rebuilt { .. }) => "rebuilt",
            Event::Store(integrity::Event::Repaired) => "repaired",
            _ => return,
        });
    })?;
    Ok((node, events))
}

/// Flips a bit in every copy of `text` in a file.
fn damage(file: &Path, text: &str) {
    // Both ends of a long key resemble those of its neighbors, so only its middle is stored literally.
    let text = text.get(100..112).unwrap_or(text);
    let mut bytes = fs::read(file).unwrap();
    let windows = bytes.windows(text.len()).enumerate();
    let found = windows.filter(|(_, window)| *window == text.as_bytes());
    let starts: Vec<usize> = found.map(|(start, _)| start).collect();
    assert!(!starts.is_empty(), "{text} is not stored");
    starts.into_iter().for_each(|start| bytes[start] ^= 1);
    fs::write(file, bytes).unwrap();
}

fn await_repair(node: &Node) {
    until(|| match node.counter().status() {
        status if status.is_repairing => Err(format!("{status:?}")),
        _ => Ok(()),
    });
}

fn like() -> Op<std::sync::Arc<str>> {
    Op::Like {
        tweet: "post".into(),
        user: "some user".into(),
    }
}

/// Two stopped nodes that both store a count of 1 for each key.
struct Pair {
    folder: TempDir,
    /// The socket of node `b`, which answers nothing until that node starts.
    listener: TcpListener,
}

impl Pair {
    fn new(options: &Options) -> Self {
        let pair = Self {
            folder: TempDir::new().unwrap(),
            listener: TcpListener::bind("127.0.0.1:0").unwrap(),
        };
        let b = pair.start_b(&[]);
        let (a, _) = pair.start_a(options).unwrap();
        let mut requests = a.requests();
        for number in 0..KEYS {
            requests.stage(Direction::Incr, &key(number), 1).unwrap();
        }
        requests.flush().unwrap();
        until(|| match b.counter().read(&key(KEYS - 1)) {
            1 => Ok(()),
            value => Err(value.to_string()),
        });
        a.shutdown().unwrap();
        b.shutdown().unwrap();
        pair
    }

    fn start_a(&self, options: &Options) -> Result<(Node, Receiver<&'static str>), NodeError> {
        let peers = [("b", self.listener.local_addr().unwrap())];
        start_with(self.folder.path(), "a", &peers, options)
    }

    fn start_b(&self, peers: &[(&str, SocketAddr)]) -> Node {
        let config = Config {
            listener: self.listener.try_clone().unwrap(),
            ..config(self.folder.path(), "b", peers)
        };
        Node::start_with(config, options(OnDamage::Repair), |_| {}).unwrap()
    }

    fn damage(&self, node: &str, text: &str) {
        damage(&self.folder.path().join(node), text);
    }
}

/// Returns the keys whose reads are refused, and checks that all others read 1.
#[track_caller]
fn refused(node: &Node) -> Vec<usize> {
    let is_refused = |number: &usize| match node.counter().try_read(&key(*number)) {
        Ok(1) => false,
        Err(CallError::Repairing) => true,
        other => panic!("key {number} reads {other:?}"),
    };
    (0..KEYS).filter(is_refused).collect()
}

#[test]
fn lost_ranges_accumulate_and_are_refused_until_a_peer_supplies_them() {
    let mut options = options(OnDamage::Repair);
    let traces = TempDir::new().unwrap();
    let trace = traces.path().join("trace");
    options.trace = Some(trace.clone());
    options.resume = true;
    let pair = Pair::new(&options);
    let mut generations = Vec::new();
    let mut lost = Vec::new();
    for number in [130, 330] {
        pair.damage("a", &key(number));
        let (a, events) = pair.start_a(&options).unwrap();
        assert_eq!(Vec::from_iter(events.try_iter()), ["found", "rebuilt"]);
        assert!(!generations.contains(&a.counter().generation()));
        generations.push(a.counter().generation());
        lost.push(number);
        let refused = refused(&a);
        assert!(lost.iter().all(|number| refused.contains(number)));
        assert!(refused.len() < KEYS);
        a.shutdown().unwrap();
    }

    let store = pair.folder.path().join("a");
    let database = Database::open(&store).unwrap();
    let replica = transfer::Config::new("a", Generation([1; 16]));
    assert!(SharedCounter::on(database, replica, Durability::OnDemand, 1 << 20).is_err());
    assert!(SharedCounter::open(&store, "a", Offline, Durability::OnDemand).is_err());
    let alone = start(pair.folder.path(), "a", &[]);
    alone.counter().handle(&key(130), Direction::Incr);
    assert!(refused(&alone).contains(&130));
    alone.shutdown().unwrap();

    let (a, events) = pair.start_a(&options).unwrap();
    a.requests().increment(&key(130)).unwrap();
    let b = pair.start_b(&[]);
    await_repair(&a);
    assert_eq!(Vec::from_iter(events.try_iter()), ["repaired"]);
    assert_eq!(a.requests().read(&key(130)).unwrap(), 2);
    a.requests().decrement(&key(130)).unwrap();
    assert_eq!(refused(&a), [0; 0]);
    a.shutdown().unwrap();
    b.shutdown().unwrap();
    SharedCounter::open(&store, "a", Offline, Durability::OnDemand).unwrap();
    let replayed = replay::replay(BufReader::new(File::open(trace).unwrap())).unwrap();
    assert!(matches!(replayed.outcome, Outcome::Conforms));
}

#[test]
fn two_damaged_nodes_repair_each_other() {
    let options = options(OnDamage::Repair);
    let pair = Pair::new(&options);
    pair.damage("a", &key(30));
    pair.damage("b", &key(330));
    let (a, _) = pair.start_a(&options).unwrap();
    let nodes = [pair.start_b(&[("a", a.address())]), a];
    nodes.iter().for_each(await_repair);
    for node in nodes {
        assert_eq!(refused(&node), [0; 0]);
        node.shutdown().unwrap();
    }
}

#[test]
fn refused_like_changes_nothing_and_accepted_loss_ends_the_repair() {
    let pair = Pair::new(&Options::default());
    // The first entry bounds no range from below, so every counter's decrements may be lost.
    pair.damage("a", &key(0));
    let (a, _) = pair.start_a(&options(OnDamage::Repair)).unwrap();
    assert!(matches!(
        a.posts().act(like()),
        Err(PostError::Request(RequestError::Call(CallError::Repairing)))
    ));
    a.shutdown().unwrap();
    let (a, events) = pair.start_a(&options(OnDamage::AcceptLoss)).unwrap();
    assert_eq!(Vec::from_iter(events.try_iter()), ["repaired"]);
    assert_eq!(a.counter().read(&key(0)), 0);
    assert_eq!(a.counter().read(&key(KEYS - 1)), 1);
    assert_eq!(a.posts().stats("post").unwrap().likes, 0);
    a.shutdown().unwrap();
}

#[test]
fn damaged_action_returns_from_a_peer_and_is_not_removed_before() {
    let pair = Pair::new(&Options::default());
    let retweet = || Op::Retweet {
        tweet: "post".into(),
        author: "author".into(),
        by: Some("some user".into()),
    };
    let unretweet = || Op::Unretweet {
        tweet: "post".into(),
        by: "some user".into(),
    };
    let b = pair.start_b(&[]);
    let (a, _) = pair.start_a(&Options::default()).unwrap();
    a.posts().act(retweet()).unwrap();
    until(|| match b.posts().stats("post").unwrap() {
        stats if stats.retweets == 1 => Ok(()),
        stats => Err(format!("{stats:?}")),
    });
    a.shutdown().unwrap();
    b.shutdown().unwrap();
    pair.damage("a", "some user");
    let (a, _) = pair.start_a(&options(OnDamage::Repair)).unwrap();
    assert!(matches!(
        a.posts().act(unretweet()),
        Err(PostError::Request(RequestError::Call(CallError::Repairing)))
    ));
    let b = pair.start_b(&[]);
    await_repair(&a);
    assert_eq!(a.posts().stats("post").unwrap().retweets, 1);
    a.posts().act(unretweet()).unwrap();
    assert_eq!(a.posts().stats("post").unwrap().retweets, 0);
    a.shutdown().unwrap();
    b.shutdown().unwrap();
}

#[test]
fn damage_that_no_peer_can_repair_is_refused_unless_the_loss_is_accepted() {
    let pair = Pair::new(&Options::default());
    let folder = pair.folder.path();
    // Only the store of an earlier release has actions that no peer has.
    let earlier = TempDir::new().unwrap();
    common::saved::unpack("counter/format6", earlier.path());
    fs::copy(earlier.path().join("a.redb"), folder.join("a")).unwrap();
    pair.damage("a", "ta1");
    pair.damage("b", &key(0));
    let stores = || ["a", "b"].map(|name| fs::read(folder.join(name)).unwrap());
    let before = stores();
    let repair = options(OnDamage::Repair);
    let error = pair.start_a(&repair).unwrap_err().to_string();
    assert!(error.contains("likes") && error.contains("--accept-loss"));
    assert!(pair.start_a(&Options::default()).is_err());
    assert!(start_with(folder, "b", &[], &repair).is_err());
    assert!(stores() == before);
    assert_eq!(fs::read_dir(folder).unwrap().count(), 2);

    let (a, events) = pair.start_a(&options(OnDamage::AcceptLoss)).unwrap();
    let events = Vec::from_iter(events.try_iter());
    assert_eq!(events, ["found", "rebuilt", "repaired"]);
    assert_eq!(a.counter().read("x"), 4);
    assert!(fs::read(folder.join("a.damaged.1")).unwrap() == before[0]);
    a.shutdown().unwrap();
}

/// The name of a table, which occurs only in the list of tables.
const LISTED_TABLE: &str = "processed";

#[test]
fn store_without_its_list_of_tables_is_repaired_unless_it_may_be_of_an_earlier_release() {
    let repair = options(OnDamage::Repair);
    let pair = Pair::new(&repair);
    let store = pair.folder.path().join("a");
    let new = fs::read(&store).unwrap();
    let saved = TempDir::new().unwrap();
    common::saved::unpack("counter/format6", saved.path());
    let earlier = fs::read(saved.path().join("a.redb")).unwrap();
    fs::write(&store, &earlier).unwrap();
    pair.start_a(&repair).unwrap().0.shutdown().unwrap();
    let migrated = fs::read(&store).unwrap();

    for (bytes, text) in [(&earlier, None), (&new, Some("with actions"))] {
        fs::write(&store, bytes).unwrap();
        pair.damage("a", LISTED_TABLE);
        if let Some(text) = text {
            pair.damage("a", text);
        }
        let error = pair.start_a(&repair).unwrap_err().to_string();
        assert!(error.contains("format is lost; if release"), "{error}");
    }

    let b = pair.start_b(&[]);
    for bytes in [new, migrated] {
        fs::write(&store, bytes).unwrap();
        pair.damage("a", LISTED_TABLE);
        let (a, _) = pair.start_a(&repair).unwrap();
        await_repair(&a);
        assert_eq!(refused(&a), [0; 0]);
        a.shutdown().unwrap();
    }
    b.shutdown().unwrap();
}

/// Returns a folder with the store that a kill of node `a` would leave, whose log has one record for each key.
fn killed(keys: &[&str], has_like: bool) -> TempDir {
    let [running, copy] = [(); 2].map(|()| TempDir::new().unwrap());
    let node = start(running.path(), "a", &[]);
    if has_like {
        node.posts().act(like()).unwrap();
    }
    let mut requests = node.requests();
    keys.iter().for_each(|key| requests.increment(key).unwrap());
    fs::copy(running.path().join("a"), copy.path().join("a")).unwrap();
    node.shutdown().unwrap();
    copy
}

#[test]
fn damaged_log_record_costs_only_its_own_counts() {
    const KEYS: [&str; 3] = ["earlier key", "damaged key", "later key"];
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let peers = [("b", silent.local_addr().unwrap())];
    for has_like in [false, true] {
        let folder = killed(&KEYS, has_like);
        damage(&folder.path().join("a"), KEYS[1]);
        let repairing = options(OnDamage::Repair);
        let (node, _) = start_with(folder.path(), "a", &peers, &repairing).unwrap();
        let read = node.counter().try_read("any key");
        assert!(matches!(read, Err(CallError::Repairing)));
        node.shutdown().unwrap();
        let accepting = options(OnDamage::AcceptLoss);
        let (node, _) = start_with(folder.path(), "a", &[], &accepting).unwrap();
        assert_eq!(KEYS.map(|key| node.counter().read(key)), [1, 0, 1]);
        // An intact like is not counted again.
        assert_eq!(node.posts().act(like()).unwrap(), Returns::Count(1));
        node.shutdown().unwrap();
    }
}

#[test]
fn log_is_rebuilt_whole_without_its_anchors() {
    let folder = killed(&["k"], true);
    let file = folder.path().join("a");
    let mut bytes = fs::read(&file).unwrap();
    bytes[512..2048].fill(0);
    fs::write(&file, bytes).unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let peers = [("b", silent.local_addr().unwrap())];
    let repairing = options(OnDamage::Repair);
    let (node, events) = start_with(folder.path(), "a", &peers, &repairing).unwrap();
    assert!(events.try_iter().eq(["found", "rebuilt", "repaired"]));
    assert_eq!(node.counter().read("k"), 1);
    assert_eq!(node.posts().act(like()).unwrap(), Returns::Count(1));
    node.shutdown().unwrap();
}
