//! Models of the record codec: a value is encoded, its bytes may be damaged, and the record is decoded.

mod display;
pub(super) mod oracle;
mod properties;
mod writing;

use bytes::Bytes;
use concord_systems::catalog::codec::{
    decode_delta, decode_delta_floor, decode_next_route_id, decode_route, decode_version,
    encode_delta, encode_number, encode_route,
};
use concord_systems::catalog::delta::{Change, Delta};
use concord_systems::catalog::strategy::{Level, Settings};
use concord_systems::catalog::{Error, Route};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::checker::{self, Bound, Bounds, Checkable, Claim};
use crate::documented_model;
use crate::registry::Precompiled;

use properties::{correct, properties, variants, variants_of_level_one};
use writing::Fields;

/// Returns one model for each of levels 1 and 2.
#[inline]
pub fn models() -> Vec<Precompiled<impl Checkable>> {
    let one = |budget| correct(Level::One, budget);
    let two = |budget| correct(Level::Two, budget);
    vec![
        documented_model("catalog/records", one, properties, variants_of_level_one()),
        documented_model("catalog/records_v2", two, properties, variants()),
    ]
}

/// The catalog version of every delta in the model.
const VERSION: u64 = 5;

/// The route id that a delta deletes. No drafted route has this id.
const DELETED: u64 = 2;

/// A model that encodes and decodes one record at catalog level 1 or 2.
#[derive(Debug)]
struct Records {
    settings: Settings,
    /// The possible values of each route field.
    fields: Fields,
    /// The routes with every combination of the values in `fields`.
    universe: Vec<Route>,
    /// The maximum number of upserts in a delta, which has at most two changes.
    upserts: usize,
    /// Whether a record can be truncated after one of its bytes was altered.
    combined: bool,
}

/// The model's state: the value being built, or the outcome of writing it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Writing {
    /// The route being built.
    draft: Route,
    /// The changes of the delta being built.
    changes: Vec<Change>,
    outcome: Outcome,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Outcome {
    /// The value is still being built, and has not been encoded.
    Nothing,
    /// The encoder refused the value.
    Refused(Value, Error),
    /// The value was encoded.
    Written(Record),
}

/// An encoded value, with its damage and the result of reading it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Record {
    value: Value,
    raw: Bytes,
    damage: Damage,
    read: Option<Result<Value, Error>>,
}

/// The kinds of damage done to a record's bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Damage {
    altered: bool,
    cut: bool,
    extended: bool,
}

/// The content of a record.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Value {
    Route(Route),
    Delta(Delta),
    Number(Number, u64),
}

/// The kind of a record that holds a single number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Number {
    Version,
    NextId,
    /// The oldest version in the delta log. This record exists only at level 2.
    DeltaFloor,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Sets a field of the drafted route.
    Set(Field),
    /// Adds the drafted route to the delta as an upsert, and resets the draft.
    Upsert,
    /// Adds the deletion of route [`DELETED`] to the delta.
    Delete,
    WriteRoute,
    WriteDelta,
    /// Encodes the drafted route's id as a number record of this kind.
    WriteNumber(Number),
    /// Truncates the record to this length.
    Cut(u16),
    /// Appends a byte to the record.
    Extend,
    /// Sets the byte at this offset to this value.
    Alter(u16, u8),
    Read,
}

/// A route field with its value. Keys are indices into [`Fields`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Field {
    Id(u64),
    Group(u64),
    State(u8),
    Parent(u64),
    Start(u8),
    End(u8),
    SplitAt(u64),
}

impl Records {
    fn write(&self, value: Value) -> Outcome {
        let raw = match &value {
            Value::Route(route) => encode_route(route, &self.settings),
            Value::Delta(delta) => encode_delta(delta, &self.settings),
            Value::Number(_, number) => Ok(encode_number(*number)),
        };
        match raw {
            Err(error) => Outcome::Refused(value, error),
            Ok(raw) => Outcome::Written(Record {
                value,
                raw,
                damage: Damage::default(),
                read: None,
            }),
        }
    }

    fn read(&self, record: &Record) -> Result<Value, Error> {
        let raw = &record.raw;
        match record.value {
            Value::Route(_) => decode_route(raw, &self.settings).map(Value::Route),
            Value::Delta(_) => decode_delta(raw, &self.settings).map(Value::Delta),
            Value::Number(kind, _) => {
                let number = match kind {
                    Number::Version => decode_version(raw),
                    Number::NextId => decode_next_route_id(raw),
                    Number::DeltaFloor => decode_delta_floor(raw),
                };
                number.map(|number| Value::Number(kind, number))
            }
        }
    }

    fn blank(&self) -> Writing {
        Writing {
            draft: self.fields.first(),
            changes: Vec::new(),
            outcome: Outcome::Nothing,
        }
    }

    /// Returns whether the drafted route can still be encoded or added to the delta.
    fn is_drafting(&self, writing: &Writing) -> bool {
        let upserts = writing
            .changes
            .iter()
            .filter(|change| change.route.is_some());
        writing.changes.is_empty() || writing.changes.len() < 2 && upserts.count() < self.upserts
    }

    /// Adds the actions that edit or write the draft and the delta.
    fn drafting(&self, writing: &Writing, actions: &mut Vec<Action>) {
        if self.is_drafting(writing) {
            let others = self.fields.of(&writing.draft);
            actions.extend(others.into_iter().map(Action::Set));
        }
        if writing.changes.is_empty() {
            actions.push(Action::WriteRoute);
            actions.push(Action::WriteNumber(Number::Version));
            // The encoder accepts 0, but it is not a valid next id or delta floor.
            let is_some = writing.draft.id != 0;
            actions.extend(is_some.then_some(Action::WriteNumber(Number::NextId)));
        }
        if self.settings.level == Level::One {
            return;
        }
        if writing.changes.is_empty() && writing.draft.id != 0 {
            actions.push(Action::WriteNumber(Number::DeltaFloor));
        }
        if self.is_drafting(writing) {
            actions.push(Action::Upsert);
        }
        if writing.changes.len() < 2 {
            actions.push(Action::Delete);
        }
        actions.push(Action::WriteDelta);
    }

    /// Adds the actions that damage a record. Alterations precede cuts and extensions.
    fn damaging(&self, record: &Record, actions: &mut Vec<Action>) {
        let Damage {
            altered,
            cut,
            extended,
        } = record.damage;
        if cut || extended {
            return;
        }
        actions.push(Action::Extend);
        if !altered || self.combined {
            let lengths = 0..record.raw.len() as u16;
            actions.extend(lengths.map(Action::Cut));
        }
        if !altered {
            let places = writing::alterations(&record.value).into_iter();
            let changes = places.filter(|(at, byte)| record.raw[usize::from(*at)] != *byte);
            actions.extend(changes.map(|(at, byte)| Action::Alter(at, byte)));
        }
    }

    fn handle(&self, record: &mut Record, action: Action) {
        match action {
            Action::Cut(length) => {
                record.raw.truncate(length.into());
                record.damage.cut = true;
            }
            Action::Extend => {
                record.raw = [&record.raw[..], &[0]].concat().into();
                record.damage.extended = true;
            }
            Action::Alter(at, byte) => {
                let mut raw = record.raw.to_vec();
                raw[usize::from(at)] = byte;
                record.raw = raw.into();
                record.damage.altered = true;
            }
            _ => record.read = Some(self.read(record)),
        }
    }
}

impl Model for Records {
    type State = Writing;
    type Action = Action;

    fn init_states(&self) -> Vec<Writing> {
        vec![self.blank()]
    }

    fn actions(&self, writing: &Writing, actions: &mut Vec<Action>) {
        match &writing.outcome {
            Outcome::Nothing => self.drafting(writing, actions),
            Outcome::Written(record) if record.read.is_none() => {
                self.damaging(record, actions);
                actions.push(Action::Read);
            }
            Outcome::Written(_) | Outcome::Refused(..) => {}
        }
    }

    fn next_state(&self, last: &Writing, action: Action) -> Option<Writing> {
        let mut writing = last.clone();
        // Writing resets the draft and the delta.
        let written = |value| Writing {
            outcome: self.write(value),
            ..self.blank()
        };
        match action {
            Action::Set(field) => self.fields.set(&mut writing.draft, field),
            Action::Upsert => {
                let route = std::mem::replace(&mut writing.draft, self.fields.first());
                writing.changes.push(Change::upsert(route));
            }
            Action::Delete => writing.changes.push(Change::delete(DELETED)),
            Action::WriteRoute => writing = written(Value::Route(writing.draft)),
            Action::WriteDelta => {
                writing = written(Value::Delta(Delta::new(VERSION - 1, writing.changes)));
            }
            Action::WriteNumber(kind) => writing = written(Value::Number(kind, writing.draft.id)),
            Action::Cut(_) | Action::Extend | Action::Alter(..) | Action::Read => {
                match &mut writing.outcome {
                    Outcome::Written(record) => self.handle(record, action),
                    Outcome::Nothing | Outcome::Refused(..) => return None,
                }
            }
        }
        if !self.is_drafting(&writing) {
            writing.draft = self.fields.first();
        }
        Some(writing)
    }
}

impl Checkable for Records {
    fn bounds(&self) -> Bounds {
        let changes = match self.settings.level {
            Level::One => 0,
            Level::Two => 2,
        };
        let is_combined = usize::from(self.combined);
        checker::bounds([
            ("routes", self.universe.len()),
            ("changes", changes),
            ("upserts", self.upserts),
            ("cuts_after_alterations", is_combined),
        ])
    }

    fn may_terminate(&self, writing: &Writing) -> bool {
        match &writing.outcome {
            Outcome::Nothing => false,
            Outcome::Written(record) => record.read.is_some(),
            Outcome::Refused(..) => true,
        }
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = vec![
            "set",
            "write_route",
            "write_number",
            "cut",
            "extend",
            "alter",
            "read",
        ];
        if self.settings.level == Level::Two {
            kinds.extend(["upsert", "delete", "write_delta"]);
        }
        kinds
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Set(_) => "set",
            Action::Upsert => "upsert",
            Action::Delete => "delete",
            Action::WriteRoute => "write_route",
            Action::WriteDelta => "write_delta",
            Action::WriteNumber(_) => "write_number",
            Action::Cut(_) => "cut",
            Action::Extend => "extend",
            Action::Alter(..) => "alter",
            Action::Read => "read",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Set(field) => self.fields.describe(*field),
            Action::Upsert => "add an upsert of the route to the delta".to_owned(),
            Action::Delete => format!("add a deletion of route {DELETED} to the delta"),
            Action::WriteRoute => "write the route".to_owned(),
            Action::WriteDelta => "write the delta".to_owned(),
            Action::WriteNumber(Number::Version) => "write its id as a version".to_owned(),
            Action::WriteNumber(Number::NextId) => "write its id as the next id".to_owned(),
            Action::WriteNumber(Number::DeltaFloor) => "write its id as a delta floor".to_owned(),
            Action::Cut(length) => format!("cut the record to {length} bytes"),
            Action::Extend => "extend the record by a byte".to_owned(),
            Action::Alter(at, byte) => format!("make byte {at} of the record {byte}"),
            Action::Read => "read the record".to_owned(),
        }
    }

    fn displayed(&self, writing: &Writing) -> serde_json::Value {
        display::writing(writing)
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![("upserts", Bound::number(&mut self.upserts))]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        checker::claims(properties(self))
    }
}
