//! The lock-protected part of a shared counter: its process, with the schedule of its publications.

use std::ops::{Deref, DerefMut};

use concord_counter::process::Process;

use super::file_store::FileStore;
use super::publication::SweepSchedule;

pub(super) struct Engine {
    pub(super) process: Process<FileStore>,
    pub(super) publication: SweepSchedule,
    /// Whether the replica has been complete at a tick of its node's timer.
    pub(super) has_caught_up: bool,
}

impl Deref for Engine {
    type Target = Process<FileStore>;

    fn deref(&self) -> &Self::Target {
        &self.process
    }
}

impl DerefMut for Engine {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.process
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // A failure loses nothing.
        let _ = self.process.close();
        // A writer that outlives the engine must fail, because nothing would commit its counts (CTR-15).
        self.staging.alerts.stop();
    }
}
