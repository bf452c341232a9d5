//! Pauses the thread of a proof between its time slices.

use std::cell::Cell;
use std::sync::mpsc::Receiver;
use std::time::Instant;

use super::Unproved;

pub(super) struct Pause {
    /// The end of each slice.
    deadlines: Receiver<Instant>,
    deadline: Cell<Instant>,
    remaining_iterations: Cell<u64>,
}

impl Pause {
    pub(super) fn new(deadlines: Receiver<Instant>, max_iterations: u64) -> Self {
        let deadline = Cell::new(Instant::now());
        Pause {
            deadlines,
            deadline,
            remaining_iterations: Cell::new(max_iterations),
        }
    }

    /// Blocks until the prover is granted more time, if it has used up its slice. Fails if the attempt is abandoned,
    /// or has used up its iterations.
    pub(super) fn point(&self) -> Result<(), Unproved> {
        let Some(remaining) = self.remaining_iterations.get().checked_sub(1) else {
            return Err(
                "it needs more than its share of the work; the method `pairs` gives it all"
                    .to_owned(),
            );
        };
        self.remaining_iterations.set(remaining);
        while Instant::now() >= self.deadline.get() {
            let deadline = self.deadlines.recv();
            self.deadline.set(deadline.map_err(|_| "it was abandoned")?);
        }
        Ok(())
    }
}
