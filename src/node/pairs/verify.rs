//! Checks that an invariant is inductive. It reads the rows, and shares only `System` and `Stage` with the computation.

use std::collections::BTreeMap;

use fixedbitset::FixedBitSet;

use super::Unproved;
use super::invariant::{Invariant, Relation};
use super::pause::Pause;
use super::stage::Stage;
use super::system::{Fact, Input, Move, System};

/// The start of the reason for an invariant that is not inductive.
pub const NOT_INDUCTIVE: &str = "a bug in concord: the computed invariant is not inductive";

/// Fails unless the invariant is symmetric, has every initial state, and every move keeps it.
pub(super) fn verify(
    system: &mut System,
    invariant: &Invariant,
    pause: &Pause,
) -> Result<(), Unproved> {
    let first = pairs_of(invariant, &Stage::default())?;
    let mut earlier = FixedBitSet::new();
    for node in 0..system.nodes() {
        let frame = earlier.clone();
        for start in system.starts(node)? {
            require_move(first, &start, &frame)?;
            created(&start).for_each(|fact| earlier.grow_and_insert(fact));
        }
    }
    for (stage, pairs) in invariant {
        for fact in 0..system.fact_count() {
            pause.point()?;
            require((pairs.row(fact).ones()).all(|other| pairs.row(other).contains(fact)))?;
        }
        for node in 0..system.nodes() {
            verify_node(system, invariant, stage, node, pause)?;
        }
    }
    Ok(())
}

fn verify_node(
    system: &System,
    invariant: &Invariant,
    stage: &Stage,
    node: usize,
    pause: &Pause,
) -> Result<(), Unproved> {
    let pairs = pairs_of(invariant, stage)?;
    // The frames of the moves to each other stage.
    let mut exits = BTreeMap::<Stage, FixedBitSet>::new();
    for state in system.states[node].ones() {
        let row = pairs.row(state);
        if !row.contains(state) {
            continue;
        }
        pause.point()?;
        let timers = (0..system.ticks(state).len()).map(Input::Timer);
        let messages = Vec::from_iter(system.inboxes[node].intersection(row).map(Input::Receive));
        let others = stage.faults(system, node).chain(stage.call(system, state));
        for input in timers.chain(messages).chain(others) {
            // The frame has every fact of a state in which the input is enabled.
            let mut frame = row.clone();
            if let Input::Receive(message) = input {
                frame.intersect_with(pairs.row(message));
            }
            if system
                .states
                .iter()
                .any(|states| states.is_disjoint(&frame))
            {
                continue;
            }
            frame.remove(state);
            // Liveness was checked on the known moves, so these must be all.
            for result in &**system.known_moves(state, input).ok_or(NOT_INDUCTIVE)? {
                for next in stage.after(system, state, input, result) {
                    require_move(pairs_of(invariant, &next)?, result, &frame)?;
                    if next != *stage {
                        exits.entry(next).or_default().union_with(&frame);
                    }
                }
            }
        }
    }
    for (next, frame) in exits {
        for fact in frame.ones() {
            let mut kept = frame.clone();
            kept.intersect_with(pairs.row(fact));
            require(kept.is_subset(pairs_of(invariant, &next)?.row(fact)))?;
        }
    }
    Ok(())
}

/// Requires that each fact that a move creates is paired with the others and with the frame.
fn require_move(pairs: &Relation, result: &Move, frame: &FixedBitSet) -> Result<(), Unproved> {
    for fact in created(result) {
        require(frame.is_subset(pairs.row(fact)))?;
        require(created(result).all(|other| pairs.row(fact).contains(other)))?;
    }
    Ok(())
}

fn created(result: &Move) -> impl Iterator<Item = Fact> {
    result.sends.iter().copied().chain([result.after])
}

fn pairs_of<'a>(invariant: &'a Invariant, stage: &Stage) -> Result<&'a Relation, Unproved> {
    invariant.get(stage).ok_or_else(|| NOT_INDUCTIVE.to_owned())
}

fn require(condition: bool) -> Result<(), Unproved> {
    condition
        .then_some(())
        .ok_or_else(|| NOT_INDUCTIVE.to_owned())
}
