//! Tests three causal nodes that run as processes and communicate by TLS over loopback.

mod client;
mod damage;
mod evidence;
mod group;
mod histories;
mod link;
mod together;

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use bytes::Bytes;
use common::served::scrape;
use common::{seed, sized};
use concord::adapters::integrity::verify;
use concord::systems::causal::orset::Pair;
use concord::systems::causal::replay::strategy::Strategies;
use concord::systems::causal::replay::{Message, Profile, Settings};
use concord::systems::causal::{Clock, Group, Name, framed};
use concord_causal_models::oracle::{Element, Elements, Place, expected};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use client::{Client, Plan, Told, USERS};
use evidence::{Evidence, altered, bytes, replayed};
use group::{Home, NAMES, Node, concord, converged, listening, text, until};
use link::{Link, Mischief};
use together::{check_swapped, check_together};

/// Nodes that communicate only through fault-injecting links.
struct Cluster {
    home: Home,
    /// The links, keyed by sender and receiver.
    links: BTreeMap<(&'static str, &'static str), Link>,
    mischief: Arc<Mischief>,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let home = Home::new();
        let mischief = Arc::default();
        let seeds = seed.wrapping_mul(100)..;
        let ends = NAMES
            .into_iter()
            .flat_map(|from| NAMES.map(|to| (from, to)));
        let ends = ends.filter(|(from, to)| from != to);
        let links = ends
            .zip(seeds)
            .map(|((from, to), seed)| ((from, to), Link::new(&home, from, to, &mischief, seed)));
        Self {
            links: links.collect(),
            home,
            mischief,
        }
    }

    fn start(&self, name: &'static str) -> Node {
        let links = self.links.iter().filter(|((from, _), _)| *from == name);
        let peers = links.map(|((_, to), link)| format!("{to}={},{to}", link.address()));
        let peers: Vec<String> = peers.collect();
        self.home.start(name, "127.0.0.1:0", &peers)
    }

    /// Starts a node and points its incoming links at it.
    fn ready(&self, name: &'static str) -> Node {
        let mut node = self.start(name);
        let address = listening(&mut node).parse().expect("an address");
        let links = self.links.iter().filter(|((_, to), _)| *to == name);
        links.for_each(|(_, link)| link.lead_to(address));
        node
    }
}

/// Also checks that the traces conform separately and together, that altered traces do not, and that a shutdown leaves
/// nothing to recover.
#[test]
fn acknowledged_operations_apply_exactly_once_under_faults() {
    let seed = seed();
    let cluster = Cluster::new(seed);
    let plan = Plan {
        operations: sized(600, 1_200) / 3,
        kills: sized(24, 48) / 3,
        hits: sized(1, 2),
    };
    let (mut nodes, told) = let_clients_run(&cluster, plan, seed);
    cluster.links.values().for_each(Link::heal);
    let (clock, took) = converged(&mut nodes);
    let sets: Vec<Elements> = nodes.iter_mut().map(sets).collect();
    nodes.into_iter().for_each(Node::close);
    NAMES
        .iter()
        .for_each(|name| has_nothing_to_recover(&cluster.home, name));
    let mut again = NAMES.map(|name| cluster.ready(name));
    assert_eq!(converged(&mut again).0, clock, "after a restart");
    again.into_iter().for_each(Node::close);

    let home = &cluster.home;
    let evidence =
        NAMES.map(|name| Evidence::read(home, name).with_interrupted_submits(home, name));
    let messages = messages(&evidence);
    check_numbers(&clock, &told, &messages);
    check_deliveries(&clock, &evidence);
    let history: Vec<&Message> = messages.values().map(|(_, message)| message).collect();
    let expected = expected(&history);
    let lost = lost(&clock, &told, &expected, &sets);
    let duplicated = duplicated(&evidence);
    check_traces(home, &evidence, seed);
    check_together(home);
    check_swapped(&cluster);

    let sum = |of: fn(&Told) -> u64| told.iter().map(of).sum::<u64>();
    let count = |of: &AtomicU64| of.load(Ordering::SeqCst);
    let mischief = &cluster.mischief;
    println!(
        "cluster: seed {seed}, {} operations, {} acknowledged, {} refused, {} unknown, {} kills, {} of \
         them in the midst of an operation, {} more while starting, {} cuts within a bulk, {} cuts before \
         a confirmation, {} delays, {} duplicates, {} refused connections, {lost} lost, {duplicated} \
         duplicated, {} ms to convergence, steps per trace {:?}, snapshots {:?}",
        sum(Told::operations),
        sum(|told| told.acknowledged.len() as u64),
        sum(|told| told.refused),
        sum(|told| told.unknown),
        sum(|told| told.kills),
        sum(|told| told.kills_within),
        sum(|told| told.kills_starting),
        count(&mischief.cut_within),
        count(&mischief.cut_unconfirmed),
        count(&mischief.delayed),
        count(&mischief.repeated),
        count(&mischief.refused),
        took.as_millis(),
        evidence.each_ref().map(|evidence| evidence.steps),
        evidence.each_ref().map(|evidence| evidence.snapshots),
    );
    println!("{}", table(&evidence));

    assert_eq!((lost, duplicated), (0, 0));
    for (name, sets) in NAMES.iter().zip(&sets) {
        assert!(
            *sets == expected,
            "the sets of {name} are not those of all messages"
        );
    }
    for ((name, evidence), told) in NAMES.iter().zip(&evidence).zip(&told) {
        let crashes: u64 = evidence.crashes.values().sum();
        assert!(
            crashes >= told.kills,
            "{crashes} of {} kills are in the trace of {name}",
            told.kills
        );
        assert!(
            crashes >= plan.kills && evidence.crashes_within() >= plan.hits,
            "{name}"
        );
        assert_eq!(evidence.shutdowns, 2, "{name}");
    }
    for done in [
        &mischief.refused,
        &mischief.cut_within,
        &mischief.cut_unconfirmed,
    ] {
        assert!(count(done) > 0, "{mischief:?}");
    }
    assert!(
        count(&mischief.delayed) > 0 && count(&mischief.repeated) > 0,
        "{mischief:?}"
    );
}

/// Starts a node that connects to its peers directly.
fn start_at(home: &Home, addresses: &[String; 3], name: &'static str) -> Node {
    let members = NAMES.iter().zip(addresses);
    let peers = members.clone().filter(|(peer, _)| **peer != name);
    let peers: Vec<String> = peers.map(|(peer, at)| format!("{peer}={at}")).collect();
    let own = members.into_iter().find(|(member, _)| **member == name);
    let (_, own) = own.expect("a member");
    let mut node = home.start(name, own, &peers);
    assert_eq!(listening(&mut node), *own);
    node
}

/// The nodes connect directly, as in the command's help.
#[test]
fn dead_peer_blocks_no_node_and_catches_up_later() {
    let home = Home::new();
    let addresses = free_addresses();
    let start = |name| start_at(&home, &addresses, name);
    let (mut a, mut b) = (start("a"), start("b"));
    let create = json!({"user": "u", "mailbox": "m", "tag": "t"});
    assert_eq!(
        a.ask("create", &create)["clock"],
        json!({"a": 1, "b": 0, "c": 0})
    );
    for seq in 1..20_u64 {
        if seq > 1 {
            let tag = format!("t{seq}");
            let append = json!({"user": "u", "mailbox": "m", "tag": tag, "content": "00ff"});
            assert_eq!(a.ask("append", &append)["seq"], seq);
        }
        // Waits before the next message, so that a later message cannot mask a delayed one.
        until(|| has(&mut b, "a", seq));
        until(|| {
            let log = a.ask("send_log", &json!({}));
            let of_c = (&log["acked"]["c"], &log["count"]);
            assert_eq!(of_c, (&json!(0), &json!(seq)), "c is down");
            let is_confirmed = log["acked"]["b"] == seq;
            is_confirmed.then_some(()).ok_or_else(|| log.to_string())
        });
    }
    let delete = json!({"user": "u", "mailbox": "m"});
    assert_eq!(
        b.ask("delete", &delete)["clock"],
        json!({"a": 19, "b": 1, "c": 0})
    );
    until(|| has(&mut a, "b", 1));

    let mut nodes = [a, b, start("c")];
    let (clock, _) = converged(&mut nodes);
    assert_eq!(clock, json!({"a": 19, "b": 1, "c": 0}));
    for node in &mut nodes {
        assert_eq!(
            node.ask("values", &json!({"user": "u"})),
            json!([]),
            "{}",
            node.name()
        );
    }
    let [a, b, c] = nodes;
    a.close();
    #[cfg(unix)]
    {
        b.signal("-TERM");
        c.signal("-INT");
    }
    #[cfg(not(unix))]
    [b, c].into_iter().for_each(Node::close);
    for name in NAMES {
        assert_eq!(replayed(&home.trace(name))["verdict"], "conforms", "{name}");
        let evidence = Evidence::read(&home, name);
        assert_eq!(
            (evidence.shutdowns, evidence.crashes),
            (1, BTreeMap::new()),
            "{name}"
        );
        has_nothing_to_recover(&home, name);
    }
    check_together(&home);
}

/// A node loses its directory while it is down, then continues with the same name and trace.
#[test]
fn node_recovers_a_lost_directory_from_its_peers() {
    let home = Home::new();
    let addresses = free_addresses();
    let start = |name| start_at(&home, &addresses, name);
    let mut nodes = NAMES.map(start);
    let create = |mailbox: &str| json!({"user": "u", "mailbox": mailbox, "tag": "t"});
    nodes[0].ask("create", &create("before"));
    converged(&mut nodes);
    let [a, b, c] = nodes;
    a.close();
    std::fs::remove_dir_all(home.node("a")).expect("it is there");
    let mut a = start("a");
    a.ask("create", &create("after"));
    let mut nodes = [a, b, c];
    let both = json!(["after", "before"]);
    until(|| {
        let held = nodes
            .iter_mut()
            .map(|node| node.ask("values", &json!({"user": "u"})));
        let held: Vec<Value> = held.collect();
        let is_done = held.iter().all(|values| *values == both);
        is_done.then_some(()).ok_or_else(|| format!("{held:?}"))
    });
    assert_eq!(converged(&mut nodes).0, json!({"a": 2, "b": 0, "c": 0}));
    nodes.into_iter().for_each(Node::close);
    for name in NAMES {
        assert_eq!(replayed(&home.trace(name))["verdict"], "conforms", "{name}");
    }
    check_together(&home);
}

/// The nodes first run `CONCORD_PREVIOUS`, a binary of the previous release, if it is set.
#[test]
fn a_rolling_upgrade_under_load_converges() {
    let home = Home::new();
    let addresses = free_addresses();
    let previous = std::env::var_os("CONCORD_PREVIOUS");
    let previous = previous.unwrap_or_else(|| env!("CARGO_BIN_EXE_concord").into());
    let mut nodes = Vec::from(std::array::from_fn::<_, 3, _>(|at| {
        let peers = NAMES
            .iter()
            .zip(&addresses)
            .filter(|(peer, _)| **peer != NAMES[at]);
        let peers: Vec<String> = peers.map(|(peer, to)| format!("{peer}={to}")).collect();
        let mut node = home.start_binary(&previous, NAMES[at], &addresses[at], &peers);
        listening(&mut node);
        node
    }));
    let write = |nodes: &mut [Node], round: &str| {
        for number in 0..10 {
            for node in &mut *nodes {
                let mailbox = format!("{} {round} {number}", node.name());
                node.ask(
                    "create",
                    &json!({"user": "u0", "mailbox": mailbox, "tag": "t"}),
                );
                if number % 2 == 0 {
                    node.ask("delete", &json!({"user": "u0", "mailbox": mailbox}));
                }
            }
        }
    };
    for (at, name) in NAMES.into_iter().enumerate() {
        write(&mut nodes, &format!("before {name}"));
        nodes.remove(at).kill();
        nodes.insert(at, start_at(&home, &addresses, name));
        write(&mut nodes, &format!("after {name}"));
        let count = 30 * (at + 1);
        for node in &mut nodes {
            for peer in NAMES {
                until(|| has(node, peer, count as u64));
            }
        }
        let all: Vec<Elements> = nodes.iter_mut().map(sets).collect();
        assert!(all.iter().all(|sets| *sets == all[0]) && all[0].len() == count);
        assert!(all[0].values().all(|element| element.dots.len() == 1));
    }
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    check_together(&home);
}

/// The trace is not part of the backup, so it records that the directory went back.
#[cfg(unix)]
#[test]
fn a_restored_backup_forks_and_merges() {
    let home = Home::new();
    let addresses = free_addresses();
    let start = |name| start_at(&home, &addresses, name);
    let mut nodes = NAMES.map(start);
    let create = |mailbox: &str| json!({"user": "u", "mailbox": mailbox, "tag": "t"});
    nodes[0].ask("create", &create("m1"));
    converged(&mut nodes);
    let backup = home.path("backup");
    std::fs::create_dir(&backup).expect("there is space");
    nodes[0].freeze(|| {
        for file in std::fs::read_dir(home.node("a"))
            .expect("it exists")
            .flatten()
        {
            std::fs::copy(file.path(), backup.join(file.file_name())).expect("there is space");
        }
    });
    nodes[0].ask("create", &create("m2"));
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    std::fs::remove_dir_all(home.node("a")).expect("it exists");
    std::fs::rename(backup, home.node("a")).expect("it exists");

    let mut a = start("a");
    assert_eq!(a.ask("create", &create("m3"))["seq"], 2);
    let status = a.ask("status", &json!({}));
    assert_eq!(status["state"], "unverified");
    assert_eq!(status["peers"], json!({"b": "unknown", "c": "unknown"}));
    let mut nodes = [a, start("b"), start("c")];
    for node in &mut nodes {
        until(|| {
            let status = node.ask("status", &json!({}));
            let is_done = status["state"] == "current" && status["clock"]["a"] == 3;
            is_done.then_some(()).ok_or_else(|| status.to_string())
        });
        assert_eq!(
            node.ask("values", &json!({"user": "u"})),
            json!(["m1", "m2", "m3"])
        );
    }
    converged(&mut nodes);
    nodes.into_iter().for_each(Node::close);
    check_together(&home);
}

#[test]
fn certificate_of_another_node_is_rejected() {
    let home = Home::new();
    let [_, certificate, key] = home.certificates("b").map(|path| text(&path).to_owned());
    let [root, ..] = home.certificates("a").map(|path| text(&path).to_owned());
    let directory = home.node("a");
    let refused = concord(&[
        "causal",
        "node",
        "--name",
        "a",
        "--listen",
        "127.0.0.1:0",
        "--peer",
        "b=127.0.0.1:1,b",
        "--dir",
        text(&directory),
        "--ca",
        &root,
        "--cert",
        &certificate,
        "--key",
        &key,
    ]);
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        said.contains("the certificate is for b") && said.contains("expected one for a"),
        "{said}"
    );
    assert!(!refused.status.success() && !directory.exists());
}

#[test]
fn metrics_report_peer_lag() {
    let home = Home::new();
    let [_, b, c] = free_addresses();
    let peers = [format!("b={b}"), format!("c={c}")];
    let mut node = home.start("a", "127.0.0.1:0", &peers);
    let ready = node.ready();
    node.ask("create", &json!({"user": "u", "mailbox": "m", "tag": "t"}));
    let metrics = scrape(&ready);
    for line in [
        "concord_causal_delivered_total{sender=\"a\"} 1",
        "concord_causal_delivered_total{sender=\"b\"} 0",
        "concord_causal_peer_lag_messages{peer=\"b\"} 1",
    ] {
        assert!(
            metrics.lines().any(|said| said == line),
            "{line}: {metrics}"
        );
    }
    node.close();
}

/// Runs one client per node concurrently.
fn let_clients_run(cluster: &Cluster, plan: Plan, seed: u64) -> (Vec<Node>, Vec<Told>) {
    let tags = Mutex::default();
    thread::scope(|scope| {
        let run = |(name, seed)| {
            let client = Client::new(cluster, name, plan, seed, &tags);
            scope.spawn(move || client.run())
        };
        let seeds = seed.wrapping_mul(100).wrapping_add(50)..;
        let clients: Vec<_> = NAMES.into_iter().zip(seeds).map(run).collect();
        let ran = clients
            .into_iter()
            .map(|client| client.join().expect("it says why"));
        ran.unzip()
    })
}

/// Checks that a node's clock entry for `peer` is `seq`.
fn has(node: &mut Node, peer: &str, seq: u64) -> Result<(), String> {
    let clock = node.ask("clock", &json!({}));
    let has = clock[peer] == seq;
    has.then_some(()).ok_or_else(|| clock.to_string())
}

/// Returns three loopback addresses that were free at the time of the call.
fn free_addresses() -> [String; 3] {
    let listeners = NAMES.map(|_| TcpListener::bind("127.0.0.1:0").expect("a port is free"));
    listeners.map(|listener| listener.local_addr().expect("it is bound").to_string())
}

/// Returns the elements of all users' sets at a node.
fn sets(node: &mut Node) -> Elements {
    let users = (0..USERS).map(|user| format!("u{user}"));
    let of_user = users.flat_map(|user| {
        let sets = node.ask("orset", &json!({"user": user}));
        let pairs = sets["structure"].as_array().expect("pairs").iter();
        let pairs: Vec<_> = pairs.map(|pair| element(&user, pair)).collect();
        pairs
    });
    of_user.collect()
}

fn element(user: &str, pair: &Value) -> (Place, Element) {
    let text = |field: &str| Name::new(pair[field].as_str().expect("text"));
    let dots = pair["dots"].as_array().expect("dots").iter();
    let dots = dots.map(|dot| (place(&dot[0]), dot[1].as_u64().expect("a number")));
    let place = Place {
        user: user.into(),
        mails_of: None,
        pair: Pair::new(&text("value"), &text("tag")),
    };
    let content = &pair["content"];
    let element = Element {
        dots: dots.collect(),
        contents: (!content.is_null()).then(|| bytes(content)),
    };
    (place, element)
}

/// Returns a node's index in the group.
fn place(name: &Value) -> usize {
    let place = NAMES.iter().position(|member| name == member);
    place.expect("a member")
}

/// Returns every message in the traces with its bytes, and asserts that the traces agree on each.
fn messages(evidence: &[Evidence]) -> BTreeMap<(usize, u64), (Bytes, Message)> {
    let group = Group::new(NAMES.map(Name::new)).expect("a group");
    let settings = Settings {
        profile: Profile::Framed,
        me: group.node(NAMES[0]).expect("a member"),
        initial: Clock::zero(group.size()),
        group,
        strategies: Strategies::CORRECT,
    };
    let mut messages = BTreeMap::new();
    for frame in evidence.iter().flat_map(|evidence| &evidence.frames) {
        let message = settings.message_of(frame).expect("members send messages");
        let id = (message.sender.index(), message.seq());
        let (first, _) = messages
            .entry(id)
            .or_insert_with(|| (frame.clone(), message));
        assert_eq!(first, frame, "two messages have the same number");
    }
    messages
}

/// Checks that each node's messages are numbered from 1 to its clock entry, and include all acknowledged operations and
/// possibly some unacknowledged ones.
fn check_numbers(
    clock: &Value,
    told: &[Told],
    messages: &BTreeMap<(usize, u64), (Bytes, Message)>,
) {
    for (node, (name, told)) in NAMES.iter().zip(told).enumerate() {
        let submitted = clock[name].as_u64().expect("an entry for each member");
        let shown: Vec<u64> = messages
            .keys()
            .filter(|id| id.0 == node)
            .map(|id| id.1)
            .collect();
        let all: Vec<u64> = (1..=submitted).collect();
        assert_eq!(shown, all, "messages of {name}");
        let in_doubt = submitted - told.acknowledged.len() as u64;
        assert!(
            in_doubt <= told.unknown,
            "{name}: {in_doubt} messages of nobody"
        );
        for (seq, wire) in &told.acknowledged {
            let (frame, _) = &messages[&(node, *seq)];
            assert_eq!(framed::frame(frame), bytes(&json!(wire)), "{name} {seq}");
        }
    }
}

/// Checks that each node's deliveries add up to its clock.
fn check_deliveries(clock: &Value, evidence: &[Evidence]) {
    for (name, evidence) in NAMES.iter().zip(evidence) {
        let peers = NAMES.iter().filter(|peer| *peer != name);
        let of_peers = peers.map(|peer| clock[peer].as_u64().expect("an entry for each member"));
        let seen = evidence.delivered.len() as u64;
        assert_eq!(
            seen + evidence.delivered_unseen,
            of_peers.sum::<u64>(),
            "{name}"
        );
    }
}

/// Counts the acknowledged messages that some node has not delivered or applied.
fn lost(clock: &Value, told: &[Told], expected: &Elements, sets: &[Elements]) -> usize {
    let dots = |elements: &Elements| -> BTreeSet<(usize, u64)> {
        elements
            .values()
            .flat_map(|element| &element.dots)
            .copied()
            .collect()
    };
    let expected = dots(expected);
    let missing = |sets: &Elements| {
        let held = dots(sets);
        let answered = told.iter().enumerate();
        let answered = answered
            .flat_map(|(node, told)| told.acknowledged.iter().map(move |(seq, _)| (node, *seq)));
        let is_missing = |dot: &(usize, u64)| {
            clock[NAMES[dot.0]].as_u64() < Some(dot.1)
                || expected.contains(dot) && !held.contains(dot)
        };
        answered.filter(is_missing).count()
    };
    sets.iter().map(missing).sum()
}

/// Counts duplicate deliveries over all nodes.
fn duplicated(evidence: &[Evidence]) -> u64 {
    let times = evidence
        .iter()
        .flat_map(|evidence| evidence.delivered.values());
    times.map(|times| times - 1).sum()
}

fn check_traces(home: &Home, evidence: &[Evidence], seed: u64) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    for (name, evidence) in NAMES.iter().zip(evidence) {
        let trace = home.trace(name);
        let found = replayed(&trace);
        let verdict = (&found["verdict"], &found["steps"]);
        assert_eq!(
            verdict,
            (&json!("conforms"), &json!(evidence.steps)),
            "{found}"
        );
        let copy = home.path(&format!("altered-{name}.jsonl"));
        let line = altered(&trace, &copy, &mut rng);
        let found = replayed(&copy);
        let verdict = (&found["verdict"], &found["divergence"]["line"]);
        assert_eq!(verdict, (&json!("diverges"), &json!(line)), "{found}");
    }
}

/// Asserts that the checkpoint is the only record, and that no other generation remains.
fn has_nothing_to_recover(home: &Home, name: &str) {
    let found = verify(home.node(name)).expect("the node has stopped");
    let parts = (found.records, found.damages, found.torn_tail);
    assert_eq!(parts, (1, Vec::new(), None), "{name}");
    let files = std::fs::read_dir(home.node(name)).expect("the node made it");
    let names = files
        .flatten()
        .map(|file| file.file_name().to_string_lossy().into_owned());
    let journals = names.filter(|name| name.contains('.') && !name.starts_with("discarded."));
    assert_eq!(journals.count(), 1, "{name}");
}

/// Formats a table of crash counts by crash point and node.
fn table(evidence: &[Evidence]) -> String {
    let mut points: BTreeMap<&str, [u64; 3]> = BTreeMap::new();
    for (node, evidence) in evidence.iter().enumerate() {
        for (point, times) in &evidence.crashes {
            points.entry(point).or_default()[node] += times;
        }
    }
    let head = format!("{:<20} {NAMES:?}", "crash point");
    let rows = points
        .iter()
        .map(|(point, times)| format!("{point:<20} {times:?}"));
    let lines: Vec<String> = [head].into_iter().chain(rows).collect();
    lines.join("\n")
}
