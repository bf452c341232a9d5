//! Derives the real-time order of a history's events from their timestamps.

use concord_conformance::time::Time;

use super::record::Taken;
use crate::values::is_relevant;
use crate::{History, LogError, Operation, Outcome};

/// The times of an operation's invocation and completion.
pub(super) type Times = [Taken<Time>; 2];

fn known(time: &Taken<Time>) -> Option<Time> {
    *time.as_ref().ok()?
}

/// Returns whether the times contradict the order of the file, as when the logs of several clients were concatenated.
pub(super) fn has_times_out_of_order(history: &History, times: &[Times]) -> bool {
    let mut events = Vec::new();
    for (operation, [start, end]) in history.operations.iter().zip(times) {
        events.extend(known(start).map(|time| (time.scale, operation.invoked.position, time)));
        events.extend(known(end).map(|time| (time.scale, operation.end(), time)));
    }
    events.sort_unstable();
    !events.is_sorted_by_key(|&(_, _, time)| time)
}

/// Sets each event's position to the rank of its timestamp, so that events with equal timestamps are concurrent.
pub(super) fn by_time(history: &mut History, times: &[Times]) -> Result<(), LogError> {
    let mut ranked = Vec::from_iter(times.iter().flatten().filter_map(known));
    let scale = ranked.first().map(|time| time.scale);
    ranked.sort_unstable();
    ranked.dedup();
    for (operation, times) in history.operations.iter_mut().zip(times) {
        check_needed(operation, times)?;
        if times
            .iter()
            .filter_map(known)
            .any(|time| Some(time.scale) != scale)
        {
            let why = "the time is not comparable with the first one: \
                       use only numbers, only dates with a time zone, or only dates without";
            return Err(operation.error(why));
        }
        let [start, end] = times.each_ref().map(known);
        let rank = |time| ranked.partition_point(|&other| Some(other) < time) as u64;
        operation.invoked.position = rank(start.or(end));
        if let Some(completed) = &mut operation.completed {
            completed.position = rank(end.or(start));
        }
    }
    history.end = ranked.len() as u64;
    Ok(())
}

/// Fails if an operation lacks a time that may affect the verdict.
fn check_needed(operation: &Operation, [start, end]: &Times) -> Result<(), LogError> {
    for (time, is_needed, event) in [
        (start, is_relevant(operation), "invocation"),
        (end, operation.outcome == Outcome::Ok, "completion"),
    ] {
        if is_needed && time.clone()?.is_none() {
            return Err(operation.error(format_args!(
                "the {event} has no field \"time\", and the order of the records is not that of the events"
            )));
        }
    }
    Ok(())
}
