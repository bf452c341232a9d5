//! Keeps a large state for [comparison](crate::identifier) as the step that leads to it.
//!
//! Siblings then share one copy of their parent, and a state without a new successor needs no copy. A comparison takes
//! the step again.

use std::any::Any;
use std::cell::OnceCell;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::panic::resume_unwind;
use std::sync::Arc;

use super::audit;
use super::fingerprint::Hashing;
use super::identifier::{Probe, StoredValue};

/// The size above which a state is kept as a step. Smaller ones are too many to take their steps again.
pub(crate) const LARGE: usize = 128;

/// The step by which a search has reached a state.
pub struct Origin<'a, S> {
    pub(crate) parent: &'a S,
    /// The copy of the parent, once one of its successors is kept.
    pub(crate) copy: &'a OnceCell<Arc<S>>,
    /// The index of the action in the parent's list.
    pub(crate) position: u32,
}

/// The kept form of an [`Origin`].
#[derive(Debug)]
struct Step<S> {
    parent: Arc<S>,
    position: u32,
}

impl<S: Clone> Clone for Step<S> {
    /// Copies the parent too, because the table copies a value to move it in the heap.
    fn clone(&self) -> Self {
        Step {
            parent: Arc::new(S::clone(&self.parent)),
            position: self.position,
        }
    }
}

/// A state with its origin, and the means to take a kept step.
pub(crate) struct Successor<'a, S> {
    pub(crate) state: &'a S,
    pub(crate) origin: Origin<'a, S>,
    pub(crate) hashing: Hashing,
    pub(crate) take: &'a dyn Fn(&S, u32) -> Option<S>,
}

impl<S: Debug> Debug for Successor<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state.fmt(f)
    }
}

impl<S: Any + Clone + Debug + Hash + PartialEq + Send + Sync> Probe for Successor<'_, S> {
    fn equals(&self, kept: &dyn Any) -> bool {
        let Some(step) = kept.downcast_ref::<Step<S>>() else {
            return Probe::equals(&self.state, kept);
        };
        let hash = |state: &S| self.hashing.transient(state);
        match (self.take)(&step.parent, step.position) {
            Some(kept) if kept == *self.state => true,
            Some(kept) if hash(&kept) == hash(self.state) => false,
            _ => resume_unwind(Box::new(audit::different_step(&step.parent))),
        }
    }

    fn write_kept(&self, kept: &dyn StoredValue, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let step = (kept as &dyn Any).downcast_ref::<Step<S>>();
        match step.and_then(|step| (self.take)(&step.parent, step.position)) {
            Some(state) => state.fmt(f),
            None => kept.fmt(f),
        }
    }

    fn keep(&self) -> Box<dyn StoredValue> {
        Probe::keep(&self.state)
    }

    fn keep_compactly(&self) -> Box<dyn StoredValue> {
        let copy = || Arc::new(S::clone(self.origin.parent));
        Box::new(Step {
            parent: Arc::clone(self.origin.copy.get_or_init(copy)),
            position: self.origin.position,
        })
    }

    fn bytes(&self) -> usize {
        // The extent of the exact comparison must not depend on the order of the search.
        Probe::bytes(&self.state)
    }
}
