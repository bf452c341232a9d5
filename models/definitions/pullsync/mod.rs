//! Models of pullsync: chains of nodes, a server with damaged records, one exchange at the byte level, the interval
//! set data structure, and walks of a whole cluster.

pub mod chain;
pub mod damage;
mod display;
pub mod intervals;
pub mod large_intervals;
pub mod stream;
pub mod walks;
pub mod wire;

/// The restriction of a model that runs `Node::new` or its parts. Only `pullsync/bins` and the walks run the core with
/// versions.
const WITHOUT_VERSIONS: &str =
    "nodes neither merge versions nor defer offers (pullsync/walks covers the shipped node)";
