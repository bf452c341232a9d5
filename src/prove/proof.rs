//! The builder of a proof.

use std::path::PathBuf;
use std::time::Duration;

use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::limits::Limits;

use crate::prover;
use crate::report::Report;
use crate::text::{Provable, Text};

/// Proves a [`Provable`] type for any number of replicas, operations and values.
///
/// Write the type in a [`provable`](crate::provable) module, and implement one of the traits of the
/// [`prelude`](crate::prelude). [`run`](Proof::run) first searches small executions for a counterexample, and then asks an
/// SMT solver for a proof by induction. It needs z3 or cvc5 in `PATH`. The manual is `docs/use/code/prove.md`.
///
/// # Example
///
#[doc = include_str!("example.md")]
#[derive(Clone)]
pub struct Proof {
    pub(crate) name: &'static str,
    #[allow(dead_code, reason = "only the command prints it")]
    pub(crate) summary: &'static str,
    pub(crate) text: Text,
    /// The name of the variant that `text` belongs to, or `CORRECT`.
    pub(crate) variant: &'static str,
    pub(crate) restrictions: Vec<String>,
    pub(crate) solver: Option<PathBuf>,
    pub(crate) query_timeout: Duration,
    pub(crate) queries: Option<PathBuf>,
    pub(crate) seed: u64,
    pub(crate) effort: usize,
    pub(crate) allowed: Vec<String>,
    pub(crate) is_strict: bool,
}

impl Proof {
    /// Creates the proof of a type. Reports and the command line call it `name`.
    #[must_use]
    pub fn new<T: Provable>(name: &'static str) -> Self {
        Self {
            name,
            summary: "",
            text: T::text(),
            variant: CORRECT,
            restrictions: Vec::new(),
            solver: None,
            query_timeout: Duration::from_secs(10),
            queries: None,
            seed: 0,
            effort: 1,
            allowed: Vec::new(),
            is_strict: false,
        }
    }

    /// Sets the sentence that `prove --list` prints below the name.
    #[must_use]
    pub fn with_summary(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    /// Adds a restriction to print with the verdict, such as a bound that the precondition imposes.
    #[must_use]
    pub fn restriction(mut self, restriction: impl Into<String>) -> Self {
        self.restrictions.push(restriction.into());
        self
    }

    /// Sets the name or the path of z3 or cvc5. By default, the first of them in `PATH` is used.
    #[must_use]
    pub fn solver(mut self, program: impl Into<PathBuf>) -> Self {
        self.solver = Some(program.into());
        self
    }

    /// Sets the solver's maximum CPU time for one query, rounded up to seconds. The default is 10 seconds.
    ///
    /// If the shell has set a lower hard limit on CPU time, that limit stays in force.
    #[must_use]
    pub fn query_timeout(mut self, timeout: Duration) -> Self {
        self.query_timeout = timeout;
        self
    }

    /// Saves every query as an SMT-LIB file in this directory, with the solver's answer as its `:status`.
    #[must_use]
    pub fn save_queries(mut self, directory: impl Into<PathBuf>) -> Self {
        self.queries = Some(directory.into());
        self
    }

    /// Sets the seed of the comparison and of the random walks, 0 by default.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// Multiplies the sizes of the bounded search, the random walks and the comparison. The default is 1.
    ///
    /// With the factor 1, the search visits 2,000 states of three replicas with small values. Eight walks have up to 12
    /// replicas and extreme values, and each method of the type runs on 100 random arguments in both forms. `--budget
    /// full` sets the factor to 50.
    #[must_use]
    pub fn effort(mut self, factor: usize) -> Self {
        self.effort = factor.clamp(1, 1_000_000);
        self
    }

    /// Says that the [omission](Report::omissions) with this name is intended, so that the type can be proved with it.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.allowed.push(name.into());
        self
    }

    /// Makes the verdict `unknown` instead of `proved` if the proof has [warnings](Report::warnings).
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.is_strict = true;
        self
    }

    /// Returns the name of the proof, followed by `@` and the name of its variant if it has a seeded bug.
    #[must_use]
    pub fn name(&self) -> String {
        run_name(self.name, self.variant)
    }

    /// Returns the proof of each `#[variant]` of the type's module. None of them should succeed.
    #[must_use]
    pub fn variants(&self) -> Vec<Proof> {
        let of_variant = |(variant, summary, text)| Self {
            summary,
            text,
            variant,
            ..self.clone()
        };
        self.text.variants.iter().cloned().map(of_variant).collect()
    }

    /// Compares the two forms of the type, searches its executions, and attempts the proof.
    #[must_use = "call `assert_proved` or inspect the report"]
    pub fn run(&self) -> Report {
        prover::run(self, &Limits::default())
    }

    /// Returns whether the solver alone proves the type, for tests of the prover's soundness.
    #[doc(hidden)]
    #[must_use]
    pub fn is_inductive(&self) -> bool {
        prover::is_inductive(self)
    }
}
