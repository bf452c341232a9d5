//! Tests of the OTLP JSON reader.

use serde_json::{Value, json};

use super::super::Span;
use super::{Outcome, outcome};

fn attributes(pairs: Value) -> Value {
    let pair = |(key, value): (&String, &Value)| match value {
        Value::Number(number) => json!({ "key": key, "value": { "intValue": number.to_string() } }),
        text => json!({ "key": key, "value": { "stringValue": text } }),
    };
    pairs.as_object().unwrap().iter().map(pair).collect()
}

fn spans(spans: Value) -> Outcome {
    let export = json!({ "resourceSpans": [{ "scopeSpans": [{ "spans": spans }] }] });
    outcome("auto", export.to_string())
}

fn timings(log: &Outcome) -> Vec<&Span> {
    assert_eq!(log.error, None);
    let records = log.records.iter();
    records
        .map(|record| record.span.as_deref().unwrap())
        .collect()
}

#[test]
fn clashing_attribute_names_remain_accessible() {
    let resource =
        json!({ "service.name": "s", "host.name": "h", "process.pid": 7, "x": 1, "y": 1, "z": 1 });
    let export = json!({ "resourceSpans": [
        {
            "resource": { "attributes": attributes(resource) },
            "scopeSpans": [{
                "scope": { "name": "lib", "attributes": attributes(json!({ "y": 2, "z": 2 })) },
                "spans": [{ "name": "op", "attributes": attributes(json!({ "z": 3, "name": "n", "scope": "all" })) }],
            }],
        },
        { "scopeSpans": [{ "spans": [{}] }] },
    ] });
    let log = outcome("auto", format!("{export:#}"));
    let fields = log.fields();
    let paths = [
        "x",
        "y",
        "z",
        "name",
        "attributes/name",
        "resource/z",
        "scope",
        "#scope/attributes/z",
    ];
    let values = paths.map(|path| fields.pointer(&format!("/0/{path}")));
    assert_eq!(json!(values), json!([1, 2, 3, "op", "n", 1, "all", 2]));
    assert_eq!(
        fields[1],
        json!({ "attributes": {}, "resource": {}, "scope": {} })
    );
    let instances = timings(&log).into_iter().map(|span| &span.instance);
    assert!(instances.eq(["s/h/7", ""]));
}

#[test]
fn empty_and_zero_span_ids_are_treated_as_absent() {
    let links = json!([{ "traceId": "c", "spanId": "3" }, { "traceId": "", "spanId": "" }]);
    let log = spans(json!([
        { "traceId": "AB", "spanId": "0F", "parentSpanId": "0e", "links": links },
        { "traceId": "ab", "spanId": "0f", "parentSpanId": "0000" },
        { "traceId": "", "spanId": "", "parentSpanId": "" },
        { "traceId": "q6==", "spanId": "Zm8=", "parentSpanId": "AAA=" },
    ]));
    let ids = timings(&log)
        .into_iter()
        .map(|span| json!([span.id, span.causes]));
    let expected = json!([
        ["span 0f of ab", ["span 3 of c", "span 0e of ab"]],
        ["span 0f of ab", []],
        [null, []],
        ["span Zm8= of q6==", []],
    ]);
    assert_eq!(Value::from_iter(ids), expected);
}

#[test]
fn unknown_times_are_unbounded_unless_only_the_end_is_missing() {
    let span =
        |start: Value, end: Value| json!({ "startTimeUnixNano": start, "endTimeUnixNano": end });
    let log = spans(json!([
        span("5".into(), 5.into()),
        {},
        span(5.into(), "0".into()),
        span(9.into(), 5.into())
    ]));
    let intervals = timings(&log).into_iter().map(|span| (span.start, span.end));
    assert!(intervals.eq([(5, 5), (0, u64::MAX), (5, 5), (5, 9)]));
    spans(json!([{}, span("noon".into(), 1.into())])).assert_error("span 2: `startTimeUnixNano`");
}

#[test]
fn span_events_are_ordered_after_their_span() {
    let event =
        json!({ "name": "e", "timeUnixNano": "6", "attributes": attributes(json!({ "n": 1 })) });
    let log = spans(json!([
        { "traceId": "a", "spanId": "b", "name": "op", "startTimeUnixNano": 5, "endTimeUnixNano": 9, "events": [event, {}] },
        {},
    ]));
    assert_eq!(
        log.places(),
        ["span 1", "span event 1", "span event 2", "span 2"]
    );
    let event = &log.fields()[1];
    assert!(event["name"] == "e" && event["n"] == 1 && event["span"]["name"] == "op");
    let timings = timings(&log);
    assert!(timings[1].id.is_none() && timings[1].causes == ["span b of a"]);
    assert_eq!(
        (timings[1].end, timings[2].start, timings[2].end),
        (6, 5, 9)
    );
}

#[test]
fn log_records_include_body_resource_and_scope() {
    let body = json!({ "kvlistValue": { "values": [
        { "key": "list", "value": { "arrayValue": { "values": [{ "intValue": 1 }, { "boolValue": true }, {}] } } },
    ] } });
    let records = json!([
        { "body": body, "timeUnixNano": "3", "observedTimeUnixNano": "4", "traceId": "a", "spanId": "b" },
        { "timeUnixNano": "0", "observedTimeUnixNano": "4" },
    ]);
    let resource = json!({ "attributes": attributes(json!({ "service.name": "s" })) });
    let export = format!(
        r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":{records},"scope":{{"name":"lib"}}}}],"resource":{resource}}}]}}"#
    );
    let log = outcome("auto", export);
    assert_eq!(log.places(), ["log record 1", "log record 2"]);
    let first = &log.fields()[0];
    assert_eq!(first["body"], json!({ "list": [1, true, null] }));
    assert!(first["service.name"] == "s" && first["scope"]["name"] == "lib");
    let timings = timings(&log).into_iter();
    assert!(
        timings
            .map(|span| (span.start, span.causes.len()))
            .eq([(3, 1), (4, 0)])
    );
}

#[test]
fn discarded_otlp_data_is_reported() {
    let exports = r#"
{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"m"}]}]}]}
{"resourceSpans":[{"resource":{"droppedAttributesCount":1},"other":[1],"instrumentationLibrarySpans":[{"spans":[
  {"droppedEventsCount":2,"droppedLinksCount":0,"events":[{"droppedAttributesCount":"3"}]}]}]}]}"#;
    let log = outcome("auto", exports);
    assert_eq!(log.places(), ["span 1", "span event 1"]);
    let expected = [
        "metric 1: metrics are not read",
        "line 3: the exporter discarded data: `droppedAttributesCount` is 1",
        "line 3: the unknown OTLP list `other` is not read",
        "span 1: the exporter discarded data: `droppedEventsCount` is 2",
        "span event 1: the exporter discarded data: `droppedAttributesCount` is 3",
    ];
    assert_eq!(log.dropped, expected);
    let twice = json!([{ "attributes": [{ "key": "k" }, { "key": "k" }] }]);
    let error = spans(twice).records[0].take("k").unwrap_err();
    assert_eq!(error, "the field `k` is duplicated");
}
