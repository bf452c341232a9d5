//! The conditions under which a search reached its verdicts.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use serde_json::{Map, Value};

use super::fingerprint::Hashing;
use super::proof::{Induction, Proof};
use super::readable;
use super::restriction::{self, Restriction};
use super::sampling::Sampling;

/// The bounds on the faults of a cluster.
const FAULTS: [&str; 5] = [
    "crashes",
    "data_losses",
    "duplicates",
    "losses",
    "partitions",
];

/// How a search decided whether two states are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Comparison {
    /// States were compared by `==` whenever their fingerprints matched.
    Exact,
    /// States were compared by fingerprint, and perhaps only a sample of them also by `==`: they were too many to keep,
    /// or the search ended within a layer.
    Sampled,
}

/// The settings and caveats that qualify a search's verdicts, such as fingerprint width and symmetry reduction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Assurance {
    /// How states were compared.
    pub comparison: Comparison,
    /// The width of the fingerprints in bits: 64 or 128.
    pub fingerprint_bits: u32,
    /// The seed of the hash function.
    pub fingerprint_seed: u64,
    /// Whether symmetry reduction was on.
    pub symmetry: bool,
    /// The number of transitions that `within_boundary` cut off, or `None` if the search was incomplete.
    pub cut_transitions: Option<u64>,
    /// Remarks that cannot hide a wrong verdict, such as a doubt about a waiver.
    pub warnings: Vec<String>,
    /// The restrictions that make the model smaller than the real system, such as a bound on timers.
    pub restrictions: Vec<Restriction>,
    /// The names of the omissions that the check would have had if its incomplete search had been complete.
    #[serde(skip)]
    pub pending: Vec<String>,
    /// Whether the check is strict, so that no bound waives a requirement.
    #[serde(skip)]
    pub is_strict: bool,
    /// The number of states of a further search under a larger bound, if it neither completed nor found a violation.
    pub partial_states: Option<usize>,
    /// For each property, the methods that have checked it: `bfs`, `pairs` or `simulation`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub checked_by: BTreeMap<String, Vec<&'static str>>,
    /// The random walks that followed the search of a CRDT or of nodes without an explicit bound.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sampled: Option<Sampling>,
    /// The pair invariant that proves the properties of nodes. The search then only provides witnesses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    /// The reason why the pair invariant has not decided the check, if it was tried and no property is violated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unproved: Option<String>,
    /// The result of the proof by `concord::prove`, if this search was part of one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub induction: Option<Induction>,
}

impl Assurance {
    /// Creates the assurance of a run without reductions, warnings or restrictions.
    #[doc(hidden)]
    pub fn new(hashing: Hashing, comparison: Comparison) -> Self {
        Assurance {
            comparison,
            fingerprint_bits: hashing.bits(),
            fingerprint_seed: hashing.seed,
            symmetry: false,
            cut_transitions: None,
            warnings: Vec::new(),
            restrictions: Vec::new(),
            pending: Vec::new(),
            is_strict: false,
            partial_states: None,
            checked_by: BTreeMap::new(),
            sampled: None,
            proof: None,
            unproved: None,
            induction: None,
        }
    }

    /// Returns the lines about the pair invariant or the induction, or `None` if neither was tried.
    #[must_use]
    pub fn proof_lines(&self) -> Option<String> {
        let unproved = |why| format!("not verified by a pair invariant: {why}");
        let lines = self.proof.iter().map(Proof::to_string);
        let lines = lines.chain(self.unproved.iter().map(unproved));
        let lines = lines.chain(self.induction.iter().map(Induction::to_string));
        lines.reduce(|first, second| format!("{first}\n{second}"))
    }

    /// Returns the [`proof_lines`](Self::proof_lines) that belong beside a verdict. Why the pair invariant did not apply
    /// matters only if nothing else has decided the check, or to a reader who asks for details.
    #[doc(hidden)]
    #[must_use]
    pub fn method_lines(&self, with_reason: bool) -> Option<String> {
        let is_relevant = with_reason || self.proof.is_some() || self.induction.is_some();
        let is_refuted = self.proof.is_some() && self.has_failed_walk();
        self.proof_lines().filter(|_| is_relevant && !is_refuted)
    }

    /// Returns whether a random walk has violated a property. Walks exceed the bounds of a proof, so they can fail in
    /// spite of one.
    #[doc(hidden)]
    #[must_use]
    pub fn has_failed_walk(&self) -> bool {
        self.sampled
            .as_ref()
            .is_some_and(|it| !it.findings.is_empty())
    }

    /// Returns those of a run's bounds that limit its verdict, as `crashes=1 replicas=3`.
    #[doc(hidden)]
    #[must_use]
    pub fn bounds_text(&self, bounds: &Map<String, Value>) -> String {
        let mut bounds = bounds.clone();
        if let Some(proof) = &self.proof {
            // A pair invariant also covers any number of messages of a timer.
            bounds.retain(|name, _| {
                !proof.unbounded.contains(&name.as_str()) && name != "timer_messages"
            });
        }
        if self.induction.is_some() {
            bounds.clear();
        }
        let mut text = readable::bounds(&bounds);
        // The text omits zeros, from which a reader cannot tell that the model has these faults at all.
        let is_zero = |name: &&str| bounds.get(*name).is_some_and(|count| *count == 0);
        if FAULTS.iter().all(is_zero) {
            text += "; no crashes, losses, duplicates or partitions";
        }
        text
    }

    /// Returns the line that lists the restrictions, or `None` if there are none.
    #[must_use]
    pub fn restrictions_line(&self) -> Option<String> {
        let line = || format!("restrictions: {}", restriction::join(&self.restrictions));
        (!self.restrictions.is_empty()).then(line)
    }
}

/// Formats the search's settings on one line, without the warnings and restrictions.
impl fmt::Display for Assurance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bits = self.fingerprint_bits;
        match self.comparison {
            Comparison::Exact => write!(f, "states compared exactly")?,
            Comparison::Sampled => write!(
                f,
                "states compared by {bits}-bit fingerprint, and a sample by Eq"
            )?,
        }
        if self.fingerprint_seed != 0 {
            write!(f, "; fingerprint seed {}", self.fingerprint_seed)?;
        }
        if self.symmetry {
            write!(f, "; symmetry reduction on")?;
        }
        match self.cut_transitions {
            None | Some(0) => Ok(()),
            Some(1) => write!(f, "; 1 transition cut by the boundary"),
            Some(cut) => write!(f, "; {cut} transitions cut by the boundary"),
        }
    }
}
