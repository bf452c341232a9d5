//! Tests that random traces with results from the oracle conform, and that a corrupted line is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufReader, BufWriter, Seek, Write};

use common::alterations::{Line, assert_a_spoilt_line_is_named};
use common::{seed, sized, soak};
use concord_systems::catalog::replay::replay;
use concord_systems::replay::Outcome;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::recorder::Recorder;
use super::{run, verdict};

/// Levels, and whether admission is strict.
pub(super) const CONFIGS: [(u8, bool); 4] = [(1, true), (1, false), (2, true), (2, false)];

/// Returns the header and lines of a random trace.
pub(super) fn record(seed: u64, (level, strict): (u8, bool), steps: usize) -> (Value, Vec<Line>) {
    let mut recorder = Recorder::new(seed, level, strict);
    let lines = (0..steps).map(|_| recorder.draw()).collect();
    (recorder.header(), lines)
}

pub(super) fn file(header: &Value, lines: impl IntoIterator<Item = Value>) -> String {
    let lines = [header.clone()].into_iter().chain(lines);
    let lines: Vec<String> = lines.map(|line| line.to_string()).collect();
    lines.join("\n")
}

#[test]
fn long_oracle_trace_conforms() {
    let (rounds, steps) = sized((1, 250), (1, 2_500), (50, 12_500));
    for round in 0..rounds {
        for config in CONFIGS {
            let seed = seed() + round;
            let (header, lines) = record(seed, config, steps);
            let replayed = run(&file(&header, lines.iter().map(Line::json)));
            let told = replayed.to_json("catalog", "x").to_string();
            assert_eq!(
                replayed.outcome,
                Outcome::Conforms,
                "seed {seed}, {config:?}: {told}"
            );
            assert_eq!(replayed.steps, steps as u64);
        }
    }
}

/// The trace is longer than the replay's in-memory buffer.
#[test]
#[ignore = "long"]
fn oracle_trace_larger_than_the_buffer_conforms() {
    let steps = soak(2_000, 1_000_000);
    for config in CONFIGS.into_iter().step_by(2) {
        let mut recorder = Recorder::new(seed() + 77, config.0, config.1);
        let mut file = tempfile::tempfile().expect("a file");
        let mut lines = BufWriter::new(&mut file);
        writeln!(lines, "{}", recorder.header()).expect("room on the disk");
        for _ in 0..steps {
            writeln!(lines, "{}", recorder.draw().json()).expect("room on the disk");
        }
        lines.flush().expect("room on the disk");
        drop(lines);
        file.rewind().expect("a file");
        let replayed = replay_file(file);
        assert_eq!(replayed, (steps, Outcome::Conforms), "{config:?}");
    }
}

fn replay_file(file: File) -> (u64, Outcome) {
    let replayed = replay(BufReader::new(file)).expect("a file can be read");
    (replayed.steps, replayed.outcome)
}

/// Checks that the random traces cover every result.
#[test]
#[ignore = "long"]
fn random_traces_cover_every_result() {
    let mut results = BTreeMap::<&str, BTreeSet<&str>>::new();
    for config in CONFIGS {
        for line in record(1, config, 12_500).1 {
            let result = line.result.err().unwrap_or("returns");
            results.entry(line.op).or_default().insert(result);
        }
    }
    assert_eq!(results.len(), 72, "{results:?}");
    for (op, results) in &results {
        assert!(results.contains("returns"), "{op}: {results:?}");
    }
    let drawn: BTreeSet<&str> = results.values().flatten().copied().collect();
    let missing: Vec<&str> = super::codes::all()
        .filter(|code| !drawn.contains(code))
        .collect();
    assert!(missing.is_empty(), "{missing:?} of {results:#?}");
}

#[test]
fn corrupted_line_is_reported() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for config in CONFIGS {
        let (header, lines) = record(seed() + 1000, config, 400);
        for _ in 0..sized(3, 30, 2_000) {
            assert_a_spoilt_line_is_named(&lines, &mut rng, |steps| verdict(&file(&header, steps)));
        }
    }
}
