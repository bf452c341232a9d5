//! Starts node processes, and interprets what they report about their stores.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use common::damage::contents;
use common::served::Node;

use crate::Outcome;
use crate::oracle::check_error_exit;
use crate::schedule::MEMBERS;
use crate::systems::System;

pub(crate) const NAMES: [&str; MEMBERS] = ["a", "b", "c"];

const ACCEPT_LOSS: &str = "--accept-loss";

/// The errors for a file that no longer looks like a store. A node must not replace such a file.
const NOT_A_STORE: [&str; 2] = ["an empty file", "another kind of file"];

pub(crate) fn binary() -> OsString {
    let Some(path) = env::var_os("CONCORD_BINARY") else {
        return env!("CARGO_BIN_EXE_concord").into();
    };
    // Nodes run in another directory.
    let path = Path::new(&path).canonicalize();
    path.expect("CONCORD_BINARY names a file").into()
}

/// The parameters of one start of a node.
#[derive(Default)]
pub(crate) struct Launch {
    pub(crate) member: usize,
    /// The directory for all of the node's data.
    pub(crate) store: String,
    pub(crate) peers: Vec<(usize, SocketAddr)>,
    pub(crate) resume: bool,
    pub(crate) small_cache: bool,
    pub(crate) accept_loss: bool,
    /// Whether a counter gets its increments and reads over the Redis protocol.
    pub(crate) resp: bool,
}

impl Launch {
    /// Returns the path of the store. Copies of a damaged store are beside it, and so within [`Launch::store`].
    pub(crate) fn path<S: System>(&self) -> PathBuf {
        Path::new(&self.store).join(S::FILE)
    }

    pub(crate) fn name_members(&self, command: &mut Command) {
        command.args(["--name", NAMES[self.member]]);
        for (peer, address) in &self.peers {
            command.args(["--peer", &format!("{}={address}", NAMES[*peer])]);
        }
    }

    /// Starts a node in `folder`. Also returns its address, or `None` if it exits instead.
    pub(crate) fn spawn<S: System>(
        &self,
        folder: &Path,
        stderr: PathBuf,
    ) -> (Node, Option<SocketAddr>) {
        fs::create_dir_all(folder.join(&self.store)).expect("a new directory");
        let mut command = Command::new(binary());
        command.current_dir(folder);
        command.args([S::NAME, "node", "--listen", "127.0.0.1:0"]);
        command.args(self.accept_loss.then_some(ACCEPT_LOSS));
        S::configure(self, &mut command);
        let mut node = Node::start_piped(NAMES[self.member], command, stderr);
        let address = node.try_hear().map(|line| {
            if let Some(resp) = line["ready"]["resp"].as_str() {
                node.use_resp(resp);
            }
            let address = line["ready"]["listen"].as_str().map(str::parse);
            address.and_then(Result::ok).expect("a listening address")
        });
        (node, address)
    }

    /// Checks that a node with peers had a reason to refuse its damaged store, and that it refuses again without
    /// changing the store. `stderr` is the file that has the error.
    pub(crate) fn check_refusal<S: System>(
        &self,
        folder: &Path,
        stderr: PathBuf,
    ) -> Outcome<Remedy> {
        let text = fs::read_to_string(&stderr).expect("the node has run");
        let error = last_error(&text);
        if !is_refusal(&text) {
            return Err(format!("has peers, but does not repair its store: {error}"));
        }
        let offers_accept_loss = error.contains(ACCEPT_LOSS);
        if offers_accept_loss && self.accept_loss {
            return Err(format!("refuses in spite of {ACCEPT_LOSS}: {error}"));
        }
        let store = folder.join(&self.store);
        let before = contents(&store);
        let (mut node, address) = self.spawn::<S>(folder, stderr);
        if address.is_some() && S::REPAIRS_BEFORE_READY {
            return Ok(Remedy::Retry);
        } else if address.is_some() {
            return Err(format!("refused its store only once: {error}"));
        }
        check_error_exit(node.wait(), &node.complaints())?;
        if contents(&store) != before {
            Err("changed a store that it refused".to_owned())
        } else if offers_accept_loss {
            Ok(Remedy::AcceptLoss)
        } else {
            Ok(Remedy::NewStore)
        }
    }
}

/// The operator's response to a refusal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// The refusal depended on the peers, and they have answered differently since.
    Retry,
    AcceptLoss,
    NewStore,
}

/// Returns whether a repairing node has warned that its peers cannot complete the repair.
pub(crate) fn asks_to_accept_loss(stderr: &str) -> bool {
    let mut lines = stderr.lines();
    lines.any(|line| line.contains("no peer has them") && line.contains(ACCEPT_LOSS))
}

/// Returns whether a node exited because it needs a peer to start.
pub(crate) fn lacks_peer(stderr: &str) -> bool {
    last_error(stderr).contains("no peer is reachable")
}

/// Returns whether a node exited because the first bytes of its open store had changed. It cannot tell such damage from a
/// backup that is copied over the store.
pub(crate) fn is_overwritten(stderr: &str) -> bool {
    last_error(stderr).contains("the store was overwritten")
}

/// Returns the number of lines that report damage or a discarded write.
pub(crate) fn count_reports(stderr: &str) -> usize {
    let is_report = |line: &&str| line.contains("damaged") || line.contains("discarded");
    stderr.lines().filter(is_report).count()
}

/// Returns whether a node exited because peers cannot repair its store: it has lost records that they do not have, or
/// it is not recognizable.
pub(crate) fn is_refusal(stderr: &str) -> bool {
    let error = last_error(stderr);
    error.contains(ACCEPT_LOSS) || NOT_A_STORE.iter().any(|reason| error.contains(reason))
}

/// Returns the last error, with its further lines.
fn last_error(stderr: &str) -> &str {
    let start = stderr.rfind("\nerror: ");
    let start = start.or(stderr.starts_with("error: ").then_some(0));
    start.map_or("", |start| stderr[start..].trim())
}
