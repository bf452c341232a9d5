//! Tests that random traces with results from the oracle conform, and that a corrupted line is reported.

use std::collections::BTreeMap;

use common::alterations::{Line, assert_a_spoilt_line_is_named};
use common::{full, seed, sized, soak};
use concord_systems::replay::Outcome;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::recorder::Recorder;
use super::{run, verdict};

fn record(seed: u64, steps: usize) -> Vec<Line> {
    let (mut recorder, mut lines) = Recorder::new(ChaCha8Rng::seed_from_u64(seed));
    while lines.len() < steps {
        lines.push(recorder.draw());
    }
    lines
}

fn file(lines: impl IntoIterator<Item = Value>) -> String {
    let config = Recorder::config();
    let header = json!({"trace": "concord/1", "system": "pullsync", "config": config});
    let lines = [header].into_iter().chain(lines);
    let lines: Vec<String> = lines.map(|line| line.to_string()).collect();
    lines.join("\n")
}

#[test]
fn long_oracle_trace_conforms() {
    for round in 0..soak(1, 100) {
        let lines = record(seed() + round, full(600, 12_000));
        let replayed = run(&file(lines.iter().map(Line::json)));
        let told = replayed.to_json("pullsync", "x").to_string();
        assert_eq!(
            replayed.steps,
            full(600, 12_000),
            "seed {}: {told}",
            seed() + round
        );
        assert_eq!(replayed.outcome, Outcome::Conforms);
    }
}

/// Checks that the random traces cover every result.
#[test]
fn random_traces_cover_every_result() {
    let mut results = BTreeMap::<&str, Vec<&str>>::new();
    for line in record(1, 12_000) {
        let result = line.result.err().unwrap_or("returns");
        let of_op = results.entry(line.op).or_default();
        if !of_op.contains(&result) {
            of_op.push(result);
        }
    }
    assert_eq!(results.len(), 42, "{results:?}");
    for (op, wanted) in [
        ("serve_poll", &["returns", "canceled", "finished"][..]),
        (
            "serve_range",
            &["returns", "bin_out_of_range", "invalid_range"],
        ),
        ("serve_want", &["returns", "invalid_length"]),
        ("serve_open", &["returns", "shutdown"]),
        (
            "client_offer",
            &[
                "returns",
                "inconsistent_hash_length",
                "topmost_out_of_range",
                "zero_address",
            ],
        ),
        (
            "client_delivery",
            &[
                "returns",
                "unsolicited_chunk",
                "invalid_chunk",
                "unexpected_eof",
            ],
        ),
        (
            "sync_interval",
            &[
                "returns",
                "eof",
                "timeout",
                "reset",
                "invalid_range",
                "bin_out_of_range",
            ],
        ),
        ("peer_cursors", &["returns", "cursors_length_mismatch"]),
        ("seal", &["returns", "topmost_out_of_range"]),
        ("chunk_get", &["returns", "not_found"]),
        ("interval_add", &["returns", "invalid_range"]),
        ("node_close", &["returns"]),
        ("peer_gone", &["returns"]),
        ("reset_intervals", &["returns"]),
    ] {
        let drawn = results.get(op).cloned().unwrap_or_default();
        for result in wanted {
            assert!(drawn.contains(result), "{op} {result}: {drawn:?}");
        }
    }
}

#[test]
fn corrupted_line_is_reported() {
    let lines = record(seed() + 1000, 600);
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for _ in 0..sized(8, 150, 5_000) {
        assert_a_spoilt_line_is_named(&lines, &mut rng, |steps| verdict(&file(steps)));
    }
}
