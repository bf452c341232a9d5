//! Fuzzing of decoders: seeded inputs in each run, and a corpus that external fuzzers share.
//!
//! An external fuzzer can drive the same targets. If `CONCORD_FUZZ` names a target, the corpus test checks standard
//! input instead, as in
//! `CONCORD_FUZZ=msg cargo test --test causal decode_as_their_names_specify < FILE`. With coverage:
//! `AFL_CRASH_EXITCODE=101 CONCORD_FUZZ=msg cargo afl fuzz -i tests/causal/core/corpus/msg -o target/afl
//! -- $TEST --exact fuzz::corpus_files_decode_as_their_names_specify`, where `$TEST` is what
//! `cargo afl test --test causal --no-run` built. Add the inputs that it finds to the corpus.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read};
use std::path::Path;

use fuzzer::Mutator;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::{seed, sized};

/// The result of decoding: success or an error code.
pub type Outcome = Result<(), &'static str>;

/// A decoder to fuzz, with its possible errors.
pub struct Target {
    /// The name of the target and of its corpus folder.
    pub name: &'static str,
    /// Decodes an input, and panics if the decoder's result is wrong.
    pub judge: fn(&[u8]) -> Outcome,
    /// All error codes of the decoder, sorted.
    pub codes: &'static [&'static str],
    /// The characters that the format uses.
    pub alphabet: &'static [u8],
    /// The decoder's relative cost, at least 1, by which its number of inputs is divided.
    pub cost: u64,
}

/// The decoders of one system.
pub struct Suite {
    pub targets: &'static [Target],
    /// Returns a strategy for valid encodings of the named target.
    pub valid: fn(&str) -> BoxedStrategy<Vec<u8>>,
    /// All of the spec's error codes that decoding can return, sorted.
    pub codes: &'static [&'static str],
    /// Errors that targets return but the spec does not define.
    pub answers: &'static [&'static str],
    /// The corpus folder.
    pub folder: &'static str,
    /// The number of valid encodings to mutate per target in the full suite.
    pub rounds: u64,
}

/// A seeded generator of one target's inputs: valid encodings, mutated ones and arbitrary bytes.
pub struct Inputs {
    valid: BoxedStrategy<Vec<u8>>,
    runner: TestRunner,
    mutator: Mutator,
}

/// The number of mutated inputs per valid encoding.
const PER_VALID: u64 = 8;

/// The number of a target's inputs with each outcome.
#[derive(Default)]
struct Counts {
    decoded: u64,
    refused: BTreeMap<&'static str, u64>,
}

impl Suite {
    /// Checks the corpus, which must cover every error code. A file's name is `valid` or the expected error code,
    /// followed by a description.
    pub fn judge_corpus(&self) {
        if let Ok(name) = std::env::var("CONCORD_FUZZ") {
            let target = self.targets.iter().find(|target| target.name == name);
            let mut raw = Vec::new();
            io::stdin().read_to_end(&mut raw).expect("an input");
            let outcome = (target.expect("CONCORD_FUZZ names a target").judge)(&raw);
            println!("{outcome:?}");
            return;
        }
        let mut seen = BTreeSet::new();
        for target in self.targets {
            let mut codes = BTreeSet::new();
            for (name, raw) in self.corpus(target) {
                let code = (target.judge)(&raw).err().unwrap_or("valid");
                let said = name.split_once('-').map(|(said, _)| said);
                assert_eq!(said, Some(code), "{} {name}", target.name);
                codes.insert(code);
            }
            let expected: BTreeSet<&str> = target.codes.iter().copied().chain(["valid"]).collect();
            assert_eq!(codes, expected, "{}", target.name);
            seen.extend(codes);
        }
        for answer in self.answers.iter().chain(&["valid"]) {
            assert!(seen.remove(answer), "{answer}");
        }
        assert_eq!(seen, self.codes.iter().copied().collect());
    }

    /// Checks generated inputs, half mutated and half arbitrary, and asserts that every error code occurs. `least` is
    /// the minimum number of inputs in the full suite.
    pub fn judge_inputs(&self, least: u64) {
        let rounds = sized(self.rounds / 20, self.rounds);
        println!("CONCORD_SEED={}", seed());
        let mut total = 0;
        let mut by_code: BTreeMap<&str, u64> = BTreeMap::new();
        for target in self.targets {
            let rounds = rounds / target.cost;
            self.extreme(target, rounds / 4, seed());
            let spoilt = self.spoilt(target, rounds, seed());
            let arbitrary = self.arbitrary(target, rounds * PER_VALID, seed());
            println!(
                "{:13} spoilt: {} of {} decoded; arbitrary: {} of {}",
                target.name,
                spoilt.decoded,
                spoilt.all(),
                arbitrary.decoded,
                arbitrary.all(),
            );
            assert_eq!(spoilt.all(), rounds * PER_VALID, "{}", target.name);
            assert_eq!(arbitrary.all(), spoilt.all(), "{}", target.name);
            // Below these shares, fuzzing this target would test little.
            assert!(spoilt.decoded >= spoilt.all() / 50, "{}", target.name);
            assert!(spoilt.refused() >= spoilt.all() / 50, "{}", target.name);
            assert!(
                arbitrary.refused() >= arbitrary.all() / 50,
                "{}",
                target.name
            );
            for counts in [spoilt, arbitrary] {
                total += counts.all();
                for (code, count) in counts.refused {
                    assert!(target.codes.contains(&code), "{}: {code}", target.name);
                    *by_code.entry(code).or_default() += count;
                }
            }
        }
        println!("{total} inputs: {by_code:?}");
        assert!(total >= sized(least / 25, least), "{total} inputs");
        // The default suite has too few inputs for the rare codes, which the corpus covers.
        for code in crate::sized(&[][..], self.codes) {
            assert!(by_code.contains_key(code), "{code} never occurred");
        }
    }

    /// Returns the name and contents of each of a target's corpus files.
    fn corpus(&self, target: &Target) -> Vec<(String, Vec<u8>)> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../..")
            .join(self.folder);
        let files = fs::read_dir(folder.join(target.name)).expect("each target has a corpus");
        let mut files: Vec<(String, Vec<u8>)> = files
            .map(|file| {
                let file = file.expect("it can be read");
                let name = file.file_name().into_string().expect("names are text");
                (name, fs::read(file.path()).expect("it can be read"))
            })
            .collect();
        files.sort_unstable();
        files
    }

    fn inputs(&self, target: &Target, seed: u64) -> Inputs {
        Inputs::new((self.valid)(target.name), target.alphabet, seed)
    }

    /// Asserts that valid encodings decode, and counts the outcomes of their mutations.
    fn spoilt(&self, target: &Target, rounds: u64, seed: u64) -> Counts {
        let mut inputs = self.inputs(target, seed);
        let mut files = self.corpus(target);
        files.retain(|(name, _)| name.starts_with("valid-"));
        let mut files = files.iter().cycle();
        let mut counts = Counts::default();
        for round in 0..rounds {
            // The corpus has encodings that no encoder writes.
            let file = if round % 4 == 0 { files.next() } else { None };
            let valid = file.map_or_else(|| inputs.valid(), |(_, raw)| raw.clone());
            assert_eq!((target.judge)(&valid), Ok(()), "{}", target.name);
            for _ in 0..PER_VALID {
                let raw = inputs.mutator.damaged(&valid);
                counts.add((target.judge)(&raw));
            }
        }
        counts
    }

    /// Checks encodings that are mutated to have huge numbers or deep nesting.
    fn extreme(&self, target: &Target, rounds: u64, seed: u64) {
        let mut inputs = self.inputs(target, seed);
        let valid = inputs.valid();
        let mut extreme = inputs.mutator.nested(&valid);
        for _ in 0..rounds {
            let valid = inputs.valid();
            extreme.push(inputs.mutator.inflated(&valid));
        }
        for raw in extreme {
            if let Err(code) = (target.judge)(&raw) {
                assert!(target.codes.contains(&code), "{}: {code}", target.name);
            }
        }
    }

    fn arbitrary(&self, target: &Target, inputs: u64, seed: u64) -> Counts {
        let mut source = self.inputs(target, seed);
        let mut counts = Counts::default();
        for _ in 0..inputs {
            let raw = source.mutator.arbitrary();
            counts.add((target.judge)(&raw));
        }
        counts
    }
}

impl Inputs {
    pub fn new(valid: BoxedStrategy<Vec<u8>>, alphabet: &'static [u8], seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut strategy_seed = [0; 32];
        rng.fill_bytes(&mut strategy_seed);
        let strategy_rng = TestRng::from_seed(RngAlgorithm::ChaCha, &strategy_seed);
        Self {
            valid,
            runner: TestRunner::new_with_rng(Config::default(), strategy_rng),
            mutator: Mutator::with_rng(rng, alphabet),
        }
    }

    /// Returns the encoding of a random value.
    pub fn valid(&mut self) -> Vec<u8> {
        let tree = self.valid.new_tree(&mut self.runner);
        tree.expect("nothing is filtered").current()
    }
}

impl Counts {
    fn add(&mut self, outcome: Outcome) {
        match outcome {
            Ok(()) => self.decoded += 1,
            Err(code) => *self.refused.entry(code).or_default() += 1,
        }
    }

    fn refused(&self) -> u64 {
        self.refused.values().sum()
    }

    fn all(&self) -> u64 {
        self.decoded + self.refused()
    }
}
