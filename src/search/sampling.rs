//! The extent and the findings of a simulation.

use std::fmt::{self, Display};

use serde::Serialize;

use crate::readable::counted;
use crate::restriction::{self, Restriction};

/// The random walks of a simulation. They can find violations, but prove nothing.
///
/// Only walks on the live replicas of a CRDT or of nodes count operations and nodes, and group their findings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Sampling {
    pub seed: u64,
    /// The number of walks that ended with a verdict.
    pub walks: u64,
    /// The number of steps of all walks, including the fair ones at their ends.
    pub steps: u64,
    /// The number of operations or calls of all walks.
    pub operations: u64,
    /// The maximum number of operations or calls in one walk.
    pub max_operations: usize,
    /// The maximum number of nodes in one walk.
    pub max_nodes: usize,
    /// The kinds of fault that have occurred, such as `crashes`, if the walks ran on nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub faults: Option<Vec<&'static str>>,
    /// The number of fair steps, beyond the pending deliveries, within which a walk must settle.
    pub settle_steps: usize,
    /// The number of walks in which a bound left a property undecided.
    pub undecided: u64,
    /// The ways in which the walks are gentler than reality.
    pub restrictions: Vec<Restriction>,
    /// The properties that no walk has checked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<String>,
    /// The violations, grouped by cause, in the order of discovery.
    pub findings: Vec<FindingGroup>,
}

/// The violations of one property that have one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct FindingGroup {
    pub property: String,
    /// The beginning and the source location of an exception or an explanation. It may be empty.
    pub cause: String,
    /// The number of walks that had such a violation.
    pub walks: u64,
    /// The number of the first of them, from 1.
    pub first_walk: u64,
    /// The number of steps of all walks up to and including that one.
    pub steps_to_find: u64,
}

impl Sampling {
    /// Creates the record of walks that have not started.
    #[doc(hidden)]
    pub fn with_seed(seed: u64) -> Self {
        Sampling {
            seed,
            ..Sampling::default()
        }
    }

    /// Starts a group of findings with the walk that was counted last.
    #[doc(hidden)]
    pub fn add_group(&mut self, property: &str, cause: &str) {
        self.findings.push(FindingGroup {
            property: property.to_owned(),
            cause: cause.to_owned(),
            walks: 1,
            first_walk: self.walks,
            steps_to_find: self.steps,
        });
    }

    /// Returns the line that lists the restrictions, or `None` if there are none.
    #[must_use]
    pub fn restrictions_line(&self) -> Option<String> {
        let line = || {
            format!(
                "restrictions of the walks: {}",
                restriction::join(&self.restrictions)
            )
        };
        (!self.restrictions.is_empty()).then(line)
    }
}

/// Writes the extent of the walks on one line.
impl Display for Sampling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let walks = counted(self.walks as usize, "random walk");
        if self.max_nodes == 0 && self.walks > 0 {
            write!(
                f,
                "{walks} with {} in all",
                counted(self.steps as usize, "step")
            )?;
        } else {
            let operations = counted(self.max_operations, "operation");
            let nodes = counted(self.max_nodes, "node");
            write!(f, "{walks} of up to {operations} and {nodes}")?;
        }
        write!(f, ", seed {}", self.seed)?;
        // Without a walk, the list is empty whatever the scenario allows.
        match self.faults.as_deref().filter(|_| self.walks > 0) {
            Some([]) => write!(f, "; no crashes or network faults")?,
            Some(faults) => write!(f, "; with {}", faults.join(", "))?,
            None => {}
        }
        if self.undecided > 0 {
            write!(f, "; a bound left {} undecided", self.undecided)?;
        }
        if !self.unchecked.is_empty() {
            write!(f, "; they do not check {}", self.unchecked.join(", "))?;
        }
        self.findings
            .iter()
            .try_for_each(|group| write!(f, "; {group}"))
    }
}

impl Display for FindingGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.walks {
            1 => write!(f, "walk {} violates {}", self.first_walk, self.property)?,
            walks => write!(f, "{walks} walks violate {}", self.property)?,
        }
        match &*self.cause {
            "" => Ok(()),
            cause => write!(f, " ({})", crate::readable::visible(cause)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absence_of_faults_is_reported_only_after_a_walk() {
        for walks in [0, 1] {
            let sampling = Sampling {
                walks,
                faults: Some(Vec::new()),
                ..Sampling::default()
            };
            assert_eq!(sampling.to_string().contains("no crashes"), walks > 0);
        }
    }
}
