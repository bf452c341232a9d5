//! The counters that the bench `workload` compares.

use std::collections::{BTreeMap, HashMap};
use std::net::TcpListener;
use std::sync::Arc;

use concord::adapters::Durability;
use concord::adapters::counter::{Config, Limits, Node, Requests};
use concord::systems::counter::Direction;
use parking_lot::Mutex;
use tempfile::TempDir;

/// One thread's access to a set of counters.
pub(crate) trait Counter: Send {
    /// Returns another thread's access to the same counters.
    fn for_thread(&self) -> Self;

    fn increment(&mut self, key: &str);

    fn read(&mut self, key: &str) -> u64;

    /// Returns once this thread's increments may be acknowledged. It is called after each pipeline.
    fn flush(&mut self) {}
}

/// The simplest shared counter, as an example. It persists nothing.
#[derive(Clone, Default)]
pub(crate) struct LockedMap(Arc<Mutex<HashMap<String, u64>>>);

impl Counter for LockedMap {
    fn for_thread(&self) -> Self {
        self.clone()
    }

    fn increment(&mut self, key: &str) {
        let mut counts = self.0.lock();
        match counts.get_mut(key) {
            Some(count) => *count += 1,
            None => drop(counts.insert(key.to_owned(), 1)),
        }
    }

    fn read(&mut self, key: &str) -> u64 {
        self.0.lock().get(key).copied().unwrap_or(0)
    }
}

/// A node in this process, used as `concord counter node` uses it.
pub(crate) struct NodeClient {
    requests: Requests,
    running: Arc<Running>,
}

struct Running {
    node: Option<Node>,
    _folder: TempDir,
}

impl NodeClient {
    pub(crate) fn start(durability: Durability) -> Self {
        // The usual folder for temporary files may be in memory.
        let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a folder");
        let config = Config {
            name: "a".to_owned(),
            store: folder.path().join("a.redb"),
            listener: TcpListener::bind("127.0.0.1:0").expect("a free port"),
            peers: BTreeMap::new(),
            identity: None,
            durability,
            limits: Limits::default(),
        };
        let node = Node::start(config, |_| ()).expect("the node starts");
        Self {
            requests: node.requests(),
            running: Arc::new(Running {
                node: Some(node),
                _folder: folder,
            }),
        }
    }
}

impl Counter for NodeClient {
    fn for_thread(&self) -> Self {
        let node = self.running.node.as_ref().expect("the node runs");
        Self {
            requests: node.requests(),
            running: Arc::clone(&self.running),
        }
    }

    fn increment(&mut self, key: &str) {
        let staged = self.requests.stage(Direction::Incr, key, 1);
        staged.expect("the disk works");
    }

    fn read(&mut self, key: &str) -> u64 {
        self.requests.read(key).expect("the disk works")
    }

    fn flush(&mut self) {
        self.requests.flush().expect("the disk works");
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // The store is deleted anyway.
        drop(self.node.take().map(Node::shutdown));
    }
}
