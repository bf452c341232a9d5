//! Runs the core's process on the files of a directory, migrates earlier formats, and records the trace (spec 6.9).

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::Arc;

use concord_systems::causal::process::recovery::{self, Recovered, Source};
use concord_systems::causal::process::{Append, Directory, Environment, Position, Stepped, Writer};
use concord_systems::causal::replica::transfer::{Connection, Packet, Transfers};
use concord_systems::causal::replica::{Commit, Replica, UpdateError};
use concord_systems::causal::trace::live::{self, Look};
use concord_systems::causal::{
    FramedRequest, Node, Output, Process, Profile, Settings, SubmitError, Submitted,
};
use concord_systems::replay::Answer;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use super::compat::{self, durable::Durable};
use super::error::{StoreError, described};
use super::recorder::{Found, Mark, Recorder, Since};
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
        let mut found = compat::recover(directory, settings)?;
        let stored = found.header.cluster.as_deref().map(str::parse).transpose();
        let cluster = stored.and_then(|stored| ClusterName::resolve(stored, self.cluster.as_ref()));
        let cluster = cluster.map_err(|source| StoreError::Cluster {
            directory: directory.name(),
            source,
        })?;
        let cluster = cluster.map(|name| name.as_str().to_owned());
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
    process: Process<D>,
    recorder: Option<Recorder>,
    cluster: Option<ClusterName>,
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
        for damage in &found.damages {
            report(Event::Found(&described(damage)));
        }
        let evidence = found.preserve(&mut writer)?;
        for tail in &found.torn {
            report(Event::TornTail(&described(&tail.location)));
        }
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
        let source = found.source;
        let has_loss = found.has_loss;
        let was_repairing = found.header.repair.is_some();
        let mut opened = Self {
            cluster: cluster_of(&found),
            process: Process::new(writer, settings, found, incarnation, ends_repair),
            recorder,
            late: BTreeSet::new(),
        };
        if let Some(path) = trace.filter(|_| source != Source::Legacy) {
            let is_intact = source == Source::Files && !has_loss;
            let now = is_intact.then_some(opened.mark());
            Recorder::set_aside_if_cut(path, opened.replica().settings(), now, report)?;
        }
        match (source, trace) {
            (Source::Unused, Some(path)) => opened.recorder = Some(opened.begin_trace(path)?),
            (Source::Files, Some(path)) => {
                opened.recorder = Some(opened.resume_trace(path, has_loss)?);
            }
            _ => {}
        }
        let digits = HEXLOWER.encode(&incarnation.to_be_bytes());
        opened.begin(|| ("start", json!({ "incarnation": digits })))?;
        opened
            .process
            .start(&mut Tracer::new(&mut opened.recorder))?;
        opened.end(live::started)?;
        if let Some(evidence) = &evidence {
            report(Event::Rebuilt { evidence });
        }
        if (was_repairing || evidence.is_some()) && !opened.is_repairing() {
            report(Event::Repaired);
        }
        Ok(opened)
    }

    /// Opens the trace of a replica whose directory is new.
    fn begin_trace(&self, path: &Path) -> Result<Recorder, StoreError> {
        let (mut recorder, past) = Recorder::open(path, self.replica().settings())?;
        let recovery = recorder.begin_recovery(&past, Found::New, self.mark())?;
        if recovery.is_some() {
            recorder.end(&live::started(self.replica()))?;
        }
        Ok(recorder)
    }

    /// Reopens the trace, and records how the previous run ended and that the node has recovered.
    fn resume_trace(&self, path: &Path, has_loss: bool) -> Result<Recorder, StoreError> {
        let (settings, now) = (self.replica().settings(), self.mark());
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
            let checkpoint = self.replica().store().to_bytes(settings);
            recorder.restore(&mut past, &HEXLOWER.encode(&checkpoint))?;
        } else if past.replaced_all(found) {
            recorder.finish(&mut past, &live::started(self.replica()))?;
        }
        recorder.begin_recovery(&past, found, now)?;
        recorder.end(&live::started(self.replica()))?;
        Ok(recorder)
    }

    /// Returns the replica.
    pub const fn replica(&self) -> &Replica {
        self.process.replica()
    }

    /// Returns the name of the replica's cluster.
    pub const fn cluster(&self) -> Option<&ClusterName> {
        self.cluster.as_ref()
    }

    /// Returns whether the replica may lack messages that damage destroyed. This state survives restarts.
    pub const fn is_repairing(&self) -> bool {
        self.process.floor().is_some()
    }

    /// Ends a repair durably. Call it once the replica has the messages of all peers. Returns the number of messages
    /// that are known to be still missing; the repair goes on unless it is 0.
    ///
    /// # Errors
    /// If a write fails.
    pub fn finish_repair(&mut self) -> Result<u64, StoreError> {
        self.process
            .finish_repair(&mut Tracer::new(&mut self.recorder))
    }

    /// Calls [`Self::finish_repair`] if the replica has the messages of all peers, and every peer `is_heard`.
    pub(super) fn continue_repair(
        &mut self,
        is_heard: impl Fn(Node) -> bool,
    ) -> Result<Option<u64>, StoreError> {
        self.process
            .continue_repair(is_heard, &mut Tracer::new(&mut self.recorder))
    }

    /// Submits a request, and returns once its message is durable.
    ///
    /// # Errors
    /// If a write fails. The outcome is then unknown.
    pub fn submit(
        &mut self,
        request: &FramedRequest,
    ) -> Result<Result<Submitted, SubmitError>, StoreError> {
        let answer = |replica: &Replica, result| {
            live::answer(&replica.settings().group, &[Output::Submitted(result)])
        };
        let mut tracer = Tracer {
            recorder: self.recorder.as_mut(),
            request: Some(request),
        };
        match self.process.submit(request, &mut tracer)? {
            Ok((commit, submitted)) => {
                self.late
                    .extend(commit.iter().flat_map(|commit| &commit.late));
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
        let result = self
            .process
            .step(step, &mut Tracer::new(&mut self.recorder))?;
        self.end_update(&result)?;
        Ok(result.map(|(_, result)| result))
    }

    /// Returns the request that begins an exchange on a connection that this node dialed.
    pub(super) fn request(&mut self, connection: &Connection) -> Packet {
        self.process.request(connection)
    }

    /// Handles a peer's packet, and returns the packet to send back, with a piece of at most `window` bytes.
    pub(super) fn receive(
        &mut self,
        packet: Packet,
        window: usize,
    ) -> Result<Stepped<Option<Packet>, UpdateError>, StoreError> {
        let result = self
            .process
            .receive(packet, window, &mut Tracer::new(&mut self.recorder))?;
        self.end_update(&result)?;
        Ok(result)
    }

    pub(super) const fn transfers(&mut self) -> &mut Transfers {
        &mut self.process.transfers
    }

    fn end_update<T, E>(&mut self, result: &Stepped<T, E>) -> Result<(), StoreError> {
        let Ok((Some(commit), _)) = result else {
            return Ok(());
        };
        self.late.extend(&commit.late);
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
        self.process.writer.check_running()?;
        let answer = look.answer_of(self.replica());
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
        self.process.tidy(&mut Tracer::new(&mut self.recorder))
    }

    /// Shuts down gracefully, and leaves a journal without updates.
    ///
    /// # Errors
    /// If a write fails. No acknowledged message is lost.
    pub fn close(mut self) -> Result<(), StoreError> {
        self.process.close(&mut Tracer::new(&mut self.recorder))?;
        self.begin(|| ("shutdown", json!({})))?;
        self.end(live::stopped)
    }

    const fn mark(&self) -> Mark {
        mark(self.process.position())
    }

    fn begin(&mut self, step: impl FnOnce() -> (&'static str, Value)) -> Result<(), StoreError> {
        self.process.writer.check_running()?;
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
        let written = recorder.map_or(Ok(()), |recorder| write(recorder, self.process.replica()));
        written.inspect_err(|_| self.process.writer.stop())
    }
}

/// The environment of a process, which records each operation in the trace before the files change.
struct Tracer<'a> {
    recorder: Option<&'a mut Recorder>,
    /// The request of a running submit.
    request: Option<&'a FramedRequest>,
}

impl<'a> Tracer<'a> {
    const fn new(recorder: &'a mut Option<Recorder>) -> Self {
        Self {
            recorder: recorder.as_mut(),
            request: None,
        }
    }
}

impl Environment for Tracer<'_> {
    type Error = StoreError;

    fn journal_id(&mut self) -> Result<u64, StoreError> {
        fresh_incarnation()
    }

    fn before_append(&mut self, append: &Append<'_>) -> Result<(), StoreError> {
        let Some(recorder) = &mut self.recorder else {
            return Ok(());
        };
        let (op, args) = match self.request {
            Some(request) => live::submit(request),
            None => ("update", json!({"wire": HEXLOWER.encode(append.body)})),
        };
        recorder.begin(op, args, mark(append.start))?;
        recorder.raise_limit(append.end.generation, append.end.bytes)
    }

    fn before_checkpoint(&mut self, end: Position) -> Result<(), StoreError> {
        let recorder = self.recorder.as_mut();
        recorder.map_or(Ok(()), |recorder| {
            recorder.raise_limit(end.generation, end.bytes)
        })
    }
}

const fn mark(position: Position) -> Mark {
    Mark {
        generation: position.generation,
        send: 0,
        receive: 0,
        journal: position.bytes,
    }
}

/// Returns the cluster name of a directory that [`Options::recover`] has accepted.
pub(super) fn cluster_of(found: &Recovered) -> Option<ClusterName> {
    found.header.cluster.as_deref()?.parse().ok()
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
