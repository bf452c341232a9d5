//! The flags and requests of each kind of node.

use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use common::served::Node;
use concord::systems::pullsync::{Address, chunk};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use crate::launch::{Launch, NAMES, binary};
use crate::oracle::{View, WriteId};

/// The number of records that [`System::write_local`] writes.
const LOCAL_RECORDS: usize = 8;

pub(crate) trait System: Clone + Send + Sync {
    /// The subcommand.
    const NAME: &str;

    /// The name of the store's file or directory within [`Launch::store`].
    const FILE: &str;

    /// Whether a node asks its peers before it starts on a damaged store, so that its refusal depends on them.
    const REPAIRS_BEFORE_READY: bool = false;

    /// Whether a node with a small cache folds its log after every write, on a thread called `fold`.
    const FOLDS: bool = false;

    /// The padding of a large write.
    const LARGE_PADDING: usize = 30_000;

    /// Prepares a cluster whose nodes run in `folder`. With `padding`, each write is a record of at least that size.
    fn new(folder: &Path, padding: usize) -> Self;

    /// Adds the flags that are specific to the system.
    fn configure(launch: &Launch, command: &mut Command);

    /// Returns the operation and the arguments of the next write.
    fn write(&mut self, id: WriteId) -> (&'static str, Value);

    /// Reads a node after `sent` writes. `is_intact` means that no store was ever damaged.
    fn read(&self, node: &mut Node, sent: usize, is_intact: bool) -> Result<View, Failure>;

    /// Writes records that are never replicated, if the system has such records.
    fn write_local(_: &mut Node) {}

    /// Reads the records of [`System::write_local`], and returns the worst state of one.
    fn read_local(_: &mut Node) -> Result<Local, Failure> {
        Ok(Local::Intact)
    }
}

/// The state of a record that is never replicated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Local {
    Intact,
    /// Reading the record fails with `lost`.
    KnownLost,
    /// The node answers as if the record were different, or had never been written.
    Wrong,
}

/// The error code for a record that no peer could restore.
const LOST: &str = "lost";

/// A response that a working node does not give, or `None` if the process has exited.
pub(crate) type Failure = Option<Value>;

/// Returns whether a request failed in a way that damage permits.
pub(crate) fn is_unavailable(response: &Value) -> bool {
    response["fails"] == "repairing" || response["fails"] == "store_damaged"
}

/// Sends all requests, then reads their results. A result is `None` if damage prevents it for now, null if the record
/// is not found, and [`LOST`] if it is lost.
fn ask_all(
    node: &mut Node,
    op: &str,
    requests: impl Iterator<Item = Value>,
) -> Result<Vec<Option<Value>>, Failure> {
    // If the process has exited, a response is missing.
    let count = requests.map(|args| node.try_tell(op, &args)).count();
    let responses: Vec<_> = (0..count).map(|_| node.try_hear()).collect();
    let results = responses.into_iter().map(|response| match response {
        Some(response) if is_unavailable(&response) => Ok(None),
        Some(response) if response["fails"] == "not_found" => Ok(Some(Value::Null)),
        Some(response) if response["fails"] == LOST => Ok(Some(LOST.into())),
        Some(mut response) if response["fails"].is_null() => Ok(Some(response["returns"].take())),
        failure => Err(failure),
    });
    results.collect()
}

fn ask(node: &mut Node, op: &str, args: Value) -> Result<Option<Value>, Failure> {
    Ok(ask_all(node, op, [args].into_iter())?.remove(0))
}

/// Returns a view without writes, and the node's status.
fn begin_view(node: &mut Node) -> Result<(View, Option<Value>), Failure> {
    let status = ask(node, "status", json!({}))?;
    let view = View {
        is_repairing: status
            .as_ref()
            .is_none_or(|status| status["repairing"] == true),
        ..View::default()
    };
    Ok((view, status))
}

fn mark_unknown(view: &mut View, writes: impl IntoIterator<Item = WriteId>) {
    view.unknown.extend(writes);
    view.is_repairing = true;
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

/// Each write adds 1 to its own base-4 digit of a counter. Writes thus share keys, and can still be told apart.
#[derive(Clone)]
pub(crate) struct Counter {
    digits: usize,
    padding: String,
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

/// Whether the node has `--resp` and `--cache`, which earlier releases lack.
static HAS_RESP: LazyLock<bool> = LazyLock::new(|| {
    let help = Command::new(binary())
        .args(["counter", "node", "--help"])
        .output();
    String::from_utf8_lossy(&help.expect("the command runs").stdout).contains("--resp")
});

impl Counter {
    fn key(&self, index: usize) -> String {
        format!("/K/{index}{}", self.padding)
    }

    /// Likes one post as several users. A node counts a like unless it has a record of it.
    fn like(node: &mut Node) -> Result<Vec<Option<Value>>, Failure> {
        let likes = (0..LOCAL_RECORDS).map(|user| json!({"tweet": "t", "user": user.to_string()}));
        ask_all(node, "like", likes)
    }
}

impl System for Counter {
    const NAME: &str = "counter";
    const FILE: &str = "counts.redb";
    const FOLDS: bool = true;

    fn new(_: &Path, padding: usize) -> Self {
        // The maximum amount is 2^40.
        let digits = if padding == 0 && *HAS_AMOUNTS { 20 } else { 1 };
        let padding = "k".repeat(padding);
        Self { digits, padding }
    }

    fn configure(launch: &Launch, command: &mut Command) {
        launch.name_members(command);
        command.arg("--store").arg(launch.path::<Self>());
        command.args(launch.resume.then_some("--resume"));
        if *HAS_RESP {
            command.args(launch.resp.then_some("--resp=127.0.0.1:0"));
            command.args(launch.small_cache.then_some("--cache=1"));
        }
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let key = self.key(id / self.digits);
        let amount = 1_u64 << (2 * (id % self.digits));
        ("increment", json!({"key": key, "by": amount}))
    }

    fn read(&self, node: &mut Node, sent: usize, _: bool) -> Result<View, Failure> {
        let (mut view, _) = begin_view(node)?;
        let keys = (0..sent.div_ceil(self.digits)).map(|index| json!({"key": self.key(index)}));
        for (index, value) in ask_all(node, "read", keys)?.iter().enumerate() {
            let writes = index * self.digits..(index + 1) * self.digits;
            let Some(mut value) = value.as_ref().map(number) else {
                mark_unknown(&mut view, writes);
                continue;
            };
            for id in writes {
                let count = value % 4;
                if count > 0 {
                    view.counts.insert(id, count);
                }
                value /= 4;
            }
            view.surplus = view.surplus.saturating_add(value);
        }
        Ok(view)
    }

    fn write_local(node: &mut Node) {
        Self::like(node).expect("the store is intact");
    }

    fn read_local(node: &mut Node) -> Result<Local, Failure> {
        let expected = Some(Value::from(LOCAL_RECORDS));
        if Self::like(node)?.iter().all(|likes| *likes == expected) {
            Ok(Local::Intact)
        } else {
            Ok(Local::Wrong)
        }
    }
}

/// Each write creates a mailbox, which must end up with one dot.
#[derive(Clone)]
pub(crate) struct Causal {
    padding: String,
}

impl System for Causal {
    const NAME: &str = "causal";
    const FILE: &str = "messages";
    const REPAIRS_BEFORE_READY: bool = true;

    fn new(folder: &Path, padding: usize) -> Self {
        let mut command = Command::new(binary());
        command.current_dir(folder);
        command.args(["causal", "certificates", "--out", "pki"]);
        let output = command.args(NAMES).output().expect("the command starts");
        assert!(output.status.success(), "{output:?}");
        let padding = "m".repeat(padding);
        Self { padding }
    }

    fn configure(launch: &Launch, command: &mut Command) {
        let name = NAMES[launch.member];
        launch.name_members(command);
        command.arg("--dir").arg(launch.path::<Self>());
        command.args(["--ca", "pki/root.pem"]);
        command.args(["--cert", &format!("pki/{name}.pem")]);
        command.args(["--key", &format!("pki/{name}.key")]);
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let mailbox = format!("{id}{}", self.padding);
        let args = json!({"user": "u", "mailbox": mailbox, "tag": format!("t{id}")});
        ("create", args)
    }

    fn read(&self, node: &mut Node, sent: usize, _: bool) -> Result<View, Failure> {
        let (mut view, _) = begin_view(node)?;
        // The clock is read first, so that a concurrent delivery cannot cause a surplus.
        view.clock = ask(node, "clock", json!({}))?.unwrap_or_default();
        let Some(set) = ask(node, "orset", json!({"user": "u"}))? else {
            mark_unknown(&mut view, 0..sent);
            return Ok(view);
        };
        for element in set["structure"].as_array().expect("a list of elements") {
            let dots = element["dots"].as_array().expect("a list of dots").len() as u64;
            let mailbox = element["value"].as_str();
            let id = mailbox.and_then(|name| name.strip_suffix(&self.padding)?.parse().ok());
            *view.counts.entry(id.unwrap_or(WriteId::MAX)).or_default() += dots;
        }
        let members = view.clock.as_object().into_iter().flatten();
        let delivered: u64 = members.map(|(_, count)| number(count)).sum();
        view.surplus = delivered.saturating_sub(view.counts.values().sum());
        Ok(view)
    }
}

/// Each write uploads a chunk.
#[derive(Clone)]
pub(crate) struct Pullsync {
    /// The chunk of each write.
    chunks: Vec<Chunk>,
    padding: String,
}

/// A chunk, with its bytes in hex.
#[derive(Clone)]
struct Chunk {
    address: Address,
    payload: String,
    data: String,
    batch: String,
}

/// Chunks of a batch that only the first member accepts.
static LOCAL_CHUNKS: LazyLock<Vec<Chunk>> = LazyLock::new(|| {
    let chunks = (0..LOCAL_RECORDS).map(|index| Chunk::new(&format!("local {index}"), 1));
    chunks.collect()
});

impl Chunk {
    /// Returns the chunk of `text`, for the batch whose bytes are all `batch`. The default batch has the byte 0.
    fn new(text: &str, batch: u8) -> Self {
        let (address, data) = chunk::new(text.as_bytes()).expect("the payload fits a chunk");
        Self {
            address,
            payload: HEXLOWER.encode(text.as_bytes()),
            data: HEXLOWER.encode(&data),
            batch: HEXLOWER.encode(&[batch; 32]),
        }
    }

    fn get_all(node: &mut Node, chunks: &[Self]) -> Result<Vec<Option<Value>>, Failure> {
        let addresses = chunks.iter().map(|chunk| json!({"address": chunk.address}));
        ask_all(node, "get", addresses)
    }

    /// Returns whether `found` is this chunk, with a stamp of its batch.
    fn matches(&self, found: &Value) -> bool {
        let stamp = found["stamp"].as_str().unwrap_or_default();
        found["data"] == self.data && stamp.len() == 194 && stamp.starts_with(&self.batch)
    }
}

impl System for Pullsync {
    const NAME: &str = "pullsync";
    const FILE: &str = "chunks.redb";
    const LARGE_PADDING: usize = 4000;

    fn new(_: &Path, padding: usize) -> Self {
        Self {
            chunks: Vec::new(),
            padding: "c".repeat(padding),
        }
    }

    fn configure(launch: &Launch, command: &mut Command) {
        command.args(["--overlay", &["1", "3", "5"][launch.member].repeat(64)]);
        if launch.member == 0 {
            command.args(["--batch", &"00".repeat(32), "--batch", &"01".repeat(32)]);
        }
        command.arg("--store").arg(launch.path::<Self>());
        if launch.small_cache {
            command.args(["--cache", "16KiB"]);
        }
        for (_, address) in &launch.peers {
            command.args(["--peer", &address.to_string()]);
        }
    }

    fn write(&mut self, id: WriteId) -> (&'static str, Value) {
        let chunk = Chunk::new(&format!("{id}{}", self.padding), 0);
        let args = json!({"payload": chunk.payload});
        self.chunks.push(chunk);
        ("upload", args)
    }

    fn read(&self, node: &mut Node, _: usize, is_intact: bool) -> Result<View, Failure> {
        // The status is read first, so that a concurrent delivery cannot cause a surplus.
        let (mut view, status) = begin_view(node)?;
        for (id, found) in Chunk::get_all(node, &self.chunks)?.iter().enumerate() {
            match found {
                None => mark_unknown(&mut view, [id]),
                Some(Value::Null) => {}
                Some(found) if found == LOST && !is_intact => {}
                Some(found) if self.chunks[id].matches(found) => {
                    view.counts.insert(id, 1);
                }
                Some(_) => view.surplus += 1,
            }
        }
        let local = Chunk::get_all(node, &LOCAL_CHUNKS)?.into_iter();
        let local = local.filter(|found| found.as_ref().is_none_or(Value::is_object));
        let local = local.count();
        // A repair between the requests may have dropped chunks, so the smaller of two statuses counts.
        let statuses = status.into_iter().chain(ask(node, "status", json!({}))?);
        let surpluses = statuses.map(|status| {
            let mut held = number(&status["chunks"]).max(number(&status["indexed"]));
            if is_intact {
                // Nothing is deleted or fetched again, so a chunk that is indexed twice shows in the cursors.
                let cursors = status["cursors"].as_array().expect("a cursor for each bin");
                held = held.max(cursors.iter().map(number).sum());
            }
            let explained = (view.counts.len() + view.unknown.len() + local) as u64;
            held.saturating_sub(explained)
        });
        view.surplus += surpluses.min().filter(|_| !view.is_repairing).unwrap_or(0);
        Ok(view)
    }

    fn write_local(node: &mut Node) {
        for chunk in &*LOCAL_CHUNKS {
            node.ask(
                "upload",
                &json!({"payload": chunk.payload, "batch": chunk.batch}),
            );
        }
    }

    fn read_local(node: &mut Node) -> Result<Local, Failure> {
        let found = Chunk::get_all(node, &LOCAL_CHUNKS)?;
        let states = LOCAL_CHUNKS.iter().zip(found).map(|pair| match pair {
            (chunk, Some(found)) if chunk.matches(&found) => Local::Intact,
            (_, Some(found)) if found == LOST => Local::KnownLost,
            _ => Local::Wrong,
        });
        Ok(states.max().unwrap_or(Local::Intact))
    }
}
