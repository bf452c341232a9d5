//! A summary of route records that a store updates on each write, so that a split need not read all routes.

use std::collections::VecDeque;
use std::sync::Arc;

use super::rules::{self, Version};
use super::{Mutation, Op};
use crate::codec::decode_route;
use crate::keys;
use crate::route::Route;
use crate::settings::{Level, Settings};

/// The number of recent splits that a summary keeps. A node that has missed more must read all routes.
const SPLITS: usize = 64;

/// The left and right child routes of a split.
pub type Halves = Arc<[Route; 2]>;

/// Identifies a store's route table at one timestamp. It stays valid while the table changes only by splits.
#[derive(Clone, Debug)]
pub struct TableId {
    /// A token, compared by address, that stays the same while the table changes only by splits.
    epoch: Arc<()>,
    ts: u64,
}

/// The id of a store's route table at one timestamp, and the splits that led to it. It exists only if every route
/// record is valid.
#[derive(Clone, Debug)]
pub struct TableInfo {
    pub id: TableId,
    /// The splits that lead from the requested table to this one, in order; `None` if there may have been other
    /// changes.
    pub splits: Option<Vec<Halves>>,
}

/// A summary of all versions of route records in a store. The store must report every write to it.
#[derive(Debug)]
pub struct Summary {
    /// Whether every route record is *sound*: it decodes at level 2, is stored under its own id, and never expires.
    is_sound: bool,
    /// Whether any route record has a codec version above 1, which level 1 cannot decode.
    is_later: bool,
    largest_id: u64,
    /// The timestamp after which routes were changed only by `splits`.
    since: u64,
    /// The recent splits with their commit timestamps, in ascending order.
    splits: VecDeque<(u64, Halves)>,
    epoch: Arc<()>,
}

impl Default for Summary {
    /// Returns the summary of an empty store.
    fn default() -> Self {
        Self {
            is_sound: true,
            is_later: false,
            largest_id: 0,
            since: 0,
            splits: VecDeque::new(),
            epoch: Arc::new(()),
        }
    }
}

/// A copied store diverges from the original, so its summary issues new table ids.
impl Clone for Summary {
    fn clone(&self) -> Self {
        Self {
            splits: self.splits.clone(),
            epoch: Arc::new(()),
            ..*self
        }
    }
}

impl Summary {
    /// Returns whether all route records are valid and never expire. Once false, it stays false until the summary is
    /// rebuilt.
    pub const fn is_sound(&self) -> bool {
        self.is_sound
    }

    /// Marks the store as holding an invalid or unreadable route record.
    pub const fn spoil(&mut self) {
        self.is_sound = false;
    }

    /// Updates the summary after `version` was written to `key`.
    pub fn wrote(&mut self, key: &[u8], version: &Version) {
        if !keys::is_route(key) {
            return;
        }
        self.since = self.newest().max(version.ts);
        self.splits.clear();
        // The epoch can continue if no table id refers to it.
        if Arc::get_mut(&mut self.epoch).is_none() {
            self.epoch = Arc::new(());
        }
        if let Some(value) = &version.value {
            match sound(key, value, version.expire_at) {
                Some(route) => self.count(&route, value),
                None => self.spoil(),
            }
        }
    }

    /// Updates the summary after `batch` was committed. `last` is the previous commit timestamp.
    pub fn committed(&mut self, batch: &[Mutation], commit_ts: u64, last: u64) {
        let mut routes = batch
            .iter()
            .filter(|mutation| keys::is_route(&mutation.key));
        let first = [(); 4].map(|()| routes.next());
        if let [Some(parent), Some(left), Some(right), None] = first
            && commit_ts > last.max(self.since)
            && let Some(halves) = self.halves(parent, left, right)
        {
            if self.splits.len() == SPLITS
                && let Some((ts, _)) = self.splits.pop_front()
            {
                self.since = ts;
            }
            self.splits.push_back((commit_ts, halves));
            return;
        }
        for (index, mutation) in batch.iter().enumerate() {
            // A batch that was written holds no unknown kind.
            if let Ok(version) = rules::version(index, mutation, commit_ts) {
                self.wrote(&mutation.key, &version);
            }
        }
    }

    /// Returns the id of the route table at `ts`, and the splits since the table `from`. Returns `None` if a route
    /// record may be invalid at `level`. `ts` must not exceed the last commit timestamp.
    pub fn at(&self, level: Level, ts: u64, from: Option<&TableId>) -> Option<TableInfo> {
        let is_sound = self.is_sound && (level == Level::Two || !self.is_later);
        if !is_sound || ts < self.since {
            return None;
        }
        let from = from.filter(|from| {
            Arc::ptr_eq(&from.epoch, &self.epoch) && (self.since..=ts).contains(&from.ts)
        });
        let epoch = Arc::clone(&self.epoch);
        Some(TableInfo {
            id: TableId { epoch, ts },
            splits: from.map(|from| self.between(from.ts, ts)),
        })
    }

    /// Returns the splits after timestamp `after`, up to and including `to`.
    fn between(&self, after: u64, to: u64) -> Vec<Halves> {
        let newest_first = self.splits.iter().rev();
        let splits = newest_first
            .skip_while(|(ts, _)| *ts > to)
            .take_while(|(ts, _)| *ts > after);
        let mut splits: Vec<_> = splits.map(|(_, halves)| Arc::clone(halves)).collect();
        splits.reverse();
        splits
    }

    /// Returns the timestamp of the last change to any route.
    fn newest(&self) -> u64 {
        self.splits.back().map_or(self.since, |(ts, _)| *ts)
    }

    /// Returns the two child routes if these mutations form a split. Does not check that the parent existed.
    fn halves(&mut self, parent: &Mutation, left: &Mutation, right: &Mutation) -> Option<Halves> {
        let id = keys::route_id(&parent.key).filter(|_| parent.op == Op::Delete)?;
        let ((left, left_value), (right, right_value)) = (put(left)?, put(right)?);
        let are_new = self.largest_id < left.id && left.id < right.id;
        let are_halves =
            [left.parent, right.parent] == [Some(id); 2] && left.end.as_ref() == Some(&right.start);
        if !are_new || !are_halves {
            return None;
        }
        self.count(&left, left_value);
        self.count(&right, right_value);
        Some(Arc::new([left, right]))
    }

    fn count(&mut self, route: &Route, value: &[u8]) {
        self.is_later |= value.first() != Some(&1);
        self.largest_id = self.largest_id.max(route.id);
    }
}

/// Returns the route that a mutation writes and its encoded record, if the record is valid and never expires.
fn put(mutation: &Mutation) -> Option<(Route, &[u8])> {
    match &mutation.op {
        Op::Put { value, expire_at } => Some((sound(&mutation.key, value, *expire_at)?, value)),
        Op::Delete | Op::Unknown => None,
    }
}

/// Decodes a route record, if it is valid, is stored under its own id and never expires. Level 2 accepts every record
/// of level 1, with the same result.
fn sound(key: &[u8], value: &[u8], expire_at: u64) -> Option<Route> {
    let route = decode_route(value, &Settings::strict(Level::Two)).ok()?;
    (expire_at == 0 && keys::route_id(key) == Some(route.id)).then_some(route)
}
