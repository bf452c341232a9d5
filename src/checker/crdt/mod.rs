//! Checks a replicated data type on its real code, for every small history.
//!
//! Implement [`Replicated`] for the type and pass a constructor to [`Convergence`]. The checker chooses the operations
//! and the order of deliveries, and checks that replicas with the same operations read the same value.
//!
//! ```
//! # use concord_checker as concord;
//! use std::collections::BTreeSet;
//!
//! use concord::crdt::spec::SetOp;
//! use concord::crdt::{Convergence, Replicated};
//!
//! /// Sends every operation as it is. A concurrent add and remove do not commute.
//! struct NaiveSet(BTreeSet<u8>);
//!
//! impl Replicated for NaiveSet {
//!     type Op = SetOp<u8>;
//!     type Message = SetOp<u8>;
//!     type Value = BTreeSet<u8>;
//!
//!     fn ops(&self, _fresh: char) -> Vec<SetOp<u8>> {
//!         SetOp::all([0], &self.0)
//!     }
//!     fn apply(&mut self, op: &SetOp<u8>) -> Option<SetOp<u8>> {
//!         self.receive(op);
//!         Some(*op)
//!     }
//!     fn receive(&mut self, op: &SetOp<u8>) {
//!         match op {
//!             SetOp::Add(item) => self.0.insert(*item),
//!             SetOp::Remove(item) => self.0.remove(item),
//!         };
//!     }
//!     fn value(&self) -> BTreeSet<u8> {
//!         self.0.clone()
//!     }
//! }
//!
//! let report = Convergence::new(|_| NaiveSet(BTreeSet::new())).replicas(2).operations(3).run();
//! assert!(!report.holds());
//! println!("{report}");
//! ```

mod action;
mod bounds;
mod convergence;
mod coverage;
mod diagnosis;
mod executor;
pub(crate) mod extension;
mod history;
mod invariant;
mod live;
mod model;
mod networks;
mod overtaking;
mod properties;
mod reduction;
mod report;
mod run;
mod schedule;
pub mod spec;
mod state;
mod test_code;
mod violation;

use std::fmt::Debug;
use std::hash::Hash;

pub use bounds::Delivery;
pub use convergence::Convergence;
pub use model::ConvergenceModel;
pub use networks::{Network, NetworkTable};
pub use report::{Exhaustive, Report, Sampled};
pub use schedule::Schedule;
#[cfg(feature = "proptest")]
pub use schedule::schedules;
pub use violation::Violation;

/// One replica of a replicated data type.
///
/// The checker never copies, compares or moves a replica between threads. It rebuilds one by replaying its inputs, so
/// every method must be deterministic: derive identifiers, timestamps and random seeds from the replica's index.
pub trait Replicated {
    /// A local operation.
    type Op: Clone + Eq + Hash + Debug;
    /// An operation, a state or a delta on its way to another replica.
    type Message;
    /// The value that a user reads. It must not contain the replica's identity.
    type Value: Clone + Eq + Hash + Debug;

    /// Returns the operations that are possible now.
    ///
    /// `fresh` is an ASCII character that no other operation of the execution is offered. Use it as the inserted or
    /// written item, so that values show which operation they came from. After 62 such operations, a long walk applies
    /// only those that do not depend on it, unless [`Convergence::unicode`] is set.
    fn ops(&self, fresh: char) -> Vec<Self::Op>;

    /// Applies a local operation, and returns the message for the other replicas.
    ///
    /// A type that replicates by merges, deltas or a sync protocol can return `None`. For any other type, `None` means
    /// that the operation had no effect that the others need to know.
    fn apply(&mut self, op: &Self::Op) -> Option<Self::Message>;

    /// Applies a message from another replica.
    fn receive(&mut self, message: &Self::Message);

    /// Returns the current value. The search reads it after every input, and walks also skip reads.
    fn value(&self) -> Self::Value;
}
