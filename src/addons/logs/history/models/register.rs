//! The sequential specification of a register with compare-and-set.

use serde_json::Value;

use crate::history::values::{Function, cas_arguments, is_mismatch, result, unknown_function};
use crate::history::{Effect, Model, Operation, Sequential};

/// A register with this initial value.
pub(super) struct Register<'a>(pub(super) &'a Value);

/// A call on a register of `T`.
#[derive(PartialEq, Eq, Hash)]
pub(super) enum Access<T> {
    Read(T),
    Write(T),
    Cas(T, T),
    /// A compare-and-set that found a value other than this one.
    Mismatch(T),
}

impl<T: Clone + PartialEq> Access<T> {
    /// Converts an operation to a register call. For an unsupported function, the error lists the `expected` ones.
    pub(super) fn parse(
        operation: &Operation,
        expected: &str,
        convert: impl Fn(&Value) -> T,
    ) -> Result<Option<Self>, String> {
        Ok(match Function::of(operation) {
            Some(Function::Read) => result(operation).map(convert).map(Access::Read),
            Some(Function::Write) => Some(Access::Write(convert(&operation.argument))),
            Some(Function::Delete) => Some(Access::Write(convert(&Value::Null))),
            Some(Function::Cas) => {
                let (old, new) = cas_arguments(operation)?;
                Some(match is_mismatch(operation) {
                    true => Access::Mismatch(convert(old)),
                    false => Access::Cas(convert(old), convert(new)),
                })
            }
            _ => return Err(unknown_function(operation, expected)),
        })
    }

    pub(super) fn apply(&self, state: &T) -> Option<T> {
        match self {
            Access::Read(value) => (state == value).then(|| state.clone()),
            Access::Write(value) => Some(value.clone()),
            Access::Cas(old, new) => (state == old).then(|| new.clone()),
            Access::Mismatch(old) => (state != old).then(|| state.clone()),
        }
    }

    pub(super) fn effect(&self) -> Effect<T> {
        match self {
            Access::Read(value) => Effect::Read(value.clone()),
            Access::Write(value) => Effect::Overwrite(value.clone()),
            Access::Cas(old, new) => Effect::Swap(old.clone(), new.clone()),
            Access::Mismatch(_) => Effect::ReadOnly,
        }
    }
}

impl Sequential for Register<'_> {
    type State = Value;
    type Call = Access<Value>;

    fn name(&self) -> &str {
        Model::Register.name()
    }

    fn initial(&self) -> Value {
        self.0.clone()
    }

    fn call(&self, operation: &Operation) -> Result<Option<Self::Call>, String> {
        Access::parse(operation, "read, write, cas or delete", Value::clone)
    }

    fn apply(&self, state: &Value, call: &Self::Call) -> Option<Value> {
        call.apply(state)
    }

    fn effect(&self, call: &Self::Call) -> Effect<Value> {
        call.effect()
    }

    fn contributes(&self, update: &Self::Call, goal: &Self::Call) -> bool {
        matches!(update, Access::Write(new) | Access::Cas(_, new) if goal.apply(new).is_some())
    }
}
