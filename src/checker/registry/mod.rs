//! The registry of systems, models and variants, which the command, the reports and the tests use.

mod baseline;
mod earlier_releases;
mod list;
mod named;
mod names;
mod precompiled;
mod question;
mod rerun;
mod subject;
#[cfg(test)]
mod tests;
mod variant_of;

use std::io::{self, BufRead, Seek};

use concord_search::model::{FairKinds, Kind};
use concord_search::proof::Method;
use concord_trace::{Reference, Replayed};
use serde::Serialize;

pub use baseline::baseline;
pub use concord_search::model::Property;
pub use earlier_releases::with_former_network;
pub use list::{ListedModel, ListedProperty, ListedSystem, Listing};
pub use named::{Named, model, model_with};
pub use names::{DECLARED, Models, Target, names, resolve, targets};
pub use precompiled::Precompiled;
pub use question::{BoundRules, question};
pub use subject::Subject;
pub use variant_of::VariantOf;

/// The size of the state space to explore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Budget {
    /// Small bounds that take seconds, for every commit.
    Quick,
    /// Large bounds that take minutes, for a release.
    Full,
}

/// A way to reduce the work of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reduction {
    /// Skips the liveness properties.
    SafetyOnly,
    /// Enables symmetry reduction.
    Symmetry,
    /// Skips the properties that only compare the code with a second implementation.
    NoComparisons,
}

/// Command-line options that are added to a model's [`Check`](crate::Check), which has a method for each of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The properties to check; all if empty. Names that the model does not have are ignored.
    pub only: Vec<String>,
    /// Whether to check for deadlocks.
    pub no_deadlock: bool,
    /// Whether the first safety violation ends the search.
    pub fail_fast: bool,
    /// Whether no bound waives a requirement.
    pub strict: bool,
    /// The names of the omissions that are intended.
    pub allow: Vec<String>,
    /// Whether all states are kept and compared by `==`.
    pub exact: bool,
    /// Whether states with equal hashes count as one.
    pub trust_hash: bool,
    /// The seed of the fingerprint function.
    pub fingerprint_seed: Option<u64>,
    /// Whether fingerprints have 128 bits.
    pub wide_fingerprints: bool,
    /// The method by which nodes are checked.
    pub method: Option<Method>,
}

/// One system with its models, and the defects that no model can express.
pub struct System {
    /// The system's name, as in `concord check NAME`.
    pub name: &'static str,
    /// A one-line description of the system.
    pub summary: &'static str,
    /// The function that builds the system's models.
    pub models: fn() -> Vec<Box<dyn Subject>>,
    /// Replays a trace on the system.
    pub replay: fn(&mut dyn Source, Reference) -> io::Result<Replayed>,
    /// The specification's defects that no variant reproduces, each with the reason.
    pub not_expressible: &'static [NotExpressible],
}

/// The input of a trace. It must be seekable, because a trace is read twice.
pub trait Source: BufRead + Seek {}

impl<T: BufRead + Seek> Source for T {}

/// A defect that no model can express.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct NotExpressible {
    /// The defect's id in the specification.
    pub id: &'static str,
    /// The reason why no variant reproduces the defect.
    pub reason: &'static str,
}

/// The origin of a variant's bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// A known defect of the original implementation.
    Upstream,
    /// A seeded bug, for a property that no known defect violates.
    Mutant,
}

/// Whether the original implementation still has a defect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// The defect is in the latest release that the specification covers.
    Present,
    /// The defect has been fixed.
    Fixed,
}

/// The documentation of one variant.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Variant {
    /// The variant's name, as in `counter/network@NAME`.
    pub name: &'static str,
    /// The ids of the specification's defects that the variant reproduces.
    pub ids: &'static [&'static str],
    /// The properties that the variant must violate.
    pub violates: &'static [&'static str],
    /// Whether the bug is an upstream defect or a seeded one.
    pub origin: Origin,
    /// Whether the original implementation still has the defect; `None` for a seeded bug.
    pub status: Option<Status>,
    /// A one-sentence description of the bug.
    pub statement: &'static str,
}

impl Variant {
    /// Creates a variant that reproduces known defects of the original implementation.
    pub const fn upstream(
        name: &'static str,
        ids: &'static [&'static str],
        violates: &'static [&'static str],
        status: Status,
        statement: &'static str,
    ) -> Self {
        Variant {
            name,
            ids,
            violates,
            origin: Origin::Upstream,
            status: Some(status),
            statement,
        }
    }

    /// Creates a variant with a seeded bug.
    pub const fn mutant(
        name: &'static str,
        violates: &'static [&'static str],
        statement: &'static str,
    ) -> Self {
        Variant {
            name,
            ids: &[],
            violates,
            origin: Origin::Mutant,
            status: None,
            statement,
        }
    }
}

/// The metadata of a property: its name, kind and fairness, without its predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimed {
    /// The property's name.
    pub name: &'static str,
    /// The property's kind.
    pub kind: Kind,
    /// The fairness assumptions of a liveness property.
    pub fairness: Option<FairKinds>,
}
