//! Infers the built-in model of a history from its functions.

use serde_json::Value;

use super::operation::shown;
use super::values::{Function, elements, function_advice, result};
use super::{History, LogError, Model, Operation, Outcome};

use Model::{Counter, Kv, Register, Set};

impl History {
    /// Returns the built-in model that the history's functions belong to. If they are only `add` and `read`, the
    /// values decide between a set and a counter. `get` and `put` select [`Model::Kv`] rather than a register.
    ///
    /// # Errors
    ///
    /// If no model has all the functions, or if several models fit and could give different verdicts.
    pub fn infer_model(&self) -> Result<Model, LogError> {
        self.validate()?;
        self.infer_from_operations().or_else(|error| {
            let other = self.with_values_as_results(None)?;
            other
                .and_then(|other| other.infer_from_operations().ok())
                .ok_or(error)
        })
    }

    fn infer_from_operations(&self) -> Result<Model, LogError> {
        let mut models = Model::ALL.to_vec();
        for operation in &self.operations {
            let Some(owners) = owners(operation) else {
                continue;
            };
            models.retain(|model| owners.contains(model));
            if models.is_empty() {
                let name = shown(&operation.function.as_str().into());
                let why = if owners.is_empty() {
                    format!(
                        "no model has the function {name}; {}",
                        function_advice(operation)
                    )
                } else {
                    format!("no model has the function {name} and the earlier ones")
                };
                return Err(operation.error(why));
            }
        }
        let misfit = |model| self.operations.iter().find(|it| !fits(it, model));
        if models == [Set, Counter] {
            if let Some((in_set, in_counter)) = misfit(Set).zip(misfit(Counter)) {
                return Err(in_counter.error(format_args!(
                    "the values fit neither a counter, because of this operation, nor a set, because of the one \
                     at {}; choose one with --model",
                    in_set.place()
                )));
            }
            models.retain(|&model| misfit(model).is_none());
        }
        let why = match models[..] {
            [model] => return Ok(model),
            [Register, Kv] => match self.register_or_kv() {
                Some(model) => return Ok(model),
                None => "the history fits the models register and kv, which treat empty values differently".to_owned(),
            },
            _ => {
                let names = Vec::from_iter(models.iter().map(|model| model.name()));
                format!("the history fits the models {}", names.join(", "))
            }
        };
        Err(LogError::new(
            self.name(),
            format_args!("{why}; choose one with --model"),
        ))
    }

    /// Without `append`, the two models differ only in whether an empty string or list equals null.
    fn register_or_kv(&self) -> Option<Model> {
        let uses = |names: [&str; 2]| {
            let mut functions = self.operations.iter().map(|operation| &operation.function);
            functions.any(|function| names.iter().any(|name| function.eq_ignore_ascii_case(name)))
        };
        let has_empty_value = self.operations.iter().any(|operation| {
            let pair = operation.argument.as_array().into_iter().flatten();
            let mut values = [&operation.argument, &operation.result]
                .into_iter()
                .chain(pair);
            values.any(|value| *value == "" || value.as_array().is_some_and(Vec::is_empty))
        });
        let is_kv = uses(["get", "put"]);
        let is_ambiguous = is_kv == uses(["read", "write"]) && has_empty_value;
        (!is_ambiguous).then_some(if is_kv { Kv } else { Register })
    }
}

/// Returns the models that have an operation's function, or `None` if the operation says nothing about the model.
fn owners(operation: &Operation) -> Option<&'static [Model]> {
    let is_named = |name| operation.function.eq_ignore_ascii_case(name);
    Some(match Function::of(operation) {
        Some(Function::Read) => return None,
        None if operation.outcome == Outcome::Fail => return None,
        None => &[],
        Some(Function::Write | Function::Cas) => &[Register, Kv],
        Some(Function::Append) => &[Kv],
        Some(Function::Delete) => &[Register, Kv, Set],
        Some(Function::Contains) => &[Set],
        Some(Function::Add) if is_named("add") => &[Set, Counter],
        Some(Function::Add) if is_named("insert") || is_named("broadcast") => &[Set],
        Some(Function::Add | Function::Subtract) => &[Counter],
    })
}

/// Returns whether the values of an `add` or a `read` are possible for a set or a counter.
fn fits(operation: &Operation, model: Model) -> bool {
    let is_count = |value: &Value| value.is_null() || value.is_i64() || value.is_u64();
    match (Function::of(operation), model) {
        (Some(Function::Read), Set) => {
            result(operation).is_none_or(|value| elements(value).is_some())
        }
        (Some(Function::Read), _) => result(operation).is_none_or(is_count),
        (Some(_), Counter) => is_count(&operation.argument),
        _ => true,
    }
}
