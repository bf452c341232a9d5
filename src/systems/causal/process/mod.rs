//! The driver of a node: the order in which a replica's steps are journaled, synced, checkpointed and recovered
//! (spec 6.9 and 6.11). Nodes run it on real files, and the models run it on a simulated directory.
//!
//! | file | content |
//! |---|---|
//! | `checkpoint` | the store, the generation `g` and id of its journal, the cluster name and any pending repair; replaced atomically |
//! | `journal.g` | a copy of the checkpoint's header, and the updates since the checkpoint |
//! | `clock` | the clock at the checkpoint, for other programs |
//! | `discarded.n` | the bytes of a torn write |
//!
//! Each step appends one journal entry, so a crash leaves the state before or after it. The files are read only at a
//! start, which calls [`recovery::recover`], [`Process::new`] and [`Process::start`].

pub mod checkpoint;
mod directory;
mod encoding;
mod error;
pub mod layout;
pub(crate) mod migration;
mod reader;
pub mod recovery;
mod writer;

use std::mem;
use std::path::PathBuf;

use bytes::Bytes;
use checkpoint::Header;
pub use directory::{Directory, copy_in_place};
pub use encoding::DecodeError;
pub use error::{Damage, Error};
use recovery::{Recovered, Source};
use writer::Writer;

use crate::replica::journal::{self, Format};
use crate::replica::transfer::{Connection, Packet, Transfers};
use crate::replica::{BACKLOG, Commit, LIST_CAPACITY, Replica, UpdateError};
use crate::{Clock, FramedRequest, Node, SubmitError, Submitted};

/// The limits that a model lowers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Parameters {
    /// The maximum size of the messages that are kept for peers.
    pub backlog: usize,
    /// The length of the journal up to which no checkpoint is due.
    pub spare_bytes: u64,
    /// The number of waiting messages beyond which they move from a list to queues.
    #[doc(hidden)]
    pub list_capacity: usize,
}

impl Parameters {
    /// The parameters of nodes.
    pub const NODE: Self = Self {
        backlog: BACKLOG,
        spare_bytes: layout::SPARE_BYTES,
        list_capacity: LIST_CAPACITY,
    };
}

/// The end of a journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    pub generation: u64,
    /// The length of the journal without its end mark.
    pub bytes: u64,
}

/// A journal entry that is about to be written.
#[derive(Debug)]
pub struct Append<'a> {
    pub commit: &'a Commit,
    /// The encoded update of the commit.
    pub body: &'a [u8],
    pub start: Position,
    pub end: Position,
}

/// The source of a process's random numbers, which also learns of each write before it happens. An error stops the
/// process.
pub trait Environment {
    /// A failure of the environment or of the directory.
    type Error: From<Error>;

    /// Returns a random, nonzero number. It keeps apart the journals of all generations, members and restored copies.
    fn journal_id(&mut self) -> Result<u64, Self::Error>;

    /// Announces a journal entry.
    fn before_append(&mut self, append: &Append<'_>) -> Result<(), Self::Error>;

    /// Announces a checkpoint, whose new journal will reach `end`.
    fn before_checkpoint(&mut self, end: Position) -> Result<(), Self::Error>;
}

/// The change and the result of a step, or the reason why the replica refused it.
pub type Stepped<T, E> = Result<(Option<Commit>, T), E>;

/// A [`Replica`] with its transfers, which persists each step before it returns the step's result.
///
/// A failed write counts as a crash: its outcome is unknown, and every later step fails.
///
/// ```
/// use std::sync::Arc;
///
/// use concord_causal::process::{Directory, Environment, Parameters, recovery};
/// use concord_causal::{FramedRequest, Process, Settings};
///
/// /// Starts a node, and creates a mailbox.
/// fn run<V: Environment>(
///     mut directory: impl Directory,
///     settings: Arc<Settings>,
///     incarnation: u64,
///     environment: &mut V,
/// ) -> Result<(), V::Error> {
///     let found = recovery::recover(&mut directory, &settings, Parameters::NODE)?;
///     let mut process = Process::new(directory, found, incarnation);
///     process.start(environment)?;
///     let request = FramedRequest::Create { user: "u".into(), mailbox: "inbox".into(), tag: "t".into() };
///     if let Err(refusal) = process.submit(&request, environment)? {
///         println!("{refusal}");
///     }
///     process.close(environment)
/// }
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Process<D> {
    replica: Replica,
    /// The unfinished transfers, none of which is durable.
    pub transfers: Transfers,
    writer: Writer<D>,
    header: Header,
    /// The body of the journal's first entry.
    label: Bytes,
    source: Source,
    /// Whether the start must replace the files.
    needs_checkpoint: bool,
    /// The torn writes that the start must keep.
    torn: Vec<Bytes>,
    /// Whether the start must keep a copy of the files.
    is_damaged: bool,
    journal_bytes: u64,
    /// The length of the journal at its last sync.
    synced_bytes: u64,
    /// The length of the journal without updates.
    label_bytes: u64,
    checkpoint_bytes: u64,
    spare_bytes: u64,
}

impl<D: Directory> Process<D> {
    /// Returns a process for the contents that were `found` in a directory, and writes nothing. The incarnation must be
    /// nonzero and new for this member.
    pub fn new(directory: D, found: Recovered, incarnation: u64) -> Self {
        let journal_bytes = found
            .journals
            .last()
            .map_or(0, |(_, contents)| contents.end as u64);
        Self {
            replica: Replica::new(found.settings, found.store, incarnation),
            transfers: Transfers::default(),
            writer: Writer::new(directory),
            header: found.header,
            label: found.label,
            source: found.source,
            needs_checkpoint: !found.is_clean,
            torn: found.torn.into_iter().map(|tail| tail.bytes).collect(),
            is_damaged: !found.damages.is_empty(),
            journal_bytes,
            synced_bytes: journal_bytes,
            label_bytes: journal_bytes,
            checkpoint_bytes: found.checkpoint_bytes,
            spare_bytes: found.parameters.spare_bytes,
        }
    }

    /// Makes the recovered state durable. Call it before any other step, and before the replica is read. Returns the
    /// location of a copy of the files if they were damaged.
    pub fn start<V: Environment>(
        &mut self,
        environment: &mut V,
    ) -> Result<Option<PathBuf>, V::Error> {
        // The evidence comes first, because the checkpoint removes the files that hold it.
        let copy = self.keep_evidence()?;
        if self.source != Source::Unused {
            // A checkpoint's rename may not have been durable when the last process ended.
            (self.writer).run(layout::CHECKPOINT, "synced", 0, Directory::sync_names)?;
        }
        if self.needs_checkpoint {
            self.checkpoint(environment)?;
        }
        Ok(copy)
    }

    /// Keeps the torn bytes, and a copy of a damaged directory, whose location it returns.
    fn keep_evidence(&mut self) -> Result<Option<PathBuf>, Error> {
        let writer = &mut self.writer;
        for bytes in mem::take(&mut self.torn).iter().filter(|it| !it.is_empty()) {
            let names = writer.run(".", "listed", 0, Directory::files)?;
            writer.create(&layout::unused_name(&names, "discarded"), bytes)?;
            writer.run(".", "synced", 0, Directory::sync_names)?;
        }
        let keep = || writer.run(".", "copied", 0, Directory::keep_evidence);
        mem::take(&mut self.is_damaged).then(keep).transpose()
    }

    /// Returns the directory.
    pub const fn directory(&self) -> &D {
        &self.writer.directory
    }

    /// Returns the directory, so that a simulation can inject faults.
    pub const fn directory_mut(&mut self) -> &mut D {
        &mut self.writer.directory
    }

    /// Refuses all later steps, as after a failed write.
    pub const fn stop(&mut self) {
        self.writer.stop();
    }

    /// Returns an error if the process has stopped. Its replica must then not be read, since it may not be durable.
    pub fn check_running(&self) -> Result<(), Error> {
        self.writer.check_running()
    }

    /// Returns the replica.
    pub const fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Returns the end of the journal.
    pub const fn position(&self) -> Position {
        Position {
            generation: self.header.generation,
            bytes: self.journal_bytes,
        }
    }

    /// Returns the clock that a pending repair must reach. The repair survives restarts.
    pub const fn floor(&self) -> Option<&Clock> {
        self.header.repair.as_ref()
    }

    /// Submits a request, and returns once its message is durable.
    pub fn submit<V: Environment>(
        &mut self,
        request: &FramedRequest,
        environment: &mut V,
    ) -> Result<Stepped<Submitted, SubmitError>, V::Error> {
        self.writer.check_running()?;
        let result = self.replica.submit(request).map(|(submitted, commit)| {
            self.transfers.submitted(&self.replica, &submitted);
            (Some(commit), submitted)
        });
        self.persist(result, environment)
    }

    /// Returns the request that begins an exchange on a connection that this process dialed.
    pub fn request(&mut self, connection: &Connection) -> Packet {
        self.transfers.request(&self.replica, connection)
    }

    /// Handles a peer's packet, and returns the packet to send back, with a piece of at most `window` bytes.
    pub fn receive<V: Environment>(
        &mut self,
        packet: Packet,
        window: usize,
        environment: &mut V,
    ) -> Result<Stepped<Option<Packet>, UpdateError>, V::Error> {
        self.writer.check_running()?;
        let result = self.transfers.receive(&mut self.replica, packet, window);
        self.persist(result, environment)
    }

    /// Runs any other step of the replica.
    pub fn step<T, E, V: Environment>(
        &mut self,
        step: impl FnOnce(&mut Replica) -> Stepped<T, E>,
        environment: &mut V,
    ) -> Result<Stepped<T, E>, V::Error> {
        self.writer.check_running()?;
        let result = step(&mut self.replica);
        self.persist(result, environment)
    }

    /// Ends a pending repair once the replica has all messages that its peers have reported since the start.
    /// `is_heard` says whether a peer has reported. Returns the result of [`Self::finish_repair`] if it was due.
    pub fn continue_repair<V: Environment>(
        &mut self,
        is_heard: impl Fn(Node) -> bool,
        environment: &mut V,
    ) -> Result<Option<u64>, V::Error> {
        let settings = self.replica.settings();
        let is_fetched = |peer| is_heard(peer) && !self.replica.store().is_behind(peer);
        let is_due = self.floor().is_some() && settings.group.peers(settings.me).all(is_fetched);
        is_due.then(|| self.finish_repair(environment)).transpose()
    }

    /// Ends a repair durably, unless messages are known to be still missing. Returns their number.
    pub fn finish_repair<V: Environment>(&mut self, environment: &mut V) -> Result<u64, V::Error> {
        self.writer.check_running()?;
        let Some(floor) = &self.header.repair else {
            return Ok(0);
        };
        let missing = journal::shortfall(self.replica.store(), floor);
        if missing == 0 {
            self.header.repair = None;
            self.checkpoint(environment)?;
        }
        Ok(missing)
    }

    /// Writes a checkpoint if the journal is larger than both the last checkpoint and [`Parameters::spare_bytes`].
    pub fn tidy<V: Environment>(&mut self, environment: &mut V) -> Result<(), V::Error> {
        if self.journal_bytes > self.spare_bytes.max(self.checkpoint_bytes) {
            self.checkpoint(environment)?;
        }
        Ok(())
    }

    /// Leaves a journal without updates, so that the next start need not replace the files.
    pub fn close<V: Environment>(&mut self, environment: &mut V) -> Result<(), V::Error> {
        if self.journal_bytes > self.label_bytes {
            self.checkpoint(environment)?;
        }
        Ok(())
    }

    /// Replaces the files by a checkpoint and an empty journal.
    pub fn checkpoint<V: Environment>(&mut self, environment: &mut V) -> Result<(), V::Error> {
        let settings = self.replica.settings();
        let store = self.replica.store();
        let id = environment
            .journal_id()
            .inspect_err(|_| self.writer.stop())?;
        let generation = self.header.generation + 1;
        let header = Header {
            generation,
            journal: Format::Sealed(id),
            ..self.header.clone()
        };
        let label = checkpoint::encode_label(id, &header, settings);
        let entry = journal::seal(id, 0, 0, &label);
        let content = checkpoint::encode_store(label.clone(), store, settings);
        let bytes = entry.len() as u64 - 1;
        let announced = environment.before_checkpoint(Position { generation, bytes });
        announced.inspect_err(|_| self.writer.stop())?;
        (self.writer).checkpoint(generation, &entry, &content, &settings.group, store.clock())?;
        self.label = label.into();
        self.header = header;
        self.label_bytes = bytes;
        self.journal_bytes = bytes;
        self.synced_bytes = bytes;
        self.checkpoint_bytes = content.len() as u64;
        let names = self.writer.run(".", "listed", 0, Directory::files)?;
        for name in layout::leftovers(names, generation) {
            self.writer.remove(&name)?;
        }
        Ok(())
    }

    /// Journals the change of a step, and only then releases its result.
    fn persist<T, E, V: Environment>(
        &mut self,
        result: Stepped<T, E>,
        environment: &mut V,
    ) -> Result<Stepped<T, E>, V::Error> {
        if let Ok((Some(commit), _)) = &result {
            self.append(commit, environment)?;
        }
        Ok(result)
    }

    fn append<V: Environment>(
        &mut self,
        commit: &Commit,
        environment: &mut V,
    ) -> Result<(), V::Error> {
        let Format::Sealed(id) = self.header.journal else {
            unreachable!("a start replaces a journal of an earlier format");
        };
        let name = layout::journal(self.header.generation);
        let start = self.position();
        let body = &commit.update.to_bytes();
        let entry = journal::seal(id, start.bytes, self.synced_bytes, body);
        // The next entry replaces the end mark.
        let bytes = start.bytes + entry.len() as u64 - 1;
        let end = Position { bytes, ..start };
        let announced = environment.before_append(&Append {
            commit,
            body,
            start,
            end,
        });
        announced.inspect_err(|_| self.writer.stop())?;
        let write = |directory: &mut D| directory.replace_end(&name, start.bytes, &entry);
        self.writer.run(&name, "written", start.bytes, write)?;
        self.journal_bytes = bytes;
        if commit.needs_sync {
            self.writer.sync(&name, start.bytes)?;
            self.synced_bytes = self.journal_bytes;
            // The mark follows the sync, so that it never counts bytes that a power failure can lose.
            let mark = journal::mark(id, bytes, &self.label);
            let write = |directory: &mut D| directory.replace_start(&name, &mark);
            self.writer.run(&name, "written", 0, write)?;
        }
        Ok(())
    }
}
