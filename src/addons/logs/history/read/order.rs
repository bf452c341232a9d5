//! Derives the real-time order of a history's events from their timestamps.

use std::collections::BTreeMap;

use concord_search::limits::Clock;

use super::record::Taken;
use crate::conformance::time::{Scale, Time};
use crate::history::values::is_relevant;
use crate::history::{History, LogError, Outcome, Stop};

/// One of the two events of an operation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Invocation,
    Completion,
}

/// The timestamps of a history's events. An event is identified by the index of its operation and its side.
#[derive(Default)]
pub(super) struct Times {
    /// The known times, in the order of the records.
    known: Vec<(Time, u32, Side)>,
    /// The times that are not understood. They are errors only if the events must be ordered by time.
    errors: BTreeMap<(usize, Side), LogError>,
    /// The time of the latest record in each scale.
    latest: BTreeMap<Scale, Time>,
    /// Whether the times contradict the order of the records, as when the logs of several clients were concatenated.
    pub(super) are_out_of_order: bool,
}

impl Times {
    /// Makes room for the two times of a record, within the limits of a clock.
    pub(super) fn reserve(&mut self, clock: &Clock<'_>) -> Result<(), Stop> {
        clock.reserve(&mut self.known, 2)
    }

    pub(super) fn add(&mut self, index: usize, side: Side, time: Taken<Time>) {
        match time {
            Ok(Some(time)) => {
                let previous = self.latest.insert(time.scale, time);
                self.are_out_of_order |= previous > Some(time);
                let index = u32::try_from(index).expect("the operations would take a terabyte");
                self.known.push((time, index, side));
            }
            Ok(None) => {}
            Err(error) => _ = self.errors.insert((index, side), error),
        }
    }

    /// Sets each event's position to the rank of its timestamp, so that events with equal timestamps are concurrent.
    pub(super) fn order(mut self, history: &mut History) -> Result<(), LogError> {
        let scale = self.known.first().map(|(time, ..)| time.scale);
        let mut others = self.known.iter();
        if let Some((_, index, _)) = others.find(|(time, ..)| Some(time.scale) != scale) {
            let why = "the time is not comparable with the first one: \
                       use only numbers, only dates with a time zone, or only dates without";
            return Err(history.operations[*index as usize].error(why));
        }
        self.known.sort_unstable_by_key(|(time, ..)| *time);
        let mut ranks = vec![[None; 2]; history.operations.len()];
        history.end = 0;
        for simultaneous in self.known.chunk_by(|one, other| one.0 == other.0) {
            for &(_, index, side) in simultaneous {
                ranks[index as usize][side as usize] = Some(history.end);
            }
            history.end += 1;
        }
        for (index, [start, end]) in ranks.into_iter().enumerate() {
            let operation = &mut history.operations[index];
            let (side, event) = if start.is_none() && is_relevant(operation) {
                (Side::Invocation, "invocation")
            } else if end.is_none() && operation.outcome == Outcome::Ok {
                (Side::Completion, "completion")
            } else {
                // No verdict depends on a time that is still missing.
                operation.invoked.position = start.or(end).unwrap_or(0);
                if let Some(completed) = &mut operation.completed {
                    completed.position = end.or(start).unwrap_or(0);
                }
                continue;
            };
            return Err(self.errors.remove(&(index, side)).unwrap_or_else(|| {
                operation.error(format_args!(
                    "the {event} has no field \"time\", and the order of the records is not that of the events"
                ))
            }));
        }
        Ok(())
    }
}
