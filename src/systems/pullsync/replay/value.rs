//! Trace operations on named interval sets and bit vectors (spec 12.1 and 12.2).

use std::collections::BTreeMap;

use concord_trace::{Answer, Args, Flaw};
use serde_json::{Value, json};
use smol_str::SmolStr;

use super::code;
use super::json::{self, bytes, hex};
use super::names::{Names, not_created};
use crate::bits::{BitVector, InvalidLength};
use crate::interval::IntervalSet;

/// The maximum length of a bit vector, which bounds a step's allocation.
const MAX_LENGTH: u64 = 1_048_576;

/// The interval sets and bit vectors created so far, by name.
#[derive(Debug, Default)]
pub(super) struct Values {
    sets: BTreeMap<SmolStr, IntervalSet>,
    vectors: BTreeMap<SmolStr, BitVector>,
}

/// A trace operation on an interval set or a bit vector, which has captured its parsed arguments.
pub(super) type Call = Box<dyn FnOnce(&mut Values) -> Result<Answer, Flaw>>;

/// Parses the call, or returns `None` if `op` is not an operation on a set or vector.
pub(super) fn read(op: &str, args: &Args<'_>, names: &mut Names) -> Result<Option<Call>, Flaw> {
    let Names { sets, vectors, .. } = names;
    let length = || args.integer("len", 0..=MAX_LENGTH).map(json::size);
    let index = || args.u64("index").map(json::size);
    Ok(Some(match op {
        "interval_new" => {
            let name = sets.renewed(args, "set")?;
            let start = args.u64("start")?;
            Box::new(move |values| {
                values.sets.insert(name, IntervalSet::new(start));
                Ok(Answer::Returns(Value::Null))
            })
        }
        "interval_add" => {
            let name = sets.known(args, "set")?;
            let start = args.u64("start")?;
            let end = args.u64("end")?;
            on_set(name, move |set| match set.add(start, end) {
                Ok(()) => Answer::Returns(json::ranges(set)),
                Err(_) => Answer::Fails("invalid_range"),
            })
        }
        "interval_merge" => {
            let name = sets.known(args, "set")?;
            let other = sets.known(args, "other")?;
            Box::new(move |values| {
                let other = created(&mut values.sets, "other", &other)?.clone();
                let set = created(&mut values.sets, "set", &name)?;
                set.merge(&other);
                Ok(Answer::Returns(json::ranges(set)))
            })
        }
        "interval_next" => {
            let name = sets.known(args, "set")?;
            let ceiling = args.nullable("ceiling", Args::u64)?;
            on_set(name, move |set| Answer::Returns(json!(set.next(ceiling))))
        }
        "interval_last" => {
            let name = sets.known(args, "set")?;
            on_set(name, |set| Answer::Returns(json!(set.last())))
        }
        "interval_ranges" => {
            let name = sets.known(args, "set")?;
            on_set(name, |set| Answer::Returns(json::set(set)))
        }
        "interval_encode" => {
            let name = sets.known(args, "set")?;
            on_set(name, |set| Answer::Returns(hex(set.encode())))
        }
        "interval_decode" => {
            let name = sets.renewed(args, "set")?;
            let data = bytes(args, "data")?;
            Box::new(move |values| match IntervalSet::decode(&data) {
                Ok(decoded) => {
                    let result = json::set(&decoded);
                    values.sets.insert(name, decoded);
                    Ok(Answer::Returns(result))
                }
                Err(error) => Ok(code::parse(error)),
            })
        }
        "bitvector_new" => {
            let name = vectors.renewed(args, "vec")?;
            let length = length()?;
            Box::new(move |values| Ok(values.keep(name, BitVector::new(length))))
        }
        "bitvector_from_bytes" => {
            let name = vectors.renewed(args, "vec")?;
            let bytes = bytes(args, "bytes")?;
            let length = length()?;
            Box::new(move |values| Ok(values.keep(name, BitVector::from_bytes(&bytes, length))))
        }
        "bitvector_get" => on_bit(vectors.known(args, "vec")?, index()?, |vector, index| {
            vector.get(index).map(Value::Bool).ok()
        }),
        "bitvector_set" => on_bit(vectors.known(args, "vec")?, index()?, |vector, index| {
            vector.set(index).map(|()| hex(vector.bytes())).ok()
        }),
        "bitvector_unset" => on_bit(vectors.known(args, "vec")?, index()?, |vector, index| {
            vector.unset(index).map(|()| hex(vector.bytes())).ok()
        }),
        _ => return Ok(None),
    }))
}

/// Defers an operation on an existing interval set.
fn on_set(name: SmolStr, operation: impl FnOnce(&mut IntervalSet) -> Answer + 'static) -> Call {
    Box::new(move |values| created(&mut values.sets, "set", &name).map(operation))
}

/// Defers an operation on one bit of an existing bit vector. It returns `None` if the index is out of range.
fn on_bit(
    name: SmolStr,
    index: usize,
    operation: fn(&mut BitVector, usize) -> Option<Value>,
) -> Call {
    Box::new(move |values| {
        let result = operation(created(&mut values.vectors, "vec", &name)?, index);
        Ok(result.map_or(Answer::Fails("index_out_of_range"), Answer::Returns))
    })
}

/// Looks up a value by name, and fails if it was never created.
fn created<'a, T>(
    values: &'a mut BTreeMap<SmolStr, T>,
    field: &str,
    name: &SmolStr,
) -> Result<&'a mut T, Flaw> {
    let value = values.get_mut(name);
    value.ok_or_else(|| not_created(field, name))
}

impl Values {
    /// Stores a new vector. On an error, an existing vector of that name is kept.
    fn keep(&mut self, name: SmolStr, made: Result<BitVector, InvalidLength>) -> Answer {
        match made {
            Ok(vector) => {
                let told = hex(vector.bytes());
                self.vectors.insert(name, vector);
                Answer::Returns(told)
            }
            Err(_) => Answer::Fails(code::INVALID_LENGTH),
        }
    }
}
