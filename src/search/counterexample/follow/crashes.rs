//! Moves a saved crash through the steps around it, because an edit can move the effects that it has separated.

use crate::simulator::{Event, EventKind, MAX_CRASH_POINT};

/// The number of steps before the saved one at which a sweep begins.
const EARLIER_STEPS: usize = 16;
/// The number of steps after the saved one at which it ends.
const LATER_STEPS: usize = 4_000;
/// The number of later steps of one sort, such as the ticks of one timer, after which they are *routine*.
/// Those crash only if they have crash points, as the one tick among many that writes a file has.
const MAX_REPEATS: usize = 8;
/// The maximum number of routine steps that crash. Heartbeats have crash points too.
const MAX_ROUTINE_STEPS: usize = 16;

/// The maximum number of cuts of a saved write that are tried.
const MAX_CUTS: u32 = 512;

/// Returns the number of consecutive seeds that give all cuts of a write, if the text of a step says that its crash has
/// struck "after 3 of 9 bytes".
#[must_use]
pub fn cut_count(text: &str) -> Option<u32> {
    let (_, crash) = text.rsplit_once(" after ")?;
    let (_, length) = crash.split_once(" bytes")?.0.split_once(" of ")?;
    length.parse().ok().map(|length| MAX_CUTS.min(length))
}

/// A position in the sweep of one crash, which tries each crash point of a step, and then a crash after that step.
#[derive(Clone, Copy)]
pub struct Sweep<'a> {
    pub(super) saved: &'a Event,
    /// The index of the saved event in its script.
    pub(super) index: usize,
    /// The index of the first step that may crash.
    step: usize,
    pub(super) point: u32,
    /// The number of routine steps whose points have all been tried.
    routine_steps: usize,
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
            routine_steps: 0,
        })
    }

    /// Describes the crashes that a sweep tries.
    #[must_use]
    pub fn extent() -> String {
        format!(
            "crashes from {EARLIER_STEPS} steps before a saved one to {LATER_STEPS} after it \
             (but in only {MAX_ROUTINE_STEPS} routine steps, such as heartbeats), up to {MAX_CUTS} cuts of a saved write,"
        )
    }

    pub(super) fn max_steps(self) -> usize {
        self.index + LATER_STEPS
    }

    /// Returns whether an event that follows the steps in `taken` gets the crash point.
    pub(super) fn applies_to(self, event: &Event, taken: &[Event]) -> bool {
        event.node == self.saved.node
            && event.crash_point == 0
            && taken.len() >= self.step
            && (self.routine_steps < MAX_ROUTINE_STEPS || !self.is_routine(event, taken))
    }

    /// Returns the next position, after the last step in `taken` has had the crash point. Returns `None` if the crash
    /// waits for a later step.
    pub(super) fn next(mut self, taken: &[Event]) -> Option<Self> {
        let (last, earlier) = taken.split_last()?;
        let is_routine = self.is_routine(last, earlier);
        // An event loses its point if its step has fewer.
        if (1..MAX_CRASH_POINT).contains(&last.crash_point) {
            self.step = earlier.len();
            self.point += 1;
        } else if is_routine && self.point == 1 {
            return None;
        } else {
            self.step = taken.len();
            self.point = 1;
            self.routine_steps += usize::from(is_routine);
        }
        Some(self)
    }

    fn is_routine(self, event: &Event, taken: &[Event]) -> bool {
        let later = taken.iter().skip(self.index);
        let mut repeats = later.filter(|other| sort(other) == sort(event));
        repeats.nth(MAX_REPEATS - 1).is_some()
    }
}

/// Returns what the repeats of an event have in common. The names of timers often end in a serial number.
fn sort(event: &Event) -> (EventKind, u8, Option<&str>) {
    let name = event.name.as_deref();
    let stem = name.map(|name| name.trim_end_matches(|char: char| char.is_ascii_digit()));
    (event.kind, event.node, stem)
}
