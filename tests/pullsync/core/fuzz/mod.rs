//! Fuzzing of every decoder.

mod inputs;
mod targets;

use common::decoders::Suite;

/// The error codes of spec 2, 4, 5, 6 and 7 that decoding can return.
const CODES: &[&str] = &[
    "eof",
    "inconsistent_hash_length",
    "invalid_length",
    "invalid_range",
    "invalid_range_end",
    "invalid_range_start",
    "invalid_signature",
    "invalid_start",
    "malformed",
    "message_too_large",
    "overflow",
    "range_too_short",
    "too_large_chunk_data",
    "too_short_chunk_data",
    "unexpected_eof",
    "wrong_chunk_size",
];

const SUITE: Suite = Suite {
    targets: targets::TARGETS,
    valid: inputs::valid,
    codes: CODES,
    answers: &[],
    folder: "tests/pullsync/core/corpus",
    rounds: 1_000,
};

#[test]
fn corpus_files_decode_as_their_names_specify() {
    SUITE.judge_corpus();
}

#[test]
fn decoders_handle_generated_inputs() {
    SUITE.judge_inputs(150_000);
}
