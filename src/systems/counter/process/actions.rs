//! Adds and removes the actions of users (CTR-46).

use super::{Append, Process, Result, Store};
use crate::Direction;
use crate::transfer::{Action, Entries};

impl<S: Store> Process<S> {
    /// Adds an action or, with [`Direction::Decr`], removes it. Readers see that at once, and it is durable once the log
    /// is synced. Returns the entries that have changed, which are none if there was nothing to remove.
    pub fn act(&mut self, action: &Action, direction: Direction) -> Result<Entries, S> {
        self.admit(direction, action.counter(), 1)?;
        // An action bypasses the cache, and would fill the memtable if the folds fell behind.
        self.throttle()?;
        // A process that resumed this generation from a copy of the store would reuse the priority of a tag.
        self.revoke_ticket()?;
        let merged = self.replica.act(action, direction, &self.storage);
        let changed = self.write_merged(self.check(merged)?, Append::Unsynced)?;
        self.has_counted |= !changed.is_empty();
        Ok(changed)
    }
}
