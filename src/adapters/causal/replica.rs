//! Runs the core's process on the files of a directory, and records the trace (spec 6.9).

use std::collections::BTreeSet;
use std::mem;
use std::path::Path;
use std::sync::Arc;

use concord_causal::process::recovery::{self, Recovered, Source};
use concord_causal::process::{Append, Directory, Environment, Parameters, Position, Stepped};
use concord_causal::replica::transfer::{Connection, Packet, Transfers};
use concord_causal::replica::{Commit, Replica, UpdateError};
use concord_causal::trace::{self, Call, Look};
use concord_causal::{FramedRequest, Node, Process, Settings, SubmitError, Submitted};
use concord_trace::Answer;
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use super::error::{StoreError, described};
use super::recorder::{Found, Recorder};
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
        let mut found = recovery::recover(directory, settings, Parameters::NODE)?;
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
///
/// ```
/// use concord_adapters::causal::{DurableReplica, Folder};
/// use concord_causal::{FramedRequest, Group, Node, Settings};
///
/// # let home = tempfile::tempdir()?;
/// let settings = Settings::new(Group::new(["a".into(), "b".into()])?, Node(0));
/// let mut replica = DurableReplica::open(Folder::open(home.path())?, settings.into(), None)?;
/// let request = FramedRequest::Create { user: "u".into(), mailbox: "inbox".into(), tag: "t".into() };
/// assert_eq!(replica.submit(&request)??.seq, 1);
/// replica.close()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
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
    pub fn open_with(
        mut directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
        options: &Options,
        mut report: impl FnMut(Event<'_>),
    ) -> Result<Self, StoreError> {
        let found = options.recover(&mut directory, &settings)?;
        let ends_repair = options.on_damage == OnDamage::AcceptLoss;
        Self::start(directory, trace, found, ends_repair, &mut report)
    }

    /// Starts a new incarnation from the contents of a directory, and replaces its files unless they are clean.
    pub(super) fn start(
        directory: D,
        trace: Option<&Path>,
        mut found: Recovered,
        ends_repair: bool,
        report: &mut dyn FnMut(Event<'_>),
    ) -> Result<Self, StoreError> {
        let incarnation = fresh_incarnation()?;
        for damage in &found.damages {
            report(Event::Found(&described(damage)));
        }
        let torn = Vec::from_iter(found.torn.iter().map(|tail| described(&tail.location)));
        let was_repairing = found.header.repair.is_some();
        if ends_repair {
            found.end_repair();
        }
        let state = match found.source {
            Source::Unused => Found::Unused,
            Source::Files if !found.has_loss => Found::Intact,
            Source::Files | Source::Migrated => Found::Rebuilt,
        };
        let cluster = cluster_of(&found);
        let process = Process::new(directory, found, incarnation);
        let resume =
            |path| Recorder::resume(path, process.replica(), process.position(), state, report);
        let mut opened = Self {
            recorder: trace.map(resume).transpose()?,
            process,
            cluster,
            late: BTreeSet::new(),
        };
        let digits = HEXLOWER.encode(&incarnation.to_be_bytes());
        opened.begin("start", json!({ "incarnation": digits }))?;
        let evidence = opened
            .process
            .start(&mut Tracer::new(&mut opened.recorder))?;
        opened.end(trace::started)?;
        for tail in &torn {
            report(Event::TornTail(tail));
        }
        if let Some(evidence) = &evidence {
            report(Event::Rebuilt { evidence });
        }
        if (was_repairing || evidence.is_some()) && !opened.is_repairing() {
            report(Event::Repaired);
        }
        Ok(opened)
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
        let mut tracer = Tracer {
            recorder: self.recorder.as_mut(),
            request: Some(request),
        };
        match self.process.submit(request, &mut tracer)? {
            Ok((commit, submitted)) => {
                self.late
                    .extend(commit.iter().flat_map(|commit| &commit.late));
                self.end(|replica| trace::submitted(&replica.settings().group, &submitted))?;
                Ok(Ok(submitted))
            }
            Err(error) => {
                self.record(|recorder, _| {
                    let Call { op, args } = Call::submit(request);
                    recorder.note(op, args, &Answer::Fails(error.code()))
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
        self.end(|replica| trace::updated(replica, Some(commit)))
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
        self.process.check_running()?;
        let answer = look.answer(self.replica());
        self.record(|recorder, _| {
            let Call { op, args } = Call::look(look);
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
        self.begin("shutdown", json!({}))?;
        self.end(trace::stopped)
    }

    fn begin(&mut self, op: &str, args: Value) -> Result<(), StoreError> {
        self.process.check_running()?;
        let position = self.process.position();
        self.record(|recorder, _| recorder.begin(op, args, position))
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
        written.inspect_err(|_| self.process.stop())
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
        let Call { op, args } = match self.request {
            Some(request) => Call::submit(request),
            None => Call {
                op: "update",
                args: json!({"wire": HEXLOWER.encode(append.body)}),
            },
        };
        recorder.begin(op, args, append.start)?;
        recorder.raise_limit(append.end)
    }

    fn before_checkpoint(&mut self, end: Position) -> Result<(), StoreError> {
        let recorder = self.recorder.as_mut();
        recorder.map_or(Ok(()), |recorder| recorder.raise_limit(end))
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
