//! The interface of a store under test, and a short notation for its requests.

use bytes::Bytes;
use concord_catalog::store::{CommitAt, KeyRange, Mutation, Op};
use concord_catalog::{Error, Store};

/// A store under test.
pub(super) trait Subject {
    type Store: Store;

    /// Whether the store protects its catalog (spec 5.4).
    const IS_GUARDED: bool = true;

    fn new() -> Self;

    fn store(&mut self) -> &mut Self::Store;

    /// Reloads the store from its backing storage.
    fn reopen(&mut self);
}

pub(super) fn key(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

pub(super) fn put(key_: &'static str, value: &'static str) -> Mutation {
    Mutation::put(key(key_), key(value))
}

pub(super) fn delete(key_: &'static str) -> Mutation {
    Mutation::delete(key(key_))
}

pub(super) fn unknown(key_: &'static str) -> Mutation {
    Mutation::new(key(key_), Op::Unknown)
}

/// Formats all keys and values visible at a timestamp.
pub(super) fn all(store: &impl Store, ts: u64) -> Result<Vec<String>, Error> {
    scan(store, "", None, ts)
}

pub(super) fn scan(
    store: &impl Store,
    start: &str,
    end: Option<&str>,
    ts: u64,
) -> Result<Vec<String>, Error> {
    let range = KeyRange::new(start.as_bytes(), end.map(str::as_bytes));
    let pairs = store.scan_at(range, usize::MAX, ts)?;
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    let pair =
        |pair: &concord_catalog::store::Pair| format!("{}={}", text(&pair.key), text(&pair.value));
    Ok(pairs.iter().map(pair).collect())
}

/// Formats the results of every query on these keys.
pub(super) fn picture(store: &impl Store, keys: &[&'static str]) -> String {
    let mut picture = format!(
        "{:?} {:?}\n",
        store.last_commit_ts(),
        store.min_retained_ts()
    );
    for at in [0, 1, 2, 3, 5, 8, 13, u64::MAX] {
        picture += &format!("{at}: {:?}\n", all(store, at));
    }
    for key in keys {
        picture += &format!("{key}: {:?}\n", store.latest_commit_ts(key.as_bytes()));
    }
    picture
}

pub(super) fn exactly(
    store: &mut impl Store,
    batch: &[Mutation],
    start: u64,
    ts: u64,
) -> Result<u64, Error> {
    store.apply(batch, start, CommitAt::Exactly(ts))
}
