//! A model of the framed decoder. A peer builds a message field by field, and each prefix must decode as spec 4.1 and
//! 4.2 prescribe.

use std::collections::BTreeMap;

use bytes::Bytes;
use concord_systems::causal::Name;
use concord_systems::causal::framed::{
    self, Append, Create, Delete, Error, Expunge, Fragment, Msg, Reason, Store,
};
use serde::Serialize;

use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::protobuf::{self, Field, MAX_NUMBER, Value, delimited};
use crate::readable::{self, counted};
use crate::registry::Precompiled;
use crate::violation::braced;

/// Returns the model `causal/wire`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Wire>()
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(in crate::causal) struct Wire {
    /// The bytes of a torn frame that precede the first complete frame. Empty in the correct model.
    torn: &'static str,
    fields: Vec<Field>,
    error: Option<Error>,
}

/// Returns the error of a malformed field that begins at `start`.
fn error_in(field: &Field, start: usize) -> Option<Error> {
    let found = field.wire_type();
    let in_key = |reason| {
        Some(Error {
            reason,
            field: None,
            offset: start,
        })
    };
    let reason = match field {
        Field(number, _) if *number > MAX_NUMBER => {
            return in_key(Reason::KeyTooLarge(8 * number + u64::from(found)));
        }
        Field(_, Value::BareKey(6..)) => return in_key(Reason::WireType(found)),
        Field(0, _) => return in_key(Reason::FieldZero),
        Field(_, Value::Group | Value::BareKey(_)) => Reason::WireType(found),
        Field(_, Value::Overflowing | Value::Unterminated(_)) => Reason::Varint,
        Field(_, Value::Truncated) => Reason::UnfinishedValue {
            expected: 2,
            left: 1,
        },
        Field(1..=8, _) if found != 2 => Reason::OtherWireType { expected: 2, found },
        _ => return None,
    };
    Some(Error {
        reason,
        field: Some(field.0 as u32),
        offset: start + field.key().len(),
    })
}

fn texts(fields: &[Field], number: u64) -> Vec<Name> {
    let texts = fields.iter().filter_map(|field| match &field.1 {
        Value::Text(text) if field.0 == number => Some(text.into()),
        _ => None,
    });
    texts.collect()
}

/// Returns the last string value of each protobuf field from 1 to `N`.
fn last_texts<const N: usize>(fields: &[Field]) -> [Name; N] {
    std::array::from_fn(|at| texts(fields, at as u64 + 1).pop().unwrap_or_default())
}

fn messages(fields: &[Field], number: u64) -> impl Iterator<Item = &Vec<Field>> {
    fields.iter().filter_map(move |field| match &field.1 {
        Value::Message(inner) if field.0 == number => Some(inner),
        _ => None,
    })
}

/// Returns the fields of all occurrences of a sub-message.
fn merged(fields: &[Field], number: u64) -> Option<Vec<Field>> {
    messages(fields, number)
        .cloned()
        .reduce(|all, more| [all, more].concat())
}

/// Returns the message that these well-formed fields encode.
fn message(fields: &[Field]) -> Msg {
    let [replica, _, operation] = last_texts(fields);
    let entries = messages(fields, 2).map(|entry| {
        let [name] = last_texts(entry);
        match entry.last() {
            Some(Field(2, Value::Varint(value))) => (name, *value as u32),
            _ => (name, 0),
        }
    });
    let part = |number| merged(fields, number).map(|fields| last_texts::<5>(&fields));
    Msg {
        replica,
        vclock: BTreeMap::from_iter(entries),
        operation,
        create: part(4).map(|[user, mailbox, add_tag, ..]| Create {
            user,
            mailbox,
            add_tag,
        }),
        delete: merged(fields, 5).map(|fields| {
            let [user, mailbox] = last_texts(&fields);
            Delete {
                user,
                mailbox,
                rmv_tags: texts(&fields, 3),
                rmv_mails: texts(&fields, 4),
            }
        }),
        append: part(6).map(|[user, mailbox, add_tag, content, _]| Append {
            user,
            mailbox,
            add_tag,
            add_content: content.to_string().into(),
        }),
        expunge: part(7).map(|[user, mailbox, rmv_tag, add_tag, _]| Expunge {
            user,
            mailbox,
            rmv_tag,
            add_tag,
        }),
        store: part(8).map(|[user, mailbox, rmv_tag, add_tag, content]| Store {
            user,
            mailbox,
            rmv_tag,
            add_tag,
            add_content: content.to_string().into(),
        }),
    }
}

/// Checks the codecs of the transport messages: fragment and confirmation.
fn compare_transport(payload: &Bytes) -> Comparison {
    for (number, is_last) in [(3, true), (4, false)] {
        let bytes = payload.clone();
        let fragment = Fragment { bytes, is_last };
        let envelope = fragment.encode();
        compare!(envelope, delimited(number, payload));
        compare!(Fragment::decode(&envelope), Ok(Some(fragment)));
    }
    for (status, encoded) in [(0, &[][..]), (1, &[8, 1])] {
        compare!(framed::encode_confirmation(status), encoded);
        compare!(
            framed::decode_confirmation(&[encoded, &delimited(3, payload)].concat().into()),
            Ok(status)
        );
    }
    Ok(())
}

fn frames_text(frames: &Result<Vec<Bytes>, Error>) -> String {
    match frames {
        Ok(frames) => braced(frames.iter().map(|frame| counted(frame.len(), "byte"))),
        Err(error) => format!("the error `{error}`"),
    }
}

impl Pair for Wire {
    type Strategies = &'static str;
    type Action = Field;

    const NAME: &str = "causal/wire";
    const STATEMENT: &str = comparison!(
        "A transfer splits into its frames. Each frame decodes to the \
        message that its fields encode, or fails with the reason and offset of its first \
        malformed field. Encoding and decoding a message returns it unchanged."
    );
    const WITNESS: (&str, &str) = ("late_error", "A malformed field follows a well-formed one.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "torn_frame_sent",
        statement: "A transfer starts with the first byte of a torn frame, followed by the complete frames.",
        seed: |torn| *torn = "1",
    }];
    const SETUPS: &[&str] = &["empty"];
    const KINDS: &[&str] = &["append"];
    const STEPS: u8 = 2;

    fn new(_: &str, torn: &'static str) -> Self {
        Self {
            torn,
            fields: Vec::new(),
            error: None,
        }
    }

    fn actions(&self) -> Vec<Field> {
        if self.error.is_some() {
            return Vec::new();
        }
        let text = |number, text: &str| Field(number, Value::Text(text.into()));
        let mut fields = protobuf::unusual();
        fields.extend([
            text(1, "a"),
            text(1, "b"),
            text(3, "store"),
            Field(1, Value::Varint(1)),
        ]);
        let entry = vec![text(1, "a"), Field(2, Value::Varint(u64::MAX))];
        fields.extend([entry, Vec::new()].map(|entry| Field(2, Value::Message(entry))));
        for number in 4..=8 {
            let whole = (1..=5)
                .map(|number| text(number, &number.to_string()))
                .collect();
            fields.extend(
                [whole, vec![text(3, "")]].map(|inner| Field(number, Value::Message(inner))),
            );
        }
        fields
    }

    fn kind(_: &Field) -> &'static str {
        "append"
    }

    fn step(&mut self, field: Field) -> Comparison {
        let earlier = Bytes::from(protobuf::encode(&self.fields));
        self.error = error_in(&field, earlier.len());
        self.fields.push(field);
        let body = Bytes::from(protobuf::encode(&self.fields));
        let message = message(&self.fields);
        compare!(
            "the decoded message",
            Msg::decode(&body),
            self.error.clone().map_or(Ok(message.clone()), Err)
        );
        compare!(Msg::decode(&message.encode()), Ok(message));

        let frames = [&earlier, &body].map(|body| framed::frame(body));
        compare!(
            frames[1],
            [format!("{};", body.len()).as_bytes(), &body].concat()
        );
        let bulk = Bytes::from([self.torn.as_bytes(), &frames[0], &frames[1]].concat());
        let reason = Reason::UnfinishedBody {
            expected: body.len() as u64,
            left: body.len() - 1,
        };
        compare!(
            "the frames of the transfer",
            framed::unframe(&bulk),
            Ok(vec![earlier, body]),
            frames_text
        );
        let truncated = Error {
            reason,
            field: None,
            offset: frames[0].len(),
        };
        compare!(
            framed::unframe(&bulk.slice(..bulk.len() - 1)),
            Err(truncated)
        );
        compare_transport(&bulk)
    }

    fn describe_setup(_: &str) -> String {
        "start with an empty message".to_owned()
    }

    fn describe(field: &Field) -> String {
        format!("append {field}, and send the old and the new message")
    }

    fn displayed(&self) -> serde_json::Value {
        let torn = (!self.torn.is_empty()).then(|| format!("{:?}", self.torn));
        let error = self.error.as_ref().map(Error::to_string);
        readable::parts([
            ("bytes before the first frame", torn.into()),
            (
                "message",
                self.fields.iter().map(Field::to_string).collect(),
            ),
            ("expected error", error.into()),
        ])
    }

    fn is_witness(&self) -> bool {
        self.error.is_some() && self.fields.len() > 1
    }
}
