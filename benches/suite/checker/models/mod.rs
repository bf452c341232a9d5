//! Models as users write them: ordinary collections, derived traits, and nothing packed by hand.

pub(crate) mod bakery;
pub(crate) mod commit;
pub(crate) mod election;
pub(crate) mod paxos;
pub(crate) mod quorum;
pub(crate) mod replicated_log;
