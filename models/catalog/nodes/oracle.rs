//! The newest records of the store, and a sequential specification of the catalog.

use concord_catalog::store::{KeyRange, Memory, Pair};
use concord_catalog::{Level, Route, Settings, Store as _, codec, keys};
use serde::Serialize;
use stateright::semantics::SequentialSpec;

use super::history::get;
use crate::oracle::sort;

/// The catalog's newest records, decoded.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Raw {
    /// The catalog's version, or 0 if there is no version record.
    pub(super) version: u64,
    pub(super) next_id: Option<u64>,
    /// The routes, sorted by start, end and id, or none if a record cannot be decoded.
    pub(super) routes: Vec<Route>,
}

impl Raw {
    /// Reads the newest records, whatever the store's last commit timestamp is. `catalog/sequences` checks the decoders.
    pub(super) fn read(store: &Memory) -> Self {
        let range = KeyRange::new(keys::ROUTE_PREFIX, Some(keys::ROUTE_END));
        let pairs = store.scan_at(range, usize::MAX, u64::MAX);
        let decode = |pair: &Pair| {
            let route = codec::decode_route(&pair.value, &Settings::strict(Level::Two)).ok()?;
            pair.key.ends_with(&route.id.to_be_bytes()).then_some(route)
        };
        let routes: Option<Vec<Route>> = pairs.iter().flatten().map(decode).collect();
        let mut routes = routes.unwrap_or_default();
        sort(&mut routes);
        let number = |key| codec::decode_version(&get(store, key)?).ok();
        Self {
            version: number(keys::VERSION).unwrap_or(0),
            next_id: number(keys::NEXT_ROUTE_ID),
            routes,
        }
    }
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
