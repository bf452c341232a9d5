//! A node and its peer, as processes and as stores that can be copied.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use common::damage::contents;
use common::proxy::Link;
use common::served::Node;
use tempfile::TempDir;

use crate::launch::Launch;
use crate::oracle::{View, WriteId};
use crate::systems::{Failure, System, is_unavailable};
use crate::{Outcome, timeout};

/// The member whose store is damaged.
pub(super) const VICTIM: usize = 0;
pub(super) const PEER: usize = 1;

/// The history of a pair of stores. Each ends up with writes that the other lacks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Preparation {
    pub(super) writes: usize,
    pub(super) padding: usize,
    /// Whether the victim was killed, instead of shut down gracefully.
    pub(super) is_killed: bool,
    /// Whether the victim has records besides the writes: likes, or chunks that are never replicated.
    pub(super) has_local: bool,
}

/// The stores of two stopped nodes.
pub(super) struct Original<S> {
    /// The content of each file, by relative path.
    files: Vec<(PathBuf, Vec<u8>)>,
    system: S,
    sent: usize,
    writes: [BTreeSet<WriteId>; 2],
    pub(super) has_local: bool,
}

pub(super) struct Pair<S> {
    // Declared first, so that the processes end before their links and files.
    nodes: [Option<Node>; 2],
    /// The link to each member.
    links: [Link; 2],
    folder: TempDir,
    system: S,
    pub(super) sent: usize,
    /// The writes that each member has acknowledged or shown.
    pub(super) writes: [BTreeSet<WriteId>; 2],
}

impl<S: System> Pair<S> {
    fn new(folder: TempDir, system: S) -> Self {
        Self {
            nodes: [None, None],
            links: Default::default(),
            folder,
            system,
            sent: 0,
            writes: Default::default(),
        }
    }

    pub(super) fn prepare(preparation: Preparation) -> Original<S> {
        let folder = TempDir::new().expect("a temporary directory");
        let system = S::new(folder.path(), preparation.padding);
        let mut pair = Self::new(folder, system);
        let written = pair.write_history(preparation);
        written.unwrap_or_else(|violation| panic!("{violation}\n{}", pair.stderr(VICTIM)));
        for member in [VICTIM, PEER] {
            fs::remove_file(pair.stderr_path(member)).expect("the node has run");
        }
        let files = contents(pair.folder()).into_iter().map(|(path, bytes)| {
            let relative = path.strip_prefix(pair.folder()).expect("it is inside");
            (relative.to_owned(), bytes)
        });
        Original {
            files: files.collect(),
            system: pair.system,
            sent: pair.sent,
            writes: pair.writes,
            has_local: preparation.has_local,
        }
    }

    fn write_history(&mut self, preparation: Preparation) -> Outcome {
        let unit = preparation.writes / 12;
        let stopped = |failure| format!("an intact node failed: {failure:?}");
        self.start(VICTIM, false);
        if preparation.has_local {
            S::write_local(self.node(VICTIM));
        }
        self.write(VICTIM, 6 * unit).map_err(stopped)?;
        // After a restart, a causal node has a checkpoint besides its journal.
        self.stop(VICTIM, false);
        self.start(VICTIM, false);
        self.start(PEER, false);
        self.write(PEER, unit).map_err(stopped)?;
        self.write(VICTIM, 3 * unit).map_err(stopped)?;
        poll(|| {
            let victim = self.read(VICTIM).map_err(stopped)?;
            let peer = self.read(PEER).map_err(stopped)?;
            self.writes = [victim, peer].map(|view| view.counts.into_keys().collect());
            let is_complete = self.writes.iter().all(|writes| writes.len() == self.sent);
            Ok(is_complete
                .then_some(())
                .ok_or("writes are missing".to_owned()))
        })?;
        self.stop(PEER, false);
        self.write(VICTIM, unit).map_err(stopped)?;
        self.stop(VICTIM, preparation.is_killed);
        self.start(PEER, false);
        self.write(PEER, unit).map_err(stopped)?;
        self.stop(PEER, false);
        Ok(())
    }

    pub(super) fn copy(original: &Original<S>) -> Self {
        let folder = TempDir::new().expect("a temporary directory");
        for (path, bytes) in &original.files {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().expect("it is inside")).expect("a new directory");
            fs::write(path, bytes).expect("a new file");
        }
        let mut pair = Self::new(folder, original.system.clone());
        pair.sent = original.sent;
        pair.writes.clone_from(&original.writes);
        pair
    }

    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn launch(&self, member: usize, accept_loss: bool) -> Launch {
        let other = 1 - member;
        Launch {
            member,
            store: format!("store-{member}"),
            peers: vec![(other, self.links[other].address())],
            resume: false,
            small_cache: member == VICTIM,
            accept_loss,
            resp: false,
        }
    }

    pub(super) fn stderr_path(&self, member: usize) -> PathBuf {
        self.folder().join(format!("stderr-{member}"))
    }

    /// Returns the standard error of all processes of a member.
    pub(super) fn stderr(&self, member: usize) -> String {
        match &self.nodes[member] {
            Some(node) => node.complaints(),
            None => fs::read_to_string(self.stderr_path(member)).unwrap_or_default(),
        }
    }

    pub(super) fn is_running(&self, member: usize) -> bool {
        self.nodes[member].is_some()
    }

    pub(super) fn node(&mut self, member: usize) -> &mut Node {
        self.nodes[member].as_mut().expect("the node was started")
    }

    /// Starts a process, and returns whether it became ready.
    pub(super) fn start(&mut self, member: usize, accept_loss: bool) -> bool {
        let launch = self.launch(member, accept_loss);
        let (node, address) = launch.spawn::<S>(self.folder(), self.stderr_path(member));
        self.nodes[member] = Some(node);
        self.links[member].set_target(address);
        address.is_some()
    }

    /// Takes a process that is about to exit. Another process may then get its port, so its link is closed.
    pub(super) fn take(&mut self, member: usize) -> Node {
        self.links[member].set_target(None);
        self.nodes[member].take().expect("the node was started")
    }

    /// Stops a process whose store is intact.
    pub(super) fn stop(&mut self, member: usize, kill: bool) {
        let node = self.take(member);
        if kill {
            node.kill();
        } else {
            node.close();
        }
    }

    /// Sends writes, and returns whether all were acknowledged. The others failed because of damage.
    pub(super) fn write(&mut self, member: usize, count: usize) -> Result<bool, Failure> {
        let writes = self.sent..self.sent + count;
        self.sent = writes.end;
        for id in writes.clone() {
            let (op, args) = self.system.write(id);
            // If the process has exited, a response is missing.
            let _ = self.node(member).try_tell(op, &args);
        }
        let mut is_complete = true;
        for id in writes {
            match self.node(member).try_hear() {
                Some(response) if is_unavailable(&response) => is_complete = false,
                Some(response) if response["fails"].is_null() => {
                    self.writes[member].insert(id);
                }
                failure => return Err(failure),
            }
        }
        Ok(is_complete)
    }

    pub(super) fn read(&mut self, member: usize) -> Result<View, Failure> {
        let node = self.nodes[member].as_mut().expect("the node was started");
        self.system.read(node, self.sent, false)
    }
}

/// Calls `check` until its inner result is `Ok`. An outer error, or an inner one after the timeout, is a violation.
pub(super) fn poll<T>(mut check: impl FnMut() -> Outcome<Outcome<T>>) -> Outcome<T> {
    let timeout = timeout();
    let start = Instant::now();
    let mut pause = Duration::from_millis(40);
    loop {
        // Replication takes a moment, and a read costs as much as the rest of a case.
        sleep(pause);
        pause = Duration::from_secs(1).min(2 * pause);
        match check()? {
            Ok(value) => return Ok(value),
            Err(found) if start.elapsed() > timeout => {
                return Err(format!("after {timeout:?}, {found}"));
            }
            Err(_) => {}
        }
    }
}
