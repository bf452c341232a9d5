//! Runs a replica on the files of a directory, and records its trace (spec 6.9).
//!
//! | file | content |
//! |---|---|
//! | `checkpoint` | the store, the generation `g` and id of its journal, the cluster name and any pending repair; replaced atomically |
//! | `journal.g` | a copy of the checkpoint's header, and the updates since the checkpoint |
//! | `clock` | the clock at the checkpoint, for other programs |
//! | `discarded.n` | the bytes of a torn write |
//!
//! Each step appends one journal entry, so a crash leaves the state before or after it. The files are read only when
//! the directory is opened.

use std::collections::BTreeSet;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use concord_systems::causal::replica::journal::{self, Format};
use concord_systems::causal::replica::{Commit, Replica};
use concord_systems::causal::trace::live::{self, Look};
use concord_systems::causal::{
    FramedRequest, Node, Output, Profile, Settings, SubmitError, Submitted,
};
use concord_systems::replay::Answer;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use super::checkpoint::{self, Header};
use super::compat::durable::Durable;
use super::directory::Directory;
use super::error::StoreError;
use super::layout::{self, CHECKPOINT, SPARE_BYTES};
use super::recorder::{Found, Mark, Recorder, Since};
use super::recovery::{self, Recovered, Source};
use super::writer::Writer;
use crate::ClusterName;
use crate::integrity::{Event, OnDamage};

/// The options that protect a node's directory.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The name of the node's cluster. It is stored, and stays in effect if none is given later.
    pub cluster: Option<ClusterName>,
    /// The reaction to a damaged directory.
    pub on_damage: OnDamage,
}

impl Options {
    /// Reads a directory without changing it, and checks that a replica may start from it.
    pub(super) fn recover(
        &self,
        directory: &mut impl Directory,
        settings: &Arc<Settings>,
    ) -> Result<Recovered, StoreError> {
        assert_eq!(
            settings.profile,
            Profile::Framed,
            "only the framed profile can be stored"
        );
        let mut found = recovery::recover(directory, settings)?;
        let cluster = ClusterName::resolve(found.header.cluster.clone(), self.cluster.as_ref());
        let cluster = cluster.map_err(|source| StoreError::Cluster {
            directory: directory.name(),
            source,
        })?;
        found.is_clean &= cluster == found.header.cluster;
        found.header.cluster = cluster;
        match found.damages.first() {
            Some(damage) if self.on_damage == OnDamage::Refuse => Err(StoreError::Damaged {
                file: damage.file.clone(),
                offset: damage.bytes.start,
                found: format!("{} (affects {})", damage.cause, damage.records),
                expected: String::from("intact data"),
            }),
            _ => Ok(found),
        }
    }
}

/// A [`Replica`] that persists each step, and optionally traces it, before returning its result.
///
/// A failed write counts as a crash: every later step fails until the directory is opened again.
#[derive(Debug)]
pub struct DurableReplica<D> {
    replica: Replica,
    writer: Writer<D>,
    recorder: Option<Recorder>,
    header: Header,
    journal_bytes: u64,
    /// The length of the journal at its last sync.
    synced_bytes: u64,
    /// The length of the journal without updates.
    label_bytes: u64,
    checkpoint_bytes: u64,
    /// The peers whose backlog overflowed ([`Commit::late`]) since the last call of `take_late`.
    late: BTreeSet<Node>,
}

impl<D: Directory> DurableReplica<D> {
    /// Opens a directory and starts a new incarnation. A directory of an earlier release is migrated, after which that
    /// release refuses it. The trace is continued or created.
    ///
    /// # Errors
    /// If the files are damaged or cannot be used.
    ///
    /// # Panics
    /// If the profile is not the framed one.
    pub fn open(
        directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
    ) -> Result<Self, StoreError> {
        Self::open_with(directory, settings, trace, &Options::default(), |_| {})
    }

    /// Like [`Self::open`], but with options. `report` receives all damage and every discarded write.
    ///
    /// After [`OnDamage::Repair`], the replica [is repairing](Self::is_repairing). The caller must then fetch the
    /// messages of all peers, and call [`Self::finish_repair`].
    ///
    /// # Errors
    /// If the files cannot be used, or belong to another cluster.
    ///
    /// # Panics
    /// If the profile is not the framed one.
    pub fn open_with(
        mut directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        options: &Options,
        mut report: impl FnMut(Event<'_>),
    ) -> Result<Self, StoreError> {
        let found = options.recover(&mut directory, &settings)?;
        let ends_repair = options.on_damage == OnDamage::AcceptLoss;
        Self::start(directory, settings, trace, found, ends_repair, &mut report)
    }

    /// Starts a new incarnation from the contents of a directory, and replaces its files unless they are clean.
    pub(super) fn start(
        directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        mut found: Recovered,
        ends_repair: bool,
        report: &mut dyn FnMut(Event<'_>),
    ) -> Result<Self, StoreError> {
        let incarnation = fresh_incarnation()?;
        let mut writer = Writer::new(directory);
        let evidence = preserve(&mut writer, &found, report)?;
        let mut recorder = None;
        if found.source == Source::Legacy {
            let (member, files, old_recorder) =
                Durable::open(writer.directory, Arc::clone(&settings), trace)?.into_parts();
            found.header.generation = files.mark().generation;
            writer = Writer::new(files.into_directory());
            let met = &member.incarnations().met;
            found.store = recovery::migrated(&mut writer.directory, member.state(), met)?;
            recorder = old_recorder;
        }
        let ends_repair = ends_repair && found.header.repair.take().is_some();
        let mut opened = Self {
            replica: Replica::new(settings, found.store, incarnation),
            writer,
            recorder,
            header: found.header,
            journal_bytes: found.journal_bytes,
            synced_bytes: found.journal_bytes,
            label_bytes: found.journal_bytes,
            checkpoint_bytes: found.checkpoint_bytes,
            late: BTreeSet::new(),
        };
        if let Some(path) = trace.filter(|_| found.source != Source::Legacy) {
            let is_intact = found.source == Source::Files && !found.has_loss;
            let now = is_intact.then_some(opened.mark());
            Recorder::set_aside_if_cut(path, opened.replica.settings(), now, report)?;
        }
        match (found.source, trace) {
            (Source::Unused, Some(path)) => opened.recorder = Some(opened.begin_trace(path)?),
            (Source::Files, Some(path)) => {
                opened.recorder = Some(opened.resume_trace(path, found.has_loss)?);
            }
            _ => {}
        }
        if found.source == Source::Files {
            // A checkpoint's rename may not have been durable when the process ended.
            (opened.writer).run(CHECKPOINT, "synced", 0, Directory::sync_names)?;
        }
        let digits = HEXLOWER.encode(&incarnation.to_be_bytes());
        opened.begin(|| ("start", json!({ "incarnation": digits })))?;
        if !found.is_clean || ends_repair {
            opened.checkpoint()?;
        }
        opened.end(live::started)?;
        if let Some(evidence) = &evidence {
            report(Event::Rebuilt { evidence });
        }
        if (ends_repair || evidence.is_some()) && !opened.is_repairing() {
            report(Event::Repaired);
        }
        Ok(opened)
    }

    /// Opens the trace of a replica whose directory is new.
    fn begin_trace(&self, path: &Path) -> Result<Recorder, StoreError> {
        let (mut recorder, past) = Recorder::open(path, self.replica.settings())?;
        let recovery = recorder.begin_recovery(&past, Found::New, self.mark())?;
        if recovery.is_some() {
            recorder.end(&live::started(&self.replica))?;
        }
        Ok(recorder)
    }

    /// Reopens the trace, and records how the previous run ended and that the node has recovered.
    fn resume_trace(&self, path: &Path, has_loss: bool) -> Result<Recorder, StoreError> {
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
        if has_loss || !past.leads_to(now) {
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

    /// Returns the name of the replica's cluster.
    pub const fn cluster(&self) -> Option<&ClusterName> {
        self.header.cluster.as_ref()
    }

    /// Returns whether the replica may lack messages that damage destroyed. This state survives restarts.
    pub const fn is_repairing(&self) -> bool {
        self.header.repair.is_some()
    }

    /// Ends a repair durably. Call it once the replica has the messages of all peers. Returns the number of messages
    /// that are known to be still missing; the repair goes on unless it is 0.
    ///
    /// # Errors
    /// If a write fails.
    pub fn finish_repair(&mut self) -> Result<u64, StoreError> {
        self.writer.check_running()?;
        let Some(floor) = &self.header.repair else {
            return Ok(0);
        };
        let missing = journal::shortfall(self.replica.store(), floor);
        if missing == 0 {
            self.header.repair = None;
            self.checkpoint()?;
        }
        Ok(missing)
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
        self.record(|recorder, _| {
            let (op, args) = live::look(look);
            recorder.note(op, args, &answer)
        })?;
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

    /// Shuts down gracefully, and leaves a journal without updates.
    ///
    /// # Errors
    /// If a write fails. No acknowledged message is lost.
    pub fn close(mut self) -> Result<(), StoreError> {
        if self.journal_bytes > self.label_bytes {
            self.checkpoint()?;
        }
        self.begin(|| ("shutdown", json!({})))?;
        self.end(live::stopped)
    }

    fn checkpoint(&mut self) -> Result<(), StoreError> {
        let (settings, store) = (self.replica.settings(), self.replica.store());
        // A random id keeps apart the journals of all generations, members and restored copies.
        let id = fresh_incarnation().inspect_err(|_| self.writer.stop())?;
        let generation = self.header.generation + 1;
        let header = Header {
            generation,
            journal: Format::Sealed(id),
            ..self.header.clone()
        };
        let label = checkpoint::encode_label(id, &header, settings);
        let entry = journal::seal(id, 0, 0, &label);
        let content = checkpoint::encode_store(label, store, settings);
        if let Some(recorder) = &mut self.recorder {
            let raised = recorder.raise_limit(generation, entry.len() as u64 - 1);
            raised.inspect_err(|_| self.writer.stop())?;
        }
        self.writer.create(&layout::journal(generation), &entry)?;
        (self.writer).checkpoint(&content, &settings.group, store.clock())?;
        self.header = header;
        self.label_bytes = entry.len() as u64 - 1;
        self.journal_bytes = self.label_bytes;
        self.synced_bytes = self.label_bytes;
        self.checkpoint_bytes = content.len() as u64;
        let names = self.writer.run(".", "listed", 0, Directory::files)?;
        for name in layout::leftovers(names, generation) {
            self.writer.remove(&name)?;
        }
        Ok(())
    }

    /// Writes `body`, the encoded update of `commit`, to the journal.
    fn append(&mut self, body: &[u8], commit: &Commit) -> Result<(), StoreError> {
        let Format::Sealed(id) = self.header.journal else {
            unreachable!("a start replaces a journal of an earlier format");
        };
        let name = layout::journal(self.header.generation);
        let offset = self.journal_bytes;
        let entry = journal::seal(id, offset, self.synced_bytes, body);
        let generation = self.header.generation;
        self.record(|recorder, _| {
            recorder.raise_limit(generation, offset + entry.len() as u64 - 1)
        })?;
        let write = |directory: &mut D| directory.replace_end(&name, offset, &entry);
        self.writer.run(&name, "written", offset, write)?;
        // The next entry replaces the end mark.
        self.journal_bytes += entry.len() as u64 - 1;
        if commit.needs_sync {
            self.writer.sync(&name, offset)?;
            self.synced_bytes = self.journal_bytes;
        }
        self.late.extend(&commit.late);
        Ok(())
    }

    const fn mark(&self) -> Mark {
        Mark {
            generation: self.header.generation,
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

/// Reports the damaged and torn parts of a directory, and keeps their bytes. Returns the location of the copy of a
/// damaged directory.
fn preserve<D: Directory>(
    writer: &mut Writer<D>,
    found: &Recovered,
    report: &mut dyn FnMut(Event<'_>),
) -> Result<Option<PathBuf>, StoreError> {
    for damage in &found.damages {
        report(Event::Found(damage));
    }
    for tail in &found.torn {
        if !tail.bytes.is_empty() {
            let names = writer.run(".", "listed", 0, Directory::files)?;
            writer.create(&layout::unused_name(&names, "discarded"), &tail.bytes)?;
            writer.run(".", "synced", 0, Directory::sync_names)?;
        }
        report(Event::TornTail(&tail.location));
    }
    let keep = || writer.run(".", "copied", 0, Directory::keep_evidence);
    (!found.damages.is_empty()).then(keep).transpose()
}
