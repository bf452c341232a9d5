//! The sample conforms, and each of its lines matters.

use common::alterations::{
    assert_each_altered_result_diverges, assert_each_cut_line_is_unusable,
    assert_each_malformed_line_is_unusable,
};
use common::members::backwards;
use serde_json::json;

use super::{SAMPLE, verdict};

#[test]
fn the_sample_conforms() {
    assert_eq!(verdict(SAMPLE), "conforms 29");
}

#[test]
fn each_altered_result_of_the_sample_diverges_at_its_line() {
    let alterations = assert_each_altered_result_diverges(SAMPLE, verdict);
    assert!(alterations > 300, "{alterations}");
}

#[test]
fn each_malformed_line_of_the_sample_is_unusable_by_its_field() {
    // No argument is a flag.
    let wrong = json!(true);
    let optional = ["create", "delete", "append", "expunge", "store"];
    assert_each_malformed_line_is_unusable(SAMPLE, &wrong, &optional, verdict);
}

#[test]
fn each_cut_line_of_the_sample_is_unusable() {
    assert_each_cut_line_is_unusable(SAMPLE, verdict);
}

#[test]
fn form_does_not_matter() {
    let windows = SAMPLE.replace('\n', "\r\n");
    let surplus = SAMPLE
        .replace(r#""op":"#, r#""at":[1.5],"op":"#)
        .replace(r#""args":{""#, r#""args":{"surplus":-1.5,""#);
    let last_counts = SAMPLE
        .replace(r#""node":"#, r#""node":7,"node":"#)
        .replace(r#""raw":"#, r#""raw":[],"raw":"#)
        .replace(
            r#""profile":"text""#,
            r#""profile":"framed","profile":"text""#,
        );
    let nulls = SAMPLE
        .replace(r#""profile":"#, r#""clocks":null,"profile":"#)
        .replace(
            r#""args":{"node":"c"},"returns":{"applied""#,
            r#""args":{"limit":null,"node":"c"},"returns":{"applied""#,
        );
    let backwards = backwards(SAMPLE);
    for file in [
        &windows,
        SAMPLE.trim_end(),
        windows.trim_end(),
        &surplus,
        &last_counts,
        &nulls,
        &backwards,
    ] {
        assert_eq!(verdict(file), "conforms 29", "{file}");
    }
    let blank = format!("{SAMPLE}\n \r\n\n");
    assert_eq!(verdict(&blank), "conforms 29");
}
