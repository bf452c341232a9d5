use std::collections::BTreeMap;

use fuzzer::Fuzzer;
use serde_json::json;

use super::{MAX_DEPTH, data, read};
use crate::readable::{changes, lines};

#[derive(Debug)]
#[expect(dead_code, reason = "only its text is of interest")]
struct Node {
    name: &'static str,
    last: Option<char>,
    log: Vec<Result<(u8, f32), ()>>,
    peers: BTreeMap<(u8, char), i64>,
}

#[test]
fn fuzz_debug_text() {
    let node = Node {
        name: "é, \"{\u{1}",
        last: Some('\''),
        log: vec![Ok((1, 0.5)), Err(())],
        peers: [((1, '['), -7)].into(),
    };
    let [flat, alternate] = [format!("{node:?}"), format!("{node:#?}")];
    let original = read(&flat);
    assert_eq!(read(&alternate), original);
    Fuzzer::new([flat, alternate]).rounds(500).run_text(|text| {
        let value = read(text);
        let _ = lines(&value);
        assert_eq!(changes(&original, &value).is_empty(), original == value);
        data(text).is_object()
    });
}

#[test]
fn fuzz_quoted_strings() {
    let samples = ["a, b: \"c\\\" ({['\n\u{1}é"];
    Fuzzer::new(samples).rounds(500).run_text(|text| {
        let first = text.chars().next();
        let found = data(&format!("{:?}", (first, text, 1)));
        assert_eq!(found, json!([first, text, 1]));
        first.is_some()
    });
}

#[test]
fn debug_text_is_parsed_up_to_the_maximum_depth() {
    let nested = |depth| "A { a: ".repeat(depth) + "1" + &" }".repeat(depth);
    for parse in [read, data] {
        assert!(parse(&nested(MAX_DEPTH)).is_object());
        assert_eq!(parse(&nested(MAX_DEPTH + 1)), nested(MAX_DEPTH + 1));
    }
}
