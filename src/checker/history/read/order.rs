//! Derives the real-time order of a history's events from their timestamps.

use std::iter;

use serde_json::Number;

use crate::history::{Event, History, LogError, Operation};

/// Returns a sort key that orders integer and fractional timestamps exactly.
fn instant(time: &Number) -> (i128, u64) {
    match (time.as_i128(), time.as_f64()) {
        (None, Some(real)) => (real.floor() as i128, (real - real.floor()).to_bits()),
        (integer, _) => (integer.unwrap_or_default(), 0),
    }
}

fn events(operation: &Operation) -> impl Iterator<Item = &Event> {
    iter::once(&operation.invoked).chain(&operation.completed)
}

/// Returns whether all events have times and these contradict the order of the file, as when the logs of several clients
/// were concatenated.
pub(super) fn has_times_out_of_order(history: &History) -> bool {
    let events = history.operations.iter().flat_map(events);
    let times = events.map(|event| Some((event.position, instant(event.time.as_ref()?))));
    times.collect::<Option<Vec<_>>>().is_some_and(|mut times| {
        times.sort_unstable();
        !times.is_sorted_by_key(|&(_, time)| time)
    })
}

/// Sets each event's position to the rank of its timestamp, so that events with equal timestamps are concurrent.
pub(super) fn by_time(history: &mut History) -> Result<(), LogError> {
    let mut times = Vec::new();
    for operation in &history.operations {
        for event in events(operation) {
            let why = "merging files or intervals needs a numeric \"time\" on each invocation and completion";
            times.push(instant(
                event.time.as_ref().ok_or_else(|| operation.error(why))?,
            ));
        }
    }
    times.sort_unstable();
    times.dedup();
    for operation in &mut history.operations {
        for event in iter::once(&mut operation.invoked).chain(&mut operation.completed) {
            let time = event.time.as_ref().map(instant);
            event.position = times.partition_point(|&other| Some(other) < time) as u64;
        }
    }
    history.end = times.len() as u64;
    Ok(())
}
