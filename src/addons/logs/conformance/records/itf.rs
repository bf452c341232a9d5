//! Reads traces in the Informal Trace Format (ITF) of Apalache and Quint (Apalache ADR-015).

use serde_json::{Map, Value};

use super::super::pattern::text;
use super::input::Input;
use super::json::Cursor;
use super::{Output, Position, Reader, Stop, number, value};

const META: &str = "#meta";

/// The field of a state that lists the names of the trace's constants, if it has any.
pub(crate) const PARAMETERS: &str = "#params";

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
    /// The names in `vars`, once they are read.
    variables: Option<Vec<Value>>,
    parameters: Vec<Value>,
    /// Whether an earlier release of concord wrote the trace. Its `#map`s are objects that omit their absent fields.
    has_partial_maps: bool,
}

impl<'a> Trace<'a> {
    pub(super) fn new(input: Input<'a>) -> Self {
        Trace {
            cursor: Cursor::new(input),
            stage: Stage::Start,
            states: 0,
            variables: None,
            parameters: Vec::new(),
            has_partial_maps: false,
        }
    }

    fn read_member(&mut self) -> Result<bool, Stop> {
        let key = self.cursor.next_key()?;
        let error = |why: &str| Err(Stop::at(self.cursor.input.line(), why));
        match (key.as_deref(), self.stage) {
            (None, Stage::BeforeStates) => return error("no `states`, expected an ITF trace"),
            (None, _) => return self.cursor.finish("the ITF trace").map(|()| false),
            (Some("states"), Stage::BeforeStates) => {
                // JSON members have no order: sorted keys put `vars` after `states`.
                if self.variables.is_none() {
                    self.variables = match self.cursor.look_ahead("vars") {
                        Err(Stop::Cut) => None,
                        variables => variables?.map(names),
                    };
                }
                self.cursor.enter(b'[', "a list of ITF states")?;
                self.stage = Stage::InStates;
            }
            (Some("states"), _) => return error("the field `states` is duplicated"),
            (Some("vars"), _) => self.variables = Some(names(self.cursor.value()?)),
            (Some("params"), _) => self.parameters = names(self.cursor.value()?),
            (Some(META), _) => self.has_partial_maps = is_early_export(&self.cursor.value()?),
            (Some(_), _) => self.cursor.skip()?,
        }
        Ok(true)
    }

    fn state(&self, state: Value) -> Option<Map<String, Value>> {
        let Value::Object(mut fields) = state else {
            return None;
        };
        for (_, variable) in fields.iter_mut().filter(|(name, _)| *name != META) {
            self.decode(variable);
        }
        for name in self.variables.iter().flatten().filter_map(Value::as_str) {
            if !fields.contains_key(name) {
                let missing = value::unreadable("is in `vars`, but not in this state");
                fields.insert(name.to_owned(), missing);
            }
        }
        if !self.parameters.is_empty() {
            fields.insert(PARAMETERS.to_owned(), self.parameters.clone().into());
        }
        Some(fields)
    }

    /// Replaces tuples by lists, and numbers in strings by their values.
    fn decode(&self, expression: &mut Value) {
        match expression {
            Value::Array(parts) => return parts.iter_mut().for_each(|part| self.decode(part)),
            Value::Object(fields) => fields.values_mut().for_each(|part| self.decode(part)),
            _ => return,
        }
        value::untag(expression);
        let decoded = match value::tag(expression) {
            // ITF has no fractions.
            Some((value::UNSERIALIZABLE, Value::String(text))) => number::parse(text),
            _ if self.has_partial_maps => value::pairs(expression)
                .map(|pairs| pairs.map(|(key, part)| (text(key), part.clone())).collect()),
            _ => None,
        };
        if let Some(decoded) = decoded {
            *expression = decoded;
        }
    }
}

fn names(list: Value) -> Vec<Value> {
    match list {
        Value::Array(names) => names,
        _ => Vec::new(),
    }
}

fn is_early_export(meta: &Value) -> bool {
    let is_variant = meta["source"]
        .as_str()
        .is_some_and(|source| source.contains('@'));
    is_variant && meta["format"] == "ITF" && meta.get("format-description").is_none()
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
                let state = self.cursor.value()?;
                let position = self.position();
                let why = "expected an object with the variables of an ITF state";
                let fields = self.state(state).ok_or_else(|| Stop::at(position, why))?;
                output.record(position, fields);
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
