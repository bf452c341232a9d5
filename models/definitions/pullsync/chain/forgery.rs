//! The damaged and forged messages that may replace a real message in the chain models.

use concord_systems::pullsync::message::Protocol as Streams;
use concord_systems::pullsync::{Message, SmallData};

use super::protocol::{End, FOREIGN, LIVE, Part};

/// A way in which a connection or a misbehaving server changes the sent messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Forgery {
    /// The stream ends after a prefix of the messages.
    Cut,
    /// An offer lists its first hash twice.
    RepeatedHash,
    /// An offer lists the all-zero hash.
    ZeroHash,
    /// An offer's `topmost` bin ID is below the requested range.
    TopmostBelow,
    /// An offer's `topmost` bin ID is above the requested range.
    TopmostAbove,
    /// An offer's `topmost` bin ID is `u64::MAX`.
    TopmostMax,
    /// A reply with cursors lacks the last bin's cursor.
    ShortCursors,
    /// A delivered chunk's data does not match its address.
    InvalidChunk,
    /// A delivered chunk has an address that the puller did not request.
    Unsolicited,
}

/// The address of a chunk that no node has.
const STRANGER: u8 = 0x17;

impl Forgery {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Cut => "cut",
            Self::RepeatedHash => "repeated_hash",
            Self::ZeroHash => "zero_hash",
            Self::TopmostBelow => "topmost_below",
            Self::TopmostAbove => "topmost_above",
            Self::TopmostMax => "topmost_max",
            Self::ShortCursors => "short_cursors",
            Self::InvalidChunk => "invalid_chunk",
            Self::Unsolicited => "unsolicited",
        }
    }
}

/// Returns the forgeries of this kind that may arrive instead of `part`.
pub(super) fn of(kind: Forgery, part: &Part) -> Vec<Part> {
    if kind == Forgery::Cut {
        return cuts(part);
    }
    // No topmost is too high for an unbounded range.
    if kind == Forgery::TopmostAbove && part.stream.1 & LIVE != 0 {
        return Vec::new();
    }
    let forged = |at: usize, message| {
        let mut part = part.clone();
        part.messages[at] = message;
        part
    };
    let messages = part.messages.iter().enumerate();
    messages
        .filter_map(|(at, message)| Some(forged(at, forge(kind, message)?)))
        .collect()
}

/// Returns each truncation of `part`. Cancel streams are lost instead of cut, and streams of clients are never cut.
fn cuts(part: &Part) -> Vec<Part> {
    if part.opens == Some(Streams::Cancel) || part.stream.1 & FOREIGN != 0 {
        return Vec::new();
    }
    // A partial request is equivalent to a lost one.
    let most = match part.opens {
        Some(_) => part.messages.len().min(1),
        None => part.messages.len(),
    };
    (0..most)
        .map(|kept| Part {
            messages: part.messages[..kept].to_vec(),
            end: End::Cut,
            ..part.clone()
        })
        .collect()
}

fn forge(kind: Forgery, message: &Message<super::Ids>) -> Option<Message<super::Ids>> {
    let mut message = message.clone();
    match (kind, &mut message) {
        (Forgery::RepeatedHash, Message::Offer { hashes, .. }) => hashes.push(*hashes.first()?),
        (Forgery::ZeroHash, Message::Offer { hashes, .. }) => *hashes.first_mut()? = 0,
        (
            Forgery::TopmostBelow,
            Message::Offer {
                topmost, hashes, ..
            },
        ) if !hashes.is_empty() => {
            *topmost = 0;
        }
        (
            Forgery::TopmostAbove,
            Message::Offer {
                topmost, hashes, ..
            },
        ) if !hashes.is_empty() => {
            *topmost = topmost.saturating_add(3);
        }
        (Forgery::TopmostMax, Message::Offer { topmost, .. }) => *topmost = u64::MAX,
        (
            Forgery::ShortCursors,
            Message::Ack { cursors } | Message::AckWithEpochs { cursors, .. },
        ) => {
            cursors.pop()?;
        }
        (Forgery::InvalidChunk, Message::Delivery(delivery)) => delivery.data = SmallData::Invalid,
        (Forgery::Unsolicited, Message::Delivery(delivery)) => delivery.address = Some(STRANGER),
        _ => return None,
    }
    Some(message)
}
