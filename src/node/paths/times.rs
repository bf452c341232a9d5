//! Chooses a time for each step of a path. Its zones only say that such times exist.
//!
//! Each deadline and each expiry bounds the difference between the times of two steps. The earliest solution of such
//! constraints is found by relaxation, as in the algorithm of Bellman and Ford.

use std::time::Duration;

use concord_checker::cluster::{Action, ActionOf};
use concord_checker::extension::ProtocolExtension as _;

use super::{State, ended_timers};
use crate::Model;
use crate::clocks::Clock;
use crate::cluster::{Adapter, Tick};

/// Requires that `times[later] >= times[earlier] + gap`, in nanoseconds. The gap may be negative.
struct Constraint {
    earlier: usize,
    later: usize,
    gap: i128,
}

/// A clock with the index of the time at which it has started.
struct Started<'a> {
    clock: &'a Clock,
    at: usize,
}

/// Returns the earliest time of each step since the first node's start, or nothing if the path has no clock.
pub(crate) fn times(model: &Model, states: &[State], actions: &[Action<Adapter>]) -> Vec<Duration> {
    if states.iter().all(|state| state.ghost.clocks.is_empty()) {
        return Vec::new();
    }
    // The times are those of the nodes' first starts, then of the initial state, and then of the steps.
    let nodes = states[0].hosts.len();
    let timing = model.protocol.scenario.timing();
    let mut constraints = Vec::new();
    let mut require = |earlier, later, gap| {
        constraints.push(Constraint {
            earlier,
            later,
            gap,
        })
    };
    (0..nodes).for_each(|start| require(start, nodes, 0));
    let mut running = Vec::new();
    follow(&mut running, &states[0], |clock| clock.owner().into());

    for (index, action) in actions.iter().enumerate() {
        let before = &states[index];
        let now = nodes + index + 1;
        require(now - 1, now, 0);
        if before
            .machines()
            .any(|(_, machine)| model.protocol.is_busy(machine))
        {
            require(now, now - 1, 0);
        }
        for started in &running {
            require(now, started.at, -i128::from(timing.deadline(started.clock)));
        }
        let step = action.step();
        if let ActionOf::Tick {
            node,
            tick: Tick::Timeout(name),
        } = step
        {
            for started in running.iter().filter(|it| it.clock.is_timer(*node, name)) {
                require(started.at, now, timing.earliest(started.clock).into());
            }
        }
        for (node, name) in ended_timers(model, before, step) {
            running.retain(|started| !started.clock.is_timer(node, &name));
        }
        match step {
            ActionOf::Deliver { to, from, message } | ActionOf::Lose { to, from, message } => {
                remove(&mut running, Clock::message(*from, *to, message), 0)
            }
            ActionOf::LoseCopy {
                to,
                from,
                message,
                copy,
            }
            | ActionOf::Drop {
                to,
                from,
                message,
                copy,
            } => remove(
                &mut running,
                Clock::message(*from, *to, message),
                (*copy).into(),
            ),
            _ => {}
        }
        // A first start that makes a random choice is a step, but may have happened earlier.
        let is_first_start = |node: u8| {
            let host = &before.hosts[usize::from(node)];
            host.lives == 1 && host.machine.as_ref().is_some_and(|it| it.state.is_none())
        };
        follow(&mut running, &states[index + 1], |clock| {
            if is_first_start(clock.owner()) {
                clock.owner().into()
            } else {
                now
            }
        });
    }
    let times = solve(nodes + states.len(), &constraints).unwrap_or_default();
    let steps = times.into_iter().skip(nodes + 1);
    steps
        .map(|nanos| Duration::from_nanos_u128(nanos.unsigned_abs()))
        .collect()
}

/// Makes the running clocks those of a state. `start` returns the index of the time at which a new clock starts.
fn follow<'a>(running: &mut Vec<Started<'a>>, state: &'a State, start: impl Fn(&Clock) -> usize) {
    let mut earlier = std::mem::take(running);
    for clock in state.ghost.clocks.all() {
        // Both lists have the oldest of equal messages first.
        let position = earlier.iter().position(|started| started.clock == clock);
        let at = position.map_or_else(|| start(clock), |position| earlier.remove(position).at);
        running.push(Started { clock, at });
    }
}

/// Removes the clock of a message, which has the index `copy` among the equal ones.
fn remove(running: &mut Vec<Started<'_>>, clock: Clock, copy: usize) {
    if let Some(first) = running.iter().position(|started| *started.clock == clock) {
        running.remove(first + copy);
    }
}

/// Returns the least solution without a negative time, or `None` if there is no solution.
fn solve(count: usize, constraints: &[Constraint]) -> Option<Vec<i128>> {
    let mut times = vec![0; count];
    for _ in 0..=count {
        let mut has_changed = false;
        for Constraint {
            earlier,
            later,
            gap,
        } in constraints
        {
            let least = times[*earlier] + gap;
            if times[*later] < least {
                times[*later] = least;
                has_changed = true;
            }
        }
        if !has_changed {
            return Some(times);
        }
    }
    None
}
