//! Computes a key's group by counting its moves.

use concord_systems::catalog::engine::EngineRoute;
use serde::Serialize;

/// The keys that move between groups. Each has its own route.
pub(super) const KEYS: [&[u8]; 2] = [b"a", b"b"];

/// The history of moves, as the index of each moved key. Each move creates a catalog version.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Moves(Vec<u8>);

impl Moves {
    /// Moves a key to the other group.
    pub(super) fn push(&mut self, key: u8) {
        self.0.push(key);
    }

    /// Returns the latest version.
    pub(super) fn version(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns the group that owns a key at a version. Group 1 owns all keys initially.
    pub(super) fn group(&self, version: u64, key: usize) -> u64 {
        let mut group = 1;
        for (moved, made) in self.0.iter().zip(1..) {
            if made <= version && usize::from(*moved) == key {
                group = 3 - group;
            }
        }
        group
    }
}

/// Returns the group of the first route that contains the key.
pub(super) fn group_in(routes: &[EngineRoute], key: &[u8]) -> Option<u64> {
    for route in routes {
        let has_ended = route.end.as_ref().is_some_and(|end| &end[..] <= key);
        if &route.start[..] <= key && !has_ended {
            return Some(route.group);
        }
    }
    None
}
