//! The files of a search on disk: the visited states and, for a checkpoint, the journal and the manifest.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::checkpoint::{Checkpoint, Identity, SavedProgress};
use super::folder::refuse_link;
use super::journal::{self, Entry};
use super::lock::CheckpointLock;
use super::log::{Extent, Log};
use super::{Disk, SearchError, known};
use crate::bfs::Explored;
use crate::fingerprint::Fingerprint;
use crate::pool::ThreadPool;
use crate::signature::Signature;
use crate::visited::{UNKNOWN, Visited};

/// The minimum time between two checkpoints, so that small layers do not wait for the disk.
pub const SAVE_EVERY: Duration = Duration::from_millis(50);

const KNOWN: &str = "known.bin";
const JOURNAL: &str = "journal.bin";

/// The files of one search. After a failed write, later writes are skipped so that the round can finish in memory;
/// [`Store::written`] reports the error.
pub struct Store<'a> {
    known: Log,
    record_size: usize,
    resumable: Option<Resumable<'a>>,
    /// The number of bytes that may still be written under the disk limit.
    room: u64,
    failure: Option<io::Error>,
}

/// The directory, journal and last manifest of a store that is a resumable checkpoint.
struct Resumable<'a> {
    directory: PathBuf,
    identity: &'a Identity,
    journal: Log,
    encoded: Vec<u8>,
    last: Option<Checkpoint>,
    _lock: CheckpointLock,
}

impl<'a> Store<'a> {
    /// Opens or creates a search's files. If they hold a checkpoint, loads its spanning tree and graph into `explored`.
    /// `agree` receives the checkpoint's sequence number, and may return the previous one to roll back.
    pub fn open(
        disk: &Disk,
        identity: &'a Identity,
        explored: &mut Explored,
        agree: impl FnOnce(u64) -> Result<u64, SearchError>,
    ) -> Result<(Self, Option<SavedProgress>), SearchError> {
        let Some(directory) = &disk.directory else {
            let file = tempfile::tempfile().map_err(SearchError::io(tempfile::env::temp_dir()))?;
            return Ok((
                Self::new(disk, identity, Log::new(file, Extent::default()), None),
                None,
            ));
        };
        let directory = directory.join(identity.directory());
        for folder in directory.ancestors().take(disk.subfolders + 1) {
            refuse_link(folder).map_err(SearchError::io(folder))?;
        }
        fs::create_dir_all(&directory).map_err(SearchError::io(&directory))?;
        let paths = [KNOWN, JOURNAL].map(|name| directory.join(name));
        let known = open(&paths[0])?;
        let lock = CheckpointLock::acquire(&directory, &known)?;
        let mut last = Checkpoint::read(&directory, identity)?;
        let agreed = agree(last.as_ref().map_or(0, |last| last.saves))?;
        if let Some(ahead) = last.take_if(|last| last.saves > agreed) {
            last = ahead
                .take_back(&directory, identity)
                .map_err(SearchError::io(&directory))?;
        }
        let (extents, standing) = match &last {
            Some(found) => ([found.known, found.journal], Some(found.standing.clone())),
            None => Default::default(),
        };
        let known = verified(known, extents[0], &paths[0])?;
        let mut journal = verified(open(&paths[1])?, extents[1], &paths[1])?;
        if standing
            .as_ref()
            .is_some_and(|standing| standing.instances.is_none())
        {
            explored.edges = None;
        }
        let entries = journal.read(journal.len());
        let replayed = entries.and_then(|entries| journal::replay(entries, explored));
        replayed.map_err(SearchError::io(&paths[1]))?;
        let resumable = Resumable {
            directory,
            identity,
            journal,
            encoded: Vec::new(),
            last,
            _lock: lock,
        };
        Ok((Self::new(disk, identity, known, Some(resumable)), standing))
    }

    fn new(disk: &Disk, identity: &Identity, known: Log, resumable: Option<Resumable<'a>>) -> Self {
        let journal = resumable
            .as_ref()
            .map_or(0, |resumable| resumable.journal.len());
        Store {
            room: disk.max_bytes.saturating_sub(known.len() + journal),
            known,
            resumable,
            record_size: known::record_size(identity.hashing),
            failure: None,
        }
    }

    /// Appends a visited state to its file. A write error is kept, and reported later.
    pub fn add_known(&mut self, fingerprint: Fingerprint, id: u32) {
        if self.failure.is_none() {
            let record = &known::record(fingerprint, id)[..self.record_size];
            self.failure = append(&mut self.known, record, &mut self.room).err();
        }
    }

    /// Returns the number of fingerprints in the file of visited states.
    pub fn known_states(&self) -> usize {
        (self.known.len() / self.record_size as u64) as usize
    }

    /// Scans the first `states` fingerprints on disk. Calls `found` with the `table` index and the state id of each one
    /// whose low half is `wanted`, and possibly of a few others that are in `table`.
    pub fn find_known(
        &mut self,
        states: usize,
        table: &Visited,
        wanted: impl ExactSizeIterator<Item = u64>,
        pool: ThreadPool,
        found: impl Fn(u32, u32) + Sync,
    ) -> io::Result<()> {
        let meet = |fingerprints: &[Fingerprint], ids: &[u32]| {
            let mut numbers = Vec::with_capacity(ids.len());
            table.find_all(fingerprints, &mut numbers);
            for (number, id) in numbers.into_iter().zip(ids) {
                if number != UNKNOWN {
                    found(number, *id);
                }
            }
        };
        let size = self.record_size;
        known::pass(&mut self.known, size, states, wanted, pool, meet)
    }

    /// Returns whether the files outlast the search, so that it can be resumed.
    pub fn is_checkpoint(&self) -> bool {
        self.resumable.is_some()
    }

    /// Checks that the model signature saved in the checkpoint equals the one that the running model computes.
    pub fn verify(&self, saved: Signature, own: Signature) -> Result<(), SearchError> {
        match saved == own {
            true => Ok(()),
            false if saved.states != own.states => Err(SearchError::Unstable),
            false => Err(SearchError::Foreign {
                path: self.directory(),
                what: Signature::NAME.to_owned(),
                found: saved.to_string(),
                expected: own.to_string(),
            }),
        }
    }

    /// Returns the directory that holds the search's files.
    fn directory(&self) -> PathBuf {
        self.resumable
            .as_ref()
            .map_or_else(tempfile::env::temp_dir, |resumable| {
                resumable.directory.clone()
            })
    }

    /// Applies a journal entry to `explored`, and appends it to the checkpoint's journal if there is one.
    #[inline]
    pub fn add(&mut self, entry: Entry<'_>, explored: &mut Explored) {
        entry.apply(explored);
        if let (
            Some(Resumable {
                journal, encoded, ..
            }),
            None,
        ) = (&mut self.resumable, &self.failure)
        {
            encoded.clear();
            entry.encode(encoded);
            self.failure = append(journal, encoded, &mut self.room).err();
        }
    }

    /// Returns the error of a failed write, if any. After an error, the store is unusable.
    pub fn written(&mut self) -> io::Result<()> {
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Saves a checkpoint of everything added so far, if the store is resumable.
    pub fn save(&mut self, standing: SavedProgress) -> io::Result<()> {
        let Some(resumable) = &mut self.resumable else {
            return Ok(());
        };
        let before = resumable.last.take().map(|last| {
            Box::new(Checkpoint {
                before: None,
                ..last
            })
        });
        let checkpoint = Checkpoint {
            saves: before.as_ref().map_or(1, |before| before.saves + 1),
            before: before.filter(|_| resumable.identity.process.is_some()),
            known: self.known.sync()?,
            journal: resumable.journal.sync()?,
            standing,
        };
        resumable
            .last
            .insert(checkpoint)
            .write(&resumable.directory, resumable.identity)
    }
}

fn open(path: &Path) -> Result<File, SearchError> {
    refuse_link(path).map_err(SearchError::io(path))?;
    let opened = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path);
    opened.map_err(SearchError::io(path))
}

fn verified(file: File, extent: Extent, path: &Path) -> Result<Log, SearchError> {
    let mut log = Log::new(file, extent);
    match log.is_intact().map_err(SearchError::io(path))? {
        true => Ok(log),
        false => Err(SearchError::damaged(
            path,
            "it is too short, or its checksum is wrong",
        )),
    }
}

#[inline]
fn append(log: &mut Log, bytes: &[u8], room: &mut u64) -> io::Result<()> {
    let left = room.checked_sub(bytes.len() as u64);
    *room = left.ok_or_else(|| io::Error::other("the files have reached their maximum size"))?;
    log.append(bytes)
}
