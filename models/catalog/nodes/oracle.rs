//! An independent decoder of the durable table, and a sequential specification of the catalog.

use concord_catalog::Route;
use serde::Serialize;
use stateright::semantics::SequentialSpec;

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
    /// Decodes the version record, the next-id record and all pairs under the route prefix.
    pub(super) fn read<'a>(
        version: Option<&[u8]>,
        next_id: Option<&[u8]>,
        routes: impl Iterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Self {
        let number = |raw: &[u8]| match raw {
            [1, number @ ..] => Some(u64::from_be_bytes(number.try_into().ok()?)),
            _ => None,
        };
        let routes: Option<Vec<Route>> = routes.map(|(key, raw)| record(key, raw)).collect();
        let mut routes = routes.unwrap_or_default();
        routes.sort_by(|a, b| {
            let end = |route: &Route| (route.end.is_none(), route.end.clone());
            (&a.start, end(a), a.id).cmp(&(&b.start, end(b), b.id))
        });
        Self {
            version: version.and_then(number).unwrap_or(0),
            next_id: next_id.and_then(number),
            routes,
        }
    }
}

/// Decodes a route record of codec version 1 or 2.
fn record(key: &[u8], raw: &[u8]) -> Option<Route> {
    let mut rest = raw;
    let codec = *rest.split_off_first()?;
    let id = number(&mut rest)?;
    let group = number(&mut rest)?;
    let state = *rest.split_off_first()?;
    let parent = number(&mut rest)?;
    let start = bytes(&mut rest)?.into();
    let end = match *rest.split_off_first()? {
        0 => None,
        _ => Some(bytes(&mut rest)?.into()),
    };
    let split_at = match codec {
        1 => 0,
        _ => number(&mut rest)?,
    };
    let is_whole = rest.is_empty() && key.ends_with(&id.to_be_bytes());
    is_whole.then(|| Route {
        state: state.into(),
        parent: (parent != 0).then_some(parent),
        split_at: (split_at != 0).then_some(split_at),
        ..Route::new(id, start, end, group)
    })
}

fn number(rest: &mut &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(rest.split_off(..8)?.try_into().ok()?))
}

fn bytes(rest: &mut &[u8]) -> Option<Vec<u8>> {
    let length = number(rest)?;
    Some(rest.split_off(..usize::try_from(length).ok()?)?.to_vec())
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
