//! A whole node, from the opening of its store to its close. Real nodes and the walks both run it.
//!
//! [`Process`] is the driver. Its caller supplies connections, timers, random numbers and a [`Store`]. A durable store
//! implements [`Tables`], and leaves every decision to these modules:
//!
//! - [`store`] has the write transactions, and says which ones are synced.
//! - [`rebuild`] fills a new store from a damaged one.
//! - [`repair`] keeps the record of the chunks that the rebuild has lost.

mod io;
pub mod rebuild;
pub mod repair;
mod searches;
pub mod store;
mod tables;
mod topology;

use std::num::NonZeroU64;

use concord_base::map::FlatMap;
pub use io::{Connection, Input, Opener, Opening, Output};
use repair::{Candidate, LostChunks, Missing};
use searches::Searching;
pub use tables::{Commit, Done, Listing, LossRecord, Losses, Place, Tables};
use topology::Topology;

use crate::error::StoreError;
use crate::message::{Input as NodeInput, Output as NodeOutput, Purpose};
use crate::node::{Node, Settings};
use crate::space::Space;
use crate::store::Storage;
use crate::wire::Kind;

/// A node from its start to its stop: it serves and pulls chunks, tells the processes of its peers apart, and fetches
/// the chunks that its store has lost. It is deterministic, and its only I/O is the [`Store`] passed to each call.
///
/// ```
/// use std::num::NonZeroU64;
///
/// use concord_pullsync::process::{Connection, Input, Options, Output};
/// use concord_pullsync::{Disk, Message, Process, Settings, Small};
///
/// let settings = Settings::<Small<2>> {
///     overlay: 0,
///     bins: 2,
///     max_page: 50,
///     pending_cancels: 128,
///     verifier: (),
/// };
/// let mut disk = Disk::of(0);
/// // A real node draws a random epoch at each start.
/// let epoch = NonZeroU64::MIN;
/// let (mut process, _) = Process::start(&mut disk, settings, epoch, Options::default())?;
///
/// // Peer 1 has answered on connection 7, so the node asks for a stream on that connection.
/// let answer = Message::Ack { cursors: vec![0, 3] };
/// let connection = Connection::identify(1, 7, answer).expect("it is an answer");
/// let mut outputs = Vec::new();
/// process.step(&mut disk, Input::Connected(connection), &mut outputs);
/// assert!(matches!(outputs[..], [Output::Open(opening)] if opening.connection == 7));
///
/// process.stop(&mut disk)?;
/// # Ok::<(), concord_pullsync::StoreError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Process<S: Space> {
    node: Node<S>,
    topology: Topology<S>,
    /// The searches of a pending repair, by connection.
    searches: FlatMap<u64, Searching<S>>,
    /// The configured peers that a pending repair has yet to search.
    unsearched: Vec<usize>,
}

/// The choices for one start of a [`Process`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// The initial depth. Bins below it are not pulled.
    pub depth: u8,
    /// The number of configured peers, which the node dials. A repair ends once it has searched all of them.
    pub peers: usize,
    /// Whether a repair fetches the chunks that the store has lost, or ends at once.
    pub lost: LostChunks,
}

/// The storage of a [`Process`]. A durable one runs the function of the same name in [`store`] or [`repair`].
pub trait Store<S: Space>: Storage<S> + Sized {
    /// Begins an epoch durably (spec 3.2).
    fn begin_epoch(&mut self, id: NonZeroU64) -> Result<(), StoreError>;

    /// Makes all writes durable, and records that the store holds its whole epoch.
    fn end_epoch(&mut self) -> Result<(), StoreError>;

    /// Records the stamps that the node accepts, and deletes the interval sets if it accepts new ones (spec 9.5).
    fn accept(&mut self, verifier: &S::Verifier) -> Result<(), StoreError>;

    /// Returns whether the store has lost chunks to damage, and peers have yet to be asked for them.
    fn is_repairing(&self) -> bool;

    /// Returns the result of [`Candidate::is_missed`].
    fn misses(&self, chunk: &Candidate<S>) -> Result<bool, StoreError>;

    /// Runs [`repair::end`].
    fn end_repair(&mut self, lost: LostChunks) -> Result<Option<Missing>, StoreError>;

    /// Steps the node on this store. One step of a process may take several, and a model overrides this to check each.
    fn step_node(
        &mut self,
        node: &mut Node<S>,
        input: NodeInput<S>,
        outputs: &mut Vec<NodeOutput<S>>,
    ) {
        node.step(self, input, outputs);
    }
}

impl<S: Space> Process<S> {
    /// Starts a process without connections, whose store begins the random `epoch`. Also returns the chunks that it has
    /// [given up](LostChunks::GiveUp), if that has ended a repair.
    ///
    /// # Errors
    /// If the store fails.
    pub fn start(
        store: &mut impl Store<S>,
        settings: Settings<S>,
        epoch: NonZeroU64,
        options: Options,
    ) -> Result<(Self, Option<Missing>), StoreError> {
        // The epoch comes first, because a peer must never see an ID without the epoch that vouches for it.
        store.begin_epoch(epoch)?;
        store.accept(&settings.verifier)?;
        let given_up = match options.lost {
            LostChunks::Keep => None,
            LostChunks::GiveUp => store.end_repair(LostChunks::GiveUp)?,
        };
        let mut unsearched = Vec::new();
        if store.is_repairing() {
            unsearched.extend(0..options.peers);
        }
        let process = Self {
            topology: Topology::new(settings.overlay, options.depth),
            node: Node::new(settings),
            searches: FlatMap::new(),
            unsearched,
        };
        Ok((process, given_up))
    }

    /// Handles one input, and appends the resulting outputs. The writes that they reveal are already durable.
    pub fn step(
        &mut self,
        store: &mut impl Store<S>,
        input: Input<S>,
        outputs: &mut Vec<Output<S>>,
    ) {
        let mut step = Step {
            process: self,
            store,
            outputs,
        };
        step.take(input);
    }

    /// Closes the store's epoch, so that peers keep their interval sets for it. No peer may be served afterwards.
    ///
    /// # Errors
    /// If the store fails. All puts are still durable.
    pub fn stop(&self, store: &mut impl Store<S>) -> Result<(), StoreError> {
        store.end_epoch()
    }

    /// Returns the kind of the next message on a stream, which the caller needs for decoding. Returns `None` if the
    /// stream is unknown or expects no more messages.
    pub fn expects(&self, stream: &S::Stream) -> Option<Kind> {
        match self.search_on(stream) {
            Some((_, searching)) => Some(searching.search.expects()),
            None => self.node.expects(stream),
        }
    }

    /// Returns whether [`Input::Retry`] would retry anything.
    pub fn has_retries(&self) -> bool {
        self.node.has_retries() || self.searches.values().any(Searching::is_waiting)
    }

    /// Returns the node, which holds the handlers, the workers and their exchanges.
    pub const fn node(&self) -> &Node<S> {
        &self.node
    }

    /// Returns the depth, below which bins are not pulled.
    pub const fn depth(&self) -> u8 {
        self.topology.depth()
    }

    /// Returns the name of each connected process, with the connection on which streams to it are opened.
    pub fn peers(&self) -> impl Iterator<Item = (S::Peer, u64)> {
        let names = self.topology.peers();
        names.filter_map(|name| Some((*name, self.topology.route(name)?.1)))
    }

    /// Returns the connections on which a repair is searching for lost chunks.
    pub fn searches(&self) -> impl Iterator<Item = u64> {
        self.searches.keys().copied()
    }
}

/// A process during one step.
struct Step<'a, S: Space, T> {
    process: &'a mut Process<S>,
    store: &'a mut T,
    outputs: &'a mut Vec<Output<S>>,
}

impl<S: Space, T: Store<S>> Step<'_, S, T> {
    fn take(&mut self, input: Input<S>) {
        match input {
            Input::Put { mode, chunks } => self.run(NodeInput::Put { mode, chunks }),
            Input::Delete { address } => self.run(NodeInput::Delete { address }),
            Input::Evict { addresses } => self.run(NodeInput::Evict { addresses }),
            Input::SetDepth(depth) => self.update(|topology| vec![topology.set_depth(depth)]),
            Input::Retry => self.update(|topology| vec![topology.change()]),
            Input::Connected(connection) => {
                let Connection {
                    peer,
                    number,
                    incarnation,
                    ..
                } = connection;
                self.update(|topology| topology.connected(peer, incarnation, number));
                self.begin_search(connection);
            }
            Input::Disconnected { peer, connection } => {
                self.drop_search(connection);
                self.update(|topology| topology.disconnected(peer, connection));
            }
            Input::DialledItself { configured } => self.note_searched(configured),
            Input::Opened {
                opening,
                stream,
                ruid,
            } => match opening.opener {
                Opener::Node(purpose) => self.opened(opening, purpose, stream, ruid),
                Opener::Repair => self.search_opened(opening.connection, stream, ruid),
            },
            Input::Unopened(Opening {
                peer,
                connection,
                opener,
                ..
            }) => match opener {
                Opener::Node(purpose) => self.run(NodeInput::Unopened { peer, purpose }),
                Opener::Repair => self.search_unopened(connection),
            },
            Input::Accepted {
                peer,
                stream,
                protocol,
            } => self.run(NodeInput::Accepted {
                peer,
                stream,
                protocol,
            }),
            Input::Message { stream, message } => match self.process.search_on(&stream) {
                Some((connection, _)) => self.continue_search(connection, stream, Ok(message)),
                None => self.run(NodeInput::Message { stream, message }),
            },
            Input::Ended { stream, reason } => match self.process.search_on(&stream) {
                Some((connection, _)) => self.continue_search(connection, stream, Err(reason)),
                None => self.run(NodeInput::Ended { stream, reason }),
            },
            Input::Idle { stream } => self.run(NodeInput::Idle { stream }),
            Input::Close => {
                for connection in Vec::from_iter(self.process.searches()) {
                    self.drop_search(connection);
                }
                self.run(NodeInput::Close);
            }
        }
    }

    /// Steps the node, and passes its outputs on.
    fn run(&mut self, input: NodeInput<S>) {
        for output in self.step_node(input) {
            self.emit(output);
        }
    }

    fn step_node(&mut self, input: NodeInput<S>) -> Vec<NodeOutput<S>> {
        let mut outputs = Vec::new();
        self.store
            .step_node(&mut self.process.node, input, &mut outputs);
        outputs
    }

    /// Appends an output of the node. A request for a stream gets the connection that its peer has now.
    fn emit(&mut self, output: NodeOutput<S>) {
        let NodeOutput::Open { peer, purpose } = output else {
            return self.outputs.push(Output::Node(output));
        };
        match self.process.topology.route(&peer) {
            Some((incarnation, connection)) => self.outputs.push(Output::Open(Opening {
                peer,
                connection,
                opener: Opener::Node(purpose),
                incarnation,
            })),
            None => self.run(NodeInput::Unopened { peer, purpose }),
        }
    }

    /// Changes the topology, and passes the resulting inputs to the node. Every change also retries what has failed.
    fn update(&mut self, change: impl FnOnce(&mut Topology<S>) -> Vec<NodeInput<S>>) {
        for input in change(&mut self.process.topology) {
            let gone = match input {
                NodeInput::Disconnected { peer } => Some(peer),
                _ => None,
            };
            self.run(input);
            if let Some(peer) = gone {
                self.interrupt_searches(peer);
                self.outputs.push(Output::Abandon { peer });
            }
        }
        self.resume_searches();
    }

    /// Gives the node a stream that it asked for, unless the peer's name has passed to another process meanwhile.
    fn opened(&mut self, opening: Opening<S>, purpose: Purpose, stream: S::Stream, ruid: u32) {
        let peer = opening.peer;
        if !self.process.topology.admits(&peer, opening.incarnation) {
            self.emit(NodeOutput::Reset { stream });
            return self.run(NodeInput::Unopened { peer, purpose });
        }
        self.run(NodeInput::Opened {
            peer,
            purpose,
            stream,
            ruid,
        });
        // A dead process also gets an alias if its successor connects before its connections time out. But the node
        // pulls only from a process that has sent its cursors under that alias.
        if matches!(purpose, Purpose::Pull { .. })
            && let Some(overlay) = self.process.topology.report_clone(&peer)
        {
            self.outputs.push(Output::Cloned {
                peer: overlay,
                alias: peer,
            });
        }
    }
}
