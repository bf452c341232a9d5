//! Runs a replica on the files of a directory, and records its trace (spec 6.9).
//!
//! | file | content |
//! |---|---|
//! | `checkpoint` | the store, and the generation `g` of its journal; replaced atomically |
//! | `journal.g` | the updates since the checkpoint, each with a checksum |
//! | `clock` | the clock at the checkpoint, for other programs |
//!
//! Each step appends one journal entry, so a crash leaves the state before or after it.

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::replica::{Commit, Replica, Store, Update};
use concord_systems::causal::trace::live::{self, Look};
use concord_systems::causal::{
    Disk, FramedRequest, Node, Output, Profile, Settings, State, SubmitError, Submitted,
};
use concord_systems::replay::Answer;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use super::compat::durable::Durable;
use super::directory::Directory;
use super::error::StoreError;
use super::layout::{self, CHECKPOINT, LIVES, LIVES_NEW, SPARE_BYTES};
use super::reader::Scan;
use super::recorder::{Found, Mark, Recorder, Since};
use super::writer::Writer;
use super::{checkpoint, journal};

/// A [`Replica`] that persists each step, and optionally traces it, before returning its result.
///
/// A failed write counts as a crash: every later step fails until the directory is opened again.
#[derive(Debug)]
pub struct DurableReplica<D> {
    replica: Replica,
    writer: Writer<D>,
    recorder: Option<Recorder>,
    generation: u64,
    journal_bytes: u64,
    checkpoint_bytes: u64,
    /// The peers whose backlog overflowed ([`Commit::late`]) since the last call of `take_late`.
    late: BTreeSet<Node>,
}

impl<D: Directory> DurableReplica<D> {
    /// Opens a directory and starts a new incarnation. A directory of an earlier release is migrated, after which that
    /// release refuses it. The trace is continued or created.
    ///
    /// # Errors
    /// If the files cannot be used.
    ///
    /// # Panics
    /// If the profile is not the framed one.
    pub fn open(
        mut directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
    ) -> Result<Self, StoreError> {
        assert_eq!(
            settings.profile,
            Profile::Framed,
            "only the framed profile can be stored"
        );
        let incarnation = fresh_incarnation()?;
        let file = Scan::new(&mut directory, &settings).read(CHECKPOINT)?;
        let (mut opened, must_checkpoint) = match file {
            Some(file) if checkpoint::has_store(&file) => {
                Self::recover(directory, settings, trace, file.into(), incarnation)?
            }
            Some(_) => (
                Self::migrate(directory, settings, trace, incarnation)?,
                true,
            ),
            None => (Self::create(directory, settings, trace, incarnation)?, true),
        };
        let digits = HEXLOWER.encode(&incarnation.to_be_bytes());
        opened.begin(|| ("start", json!({ "incarnation": digits })))?;
        if must_checkpoint {
            opened.checkpoint()?;
        }
        opened.end(live::started)?;
        Ok(opened)
    }

    fn new(replica: Replica, directory: D, recorder: Option<Recorder>, generation: u64) -> Self {
        Self {
            replica,
            writer: Writer::new(directory),
            recorder,
            generation,
            journal_bytes: 0,
            checkpoint_bytes: 0,
            late: BTreeSet::new(),
        }
    }

    /// Creates a replica in a directory that has no checkpoint yet. It starts at generation 0, which has no files.
    fn create(
        mut directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        incarnation: u64,
    ) -> Result<Self, StoreError> {
        Scan::new(&mut directory, &settings).check_unused()?;
        // The initial clock counts as messages of an earlier release.
        let initial = State::recover(Arc::clone(&settings), Disk::new(&settings), &mut Vec::new());
        let (state, _) = initial.map_err(|source| StoreError::Unrecoverable {
            directory: directory.name(),
            source,
        })?;
        let replica = Replica::new(
            settings,
            migrated(&mut directory, &state, &[])?,
            incarnation,
        );
        let mut opened = Self::new(replica, directory, None, 0);
        if let Some(path) = trace {
            let (mut recorder, past) = Recorder::open(path, opened.replica.settings())?;
            if recorder
                .begin_recovery(&past, Found::New, opened.mark())?
                .is_some()
            {
                recorder.end(&live::started(&opened.replica))?;
            }
            opened.recorder = Some(recorder);
        }
        Ok(opened)
    }

    /// Creates a replica from a directory that an earlier release wrote.
    fn migrate(
        directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        incarnation: u64,
    ) -> Result<Self, StoreError> {
        let (member, files, recorder) =
            Durable::open(directory, Arc::clone(&settings), trace)?.into_parts();
        let (generation, mut directory) = (files.mark().generation, files.into_directory());
        let store = migrated(&mut directory, member.state(), &member.incarnations().met)?;
        let replica = Replica::new(settings, store, incarnation);
        Ok(Self::new(replica, directory, recorder, generation))
    }

    /// Recovers a replica from its checkpoint and journal. Also returns whether the files must be rewritten: after a
    /// kill or a failed sync, the journal's content may not be durable.
    fn recover(
        mut directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        file: Bytes,
        incarnation: u64,
    ) -> Result<(Self, bool), StoreError> {
        let mut scan = Scan::new(&mut directory, &settings);
        let (generation, mut store) =
            checkpoint::decode_store(&file, &settings).map_err(|error| scan.unusable(error))?;
        let name = layout::journal(generation);
        let bytes = Bytes::from(scan.read_required(&name)?);
        let mut end = 0;
        while let Some((body, len)) = journal::first(&bytes[end..]) {
            let update = Update::from_bytes(&bytes.slice_ref(body));
            (update.and_then(|update| store.apply(&settings, &update)))
                .map_err(|error| scan.damaged(&name, end as u64, error.to_string(), "an update"))?;
            end += len;
        }
        if journal::has_later_entry(&bytes[end..]) {
            let found = "an entry with a wrong checksum";
            return Err(scan.damaged(&name, end as u64, found, "only the last entry to be torn"));
        }
        let has_leftovers = !leftovers(scan.files()?, generation).is_empty();

        let replica = Replica::new(Arc::clone(&settings), store, incarnation);
        let mut opened = Self::new(replica, directory, None, generation);
        (opened.journal_bytes, opened.checkpoint_bytes) = (end as u64, file.len() as u64);
        if let Some(path) = trace {
            opened.recorder = Some(opened.resume_trace(path)?);
        }
        // A checkpoint's rename may not have been durable when the process ended.
        (opened.writer).run(CHECKPOINT, "synced", 0, Directory::sync_names)?;
        Ok((opened, has_leftovers || !bytes.is_empty()))
    }

    /// Reopens the trace, and records how the previous run ended and that the node has recovered.
    fn resume_trace(&self, path: &Path) -> Result<Recorder, StoreError> {
        let (settings, now) = (self.replica.settings(), self.mark());
        let (mut recorder, mut past) = Recorder::open(path, settings)?;
        let began = past.mark().filter(|it| it.generation == now.generation);
        let since = began.map(|began| {
            let written = now.journal.saturating_sub(began.journal);
            Since {
                sent: written,
                delivered: written,
                received: written,
                ..Since::default()
            }
        });
        let found = Found::Used { since, tails: 0 };
        if !past.leads_to(now) {
            let checkpoint = self.replica.store().to_bytes(settings);
            recorder.restore(&mut past, &HEXLOWER.encode(&checkpoint))?;
        } else if past.replaced_all(found) {
            recorder.finish(&mut past, &live::started(&self.replica))?;
        }
        recorder.begin_recovery(&past, found, now)?;
        recorder.end(&live::started(&self.replica))?;
        Ok(recorder)
    }

    /// Returns the replica.
    pub const fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Submits a request, and returns once its message is durable.
    ///
    /// # Errors
    /// If a write fails. The outcome is then unknown.
    pub fn submit(
        &mut self,
        request: &FramedRequest,
    ) -> Result<Result<Submitted, SubmitError>, StoreError> {
        self.writer.check_running()?;
        let answer = |replica: &Replica, result| {
            live::answer(&replica.settings().group, &[Output::Submitted(result)])
        };
        match self.replica.submit(request) {
            Ok((submitted, commit)) => {
                self.begin(|| live::submit(request))?;
                self.append(&commit.update.to_bytes(), &commit)?;
                self.end(|replica| answer(replica, Ok(submitted.clone())))?;
                Ok(Ok(submitted))
            }
            Err(error) => {
                self.record(|recorder, replica| {
                    let (op, args) = live::submit(request);
                    recorder.note(op, args, &answer(replica, Err(error.clone())))
                })?;
                Ok(Err(error))
            }
        }
    }

    /// Runs a step of the replica other than a submit, and writes the resulting change to the journal.
    ///
    /// # Errors
    /// If a write fails. The step's result must then not be used.
    pub fn step<T, E>(
        &mut self,
        step: impl FnOnce(&mut Replica) -> Result<(Option<Commit>, T), E>,
    ) -> Result<Result<T, E>, StoreError> {
        self.writer.check_running()?;
        match step(&mut self.replica) {
            Ok((Some(commit), result)) => self.commit(&commit).map(|()| Ok(result)),
            Ok((None, result)) => Ok(Ok(result)),
            Err(error) => Ok(Err(error)),
        }
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), StoreError> {
        let body = commit.update.to_bytes();
        self.begin(|| ("update", json!({"wire": HEXLOWER.encode(&body)})))?;
        self.append(&body, commit)?;
        self.end(|replica| live::updated(replica, Some(commit)))
    }

    /// Returns the peers whose backlog of messages overflowed since the last call.
    pub(super) fn take_late(&mut self) -> BTreeSet<Node> {
        mem::take(&mut self.late)
    }

    /// Answers a read-only query of the replica's state, and records it in the trace.
    ///
    /// # Errors
    /// If the trace cannot be written.
    pub fn look(&mut self, look: &Look) -> Result<Answer, StoreError> {
        self.writer.check_running()?;
        let answer = look.answer_of(&self.replica);
        if let Some(recorder) = &mut self.recorder {
            let (op, args) = live::look(look);
            recorder.note(op, args, &answer)?;
        }
        Ok(answer)
    }

    /// Writes a checkpoint if the journal is larger than both the last checkpoint and 1 MiB.
    ///
    /// # Errors
    /// If a write fails.
    pub fn tidy(&mut self) -> Result<(), StoreError> {
        match self.journal_bytes > SPARE_BYTES.max(self.checkpoint_bytes) {
            true => self.checkpoint(),
            false => Ok(()),
        }
    }

    /// Shuts down gracefully, and leaves an empty journal.
    ///
    /// # Errors
    /// If a write fails. No acknowledged message is lost.
    pub fn close(mut self) -> Result<(), StoreError> {
        if self.journal_bytes > 0 {
            self.checkpoint()?;
        }
        self.begin(|| ("shutdown", json!({})))?;
        self.end(live::stopped)
    }

    fn checkpoint(&mut self) -> Result<(), StoreError> {
        let (settings, store) = (self.replica.settings(), self.replica.store());
        let generation = self.generation + 1;
        let content = checkpoint::encode_store(generation, store, settings);
        self.writer.create(&layout::journal(generation), &[])?;
        (self.writer).checkpoint(&content, &settings.group, store.clock())?;
        (self.generation, self.journal_bytes) = (generation, 0);
        self.checkpoint_bytes = content.len() as u64;
        let names = self.writer.run(".", "listed", 0, Directory::files)?;
        for name in leftovers(names, generation) {
            self.writer.remove(&name)?;
        }
        Ok(())
    }

    /// Writes `body`, the encoded update of `commit`, to the journal.
    fn append(&mut self, body: &[u8], commit: &Commit) -> Result<(), StoreError> {
        let (name, entry) = (layout::journal(self.generation), journal::seal(body));
        self.writer.append(&name, self.journal_bytes, &entry)?;
        if commit.needs_sync {
            self.writer.sync(&name, self.journal_bytes)?;
        }
        self.journal_bytes += entry.len() as u64;
        self.late.extend(&commit.late);
        Ok(())
    }

    const fn mark(&self) -> Mark {
        Mark {
            generation: self.generation,
            send: 0,
            receive: 0,
            journal: self.journal_bytes,
        }
    }

    fn begin(&mut self, step: impl FnOnce() -> (&'static str, Value)) -> Result<(), StoreError> {
        self.writer.check_running()?;
        let mark = self.mark();
        self.record(|recorder, _| {
            let (op, args) = step();
            recorder.begin(op, args, mark)
        })
    }

    fn end(&mut self, answer: impl FnOnce(&Replica) -> Answer) -> Result<(), StoreError> {
        self.record(|recorder, replica| recorder.end(&answer(replica)))
    }

    fn record(
        &mut self,
        write: impl FnOnce(&mut Recorder, &Replica) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let recorder = self.recorder.as_mut();
        let written = recorder.map_or(Ok(()), |recorder| write(recorder, &self.replica));
        written.inspect_err(|_| self.writer.stop())
    }
}

/// Returns a random, nonzero incarnation number.
pub(super) fn fresh_incarnation() -> Result<u64, StoreError> {
    let random = getrandom::u64().map_err(|error| StoreError::Unchanged {
        file: String::from("the system's random number generator"),
        task: "read",
        source: std::io::Error::other(error),
    });
    Ok(random?.max(1))
}

/// Converts a node state of the earlier directory format to a replica's store.
fn migrated(
    directory: &mut impl Directory,
    state: &State,
    met: &[u64],
) -> Result<Store, StoreError> {
    Store::migrate(state, met).map_err(|error| {
        let expected = "a state that can be migrated";
        Scan::new(directory, state.settings()).damaged(CHECKPOINT, 0, error.to_string(), expected)
    })
}

/// Returns the names of obsolete files: those of other checkpoint generations, and of the earlier format.
fn leftovers(mut names: Vec<String>, generation: u64) -> Vec<String> {
    names.retain(|name| {
        let is_outdated =
            layout::generation_of(name).is_some() && *name != layout::journal(generation);
        is_outdated || [LIVES, LIVES_NEW].contains(&name.as_str())
    });
    names
}
