//! Moves a saved crash through the steps around it, because an edit can move the effects that it has separated.

use concord_search::simulator::{Event, EventKind, MAX_CRASH_POINT};

/// The number of steps before the saved one at which a sweep begins.
const EARLIER_STEPS: usize = 16;
/// The number of steps after the saved one at which it ends.
const LATER_STEPS: usize = 1_000;
/// The number of later steps of one sort, such as the ticks of one timer, that it tries.
const MAX_REPEATS: usize = 8;

/// A position in the sweep of one crash, which tries each crash point of a step, and then a crash after that step.
#[derive(Clone, Copy)]
pub struct Sweep<'a> {
    pub(super) saved: &'a Event,
    /// The index of the saved event in its script.
    pub(super) index: usize,
    /// The index of the first step that may crash.
    step: usize,
    pub(super) point: u32,
}

impl<'a> Sweep<'a> {
    /// Returns the first position for the event at this index, if it is a crash or ends in one.
    #[must_use]
    pub fn of(events: &'a [Event], index: usize) -> Option<Self> {
        let saved = &events[index];
        (saved.crash_point > 0 || saved.kind == EventKind::Crash).then_some(Sweep {
            saved,
            index,
            step: index.saturating_sub(EARLIER_STEPS),
            point: 1,
        })
    }

    pub(super) fn max_steps(self) -> usize {
        self.index + LATER_STEPS
    }

    /// Returns whether the crash strikes an event that follows the steps in `taken`.
    pub(super) fn strikes(self, event: &Event, taken: &[Event]) -> bool {
        let later = taken.iter().skip(self.index);
        event.node == self.saved.node
            && event.crash_point == 0
            && taken.len() >= self.step
            && later.filter(|other| sort(other) == sort(event)).count() < MAX_REPEATS
    }

    /// Returns the next position, after the crash has struck the last of the steps in `taken`.
    pub(super) fn next(mut self, taken: &[Event]) -> Self {
        let last = taken.len() - 1;
        // An event loses its point if its step has fewer.
        if (1..MAX_CRASH_POINT).contains(&taken[last].crash_point) {
            self.step = last;
            self.point += 1;
        } else {
            self.step = last + 1;
            self.point = 1;
        }
        self
    }
}

/// Returns what the repeats of an event have in common. The names of timers often end in a serial number.
fn sort(event: &Event) -> (EventKind, u8, Option<&str>) {
    let name = event.name.as_deref();
    let stem = name.map(|name| name.trim_end_matches(|char: char| char.is_ascii_digit()));
    (event.kind, event.node, stem)
}
