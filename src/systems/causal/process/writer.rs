//! Writes to a node's directory.

use std::io;

use crate::{Clock, Group};

use super::directory::Directory;
use super::error::Error;
use super::layout::{self, CHECKPOINT, CHECKPOINT_NEW, CLOCK, CLOCK_NEW, JOURNAL_NEW};
use super::reader::path;

/// Returns the content of the clock file (spec 5).
pub(super) fn clock_text(group: &Group, clock: &Clock) -> String {
    // A group's names are legal and sorted, as the clock file requires.
    let entries = group.names().iter().zip(clock.entries());
    let entries = entries.map(|(name, count)| format!("{name}:{count}"));
    entries.collect::<Vec<_>>().join(";")
}

/// Parses a clock file, which counts as zero if it is invalid.
pub(super) fn parse_clock(group: &Group, file: &[u8]) -> Clock {
    let mut clock = Clock::zero(group.size());
    for entry in String::from_utf8_lossy(file).split(';') {
        let entry = entry.split_once(':');
        let entry = entry.and_then(|(name, count)| Some((name, count.parse::<u32>().ok()?)));
        let Some((name, count)) = entry else {
            return Clock::zero(group.size());
        };
        if let Some(member) = group.node(name) {
            clock.set(member, count.into());
        }
    }
    clock
}

/// A writer of a directory's files. A failed operation counts as a crash, so all later operations are refused.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Writer<D> {
    pub(super) directory: D,
    has_failed: bool,
}

impl<D: Directory> Writer<D> {
    /// Returns a writer that has not failed.
    pub(super) const fn new(directory: D) -> Self {
        Self {
            directory,
            has_failed: false,
        }
    }

    /// Refuses all later operations.
    pub(super) const fn stop(&mut self) {
        self.has_failed = true;
    }

    /// Returns an error if an earlier operation has failed.
    pub(super) fn check_running(&self) -> Result<(), Error> {
        match self.has_failed {
            true => Err(Error::Stopped {
                directory: self.directory.name(),
            }),
            false => Ok(()),
        }
    }

    /// Syncs a file. An error reports `end` as its length.
    pub(super) fn sync(&mut self, file: &str, end: u64) -> Result<(), Error> {
        self.run(file, "synced", end, |it| it.sync(file))
    }

    /// Removes a file.
    pub(super) fn remove(&mut self, file: &str) -> Result<(), Error> {
        self.run(file, "removed", 0, |it| it.remove(file))
    }

    /// Creates a file and syncs its content, but not its name.
    pub(super) fn create(&mut self, file: &str, content: &[u8]) -> Result<(), Error> {
        self.run(file, "created", 0, |it| it.create(file, content))?;
        self.sync(file, 0)
    }

    /// Replaces a file atomically and durably, through the temporary file `new`.
    pub(super) fn replace(&mut self, file: &str, new: &str, content: &[u8]) -> Result<(), Error> {
        self.create(new, content)?;
        self.run(file, "replaced", 0, |it| it.rename(new, file))?;
        self.run(file, "replaced", 0, Directory::sync_names)
    }

    /// Writes a generation's journal with its first `entry`, then its checkpoint, and then the clock file (spec 5).
    pub(super) fn checkpoint(
        &mut self,
        generation: u64,
        entry: &[u8],
        content: &[u8],
        group: &Group,
        clock: &Clock,
    ) -> Result<(), Error> {
        // The journal comes first, because a checkpoint without its journal counts as damaged. It needs the rename: a
        // failed sync may have left a journal of this generation, whose name no sync writes until it changes again.
        self.replace(&layout::journal(generation), JOURNAL_NEW, entry)?;
        self.replace(CHECKPOINT, CHECKPOINT_NEW, content)?;
        let text = clock_text(group, clock);
        self.replace(CLOCK, CLOCK_NEW, text.as_bytes())
    }

    /// Runs a file operation, and stops the writer if it fails. `file`, `task` and `offset` describe it in the error.
    pub(super) fn run<T>(
        &mut self,
        file: &str,
        task: &'static str,
        offset: u64,
        operation: impl FnOnce(&mut D) -> io::Result<T>,
    ) -> Result<T, Error> {
        self.check_running()?;
        operation(&mut self.directory).map_err(|source| {
            self.stop();
            Error::Write {
                file: path(&self.directory, file),
                task,
                offset,
                source,
            }
        })
    }
}
