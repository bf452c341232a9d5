//! Proves replicated data types for any number of replicas, operations and values.
//!
//! [`provable`] compiles a module twice. One form is the ordinary code that you ship. In the other, integers and maps
//! are terms of an SMT solver. A [`Proof`] derives the steps of an induction from that form, and has z3 or cvc5 decide
//! them. `docs/use/code/prove.md` is the manual.

mod collections;
mod comparison;
mod context;
mod coverage;
mod data;
mod execution;
mod induction;
mod order;
pub mod prelude;
mod proof;
mod property;
mod prover;
mod replica;
mod report;
mod rules;
mod search;
mod shape;
mod smt;
#[cfg(feature = "registry")]
mod subject;
mod symbolic;
mod text;
mod traits;
mod unrolling;
mod vacuity;
mod value;
mod watch;
mod world;

pub use concord_prove_macros::provable;
pub use proof::Proof;
pub use replica::{op_replica, state_replica};
pub use report::{Report, Verdict};
pub use text::Provable;
