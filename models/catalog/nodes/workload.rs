//! The workloads of the nodes models: clients' edits, and writes from outside the catalog.

use bytes::Bytes;
use concord_catalog::durable::Snapshot;
use concord_catalog::machine::StoreCall;
use concord_catalog::{Call, Route, RouteState, codec, keys};

/// A client of one node. It makes its edits in order, and reads a snapshot before each.
#[derive(Clone, Debug)]
pub(super) struct Client {
    pub(super) node: u8,
    pub(super) edits: Vec<Edit>,
}

/// A client's change to the table that it read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Edit {
    /// Reads the table without changing it.
    Read,
    /// Assigns the route that contains this key to this group.
    Move(&'static str, u64),
    /// Write-fences the route that owns this key.
    Fence(&'static str),
    /// Splits the route that contains this key at the key.
    Split(&'static str),
    /// Replaces all routes by one that covers every key.
    Merge,
    /// Saves two routes. The second has a low id, which may be retired.
    Revive,
    /// Saves two routes that overlap.
    Overlap,
}

impl Edit {
    /// Returns the call that applies the edit to `seen`, or `None` for a plain read.
    pub(super) fn call(self, seen: &Snapshot) -> Option<Call> {
        let expected = seen.version;
        let first = seen.routes.first().map_or(1, |route| route.id);
        let change = |key: &str, change: &dyn Fn(&mut Route)| {
            let mut routes = seen.routes.clone();
            let owner = routes
                .iter_mut()
                .rev()
                .find(|route| *route.start <= *key.as_bytes());
            owner.into_iter().for_each(change);
            routes
        };
        let routes = match self {
            Self::Read => return None,
            Self::Move(key, group) => change(key, &|route| route.group = group),
            Self::Fence(key) => change(key, &|route| route.state = RouteState::WriteFenced),
            Self::Split(key) => {
                let mut owners = seen.routes.iter().rev();
                let owner = owners.find(|route| *route.start <= *key.as_bytes())?;
                return Some(Call::Split {
                    expected,
                    route_id: owner.id,
                    key: Bytes::from_static(key.as_bytes()),
                });
            }
            Self::Merge => vec![route(first, "", None, 1)],
            Self::Revive => vec![
                route(first, "", Some("b"), 1),
                route(1 + first % 2, "b", None, 7),
            ],
            Self::Overlap => vec![route(first, "", Some("b"), 1), route(9, "a", None, 1)],
        };
        Some(Call::Save { expected, routes })
    }
}

fn route(id: u64, start: &'static str, end: Option<&'static str>, group: u64) -> Route {
    Route::new(id, start.into(), end.map(Into::into), group)
}

/// A direct write to the store by a foreign writer, that is, one that bypasses the catalog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Write {
    /// Writes a key outside the catalog's reserved keys, two timestamps after the last commit.
    User,
    /// Raises the version by this much without writing a delta.
    Version(u64),
}

impl Write {
    /// Returns the store call for this write, given the last commit timestamp and the catalog's version.
    pub(super) fn call(self, last_ts: u64, version: u64) -> StoreCall {
        let put = |key: Bytes, value: Bytes, after: u64| StoreCall::Put {
            key,
            value,
            commit_ts: last_ts + after,
            expire_at: 0,
        };
        match self {
            Self::User => put("user".into(), "x".into(), 2),
            Self::Version(by) => put(keys::VERSION.into(), codec::encode_number(version + by), 1),
        }
    }

    pub(super) fn text(self) -> String {
        match self {
            Self::User => "a write outside the catalog".to_owned(),
            Self::Version(by) => {
                format!("a foreign write that raises the version by {by} without a delta")
            }
        }
    }
}
