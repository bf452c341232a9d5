//! The catalog's newest records, and a sequential specification of the catalog.

use bytes::Bytes;
use concord_catalog::store::Memory;
use concord_catalog::{Route, Settings, Store as _, codec, durable, keys};
use serde::Serialize;
use stateright::semantics::SequentialSpec;

/// The catalog's newest records, decoded by the core. `catalog/sequences` checks the codec against an independent one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Raw {
    /// The catalog's version, or 0 if there is no version record.
    pub(super) version: u64,
    pub(super) next_id: Option<u64>,
    /// The routes in catalog order. There are none if a record cannot be decoded.
    pub(super) routes: Vec<Route>,
}

impl Raw {
    pub(super) fn read(store: &Memory, settings: &Settings) -> Self {
        let next_id = get(store, keys::NEXT_ROUTE_ID);
        Self {
            version: durable::version_at(store, u64::MAX).unwrap_or(0),
            next_id: next_id.and_then(|raw| codec::decode_next_route_id(&raw).ok()),
            routes: durable::routes_at(store, u64::MAX, settings).unwrap_or_default(),
        }
    }
}

/// Returns the newest value of a key, whatever the store's last commit timestamp is.
pub(super) fn get(store: &Memory, key: &[u8]) -> Option<Bytes> {
    store.get_at(key, u64::MAX).ok()
}

/// The sequential specification of the catalog, in which operations are atomic.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Sequential {
    pub(super) version: u64,
    pub(super) routes: Vec<Route>,
}

/// An operation on the catalog.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Op {
    /// Replaces the table if the version is the expected one.
    Save { expected: u64, routes: Vec<Route> },
    /// Reads the version and the table.
    Snapshot,
}

/// The result of an [`Op`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Ret {
    /// The save created this version.
    Saved(u64),
    /// The save was refused because it expected another version.
    Refused,
    /// The version and the table that were read.
    Snapshot(u64, Vec<Route>),
}

impl SequentialSpec for Sequential {
    type Op = Op;
    type Ret = Ret;

    fn invoke(&mut self, op: &Op) -> Ret {
        match op {
            Op::Save { expected, .. } if *expected != self.version => Ret::Refused,
            Op::Save { routes, .. } => {
                self.version += 1;
                self.routes.clone_from(routes);
                Ret::Saved(self.version)
            }
            Op::Snapshot => Ret::Snapshot(self.version, self.routes.clone()),
        }
    }
}
