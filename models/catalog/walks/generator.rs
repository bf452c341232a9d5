//! Generates keys, edits and calls, most of them near the boundaries of the current table.
//!
//! These arguments are too many to list as actions. They depend on a seed that only `Reseed` changes, so they survive
//! the shrinker's removal of other steps.

use bytes::Bytes;
use concord_catalog::durable::Snapshot;
use concord_catalog::{Call, Route};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::action::Edit;
use super::reference::catalog::children;
use crate::oracle::contains;

const ALPHABET: &[u8] = b"\0\x01acmtx\x80\xff";
/// The last group does not fit into 32 bits.
const GROUPS: &[u64] = &[1, 2, 3, 1 << 40];

pub(super) struct Generator(ChaCha8Rng);

impl Generator {
    pub(super) fn new(seed: u16, action: impl IntoIterator<Item = u8>) -> Self {
        let mix = |seed: u64, byte| seed.wrapping_mul(257).wrapping_add(u64::from(byte));
        Generator(ChaCha8Rng::seed_from_u64(
            action.into_iter().fold(seed.into(), mix),
        ))
    }

    #[inline(never)]
    pub(super) fn below(&mut self, count: usize) -> usize {
        self.0.random_range(0..count as u32) as usize
    }

    pub(super) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(super) fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())].clone()
    }

    /// Returns a number that is close to one of `numbers`.
    pub(super) fn near(&mut self, numbers: &[u64]) -> u64 {
        self.pick(numbers)
            .saturating_add_signed(self.pick(&[-3, -2, -1, 0, 0, 1]))
    }

    /// Returns the key itself, a prefix, an extension, or a key that differs in one byte.
    pub(super) fn key_near(&mut self, key: &[u8]) -> Bytes {
        let mut key = key.to_vec();
        let at = self.below(key.len().max(1));
        let byte = self.pick(ALPHABET);
        match self.below(12) {
            0..=2 => {}
            3 => key.truncate(at),
            4 => key.push(0),
            5 if key.len() < 40 => key.resize(key.len() + self.pick(&[2, 7, 8, 9, 33, 260]), byte),
            6..=8 if !key.is_empty() => key[at] = byte,
            _ => key.push(byte),
        }
        key.into()
    }

    /// Returns one of the routes, or a new one if there are none.
    pub(super) fn route(&mut self, routes: &[Route]) -> Route {
        match routes {
            [] => Route::new(1, vec![self.pick(ALPHABET)].into(), None, 1),
            _ => self.pick(routes),
        }
    }

    /// Returns a key near the start or the end of a route.
    pub(super) fn key(&mut self, routes: &[Route]) -> Bytes {
        let Route { start, end, .. } = self.route(routes);
        let boundary = if self.one_in(2) {
            end.unwrap_or(start)
        } else {
            start
        };
        self.key_near(&boundary)
    }

    /// Returns a key at which the route can be split, unless it holds only one key.
    fn key_within(&mut self, route: &Route) -> Bytes {
        for _ in 0..12 {
            let key = self.key(std::slice::from_ref(route));
            if key != route.start && contains(&route.start, route.end.as_deref(), &key) {
                return key;
            }
        }
        [&route.start[..], &[0]].concat().into()
    }

    /// Returns a split that is valid unless its route holds only one key.
    pub(super) fn split(&mut self, table: &Snapshot) -> Call {
        let route = self.route(&table.routes);
        Call::Split {
            expected: table.version,
            route_id: route.id,
            key: self.key_within(&route),
        }
    }

    /// Edits a table. `next_id` is the catalog's first unused id.
    pub(super) fn edit(&mut self, edit: Edit, routes: &mut Vec<Route>, next_id: u64) {
        let next_id = routes
            .iter()
            .map(|route| route.id.saturating_add(1))
            .fold(next_id, u64::max);
        let id = next_id.saturating_add(self.pick(&[0, 0, 0, 0, 1, 250]));
        if routes.is_empty() {
            routes.push(Route::new(id, Bytes::new(), None, 2));
            return;
        }
        let at = self.below(routes.len());
        let inside = self.key_within(&routes[at]);
        let anywhere = self.key(routes);
        let other = self.route(routes);
        let next_start = routes.get(at + 1).map(|next| next.start.clone());
        let route = &mut routes[at];
        match (edit, self.below(8)) {
            (Edit::Change, 0) => route.parent = (other.id != 0).then_some(other.id),
            (Edit::Change, 1) => {
                let flipped = route.split_at.unwrap_or(0) ^ (1 << 33);
                route.split_at = (flipped != 0).then_some(flipped);
            }
            (Edit::Change, 2) => route.id = id,
            (Edit::Change, 3 | 4) => route.state = self.pick(&[0, 1, 2, 3]).into(),
            (Edit::Change, _) => route.group = self.pick(GROUPS),
            (Edit::Divide, _) => {
                let mut halves = children(route, [id, id.saturating_add(1)], inside);
                self.distort(&mut halves[..], &other);
                let [left, right] = halves;
                *route = left;
                routes.insert(at + 1, right);
            }
            (Edit::Merge, choice) => {
                let last = (routes.len() - 1).min(at + if choice < 2 { 50 } else { 1 });
                routes[at].end = routes[last].end.clone();
                routes.drain(at + 1..last + 1);
            }
            (Edit::Resize, 0 | 1) => route.start = inside,
            (Edit::Resize, 2 | 3) => route.end = next_start,
            (Edit::Resize, choice) => {
                route.end = Some(inside.clone());
                if let (6.., Some(next)) = (choice, routes.get_mut(at + 1)) {
                    next.start = inside;
                }
            }
            (Edit::Remove, 0) => routes.truncate(at),
            (Edit::Remove, _) => drop(routes.remove(at)),
            (Edit::Overlap, 0 | 1) => route.end = None,
            (Edit::Overlap, 2) => route.end = Some(anywhere),
            (Edit::Overlap, 3) => route.start = anywhere,
            (Edit::Overlap, 4) => routes.push(Route {
                id,
                start: inside,
                ..other
            }),
            (Edit::Overlap, _) => {
                let end = self.pick(&[None, Some(anywhere), other.end]);
                routes.insert(at, Route { id, end, ..other });
            }
            (Edit::Invalidate, 0) => route.id = self.pick(&[0, u64::MAX]),
            (Edit::Invalidate, 1) => route.group = 0,
            (Edit::Invalidate, 2) => route.state = self.pick(&[4, 255]).into(),
            (Edit::Invalidate, 3) => {
                route.end = Some(self.pick(&[Bytes::new(), route.start.clone()]))
            }
            (Edit::Invalidate, 4) => route.id = other.id,
            (Edit::Invalidate, _) => route.id = self.near(&[next_id, other.id]),
        }
    }

    /// Often changes one half of a divided route, so that the save only resembles a split to the store's summary.
    fn distort(&mut self, halves: &mut [Route], other: &Route) {
        let half = &mut halves[self.below(2)];
        match self.below(10) {
            0 | 1 | 7 => half.group = self.pick(GROUPS),
            2 => half.state = self.pick(&[0, 1, 2, 3]).into(),
            3 => half.start = self.key_within(half),
            4 => half.end = Some(self.key_within(half)),
            5 => half.id = half.parent.unwrap_or(0),
            6 => half.parent = (other.id != 0).then_some(other.id),
            _ => {}
        }
    }

    /// Returns sorted keys with duplicates and long common prefixes, which give an index nested levels.
    pub(super) fn similar_keys(&mut self) -> Vec<Bytes> {
        let length = self.pick(&[3, 9, 20, 50, 100]);
        let stride = self.pick(&[1, 1, 2, 5, 32]);
        let keeps_length = self.one_in(2);
        let mut keys = vec![Bytes::from(vec![self.pick(ALPHABET); length])];
        for _ in 1..self.pick(&[2, 8, 9, 16, 30, 64, 65, 150]) {
            let mut key = self.pick(&keys).to_vec();
            if let Some(byte) = key.get_mut(self.below(length) / stride * stride) {
                *byte = self.pick(ALPHABET);
            }
            keys.push(if !keeps_length && self.one_in(3) {
                self.key_near(&key)
            } else {
                key.into()
            });
        }
        keys.sort_unstable();
        keys
    }
}
