//! Tests the stored bytes of keys, records and deltas (spec 2, 3, 13.1, 13.2). The fuzzer and its corpus test malformed ones.

mod deltas;
mod keys;
mod numbers;
pub(crate) mod peer;
mod routes;

use bytes::Bytes;
use concord_catalog::delta::{Change, Delta};
use concord_catalog::{Error, Level, Route, RouteState, Settings};
use data_encoding::HEXLOWER;
use proptest::prelude::*;

use crate::unless_zero;

const LEVELS: [Level; 2] = [Level::One, Level::Two];

/// Returns the reference settings, with strict admission.
pub(crate) const fn settings(level: Level) -> Settings {
    Settings::strict(level)
}

/// Returns a route of group 1 with state and parent 0. An `end` of `None` is unbounded.
fn ranging(id: u64, start: &'static str, end: Option<&'static str>) -> Route {
    Route::new(id, start.into(), end.map(Into::into), 1)
}

/// Returns the route of the spec's sample, whose fields all differ.
fn sample() -> Route {
    Route {
        group: 3,
        state: RouteState::WriteFenced,
        parent: Some(2),
        ..ranging(7, "a", Some("m"))
    }
}

#[track_caller]
fn unhex(text: &str) -> Vec<u8> {
    HEXLOWER.decode(text.as_bytes()).unwrap()
}

fn codes<T>(outcome: Result<T, Error>) -> Result<T, &'static str> {
    outcome.map_err(|error| error.code())
}

/// Generates numbers of every bit length, often 0 or the maximum.
pub(crate) fn number() -> impl Strategy<Value = u64> {
    prop_oneof![
        Just(0),
        Just(u64::MAX),
        (any::<u64>(), 0..64).prop_map(|(number, shift)| number >> shift),
    ]
}

fn above_zero() -> impl Strategy<Value = u64> {
    number().prop_map(|number| number.max(1))
}

/// Generates short keys, so that many are equal or share a prefix.
fn key() -> impl Strategy<Value = Bytes> {
    let byte = prop_oneof![Just(0), Just(u8::MAX), b'a'..=b'c', any::<u8>()];
    prop::collection::vec(byte, 0..5).prop_map(Bytes::from)
}

/// Generates a non-empty range.
fn range() -> impl Strategy<Value = (Bytes, Option<Bytes>)> {
    (key(), key(), any::<bool>()).prop_map(|(one, other, is_bounded)| {
        let (start, end) = (one.clone().min(other.clone()), one.max(other));
        let is_bounded = is_bounded && start < end;
        (start, is_bounded.then_some(end))
    })
}

/// Generates a route that is valid at `level`.
pub(crate) fn route(level: Level) -> impl Strategy<Value = Route> {
    let numbers = (above_zero(), above_zero(), number(), number());
    (numbers, range(), 0..=3_u8).prop_map(
        move |((id, group, parent, split_at), (start, end), state)| Route {
            state: state.into(),
            parent: unless_zero(parent),
            split_at: match level {
                Level::One => None,
                Level::Two => unless_zero(split_at),
            },
            ..Route::new(id, start, end, group)
        },
    )
}

/// Generates a valid delta with its changes in any order.
pub(crate) fn delta(level: Level) -> impl Strategy<Value = Delta> {
    let changes = prop::collection::btree_map(above_zero(), prop::option::of(route(level)), 0..4);
    let changes = changes.prop_map(|changes| {
        let changes = changes.into_iter().map(|(id, route)| match route {
            None => Change::delete(id),
            Some(route) => Change::upsert(Route { id, ..route }),
        });
        changes.collect::<Vec<Change>>()
    });
    (above_zero(), changes.prop_shuffle())
        .prop_map(|(version, changes)| Delta::new(version - 1, changes))
}
