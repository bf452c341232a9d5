//! The test suite's Paxos model, with properties that declare which parts of the state they read.

use classics::paxos::{System, is_linearizable, is_value_read};
pub(crate) use classics::paxos::{system, with_properties};
use concord::Check;
use stateright::Expectation::Always;

/// Adds the properties with declared reads, except the one that reads the network.
pub(crate) fn with_declared_reads(system: System) -> Check<System> {
    Check::new(system)
        .unbounded()
        .history_property(Always, "linearizable", |_, history| {
            is_linearizable(history)
        })
        .sometimes("value_is_read", is_value_read)
}
