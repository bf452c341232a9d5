//! Classic model checking examples: small, of known size, and not designed for this checker.

pub mod gossip;
pub mod grid;
pub mod paxos;
pub mod promela;
pub mod two_phase;
