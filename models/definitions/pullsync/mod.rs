//! Models of pullsync: chains of nodes, a server with damaged records, one exchange at the byte level, the interval
//! set data structure, and walks of a whole cluster.

pub mod chain;
pub mod damage;
mod display;
pub mod intervals;
pub mod large_intervals;
pub mod stream;
pub mod wire;
pub mod world;

/// The restriction of a model whose chunks have no versions, and whose pullers have one peer.
const ONE_VERSION: &str =
    "each address has one payload, and each puller has one peer (pullsync/walks covers more)";
