//! The concurrent scenarios W1 to W9 (spec section 5) and their possible outcomes.
//!
//! [`outcomes`] explores every order of the atomic steps of [`super::Threads`]. The tests of the thread-safe
//! broadcaster run the same threads on real primitives, and must find the same outcomes if both prefer the same select
//! cases.

use std::collections::{BTreeSet, HashSet};

pub use concord_broadcast::call::Choice;
use concord_broadcast::machine::StateLayout as _;
use stateright::Model as _;

use super::program;
pub use super::scenarios::*;
use super::threads::{Process, Publications, Threads};

/// All possible outcomes of a scenario.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Outcomes {
    /// The outcomes in which all threads ended.
    pub ended: BTreeSet<Outcome>,
    /// The outcomes in which a thread waits forever or the process aborted.
    pub stuck: BTreeSet<Outcome>,
}

/// Returns all possible outcomes of `case`. If several select cases are ready, a step takes the first one in `order`,
/// as the shell's calls do. With an empty `order`, it takes any.
///
/// # Panics
/// Panics if the scenario has more than 2^20 states.
pub fn outcomes(case: &Case, order: &[Choice]) -> Outcomes {
    let threads = Threads::of(case, order);
    let mut outcomes = Outcomes::default();
    let mut seen = HashSet::new();
    let mut open = threads.init_states();
    let mut actions = Vec::new();
    while let Some(process) = open.pop() {
        assert!(seen.len() < 1 << 20, "{} is large", case.name);
        threads.actions(&process, &mut actions);
        if actions.is_empty() {
            outcomes.add(&process);
        }
        let next = actions.drain(..);
        let next = next.filter_map(|action| threads.next_state(&process, action));
        open.extend(next.filter(|next| seen.insert(next.clone())));
    }
    outcomes
}

impl Threads {
    fn of(case: &Case, order: &[Choice]) -> Self {
        let programs = case.threads.iter().map(|calls| program("", calls, false));
        Self {
            capacity: case.capacity,
            programs: programs.collect(),
            pending: case.pending.to_vec(),
            cancelled: case.cancelled,
            publications: Publications::Last,
            order: order.to_vec(),
            keeps_returns: true,
            fair: true,
            drops_with_room: false,
        }
    }
}

impl Outcomes {
    fn add(&mut self, process: &Process) {
        let channel = process.core.channel();
        let counts = channel.counts();
        let calls = process.threads.iter().map(|thread| thread.returns.clone());
        let outcome = Outcome {
            calls: calls.collect(),
            closed: channel.is_closed(),
            dropped: counts.dropped,
            rejected: counts.rejected,
            pending: channel.pending().copied().collect(),
            aborted: process.core.aborted(),
        };
        let ended = process.threads.iter().all(|thread| thread.end.is_some());
        if ended && outcome.aborted.is_none() {
            self.ended.insert(outcome);
        } else {
            self.stuck.insert(outcome);
        }
    }
}
