//! The flags and requests of each kind of node.

use std::env;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use common::served::Node;
use concord::systems::pullsync::{Address, chunk};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use crate::oracle::{View, WriteId};
use crate::schedule::MEMBERS;

pub(crate) const NAMES: [&str; MEMBERS] = ["a", "b", "c"];

pub(crate) fn binary() -> OsString {
    let Some(path) = env::var_os("CONCORD_BINARY") else {
        return env!("CARGO_BIN_EXE_concord").into();
    };
    // Nodes run in another directory.
    let path = Path::new(&path).canonicalize();
    path.expect("CONCORD_BINARY names a file").into()
}

/// The parameters of one start of a node.
pub(crate) struct Launch {
    pub(crate) member: usize,
    /// An existing directory for all of the node's data.
    pub(crate) store: String,
    pub(crate) peers: Vec<(usize, SocketAddr)>,
    pub(crate) resume: bool,
}

impl Launch {
    fn name_members(&self, command: &mut Command) {
        command.args(["--name", NAMES[self.member]]);
        for (peer, address) in &self.peers {
            command.args(["--peer", &format!("{}={address}", NAMES[*peer])]);
        }
    }
}

pub(crate) trait System {
    /// The subcommand.
    const NAME: &str;

    /// Prepares a cluster whose nodes run in `folder`.
    fn new(folder: &Path) -> Self;

    /// Adds all flags but `--listen`.
    fn configure(launch: &Launch, command: &mut Command);

    /// Returns the operation and the arguments of the next write.
    fn write(&mut self, id: WriteId) -> (&'static str, Value);

    /// Reads a node after `sent` writes, given the last view of the same process. Returns `None` if a request fails.
    fn read(&self, node: &mut Node, sent: usize, last: &View) -> Option<View>;
}

fn respond(node: &mut Node, op: &str, args: &Value) -> Option<Value> {
    node.try_tell(op, args).ok()?;
    node.try_hear()
}

fn ask(node: &mut Node, op: &str, args: &Value) -> Option<Value> {
    respond(node, op, args)?.get_mut("returns").map(Value::take)
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

/// Each write adds 1 to its own base-4 digit of a counter. Writes thus share keys, and can still be told apart.
pub(crate) struct Counter {
    digits: usize,
}

/// Whether `increment` takes an amount. A node of storage format 2 ignores it, and gets one key for each write.
static HAS_AMOUNTS: LazyLock<bool> = LazyLock::new(|| {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(binary());
    command.current_dir(&folder);
    command.args(["counter", "node", "--name", "a", "--store", "a"]);
    command.args(["--listen", "127.0.0.1:0"]);
    let mut node = Node::start("a", command, folder.path().join("stderr"));
    node.ready();
    node.ask("increment", &json!({"key": "k", "by": 2}));
    node.ask("read", &json!({"key": "k"})) == 2
});

impl System for Counter {
    const NAME: &str = "counter";

    fn new(_: &Path) -> Self {
        // The maximum amount is 2^40.
        let digits = if *HAS_AMOUNTS { 20 } else { 1 };
        Self { digits }
    }

    fn configure(launch: &Launch, command: &mut Command) {
        launch.name_members(command);
        command.args(["--store", &format!("{}/counts.redb", launch.store)]);
        command.args(launch.resume.then_some("--resume"));
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let key = format!("/K/{}", id / self.digits);
        let amount = 1_u64 << (2 * (id % self.digits));
        ("increment", json!({"key": key, "by": amount}))
    }

    fn read(&self, node: &mut Node, sent: usize, _: &View) -> Option<View> {
        let mut view = View::default();
        for key in 0..sent.div_ceil(self.digits) {
            let mut value = number(&ask(node, "read", &json!({"key": format!("/K/{key}")}))?);
            for id in key * self.digits..(key + 1) * self.digits {
                let count = value % 4;
                if count > 0 {
                    view.counts.insert(id, count);
                }
                value /= 4;
            }
            view.surplus += value;
        }
        Some(view)
    }
}

/// Each write creates a mailbox, which must end up with one dot.
pub(crate) struct Causal;

impl System for Causal {
    const NAME: &str = "causal";

    fn new(folder: &Path) -> Self {
        let mut command = Command::new(binary());
        command.current_dir(folder);
        command.args(["causal", "certificates", "--out", "pki"]);
        let output = command.args(NAMES).output().expect("the command starts");
        assert!(output.status.success(), "{output:?}");
        Self
    }

    fn configure(launch: &Launch, command: &mut Command) {
        let name = NAMES[launch.member];
        launch.name_members(command);
        command.args(["--dir", &launch.store, "--ca", "pki/root.pem"]);
        command.args(["--cert", &format!("pki/{name}.pem")]);
        command.args(["--key", &format!("pki/{name}.key")]);
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let args = json!({"user": "u", "mailbox": id.to_string(), "tag": format!("t{id}")});
        ("create", args)
    }

    fn read(&self, node: &mut Node, _: usize, _: &View) -> Option<View> {
        // The clock is read first, so that a concurrent delivery cannot cause a surplus.
        let mut view = View {
            clock: ask(node, "clock", &json!({}))?,
            ..View::default()
        };
        let set = ask(node, "orset", &json!({"user": "u"}))?;
        for element in set["structure"].as_array().expect("a list of elements") {
            let dots = element["dots"].as_array().expect("a list of dots").len() as u64;
            let id = element["value"].as_str().and_then(|id| id.parse().ok());
            *view.counts.entry(id.unwrap_or(WriteId::MAX)).or_default() += dots;
        }
        let members = view.clock.as_object().expect("a count for each member");
        let delivered: u64 = members.values().map(number).sum();
        view.surplus = delivered.saturating_sub(view.counts.values().sum());
        Some(view)
    }
}

/// Each write uploads a chunk. Bin 0 is never pulled, so all overlays and addresses begin with the bit 0.
pub(crate) struct Pullsync {
    /// The address and the hex data of each write.
    chunks: Vec<(Address, String)>,
}

impl System for Pullsync {
    const NAME: &str = "pullsync";

    fn new(_: &Path) -> Self {
        Self { chunks: Vec::new() }
    }

    fn configure(launch: &Launch, command: &mut Command) {
        command.args(["--overlay", &["1", "3", "5"][launch.member].repeat(64)]);
        command.args(["--store", &format!("{}/chunks.redb", launch.store)]);
        for (_, address) in &launch.peers {
            command.args(["--peer", &address.to_string()]);
        }
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let mut nonce = 0;
        loop {
            let payload = format!("{id} {nonce}").into_bytes();
            let (address, data) = chunk::new(&payload).expect("the payload fits a chunk");
            if address.0[0] < 0x80 {
                self.chunks.push((address, HEXLOWER.encode(&data)));
                return ("upload", json!({"payload": HEXLOWER.encode(&payload)}));
            }
            nonce += 1;
        }
    }

    fn read(&self, node: &mut Node, _: usize, last: &View) -> Option<View> {
        // The status is read first, so that a concurrent delivery cannot cause a surplus.
        let status = ask(node, "status", &json!({}))?;
        let cursors = status["cursors"].as_array().expect("a cursor for each bin");
        // Nothing is deleted, so a chunk that is indexed twice shows in the cursors.
        let held = number(&status["chunks"]).max(cursors.iter().map(number).sum());
        if held == last.counts.len() as u64 {
            return Some(last.clone());
        }
        let mut view = View::default();
        for (id, (address, data)) in self.chunks.iter().enumerate() {
            let response = respond(node, "get", &json!({"address": address}))?;
            if response["returns"]["data"] == *data {
                view.counts.insert(id, 1);
            }
        }
        view.surplus = held.saturating_sub(view.counts.len() as u64);
        Some(view)
    }
}
