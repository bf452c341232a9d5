//! The conditions under which a search reached its verdicts.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

use super::fingerprint::Hashing;
use super::proof::{Induction, Proof};
use super::restriction::{self, Restriction};
use super::sampling::Sampling;

/// How a search decided whether two states are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Comparison {
    /// No states were compared, because nothing was searched. Random walks merge no states, and hash them only to count
    /// them.
    None,
    /// States were compared by `==` whenever their fingerprints matched.
    Exact,
    /// States were compared by fingerprint, and perhaps only a sample of them also by `==`: they were too many to keep,
    /// or the search ended within a layer.
    Sampled,
}

/// The reason why a search has relied on the `Hash` of its states, or has not. A greater value assumes more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HashTrust {
    /// `Hash` has failed its test, so the search has kept and compared whole states.
    Doubted,
    /// The search has compared the parts of states by `==`, so fingerprints collide only by chance.
    Unneeded,
    /// On every state that was examined, `Hash` wrote what a derived one would for the value that `Debug` shows.
    Tested,
    /// `Hash` is declared to be the identity of a state.
    Declared,
}

/// The settings and caveats that qualify a search's verdicts, such as fingerprint width and symmetry reduction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Assurance {
    /// How states were compared.
    pub comparison: Comparison,
    /// The role of the states' `Hash`, unless the search was small enough to compare them all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash: Option<HashTrust>,
    /// The width of the fingerprints in bits: 64 or 128.
    pub fingerprint_bits: u32,
    /// The seed of the hash function.
    pub fingerprint_seed: u64,
    /// Whether symmetry reduction was on.
    pub symmetry: bool,
    /// The number of transitions that `within_boundary` cut off, or `None` if the search was incomplete.
    pub cut_transitions: Option<u64>,
    /// The value of the bound `depth`, if the search has ended there. Its verdicts then cover only paths of that length.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub within_steps: Option<usize>,
    /// Remarks that cannot hide a wrong verdict, such as a doubt about a waiver.
    pub warnings: Vec<String>,
    /// The restrictions that make the model smaller than the real system, such as a bound on timers.
    pub restrictions: Vec<Restriction>,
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

impl Hashing {
    /// Returns the assurance of a run with these fingerprints, and without reductions, warnings or restrictions.
    #[must_use]
    pub fn assurance(self, comparison: Comparison) -> Assurance {
        Assurance {
            comparison,
            hash: None,
            fingerprint_bits: self.bits(),
            fingerprint_seed: self.seed,
            symmetry: false,
            cut_transitions: None,
            within_steps: None,
            warnings: Vec::new(),
            restrictions: Vec::new(),
            partial_states: None,
            checked_by: BTreeMap::new(),
            sampled: None,
            proof: None,
            unproved: None,
            induction: None,
        }
    }
}

impl Assurance {
    /// Returns the lines about the pair invariant or the induction, or `None` if neither was tried.
    #[must_use]
    pub fn proof_lines(&self) -> Option<String> {
        let unproved = |why| format!("not verified by a pair invariant: {why}");
        let lines = self.proof.iter().map(Proof::to_string);
        let lines = lines.chain(self.unproved.iter().map(unproved));
        let lines = lines.chain(self.induction.iter().map(Induction::to_string));
        lines.reduce(|first, second| format!("{first}\n{second}"))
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
            Comparison::None => write!(f, "no states compared")?,
            Comparison::Exact => write!(f, "states compared exactly")?,
            Comparison::Sampled => write!(f, "states compared by {bits}-bit fingerprint")?,
        }
        f.write_str(match self.hash {
            None if self.comparison == Comparison::Sampled => ", and a sample by Eq",
            None => "",
            Some(HashTrust::Doubted) => "; Hash is not trusted",
            Some(HashTrust::Unneeded) => ", and their parts by Eq",
            Some(HashTrust::Tested) => "; Hash agrees with Debug on a sample",
            Some(HashTrust::Declared) => "; Hash is declared to be their identity",
        })?;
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
