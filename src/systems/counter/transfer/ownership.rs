//! Tickets: the proof that a store is the latest copy, so that a restarted process may keep writing under its
//! generation (CTR-21).

use serde::Serialize;

use crate::Generation;

/// The record that a graceful close leaves in a store, so that the next process may resume its generation.
///
/// No content of a store can prove that it is the latest copy. The driver therefore keeps `secret` a second time, where
/// no backup of the store reaches, and destroys it at the first use.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Ticket {
    pub generation: Generation,
    /// A random one-time secret, drawn anew at each close.
    pub secret: [u8; 16],
}

impl Ticket {
    /// Returns the ticket's generation if the caller may resume it. `destroy` must atomically destroy the copy of the
    /// secret that is kept outside the store, and return whether it existed.
    pub fn redeem(self, destroy: impl FnOnce(&[u8; 16]) -> bool) -> Option<Generation> {
        destroy(&self.secret).then_some(self.generation)
    }
}
