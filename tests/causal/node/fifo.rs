//! A seeded bug of the code around a replica, which the checks of causal order must find.

use concord_causal::replica::{Replica, Update};

// Shared with the models, and included by path so that these tests do not build them.
#[path = "../../../models/causal/world/raw.rs"]
#[allow(dead_code, reason = "the tests use only a part")]
mod raw;

/// The order in which a replica delivers messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Order {
    Causal,
    /// A message waits only for the earlier messages of its sender.
    Fifo,
}

impl Order {
    /// Returns the update that a replica must receive to deliver in this order.
    pub(crate) fn applied_to(self, update: Update, receiver: &Replica) -> Update {
        if self == Order::Causal {
            return update;
        }
        let clock = receiver.store().clock().entries();
        let altered = raw::without_causes(&update.to_bytes(), &receiver.settings().group, clock);
        Update::from_bytes(&altered).expect("decoders skip unknown fields")
    }
}
