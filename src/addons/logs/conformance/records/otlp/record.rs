//! Converts OTLP spans, span events and log records to flat records.

use std::collections::VecDeque;

use concord_trace::kind;
use serde_json::{Map, Value};

use super::super::super::pattern::text;
use super::super::super::{number, spelling, time, value};
use super::super::{Output, Position, Span, Stop};

pub(super) const SPAN: &str = "span";
pub(super) const LOG_RECORD: &str = "log record";

/// The resource attributes that identify a service instance or host, within which timestamps are comparable.
const INSTANCE: [&str; 8] = [
    "service.namespace",
    "service.name",
    "service.instance.id",
    "host.name",
    "host.id",
    "k8s.pod.uid",
    "container.id",
    "process.pid",
];

type Fields = Map<String, Value>;

/// The numbers of spans, log records, metrics and span events that were read.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) spans: u64,
    pub(super) log_records: u64,
    pub(super) metrics: u64,
    span_events: u64,
}

/// The resource and the scope of the current records.
#[derive(Default)]
pub(super) struct Context {
    instance: String,
    /// The attributes of the resource.
    resource: Fields,
    /// The name, version and attributes of the scope.
    scope: Fields,
    events: Events,
}

/// The events of one span. They are converted one at a time, because each copies its context.
#[derive(Default)]
struct Events {
    pending: VecDeque<Value>,
    span: Fields,
    id: Option<String>,
    interval: (u64, u64),
}

impl Context {
    pub(super) fn set_resource(&mut self, resource: Value) -> Result<(), String> {
        self.resource = attributes(&resource, "attributes")?;
        let mut names = Vec::new();
        for name in INSTANCE {
            if let Some(field) = self.resource.get(name) {
                value::check(name, field)?;
                names.push(text(field));
            }
        }
        self.instance = names.join("/");
        Ok(())
    }

    pub(super) fn set_scope(&mut self, scope: Value) -> Result<(), String> {
        self.scope = match scope {
            Value::Null => Map::new(),
            scope => decoded(scope)?,
        };
        Ok(())
    }

    /// Merges a record's fields with its attributes and those of its scope and resource, in that order of precedence.
    fn flatten(&self, own: Fields) -> Fields {
        let mut fields = self.resource.clone();
        for holder in [&self.scope, &own] {
            let attributes = holder.get("attributes").and_then(Value::as_object);
            let attributes = attributes.into_iter().flatten();
            fields.extend(attributes.map(|(name, field)| (name.clone(), field.clone())));
        }
        fields.extend(own);
        add_context(&mut fields, "resource", self.resource.clone());
        add_context(&mut fields, "scope", self.scope.clone());
        fields
    }

    /// Outputs a span, and keeps its events for [`Context::span_event`].
    pub(super) fn span(
        &mut self,
        span: Value,
        counts: &mut Counts,
        output: &mut Output,
    ) -> Result<(), String> {
        counts.spans += 1;
        let position = (counts.spans, SPAN);
        let links = list(field(&span, "links")?)?;
        for holder in [&span].into_iter().chain(links) {
            report_losses(holder, position, output);
        }
        let id = span_id(&span, "spanId")?;
        let mut causes = Vec::new();
        for link in links {
            causes.extend(span_id(link, "spanId")?);
        }
        causes.extend(span_id(&span, "parentSpanId")?);
        causes.retain(|cause| Some(cause) != id.as_ref());
        let start = time(&span, "startTimeUnixNano")?;
        let end = time(&span, "endTimeUnixNano")?.or(start);
        let (start, end) = (start.unwrap_or(0), end.unwrap_or(u64::MAX));
        // The wall clock may have been set back while the span was open.
        let interval = (start.min(end), start.max(end));
        let events = list(field(&span, "events")?)?.to_vec();
        let own = decoded(span)?;
        if !events.is_empty() {
            let names = ["traceId", "spanId", "name", "attributes"].into_iter();
            let span = names.filter_map(|name| Some((name.into(), own.get(name)?.clone())));
            self.events = Events {
                pending: events.into(),
                span: span.collect(),
                id: id.clone(),
                interval,
            };
        }
        let timing = self.timing(id, causes, interval);
        output.timed_record(position, self.flatten(own), Some(timing));
        Ok(())
    }

    /// Outputs the next event of the last span. Returns `false` if none is left.
    pub(super) fn span_event(
        &mut self,
        counts: &mut Counts,
        output: &mut Output,
    ) -> Result<bool, Stop> {
        let Some(event) = self.events.pending.pop_front() else {
            return Ok(false);
        };
        counts.span_events += 1;
        let position = (counts.span_events, "span event");
        let stop = |why| Stop::at(position, why);
        report_losses(&event, position, output);
        let time = time(&event, "timeUnixNano").map_err(stop)?;
        let interval = time.map_or(self.events.interval, |time| (time, time));
        let timing = self.timing(None, Vec::from_iter(self.events.id.clone()), interval);
        let mut fields = self.flatten(decoded(event).map_err(stop)?);
        add_context(&mut fields, "span", self.events.span.clone());
        output.timed_record(position, fields, Some(timing));
        Ok(true)
    }

    pub(super) fn log_record(
        &self,
        record: Value,
        counts: &mut Counts,
        output: &mut Output,
    ) -> Result<(), String> {
        counts.log_records += 1;
        let position = (counts.log_records, LOG_RECORD);
        report_losses(&record, position, output);
        let time = match time(&record, "timeUnixNano")? {
            None => time(&record, "observedTimeUnixNano")?,
            time => time,
        };
        let interval = time.map_or((0, u64::MAX), |time| (time, time));
        let timing = self.timing(None, Vec::from_iter(span_id(&record, "spanId")?), interval);
        let mut own = decoded(record)?;
        if let Some(body) = own.get_mut("body") {
            *body = any_value(body);
        }
        output.timed_record(position, self.flatten(own), Some(timing));
        Ok(())
    }

    fn timing(&self, id: Option<String>, causes: Vec<String>, (start, end): (u64, u64)) -> Span {
        Span {
            instance: self.instance.clone(),
            id,
            causes,
            start,
            end,
        }
    }
}

/// Adds an object under `name`, or under `#name` if an attribute has that name.
fn add_context(fields: &mut Fields, name: &str, context: Fields) {
    let name = match fields.contains_key(name) {
        true => format!("#{name}"),
        false => name.to_owned(),
    };
    fields.entry(name).or_insert(context.into());
}

/// Reports the attributes, events and links that the exporter discarded.
pub(super) fn report_losses(holder: &Value, position: Position, output: &mut Output) {
    for name in [
        "droppedAttributesCount",
        "droppedEventsCount",
        "droppedLinksCount",
    ] {
        if let Some(count @ 1..) = holder.get(name).and_then(unsigned) {
            output.dropped(
                position,
                name,
                format!("the exporter discarded data: `{name}` is {count}"),
            );
        }
    }
}

/// Returns the fields of an OTLP message, with its list of attributes converted to an object.
fn decoded(message: Value) -> Result<Fields, String> {
    let attributes = attributes(&message, "attributes")?;
    let Value::Object(mut fields) = message else {
        return Err(format!("{}, expected an OTLP object", kind(&message)));
    };
    fields.insert("attributes".to_owned(), attributes.into());
    Ok(fields)
}

/// Returns a field that structures or orders the records, or `None` if it is missing or null.
fn field<'a>(holder: &'a Value, name: &str) -> Result<Option<&'a Value>, String> {
    let Some(field) = holder.get(name) else {
        let mut others = holder.as_object().into_iter().flat_map(Map::keys);
        let other = others.find(|other| spelling::is_misspelled(other, name));
        return other.map_or(Ok(None), |other| Err(spelling::error(other, name)));
    };
    if value::is_placeholder(field) {
        value::check(name, field)?;
    }
    Ok(Some(field).filter(|field| !field.is_null()))
}

/// Returns the span id in the field `name`, combined with its trace id. Returns `None` for an empty or all-zero id.
fn span_id(holder: &Value, name: &str) -> Result<Option<String>, String> {
    // OTLP has case-insensitive hex. Generic protobuf encoders write Base64, whose zero is `A`.
    let normalized = |name| match field(holder, name)? {
        None => Ok(None),
        Some(Value::String(id)) if id.bytes().all(|byte| byte.is_ascii_hexdigit()) => Ok(id
            .contains(|digit| digit != '0')
            .then(|| id.to_ascii_lowercase())),
        Some(Value::String(id)) => Ok(id
            .contains(|digit| !"A=".contains(digit))
            .then(|| id.clone())),
        Some(other) => Err(format!("`{name}` is {}, expected a string", kind(other))),
    };
    let Some(span) = normalized(name)? else {
        return Ok(None);
    };
    let trace = normalized("traceId")?;
    Ok(Some(format!(
        "span {span} of {}",
        trace.as_deref().unwrap_or("no trace")
    )))
}

/// Parses an unsigned integer, which Protobuf's JSON allows as a number or a string, or a date as nanoseconds.
fn unsigned(number: &Value) -> Option<u64> {
    time::parse(number)?.whole.try_into().ok()
}

/// Returns a time in nanoseconds, or `None` if it is unknown: missing or zero.
fn time(holder: &Value, name: &str) -> Result<Option<u64>, String> {
    let Some(time) = field(holder, name)? else {
        return Ok(None);
    };
    let time = unsigned(time)
        .ok_or_else(|| format!("`{name}` is not a number of nanoseconds or a date"))?;
    Ok(Some(time).filter(|time| *time > 0))
}

fn list(list: Option<&Value>) -> Result<&[Value], String> {
    match list {
        None | Some(Value::Null) => Ok(&[]),
        Some(Value::Array(elements)) => Ok(elements),
        Some(other) => Err(format!("{}, expected an OTLP list", kind(other))),
    }
}

/// Converts the list of keys and values in the field `name` to an object.
fn attributes(holder: &Value, name: &str) -> Result<Fields, String> {
    let mut fields = Map::new();
    for pair in list(field(holder, name)?)? {
        // Protobuf's JSON omits an empty key.
        let key = pair["key"].as_str().unwrap_or_default().to_owned();
        value::insert(&mut fields, key, any_value(&pair["value"]));
    }
    Ok(fields)
}

/// Converts an OTLP `AnyValue` to plain JSON, without its type tag.
fn any_value(any: &Value) -> Value {
    let Some(fields) = any.as_object().filter(|_| value::tag(any).is_none()) else {
        return any.clone();
    };
    let Some((name, content)) = fields.iter().find(|(_, content)| !content.is_null()) else {
        return Value::Null;
    };
    let converted = match name.as_str() {
        _ if value::is_placeholder(content) => Ok(content.clone()),
        "arrayValue" => (field(content, "values").and_then(list))
            .map(|elements| elements.iter().map(any_value).collect()),
        "kvlistValue" => attributes(content, "values").map(Value::from),
        "intValue" => {
            Ok((content.as_str().and_then(number::integer)).unwrap_or_else(|| content.clone()))
        }
        _ => Ok(content.clone()),
    };
    converted.unwrap_or_else(|why| value::unreadable(format!("is malformed: {why}")))
}
