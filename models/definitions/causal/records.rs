//! Decodes log records and transfers with the system's own codecs.

use bytes::Bytes;
use concord_systems::causal::framed;
use concord_systems::causal::replay::{Message, Profile, Settings, text};

/// Decodes a record, or returns `None` if it is not a message.
pub(super) fn decoded(settings: &Settings, record: &Bytes) -> Option<Message> {
    settings.message_of(record).ok()
}

/// Splits a transfer into its records. A malformed transfer has none.
pub(super) fn of_wire(profile: Profile, wire: &Bytes) -> Vec<Bytes> {
    match profile {
        Profile::Text => text::line_of(wire)
            .map(|line| wire.slice_ref(line))
            .into_iter()
            .collect(),
        Profile::Framed => framed::unframe(wire).unwrap_or_default(),
    }
}
