//! Lines of `tracing` and spans of OpenTelemetry as flat objects.

use serde::Deserialize;
use serde_json::{Map, Value};

use super::pattern::text;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Format {
    /// One object a line, as Go's slog writes it.
    #[default]
    #[serde(alias = "slog")]
    Json,
    Tracing,
    Otlp,
}

/// Puts the fields of an event beside those of its line, and those of its spans, the innermost first, where a name is free.
pub(super) fn flatten_tracing(line: &mut Map<String, Value>) {
    let spans = line
        .get("spans")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .chain(line.get("span"));
    let mut flat: Map<_, _> = spans
        .filter_map(Value::as_object)
        .flat_map(Map::clone)
        .collect();
    let fields = line.get("fields").and_then(Value::as_object).cloned();
    flat.append(line);
    flat.extend(fields.into_iter().flatten());
    *line = flat;
}

#[derive(Clone)]
pub(super) struct Span {
    /// Its own fields, its attributes and those of its resource.
    pub(super) fields: Value,
    pub(super) service: String,
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) id: String,
    /// The ids of its parent and its links.
    pub(super) causes: Vec<String>,
}

/// The spans of OTLP JSON, which is one export or several, and whether it ends within one.
pub(super) fn spans(exports: &str) -> Result<(Vec<Span>, bool), String> {
    let mut spans = Vec::new();
    for export in serde_json::Deserializer::from_str(exports).into_iter::<Value>() {
        let export = match export {
            Err(error) if error.is_eof() => return Ok((spans, true)),
            export => export.map_err(|error| format!("not JSON: {error}"))?,
        };
        // A collector may write all signals to one file.
        if ["resourceSpans", "resourceLogs", "resourceMetrics"]
            .iter()
            .all(|signal| export.get(signal).is_none())
        {
            return Err("it has no `resourceSpans`, expected OTLP JSON".to_owned());
        }
        for resource in list(&export["resourceSpans"]) {
            let shared = attributes(&resource["resource"]["attributes"]);
            for span in list(&resource["scopeSpans"])
                .iter()
                .flat_map(|scope| list(&scope["spans"]))
            {
                let incomplete = || {
                    format!(
                        "span {} lacks `spanId` or `startTimeUnixNano`",
                        spans.len() + 1
                    )
                };
                spans.push(Span::read(span, shared.clone()).ok_or_else(incomplete)?);
            }
        }
    }
    Ok((spans, false))
}

impl Span {
    fn read(span: &Value, mut fields: Map<String, Value>) -> Option<Self> {
        let id = |of: &Value, field| {
            let id = of.get(field)?.as_str().filter(|id| !id.is_empty())?;
            Some(format!("span {id} of {}", text(&of["traceId"])).to_lowercase())
        };
        let service = ["service.name", "service.instance.id"]
            .map(|name| fields.get(name).map(text).unwrap_or_default())
            .join("/");
        fields.extend(attributes(&span["attributes"]));
        fields.extend(span.as_object()?.clone());
        fields.insert(
            "attributes".to_owned(),
            attributes(&span["attributes"]).into(),
        );
        let links = list(&span["links"])
            .iter()
            .filter_map(|link| id(link, "spanId"));
        Some(Span {
            fields: fields.into(),
            service,
            start: text(&span["startTimeUnixNano"]).parse().ok()?,
            end: text(&span["endTimeUnixNano"]).parse().unwrap_or(u64::MAX),
            id: id(span, "spanId")?,
            causes: links.chain(id(span, "parentSpanId")).collect(),
        })
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn attributes(pairs: &Value) -> Map<String, Value> {
    list(pairs)
        .iter()
        .map(|pair| (text(&pair["key"]).into_owned(), plain(&pair["value"])))
        .collect()
}

/// An `AnyValue` without the name of its type.
fn plain(any: &Value) -> Value {
    let Some((name, value)) = any.as_object().and_then(|any| any.iter().next()) else {
        return Value::Null;
    };
    match name.as_str() {
        "arrayValue" => list(&value["values"]).iter().map(plain).collect(),
        "kvlistValue" => attributes(&value["values"]).into(),
        "intValue" => text(value)
            .parse::<i64>()
            .map_or_else(|_| value.clone(), Value::from),
        _ => value.clone(),
    }
}
