//! The lookup table from a cancel to its handler (spec 8.1).

use concord_base::map::SortedMap;
use serde::Serialize;

use super::faulty;
use crate::space::Space;
use crate::strategy::{Keys, Unregister};

/// The streams of the running handlers, by peer and request ID.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Registry<S: Space> {
    entries: SortedMap<(S::Peer, u32), S::Stream>,
    keys: Keys,
    unregister: Unregister,
}

impl<S: Space> Registry<S> {
    pub(super) const fn new(keys: Keys, unregister: Unregister) -> Self {
        Self {
            entries: SortedMap::new(),
            keys,
            unregister,
        }
    }

    /// Registers a handler, and returns the one that it replaces, which must be cancelled.
    pub(super) fn enter(
        &mut self,
        peer: S::Peer,
        ruid: u32,
        stream: S::Stream,
    ) -> Option<S::Stream> {
        let replaced = self.take(peer, ruid);
        self.entries.insert((peer, ruid), stream);
        replaced.filter(|_| self.keys == Keys::PerPeer)
    }

    /// Unregisters the handler for a peer's request ID, and returns its stream.
    pub(super) fn take(&mut self, peer: S::Peer, ruid: u32) -> Option<S::Stream> {
        let key = self.key(peer, ruid)?;
        self.entries.remove(&key)
    }

    /// Unregisters a handler that has ended.
    pub(super) fn leave(&mut self, peer: S::Peer, ruid: u32, stream: S::Stream) {
        let Some(key) = self.key(peer, ruid) else {
            return;
        };
        let own = self.entries.get(&key) == Some(&stream);
        if own || self.unregister == Unregister::Key {
            self.entries.remove(&key);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&(S::Peer, u32), &S::Stream)> {
        self.entries.iter()
    }

    /// Returns the table key for a peer's request ID.
    fn key(&self, peer: S::Peer, ruid: u32) -> Option<(S::Peer, u32)> {
        match self.keys {
            Keys::PerPeer => Some((peer, ruid)),
            Keys::Shared => faulty::shared_key(self.entries.keys(), ruid),
        }
    }
}
