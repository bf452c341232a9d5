//! The paths on which the lookahead has found its unexpanded states. They give a search without a graph its examples.

use std::sync::Arc;

/// A path as a list that is linked from its end, so that paths share their prefixes. A step is freed with the last
/// unexpanded state below it.
#[derive(Clone, Default)]
pub(super) struct Trail(Option<Arc<Step>>);

struct Step {
    before: Trail,
    /// The index of an initial state, or of a transition among those of its source.
    index: u32,
}

impl Trail {
    /// Returns this path with one more step.
    pub(super) fn then(&self, index: u32) -> Self {
        let before = self.clone();
        Trail(Some(Arc::new(Step { before, index })))
    }

    /// Returns the index of the initial state, and then that of each transition.
    pub(super) fn indices(&self) -> Vec<u32> {
        let steps = std::iter::successors(self.0.as_deref(), |step| step.before.0.as_deref());
        let mut indices = Vec::from_iter(steps.map(|step| step.index));
        indices.reverse();
        indices
    }
}

impl Drop for Step {
    fn drop(&mut self) {
        // Recursion would overflow the stack on a long path.
        let mut before = self.before.0.take();
        while let Some(mut step) = before.and_then(Arc::into_inner) {
            before = step.before.0.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_trail_is_dropped_up_to_its_shared_prefix() {
        let prefix = Trail::default().then(4).then(2);
        let sibling = prefix.then(7);
        let long = (0..1_000_000).fold(prefix, |trail, index| trail.then(index));
        assert_eq!(long.indices()[..4], [4, 2, 0, 1]);
        drop(long);
        assert_eq!(sibling.indices(), [4, 2, 7]);
    }
}
