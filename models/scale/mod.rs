//! A discrete-event simulation of thousands of replicas under churn, partitions and loss.
//!
//! Clients write and faults strike for [`WORKLOAD_MS`]. Then only loss goes on, and the run ends once every replica
//! holds what the clients were acknowledged. Time is simulated and all randomness comes from the seed.
//!
//! `engine` schedules and judges, `network` carries packets and timers. The driver of a system stands in for its
//! adapter: it translates to and from the core, and decides only whom to ask and when to try again.

mod causal;
mod counter;
mod engine;
mod network;
mod outcome;
mod pullsync;
mod scenario;
mod topology;

pub use outcome::{Faults, Outcome, Traffic, Verdict};
pub use scenario::{Core, DEADLINE_MS, OutOfRange, Scenario, WORKLOAD_MS};

/// Runs a scenario. `should_stop` is asked before each event, with the simulated time in milliseconds.
///
/// # Errors
/// Those of [`Scenario::validate`].
pub fn simulate(
    core: Core,
    scenario: &Scenario,
    mut should_stop: impl FnMut(u64) -> bool,
) -> Result<Outcome, OutOfRange> {
    scenario.validate(core)?;
    Ok(run(core, scenario, &mut should_stop))
}

/// Not generic, so that callers do not compile the drivers again.
fn run(core: Core, scenario: &Scenario, should_stop: &mut dyn FnMut(u64) -> bool) -> Outcome {
    match core {
        Core::Counter(how) => engine::run::<counter::Counter>(how, scenario, should_stop),
        Core::Causal(how) => engine::run::<causal::Causal>(how, scenario, should_stop),
        Core::Pullsync(how) => engine::run::<pullsync::Pullsync>(how, scenario, should_stop),
    }
}
