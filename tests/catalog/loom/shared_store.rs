//! A store that threads share.

use std::sync::Arc;

use bytes::Bytes;

use crate::sync::{Mutex, lock};

use super::store::summary::{TableId, TableInfo};
use super::store::{CommitAt, KeyRange, Memory, Mutation, Pair};
use super::{Error, Level, Store};

/// A store whose calls are atomic, as those of the database are. Another thread can run between any two.
#[derive(Clone)]
pub(super) struct SharedStore(Arc<Mutex<Memory>>);

impl SharedStore {
    pub(super) fn new(store: Memory) -> Self {
        Self(Arc::new(Mutex::new(store)))
    }
}

macro_rules! forward {
    ($($name:ident($self:ident: $receiver:ty $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {
        $(fn $name($self: $receiver, $($argument: $type),*) -> Result<$result, Error> {
            lock(&$self.0).$name($($argument),*)
        })*
    };
}

impl Store for SharedStore {
    type Checkpoint = Memory;

    forward! {
        get_at(self: &Self, key: &[u8], ts: u64) -> Bytes;
        exists_at(self: &Self, key: &[u8], ts: u64) -> bool;
        scan_at(self: &Self, range: KeyRange<'_>, limit: usize, ts: u64) -> Vec<Pair>;
        reverse_scan_at(self: &Self, range: KeyRange<'_>, limit: usize, ts: u64) -> Vec<Pair>;
        latest_commit_ts(self: &Self, key: &[u8]) -> Option<u64>;
        last_commit_ts(self: &Self) -> u64;
        min_retained_ts(self: &Self) -> u64;
        table_info(self: &Self, level: Level, ts: u64, from: Option<&TableId>) -> Option<TableInfo>;
        put_at(self: &mut Self, key: Bytes, value: Bytes, commit_ts: u64, expire_at: u64) -> ();
        delete_at(self: &mut Self, key: Bytes, commit_ts: u64) -> ();
        apply(self: &mut Self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> u64;
        compact(self: &mut Self, min_ts: u64) -> ();
        set_min_retained_ts(self: &mut Self, ts: u64) -> ();
        checkpoint(self: &mut Self) -> Memory;
        rollback(self: &mut Self, to: &Memory) -> ();
    }

    fn apply_built(
        &mut self,
        _: u64,
        _: CommitAt,
        _: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, Error>,
    ) -> Result<u64, Error> {
        unreachable!("no case splits a route durably")
    }
}
