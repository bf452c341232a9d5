//! Fuzzing of every decoder.

mod inputs;
mod targets;

use common::decoders::Suite;

/// The error codes of spec 3, 4 and 13.2 that decoding can return.
const CODES: &[&str] = &[
    "catalog_delta_version_gap",
    "catalog_group_id_required",
    "catalog_invalid_delta_mutation",
    "catalog_invalid_delta_record",
    "catalog_invalid_next_route_id",
    "catalog_invalid_route_range",
    "catalog_invalid_route_record",
    "catalog_invalid_route_state",
    "catalog_invalid_version_record",
    "catalog_route_id_required",
];

const SUITE: Suite = Suite {
    targets: targets::TARGETS,
    valid: inputs::valid,
    codes: CODES,
    answers: &["diverges", "no_id", "no_version", "unusable"],
    folder: "tests/catalog/core/corpus",
    rounds: 4_000,
};

#[test]
fn corpus_files_decode_as_their_names_specify() {
    SUITE.judge_corpus();
}

#[test]
fn decoders_handle_generated_inputs() {
    SUITE.judge_inputs(560_000);
}
