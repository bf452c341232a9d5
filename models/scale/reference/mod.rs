//! The drivers of the reference cores, which have the seeded bugs that `Strategies` select. Nodes do not run them.

pub(super) mod causal;
pub(super) mod counter;
