//! The order in which a database and its log change, so that a crash between any two steps loses nothing.

#![allow(clippy::missing_errors_doc, reason = "each failure is the host's")]

use super::{Checkpoint, Recovered};

/// What a transaction records about the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Note {
    /// The file has a log, none of whose records is folded. Earlier releases refuse such a file.
    Created(Checkpoint),
    /// The transaction applies the entries of a fold or a recovery, and these complete the checkpoint, if there is one.
    Folded(Option<Checkpoint>),
    /// The file has no log. This clears the other notes.
    Removed,
}

/// A database whose file can have a log. Each required method is one durable step, and the provided ones order them.
pub trait Host {
    /// The error of a failed step.
    type Error;

    /// Returns whether the file has a log.
    fn has_log(&self) -> bool;

    /// Returns an id that no log of this file has had.
    fn new_log_id(&mut self) -> Result<u64, Self::Error>;

    /// Commits a transaction of the database, and syncs it.
    fn commit(&mut self, note: Note) -> Result<(), Self::Error>;

    /// Calls [`Wal::create`](super::Wal::create).
    fn create_area(&mut self, id: u64) -> Result<(), Self::Error>;

    /// Calls [`Wal::end_fold`](super::Wal::end_fold).
    fn free_records(&mut self);

    /// Calls [`Wal::remove`](super::Wal::remove), if the file has a log.
    fn remove_area(&mut self) -> Result<(), Self::Error>;

    /// Prepares for the next record.
    fn prepare_append(&mut self) -> Result<(), Self::Error> {
        if !self.has_log() {
            let id = self.new_log_id()?;
            // The note comes first, so that no earlier release accepts a file with a log. A crash in between leaves a
            // checkpoint without records, which the next open removes.
            self.commit(Note::Created(Checkpoint { id, folded: 0 }))?;
            self.create_area(id)?;
        }
        Ok(())
    }

    /// Commits a fold. Without a checkpoint, the log keeps its records.
    fn fold(&mut self, checkpoint: Option<Checkpoint>) -> Result<(), Self::Error> {
        self.commit(Note::Folded(checkpoint))?;
        // The space of the records may be reused only now that the checkpoint is durable.
        if checkpoint.is_some() {
            self.free_records();
        }
        Ok(())
    }

    /// Commits the records that a crash left, and removes the log.
    fn fold_recovered(&mut self, recovered: &Recovered) -> Result<(), Self::Error> {
        // The records and the checkpoint share a transaction, so a crash during recovery applies no record twice.
        self.commit(Note::Folded(Some(recovered.checkpoint())))?;
        self.remove_folded_log()
    }

    /// Removes a log whose records are all folded.
    fn remove_folded_log(&mut self) -> Result<(), Self::Error> {
        // A crash after this step leaves a checkpoint that covers every record, so the next open folds nothing and repeats
        // the removal. In the other order, it would find a log without a checkpoint, and take its records for unfolded.
        self.remove_area()?;
        self.commit(Note::Removed)
    }
}
