//! Starts nodes on the stores that earlier releases wrote, in every storage format.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::process::{Command, Stdio};

use common::saved;
use common::served::{Node, until};
use serde_json::{Value, json};
use tempfile::TempDir;

/// An operation, its arguments, and the result that the release which wrote the store returned.
type Request = (String, Value, Value);

/// A copy of the stores of one release.
struct Stores {
    home: TempDir,
    expected: BTreeMap<String, Vec<Request>>,
}

impl Stores {
    fn unpack(folder: &str) -> Self {
        println!("{folder}");
        let home = tempfile::tempdir().unwrap();
        saved::unpack(folder, home.path());
        let expected = fs::read(home.path().join("expected.json")).unwrap();
        let expected = serde_json::from_slice(&expected).unwrap();
        Self { home, expected }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(words.split(' ')).current_dir(&self.home);
        command
    }

    #[track_caller]
    fn assert_succeeds(&self, words: &str) {
        let output = self.command(words).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "{words}: {output:?}");
    }

    /// Opens the store of the node `name` twice, because the second start reads what a migration wrote. Then calls `go_on`,
    /// and checks that the node has continued its trace, if it had one.
    fn check(&self, system: &str, name: &str, store: &str, flags: &str, go_on: fn(&mut Node)) {
        let trace = format!("{name}.jsonl");
        let has_trace = self.home.path().join(&trace).exists();
        let mut words = format!("{system} node --listen 127.0.0.1:0 {flags}");
        if has_trace {
            words += &format!(" --trace {trace}");
        }
        for is_last in [false, true] {
            self.assert_succeeds(&format!("verify {store}"));
            let complaints = self.home.path().join("stderr");
            let mut node = Node::start("saved", self.command(&words), complaints);
            node.ready();
            for (op, args, expected) in &self.expected[name] {
                let answer = node.ask(op, args);
                let found = restricted(&answer, expected);
                assert_eq!(&found, expected, "{name}: {op} {args}: {answer}");
            }
            if is_last {
                go_on(&mut node);
            }
            node.close();
        }
        if has_trace {
            self.assert_succeeds(&format!("replay {system} {trace}"));
        }
    }
}

/// Returns `found` without the fields that `expected` lacks, because later releases add fields.
fn restricted(found: &Value, expected: &Value) -> Value {
    match (found, expected) {
        (Value::Object(_), Value::Object(fields)) => {
            let fields = fields.iter();
            let fields = fields.map(|(name, field)| (name, restricted(&found[name], field)));
            fields.collect()
        }
        (Value::Array(found), Value::Array(expected)) if found.len() == expected.len() => {
            let pairs = found.iter().zip(expected);
            pairs
                .map(|(it, expected)| restricted(it, expected))
                .collect()
        }
        _ => found.clone(),
    }
}

#[test]
fn counter_stores_of_every_format_keep_their_counts() {
    fn increment(node: &mut Node) {
        let key = json!({"key": "k"});
        let before = node.ask("read", &key).as_u64().unwrap();
        node.ask("increment", &key);
        assert_eq!(node.ask("read", &key), before + 1);
    }

    for format in 1..=6 {
        let stores = Stores::unpack(&format!("counter/format{format}"));
        for name in stores.expected.keys() {
            let store = format!("{name}.redb");
            // The stores with longer names belong to the node a.
            let node = if name.len() == 1 { name } else { "a" };
            let flags = format!("--name {node} --store {store}");
            stores.check("counter", name, &store, &flags, increment);
        }
    }
}

#[test]
fn causal_directories_of_every_format_keep_their_messages() {
    fn create(node: &mut Node) {
        let args = json!({"user": "later", "mailbox": "m", "tag": "t"});
        node.ask("create", &args);
        let values = node.ask("values", &json!({"user": "later"}));
        assert_eq!(values, json!(["m"]));
    }

    // It stands for the peers, and never answers.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let absent = listener.local_addr().unwrap();
    for (format, group) in [
        ("1-stopped", "a b c"),
        ("1-killed", "a b c"),
        ("2", "a b c"),
        ("3", "a b c"),
        ("4", "a b c"),
        ("5", "a b"),
        ("6", "a b c"),
    ] {
        let stores = Stores::unpack(&format!("causal/format{format}"));
        stores.assert_succeeds(&format!("causal certificates --out pki {group}"));
        for name in stores.expected.keys() {
            let mut flags = format!(
                "--name {name} --dir {name} --ca pki/root.pem --cert pki/{name}.pem --key pki/{name}.key"
            );
            for peer in group.split(' ').filter(|peer| peer != name) {
                flags += &format!(" --peer {peer}={absent}");
            }
            stores.check("causal", name, name, &flags, create);
        }
    }
}

/// `tests/cli/saved.rs` compares the stores of format 1.
#[test]
fn pullsync_stores_of_every_format_keep_their_chunks() {
    fn upload(node: &mut Node) {
        let before = node.ask("status", &json!({}))["chunks"].as_u64();
        node.ask("upload", &json!({"payload": "00ff"}));
        let after = node.ask("status", &json!({}));
        assert_eq!(after["chunks"], before.unwrap() + 1);
    }

    for format in 2..=6 {
        let stores = Stores::unpack(&format!("pullsync/format{format}"));
        for name in stores.expected.keys() {
            let store = format!("{name}.redb");
            let mut flags = format!("--overlay {} --store {store}", name.repeat(64));
            // A node whose batches have changed forgets its intervals.
            for batch in if format == 6 { "123" } else { "" }.chars() {
                flags += &format!(" --batch {}", String::from(batch).repeat(64));
            }
            stores.check("pullsync", name, &store, &flags, upload);
        }
    }
}

#[test]
fn upgraded_pullsync_nodes_pull_bin_0_and_evict_no_earlier_chunk() {
    let stores = Stores::unpack("pullsync/format2");
    let start = |name: &'static str, flags: &str| {
        let overlay = name.repeat(64);
        let words = format!("pullsync node --overlay {overlay} --store {name}.redb{flags}");
        Node::start(name, stores.command(&words), stores.home.path().join(name))
    };
    let mut a = start("a", "");
    let listen = a.ready()["listen"].take();
    let status = a.ask("status", &json!({}));
    assert_ne!(status["cursors"][0], 0, "{status}");
    let gets = stores.expected["a"].iter().filter(|(op, ..)| op == "get");
    let addresses = Value::from_iter(gets.map(|(_, args, _)| args["address"].clone()));
    assert_ne!(addresses, json!([]));
    let evicted = a.ask("evict", &json!({"addresses": addresses}));
    assert_eq!(evicted["skipped"], addresses);

    let mut b = start("b", &format!(" --peer {}", listen.as_str().unwrap()));
    b.ready();
    until(|| {
        let [ours, theirs] =
            [&mut a, &mut b].map(|node| node.ask("status", &json!({}))["indexed"].take());
        (ours == theirs)
            .then_some(())
            .ok_or(format!("{ours} and {theirs}"))
    });
    [a, b].into_iter().for_each(Node::close);

    // Earlier releases refuse a format name that they do not know.
    let file = fs::read(stores.home.path().join("a.redb")).unwrap();
    assert!(String::from_utf8_lossy(&file).contains(", with marked uploads"));
}
