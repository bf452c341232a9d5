//! Names the property that takes most of the search time of an actor model, if a declaration could memoize it.
//!
//! The properties are timed after the search, on a sample of its states, so that the search loop reads no clock.

use std::time::{Duration, Instant};

use concord_search::bfs::Explored;
use concord_search::counterexample::path::Path;
use concord_search::limits::Stop;
use concord_search::model::{BoundaryPolicy, Description, Kind, NO_DEADLOCK, State};

/// The minimum duration of a search that is worth a hint.
const MIN_DURATION: Duration = Duration::from_secs(2);
const SAMPLES: usize = 64;
/// The minimum number of searched states for each step that is replayed to reach the sample.
const STATES_PER_STEP: usize = 20;

/// Returns the hint for a search that ran for `elapsed` on `threads` threads, if it has one.
pub(super) fn hint(
    model: &Description<'_>,
    explored: &Explored,
    elapsed: Duration,
    threads: usize,
) -> Option<String> {
    let is_main_search = model.guard.is_none() && model.options.beyond == BoundaryPolicy::Cut;
    let states = explored.states();
    if elapsed < MIN_DURATION
        || !is_main_search
        || explored.stop == Some(Stop::Interrupt)
        || model.model.memoizable_predicates() == 0
        || states < SAMPLES * STATES_PER_STEP * explored.layers.len().max(1)
    {
        return None;
    }
    let replay = |id: usize| {
        let path = explored.ancestry.path_to(id as u32);
        let steps = Vec::from_iter(path.into_iter().map(|(step, _)| step));
        Some(Path::of_enabled(model, &steps)?.last().clone())
    };
    let sample = Vec::from_iter((0..states).step_by(states / SAMPLES).filter_map(replay));
    let share = (sample.len() * threads) as f64 / (states + explored.ahead.states) as f64;
    let open = model.compiled.open(&explored.found);
    let name = slower_than(elapsed.mul_f64(share / 2.0), model, open, &sample)?;
    Some(format!(
        "the property {name:?} takes most of the time. If it does not read the network, it is memoized when it is \
         declared with `history_property`, `actors_property` or `actors_and_history_property`"
    ))
}

/// Returns a memoizable property that takes longer than `max` on the whole sample. Only the predicates in `open` are
/// called: the others may fail in states that the search did not evaluate them in.
fn slower_than(
    max: Duration,
    model: &Description<'_>,
    open: u64,
    sample: &[State],
) -> Option<&'static str> {
    let memoizable = model.model.memoizable_predicates() & open;
    let mut properties = model.properties.iter().zip(&model.compiled.claims);
    let slow = properties.find(|(property, compiled)| {
        let time = |state: &State| {
            let start = Instant::now();
            model.holds(compiled.mask().trailing_zeros(), state);
            start.elapsed()
        };
        // The shorter of two calls rarely includes a preemption.
        let times = sample.iter().map(|state| time(state).min(time(state)));
        let has_declaration = matches!(
            property.kind,
            Kind::Always | Kind::Sometimes | Kind::Eventually
        ) && !property.is_transition
            && property.doc.name != NO_DEADLOCK;
        has_declaration && compiled.mask() & memoizable != 0 && times.sum::<Duration>() >= max
    });
    slow.map(|(property, _)| property.doc.name)
}

#[cfg(test)]
mod tests {
    use stateright::Expectation::Always;
    use stateright::actor::ActorModel;

    use super::*;
    use crate::engine::check::Check;

    #[test]
    fn only_an_open_property_without_declared_reads_is_named() {
        let check = Check::actors(ActorModel::<()>::new((), ()))
            .history_property(Always, "memoized", |_, ()| true)
            .sometimes("decided", |_, _| panic!("the search no longer calls this"))
            .always("opaque", |_, _| true);
        let (model, options) = check.erase();
        let model = Description::new(model, options);
        let name = |max| slower_than(max, &model, 0b101, &model.initial());
        assert_eq!(name(Duration::ZERO), Some("opaque"));
        assert_eq!(name(Duration::MAX), None);
    }
}
