//! The only use of a random source in this crate. Nothing else calls it, so the core stays deterministic.

use crate::Generation;

impl Generation {
    /// Draws a generation from the operating system. This needs the crate's feature `random`.
    ///
    /// ```
    /// use concord_counter::{Generation, PnCounters};
    ///
    /// let counters = PnCounters::new("a", Generation::random());
    /// assert_ne!(counters, PnCounters::new("a", Generation::random()));
    /// ```
    ///
    /// A model must be deterministic, so let it choose its generations instead.
    ///
    /// # Panics
    /// If the operating system provides no random numbers.
    pub fn random() -> Self {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
        Self(bytes)
    }
}
