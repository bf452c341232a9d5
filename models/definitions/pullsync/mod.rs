//! Models of pullsync: chains of nodes, a server with damaged records, one exchange at the byte level, and the interval
//! set data structure.

pub mod chain;
pub mod damage;
mod display;
pub mod intervals;
pub mod large_intervals;
pub mod stream;
pub mod wire;
