//! Pauses the thread of a proof between its time slices.

use std::cell::Cell;
use std::sync::mpsc::Receiver;
use std::time::Instant;

use super::Unproved;

pub(super) struct Pause {
    /// The end of each slice.
    deadlines: Receiver<Instant>,
    deadline: Cell<Instant>,
}

impl Pause {
    pub(super) fn new(deadlines: Receiver<Instant>) -> Self {
        let deadline = Cell::new(Instant::now());
        Pause {
            deadlines,
            deadline,
        }
    }

    /// Blocks until the prover is granted more time, if it has used up its slice. Fails if the attempt is abandoned.
    pub(super) fn point(&self) -> Result<(), Unproved> {
        while Instant::now() >= self.deadline.get() {
            let deadline = self.deadlines.recv();
            self.deadline.set(deadline.map_err(|_| "it was abandoned")?);
        }
        Ok(())
    }
}
