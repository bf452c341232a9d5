//! Generates requests, and compares the answers of a store with a plain list of its writes.

// The tests of the adapter include this file too.
#[path = "oracle.rs"]
mod oracle;

use std::fmt::Debug;

use bytes::Bytes;
use concord_catalog::store::{CommitAt, KeyRange, Mutation, Op};
use concord_catalog::{Error, Store};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

use super::subject::Subject;
use oracle::History;

/// Keys that include prefixes of each other, and keys that look like another key followed by a timestamp.
const KEYS: &[&[u8]] = &[
    b"",
    b"\0",
    b"a",
    b"a\0",
    b"a\0\0\0\0\0\0\0\x02",
    b"a\x01",
    b"ab",
    b"b",
    b"\xff",
    b"\xff\xff",
];

const TIMES: &[u64] = &[0, 1, 2, 3, 4, 5, 6, 255, 256, u64::MAX - 1, u64::MAX];

const LIMITS: &[usize] = &[0, 1, 2, 3, usize::MAX];

#[derive(Clone, Debug)]
pub(super) enum Call {
    Get(Bytes, u64),
    Exists(Bytes, u64),
    Scan(Bytes, Option<Bytes>, usize, u64),
    ReverseScan(Bytes, Option<Bytes>, usize, u64),
    Latest(Bytes),
    Put(Bytes, Bytes, u64, u64),
    Delete(Bytes, u64),
    Apply(Vec<Mutation>, u64, CommitAt),
    Compact(u64),
    Retain(u64),
    /// Takes a checkpoint into this slot.
    Checkpoint(usize),
    /// Rolls back to the checkpoint in this slot, if any.
    Rollback(usize),
    Reopen,
}

fn key() -> impl Strategy<Value = Bytes> {
    select(KEYS).prop_map(Bytes::from_static)
}

/// Generates a timestamp, usually small so that calls collide.
fn time() -> impl Strategy<Value = u64> {
    prop_oneof![9 => 0..7_u64, 1 => select(TIMES)]
}

fn value() -> impl Strategy<Value = Bytes> {
    vec(any::<u8>(), 0..3).prop_map(Bytes::from)
}

fn expiry() -> impl Strategy<Value = u64> {
    prop_oneof![3 => Just(0), 1 => time()]
}

fn mutation() -> impl Strategy<Value = Mutation> {
    let op = prop_oneof![
        6 => (value(), expiry()).prop_map(|(value, expire_at)| Op::Put { value, expire_at }),
        3 => Just(Op::Delete),
        1 => Just(Op::Unknown),
    ];
    (key(), op).prop_map(|(key, op)| Mutation::new(key, op))
}

fn at() -> impl Strategy<Value = CommitAt> {
    prop_oneof![
        time().prop_map(CommitAt::Exactly),
        (0..7_u64).prop_map(CommitAt::After)
    ]
}

pub(super) fn call() -> impl Strategy<Value = Call> {
    let range = || (key(), option::of(key()), select(LIMITS), time());
    let scan = |(start, end, limit, ts)| Call::Scan(start, end, limit, ts);
    let reverse = |(start, end, limit, ts)| Call::ReverseScan(start, end, limit, ts);
    let put = (key(), value(), time(), expiry());
    prop_oneof![
        2 => (key(), time()).prop_map(|(key, ts)| Call::Get(key, ts)),
        1 => (key(), time()).prop_map(|(key, ts)| Call::Exists(key, ts)),
        3 => range().prop_map(scan),
        2 => range().prop_map(reverse),
        1 => key().prop_map(Call::Latest),
        6 => put.prop_map(|(key, value, ts, expiry)| Call::Put(key, value, ts, expiry)),
        3 => (key(), time()).prop_map(|(key, ts)| Call::Delete(key, ts)),
        6 => (vec(mutation(), 0..4), time(), at()).prop_map(|(batch, start, at)| Call::Apply(batch, start, at)),
        1 => time().prop_map(Call::Compact),
        1 => time().prop_map(Call::Retain),
        1 => (0..2_usize).prop_map(Call::Checkpoint),
        1 => (0..2_usize).prop_map(Call::Rollback),
        1 => Just(Call::Reopen),
    ]
}

fn range<'a>(start: &'a Bytes, end: Option<&'a Bytes>) -> KeyRange<'a> {
    KeyRange::new(start, end.map(AsRef::as_ref))
}

fn code<T>(answer: Result<T, Error>) -> Result<T, &'static str> {
    answer.map_err(|error| error.code())
}

/// A store with the history that predicts its results.
struct Compared<S: Subject> {
    subject: S,
    history: History,
    checkpoints: [Option<(<S::Store as Store>::Checkpoint, History)>; 2],
}

impl<S: Subject> Compared<S> {
    fn new() -> Self {
        Self {
            subject: S::new(),
            history: History::default(),
            checkpoints: [None, None],
        }
    }

    fn call(&mut self, call: &Call) -> Result<(), TestCaseError> {
        let (store, history) = (self.subject.store(), &mut self.history);
        let last = history.last_commit_ts();
        let retained = |ts: u64| if S::IS_GUARDED { ts.min(last) } else { ts };
        let is_refused = |ts: u64| S::IS_GUARDED && ts >= u64::MAX - 1;
        let too_large = Err("timestamp_too_large");
        match call {
            Call::Put(key, value, ts, expiry) if is_refused(*ts) => {
                let done = store.put_at(key.clone(), value.clone(), *ts, *expiry);
                same(code(done), too_large)
            }
            Call::Delete(key, ts) if is_refused(*ts) => {
                same(code(store.delete_at(key.clone(), *ts)), too_large)
            }
            Call::Apply(batch, start, at @ CommitAt::Exactly(ts)) if is_refused(*ts) => {
                same(code(store.apply(batch, *start, *at).map(drop)), too_large)
            }
            Call::Get(key, ts) => same(code(store.get_at(key, *ts)), history.get(key, *ts)),
            Call::Exists(key, ts) => {
                same(code(store.exists_at(key, *ts)), history.exists(key, *ts))
            }
            Call::Scan(start, end, limit, ts) => same(
                code(store.scan_at(range(start, end.as_ref()), *limit, *ts)),
                history.scan(start, end.as_deref(), *limit, *ts),
            ),
            Call::ReverseScan(start, end, limit, ts) => same(
                code(store.reverse_scan_at(range(start, end.as_ref()), *limit, *ts)),
                history.reverse_scan(start, end.as_deref(), *limit, *ts),
            ),
            Call::Latest(key) => same(
                store.latest_commit_ts(key),
                Ok(history.latest_commit_ts(key)),
            ),
            Call::Put(key, value, ts, expiry) => {
                history.put(key, value, *ts, *expiry);
                let done = store.put_at(key.clone(), value.clone(), *ts, *expiry);
                same(done, Ok(()))
            }
            Call::Delete(key, ts) => {
                history.delete(key, *ts);
                same(store.delete_at(key.clone(), *ts), Ok(()))
            }
            Call::Apply(batch, start, at) => {
                let expected = history.commit(batch, *start, *at);
                same(code(store.apply(batch, *start, *at)), expected)
            }
            Call::Compact(ts) => {
                history.compact(retained(*ts));
                same(store.compact(*ts), Ok(()))
            }
            Call::Retain(ts) => {
                history.set_min_retained_ts(retained(*ts));
                same(store.set_min_retained_ts(*ts), Ok(()))
            }
            Call::Checkpoint(name) => {
                let made = store.checkpoint().expect("it can be made at any time");
                self.checkpoints[*name] = Some((made, history.clone()));
                Ok(())
            }
            Call::Rollback(name) => match &self.checkpoints[*name] {
                None => Ok(()),
                Some((checkpoint, before)) => {
                    history.clone_from(before);
                    same(store.rollback(checkpoint), Ok(()))
                }
            },
            Call::Reopen => {
                self.checkpoints = [None, None];
                self.subject.reopen();
                Ok(())
            }
        }
    }

    /// Compares all timestamps, keys and visible values.
    fn whole(&mut self) -> Result<(), TestCaseError> {
        let (store, history) = (self.subject.store(), &self.history);
        same(store.last_commit_ts(), Ok(history.last_commit_ts()))?;
        same(store.min_retained_ts(), Ok(history.min_retained_ts()))?;
        for key in KEYS {
            same(
                store.latest_commit_ts(key),
                Ok(history.latest_commit_ts(key)),
            )?;
        }
        for ts in TIMES {
            same(
                code(store.scan_at(KeyRange::ALL, usize::MAX, *ts)),
                history.scan(b"", None, usize::MAX, *ts),
            )?;
        }
        Ok(())
    }
}

fn same<T: PartialEq + Debug>(found: T, expected: T) -> Result<(), TestCaseError> {
    prop_assert_eq!(found, expected);
    Ok(())
}

pub(super) fn agrees<S: Subject>(calls: &[Call]) -> Result<(), TestCaseError> {
    let mut compared = Compared::<S>::new();
    for call in calls {
        compared.call(call)?;
    }
    compared.whole()
}
