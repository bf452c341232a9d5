//! Checks that each model, with its mapping, accepts a short trace and rejects a slightly changed one.

use concord::Check;
use concord::conformance::{Conformance, Log, Mapping, Specification};

use super::{Anything, ewd998, river, two_phase};

fn verdict(model: &Specification, mapping: Option<&str>, trace: &str) -> Conformance {
    let mapping =
        mapping.map(|name| Mapping::open(format!("published/{name}.toml")).expect("it is valid"));
    let log = Log::default()
        .text("trace", trace)
        .mapped(mapping.unwrap_or_default());
    model.validate(&log).expect("it can be read").verdict
}

#[test]
fn altered_published_trace_is_refused() {
    let ring = r#"{"event":">","node":4,"pkt":{"rcv":3,"msg":{"type":"tok","q":1,"color":"white"},"vc":{"0":1,"4":3}}}
        {"event":"d","node":4,"pkt":{"vc":{"4":2}}}
        {"event":">","node":4,"pkt":{"rcv":2,"msg":{"type":"pl"},"vc":{"4":1}}}
        {"event":">","node":0,"pkt":{"rcv":4,"msg":{"type":"tok","q":0,"color":"white"},"vc":{"0":1}}}"#;
    let commit = r#"{"event":"RMPrepare","event_args":["rm-2"]}
        {"tmPrepared":[{"op":"AddElement","path":[],"args":["rm-2"]}]}
        {"event":"TMAbort"}"#;
    let crossing = r##"{"#meta":{},"vars":["bank_of_boat"],"states":[{"bank_of_boat":"E"},{"bank_of_boat":"W"}]}"##;
    for (model, mapping, trace, (right, wrong)) in [
        (
            Check::new(ewd998::Ring).specification(),
            Some("ewd998"),
            ring,
            ("\"q\":1", "\"q\":0"),
        ),
        (
            two_phase::check().specification(),
            Some("two_phase"),
            commit,
            ("[\"rm-2\"]}]", "[\"rm-1\"]}]"),
        ),
        (
            Check::new(river::River).specification(),
            None,
            crossing,
            ("W", "E"),
        ),
    ] {
        assert_eq!(
            verdict(&model, mapping, trace),
            Conformance::Conforms,
            "{trace}"
        );
        assert_eq!(
            verdict(&model, mapping, &trace.replace(right, wrong)),
            Conformance::Refused,
            "{trace}"
        );
    }
}

#[test]
fn each_shiviz_layout_is_read() {
    for (mapping, trace) in [
        (
            "shiviz_clock_first",
            "b {\"a\":1, \"b\":1}\ngot\na {\"a\":1}\nsent\n",
        ),
        (
            "shiviz_event_first",
            "got\nb {\"a\":1, \"b\":1}\nsent\na {\"a\":1}\n",
        ),
        (
            "shiviz_akka",
            "[INFO] [akka://Test/user/a] {\"a\" : 1} sent\n",
        ),
    ] {
        assert_eq!(
            verdict(&Check::new(Anything).specification(), Some(mapping), trace),
            Conformance::Conforms
        );
    }
}
