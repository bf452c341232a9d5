//! A simulated directory that loses unsynced writes, and knows the meaning of each file.

use std::io::{self, ErrorKind};
use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use concord_causal::process::Directory;
use concord_causal::process::layout::{self, CHECKPOINT, JOURNAL_NEW};
use concord_causal::{Clock, Name};

use super::expected::{Change, Expected};
use super::journal::{Journal, checksum};
use super::ledger::{Ledger, Messages};

/// The masks of [`Disk::lose_power`]. They separate any two changes that are at most three apart.
pub(super) const POWER_LOSSES: [u8; 5] = [0xff, 0x55, 0xaa, 0x33, 0xcc];

/// A failure that ends the process.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Fault {
    /// The next append reaches the file, but is never synced.
    AfterAppend,
    /// An operation fails after this number of others.
    After(u8),
    /// The environment refuses the next write, as it does if the trace cannot be recorded.
    Refusal,
}

/// A fault that strikes a whole file while the machine is off.
#[derive(Clone, Copy)]
pub(super) enum Loss {
    Missing,
    Unreadable,
    Emptied,
    /// The checkpoint is the one before it, as after a partial restore.
    Outdated,
    /// The file is intact, but the process may not read it.
    Forbidden,
    /// The checkpoint is intact, but a later release has written it.
    Later,
}

impl Loss {
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Unreadable => "unreadable",
            Self::Emptied => "empty",
            Self::Outdated => "outdated",
            Self::Forbidden => "forbidden to read",
            Self::Later => "of a later release",
        }
    }
}

/// The state of a process when it wrote a checkpoint.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Saved {
    pub(super) expected: Expected,
    pub(super) floor: Option<Clock>,
    pub(super) generation: u64,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct File {
    pub(super) bytes: Bytes,
    durable: Bytes,
    /// Whether a sync failed, after which the kernel considers the data written and no later sync writes it.
    is_forgotten: bool,
    /// Whether the running operation of the process has created the file.
    is_new: bool,
    /// The state for which the file was created, unless the file is damaged.
    pub(super) saved: Option<Arc<Saved>>,
    pub(super) journal: Option<Arc<Journal>>,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Disk {
    files: Vec<(Name, File)>,
    /// The durable target of each name that has changed since the names were synced.
    displaced: Vec<(Name, Option<File>)>,
    /// Whether a sync of the names failed, after which no sync writes them until they change again.
    are_names_forgotten: bool,
    /// Copies from before those syncs of the running operation at which a power loss could have reordered the names.
    before_syncs: Vec<Disk>,
    /// The generation of the journal that was created last.
    generation: u64,
    /// The checkpoint that the current one has replaced.
    previous_checkpoint: Option<File>,
    unreadable: Option<(Name, ErrorKind)>,
    /// The journal whose last entry has no meaning yet.
    appended: Option<Name>,
    pub(super) fault: Option<Fault>,
    /// Whether a fault has occurred in the running operation of the process.
    pub(super) has_failed: bool,
    /// The messages that a process has confirmed or shown. Only damage may destroy them.
    pub(super) confirmed: Messages,
    /// Whether a file was damaged since the last complete start.
    pub(super) is_damaged: bool,
}

impl Disk {
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    pub(super) fn file(&self, name: &str) -> Option<&File> {
        let mut files = self.files.iter();
        files.find(|(other, _)| other == name).map(|(_, file)| file)
    }

    fn file_mut(&mut self, name: &str) -> io::Result<&mut File> {
        let found = self.files.iter_mut().find(|(other, _)| other == name);
        Ok(&mut found.ok_or(ErrorKind::NotFound)?.1)
    }

    /// Returns the meaning of a file, unless it is missing or damaged.
    pub(super) fn saved(&self, name: &str) -> Option<&Saved> {
        self.file(name)?.saved.as_deref()
    }

    /// Returns the generation of each journal, with its file and its entries.
    pub(super) fn journals(&self) -> impl Iterator<Item = (u64, &File, &Journal)> {
        self.files.iter().filter_map(|(name, file)| {
            let journal = file.journal.as_deref()?;
            Some((layout::generation_of(name)?, file, journal))
        })
    }

    /// Returns the checkpoint's journal with its generation, or the latest one if the checkpoint is lost.
    pub(super) fn journal(&self) -> Option<(u64, &Journal)> {
        let own = self.saved(CHECKPOINT).map(|saved| saved.generation);
        let candidates = self
            .journals()
            .filter(|(generation, ..)| own.is_none_or(|own| own == *generation));
        let (generation, _, journal) = candidates.max_by_key(|(generation, ..)| *generation)?;
        Some((generation, journal))
    }

    /// Returns whether a power loss can undo more than the removal of a file.
    pub(super) fn has_unsynced_data(&self) -> bool {
        let mut files = self.files.iter();
        files.any(|(name, file)| file.bytes != file.durable || self.is_displaced(name))
    }

    /// Returns whether a power loss can undo the names of the state's files in another order than they changed.
    fn may_reorder_names(&self) -> bool {
        let names = self.files.iter().map(|(name, _)| name);
        names
            .filter(|name| layout::is_data(name) && self.is_displaced(name))
            .count()
            > 1
    }

    /// Takes the states of the last operation, including its final one, in which a power loss could reorder the names.
    pub(super) fn take_reorderable_states(&mut self) -> Vec<Self> {
        let mut states = mem::take(&mut self.before_syncs);
        if self.may_reorder_names() {
            states.push(self.copy());
        }
        states
    }

    /// Returns the synced contents of the files.
    pub(super) fn synced(&self) -> Vec<Bytes> {
        let contents = self.files.iter().map(|(_, file)| file.durable.clone());
        contents.filter(|bytes| !bytes.is_empty()).collect()
    }

    pub(super) fn is_durable(&self) -> bool {
        self.displaced.is_empty() && !self.has_unsynced_data()
    }

    fn is_displaced(&self, name: &str) -> bool {
        self.displaced.iter().any(|(other, _)| other == name)
    }

    /// Records the meaning of the entry that the process has just appended, if it has.
    pub(super) fn describe_entry(&mut self, change: Change) {
        if let Some(name) = self.appended.take()
            && let Ok(File {
                journal: Some(journal),
                ..
            }) = self.file_mut(&name)
        {
            Arc::make_mut(journal).describe_last(change);
        }
    }

    /// Records the meaning of the files that the process has just created. Returns whether it has.
    pub(super) fn describe_files(&mut self, expected: &Expected, floor: Option<&Clock>) -> bool {
        let mut saved = None;
        for (_, file) in self.files.iter_mut().filter(|(_, file)| file.is_new) {
            let saved = saved.get_or_insert_with(|| {
                Arc::new(Saved {
                    expected: *expected,
                    floor: floor.cloned(),
                    generation: self.generation,
                })
            });
            file.saved = Some(Arc::clone(saved));
            file.is_new = false;
        }
        saved.is_some()
    }

    /// Returns whether a durable file with these bytes exists apart from the node's state.
    pub(super) fn has_evidence(&self, bytes: &[u8]) -> bool {
        self.files.iter().any(|(name, file)| {
            is_evidence(name) && file.durable == bytes && !self.is_displaced(name)
        })
    }

    /// Prepares for the appends of a process that has started. Its operator deletes the evidence of faults.
    pub(super) fn resume(&mut self) {
        self.is_damaged = false;
        self.files.retain(|(name, _)| !is_evidence(name));
        for journal in self
            .files
            .iter_mut()
            .filter_map(|(_, file)| file.journal.as_mut())
        {
            if !journal.is_intact() {
                Arc::make_mut(journal).resume();
            }
        }
    }

    /// Undoes some unsynced changes of names and contents. The bits of `mask` select them in turn.
    pub(super) fn lose_power(&mut self, mut mask: u8) {
        let mut is_lost = || {
            mask = mask.rotate_left(1);
            mask & 1 == 1
        };
        for (name, old) in mem::take(&mut self.displaced) {
            if is_lost() {
                self.files.retain(|(other, _)| *other != name);
                self.files.extend(old.map(|file| (name, file)));
            }
        }
        for (_, file) in &mut self.files {
            if file.bytes != file.durable && is_lost() {
                file.bytes = file.durable.clone();
                if let Some(journal) = &mut file.journal {
                    Arc::make_mut(journal).interrupt(&file.bytes);
                }
            }
        }
        self.power_off();
    }

    /// Makes all files durable as they are.
    fn power_off(&mut self) {
        self.displaced.clear();
        self.are_names_forgotten = false;
        for (_, file) in &mut self.files {
            file.is_forgotten = false;
            file.sync();
        }
    }

    /// Tears or damages the journal while the machine is off.
    pub(super) fn alter_journal(&mut self, fault: &dyn Fn(&mut Journal)) {
        let (generation, _) = self.journal().expect("the action needs a journal");
        let file = self
            .file_mut(&layout::journal(generation))
            .expect("it was just found");
        let journal = Arc::make_mut(file.journal.as_mut().expect("it is a journal"));
        fault(journal);
        file.bytes = journal.read();
        self.power_off();
    }

    /// Removes the checkpoint, or flips one of its bits.
    pub(super) fn lose_checkpoint(&mut self) {
        let file = self
            .file_mut(CHECKPOINT)
            .expect("the action needs a checkpoint");
        let mut bytes = file.bytes.to_vec();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        file.bytes = bytes.into();
        file.saved = None;
        if self.generation.is_multiple_of(2) {
            self.files.retain(|(name, _)| name != CHECKPOINT);
        }
        self.power_off();
        self.record_damage();
    }

    /// Returns a copy in which a file has suffered a loss, unless that cannot happen to it.
    pub(super) fn after_loss(&self, name: &str, loss: Loss) -> Option<Self> {
        let mut copy = self.copy();
        let file = copy.file_mut(name).ok()?;
        match loss {
            Loss::Missing => copy.files.retain(|(other, _)| other != name),
            Loss::Unreadable => copy.unreadable = Some((name.into(), ErrorKind::UnexpectedEof)),
            Loss::Forbidden => copy.unreadable = Some((name.into(), ErrorKind::PermissionDenied)),
            Loss::Emptied => file.bytes.clear(),
            Loss::Outdated if name == CHECKPOINT => *file = self.previous_checkpoint.clone()?,
            Loss::Later if name == CHECKPOINT => {
                // The version ends the first line, and the checksum ends the file.
                let mut body = file.bytes[..file.bytes.len() - 4].to_vec();
                let line = body.iter().position(|byte| *byte == b'\n')?;
                body[line - 1] += 1;
                file.bytes = [&body[..], &checksum(&body)].concat().into();
            }
            Loss::Outdated | Loss::Later => return None,
        }
        copy.is_damaged = true;
        Some(copy)
    }

    pub(super) fn record_damage(&mut self) {
        self.is_damaged = true;
        self.confirmed = 0;
    }

    /// Returns a copy for a backup or another host.
    pub(super) fn copy(&self) -> Self {
        Self {
            fault: None,
            before_syncs: Vec::new(),
            ..self.clone()
        }
    }

    pub(super) fn text(&self, ledger: &Ledger) -> String {
        let checkpoint = match self.saved(CHECKPOINT) {
            Some(saved) => ledger.text(saved.expected.delivered),
            None => "lost".to_owned(),
        };
        let journal = self.journal().map(|(_, journal)| journal);
        let fault = if journal.is_none_or(Journal::is_intact) {
            ""
        } else {
            ", torn or damaged"
        };
        let entries = journal.map_or(0, Journal::len);
        format!("checkpoint {checkpoint}, journal of length {entries}{fault}")
    }

    /// Counts an operation, and fails if its fault is due.
    fn operate(&mut self) -> io::Result<()> {
        match &mut self.fault {
            Some(Fault::After(0)) => return self.fail(),
            Some(Fault::After(left)) => *left -= 1,
            _ => {}
        }
        Ok(())
    }

    fn fail(&mut self) -> io::Result<()> {
        self.fault = None;
        self.has_failed = true;
        Err(ErrorKind::StorageFull.into())
    }

    /// Points a name at another file or at none, and returns its former target.
    fn rebind(&mut self, name: &str, file: Option<File>) -> Option<File> {
        let index = self.files.iter().position(|(other, _)| other == name);
        let old = index.map(|index| self.files.remove(index).1);
        if !self.is_displaced(name) {
            self.displaced.push((name.into(), old.clone()));
        }
        self.files.extend(file.map(|file| (name.into(), file)));
        self.are_names_forgotten = false;
        old
    }
}

fn is_evidence(name: &str) -> bool {
    name.starts_with("discarded.") || name.starts_with("damaged.")
}

impl File {
    fn sync(&mut self) {
        if self.is_forgotten {
            return;
        }
        self.durable = self.bytes.clone();
        if let Some(journal) = &mut self.journal {
            Arc::make_mut(journal).sync();
        }
    }
}

impl Directory for Disk {
    fn name(&self) -> String {
        "disk".to_owned()
    }

    fn files(&mut self) -> io::Result<Vec<String>> {
        Ok(self
            .files
            .iter()
            .map(|(name, _)| name.as_str().to_owned())
            .collect())
    }

    fn read(&mut self, file: &str) -> io::Result<Option<Vec<u8>>> {
        if let Some((_, error)) = self.unreadable.as_ref().filter(|(name, _)| name == file) {
            return Err((*error).into());
        }
        Ok(self.file(file).map(|file| file.bytes.to_vec()))
    }

    fn create(&mut self, name: &str, content: &[u8]) -> io::Result<()> {
        let result = self.operate();
        // An existing file is truncated in place.
        if self.file(name).is_none() {
            self.rebind(name, Some(File::default()));
        }
        let generation = layout::generation_of(name);
        self.generation = generation.unwrap_or(self.generation);
        let file = self.file_mut(name)?;
        file.bytes = Bytes::copy_from_slice(content);
        file.is_forgotten = false;
        file.is_new = true;
        let is_journal = generation.is_some() || name == JOURNAL_NEW;
        let mut journal = is_journal.then(|| Journal::labeled(file.bytes.clone()));
        if result.is_err() {
            file.bytes.truncate(content.len() / 2);
            journal
                .iter_mut()
                .for_each(|journal| journal.interrupt(&file.bytes));
        }
        file.journal = journal.map(Arc::new);
        result
    }

    fn append(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let end = self.file_mut(name)?.bytes.len();
        self.replace_end(name, end as u64, bytes)
    }

    fn cut(&mut self, name: &str, len: u64) -> io::Result<()> {
        self.operate()?;
        self.file_mut(name)?.bytes.truncate(len as usize);
        Ok(())
    }

    fn replace_end(&mut self, name: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.operate()?;
        let file = self.file_mut(name)?;
        let kept = file
            .bytes
            .get(..offset as usize)
            .ok_or(ErrorKind::InvalidInput)?;
        file.bytes = [kept, bytes].concat().into();
        if let Some(journal) = &mut file.journal {
            Arc::make_mut(journal).record(file.bytes.clone(), Some(Change::default()));
        }
        self.appended = Some(name.into());
        if self.fault == Some(Fault::AfterAppend) {
            return self.fail();
        }
        Ok(())
    }

    /// The bytes are durable at once, because a journal's mark can do harm only by reaching the disk too early. The write
    /// never fails, because [`Fault::AfterAppend`] already leaves an entry without its mark.
    fn replace_start(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let file = self.file_mut(name)?;
        let replaced = |old: &[u8]| Bytes::from([bytes, &old[bytes.len()..]].concat());
        let is_synced = file.durable == file.bytes;
        file.bytes = replaced(&file.bytes);
        file.durable = if is_synced {
            file.bytes.clone()
        } else {
            replaced(&file.durable)
        };
        if let Some(journal) = &mut file.journal {
            Arc::make_mut(journal).rewrite(file.bytes.clone());
        }
        Ok(())
    }

    fn sync(&mut self, name: &str) -> io::Result<()> {
        let result = self.operate();
        let file = self.file_mut(name)?;
        file.is_forgotten |= result.is_err();
        file.sync();
        if let Some(journal) = file.journal.as_mut().filter(|_| !file.is_forgotten) {
            Arc::make_mut(journal).expect_mark();
        }
        result
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.operate()?;
        let file = self.rebind(from, None).ok_or(ErrorKind::NotFound)?;
        let replaced = self.rebind(to, Some(file));
        self.generation = layout::generation_of(to).unwrap_or(self.generation);
        if to == CHECKPOINT {
            self.previous_checkpoint = replaced;
        }
        Ok(())
    }

    fn remove(&mut self, name: &str) -> io::Result<()> {
        self.operate()?;
        self.rebind(name, None).ok_or(ErrorKind::NotFound)?;
        Ok(())
    }

    fn sync_names(&mut self) -> io::Result<()> {
        if self.may_reorder_names() {
            self.before_syncs.push(self.copy());
        }
        let result = self.operate();
        self.are_names_forgotten |= result.is_err();
        if !self.are_names_forgotten {
            self.displaced.clear();
        }
        result
    }
}
