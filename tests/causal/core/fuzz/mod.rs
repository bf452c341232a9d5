//! Fuzzing of every decoder.

mod inputs;
mod targets;

use common::decoders::Suite;

/// The error codes of spec 3.1, 3.3, 4.1, 4.2 and 5 that decoding can return.
const CODES: &[&str] = &[
    "contents_base64",
    "element_semicolons",
    "invalid_area",
    "invalid_frame_length",
    "invalid_protobuf",
    "invalid_sync_message",
    "invalid_utf8",
    "invalid_vclock_element",
    "invalid_vclock_number",
    "mailbox_base64",
    "missing_sender",
    "not_divisible_by_three",
    "not_enough_pipes",
    "odd_element_count",
    "pipe_count",
    "too_few_semicolons",
    "truncated_frame",
    "value_base64",
];

const SUITE: Suite = Suite {
    targets: targets::TARGETS,
    valid: inputs::valid,
    codes: CODES,
    answers: &["no_line", "no_base64"],
    folder: "tests/causal/core/corpus",
    rounds: 1_100,
};

#[test]
fn corpus_files_decode_as_their_names_specify() {
    SUITE.judge_corpus();
}

#[test]
fn decoders_handle_generated_inputs() {
    SUITE.judge_inputs(300_000);
}
