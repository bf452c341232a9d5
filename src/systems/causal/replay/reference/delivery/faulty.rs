//! Seeded bugs: duplicates that wait forever (D1), and scans that stop at a waiting entry (D16).

use super::{Decision, Pending, Rules};
use crate::Clock;
use crate::replay::Message;

/// Classifies an already delivered message as upstream does: it is a duplicate only if its sequence number equals the
/// clock's entry and all its dependencies are delivered (D1).
pub(super) fn look(rules: Rules, message: &Message, reached: &mut u16, clock: &Clock) -> Decision {
    if message.seq() < clock.get(message.sender) {
        return Decision::Waits(None);
    }
    match rules.missing(message, reached, clock) {
        Some(missing) => Decision::Waits(Some(missing)),
        None => Decision::Duplicate,
    }
}

impl<T: AsRef<Message>> Pending<T> {
    /// Returns whether a scan of the receive log would get stuck at a waiting entry, before it finds one to deliver or
    /// purge or reaches the end (defect D16). O(n).
    pub fn blocked(&self, clock: &Clock) -> bool {
        // The first entry at or after the position, wrapping around to the next pass.
        let first = self.iter().min_by_key(|(id, _)| (*id < self.position, *id));
        let look = first.map(|(_, item)| self.rules.look(item.as_ref(), &mut 0, clock));
        matches!(look, Some(Decision::Waits(_)))
    }
}
