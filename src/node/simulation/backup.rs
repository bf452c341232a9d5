//! Backs up the disk of a live node.
//!
//! A live node cannot be copied, and its disk may be part of its private state. A backup therefore marks a point among
//! the node's steps, and a new node repeats the steps up to that point.

use super::{Instance, Moment, Wanted};
use crate::json::Json;
use crate::step::Event;

/// The steps that have produced a node's disk, and the latest backup of that disk.
#[derive(Default)]
pub(super) struct DiskHistory {
    steps: Vec<(Option<Event>, Option<Moment>, Wanted)>,
    backup: Option<Backup>,
}

pub(super) struct Backup {
    /// The number of steps before the backup.
    steps: usize,
    /// The durable value for reports, if the node has reported one.
    pub(super) durable: Option<Json>,
}

impl DiskHistory {
    /// Records the arguments of [`Instance::step`].
    pub(super) fn record(&mut self, event: Option<Event>, moment: Option<Moment>, wanted: Wanted) {
        self.steps.push((event, moment, wanted));
    }

    pub(super) fn backup(&self) -> Option<&Backup> {
        self.backup.as_ref()
    }

    pub(super) fn back_up(&mut self, durable: Option<Json>) {
        let steps = self.steps.len();
        self.backup = Some(Backup { steps, durable });
    }

    /// Gives a new node the disk of the backup, and returns the spent backup. Without one, the node stays blank.
    pub(super) fn restore(&mut self, new: &mut dyn Instance) -> Option<Backup> {
        let backup = self.backup.take();
        self.steps
            .truncate(backup.as_ref().map_or(0, |backup| backup.steps));
        for (event, moment, wanted) in &self.steps {
            new.step(event.clone(), *moment, *wanted);
        }
        backup
    }
}
