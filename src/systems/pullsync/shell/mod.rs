//! The state shared by the tasks of a running node: a reader and a writer per stream, the driver, and callers that put
//! chunks, report peers or close the node.
//!
//! Guarantee: under any schedule, the core handles one input at a time. Each output reaches its task once and in order,
//! unless a reset discards it. No wake-up is lost. Cancelling a handler ends both its tasks (spec 8.1). Once shutdown
//! completes, no task is left or can join, and the core and its storage no longer change (spec 8.4). Assumptions: tasks
//! exit when told to, and transports unblock the tasks that wait on them. See spec 8 and 9.4, and defects D24 to D26,
//! D33 and D35. The tests of interleavings compile these files directly.
//!
//! One lock guards the core and its storage. A step and the queueing of its outputs form one critical section, so seals
//! and resets of interval sets are atomic. Each stream's outputs wait in an outbox with its own lock, so that writers
//! do not wait for the storage.
//!
//! - A stream's reader asks for the next message's kind, reads the message and passes it to the core. It is held back
//!   while the writer has work, and also waits for the signal to stop.
//! - A stream's writer performs the core's actions on the stream, and reports the idle timer.
//! - The driver opens streams, and forwards received chunks and the outcomes of exchanges.
//!
//! Queues are bounded. A stream's queue holds the outputs of one message and one put: a page of deliveries and a few
//! more items. The driver's queue holds the outputs of one topology change and of the running exchanges.
//!
//! To stop, close the shell and await [`Shell::ended`]. The shell has no clock, so the caller sets the timeout.

mod outbox;
mod routines;

use std::collections::BTreeMap;
use std::fmt;
use std::future::{Future, poll_fn};
use std::mem;
use std::task::{Poll, Waker};

use outbox::{Outbox, Wakers};
pub use routines::{Driver, Member, Reader, Routines, Writer};

use crate::error::StoreError;
use crate::eviction::{Candidate, Deletion};
use crate::message::{Exchanged, Output as NodeOutput, Protocol};
use crate::process::repair::Missing;
use crate::process::{Connection, Input, Opening, Output, Process, Store};
use crate::puller::CursorsError;
use crate::store::Placed;
use crate::sync::{Arc, Mutex, MutexGuard, lock, on_drop};
use crate::{Chunk, Message, Mode, Space};

/// A [`Process`] and its store, shared between tasks. Dropping it closes the node and begins shutdown.
pub struct Shell<S: Space, D: Store<S>>(Arc<Shared<S, D>>);

/// An action for a stream's writer to perform.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action<S: Space> {
    /// Send a message.
    Send(Message<S>),
    /// Start or restart the stream's idle timer, after which a handler offers a partial page (spec 3.1), and an exchange
    /// looks at its deferred offer (spec 7.1).
    Arm,
    /// Half-close the stream. This is the last action.
    Finish,
    /// Reset the stream. This is the last action.
    Reset,
}

/// A request or notification for the driver.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event<S: Space> {
    /// Open a stream, and report the result with [`Shell::opened`] or [`Shell::unopened`].
    Open(Opening<S>),
    /// Chunks were received and stored (spec 7, rule 7e).
    Received {
        /// The chunks' addresses, in delivery order.
        addresses: Vec<S::Address>,
    },
    /// An exchange ended.
    Exchanged(Exchanged<S>),
    /// Handling a topology change, a cursor list or a page of a repair failed without effect.
    Failed(CursorsError),
    /// Two running processes have the overlay `peer`, and the node pulls from the earlier one as `alias`.
    Cloned { peer: S::Peer, alias: S::Peer },
    /// A repair has ended.
    Repaired(Missing),
}

/// The error for a request to a node that has begun shutdown.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the node has ended: nothing was done")]
pub struct Refused;

/// The error for a stream that the core or a shutdown has stopped. Further input on it is ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the stream was stopped, and further messages on it are ignored")]
pub struct Stopped;

/// Why a request to store, delete or evict chunks failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Undone {
    /// The node has begun shutdown.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// The storage failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

struct Shared<S: Space, D> {
    /// The node and its storage. This lock is taken before any outbox lock.
    core: Mutex<Core<S, D>>,
    events: Outbox<Event<S>>,
}

struct Core<S: Space, D> {
    process: Process<S>,
    storage: D,
    /// The streams that still have a task.
    lines: BTreeMap<S::Stream, StreamEntry<S>>,
    /// The number of tasks that have joined and not exited.
    members: usize,
    /// Whether shutdown has begun, after which no task may join.
    ending: bool,
    /// The tasks that wait for shutdown to complete.
    waiting: Wakers,
}

struct StreamEntry<S: Space> {
    peer: S::Peer,
    outbox: Arc<Outbox<Action<S>>>,
    /// The number of the stream's tasks that have not exited.
    halves: usize,
}

impl<S: Space, D: Store<S>> Shell<S, D> {
    /// Creates a shell around a process and its store, and returns it with the driver task's handle.
    pub fn new(process: Process<S>, storage: D) -> (Self, Driver<S, D>) {
        let core = Core {
            process,
            storage,
            lines: BTreeMap::new(),
            members: 1,
            ending: false,
            waiting: Wakers::new(),
        };
        let shared = Arc::new(Shared {
            core: Mutex::new(core),
            events: Outbox::new(),
        });
        (Self(Arc::clone(&shared)), Driver::new(shared))
    }

    /// Stores chunks, and wakes waiting handlers (spec 3).
    ///
    /// # Errors
    /// If the storage fails, or the node has ended: nothing was put.
    pub fn put(&self, mode: Mode, chunks: Vec<Chunk<S>>) -> Result<Vec<Placed>, Undone> {
        match self.0.ask(Input::Put { mode, chunks })? {
            Some(NodeOutput::Placed(placed)) => Ok(placed?),
            _ => Err(Refused.into()),
        }
    }

    /// Deletes a chunk, and returns whether it existed (spec 3).
    ///
    /// # Errors
    /// If the storage fails, or the node has ended: nothing was deleted.
    pub fn delete(&self, address: S::Address) -> Result<bool, Undone> {
        match self.0.ask(Input::Delete { address })? {
            Some(NodeOutput::Deleted(deleted)) => Ok(deleted?),
            _ => Err(Refused.into()),
        }
    }

    /// Deletes the chunks that peers have [confirmed](crate::eviction) and all interval sets, so that the chunks can be
    /// pulled again (spec 9.5). Skips those that have since changed or become uploads, and returns their addresses.
    ///
    /// # Errors
    /// If the storage fails, or the node has ended.
    pub fn evict(&self, confirmed: &[Candidate<S::Address>]) -> Result<Vec<S::Address>, Undone> {
        let core = self.0.joinable()?;
        let deletion = Deletion::new(&core.storage, confirmed)?;
        let evict = |addresses| match self.0.step(core, Input::Evict { addresses }) {
            Some(NodeOutput::Evicted(uploads)) => Ok(uploads?),
            _ => Err(Refused.into()),
        };
        deletion.run(evict)
    }

    /// Sets the depth, below which bins are not pulled.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn set_depth(&self, depth: u8) -> Result<(), Refused> {
        self.0.ask(Input::SetDepth(depth)).map(drop)
    }

    /// Retries the workers, cursor fetches and searches that have failed.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn retry(&self) -> Result<(), Refused> {
        self.0.ask(Input::Retry).map(drop)
    }

    /// Reports a connection on which the peer has answered.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn connected(&self, connection: Connection<S>) -> Result<(), Refused> {
        self.0.ask(Input::Connected(connection)).map(drop)
    }

    /// Reports that the configured peer with this index is the node itself.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn dialled_itself(&self, configured: usize) -> Result<(), Refused> {
        self.0.ask(Input::DialledItself { configured }).map(drop)
    }

    /// Reports that a connection has ended, which ends the tasks of the peer's streams (spec 8.4).
    ///
    /// # Errors
    /// If the node has ended.
    pub fn disconnected(&self, peer: S::Peer, connection: u64) -> Result<(), Refused> {
        self.0
            .ask(Input::Disconnected { peer, connection })
            .map(drop)
    }

    /// Reports that a stream requested by [`Event::Open`] could not be opened.
    ///
    /// # Errors
    /// If the node has ended.
    pub fn unopened(&self, opening: Opening<S>) -> Result<(), Refused> {
        self.0.ask(Input::Unopened(opening)).map(drop)
    }

    /// Reports that a stream requested by [`Event::Open`] was opened, and returns its reader and writer. `ruid` must be
    /// random.
    ///
    /// # Errors
    /// If shutdown has begun.
    pub fn opened(
        &self,
        opening: Opening<S>,
        stream: S::Stream,
        ruid: u32,
    ) -> Result<Routines<S, D>, Refused> {
        let input = Input::Opened {
            opening,
            stream,
            ruid,
        };
        self.enroll(opening.peer, stream, input)
    }

    /// Reports that a peer opened a stream, and returns its reader and writer.
    ///
    /// # Errors
    /// If shutdown has begun.
    pub fn accepted(
        &self,
        peer: S::Peer,
        stream: S::Stream,
        protocol: Protocol,
    ) -> Result<Routines<S, D>, Refused> {
        let input = Input::Accepted {
            peer,
            stream,
            protocol,
        };
        self.enroll(peer, stream, input)
    }

    /// Registers another task for shutdown to wait for, such as one that accepts connections.
    ///
    /// # Errors
    /// If shutdown has begun.
    pub fn join(&self) -> Result<Member<S, D>, Refused> {
        let mut core = self.0.joinable()?;
        core.members += 1;
        drop(core);
        Ok(Member::new(Arc::clone(&self.0)))
    }

    /// Calls `look` with the process and its store. All other tasks are blocked meanwhile.
    pub fn inspect<T>(&self, look: impl FnOnce(&Process<S>, &D) -> T) -> T {
        let core = lock(&self.0.core);
        look(&core.process, &core.storage)
    }

    /// Closes the node: cancels handlers and exchanges, and refuses new handlers (spec 8.4). Streams are still
    /// accepted, and cursor requests answered. Idempotent.
    pub fn close(&self) {
        self.0.tell(Input::Close);
    }

    /// Closes the node and begins shutdown immediately, without being polled. No task can join, readers are stopped,
    /// and writers and the driver drain their queues. The future completes once every task has exited. Idempotent.
    pub fn ended(&self) -> impl Future<Output = ()> + Unpin + '_ {
        self.0.end();
        poll_fn(|context| self.0.poll_ended(context.waker()))
    }

    /// Calls [`Process::stop`]. No task may serve a peer afterwards.
    ///
    /// # Errors
    /// If the store fails.
    pub fn stop(&self) -> Result<(), StoreError> {
        let Core {
            process, storage, ..
        } = &mut *lock(&self.0.core);
        process.stop(storage)
    }

    /// Registers a stream's reader and writer, and then steps the core with `input`.
    fn enroll(
        &self,
        peer: S::Peer,
        stream: S::Stream,
        input: Input<S>,
    ) -> Result<Routines<S, D>, Refused> {
        let outbox = Arc::new(Outbox::new());
        let mut core = self.0.joinable()?;
        let line = StreamEntry {
            peer,
            outbox: Arc::clone(&outbox),
            halves: 2,
        };
        core.members += line.halves;
        // The step may already have outputs for the stream.
        core.lines.insert(stream, line);
        self.0.step(core, input);
        let line = || (Arc::clone(&self.0), stream, Arc::clone(&outbox));
        Ok((Reader::new(line()), Writer::new(line())))
    }
}

impl<S: Space, D: Store<S>> Shared<S, D> {
    /// Steps the core and returns its answer, unless shutdown has begun.
    fn ask(&self, input: Input<S>) -> Result<Option<NodeOutput<S>>, Refused> {
        let core = lock(&self.core);
        if core.ending {
            return Err(Refused);
        }
        Ok(self.step(core, input))
    }

    /// Passes an input from a registered task to the core, even during shutdown.
    fn tell(&self, input: Input<S>) {
        self.step(lock(&self.core), input);
    }

    /// Steps the core and queues its outputs in one critical section.
    fn step(&self, mut core: MutexGuard<'_, Core<S, D>>, input: Input<S>) -> Option<NodeOutput<S>> {
        let ended = match input {
            Input::Ended { stream, .. } => Some(stream),
            _ => None,
        };
        let mut outputs = Vec::new();
        let Core {
            process, storage, ..
        } = &mut *core;
        process.step(storage, input, &mut outputs);
        let mut wakers = Wakers::new();
        let mut answer = None;
        for output in outputs {
            match output {
                Output::Node(
                    output @ (NodeOutput::Placed(_)
                    | NodeOutput::Deleted(_)
                    | NodeOutput::Evicted(_)),
                ) => {
                    answer = Some(output);
                }
                Output::Node(output) => self.file(&core, output, &mut wakers),
                Output::Open(opening) => self.events.file(Event::Open(opening), &mut wakers),
                Output::Abandon { peer } => core.abandon(&peer, &mut wakers),
                Output::Cloned { peer, alias } => {
                    self.events.file(Event::Cloned { peer, alias }, &mut wakers)
                }
                Output::Repaired(missing) => {
                    self.events.file(Event::Repaired(missing), &mut wakers)
                }
                Output::Searched { .. } => {}
            }
        }
        if let Some(stream) = ended {
            core.end_stream(&stream, &mut wakers);
        }
        drop(core);
        wakers.into_iter().for_each(Waker::wake);
        answer
    }

    fn file(&self, core: &Core<S, D>, output: NodeOutput<S>, wakers: &mut Wakers) {
        match output {
            NodeOutput::Send { stream, message } => {
                core.with(&stream, |outbox| outbox.file(Action::Send(message), wakers));
            }
            NodeOutput::Arm { stream } => {
                core.with(&stream, |outbox| outbox.file_once(Action::Arm, wakers));
            }
            NodeOutput::Finish { stream } => {
                core.with(&stream, |outbox| outbox.finish(Action::Finish, wakers));
            }
            NodeOutput::Reset { stream } => {
                core.with(&stream, |outbox| outbox.reset(Action::Reset, wakers));
            }
            NodeOutput::Received { addresses } => {
                self.events.file(Event::Received { addresses }, wakers);
            }
            NodeOutput::Exchanged(exchanged) => {
                self.events.file(Event::Exchanged(exchanged), wakers);
            }
            NodeOutput::Failed(error) => self.events.file(Event::Failed(error), wakers),
            // The process routes requests for streams, and answers are returned to the caller. Only `State` emits writes.
            NodeOutput::Open { .. }
            | NodeOutput::Placed(_)
            | NodeOutput::Deleted(_)
            | NodeOutput::Evicted(_)
            | NodeOutput::Write(_)
            | NodeOutput::Sync => {}
        }
    }

    /// Locks the core, or fails if tasks may no longer join.
    fn joinable(&self) -> Result<MutexGuard<'_, Core<S, D>>, Refused> {
        let core = lock(&self.core);
        if core.ending { Err(Refused) } else { Ok(core) }
    }

    fn end(&self) {
        let core = lock(&self.core);
        if core.process.node().server().is_closed() {
            drop(core);
        } else {
            self.step(core, Input::Close);
        }
        let mut wakers = Wakers::new();
        let mut core = lock(&self.core);
        core.ending = true;
        for line in core.lines.values() {
            line.outbox.end(&mut wakers);
        }
        self.events.end(&mut wakers);
        drop(core);
        wakers.into_iter().for_each(Waker::wake);
    }

    fn poll_ended(&self, waker: &Waker) -> Poll<()> {
        let mut core = lock(&self.core);
        if core.members == 0 {
            return Poll::Ready(());
        }
        if !core.waiting.iter().any(|known| known.will_wake(waker)) {
            core.waiting.push(waker.clone());
        }
        Poll::Pending
    }

    /// Unregisters an exiting task, and releases its stream if it had one.
    fn leave(&self, stream: Option<&S::Stream>) {
        let mut core = lock(&self.core);
        core.members -= 1;
        if let Some(stream) = stream {
            core.leave_line(stream);
        }
        let waiting = if core.members == 0 {
            mem::take(&mut core.waiting)
        } else {
            Wakers::new()
        };
        drop(core);
        waiting.into_iter().for_each(Waker::wake);
    }
}

impl<S: Space, D> Core<S, D> {
    /// Calls `file` with a stream's outbox, unless all tasks of the stream have exited.
    fn with(&self, stream: &S::Stream, file: impl FnOnce(&Outbox<Action<S>>)) {
        if let Some(line) = self.lines.get(stream) {
            file(&line.outbox);
        }
    }

    /// Discards the queued actions of a disconnected peer's streams, and closes their outboxes.
    fn abandon(&self, peer: &S::Peer, wakers: &mut Wakers) {
        let lines = self.lines.values().filter(|line| line.peer == *peer);
        lines.for_each(|line| line.outbox.abandon(wakers));
    }

    /// Closes the outbox of a stream whose input ended, unless its handler can still continue.
    fn end_stream(&self, stream: &S::Stream, wakers: &mut Wakers) {
        if self.process.node().server().handler(stream).is_none() {
            self.with(stream, |outbox| outbox.end(wakers));
        }
    }

    fn leave_line(&mut self, stream: &S::Stream) {
        if let Some(line) = self.lines.get_mut(stream) {
            line.halves -= 1;
            if line.halves == 0 {
                self.lines.remove(stream);
            }
        }
    }
}

impl<S: Space, D: Store<S>> Drop for Shell<S, D> {
    fn drop(&mut self) {
        on_drop(|| self.0.end());
    }
}

impl<S: Space, D: Store<S>> fmt::Debug for Shell<S, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shell").finish_non_exhaustive()
    }
}
