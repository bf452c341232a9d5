//! Follows the messages of a path, to find the step that sent each.

use std::collections::BTreeMap;

/// For each message in flight, the steps that sent its copies, oldest first. Step 0 is the initial state.
///
/// A state does not tell equal messages apart, so a step has sent those that it has in excess of the known ones.
pub(super) struct Departures<M>(BTreeMap<M, Vec<usize>>);

impl<M: Ord> Departures<M> {
    pub(super) const fn new() -> Self {
        Departures(BTreeMap::new())
    }

    /// Records all messages that are in flight after a step.
    pub(super) fn update(&mut self, step: usize, in_flight: impl IntoIterator<Item = M>) {
        let mut next = BTreeMap::<M, Vec<usize>>::new();
        for message in in_flight {
            let known = self.0.get(&message);
            let steps = next.entry(message).or_default();
            let sent = known.and_then(|known| known.get(steps.len()));
            steps.push(sent.copied().unwrap_or(step));
        }
        self.0 = next;
    }

    /// Returns the step that sent the oldest copy of a message, which stays in flight.
    pub(super) fn oldest(&self, message: &M) -> Option<usize> {
        self.0.get(message)?.first().copied()
    }

    /// Removes the copy of a message with this index, and returns the step that sent it.
    pub(super) fn take(&mut self, message: &M, copy: usize) -> Option<usize> {
        let steps = self.0.get_mut(message)?;
        (copy < steps.len()).then(|| steps.remove(copy))
    }
}
