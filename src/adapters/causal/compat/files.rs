//! The files of storage formats 1 and 2 (spec 5 and 6.1).
//!
//! Guarantee: after a crash at any time, reopening the directory yields the disk image of one of the crash points of
//! spec 6.5, including all synced writes. Assumptions: synced data survives, an append may be torn or zero-filled, and
//! renames are atomic.
//!
//! | file | content |
//! |---|---|
//! | `checkpoint` | the state record, and the generation `g` that follows it; replaced atomically |
//! | `send.g.log`, `receive.g.log` | the logs, in the format of spec 5 |
//! | `journal.g` | changes since the checkpoint: of the state record, and byte ranges removed from the logs |
//! | `incarnations` | own and peers' incarnations (spec 6.8), and the file lengths at the last clean shutdown |
//! | `clock` | the clock file of spec 5, as of the checkpoint; an older state is rejected |
//! | `lock` | locked while the directory is in use |
//!
//! A checkpoint writes the next generation's logs, journal and state record beside the current ones, and commits them
//! by renaming the checkpoint file. It is due when the garbage exceeds the live data, so the amortized cost of a write
//! does not grow with the state.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::incarnation::Incarnations;
use concord_systems::causal::process::layout::{
    self, CHECKPOINT, CHECKPOINT_NEW, LIVES, LIVES_NEW, SPARE_BYTES,
};
use concord_systems::causal::process::reader::Scan;
use concord_systems::causal::process::{Directory, Writer, checkpoint};
use concord_systems::causal::{Disk, LogName, Profile, Settings, Write, framed};
use serde::{Deserialize, Serialize};

use super::scan::{LiveLog, Scanned, scan};
use crate::causal::error::StoreError;
use crate::causal::journal::{self, Item};
use crate::causal::recorder::{Mark, Since};

/// The contents of the file `incarnations`.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct IncarnationFile {
    #[serde(flatten)]
    incarnations: Incarnations,
    /// The file lengths at the last graceful shutdown, or `None` while the files are in use.
    closed: Option<Mark>,
}

/// Reads the file `incarnations`, if there is one.
pub(super) fn read_lives(
    directory: &mut impl Directory,
    settings: &Settings,
) -> Result<Option<IncarnationFile>, StoreError> {
    let mut scan = Scan::new(directory, settings);
    let Some(content) = scan.read(LIVES)? else {
        return Ok(None);
    };
    let members = settings.group.size();
    let lives: Option<IncarnationFile> = serde_json::from_slice(&content).ok();
    let lives = lives.filter(|lives| lives.incarnations.fits(members));
    let expected = format!("the incarnations of a node in a group of {members}");
    lives
        .map(Some)
        .ok_or_else(|| scan.damaged(LIVES, 0, "invalid content", expected).into())
}

/// The result of opening a node's files.
#[derive(Debug)]
pub struct Opened {
    /// The disk image read from the files.
    pub disk: Disk,
    /// Whether the directory was just initialized.
    pub is_new: bool,
    /// The writes after the position passed to [`Files::open`], or `None` if a checkpoint was written since.
    pub since: Option<Since>,
}

/// The open files of a node.
///
/// A failed write or sync counts as a crash (spec 6.1): all later operations fail until the directory is opened again.
#[derive(Debug)]
pub struct Files<D> {
    writer: Writer<D>,
    settings: Arc<Settings>,
    generation: u64,
    send: SendLog,
    receive: ReceiveLog,
    /// Length of the journal.
    journal: u64,
    /// The byte ranges of the receive log that the next journal entry removes.
    purged: Vec<(i64, i64)>,
    /// The new start of the send log, to be recorded in the next journal entry.
    truncated: Option<u64>,
    unsynced: Unsynced,
    /// Whether the files may hold data of an earlier process that no sync would write, because one has failed.
    needs_rewrite: bool,
    /// Length of the checkpoint.
    checkpoint: u64,
}

/// The file offsets of the send log's records.
#[derive(Debug, Default)]
struct SendLog {
    /// The lengths of the remaining records, oldest first.
    records: VecDeque<u64>,
    /// The offset of the oldest remaining record.
    start: u64,
    /// The offset after the last complete record.
    end: u64,
}

/// The file offsets of the receive log's records.
#[derive(Debug, Default)]
struct ReceiveLog {
    /// The byte ranges of the remaining records, by record number.
    records: BTreeMap<u64, Range<u64>>,
    /// The number that the next appended record gets.
    next: u64,
    /// The total size of the remaining records.
    live: u64,
    /// The offset after the last complete record.
    end: u64,
}

/// Files that were written since their last sync.
#[derive(Debug, Default)]
struct Unsynced {
    send: bool,
    receive: bool,
    journal: bool,
}

impl<D: Directory> Files<D> {
    /// Opens and reads the node's files, or creates them if there are none. `mark` is the position at which the last
    /// operation began.
    ///
    /// Torn log tails are left for recovery to remove (spec 6.6).
    ///
    /// # Errors
    /// If this node cannot have written the files, even with a crash. Nothing is changed.
    ///
    /// # Panics
    /// If the profile is not the framed one.
    pub fn open(
        mut directory: D,
        settings: Arc<Settings>,
        mark: Option<Mark>,
    ) -> Result<(Self, Opened), StoreError> {
        assert_eq!(
            settings.profile,
            Profile::Framed,
            "only the framed profile can be stored"
        );
        let found = scan(&mut directory, &settings, mark)?;
        match found {
            Some(found) => Self::resume(directory, settings, found),
            None => Self::make(directory, settings),
        }
    }

    /// Returns the current checkpoint generation, and the lengths of the logs and the journal.
    pub fn mark(&self) -> Mark {
        Mark {
            generation: self.generation,
            send: self.send.end,
            receive: self.receive.end,
            journal: self.journal,
        }
    }

    /// Returns the total size of this node's messages that some peer has not confirmed.
    pub(super) fn unconfirmed(&self) -> u64 {
        self.send.end - self.send.start
    }

    pub(in crate::causal) fn into_directory(self) -> D {
        self.writer.directory
    }

    /// Runs `task` unless an earlier one failed. A failure refuses all later operations.
    pub(super) fn guard<T>(
        &mut self,
        task: impl FnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.writer.check_running()?;
        task(self).inspect_err(|_| self.writer.stop())
    }

    /// Returns the underlying directory.
    pub fn directory(&self) -> &D {
        &self.writer.directory
    }

    /// Performs one write, in time linear in its size. [`Write::Truncate`] and [`Write::Purge`] are deferred until the
    /// next change or sync.
    ///
    /// # Errors
    /// If the file system fails or has failed before, or if only a faulty variant makes this write.
    pub fn write(&mut self, write: &Write) -> Result<(), StoreError> {
        self.writer.check_running()?;
        self.rewrite()?;
        match write {
            Write::Append { log, bytes } => self.append(*log, bytes),
            Write::Purge { id } => self.purge(*id),
            Write::Truncate { count } => self.truncate(*count),
            Write::Change(change) => self.journal(Some(Item::Change(change.clone()))),
            Write::Cut { log } => self.cut(*log),
            Write::Overwrite { .. } | Write::ClockFile(_) | Write::Areas { .. } => {
                Err(self.unsupported("a write of a faulty variant"))
            }
        }
    }

    /// Makes all writes durable.
    ///
    /// # Errors
    /// As [`Files::write`].
    pub fn sync(&mut self) -> Result<(), StoreError> {
        self.writer.check_running()?;
        self.rewrite()?;
        self.journal(None)?;
        let unsynced = std::mem::take(&mut self.unsynced);
        for (name, end, is_due) in [
            (self.log_file(LogName::Send), self.send.end, unsynced.send),
            (
                self.log_file(LogName::Receive),
                self.receive.end,
                unsynced.receive,
            ),
            (self.journal_file(), self.journal, unsynced.journal),
        ] {
            if is_due {
                self.writer.sync(&name, end)?;
            }
        }
        Ok(())
    }

    /// Reads the saved incarnations. Also returns whether all files are known to be durable, which they are not after a
    /// kill or a failed sync.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(super) fn lives(&mut self) -> Result<(Incarnations, bool), StoreError> {
        let Some(lives) = read_lives(&mut self.writer.directory, &self.settings)? else {
            // Earlier releases did not write this file.
            return Ok((Incarnations::new(self.settings.group.size()), false));
        };
        let is_durable = lives.closed == Some(self.mark());
        self.needs_rewrite &= !is_durable;
        Ok((lives.incarnations, is_durable))
    }

    /// Saves the incarnations atomically and durably. `closed` marks a graceful shutdown.
    ///
    /// # Errors
    /// As [`Files::write`].
    pub(super) fn save_lives(
        &mut self,
        incarnations: &Incarnations,
        closed: bool,
    ) -> Result<(), StoreError> {
        let lives = IncarnationFile {
            incarnations: incarnations.clone(),
            closed: closed.then(|| self.mark()),
        };
        let mut content =
            serde_json::to_vec(&lives).expect("structs of integers and booleans have a JSON form");
        content.push(b'\n');
        Ok(self.writer.replace(LIVES, LIVES_NEW, &content)?)
    }

    /// Replaces the node's whole disk image atomically. The records of the new receive log must be numbered from 0
    /// without gaps.
    ///
    /// # Errors
    /// As [`Files::write`].
    pub(super) fn replace_image(&mut self, disk: &Disk) -> Result<(), StoreError> {
        self.checkpoint(disk)?;
        let log = |log| LiveLog::whole(disk.log(log).bytes());
        self.send = SendLog::new(&log(LogName::Send));
        self.receive = ReceiveLog::new(&log(LogName::Receive));
        Ok(())
    }

    /// Writes a checkpoint if it frees more bytes than it writes. `disk` must include all writes so far.
    ///
    /// # Errors
    /// As [`Files::write`].
    pub fn tidy(&mut self, disk: &Disk) -> Result<(), StoreError> {
        let live = self.send.end - self.send.start + self.receive.live;
        let dropped = self.journal + self.send.end + self.receive.end - live;
        match dropped > SPARE_BYTES.max(live + self.checkpoint) {
            true => self.checkpoint(disk),
            false => Ok(()),
        }
    }

    /// Writes a checkpoint: compacted logs, an empty journal, the state record and the clock file. `disk` must include
    /// all writes so far. O(size of the image).
    ///
    /// # Errors
    /// As [`Files::write`].
    pub fn checkpoint(&mut self, disk: &Disk) -> Result<(), StoreError> {
        // The new generation replaces all files.
        self.needs_rewrite = false;
        self.sync()?;
        let record = &disk.record;
        let old = self.generation;
        let new = old + 1;
        let send = disk.log(LogName::Send).bytes();
        let receive = disk.log(LogName::Receive).bytes();
        let state = checkpoint::encode(new, record, &self.settings);
        for (name, content) in layout::generation(new)
            .iter()
            .zip([send, receive, Bytes::new()])
        {
            self.writer.create(name, &content)?;
        }
        (self.writer).checkpoint(&state, &self.settings.group, &record.clock)?;
        if old > 0 {
            for name in layout::generation(old) {
                self.writer.remove(&name)?;
            }
        }
        self.generation = new;
        self.checkpoint = state.len() as u64;
        self.journal = 0;
        self.send.compact();
        self.receive.compact();
        Ok(())
    }
}

impl<D: Directory> Files<D> {
    fn resume(
        directory: D,
        settings: Arc<Settings>,
        found: Scanned,
    ) -> Result<(Self, Opened), StoreError> {
        let mut files = Self {
            generation: found.generation,
            send: SendLog::new(&found.send),
            receive: ReceiveLog::new(&found.receive),
            journal: found.journal,
            checkpoint: found.checkpoint,
            needs_rewrite: true,
            ..Self::empty(directory, Arc::clone(&settings))
        };
        let name = files.journal_file();
        if found.journal < found.journal_with_tail {
            files.writer.cut(&name, found.journal)?;
            files.unsynced.journal = true;
        }
        for (log, found) in [
            (LogName::Send, &found.send),
            (LogName::Receive, &found.receive),
        ] {
            if found.zeros > 0 {
                let name = files.log_file(log);
                files.writer.cut(&name, found.len)?;
            }
        }
        if !found.leftovers.is_empty() {
            // The previous generation is needed until the checkpoint's rename is durable.
            (files.writer).run(CHECKPOINT, "synced", 0, Directory::sync_names)?;
        }
        for name in found.leftovers {
            files.writer.remove(&name)?;
        }
        let opened = Opened {
            disk: Disk::read(
                &settings,
                Some(found.record),
                found.send.bytes,
                found.receive.bytes,
            ),
            is_new: false,
            since: found.since,
        };
        Ok((files, opened))
    }

    fn make(directory: D, settings: Arc<Settings>) -> Result<(Self, Opened), StoreError> {
        let disk = Disk::new(&settings);
        // Recovery would reject these clocks too, but only after the files were created.
        settings
            .check_clocks(&disk)
            .map_err(|source| StoreError::Unrecoverable {
                directory: directory.name(),
                source,
            })?;
        let mut files = Self::empty(directory, settings);
        files.checkpoint(&disk)?;
        let opened = Opened {
            disk,
            is_new: true,
            since: None,
        };
        Ok((files, opened))
    }

    /// Returns the handle for a directory before its first checkpoint (generation 0), which has no files.
    fn empty(directory: D, settings: Arc<Settings>) -> Self {
        Self {
            writer: Writer::new(directory),
            settings,
            generation: 0,
            send: SendLog::default(),
            receive: ReceiveLog::default(),
            journal: 0,
            purged: Vec::new(),
            truncated: None,
            unsynced: Unsynced::default(),
            needs_rewrite: false,
            checkpoint: 0,
        }
    }

    /// Replaces the logs and the journal with durable copies, before the first write or sync builds on them.
    fn rewrite(&mut self) -> Result<(), StoreError> {
        if std::mem::take(&mut self.needs_rewrite) {
            // The journal comes last, because it refers to the logs.
            for name in layout::generation(self.generation) {
                let content = self.writer.run(&name, "read", 0, |it| it.read(&name))?;
                self.writer
                    .replace(&name, CHECKPOINT_NEW, &content.unwrap_or_default())?;
            }
        }
        Ok(())
    }

    fn append(&mut self, log: LogName, bytes: &Bytes) -> Result<(), StoreError> {
        let name = self.log_file(log);
        self.writer.append(&name, self.end(log), bytes)?;
        let mut at = 0;
        while let Ok((_, len)) = framed::first_frame(&bytes[at..]) {
            match log {
                LogName::Send => self.send.push(len as u64),
                LogName::Receive => self.receive.push(len as u64),
            }
            at += len;
        }
        match log {
            LogName::Send => self.unsynced.send = true,
            LogName::Receive => self.unsynced.receive = true,
        }
        Ok(())
    }

    fn purge(&mut self, id: u64) -> Result<(), StoreError> {
        let Some(range) = self.receive.remove(id) else {
            return Err(self.unsupported("removing an entry that does not exist"));
        };
        let (Ok(start), Ok(end)) = (range.start.try_into(), range.end.try_into()) else {
            return Err(self.unsupported("removing an entry beyond 2^63 bytes"));
        };
        self.purged.push((start, end));
        Ok(())
    }

    fn truncate(&mut self, count: usize) -> Result<(), StoreError> {
        if count > self.send.records.len() {
            return Err(self.unsupported("removing more entries than the log has"));
        }
        let removed: u64 = self.send.records.drain(..count).sum();
        self.send.start += removed;
        self.truncated = Some(self.send.start);
        Ok(())
    }

    /// Writes one journal entry with the deferred removals, followed by `change` if there is one.
    fn journal(&mut self, change: Option<Item>) -> Result<(), StoreError> {
        let mut items = Vec::new();
        if !self.purged.is_empty() {
            // A sweep purges in arrival order, but each pass starts again at the front.
            self.purged.sort_unstable();
            items.push(Item::Purged(std::mem::take(&mut self.purged)));
        }
        items.extend(self.truncated.take().map(Item::Truncated));
        items.extend(change);
        let mut body = Vec::new();
        for item in &items {
            journal::encode(item, &self.settings.group, &mut body)
                .map_err(|found| self.unsupported(found))?;
        }
        if body.is_empty() {
            return Ok(());
        }
        let entry = journal::seal(&body);
        let name = self.journal_file();
        self.writer.append(&name, self.journal, &entry)?;
        self.journal += entry.len() as u64;
        self.unsynced.journal = true;
        Ok(())
    }

    fn cut(&mut self, log: LogName) -> Result<(), StoreError> {
        let name = self.log_file(log);
        match log {
            LogName::Send => self.unsynced.send = true,
            LogName::Receive => self.unsynced.receive = true,
        }
        Ok(self.writer.cut(&name, self.end(log))?)
    }

    /// Returns the offset after a log's last whole record.
    const fn end(&self, log: LogName) -> u64 {
        match log {
            LogName::Send => self.send.end,
            LogName::Receive => self.receive.end,
        }
    }

    fn log_file(&self, log: LogName) -> String {
        layout::log(log, self.generation)
    }

    fn journal_file(&self) -> String {
        layout::journal(self.generation)
    }

    fn unsupported(&self, found: &'static str) -> StoreError {
        let directory = self.directory().name();
        StoreError::Unsupported { directory, found }
    }
}

impl SendLog {
    fn new(found: &LiveLog) -> Self {
        Self {
            records: found.records.iter().map(|at| at.end - at.start).collect(),
            start: found.records.first().map_or(found.end, |at| at.start),
            end: found.end,
        }
    }

    fn push(&mut self, len: u64) {
        self.records.push_back(len);
        self.end += len;
    }

    fn compact(&mut self) {
        self.end -= self.start;
        self.start = 0;
    }
}

impl ReceiveLog {
    fn new(found: &LiveLog) -> Self {
        let records: BTreeMap<u64, Range<u64>> = (0..).zip(found.records.iter().cloned()).collect();
        Self {
            next: records.len() as u64,
            live: records.values().map(|at| at.end - at.start).sum(),
            records,
            end: found.end,
        }
    }

    fn push(&mut self, len: u64) {
        let end = self.end + len;
        self.records.insert(self.next, self.end..end);
        self.next += 1;
        self.live += len;
        self.end = end;
    }

    fn remove(&mut self, id: u64) -> Option<Range<u64>> {
        let range = self.records.remove(&id)?;
        self.live -= range.end - range.start;
        Some(range)
    }

    /// Updates the records' ranges for a compacted log. Record numbers are unchanged.
    fn compact(&mut self) {
        let mut end = 0;
        for range in self.records.values_mut() {
            let len = range.end - range.start;
            *range = end..end + len;
            end += len;
        }
        self.end = end;
    }
}
