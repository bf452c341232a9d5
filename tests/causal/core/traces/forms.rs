//! Tests the limits of a trace's header and arguments (spec 11.1). The sample's tests cover missing and mistyped fields.
//!
//! `tests/common/notation.rs` explains the notation of steps. A verdict such as `unusable 2 op` gives the line, where the
//! header is line 1, and the field.

use common::notation;
use serde_json::json;

use super::{trace, verdict};

#[test]
fn invalid_group_or_initial_clock_is_reported() {
    let beyond_framed = 1_u64 << 32;
    for (nodes, clocks, field) in [
        (json!(["a"]), json!({}), "nodes"),
        (json!(["a", "b", "a"]), json!({}), "nodes"),
        (json!(["a", ""]), json!({}), "nodes"),
        (json!(["a", "b:c"]), json!({}), "nodes"),
        (json!(["a", "b"]), json!({"c": {}}), "clocks"),
        (json!(["a", "b"]), json!({"a": {"c": 0}}), "clocks"),
        (json!(["a", "b"]), json!({"a": {"a": -1}}), "clocks"),
        (
            json!(["a", "b"]),
            json!({"a": {"a": beyond_framed}}),
            "clocks",
        ),
    ] {
        let config = json!({"profile": "framed", "nodes": nodes, "clocks": clocks});
        let header = notation::trace("causal", &config, "");
        assert_eq!(
            verdict(&header),
            format!("unusable 1 config.{field}"),
            "{config}"
        );
    }
}

#[test]
fn invalid_operation_or_argument_is_reported_with_its_path() {
    for (step, field) in [
        ("a copy user=u from=M to=N values=[] tags=[]", "op"),
        ("a receive wire=6D", "args.wire"),
        ("a receive wire=6d3", "args.wire"),
        ("a ack peer=b seq=-1", "args.seq"),
        ("a ack peer=b seq=1.5", "args.seq"),
        ("a apply_ready limit=0", "args.limit"),
        (r#"merge a={"a":-1} b={}"#, "args.a"),
        (r#"merge a={} b={"a":4294967296}"#, "args.b"),
        ("format_areas areas=[[0,1,2]]", "args.areas"),
        (
            r#"format_delete user=u mailbox=M rmv_mailbox=[{"tag":"t"}]"#,
            "args.rmv_mailbox[0].value",
        ),
        (
            r#"a send operation=x create={"user":"u","mailbox":"M"}"#,
            "args.create.add_tag",
        ),
        ("a crash point=send", "args.point"),
        ("a crash point=apply_after_state nth=0", "args.nth"),
        (
            r#"a crash point=send_after_log during={"op":"apply_ready","args":{"node":"a"}}"#,
            "args.during.op",
        ),
        (
            r#"a crash point=apply_after_state during={"op":"apply_ready","args":{"node":"b"}}"#,
            "args.during.args.node",
        ),
    ] {
        // The first step diverges, but a malformed line takes precedence.
        let trace = trace("framed", &format!("converged -> 1\n{step} -> null"));
        assert_eq!(verdict(&trace), format!("unusable 3 {field}"), "{step}");
    }
}
