//! Models that checkers are commonly shown with: small to state, of known size, and none of them made
//! for this one.

pub mod gossip;
pub mod grid;
pub mod paxos;
pub mod promela;
pub mod two_phase;
