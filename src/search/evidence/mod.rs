//! Tests whether a state's `Hash` writes exactly what `#[derive(Hash)]` would for the value that its `Debug` shows.
//!
//! A `Hash` that omits a field gives different states one fingerprint, and the search then skips all but one of them.
//! The omission shows in any single state that has the field, so the test needs no pair of states that collide.
//!
//! Passing is evidence and not proof. The test cannot notice a field that `Debug` hides too, or a `Hash` that agrees
//! with a derived one on all the states that are examined.

mod matching;
mod shapes;
#[cfg(test)]
mod tests;
mod text;
mod variants;
mod writes;

use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, PoisonError};

use shapes::Shapes;
use variants::Variants;

/// What the states of one search have shown about their `Hash`.
#[derive(Default)]
pub(crate) struct Evidence {
    shapes: Shapes,
    variants: Mutex<Variants>,
}

impl Evidence {
    /// Records the state's shape, and returns whether any of it is new.
    ///
    /// This is cheap enough to call for every state, and returns `true` a few thousand times at most.
    #[inline]
    pub(crate) fn has_new_shape<S: Hash + ?Sized>(&self, state: &S) -> bool {
        self.shapes.insert(state)
    }

    /// Compares the writes of the state's `Hash` with its `Debug` text, and with the states examined before.
    ///
    /// # Errors
    ///
    /// If they differ. The error is a clause that continues "`Hash` is not trusted, because".
    pub(crate) fn examine(&self, state: &dyn Examined) -> Result<(), String> {
        let text = text::format(state)?;
        let writes = writes::record(state);
        let runs = matching::compare(&text, &writes)?;
        let mut variants = self.variants.lock().unwrap_or_else(PoisonError::into_inner);
        variants.check(runs)
    }
}

/// An object-safe `Debug + Hash`, so that the examination is not compiled again for each type of state.
pub(crate) trait Examined: Debug {
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

impl<T: Debug + Hash + ?Sized> Examined for T {
    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}
