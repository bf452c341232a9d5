//! The requests and answers of version 1 of the node protocol.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use concord_search::readable::visible_lines;
use foldhash::HashMap;
use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use crate::ConnectionEvent;
use crate::connections::Command;
use crate::executor::Evaluation;
use crate::json::{Json, excerpt};
use crate::ordered::Ordered;
use crate::simulation::{Machine, Moment, Wanted};
use crate::step::{
    Answer, Event, Failure, Input, MAX_OPTIONS, MAX_OUTPUTS, NEEDS_TIME, Status, Timer,
    duration_from_millis,
};

const VERSION: u64 = 1;
/// The `id_seed` of the second order, for a program that ignores `reversed_ids`. With the hash function of the starter
/// libraries, it reverses the first three ids of the first four nodes.
const REVERSING_ID_SEED: u32 = 249_116_531;

/// A request for a step. It is no `Value`, which would sort the keys of the node's own data.
#[derive(Serialize)]
pub(crate) struct StepRequest<'a> {
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    choices: &'a [u8],
    #[serde(skip_serializing_if = "Option::is_none")]
    crash: Option<NonZeroU32>,
    /// In milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    date: Option<f64>,
    /// Present even if it is 0, so that a library can tell that fresh ids are supported. A live instance keeps its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    fresh_ids: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id_seed: Option<u32>,
    inputs: Vec<InputFields<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    instance: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    machine: Option<Machine>,
    node: u8,
    nodes: u8,
    protocol: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    resume: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    reversed_ids: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u32>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skip: Vec<&'static str>,
    state: Option<&'a Json>,
    /// In milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<f64>,
}

/// The part of a request that addresses a live instance.
#[derive(Clone, Copy)]
pub(crate) struct Live {
    pub(crate) instance: u8,
    /// Whether the inputs continue the instance, instead of replacing it.
    pub(crate) resume: bool,
    pub(crate) wanted: Wanted,
    /// The moment of a read without an input, if the view depends on it.
    pub(crate) moment: Option<Moment>,
    /// See [`Moment::id_seed`].
    pub(crate) id_seed: Option<u32>,
}

/// An input in a request. The fields are sorted, because a node that matches text may rely on their order.
#[derive(Default, Serialize)]
struct InputFields<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a Json>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    choices: &'a [u8],
    #[serde(skip_serializing_if = "Option::is_none")]
    connection: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    crash: Option<NonZeroU32>,
    /// In milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    date: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<&'a Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fresh_ids: Option<NonZeroU32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    port: Option<u16>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    power_loss: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    refused: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    seed: Option<u32>,
    /// In milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    time: Option<f64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    timed_out: bool,
    r#type: &'static str,
}

impl<'a> InputFields<'a> {
    fn new(input: &'a Input, moment: Option<Moment>) -> Self {
        let mut fields = InputFields {
            choices: &input.choices,
            fresh_ids: NonZeroU32::new(input.fresh_ids),
            seed: moment.map(|moment| moment.seed),
            time: moment.map(|moment| millis(moment.time)),
            date: moment.and_then(date),
            crash: moment.and_then(|moment| moment.crash_point),
            power_loss: moment.is_some_and(|moment| moment.has_lost_power),
            timed_out: moment.is_some_and(|moment| moment.has_timed_out),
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
            Event::Connection {
                connection,
                event,
                is_refusal,
            } => {
                fields.refused = *is_refusal;
                fields.connection = Some(connection.0);
                match event {
                    ConnectionEvent::Accept { from, port } => {
                        fields.from = Some(*from as u8);
                        fields.port = Some(*port);
                        "accept"
                    }
                    ConnectionEvent::Connected => "connected",
                    ConnectionEvent::Data(body) => {
                        fields.body = Some(body);
                        "data"
                    }
                    ConnectionEvent::End => "end",
                    _ => "reset",
                }
            }
        };
        fields
    }
}

impl<'a> StepRequest<'a> {
    /// Creates the request to apply inputs to the snapshot in a status. Without one, the first input is a start or a restart.
    pub(crate) fn new(
        [node, nodes]: [u8; 2],
        from: Option<&'a Status>,
        inputs: impl Iterator<Item = (&'a Input, Option<Moment>)>,
    ) -> Self {
        let mut inputs = inputs.peekable();
        let machine = inputs
            .peek()
            .and_then(|(_, moment)| moment.as_ref()?.machine);
        let start = inputs.next_if(|(input, _)| input.event == Event::Start);
        let fresh_ids = match start {
            Some((start, _)) => start.fresh_ids,
            None => from.map_or(0, |status| status.fresh_ids),
        };
        StepRequest {
            fresh_ids: Some(fresh_ids),
            id_seed: None,
            choices: start.map_or(&[], |(start, _)| &start.choices),
            inputs: inputs
                .map(|(input, moment)| InputFields::new(input, moment))
                .collect(),
            instance: None,
            machine,
            crash: start.and_then(|(_, moment)| moment?.crash_point),
            date: start.and_then(|(_, moment)| date(moment?)),
            node,
            nodes,
            protocol: VERSION,
            resume: false,
            reversed_ids: false,
            seed: start.and_then(|(_, moment)| Some(moment?.seed)),
            skip: Vec::new(),
            state: from.and_then(|status| status.state.as_ref()),
            time: None,
        }
    }

    pub(crate) fn reversing_ids(mut self, enabled: bool) -> Self {
        self.id_seed = enabled.then_some(REVERSING_ID_SEED);
        self.reversed_ids = enabled;
        self
    }

    pub(crate) fn live(mut self, live: Live) -> Self {
        let Wanted { view, ops, state } = live.wanted;
        let fields = [("ops", ops), ("state", state), ("view", view)];
        self.skip = fields
            .into_iter()
            .filter(|it| !it.1)
            .map(|it| it.0)
            .collect();
        self.instance = Some(live.instance);
        self.resume = live.resume;
        self.machine = self.machine.filter(|_| !live.resume);
        self.fresh_ids = self.fresh_ids.filter(|_| !live.resume);
        self.id_seed = live.id_seed.filter(|_| !live.resume);
        if let Some(moment) = live.moment {
            self.time = Some(millis(moment.time));
            self.date = date(moment);
        }
        self
    }

    pub(crate) fn to_line(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }
}

fn date(moment: Moment) -> Option<f64> {
    moment.date.map(millis)
}

fn millis(time: Duration) -> f64 {
    time.as_nanos() as f64 / 1e6
}

pub(crate) fn invariant_request(evaluation: &Evaluation) -> String {
    let Evaluation {
        name,
        views,
        operations,
    } = evaluation;
    let nodes = views.len();
    let mut request =
        json!({ "protocol": VERSION, "nodes": nodes, "invariant": name, "views": views });
    if let Some(operations) = operations {
        request["calls"] = json!(operations.summary());
    }
    request.to_string()
}

pub(crate) fn describe_request(body: &Json) -> String {
    // `json!` would sort the keys of an ordered body.
    format!(r#"{{"describe":{},"protocol":{VERSION}}}"#, body.text())
}

/// Parses the answer to a request to describe a message. Returns `None` if it has no text.
pub(crate) fn parse_description(line: &[u8]) -> Option<String> {
    Fields::parse(line).ok()?.take("text", "a string").ok()?
}

/// Parses the answer to a step. With `keeps_order`, it counts as `ordered`.
pub(crate) fn parse_answer(
    line: &[u8],
    nodes: u8,
    keeps_order: bool,
    known: &mut KnownOps,
) -> Result<Answer, String> {
    let (fields, ops) = Fields::of_step(line, known)?;
    parse_fields(fields, ops, nodes, keeps_order)
}

/// The answers that a program has given, by their text. Many steps lead to one state without an output.
#[derive(Default)]
pub(crate) struct KnownAnswers {
    answers: HashMap<(Vec<u8>, u8, bool), Answer>,
    /// The size of the texts.
    bytes: usize,
    ops: KnownOps,
}

impl KnownAnswers {
    const MAX_BYTES: usize = 1 << 20;

    /// Parses a line into an answer. A line that was seen before is looked up, which spares a call of [`parse_answer`].
    pub(crate) fn parse(
        &mut self,
        line: Vec<u8>,
        nodes: u8,
        keeps_order: bool,
    ) -> Result<Answer, String> {
        let key = (line, nodes, keeps_order);
        if let Some(answer) = self.answers.get(&key) {
            return Ok(answer.clone());
        }
        let answer = parse_answer(&key.0, nodes, keeps_order, &mut self.ops)?;
        if self.bytes > Self::MAX_BYTES {
            self.answers.clear();
            self.bytes = 0;
        }
        self.bytes += key.0.len();
        self.answers.insert(key, answer.clone());
        Ok(answer)
    }
}

/// The sorted calls that one answer offers.
type Ops = Arc<[Json]>;

/// The calls that a program has offered, by their text. Most recur in every answer, and parsing them would cost more
/// than the rest of a step.
#[derive(Default)]
pub(crate) struct KnownOps {
    calls: HashMap<Box<str>, Json>,
    /// The text of the last list, which most answers repeat.
    last_text: String,
    last_list: Ops,
}

impl KnownOps {
    const CAPACITY: usize = 1 << 16;

    fn parse(&mut self, list: &RawValue) -> Option<Ops> {
        if list.get() == self.last_text {
            return Some(self.last_list.clone());
        }
        if self.calls.len() > Self::CAPACITY {
            self.calls.clear();
        }
        let texts: Vec<&RawValue> = serde_json::from_str(list.get()).ok()?;
        let ops = texts.into_iter().map(RawValue::get).map(|text| {
            if let Some(op) = self.calls.get(text) {
                return Some(op.clone());
            }
            // The brackets stand for the answer and the list, which count towards the limit on nesting.
            let [[op]]: [[Value; 1]; 1] = serde_json::from_str(&format!("[[{text}]]")).ok()?;
            if has_rounded_integer(&op) {
                return None;
            }
            let op = Json::new(op);
            self.calls.insert(text.into(), op.clone());
            Some(op)
        });
        self.last_list = sorted_set(ops.collect::<Option<_>>()?).into();
        list.get().clone_into(&mut self.last_text);
        Some(self.last_list.clone())
    }
}

/// Parses the answer to a request for a live instance. Also returns the instance, if the program has kept it.
pub(crate) fn parse_live_answer(
    line: &[u8],
    nodes: u8,
    known: &mut KnownOps,
) -> Result<(Answer, Option<u8>), String> {
    let (mut fields, ops) = Fields::of_step(line, known)?;
    let instance = fields.take("instance", "the request's `instance`")?;
    let choices = fields.take("choices", "a list of numbers below 100")?;
    let crashed: Option<String> = fields.take("crashed", "a string")?;
    let mut answer = parse_fields(fields, ops, nodes, false)?;
    answer.crashed = crashed.as_deref().map(excerpt);
    answer.choices = choices.unwrap_or_default();
    Ok((answer, instance))
}

fn parse_fields(
    mut fields: Fields<'_>,
    known_ops: Option<Ops>,
    nodes: u8,
    keeps_order: bool,
) -> Result<Answer, String> {
    if fields.take("needs_time", "true or false")? == Some(true) {
        return Err(NEEDS_TIME.to_owned());
    }
    fields.require_supported()?;
    let error = fields.take("error", "a string")?;
    let assertion = fields.take("assertion", "a string")?;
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
    let timers = fields.timers()?;
    let resets = fields.resets(&timers)?;
    let mut invariants = Vec::new();
    for (field, reads_calls) in [("invariants", false), ("history_invariants", true)] {
        let names: Option<Vec<String>> = fields.take(field, "a list of names")?;
        invariants.extend(names.into_iter().flatten().map(|name| (name, reads_calls)));
    }
    let local: Option<Vec<String>> = fields.take("local_invariants", "a list of names")?;
    let local_invariants = local.unwrap_or_default();
    if let Some((name, _)) = invariants
        .iter()
        .find(|it| local_invariants.contains(&it.0))
    {
        return Err(fields.invalid(format_args!("two invariants have the name {name:?}")));
    }
    invariants.extend(local_invariants.iter().map(|name| (name.clone(), false)));
    let ops = match fields.0.remove("ops").unwrap_or_default() {
        Value::Null => known_ops,
        Value::Array(ops) => Some(sorted_set(ops.into_iter().map(Json::new).collect()).into()),
        _ => return Err(fields.invalid("`ops` must be a list")),
    };
    let is_ordered = fields.take("ordered", "true or false")? == Some(true);
    let commands = fields.commands(nodes)?;
    let mut answer = Answer {
        view_reads_clock: fields.take("view_reads_clock", "true or false")? == Some(true),
        has_ops: ops.is_some(),
        takes_id_seed: (fields.take::<u32>("id_seed", "the request's `id_seed`")?).is_some(),
        has_machine: fields.take("machine", "true or false")? == Some(true),
        has_connections: commands.is_some(),
        commands: commands.unwrap_or_default(),
        describes: fields.take("describes", "true or false")? == Some(true),
        restrictions: fields.texts("restrictions")?,
        deferred: fields.texts("deferred")?,
        handled: fields.texts("handled")?,
        status: Status {
            state: fields.take("state", "any value")?,
            key: fields.take("key", "any value")?,
            view: fields
                .0
                .remove("view")
                .map(|view| Json::new(view).into_view()),
            durable: fields.0.remove("durable").map(Json::new),
            timers,
            ops: ops.unwrap_or_default(),
            fresh_ids: fields.take("fresh_ids", "a whole number")?.unwrap_or(0),
            ..Status::default()
        },
        sends: fields.sends(nodes)?,
        replies: fields.take("replies", "a list of [id, body]")?,
        resets,
        invariants,
        local_invariants,
        ..Answer::default()
    };
    fields.finish()?;
    let outputs = answer.output_count();
    if outputs > MAX_OUTPUTS {
        let why = format_args!("one step may have {MAX_OUTPUTS} sends and replies, got {outputs}");
        return Err(fields.invalid(why));
    }
    if is_ordered || keeps_order {
        keep_order(&mut answer, fields.1);
    }
    Ok(answer)
}

/// Restores the order of keys that the answer's line has, in the values that return to a node or identify it.
fn keep_order(answer: &mut Answer, line: &[u8]) {
    let status = &answer.status;
    let has_state = status.state.is_some() || status.key.is_some() || status.durable.is_some();
    // Most steps of a walk have no such value, and need no second parse.
    if !has_state && answer.sends.is_empty() && answer.commands.is_empty() {
        return;
    }
    let Ok(fields) = serde_json::from_slice::<Ordered>(trim(line)) else {
        return;
    };
    for (name, value) in [
        ("state", &mut answer.status.state),
        ("key", &mut answer.status.key),
        ("durable", &mut answer.status.durable),
    ] {
        *value = value.as_ref().and(fields.field(name)).map(Json::ordered);
    }
    let sends = fields.field("sends").map_or(&[][..], Ordered::elements);
    let bodies = sends.iter().filter_map(|send| send.elements().last());
    for ((_, body), ordered) in answer.sends.iter_mut().zip(bodies) {
        *body = Json::ordered(ordered);
    }
    let listed = fields
        .field("connections")
        .map_or(&[][..], Ordered::elements);
    for (command, listed) in answer.commands.iter_mut().zip(listed) {
        if let (Command::Write { body, .. }, Some(ordered)) = (command, listed.field("body")) {
            *body = Json::ordered(ordered);
        }
    }
}

/// Parses the answer to an invariant. Returns the node's explanation if it does not hold.
pub(crate) fn parse_violation(line: &[u8]) -> Result<Option<String>, String> {
    let mut fields = Fields::parse(line)?;
    fields.require_supported()?;
    for name in ["error", "assertion"] {
        if let Some(text) = fields.take::<String>(name, "a string")? {
            return Ok(Some(format!("evaluating it failed: {text}")));
        }
    }
    let holds = fields.take("holds", "true or false")?;
    let why = fields.take("why", "a string")?;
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

/// A parser for a node's answer: the fields that are not yet read, and the line for error messages.
struct Fields<'a>(Map<String, Value>, &'a [u8]);

impl<'a> Fields<'a> {
    fn parse(line: &'a [u8]) -> Result<Self, String> {
        let line = trim(line);
        let mut fields = Fields(Map::new(), line);
        let value: Value = match serde_json::from_slice(line) {
            _ if !line.starts_with(b"{") => {
                return Err(format!(
                    "the node printed a line that is not an answer: {}\n  write debug output to standard error",
                    fields.excerpt()
                ));
            }
            Ok(value) => value,
            Err(error) => return Err(fields.invalid(unreadable(line, &error))),
        };
        if let Value::Object(object) = value {
            fields.0 = object;
        }
        fields.validated()
    }

    /// Parses the answer to a step. The fields lack `ops` if those are returned beside them.
    fn of_step(line: &'a [u8], known: &mut KnownOps) -> Result<(Self, Option<Ops>), String> {
        match Fields::with_known_ops(line, known) {
            Some((fields, ops)) => Ok((fields.validated()?, ops)),
            None => Ok((Fields::parse(line)?, None)),
        }
    }

    /// Returns the fields of a valid line apart from its `ops`, and those.
    fn with_known_ops(line: &'a [u8], known: &mut KnownOps) -> Option<(Self, Option<Ops>)> {
        let line = trim(line);
        let mut texts: BTreeMap<&str, &RawValue> = serde_json::from_slice(line).ok()?;
        let ops = match texts.remove("ops") {
            Some(list) => Some(known.parse(list)?),
            None => None,
        };
        let parse = |(name, text): (&str, &RawValue)| {
            // The brackets stand for the answer, which counts towards the limit on nesting.
            let [value]: [Value; 1] = serde_json::from_str(&format!("[{text}]")).ok()?;
            Some((name.to_owned(), value))
        };
        let fields = texts.into_iter().map(parse).collect::<Option<_>>()?;
        Some((Fields(fields, line), ops))
    }

    /// Fails if a number may be rounded, or the version is unknown.
    fn validated(mut self) -> Result<Self, String> {
        if self.0.values().any(has_rounded_integer) && Json::oversized_integer(self.1).is_some() {
            return Err(self.invalid("an integer does not fit into 64 bits; send it as a string"));
        }
        match self.take("protocol", "a number")? {
            None | Some(VERSION) => Ok(self),
            Some(version) => Err(self.invalid(format_args!(
                "it uses protocol version {version}, and this release speaks version {VERSION}"
            ))),
        }
    }

    /// Fails with the program's reason if it cannot be checked.
    fn require_supported(&mut self) -> Result<(), String> {
        let reason = self.take::<String>("unsupported", "a string")?;
        reason.map_or(Ok(()), |text| Err(visible_lines(text.trim_end())))
    }

    /// Removes a field. Null counts as absent.
    fn take<T: DeserializeOwned>(
        &mut self,
        name: &str,
        expected: &str,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.0.remove(name) else {
            return Ok(None);
        };
        serde_json::from_value(value)
            .map_err(|_| self.invalid(format_args!("`{name}` must be {expected}")))
    }

    /// Removes a list of strings, which is empty if it is absent.
    fn texts(&mut self, name: &str) -> Result<Vec<String>, String> {
        Ok(self.take(name, "a list of strings")?.unwrap_or_default())
    }

    /// Reads `timers`, a list of names or an object of durations, and the unnamed `timer`.
    fn timers(&mut self) -> Result<Vec<Timer>, String> {
        let mut timers = Vec::new();
        if self.0.get("timers").is_some_and(Value::is_object) {
            let expected = "an object from names to milliseconds, from 0 to ten years, or to null";
            let durations: Option<BTreeMap<String, Option<f64>>> = self.take("timers", expected)?;
            for (name, millis) in durations.unwrap_or_default() {
                let duration = millis.and_then(duration_from_millis);
                if duration.is_some() != millis.is_some() {
                    return Err(self.invalid(format_args!("`timers` must be {expected}")));
                }
                timers.push((Some(name), duration));
            }
        } else {
            let expected = "a list of names, or an object from names to milliseconds";
            let names: Option<Vec<String>> = self.take("timers", expected)?;
            timers.extend(names.into_iter().flatten().map(|name| (Some(name), None)));
        }
        if self.take("timer", "true or false")? == Some(true) {
            timers.push((None, None));
        }
        let timers = sorted_set(timers).into_iter();
        Ok(timers
            .map(|(name, duration)| Timer { name, duration })
            .collect())
    }

    /// Reads `reset`. An unknown name is an error, because a typo would leave the intended timer running.
    fn resets(&mut self, timers: &[Timer]) -> Result<Vec<Option<String>>, String> {
        let names: Option<Vec<String>> = self.take("reset", "a list of names")?;
        let reset = |name: String| {
            if timers
                .iter()
                .any(|timer| timer.name.as_ref() == Some(&name))
            {
                return Ok(Some(name));
            }
            let name = excerpt(&name);
            Err(self.invalid(format_args!(
                "`reset` names `{name}`, which is not in `timers`"
            )))
        };
        names.into_iter().flatten().map(reset).collect()
    }

    fn sends(&mut self, nodes: u8) -> Result<Vec<(u8, Json)>, String> {
        let sends: Option<Vec<(Json, Json)>> = self.take("sends", "a list of [recipient, body]")?;
        let send = |(to, body): (Json, Json)| Ok((self.recipient(&to, nodes)?, body));
        sends.into_iter().flatten().map(send).collect()
    }

    fn commands(&mut self, nodes: u8) -> Result<Option<Vec<Command>>, String> {
        let listed = self.0.remove("connections").unwrap_or_default();
        let commands: Option<Vec<Command>> = serde_json::from_value(listed).map_err(|error| {
            let error = excerpt(&error.to_string());
            self.invalid(format_args!(
                "`connections` must be a list of commands: {error}"
            ))
        })?;
        for command in commands.iter().flatten() {
            if let Command::Connect { to, .. } = command {
                self.recipient(&Json::new(*to), nodes)?;
            }
        }
        Ok(commands)
    }

    fn recipient(&self, to: &Json, nodes: u8) -> Result<u8, String> {
        match to.as_u64() {
            Some(to) if to < nodes.into() => Ok(to as u8),
            _ => Err(self.invalid(format_args!(
                "it sends to the unknown recipient {to}; the nodes are 0 to {}",
                nodes - 1
            ))),
        }
    }

    /// Fails on an unknown field, which is a typo or a sign of debug output. Null counts as absent.
    fn finish(&self) -> Result<(), String> {
        let unknown = self.0.iter().find(|(_, value)| !value.is_null());
        unknown.map_or(Ok(()), |(name, _)| {
            let name = excerpt(name);
            Err(self.invalid(format_args!(
                "it has the unknown field `{name}`. If this is debug output, write it to standard error"
            )))
        })
    }

    fn invalid(&self, why: impl Display) -> String {
        format!(
            "the node's answer is invalid: {why}\n  answer: {}",
            self.excerpt()
        )
    }

    fn excerpt(&self) -> String {
        excerpt(&String::from_utf8_lossy(self.1))
    }
}

/// Says why a line has no `Value`. The parser also refuses some valid JSON.
fn unreadable(line: &[u8], error: &serde_json::Error) -> String {
    // Skipping a value checks only its grammar.
    if let Err(error) = serde_json::from_slice::<IgnoredAny>(line) {
        return format!(
            "it is not JSON ({error}). If this is debug output, write it to standard error"
        );
    }
    let message = error.to_string();
    let why = if message.starts_with("recursion limit") {
        "its lists and objects are nested more than 127 levels deep; keep a tree or a linked list in a flat list or table"
    } else if message.starts_with("number out of range") {
        "a number does not fit into a 64-bit float; send it as a string"
    } else {
        "a string is not valid Unicode: it has a lone surrogate, or is not in UTF-8"
    };
    why.to_owned()
}

/// Returns whether a value has a number that the parser may have rounded from a larger integer.
fn has_rounded_integer(value: &Value) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(has_rounded_integer),
        Value::Object(fields) => fields.values().any(has_rounded_integer),
        _ => value.is_f64() && value.as_f64().is_some_and(|it| it.abs() >= 2_f64.powi(63)),
    }
}
