//! A discrete-event simulation of thousands of replicas under churn, partitions and loss.
//!
//! Clients write and faults strike for [`WORKLOAD_MS`]. After that only packet loss continues, and the run ends once
//! every replica holds all acknowledged writes. Time is simulated, and all randomness comes from the seed.
//!
//! `engine` schedules events and checks convergence, and `network` carries packets and timers. Each system's driver
//! replaces its adapter: it translates to and from the core, and decides only which peer to ask and when to retry.

mod causal;
mod counter;
mod engine;
mod mailboxes;
mod network;
mod outcome;
mod pullsync;
mod scenario;
mod topology;

pub use causal::CAUSAL_RESTRICTION;
pub use outcome::{Faults, Outcome, Traffic, Verdict};
pub use scenario::{Core, DEADLINE_MS, OutOfRange, Scenario, WORKLOAD_MS};

/// Runs a scenario on the cores that nodes run, as `concord simulate --replicas` does. Calls `should_stop` before each
/// event with the simulated time in milliseconds.
///
/// # Errors
/// Returns the error of [`Scenario::validate`] if the scenario is out of range.
pub fn simulate(
    core: Core,
    scenario: &Scenario,
    should_stop: &mut dyn FnMut(u64) -> bool,
) -> Result<Outcome, OutOfRange> {
    scenario.validate(core)?;
    Ok(match core {
        Core::Counter => engine::run::<counter::Counter>(scenario, should_stop),
        Core::Causal => engine::run::<causal::Causal>(scenario, should_stop),
        Core::Pullsync => engine::run::<pullsync::Pullsync>(scenario, should_stop),
    })
}
