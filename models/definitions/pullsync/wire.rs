//! A model of the frame reader. A peer builds a message field by field, and each prefix must decode as spec 6
//! prescribes.

use bytes::Bytes;
use concord_systems::pullsync::epoch::Epoch;
use concord_systems::pullsync::wire::{
    self, Body, FrameError, Kind, Message, Reader, Strategies, faulty,
};
use serde::Serialize;

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::protobuf::{self, Field, Value, delimited, varint};
use crate::readable;
use crate::registry::Precompiled;

/// Returns the model `pullsync/wire`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Wire>()
}

/// The field that upstream lacks: the epochs of an ack, the fingerprints of an offer, or the stamps of a delivery.
const EXTENSION: u64 = 15;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Wire {
    strategies: Strategies,
    kind: Kind,
    fields: Vec<Field>,
    /// The offset of the error, once a field is malformed.
    error: Option<usize>,
}

impl Wire {
    /// Returns the offset of the error within a field, if the field is malformed.
    fn error_in(&self, field: &Field) -> Option<usize> {
        let wire_types: &[u8] = match self.kind {
            // Cursors may be packed or not.
            Kind::Syn | Kind::Ack => &[],
            Kind::Ruid | Kind::Cancel => &[0],
            Kind::GetRange => &[0, 0, 0],
            Kind::Offer => &[0, 2],
            Kind::Want => &[2],
            Kind::Delivery => &[2, 2, 2],
        };
        match field {
            Field(0, _) | Field(_, Value::BareKey(_)) => Some(0),
            Field(_, Value::Unterminated(_)) => Some(field.key().len()),
            Field(_, Value::Truncated) => Some(field.key().len() + 1),
            Field(number, _) => (*wire_types.get(*number as usize - 1)? != field.wire_type())
                .then(|| field.key().len()),
        }
    }

    fn values(&self, number: u64) -> impl Iterator<Item = &Value> {
        self.fields
            .iter()
            .filter(move |field| field.0 == number)
            .map(|field| &field.1)
    }

    /// Returns the message that the fields encode, if they are well-formed.
    fn message(&self) -> Message {
        let number = |number| match self.values(number).last() {
            Some(Value::Varint(value)) => *value,
            _ => 0,
        };
        let bytes = |number| match self.values(number).last() {
            Some(Value::Text(text)) => Bytes::from(text.clone()),
            _ => Bytes::new(),
        };
        match self.kind {
            Kind::Syn => Message::Syn,
            Kind::Ack => {
                let cursors = self.values(1).flat_map(numbers).collect();
                match Vec::from_iter(self.values(EXTENSION).filter_map(epoch)) {
                    epochs if epochs.is_empty() => Message::Ack { cursors },
                    epochs => Message::AckWithEpochs { cursors, epochs },
                }
            }
            Kind::Ruid => Message::Ruid {
                ruid: number(1) as u32,
            },
            Kind::Cancel => Message::Cancel {
                ruid: number(1) as u32,
            },
            Kind::GetRange => Message::GetRange {
                bin: number(1) as i32,
                from: number(2),
                to: number(3),
            },
            Kind::Offer => Message::Offer {
                topmost: number(1),
                hashes: bytes(2),
                fingerprints: self.values(EXTENSION).flat_map(fingerprints).collect(),
            },
            Kind::Want => Message::Want {
                bit_vector: bytes(1),
            },
            Kind::Delivery => Message::Delivery {
                address: bytes(1),
                data: bytes(2),
                stamp: bytes(3),
                stamps: self
                    .values(EXTENSION)
                    .map(|value| contents(value).into())
                    .collect(),
            },
        }
    }
}

fn numbers(value: &Value) -> Vec<u64> {
    match value {
        Value::Varint(value) => vec![*value],
        // Each ASCII byte is a packed varint.
        Value::Text(text) => text.bytes().map(u64::from).collect(),
        _ => Vec::new(),
    }
}

/// Returns the bytes in a field with the number [`EXTENSION`], which the model fills only with messages.
fn contents(value: &Value) -> Vec<u8> {
    match value {
        Value::Message(fields) => protobuf::encode(fields),
        _ => Vec::new(),
    }
}

/// Reads the contents of a field as packed varints.
fn fingerprints(value: &Value) -> Vec<u64> {
    let number = |bytes: &[u8]| {
        bytes
            .iter()
            .rfold(0, |high, byte| high << 7 | u64::from(byte & 0x7f))
    };
    contents(value)
        .split_inclusive(|byte| *byte < 0x80)
        .map(number)
        .collect()
}

fn epoch(value: &Value) -> Option<Epoch> {
    let Value::Message(fields) = value else {
        return None;
    };
    match &fields[..] {
        [Field(1, Value::Varint(id)), Field(2, cursors)] => Some(Epoch {
            id: *id,
            cursors: numbers(cursors),
        }),
        _ => None,
    }
}

fn canonical(message: &Message) -> Vec<u8> {
    // Fields with a default value are omitted.
    let number = |number, value| match value {
        0 => Vec::new(),
        _ => Field(number, Value::Varint(value)).encode(),
    };
    let bytes = |number, value: &[u8]| match value {
        [] => Vec::new(),
        _ => delimited(number, value),
    };
    let packed = |number, values: &[u64]| {
        let varints = values.iter().copied().flat_map(varint);
        bytes(number, &Vec::from_iter(varints))
    };
    match message {
        Message::Syn => Vec::new(),
        Message::Ack { cursors } => packed(1, cursors),
        Message::AckWithEpochs { cursors, epochs } => {
            let epoch = |epoch: &Epoch| {
                bytes(
                    EXTENSION,
                    &[number(1, epoch.id), packed(2, &epoch.cursors)].concat(),
                )
            };
            [packed(1, cursors), epochs.iter().flat_map(epoch).collect()].concat()
        }
        Message::Ruid { ruid } | Message::Cancel { ruid } => number(1, (*ruid).into()),
        Message::GetRange { bin, from, to } => {
            [number(1, *bin as u64), number(2, *from), number(3, *to)].concat()
        }
        Message::Offer {
            topmost,
            hashes,
            fingerprints,
        } => [
            number(1, *topmost),
            bytes(2, hashes),
            packed(EXTENSION, fingerprints),
        ]
        .concat(),
        Message::Want { bit_vector } => bytes(1, bit_vector),
        Message::Delivery {
            address,
            data,
            stamp,
            stamps,
        } => {
            let others = stamps.iter().flat_map(|stamp| delimited(EXTENSION, stamp));
            [
                bytes(1, address),
                bytes(2, data),
                bytes(3, stamp),
                others.collect(),
            ]
            .concat()
        }
    }
}

fn framed(body: Vec<u8>) -> Vec<u8> {
    [varint(body.len() as u64), body].concat()
}

impl Pair for Wire {
    type Strategies = Strategies;
    type Action = Field;

    const NAME: &str = "pullsync/wire";
    const STATEMENT: &str = comparison!(
        "A complete frame decodes to the message that its fields encode, or \
        fails at its first malformed field. The reader waits for the rest of an incomplete \
        frame. Messages are encoded canonically."
    );
    const WITNESS: (&str, &str) = ("late_error", "A malformed field follows a well-formed one.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "partial_body_decoded",
        statement: "The reader decodes a body before all of it has arrived.",
        seed: |strategies| strategies.body = Body::OneRead,
    }];
    /// One setup per message kind, in the order of [`Kind::ALL`].
    const SETUPS: &[&str] = &[
        "syn",
        "ack",
        "ruid",
        "get_range",
        "offer",
        "want",
        "delivery",
        "cancel",
    ];
    const KINDS: &[&str] = &["append"];
    const STEPS: u8 = 2;

    fn new(setup: &str, strategies: Strategies) -> Self {
        let at = Self::SETUPS.iter().position(|name| *name == setup);
        Self {
            strategies,
            kind: Kind::ALL[at.unwrap_or(0)],
            fields: Vec::new(),
            error: None,
        }
    }

    fn actions(&self) -> Vec<Field> {
        if self.error.is_some() {
            return Vec::new();
        }
        let mut fields = protobuf::unusual();
        for number in 1..=3 {
            fields.extend([1, 128, u64::MAX].map(|value| Field(number, Value::Varint(value))));
            fields.extend([0, 126].map(|length| Field(number, Value::Text("x".repeat(length)))));
        }
        let epoch = [Field(1, Value::Varint(1)), Field(2, Value::Varint(300))];
        fields.extend(
            [&epoch[..], &epoch[..1], &epoch[1..]]
                .map(|parts| Field(EXTENSION, Value::Message(parts.into()))),
        );
        fields
    }

    fn kind(_: &Field) -> &'static str {
        "append"
    }

    fn step(&mut self, field: Field) -> Comparison {
        self.error = self
            .error_in(&field)
            .map(|at| protobuf::encode(&self.fields).len() + at);
        self.fields.push(field);
        let frame = framed(protobuf::encode(&self.fields));
        let held = frame.len() - 1;
        let mut reader = Reader::default();
        reader.push(&frame[..held]);
        compare!(
            "the result of reading a frame without its last byte",
            faulty::next(&mut reader, self.kind, &self.strategies),
            Ok(None),
            |result| match result {
                Ok(Some(_)) => "a complete message".to_owned(),
                Ok(None) => "no message yet".to_owned(),
                Err(error) => format!("the error `{error}`"),
            }
        );
        compare!(reader.end(), FrameError::UnexpectedEof { held });
        reader.push(&frame[held..]);
        match reader.next(self.kind) {
            Err(FrameError::Malformed(error)) => {
                compare!(Some(error.at), self.error);
                let is_long = matches!(self.fields[..], [.., Field(_, Value::Unterminated(10))]);
                compare!(error.what.contains("more than ten bytes"), is_long);
            }
            decoded => {
                let message = self.message();
                compare!(
                    wire::frame(&message),
                    Ok(framed(canonical(&message)).into())
                );
                compare!((decoded, None), (Ok(Some(message)), self.error));
            }
        }
        compare!(reader.end(), FrameError::Eof);
        Ok(())
    }

    fn describe_setup(setup: &str) -> String {
        format!("start with an empty {setup} message")
    }

    fn describe(field: &Field) -> String {
        format!("append {field}, and read the frame")
    }

    fn displayed(&self) -> serde_json::Value {
        readable::parts([
            ("kind", format!("{:?}", self.kind).into()),
            (
                "message",
                self.fields.iter().map(Field::to_string).collect(),
            ),
            ("expected error at byte", self.error.into()),
        ])
    }

    fn is_witness(&self) -> bool {
        self.error.is_some() && self.fields.len() > 1
    }
}
