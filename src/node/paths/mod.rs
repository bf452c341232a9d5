//! Relates the paths of the search to executions of the real network: their fairness, their times, and whether they
//! exist there at all.

mod merges;
mod times;

use concord_checker::cluster::{self, Action, ActionOf, Cause, Protocol as _, letter};

pub(crate) use self::times::times;
use crate::Model;
use crate::cluster::{Adapter, Phase, Tick, input};
use crate::properties::table::QUIESCES;
use crate::step::Timer;

type State = cluster::State<Adapter>;

/// A timer's node and name.
pub(crate) type TimerId = (u8, Option<String>);

/// Returns the timers with a duration that a transition fires, restarts or cancels. Each of these is fair to the timer:
/// traffic that keeps restarting a timer can keep it from firing forever.
pub(crate) fn ended_timers(model: &Model, state: &State, action: &Action<Adapter>) -> Vec<TimerId> {
    let Some((node, Cause::Event(event))) = model.cause(state, action) else {
        return Vec::new();
    };
    let node = node as u8;
    let mut ended = Vec::new();
    // The handler may wait for a random choice, and so have no result yet.
    if let cluster::Event::Tick(Tick::Timeout(name)) = &event {
        ended.push((node, name.clone()));
    }
    if let Some(machine) = state.machine(node.into())
        && let Some(before) = &machine.state
        && before.timers.iter().any(|timer| timer.duration.is_some())
        && let Some(input) = input(event)
    {
        let adapter = &model.protocol;
        let reaction = adapter.table.react(&adapter.step_of(machine, input));
        let is_ended = |timer: &&Timer| {
            let after = reaction.after.as_ref();
            after.is_some_and(|after| timer.is_ended(&after.timers, &reaction.answer.resets))
        };
        let timers = before.timers.iter().filter(is_ended);
        ended.extend(timers.map(|timer| (node, timer.name.clone())));
    }
    ended.dedup();
    ended
}

/// Returns why a counterexample exists only because of a restriction of the search.
pub(crate) fn spurious(
    model: &Model,
    property: &str,
    states: &[State],
    actions: &[Action<Adapter>],
    cycle_start: Option<usize>,
) -> Option<String> {
    cycle_start
        .and_then(|start| starved_timer(model, property, &states[start..], &actions[start..]))
        .or_else(|| merges::reliance(model, states, actions, cycle_start))
}

/// Describes a timer that is set in a cycle, but never ends there. The search is fair to every timer that can fire, so
/// a restriction holds this one back.
fn starved_timer(
    model: &Model,
    property: &str,
    states: &[State],
    actions: &[Action<Adapter>],
) -> Option<String> {
    let mut ended = Vec::new();
    for (state, action) in states.iter().zip(actions) {
        ended.extend(ended_timers(model, state, action));
        if let ActionOf::Tick {
            node,
            tick: Tick::Timer(name),
        } = action
        {
            ended.push((*node, name.clone()));
        }
    }
    let adapter = &model.protocol;
    let mut held_back = None;
    for (node, machine) in states.iter().flat_map(State::machines) {
        let node = node as u8;
        let Some(state) = machine
            .state
            .as_ref()
            .filter(|_| machine.phase == Phase::Idle)
        else {
            continue;
        };
        for timer in &state.timers {
            let tick = adapter.tick_text(&Tick::Timer(timer.name.clone()));
            let subject = format!("{tick} at {}", letter(node));
            if !adapter.is_exhausted(machine, timer) {
                if !ended.contains(&(node, timer.name.clone())) {
                    held_back.get_or_insert((subject, timer.duration.is_some()));
                }
            } else if property != QUIESCES {
                // `quiesces` is about the time after the last firing.
                return Some(format!(
                    "at the end of this path the bound `timer_firings` keeps {subject} from firing"
                ));
            }
        }
    }
    // Counterexamples on the simplified network are only replayed.
    let (subject, has_duration) = held_back.filter(|_| !adapter.is_simplified)?;
    Some(if has_duration && !adapter.scenario.delays_timeouts() {
        format!("at the end of this path the time stands still before {subject} can fire")
    } else {
        format!(
            "at the end of this path {subject} does not fire only because it waits for messages"
        )
    })
}
