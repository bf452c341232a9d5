//! The interface of a method that proves properties without listing the states.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::limits::Limits;
use crate::readable::counted;
use crate::restriction::Restriction;
use crate::simulator::Activity;

/// The method by which the properties of nodes are checked. Every other model is searched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Method {
    /// Tries the pair invariant within a share of the time, and searches unless it verifies the properties.
    #[default]
    Auto,
    /// Only searches.
    Search,
    /// Only tries the pair invariant. If it does not verify the properties, the check is inconclusive.
    Pairs,
}

/// The size and the scope of a pair invariant that verifies the properties of one fixed cluster, without a solver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Proof {
    /// The faults of which the proof covers any number, by the names of their budgets.
    pub unbounded: Vec<&'static str>,
    /// The number of local states of all nodes together.
    pub local_states: usize,
    /// The number of distinct steps of the nodes.
    pub steps: usize,
    /// The number of those steps that the audit has repeated.
    pub audited_steps: usize,
}

/// Formats the proof on two lines.
impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "verified for this cluster and any number of ")?;
        for (index, fault) in self.unbounded.iter().enumerate() {
            let separator = match index {
                0 => "",
                _ if index + 1 == self.unbounded.len() => " and ",
                _ => ", ",
            };
            write!(f, "{separator}{}", fault.replace('_', " "))?;
        }
        write!(
            f,
            "\n  by a pair invariant, for any order and timing: {} local states, {} steps, {} audited",
            self.local_states, self.steps, self.audited_steps
        )
    }
}

/// The result of an attempt to prove properties by induction, with an SMT solver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Induction {
    /// `proved`, `violated`, `not inductive` or `unknown`.
    pub verdict: &'static str,
    /// The scope of a proof, the origin of a counterexample, or the reason why there is neither.
    pub reason: String,
    /// The name and value of each input of a counterexample to induction.
    pub states: Vec<(String, String)>,
    /// The solver's name and version.
    pub solver: String,
    /// The number of queries to the solver.
    pub queries: usize,
    /// The number of calls on which the native and the symbolic form agreed.
    pub compared: usize,
    /// The number of states of the bounded search.
    pub searched: usize,
    /// The number of steps of the random walks.
    pub walked: usize,
    /// The seed of the comparison and the walks.
    pub seed: u64,
}

/// Formats the verdict, the states and the effort, each on its own lines.
impl fmt::Display for Induction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.reason.starts_with("for ") {
            ""
        } else {
            ":"
        };
        writeln!(f, "{}{separator} {}", self.verdict, self.reason)?;
        for (name, value) in &self.states {
            writeln!(f, "    {name} = {value}")?;
        }
        write!(
            f,
            "  {} to {}; {} compared, {} searched, {} walked; seed {}",
            match self.queries {
                1 => "1 query".to_owned(),
                queries => format!("{queries} queries"),
            },
            self.solver,
            counted(self.compared, "call"),
            counted(self.searched, "state"),
            counted(self.walked, "step"),
            self.seed
        )
    }
}

/// The state of an attempt to prove properties.
#[derive(Clone, Debug)]
pub enum Attempt {
    /// The attempt is undecided after this much time.
    Paused(Duration),
    /// The properties hold under these restrictions, which replace those of the model.
    Proved(Proof, Vec<Restriction>),
    /// The attempt has ended for this reason. The properties may or may not hold.
    Failed(String),
}

/// Proves properties of one model under its current bounds.
pub trait Prover: Send + Sync {
    /// Continues the attempt to prove these properties, until it is decided or has taken `total` time. The attempt
    /// fails after `max_iterations`, which do not depend on the machine.
    fn advance(
        &self,
        properties: &[&'static str],
        total: Duration,
        max_iterations: u64,
        limits: &Limits,
    ) -> Attempt;

    /// Returns the facts of the steps that the latest proof covers.
    fn activity(&self) -> Activity {
        Activity::default()
    }

    /// Ends the current attempt, and frees its memory.
    fn abandon(&self, why: &str);
}
