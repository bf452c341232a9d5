//! Custom models, very large searches, and the details of reports.
//!
//! A first check needs nothing from this module.
//!
//! | To | Use |
//! |---|---|
//! | declare properties, fairness and bounds on the model itself | [`Checkable`] |
//! | model a protocol that does not fit [`Node`](crate::node::Node) | [`cluster`] |
//! | speed up the search of processes that share memory | [`processes`] |
//! | search more states than fit into memory | [`Disk`] |
//! | search on several machines | [`Process`] |
//! | give a model budgets and seeded bugs for the command line | [`model_with`] |

pub use concord_checker::check::{Assumption, Searchable, SearchableActor, SearchableHistory};
#[cfg(feature = "registry")]
pub use concord_checker::check::{Named, erased_model_with, model_with};
#[cfg(feature = "distributed")]
pub use concord_checker::checker::Process;
pub use concord_checker::checker::{
    Bound, Bounds, Checkable, Claim, Comparison, Disk, Estimate, Explained, Explanation, FairKinds,
    Fairness, FindingGroup, Goal, Induction, Kind, Lane, Limits, Mark, MarkKind, Method, Notice,
    Predicate, Progress, Proof, SCHEMA, Sequence, Stated, Stop, digest,
};
#[cfg(feature = "registry")]
pub use concord_checker::registry::{
    Budget, Origin, Precompiled, Status, Subject, System, Variant, VariantOf,
};
// Without this copy, `cargo doc --no-deps` has no page for the trait that every model implements.
#[doc(inline)]
pub use concord_checker::stateright;
pub use concord_checker::{cluster, processes};
