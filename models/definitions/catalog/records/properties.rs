//! Properties and variants of the record codec.

use concord_systems::catalog::Error;
use concord_systems::catalog::delta::Delta;
use concord_systems::catalog::strategy::{
    Level, OpenEnd, Settings, Surplus, Truncation, Validation,
};

use super::writing::Fields;
use super::{Number, Outcome, Record, Records, Value, Writing, display, oracle};
use crate::checker::Stated;
use crate::registry::{Budget, Status, VariantOf};
use crate::violation::{always, holds};

type Claim = crate::checker::Claim<Records>;

pub(super) fn properties(model: &Records) -> Vec<Stated<Records>> {
    let level = model.settings.level;
    vec![
        always!("codec_round_trip", |model, writing| {
            let record = record(writing).filter(|record| !is_delta(record));
            record.is_none_or(|record| model.is_faithful(record))
        })
        .stated(
            "A route or number record has the layout of its codec version and decodes to the \
             original value. Any decoded value is the one that the bytes encode.",
        )
        .witness("endless_read_back"),
        always!("cut_is_a_record_error", |model, writing| {
            let record = record(writing).filter(|record| record.damage.cut);
            record.is_none_or(|record| model.is_refused_rightly(record))
        })
        .stated("Decoding a truncated record fails with the invalid-record error of its kind.")
        .witness("cut_refused"),
        always!("damage_is_an_error", |model, writing| {
            let record = record(writing).filter(|record| is_damaged(record) && !record.damage.cut);
            record.is_none_or(|record| model.is_refused_rightly(record))
        })
        .stated(
            "Decoding an altered or extended record fails with the specified error code, unless \
             its bytes still encode a valid value.",
        )
        .witness("extended_refused"),
        always!("invalid_is_refused", |_, writing| match &writing.outcome {
            Outcome::Nothing => true,
            Outcome::Refused(value, error) => holds!(
                flaw(value) == Some(error.code()),
                "writing {} fails with {}, expected {}",
                display::value(value),
                error.code(),
                flaw(value).unwrap_or("success")
            ),
            Outcome::Written(record) => holds!(
                flaw(&record.value).is_none(),
                "{} is written, expected the error {}",
                display::value(&record.value),
                flaw(&record.value).unwrap_or_default()
            ),
        })
        .stated(
            "Encoding an invalid route or delta fails with the error of the first rule that it \
             breaks.",
        )
        .witness("range_refused"),
        Claim::sometimes("endless_read_back", |_, writing| {
            let record = record(writing).filter(|record| !is_damaged(record));
            record.is_some_and(|record| match &record.read {
                Some(Ok(Value::Route(route))) => route.end.is_none(),
                _ => false,
            })
        })
        .stated("A route with an unbounded end was encoded and decoded."),
        Claim::sometimes("cut_refused", |_, writing| {
            let record = record(writing).filter(|record| record.damage.cut);
            record.is_some_and(|record| matches!(record.read, Some(Err(_))))
        })
        .stated("A truncated record was refused."),
        Claim::sometimes("extended_refused", |_, writing| {
            let record = record(writing).filter(|record| record.damage.extended);
            record.is_some_and(|record| matches!(record.read, Some(Err(_))))
        })
        .stated("A record with trailing bytes was refused."),
        Claim::sometimes("range_refused", |_, writing| {
            matches!(
                writing.outcome,
                Outcome::Refused(_, Error::InvalidRouteRange { .. })
            )
        })
        .stated("A route that ends at or before its start was refused."),
        always!("delta_round_trip", |model, writing| {
            let record = record(writing).filter(|record| is_delta(record));
            record.is_none_or(|record| model.is_faithful(record))
        })
        .stated(
            "A delta record has the layout of spec 13.2 and decodes to the original delta. Any \
             decoded delta is the one that the bytes encode.",
        )
        .witness("delta_read_back")
        .when(level == Level::Two),
        Claim::sometimes("delta_read_back", |_, writing| {
            let record = record(writing).filter(|record| !is_damaged(record));
            record.is_some_and(|record| match &record.read {
                Some(Ok(Value::Delta(delta))) => delta.changes.len() == 2,
                _ => false,
            })
        })
        .stated("A delta of two changes was written and read.")
        .when(level == Level::Two),
        Claim::sometimes("later_version_read", |_, writing| {
            let record = record(writing).filter(|record| record.damage.extended);
            record.is_some_and(|record| matches!(record.read, Some(Ok(Value::Route(_)))))
        })
        .stated("A record with a later codec version and trailing bytes was decoded.")
        .when(level == Level::Two),
    ]
}

type Variant = VariantOf<Records>;

/// Returns the variants of level 2.
pub(super) fn variants() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "cut_as_end_of_input",
            &["D1"],
            &["cut_is_a_record_error"],
            Status::Present,
            "A route record that is truncated within a fixed-size field fails with an \
             end-of-input error instead of an invalid-record error.",
            |model| model.settings.strategies.truncation = Truncation::EndOfInput,
        ),
        Variant::mutant(
            "endless_read_as_empty",
            &["codec_round_trip", "delta_round_trip"],
            "A route with an unbounded end is decoded with an empty end key.",
            |model| model.settings.strategies.open_end = OpenEnd::Empty,
        ),
        Variant::mutant(
            "surplus_ignored",
            &["codec_round_trip", "damage_is_an_error"],
            "Trailing bytes after a route record are ignored in every codec version.",
            |model| model.settings.strategies.surplus = Surplus::Ignored,
        ),
        Variant::mutant(
            "validated_on_reading",
            &["codec_round_trip", "invalid_is_refused", "delta_round_trip"],
            "Routes and deltas are validated when they are read, but not before they are written.",
            |model| model.settings.strategies.validation = Validation::OnReading,
        ),
    ]
}

/// Returns the variants of level 1, which has no deltas.
pub(super) fn variants_of_level_one() -> Vec<Variant> {
    let but_deltas = |variant: Variant| match variant.variant().name {
        "endless_read_as_empty" => variant.violating(&["codec_round_trip"]),
        "validated_on_reading" => variant.violating(&["codec_round_trip", "invalid_is_refused"]),
        _ => variant,
    };
    variants().into_iter().map(but_deltas).collect()
}

/// Returns a level's model without seeded bugs.
pub(super) fn correct(level: Level, budget: Budget) -> Records {
    let few = Fields {
        ids: &[1, 0],
        groups: &[1],
        states: &[0, 4],
        parents: &[0],
        starts: &["", "a"],
        ends: &[Some("b"), None, Some("")],
        splits: &[0, 5],
    };
    let many = Fields {
        ids: &[1, 0, u64::MAX],
        groups: &[1, 0],
        ends: &[Some("b"), None, Some(""), Some("a\0")],
        ..few
    };
    let mut fields = match budget {
        Budget::Quick => few,
        Budget::Full => many,
    };
    if level == Level::One {
        fields.splits = &[0];
    }
    let (upserts, combined) = match (level, budget) {
        (Level::One, _) => (0, true),
        (Level::Two, Budget::Quick) => (1, false),
        (Level::Two, Budget::Full) => (2, true),
    };
    Records {
        settings: Settings::strict(level),
        fields,
        universe: fields.routes(),
        upserts,
        combined,
    }
}

impl Records {
    /// Returns whether a record has the specified layout and is decoded as the value that its bytes encode.
    fn is_faithful(&self, record: &Record) -> bool {
        let is_whole = is_damaged(record) || record.raw == self.bytes(&record.value);
        let is_read = match &record.read {
            None => true,
            Some(Ok(value)) => {
                (is_damaged(record) || *value == record.value)
                    && flaw(value).is_none()
                    && self.stands_for(&record.raw, value)
            }
            Some(Err(_)) => is_damaged(record),
        };
        holds!(
            is_whole,
            "{} does not have the specified layout of {} bytes",
            display::record(record),
            self.bytes(&record.value).len()
        ) && holds!(
            is_read,
            "{}, expected {}",
            display::record(record),
            self.expected(record)
        )
    }

    /// Returns whether a damaged record is refused with the right code, or is decoded because it is still valid.
    fn is_refused_rightly(&self, record: &Record) -> bool {
        let is_right = match &record.read {
            None => true,
            Some(Ok(value)) => self.stands_for(&record.raw, value),
            Some(Err(error)) => self.code(record) == Some(error.code()),
        };
        holds!(
            is_right,
            "{}, expected {}",
            display::record(record),
            self.expected(record)
        )
    }

    /// Describes the correct result of reading a record.
    fn expected(&self, record: &Record) -> String {
        match self.code(record) {
            Some(code) => format!("the error {code}"),
            None if is_damaged(record) => "the valid value that its bytes encode".to_owned(),
            None => "the written value".to_owned(),
        }
    }

    fn bytes(&self, value: &Value) -> Vec<u8> {
        match value {
            Value::Route(route) => oracle::route_record(route, self.level()),
            Value::Delta(delta) => oracle::delta_record(delta),
            Value::Number(_, number) => oracle::number_record(*number),
        }
    }

    fn stands_for(&self, raw: &[u8], value: &Value) -> bool {
        match value {
            Value::Route(route) => oracle::stands_for(raw, route, self.level()),
            Value::Delta(_) | Value::Number(..) => raw == self.bytes(value),
        }
    }

    /// Returns the expected error code for reading a record, or `None` if it encodes a valid value.
    fn code(&self, record: &Record) -> Option<&'static str> {
        let raw = &record.raw;
        match &record.value {
            Value::Route(_) => oracle::route_code(raw, &self.universe, self.level()),
            Value::Delta(delta) => {
                let other = Delta {
                    version: 9,
                    ..delta.clone()
                };
                oracle::delta_code(raw, &[delta.clone(), other])
            }
            Value::Number(kind, _) => {
                let (least, code) = match kind {
                    Number::Version => (0, "catalog_invalid_version_record"),
                    Number::NextId => (1, "catalog_invalid_next_route_id"),
                    Number::DeltaFloor => (1, "catalog_invalid_delta_record"),
                };
                let numbers = self.fields.ids.iter().filter(|id| **id >= least);
                let mut records = numbers.map(|id| oracle::number_record(*id));
                (!records.any(|sound| raw == &sound)).then_some(code)
            }
        }
    }

    const fn level(&self) -> u8 {
        match self.settings.level {
            Level::One => 1,
            Level::Two => 2,
        }
    }
}

/// Returns the error code of the first rule that a value breaks.
fn flaw(value: &Value) -> Option<&'static str> {
    match value {
        Value::Route(route) => oracle::route_flaw(route),
        Value::Delta(delta) => oracle::delta_flaw(delta),
        Value::Number(..) => None,
    }
}

const fn record(writing: &Writing) -> Option<&Record> {
    match &writing.outcome {
        Outcome::Written(record) => Some(record),
        Outcome::Nothing | Outcome::Refused(..) => None,
    }
}

const fn is_delta(record: &Record) -> bool {
    matches!(record.value, Value::Delta(_))
}

const fn is_damaged(record: &Record) -> bool {
    record.damage.altered || record.damage.cut || record.damage.extended
}
