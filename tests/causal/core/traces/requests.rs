//! Tests the payload and the effect of each local operation, and the order of its checks (spec 7.2, 7.3).
//!
//! `tests/common/notation.rs` explains the notation of steps. Text payloads (spec 3.3) have names, values and contents in
//! base64: `TQ==` is M, `RQ==` is E, `eA==` is x, and `eQ==` is y.

use concord_causal::framed::{Delete, Msg, frame};
use serde_json::json;

use super::nodes::{create, framed_messages};
use super::{conforms, connection, hex};

/// Returns the step in which a submits `request` as its message `seq`.
fn submit(request: &str, seq: u64, wire: &[u8]) -> String {
    let result = json!({"seq": seq, "clock": {"a": seq, "b": 0, "c": 0}, "wire": hex(wire)});
    format!("a {request} -> {result}\n")
}

/// Like [`submit`] in the text profile, where the message must carry `payload`.
fn submit_text(request: &str, seq: u64, payload: &str) -> String {
    submit(
        request,
        seq,
        format!("a|a:{seq};b:0;c:0|{payload}").as_bytes(),
    )
}

/// Returns five steps that give node a the empty mailbox E, and the mailbox M with the mails x (twice) and y.
fn text_mailboxes() -> String {
    let requests = [
        ("create user=u mailbox=M tag=m", "create|u|TQ==|TQ==;m"),
        ("create user=u mailbox=E tag=e", "create|u|RQ==|RQ==;e"),
        (
            r#"append user=u mailbox=M value=x tag=t2 contents="32""#,
            "append|u|TQ==|eA==;t2;Mg==",
        ),
        (
            r#"append user=u mailbox=M value=y tag=t3 contents="33""#,
            "append|u|TQ==|eQ==;t3;Mw==",
        ),
        (
            r#"append user=u mailbox=M value=x tag=t1 contents="31""#,
            "append|u|TQ==|eA==;t1;MQ==",
        ),
    ];
    let steps = (1..).zip(requests);
    steps
        .map(|(seq, (request, payload))| submit_text(request, seq, payload))
        .collect()
}

#[test]
fn text_requests_have_the_specified_payloads_and_effects() {
    for (request, payload, effect) in [
        (
            "delete user=u mailbox=M",
            "delete|u|TQ==|TQ==;m",
            r#"a orset user=u -> {"structure":[{"value":"E","tag":"e","dots":[["a",2]]}],"mails":{}}"#,
        ),
        (
            "expunge user=u mailbox=M value=x",
            "expunge|u|TQ==|eA==;t1;eA==;t2",
            r#"a values user=u mailbox=M -> ["y"]"#,
        ),
        (
            "store user=u mailbox=M value=y new_value=v tag=t contents=",
            "store|u|TQ==|eQ==;t3|dg==;t;",
            r#"a values user=u mailbox=M -> ["v","x"]"#,
        ),
        (
            r#"rename user=u mailbox=M new_mailbox=N tag=n mail_tags=["p","q","r"]"#,
            "rename|u|TQ==|TQ==;m|Tg==;n|eA==;p;MQ==;eA==;q;Mg==;eQ==;r;Mw==",
            r#"a values user=u -> ["E","N"]
               a values user=u mailbox=N -> ["x","y"]"#,
        ),
        (
            r#"copy user=u from=M to=E values=["y","x"] tags=["p","q"]"#,
            "copy|u|RQ==|eQ==;p;Mw==;eA==;q;MQ==",
            r#"a values user=u mailbox=E -> ["x","y"]"#,
        ),
    ] {
        conforms(
            "text",
            &(text_mailboxes() + &submit_text(request, 6, payload) + effect),
        );
    }
}

#[test]
fn text_request_errors_follow_the_check_order() {
    let refused = r#"
        a create user=u| mailbox=M tag=t ! unrepresentable_field
        a create user=u mailbox=M tag=t; ! unrepresentable_field
        a create user=u mailbox=M tag=t ! mailbox_exists
        a delete user=u; mailbox=N ! unrepresentable_field
        a delete user=u mailbox=N ! element_not_found
        a append user=u mailbox=N value=x tag=| contents= ! unrepresentable_field
        a append user=w mailbox=M value=x tag=t contents= ! mailbox_not_found
        a expunge user=u mailbox=N value=z ! mailbox_not_found
        a expunge user=u mailbox=E value=x ! element_not_found
        a store user=u mailbox=N value=z new_value=v tag=t contents= ! mailbox_not_found
        a store user=u mailbox=M value=z new_value=v tag=t contents= ! element_not_found
        a rename user=u mailbox=N new_mailbox=M tag=t mail_tags=["p","\r"] ! unrepresentable_field
        a rename user=u mailbox=N new_mailbox=M tag=t mail_tags=[] ! mailbox_not_found
        a rename user=u mailbox=E new_mailbox=M tag=t mail_tags=[] ! mailbox_exists
        a rename user=u mailbox=E new_mailbox=N tag=t mail_tags=["p"] ! empty_elements
        a rename user=u mailbox=M new_mailbox=N tag=t mail_tags=["p","q"] ! tag_count_mismatch
        a copy user=u from=N to=M values=["x"] tags=[";"] ! unrepresentable_field
        a copy user=u from=N to=M values=[] tags=["p"] ! mailbox_not_found
        a copy user=u from=M to=N values=[] tags=["p"] ! mailbox_not_found
        a copy user=u from=M to=E values=[] tags=["p"] ! empty_elements
        a copy user=u from=M to=E values=["z"] tags=[] ! tag_count_mismatch
        a copy user=u from=M to=E values=["x","z"] tags=["p","q"] ! element_not_found
        a clock -> {"a":5,"b":0,"c":0}"#;
    conforms("text", &(text_mailboxes() + refused));
}

#[test]
fn framed_requests_check_their_mailbox_and_tag_and_delete_lists_both() {
    let refused = r#"
        a create user=u mailbox=M tag=x ! mailbox_exists
        a delete user=u mailbox=N ! element_not_found
        a append user=u mailbox=N tag=x content= ! mailbox_not_found
        a expunge user=u mailbox=N rmv_tag=s add_tag=x ! mailbox_not_found
        a expunge user=u mailbox=M rmv_tag=y add_tag=x ! element_not_found
        a store user=u mailbox=N rmv_tag=s add_tag=x content= ! mailbox_not_found
        a store user=u mailbox=M rmv_tag=y add_tag=x content= ! element_not_found
        "#;
    let delete = Msg {
        operation: "delete".into(),
        create: None,
        delete: Some(Delete {
            user: "u".into(),
            mailbox: "M".into(),
            rmv_tags: vec!["s".into(), "t".into()],
            rmv_mails: vec!["s".into()],
        }),
        ..create(&[("a", 3), ("b", 0), ("c", 0)], "")
    };
    let deleted = submit("delete user=u mailbox=M", 3, &frame(&delete.encode()));
    conforms(
        "framed",
        &(framed_messages() + refused + &deleted + "a values user=u -> []"),
    );
}

/// Node b has seen only the first three messages of a, and its delete spares the later mails.
#[test]
fn remove_spares_concurrent_adds_and_the_greatest_dot_has_the_contents() {
    let delete = connection("b|a:3;b:1|delete|u|TQ==|TQ==;m");
    let append = connection("b|a:3;b:2|append|u|TQ==|eQ==;t3;NA==");
    let steps = format!(
        r#"
        a receive wire="{delete}" -> {{"log":1,"stored":1}}
        a receive wire="{append}" -> {{"log":2,"stored":1}}
        a apply_ready -> {{"applied":[["b",1,"ok"],["b",2,"ok"]],"purged":0,"log":0,"clock":{{"a":5,"b":2,"c":0}}}}
        a orset user=u -> {{"structure":[{{"value":"E","tag":"e","dots":[["a",2]]}}],"mails":{{"M":[{{"value":"x","tag":"t1","dots":[["a",5]],"contents":"31"}},{{"value":"y","tag":"t3","dots":[["a",4],["b",2]],"contents":"33"}}]}}}}
        "#
    );
    conforms("text", &(text_mailboxes() + &steps));
}
