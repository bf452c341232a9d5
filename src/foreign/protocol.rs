//! The requests and answers of version 1 of the node protocol.

use std::fmt::{self, Display};

use concord_checker::cluster::letter;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::json::{Json, excerpt};
use crate::ordered::Ordered;

const VERSION: u64 = 1;
/// The maximum number of messages and replies in one step. It must stay below the cluster model's limit of 255 effects.
const MAX_OUTPUTS: usize = 200;
const MAX_OPTIONS: u8 = 100;
/// The maximum number of random choices in one step. A handler that retries a choice would never finish.
pub(crate) const MAX_CHOICES: usize = 32;

/// An event at a node, with the results of the random choices that its handler has requested so far.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Input {
    #[serde(flatten)]
    pub(crate) event: Event,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) choices: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Event {
    /// The start of a new node, which a request expresses by a null `state`.
    Start,
    Call {
        id: u32,
        body: Json,
    },
    Receive {
        from: u8,
        body: Json,
    },
    Timer {
        #[serde(skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
    Restart {
        #[serde(default, deserialize_with = "crate::json::present")]
        #[serde(skip_serializing_if = "Option::is_none")]
        durable: Option<Json>,
    },
}

impl From<Event> for Input {
    fn from(event: Event) -> Self {
        let choices = Vec::new();
        Input { event, choices }
    }
}

impl Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.event {
            Event::Start => write!(f, "start"),
            Event::Call { body, .. } => write!(f, "call {body}"),
            Event::Receive { from, body } => write!(f, "receive {body} from {}", letter(*from)),
            Event::Timer { name: None } => write!(f, "timer"),
            Event::Timer { name: Some(name) } => write!(f, "timer {}", excerpt(name)),
            Event::Restart { durable: None } => write!(f, "restart"),
            Event::Restart { durable: Some(it) } => write!(f, "restart with {it}"),
        }?;
        match &self.choices[..] {
            [] => Ok(()),
            choices => write!(f, ", choosing {choices:?}"),
        }
    }
}

/// A request for a step. It is no `Value`, which would sort the keys of the node's own data.
#[derive(Serialize)]
struct StepRequest<'a> {
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    choices: &'a [u8],
    inputs: Vec<InputFields<'a>>,
    node: u8,
    nodes: u8,
    protocol: u64,
    state: Option<&'a Json>,
}

/// An input in a request. The fields are sorted, because a node that matches text may rely on their order.
#[derive(Default, Serialize)]
struct InputFields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a Json>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    choices: &'a [u8],
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<&'a Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    r#type: &'static str,
}

impl<'a> InputFields<'a> {
    fn new(input: &'a Input) -> Self {
        let mut fields = InputFields {
            choices: &input.choices,
            ..InputFields::default()
        };
        fields.r#type = match &input.event {
            Event::Start => "start",
            Event::Call { id, body } => {
                fields.id = Some(*id);
                fields.body = Some(body);
                "call"
            }
            Event::Receive { from, body } => {
                fields.from = Some(*from);
                fields.body = Some(body);
                "receive"
            }
            Event::Timer { name } => {
                fields.name = name.as_deref();
                "timer"
            }
            Event::Restart { durable } => {
                fields.durable = durable.as_ref();
                "restart"
            }
        };
        fields
    }
}

/// Returns the request to apply inputs to a snapshot. Without one, the first input is a start or a restart.
pub(crate) fn step_request(node: u8, nodes: u8, state: Option<&Json>, inputs: &[&Input]) -> String {
    let (choices, inputs) = match inputs {
        [start, rest @ ..] if start.event == Event::Start => (&start.choices[..], rest),
        all => (&[][..], all),
    };
    let request = StepRequest {
        choices,
        inputs: inputs.iter().map(|input| InputFields::new(input)).collect(),
        node,
        nodes,
        protocol: VERSION,
        state,
    };
    serde_json::to_string(&request).expect("all keys are strings")
}

pub(crate) fn invariant_request(name: &str, views: &[Option<Json>]) -> String {
    let nodes = views.len();
    json!({ "protocol": VERSION, "nodes": nodes, "invariant": name, "views": views }).to_string()
}

/// The reason why a handler did not finish.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Failure {
    Error(String),
    Assertion(String),
}

/// The part of an answer that describes the node after the step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Status {
    pub(crate) state: Option<Json>,
    pub(crate) key: Option<Json>,
    pub(crate) view: Option<Json>,
    pub(crate) durable: Option<Json>,
    /// The names of the timers that are set, sorted. The unnamed timer is `None`.
    pub(crate) timers: Vec<Option<String>>,
    /// The client operations that the node offers in this state, sorted.
    pub(crate) ops: Vec<Json>,
}

/// The answer to a step. With `choose` or `failure`, the other fields are empty.
#[derive(Default)]
pub(crate) struct Answer {
    pub(crate) choose: Option<u8>,
    pub(crate) failure: Option<Failure>,
    pub(crate) status: Status,
    pub(crate) sends: Vec<(u8, Json)>,
    pub(crate) replies: Option<Vec<(u32, Json)>>,
    pub(crate) has_ops: bool,
    pub(crate) invariants: Vec<String>,
}

impl Answer {
    pub(crate) fn parse(line: &[u8], nodes: u8) -> Result<Self, String> {
        let mut fields = Fields::parse(line)?;
        let (error, assertion) = (
            fields.take("error", "a string")?,
            fields.take("assertion", "a string")?,
        );
        let failure = (error.map(Failure::Error)).or(assertion.map(Failure::Assertion));
        let options = format!("a number from 1 to {MAX_OPTIONS}");
        let choose = fields.take("choose", &options)?;
        if choose.is_some_and(|count| !(1..=MAX_OPTIONS).contains(&count)) {
            return Err(fields.invalid(format_args!("`choose` must be {options}")));
        }
        if failure.is_some() || choose.is_some() {
            return Ok(Answer {
                choose: choose.filter(|_| failure.is_none()),
                failure,
                ..Answer::default()
            });
        }
        let names: Option<Vec<String>> = fields.take("timers", "a list of names")?;
        let mut timers = Vec::from_iter(names.into_iter().flatten().map(Some));
        timers.extend((fields.take("timer", "true or false")? == Some(true)).then_some(None));
        let ops: Option<Vec<Json>> = fields.take("ops", "a list")?;
        let is_ordered = fields.take("ordered", "true or false")? == Some(true);
        let mut answer = Answer {
            has_ops: ops.is_some(),
            status: Status {
                state: fields.take("state", "any value")?,
                key: fields.take("key", "any value")?,
                view: fields.0.remove("view").as_ref().map(Json::view),
                durable: fields.0.remove("durable").map(Json::new),
                timers: sorted_set(timers),
                ops: sorted_set(ops.unwrap_or_default()),
            },
            sends: fields.sends(nodes)?,
            replies: fields.take("replies", "a list of [id, body]")?,
            invariants: (fields.take("invariants", "a list of names")?).unwrap_or_default(),
            ..Answer::default()
        };
        fields.finish()?;
        let outputs = answer.sends.len() + answer.replies.as_ref().map_or(0, Vec::len);
        if outputs > MAX_OUTPUTS {
            let why =
                format_args!("one step may have {MAX_OUTPUTS} sends and replies, got {outputs}");
            return Err(fields.invalid(why));
        }
        if is_ordered {
            answer.keep_order(line);
        }
        Ok(answer)
    }

    /// Restores the order of keys that the answer's line has, in the values that return to a node or identify it.
    pub(crate) fn keep_order(&mut self, line: &[u8]) {
        let Ok(fields) = serde_json::from_slice::<Ordered>(trim(line)) else {
            return;
        };
        for (name, value) in [
            ("state", &mut self.status.state),
            ("key", &mut self.status.key),
            ("durable", &mut self.status.durable),
        ] {
            *value = value.as_ref().and(fields.field(name)).map(Json::ordered);
        }
        let sends = fields.field("sends").map_or(&[][..], Ordered::elements);
        let bodies = sends.iter().filter_map(|send| send.elements().last());
        for ((_, body), ordered) in self.sends.iter_mut().zip(bodies) {
            *body = Json::ordered(ordered);
        }
    }
}

/// Parses the answer to an invariant. Returns the node's explanation if it does not hold.
pub(crate) fn parse_violation(line: &[u8]) -> Result<Option<String>, String> {
    let mut fields = Fields::parse(line)?;
    for name in ["error", "assertion"] {
        if let Some(text) = fields.take::<String>(name, "a string")? {
            return Ok(Some(format!("evaluating it failed: {text}")));
        }
    }
    let (holds, why) = (
        fields.take("holds", "true or false")?,
        fields.take("why", "a string")?,
    );
    let holds: bool = holds.ok_or_else(|| fields.invalid("it lacks `holds`"))?;
    fields.finish()?;
    Ok((!holds).then(|| why.unwrap_or_default()))
}

/// Removes a byte order mark and surrounding white space.
fn trim(line: &[u8]) -> &[u8] {
    let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(line);
    line.trim_ascii()
}

fn sorted_set<T: Ord>(mut items: Vec<T>) -> Vec<T> {
    items.sort();
    items.dedup();
    items
}

/// A parser for a node's answer: the fields that are not yet read, and the start of the line for error messages.
struct Fields(Map<String, Value>, String);

impl Fields {
    fn parse(line: &[u8]) -> Result<Self, String> {
        let line = trim(line);
        let mut fields = Fields(Map::new(), excerpt(&String::from_utf8_lossy(line)));
        let value: Value = match serde_json::from_slice(line) {
            _ if !line.starts_with(b"{") => {
                return Err(format!(
                    "the node printed a line that is not an answer: {}\n  write debug output to standard error",
                    fields.1
                ));
            }
            Ok(value) => value,
            Err(error) => return Err(fields.invalid(format_args!("it is not JSON ({error})"))),
        };
        let mut numbers = line.split(|byte| !byte.is_ascii_digit());
        if numbers.any(|digits| digits.len() >= 19) && has_rounded_integer(&value) {
            return Err(fields.invalid("an integer does not fit into 64 bits; send it as a string"));
        }
        if let Value::Object(object) = value {
            fields.0 = object;
        }
        match fields.take("protocol", "a number")? {
            None | Some(VERSION) => Ok(fields),
            Some(version) => Err(fields.invalid(format_args!(
                "it uses protocol version {version}, and this release speaks version {VERSION}"
            ))),
        }
    }

    /// Removes a field. Null counts as absent.
    fn take<T: DeserializeOwned>(
        &mut self,
        name: &str,
        expected: &str,
    ) -> Result<Option<T>, String> {
        let value = self.0.remove(name).unwrap_or_default();
        serde_json::from_value(value)
            .map_err(|_| self.invalid(format_args!("`{name}` must be {expected}")))
    }

    fn sends(&mut self, nodes: u8) -> Result<Vec<(u8, Json)>, String> {
        let sends: Option<Vec<(Json, Json)>> = self.take("sends", "a list of [recipient, body]")?;
        let send = |(to, body): (Json, Json)| match to.as_u64() {
            Some(to) if to < nodes.into() => Ok((to as u8, body)),
            _ => Err(self.invalid(format_args!(
                "it sends to the unknown recipient {to}; the nodes are 0 to {}",
                nodes - 1
            ))),
        };
        sends.into_iter().flatten().map(send).collect()
    }

    /// Fails on an unknown field, which is a typo or a sign of debug output.
    fn finish(&self) -> Result<(), String> {
        self.0.keys().next().map_or(Ok(()), |name| {
            let name = excerpt(name);
            Err(self.invalid(format_args!(
                "it has the unknown field `{name}`. If this is debug output, write it to standard error"
            )))
        })
    }

    fn invalid(&self, why: impl Display) -> String {
        format!("the node's answer is invalid: {why}\n  answer: {}", self.1)
    }
}

/// Returns whether a value has a number that the parser may have rounded from a larger integer.
fn has_rounded_integer(value: &Value) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(has_rounded_integer),
        Value::Object(fields) => fields.values().any(has_rounded_integer),
        _ => value.is_f64() && value.as_f64().is_some_and(|it| it.abs() >= 2_f64.powi(63)),
    }
}
