//! Reads traces in the Informal Trace Format (ITF) of Apalache and Quint (Apalache ADR-015).

use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use super::input::Input;
use super::json::{Cursor, ParsedJson};
use super::{Output, Position, Reader, Stop, value};

const META: &str = "#meta";

/// Returns whether a JSON object that starts with these keys is an ITF trace, rather than a record of JSON Lines.
pub(super) fn is_trace(keys: &[String], is_complete: bool) -> bool {
    let has = |name| keys.iter().any(|key| key == name);
    let is_known = |key: &String| [META, "params", "vars", "states", "loop"].contains(&&**key);
    match is_complete {
        true => has("states") && has("vars") && (has(META) || keys.iter().all(is_known)),
        false => (has(META) || has("vars")) && keys.iter().all(is_known),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Start,
    BeforeStates,
    InStates,
    AfterStates,
}

pub(super) struct Trace<'a> {
    cursor: Cursor<'a>,
    stage: Stage,
    states: u64,
}

impl<'a> Trace<'a> {
    pub(super) fn new(input: Input<'a>) -> Self {
        Trace {
            cursor: Cursor::new(input),
            stage: Stage::Start,
            states: 0,
        }
    }

    fn read_member(&mut self) -> Result<bool, Stop> {
        let key = self.cursor.next_key()?;
        let error = |why: &str| Err(Stop::at(self.cursor.input.line(), why));
        match (key.as_deref(), self.stage) {
            (None, Stage::BeforeStates) => return error("no `states`, expected an ITF trace"),
            (None, _) => return self.cursor.finish("the ITF trace").map(|()| false),
            (Some("states"), Stage::BeforeStates) => {
                self.cursor.enter(b'[', "a list of ITF states")?;
                self.stage = Stage::InStates;
            }
            (Some(key @ "states"), _) => return error(&value::duplicate(key)),
            (Some(_), _) => self.cursor.value().map(|IgnoredAny| ())?,
        }
        Ok(true)
    }
}

impl Reader for Trace<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        match self.stage {
            Stage::Start if self.cursor.peek()?.is_none() => return Ok(false),
            Stage::Start => {
                self.cursor.enter(b'{', "an ITF trace")?;
                self.stage = Stage::BeforeStates;
            }
            Stage::InStates if self.cursor.has_next(b']')? => {
                let fields = state(self.cursor.value()?);
                let position = self.position();
                output.record(position, fields.map_err(|why| Stop::at(position, why))?);
                self.states += 1;
            }
            Stage::InStates => self.stage = Stage::AfterStates,
            Stage::BeforeStates | Stage::AfterStates => return self.read_member(),
        }
        Ok(true)
    }

    fn position(&self) -> Position {
        (self.states + 1, "state")
    }
}

fn state(state: ParsedJson) -> Result<Map<String, Value>, String> {
    let Value::Object(mut variables) = state.unique()? else {
        return Err("expected an object with the variables of an ITF state".to_owned());
    };
    for (_, variable) in variables.iter_mut().filter(|(name, _)| *name != META) {
        decode(variable)?;
    }
    Ok(variables)
}

/// Replaces `#tup`, `#map` and `#bigint` by plain JSON. `#set` and `#unserializable` remain.
fn decode(expression: &mut Value) -> Result<(), String> {
    let fields = match expression {
        Value::Array(elements) => return elements.iter_mut().try_for_each(decode),
        Value::Object(fields) => fields,
        _ => return Ok(()),
    };
    fields.values_mut().try_for_each(decode)?;
    let is_single = fields.len() == 1;
    let Some((tag, content)) = fields.iter_mut().next().filter(|_| is_single) else {
        return Ok(());
    };
    *expression = match (tag.as_str(), content) {
        ("#set", Value::Array(_)) => return Ok(()),
        ("#tup", elements @ Value::Array(_)) => elements.take(),
        ("#map", Value::Array(pairs)) => map(pairs)?.into(),
        ("#bigint", digits) => {
            let number = digits.as_str().and_then(value::integer);
            number.ok_or("`#bigint` requires a string of decimal digits")?
        }
        ("#set" | "#tup" | "#map", _) => return Err(format!("`{tag}` requires a list")),
        _ => return Ok(()),
    };
    Ok(())
}

fn map(pairs: &mut [Value]) -> Result<Map<String, Value>, String> {
    let mut fields = Map::new();
    for pair in pairs {
        let Some([key, field]) = pair.as_array_mut().map(Vec::as_mut_slice) else {
            return Err("`#map` requires pairs of a key and a value".to_owned());
        };
        value::insert_new(&mut fields, value::key(key.take())?, field.take())?;
    }
    Ok(fields)
}
