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
mod reference;
mod scenario;
mod topology;

use concord_systems as systems;

pub use causal::CAUSAL_RESTRICTION;
pub use outcome::{Faults, Outcome, Traffic, Verdict};
pub use scenario::{Core, DEADLINE_MS, OutOfRange, Scenario, WORKLOAD_MS};

/// Runs a scenario on the cores that nodes run, as `concord simulate --replicas` does. Calls `should_stop` before each
/// event with the simulated time in milliseconds.
///
/// Strategies of `counter` and `causal` select seeded bugs in their reference cores. With any but the correct ones, this
/// function is therefore equivalent to [`simulate`].
///
/// # Errors
/// Returns the error of [`Scenario::validate`] if the scenario is out of range.
pub fn simulate_nodes(
    core: Core,
    scenario: &Scenario,
    should_stop: &mut dyn FnMut(u64) -> bool,
) -> Result<Outcome, OutOfRange> {
    scenario.validate(core)?;
    Ok(match core {
        Core::Counter(systems::counter::Strategies::CORRECT) => {
            engine::run::<counter::Counter>((), scenario, should_stop)
        }
        Core::Causal(systems::causal::Strategies::CORRECT) => {
            engine::run::<causal::Causal>((), scenario, should_stop)
        }
        _ => run(core, scenario, should_stop),
    })
}

/// Like [`simulate_nodes`], but always runs the reference cores of `counter` and `causal`.
///
/// # Errors
/// Returns the error of [`Scenario::validate`] if the scenario is out of range.
pub fn simulate(
    core: Core,
    scenario: &Scenario,
    mut should_stop: impl FnMut(u64) -> bool,
) -> Result<Outcome, OutOfRange> {
    scenario.validate(core)?;
    Ok(run(core, scenario, &mut should_stop))
}

/// Runs a scenario for [`simulate`]. It is not generic, so that callers do not compile the drivers again.
fn run(core: Core, scenario: &Scenario, should_stop: &mut dyn FnMut(u64) -> bool) -> Outcome {
    match core {
        Core::Counter(how) => {
            engine::run::<reference::counter::Counter>(how, scenario, should_stop)
        }
        Core::Causal(how) => engine::run::<reference::causal::Causal>(how, scenario, should_stop),
        Core::Pullsync(how) => engine::run::<pullsync::Pullsync>(how, scenario, should_stop),
    }
}
