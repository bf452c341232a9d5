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

pub use concord_checker::Runnable;
pub use concord_checker::actors::{SearchableActor, SearchableActorModel, SearchableHistory};
pub use concord_checker::engine::Judgement;
#[cfg(feature = "registry")]
pub use concord_checker::registry::{
    Budget, Named, Origin, Status, System, Variant, VariantOf, model_with,
};
pub use concord_checker::{cluster, processes};
#[cfg(feature = "distributed")]
pub use concord_distributed::Process;
pub use concord_search::assurance::{Comparison, HashTrust};
pub use concord_search::counterexample::explanation::{Explained, Explanation};
pub use concord_search::counterexample::format::SCHEMA;
pub use concord_search::counterexample::sequence::Sequence;
pub use concord_search::digest::digest;
pub use concord_search::disk::Disk;
pub use concord_search::limits::{Limits, Notice, Progress, Stop};
pub use concord_search::model::{Assumption, Searchable};
pub use concord_search::model::{
    Bound, Bounds, Checkable, Claim, FairKinds, Fairness, Goal, Kind, Lane, Mark, MarkKind,
    Predicate, Stated,
};
pub use concord_search::progress::Estimate;
pub use concord_search::proof::{Induction, Method, Proof};
pub use concord_search::sampling::FindingGroup;
