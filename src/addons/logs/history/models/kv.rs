//! The sequential specification of one key of a key-value store: a register that also supports `append`.
//!
//! Null, the empty string and the empty list all mean that the key has no value.

use std::borrow::Cow;

use serde_json::Value;

use super::register::Access;
use crate::history::values::{Function, cas_arguments, is_mismatch, result};
use crate::history::{Effect, History, Model, Operation, Sequential};

/// Marker bytes that occur in no UTF-8 text. In an encoded value, they delimit the JSON of list elements and of other
/// non-string values.
const ELEMENT: u8 = 0xff;
const OTHER: u8 = 0xfe;
const END: u8 = 0xfd;

pub(super) struct Kv<'a> {
    initial: &'a Value,
    /// The encodings of all values that an operation compares the state with, sorted.
    observed: Vec<Cow<'a, [u8]>>,
    has_lists: bool,
    has_cas: bool,
    has_mismatch: bool,
}

/// A key's value, represented by the range of the sorted `Kv::observed` values that it is a prefix of. All values that
/// no operation can observe, even after further appends, share one empty range. That merges the orders of appends that
/// no read distinguishes.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Prefix {
    start: usize,
    end: usize,
    length: usize,
}

impl Prefix {
    fn is_observable(self) -> bool {
        self.start < self.end
    }

    fn is_prefix_of(self, other: Prefix) -> bool {
        (self.start..self.end).contains(&other.start) && self.length <= other.length
    }
}

#[derive(PartialEq, Eq, Hash)]
pub(super) enum Call {
    Access(Access<Prefix>),
    Append(Vec<u8>),
}

impl Call {
    fn required(&self) -> Option<Prefix> {
        match self {
            Call::Access(Access::Read(value) | Access::Cas(value, _)) => Some(*value),
            _ => None,
        }
    }
}

fn delimited(mark: u8, value: &Value) -> Vec<u8> {
    [&[mark], value.to_string().as_bytes(), &[END]].concat()
}

/// Returns whether `append` adds an element to a list, rather than text to a string.
pub(crate) fn has_lists(history: &History) -> bool {
    let values = history.operations().iter().filter_map(compared);
    values.chain([&history.initial]).any(Value::is_array)
}

/// Returns the value that an operation compares the state with.
fn compared(operation: &Operation) -> Option<&Value> {
    match Function::of(operation) {
        Some(Function::Read) => result(operation),
        Some(Function::Cas) => cas_arguments(operation).ok().map(|(old, _)| old),
        _ => None,
    }
}

/// Returns the bytes that an append adds to an encoded value.
pub(crate) fn appended(argument: &Value, has_lists: bool) -> Vec<u8> {
    match argument {
        Value::String(text) if !has_lists => text.clone().into_bytes(),
        element => delimited(ELEMENT, element),
    }
}

pub(crate) fn encode(value: &Value) -> Cow<'_, [u8]> {
    match value {
        Value::Null => Cow::Borrowed(&[]),
        Value::String(text) => text.as_bytes().into(),
        Value::Array(list) => list.iter().flat_map(|it| delimited(ELEMENT, it)).collect(),
        other => delimited(OTHER, other).into(),
    }
}

impl<'a> Kv<'a> {
    pub(super) fn new(history: &'a History) -> Self {
        let mut kv = Kv {
            initial: &history.initial,
            observed: Vec::new(),
            has_lists: has_lists(history),
            has_cas: false,
            has_mismatch: false,
        };
        for operation in history.operations() {
            if Function::of(operation) == Some(Function::Cas) {
                kv.has_cas = true;
                kv.has_mismatch |= is_mismatch(operation);
            }
            kv.observed.extend(compared(operation).map(encode));
        }
        kv.observed.sort_unstable();
        kv.observed.dedup();
        kv
    }

    fn state(&self, value: &Value) -> Prefix {
        let empty = Prefix {
            end: self.observed.len(),
            ..Prefix::default()
        };
        self.append(empty, &encode(value))
    }

    fn append(&self, prefix: Prefix, suffix: &[u8]) -> Prefix {
        let length = prefix.length + suffix.len();
        let range = &self.observed[prefix.start..prefix.end];
        let compare = |value: &[u8]| value[prefix.length..length.min(value.len())].cmp(suffix);
        let start = prefix.start + range.partition_point(|value| compare(value).is_lt());
        let end = prefix.start + range.partition_point(|value| compare(value).is_le());
        match start < end {
            true => Prefix { start, end, length },
            false => Prefix::default(),
        }
    }
}

impl Sequential for Kv<'_> {
    type State = Prefix;
    type Call = Call;

    fn name(&self) -> &str {
        Model::Kv.name()
    }

    fn initial(&self) -> Prefix {
        self.state(self.initial)
    }

    fn call(&self, operation: &Operation) -> Result<Option<Call>, String> {
        if Function::of(operation) == Some(Function::Append) {
            let suffix = appended(&operation.argument, self.has_lists);
            return Ok(Some(Call::Append(suffix)));
        }
        let convert = |value: &Value| self.state(value);
        let access = Access::parse(operation, "get, put, append, cas or delete", convert)?;
        Ok(access.map(Call::Access))
    }

    fn apply(&self, state: &Prefix, call: &Call) -> Option<Prefix> {
        match call {
            Call::Access(access) => access.apply(state),
            Call::Append(suffix) => Some(self.append(*state, suffix)),
        }
    }

    fn effect(&self, call: &Call) -> Effect<Prefix> {
        match call {
            Call::Access(access) => access.effect(),
            Call::Append(_) => Effect::Total,
        }
    }

    fn is_reachable(&self, state: &Prefix, goal: &Call) -> bool {
        match goal.required() {
            Some(_) if self.has_cas => state.is_observable(),
            Some(value) => state.is_prefix_of(value),
            None => true,
        }
    }

    fn leads_to(&self, state: &Prefix, update: &Call, goal: &Call) -> bool {
        let is_useful = |next: Prefix| match goal {
            // A put hides the updates before it, and an operation that needs them is a goal itself.
            Call::Access(Access::Write(_)) => false,
            _ => next.is_observable() && self.is_reachable(&next, goal),
        };
        self.has_mismatch || self.apply(state, update).is_some_and(is_useful)
    }

    fn contributes(&self, update: &Call, goal: &Call) -> bool {
        let Some(value) = goal.required() else {
            return true;
        };
        match update {
            Call::Append(suffix) => {
                let mut parts = self.observed[value.start].windows(suffix.len().max(1));
                parts.any(|part| part == suffix)
            }
            Call::Access(Access::Write(new) | Access::Cas(_, new)) => new.is_prefix_of(value),
            Call::Access(_) => false,
        }
    }
}
