//! Decoding of records into messages, and validation of transfers (spec 6.3).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::faulty;
use crate::replay::reference::local::parsed;
use crate::replay::reference::log::framed_record;
use crate::replay::strategy::{Malformed, Membership};
use crate::replay::{Message, Operation, Profile, ReceiveError, Settings, text};
use crate::{Clock, Name, Node, framed};

/// A message whose names are not yet resolved to members.
pub(super) struct Decoded {
    pub(super) sender: Name,
    pub(super) clock: Vec<(Name, i64)>,
    pub(super) operation: Option<Operation>,
}

/// A received record after validation.
pub(super) enum Admitted {
    /// A valid message that is eventually deliverable.
    Message(Arc<Message>),
    /// A message that can never become deliverable. Accepted only with the seeded bug D33.
    Never,
    /// A record that cannot be decoded. Accepted only with the seeded bugs D6 to D9.
    Undecodable,
}

/// A validated transfer, ready to be stored.
pub(super) struct Transfer {
    /// The bytes to append to the receive log.
    pub(super) append: Bytes,
    pub(super) messages: Vec<Admitted>,
}

impl Settings {
    /// Decodes and validates the bytes of one transfer from a peer, with the checks of spec 6.3 in their order.
    pub(super) fn transfer(&self, wire: &Bytes) -> Result<Transfer, ReceiveError> {
        if self.strategies.malformed == Malformed::Fatal {
            return faulty::transfer(self, wire);
        }
        let (append, records) = self.records(wire)?;
        let decoded: Result<Vec<_>, _> = records.iter().map(|raw| self.decode(raw)).collect();
        let admitted = decoded?.into_iter().enumerate();
        let messages: Result<_, _> = admitted
            .map(|(index, one)| self.admit(index, one))
            .collect();
        let messages = messages?;
        Ok(Transfer { append, messages })
    }

    /// Splits a transfer into the bytes to append and the individual records.
    pub(crate) fn records(&self, wire: &Bytes) -> Result<(Bytes, Vec<Bytes>), ReceiveError> {
        match self.profile {
            Profile::Text => Ok(match text::line_of(wire) {
                None => (Bytes::new(), Vec::new()),
                Some(line) => {
                    let append = framed_record(Profile::Text, line);
                    let record = append.slice(..line.len());
                    (append, vec![record])
                }
            }),
            Profile::Framed => {
                let bodies = framed::unframe(wire).map_err(ReceiveError::Framed)?;
                Ok((wire.clone(), bodies))
            }
        }
    }

    /// Decodes a record (spec 6.3, check 1).
    pub(super) fn decode(&self, record: &Bytes) -> Result<Decoded, ReceiveError> {
        match self.profile {
            Profile::Text => {
                let line = text::parse_message(record).map_err(ReceiveError::Text)?;
                Ok(Decoded {
                    sender: line.sender,
                    clock: line.clock.into_iter().collect(),
                    operation: text_operation(&line.payload),
                })
            }
            Profile::Framed => {
                let msg = framed::Msg::decode(record).map_err(ReceiveError::Framed)?;
                let operation = msg.operation().map(Operation::Framed);
                let clock = msg.vclock.into_iter();
                Ok(Decoded {
                    sender: msg.replica,
                    clock: clock.map(|(name, value)| (name, value.into())).collect(),
                    operation,
                })
            }
        }
    }

    /// Validates the sender and clock of message `index` of a transfer (spec 6.3, checks 2 to 6).
    pub(super) fn admit(&self, index: usize, decoded: Decoded) -> Result<Admitted, ReceiveError> {
        if self.strategies.membership == Membership::Unchecked {
            return Ok(faulty::admit(self, decoded));
        }
        let Some(sender) = self.group.node(&decoded.sender) else {
            let name = decoded.sender;
            return Err(ReceiveError::UnknownSender { index, name });
        };
        if sender == self.me {
            return Err(ReceiveError::FromSelf { index });
        }
        let message = self.message(index, sender, decoded)?;
        Ok(Admitted::Message(Arc::new(message)))
    }

    /// Decodes a record from any member, including this node. Drivers and models use it to inspect logs and transfers.
    ///
    /// # Errors
    /// If the record fails a check of spec 6.3 other than `from_self`.
    pub fn message_of(&self, record: &Bytes) -> Result<Message, ReceiveError> {
        let decoded = self.decode(record)?;
        match self.group.node(&decoded.sender) {
            Some(sender) => self.message(0, sender, decoded),
            None => Err(ReceiveError::UnknownSender {
                index: 0,
                name: decoded.sender,
            }),
        }
    }

    /// Decodes and validates a single record (spec 6.3).
    pub(super) fn admitted(&self, record: &Bytes) -> Result<Admitted, ReceiveError> {
        self.admit(0, self.decode(record)?)
    }

    /// Validates a decoded message's clock, and resolves its names (spec 6.3, checks 4 to 6).
    pub(super) fn message(
        &self,
        index: usize,
        sender: Node,
        decoded: Decoded,
    ) -> Result<Message, ReceiveError> {
        let negative = decoded.clock.iter().find(|(_, value)| *value < 0);
        if let Some((name, _)) = negative.cloned() {
            return Err(ReceiveError::NegativeClockValue { index, name });
        }
        let has_wrapped = faulty::has_wrapped(self, &decoded);
        let mut stamp = Clock::zero(self.group.size());
        for (name, value) in decoded.clock {
            let Some(node) = self.group.node(&name) else {
                return Err(ReceiveError::UnknownClockNode { index, name });
            };
            stamp.set(node, value.unsigned_abs());
        }
        if stamp.get(sender) == 0 && !has_wrapped {
            return Err(ReceiveError::MissingOwnEntry { index });
        }
        Ok(Message {
            sender,
            stamp,
            operation: decoded.operation,
        })
    }

    /// Converts a clock to a map from member names to values.
    pub(super) fn named<V>(&self, clock: &Clock, value: impl Fn(u64) -> V) -> BTreeMap<Name, V> {
        let names = self.group.names().iter().cloned();
        let values = clock.entries().iter().map(|entry| value(*entry));
        names.zip(values).collect()
    }
}

/// Parses a payload of the text profile. Returns `None` if it is opaque (spec 7.2).
pub(super) fn text_operation(payload: &[u8]) -> Option<Operation> {
    parsed(payload).map(Operation::Text)
}
