//! The server, which serves ranges: handlers, their registry and cancels (spec 8).

mod pending;

use bytes::Bytes;
use concord_base::map::SortedMap;
use pending::Pending;
use serde::Serialize;

use super::bits::BitVector;
use super::error::{HandlerError, PageError};
use super::space::{Chunk, Space};
use super::store::{Page, Storage, Timer, collect};

/// A node's request handlers, each identified by its stream.
///
/// An ended handler stays [`HandlerState::Canceled`] or [`HandlerState::Finished`] until it is
/// [forgotten](Self::forget).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Server<S: Space> {
    /// All handlers by stream, including ended ones that were not yet removed.
    handlers: SortedMap<S::Stream, Handler<S>>,
    /// The index of the running handlers, by peer and request ID. It holds none that are cancelled or finished.
    registry: SortedMap<(S::Peer, u32), S::Stream>,
    pending: Pending<S>,
    closed: bool,
    max_page: usize,
}

/// The server's side of one exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Handler<S: Space> {
    /// The peer that opened the stream.
    pub peer: S::Peer,
    /// The request ID with which the peer can cancel the handler.
    pub ruid: u32,
    /// The handler's progress.
    pub state: HandlerState<S>,
    /// The bits of a `Want` message that arrived before the offer was sent. Pass them to [`Server::want`] afterwards.
    pub early: Option<Bytes>,
}

/// A handler's progress through an exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum HandlerState<S: Space> {
    /// The handler waits for the range request.
    Open,
    /// The handler waits for more entries to complete its page.
    Waiting {
        /// The requested bin.
        bin: i32,
        /// The first requested bin ID.
        from: u64,
        /// The last requested bin ID.
        to: u64,
        /// The number of entries found so far. The idle timer runs if there are any.
        found: usize,
    },
    /// The handler has sent its offer, and waits for the puller's selection of chunks.
    Offered {
        /// The highest bin ID that the page covers.
        topmost: u64,
        /// The offered addresses, one per bit of the expected `Want` message.
        hashes: Vec<S::Address>,
    },
    /// The handler was cancelled, and stops at its next step.
    Canceled,
    /// The handler succeeded or failed.
    Finished,
}

impl<S: Space> Handler<S> {
    /// Returns whether the handler is neither cancelled nor finished.
    pub const fn is_running(&self) -> bool {
        !matches!(self.state, HandlerState::Canceled | HandlerState::Finished)
    }
}

/// The result of registering a handler.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Opened<S: Space> {
    /// Whether the handler starts cancelled, because it consumed a pending cancel.
    pub canceled: bool,
    /// The stream of an earlier handler with this peer and request ID, which was cancelled and replaced.
    pub replaced: Option<S::Stream>,
}

/// The result of collecting a page for a range request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Ranged<S: Space> {
    /// The page is complete and must be offered. The handler then expects a `Want` message.
    Offered {
        /// The highest bin ID that the page covers.
        topmost: u64,
        /// The page's addresses, ordered by bin ID.
        hashes: Vec<S::Address>,
    },
    /// The page is complete but empty, so an empty offer must be sent. The handler has finished.
    Empty {
        /// The highest bin ID that the empty page covers.
        topmost: u64,
    },
    /// The page is incomplete, so there is nothing to send yet.
    Waiting {
        /// The number of entries found so far. Each new one restarts the idle timer.
        found: usize,
    },
}

/// The result of handling a `Want` message: the chunks to deliver, and those that are missing.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Ending<S: Space> {
    /// The chunks to send, in offer order.
    pub deliveries: Vec<Chunk<S>>,
    /// The wanted chunks that are no longer stored, in offer order.
    pub missing: Vec<S::Address>,
}

/// The result of handling a cancel.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Canceled<S: Space> {
    /// The stream of the cancelled handler, if there was one.
    pub canceled: Option<S::Stream>,
    /// Whether the cancel matched no handler, and was kept for one that registers later.
    pub pending: bool,
}

impl<S: Space> Server<S> {
    /// Creates a server without handlers. `max_page` is the maximum number of hashes in an offer, at least 1.
    /// `pending_cancels` is the maximum per peer.
    pub const fn new(max_page: usize, pending_cancels: usize) -> Self {
        Self {
            handlers: SortedMap::new(),
            registry: SortedMap::new(),
            pending: Pending::new(pending_cancels),
            closed: false,
            max_page,
        }
    }

    /// Registers a handler (spec 8.1, step 1). Fails without effect with [`HandlerError::Shutdown`] after a close, and
    /// with [`HandlerError::OutOfTurn`] if the stream already has a handler.
    pub fn open(
        &mut self,
        stream: S::Stream,
        peer: S::Peer,
        ruid: u32,
    ) -> Result<Opened<S>, HandlerError> {
        if self.closed {
            return Err(HandlerError::Shutdown);
        }
        if self.handlers.contains(&stream) {
            return Err(HandlerError::OutOfTurn);
        }
        let canceled = self.pending.consume(&peer, ruid);
        let (state, replaced) = if canceled {
            (HandlerState::Canceled, None)
        } else {
            let replaced = self.registry.insert((peer, ruid), stream);
            (HandlerState::Open, replaced)
        };
        if let Some(replaced) = &replaced {
            self.set(replaced, HandlerState::Canceled);
        }
        let handler = Handler {
            peer,
            ruid,
            state,
            early: None,
        };
        self.handlers.insert(stream, handler);
        Ok(Opened { canceled, replaced })
    }

    /// Collects the page for an open handler (spec 8.1, steps 2 to 4). An invalid range or a storage error finishes the
    /// handler.
    pub fn range(
        &mut self,
        storage: &impl Storage<S>,
        stream: S::Stream,
        range: (i32, u64, u64),
        timer: Timer,
    ) -> Result<Ranged<S>, HandlerError> {
        match self.running(&stream)? {
            HandlerState::Open => self.page(storage, stream, range, timer),
            _ => Err(HandlerError::OutOfTurn),
        }
    }

    /// Collects a waiting handler's page again. A storage error finishes the handler.
    pub fn poll(
        &mut self,
        storage: &impl Storage<S>,
        stream: S::Stream,
        timer: Timer,
    ) -> Result<Ranged<S>, HandlerError> {
        match *self.running(&stream)? {
            HandlerState::Waiting { bin, from, to, .. } => {
                self.page(storage, stream, (bin, from, to), timer)
            }
            _ => Err(HandlerError::OutOfTurn),
        }
    }

    /// Keeps the first `Want` message that arrives before the handler's offer is sent. Has no effect at other times.
    pub fn early_want(&mut self, stream: S::Stream, bit_vector: Bytes) {
        let Some(handler) = self.handlers.get_mut(&stream) else {
            return;
        };
        let before = matches!(
            handler.state,
            HandlerState::Open | HandlerState::Waiting { .. }
        );
        if before && handler.early.is_none() {
            handler.early = Some(bit_vector);
        }
    }

    /// Returns the chunks that a `Want` message selects from the handler's offer (spec 8.1, steps 5 to 7). The handler
    /// finishes, even on an error.
    pub fn want(
        &mut self,
        storage: &impl Storage<S>,
        stream: S::Stream,
        bit_vector: &[u8],
    ) -> Result<Ending<S>, HandlerError> {
        let HandlerState::Offered { hashes, .. } = self.running(&stream)? else {
            return Err(HandlerError::OutOfTurn);
        };
        let ending = process_want(storage, hashes, bit_vector);
        self.finish(&stream);
        ending
    }

    /// Finishes a handler whose stream broke. Has no effect unless it is running.
    pub fn broken(&mut self, stream: S::Stream) {
        let running = self.handlers.get(&stream).is_some_and(Handler::is_running);
        if running {
            self.finish(&stream);
        }
    }

    /// Removes a cancelled or finished handler. Has no effect on a running one.
    pub fn forget(&mut self, stream: S::Stream) {
        if self
            .handlers
            .get(&stream)
            .is_some_and(|handler| !handler.is_running())
        {
            self.handlers.remove(&stream);
        }
    }

    /// Cancels the peer's handler with this request ID, or keeps the cancel until that handler registers (spec 8.3).
    pub fn cancel(&mut self, peer: S::Peer, ruid: u32) -> Canceled<S> {
        let canceled = self.registry.remove(&(peer, ruid));
        if let Some(stream) = &canceled {
            self.set(stream, HandlerState::Canceled);
        }
        let pending = canceled.is_none() && self.pending.note(peer, ruid);
        Canceled { canceled, pending }
    }

    /// Cancels a disconnected peer's handlers, and drops its pending cancels (spec 8.4). Returns the handlers' streams,
    /// ordered by ruid. Linear in the number of all handlers.
    pub fn peer_gone(&mut self, peer: S::Peer) -> Vec<S::Stream> {
        self.pending.forget(&peer);
        self.cancel_where(|handler| handler.peer == peer)
    }

    /// Cancels all handlers, drops all pending cancels, and refuses new handlers (spec 8.4). Returns the handlers'
    /// streams, ordered by peer and ruid.
    pub fn close(&mut self) -> Vec<S::Stream> {
        self.closed = true;
        self.pending.clear();
        self.cancel_where(|_| true)
    }

    /// Returns whether the server is closed.
    pub const fn is_closed(&self) -> bool {
        self.closed
    }

    /// Returns a stream's handler, running or ended, unless `forget` has removed it.
    pub fn handler(&self, stream: &S::Stream) -> Option<&Handler<S>> {
        self.handlers.get(stream)
    }

    /// Returns all handlers by stream, including ended ones that `forget` has not removed.
    pub fn handlers(&self) -> impl Iterator<Item = (&S::Stream, &Handler<S>)> {
        self.handlers.iter()
    }

    /// Returns the streams of the registered handlers, by peer and request ID.
    pub fn registered(&self) -> impl Iterator<Item = (&(S::Peer, u32), &S::Stream)> {
        self.registry.iter()
    }

    /// Returns the request IDs of a peer's cancels that still await their handlers, oldest first.
    pub fn pending(&self, peer: &S::Peer) -> &[u32] {
        self.pending.of(peer)
    }

    /// Returns a handler's state, or an error if it is not running.
    fn running(&self, stream: &S::Stream) -> Result<&HandlerState<S>, HandlerError> {
        match self.handlers.get(stream).map(|handler| &handler.state) {
            None => Err(HandlerError::OutOfTurn),
            Some(HandlerState::Canceled) => Err(HandlerError::Canceled),
            Some(HandlerState::Finished) => Err(HandlerError::Finished),
            Some(state) => Ok(state),
        }
    }

    fn page(
        &mut self,
        storage: &impl Storage<S>,
        stream: S::Stream,
        range: (i32, u64, u64),
        timer: Timer,
    ) -> Result<Ranged<S>, HandlerError> {
        match collect(storage, range, self.max_page, timer) {
            Err(error) => {
                self.finish(&stream);
                Err(error.into())
            }
            Ok(Page::Waiting { found }) => {
                let (bin, from, to) = range;
                let state = HandlerState::Waiting {
                    bin,
                    from,
                    to,
                    found,
                };
                self.set(&stream, state);
                Ok(Ranged::Waiting { found })
            }
            Ok(Page::Complete { topmost, addresses }) if addresses.is_empty() => {
                self.finish(&stream);
                Ok(Ranged::Empty { topmost })
            }
            Ok(Page::Complete { topmost, addresses }) => {
                let hashes = addresses.clone();
                self.set(&stream, HandlerState::Offered { topmost, hashes });
                let hashes = addresses;
                Ok(Ranged::Offered { topmost, hashes })
            }
        }
    }

    /// Finishes a running handler. Its key is still its own, because a handler that is replaced is cancelled at once.
    fn finish(&mut self, stream: &S::Stream) {
        self.set(stream, HandlerState::Finished);
        if let Some(Handler { peer, ruid, .. }) = self.handlers.get(stream) {
            self.registry.remove(&(*peer, *ruid));
        }
    }

    /// Cancels the running handlers that `which` selects, and returns their streams, ordered by peer and ruid.
    fn cancel_where(&mut self, which: impl Fn(&Handler<S>) -> bool) -> Vec<S::Stream> {
        let which = |handler: &Handler<S>| handler.is_running() && which(handler);
        let running = self.handlers.iter().filter(|(_, handler)| which(handler));
        let mut gone: Vec<_> = running
            .map(|(stream, handler)| (handler.peer, handler.ruid, *stream))
            .collect();
        gone.sort_unstable();
        for (peer, ruid, stream) in &gone {
            self.set(stream, HandlerState::Canceled);
            self.registry.remove(&(*peer, *ruid));
        }
        gone.into_iter().map(|(_, _, stream)| stream).collect()
    }

    fn set(&mut self, stream: &S::Stream, state: HandlerState<S>) {
        let Some(handler) = self.handlers.get_mut(stream) else {
            return;
        };
        handler.state = state;
        if !handler.is_running() {
            handler.early = None;
        }
    }
}

/// Reads the chunks that a `Want` message selects from `hashes` (spec 8.1, steps 5 and 6). Fails with
/// [`HandlerError::InvalidLength`] if there are no hashes or fewer bits than hashes. Also fails on a storage error.
pub fn process_want<S: Space>(
    storage: &impl Storage<S>,
    hashes: &[S::Address],
    bit_vector: &[u8],
) -> Result<Ending<S>, HandlerError> {
    let bits = BitVector::from_bytes(bit_vector, hashes.len())?;
    let mut ending = Ending {
        deliveries: Vec::new(),
        missing: Vec::new(),
    };
    for index in bits.ones() {
        let hash = hashes[index];
        match storage.chunk(&hash).map_err(PageError::from)? {
            Some(chunk) => ending.deliveries.push(chunk),
            None => ending.missing.push(hash),
        }
    }
    Ok(ending)
}
