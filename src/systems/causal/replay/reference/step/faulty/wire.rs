//! Seeded bugs: accepting invalid transfers (D6, D18, D33).

use std::sync::Arc;

use bytes::Bytes;

use super::super::wire::{Admitted, Decoded, Transfer};
use crate::Clock;
use crate::replay::strategy::Overflow;
use crate::replay::{Message, ReceiveError, Settings};

/// Accepts a transfer even if it cannot be decoded or unframed (D6).
pub(in super::super) fn transfer(
    settings: &Settings,
    wire: &Bytes,
) -> Result<Transfer, ReceiveError> {
    let Ok((append, records)) = settings.records(wire) else {
        let (append, messages) = (wire.clone(), Vec::new());
        return Ok(Transfer { append, messages });
    };
    let messages =
        records
            .iter()
            .enumerate()
            .map(|(index, record)| match settings.decode(record) {
                Ok(decoded) => settings.admit(index, decoded),
                Err(_) => Ok(Admitted::Undecodable),
            });
    let messages: Result<_, _> = messages.collect();
    let messages = messages?;
    Ok(Transfer { append, messages })
}

/// Accepts a message without membership checks. If it is from or depends on a non-member, it is never delivered.
/// Missing and negative entries count as 0 (D33).
pub(in super::super) fn admit(settings: &Settings, decoded: Decoded) -> Admitted {
    let group = &settings.group;
    let Some(sender) = group.node(&decoded.sender) else {
        return Admitted::Never;
    };
    let mut stamp = Clock::zero(group.size());
    for (name, value) in decoded.clock {
        let value = u64::try_from(value).unwrap_or(0);
        match group.node(&name) {
            Some(node) => stamp.set(node, value),
            None if value > 0 => return Admitted::Never,
            None => {}
        }
    }
    Admitted::Message(Arc::new(Message {
        sender,
        stamp,
        operation: decoded.operation,
    }))
}

/// Returns whether a message may have sequence number 0, because the sender's counter can wrap around (defect D18).
pub(in super::super) fn has_wrapped(settings: &Settings, decoded: &Decoded) -> bool {
    let mut names = decoded.clock.iter().map(|(name, _)| name);
    settings.strategies.overflow == Overflow::Wraps && names.any(|name| *name == decoded.sender)
}
