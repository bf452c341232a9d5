//! A node: a server, a puller and their running exchanges, on top of a storage.

mod deferral;
mod pull;
mod serve;

use std::sync::Arc;

use concord_base::map::{SortedMap, SortedSet};
use deferral::Unanswered;
use pull::Cause;
use serde::Serialize;

use super::error::{Reason, StoreError};
use super::exchange::Exchange;
use super::message::{Input, Message, Output, Protocol};
use super::puller::{Puller, Range, Worker};
use super::server::{HandlerState, Server};
use super::space::{Chunk, Space};
use super::store::{Mode, Placed, Storage, Timer};
use super::version::refuse_superseded;
use super::wire::Kind;

/// The maximum number of hashes with which an offer and its fingerprints fit into one message.
const LARGEST_PAGE: usize = 3_000;

/// A node's immutable configuration.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Settings<S: Space> {
    pub overlay: S::Peer,
    /// The number of bins that the puller syncs, from 1 to 32.
    pub bins: u8,
    /// The maximum number of hashes in an offer. A node lowers it to 3,000, which fit into one message.
    pub max_page: usize,
    /// The maximum number of cancels per peer that are kept because they arrived before their request.
    pub pending_cancels: usize,
    /// The verifier for the stamps of delivered chunks.
    pub verifier: S::Verifier,
}

/// The volatile state of a node. Its durable state is the [`Storage`] passed to each step.
///
/// It assumes one process for each peer, and repairs nothing. A [`Process`](crate::Process) adds both.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Node<S: Space> {
    settings: Arc<Settings<S>>,
    server: Server<S>,
    puller: Puller<S>,
    /// The running workers that wait for a stream, with the ranges that they will request.
    opening: SortedMap<WorkerKey<S>, Range>,
    /// This node's exchanges. Each running worker has one, or waits for a stream.
    exchanges: SortedMap<S::Stream, Running<S>>,
    /// The peers to which a cursor stream is being opened.
    asked: SortedSet<S::Peer>,
    /// This node's running cursor fetches, with their peers.
    fetches: SortedMap<S::Stream, S::Peer>,
    /// Incoming streams whose first message has not arrived.
    accepted: SortedMap<S::Stream, (S::Peer, Protocol)>,
}

/// Identifies a worker by peer, bin and kind.
type WorkerKey<S> = (<S as Space>::Peer, u8, Worker);

/// A worker's running exchange.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Running<S: Space> {
    pub peer: S::Peer,
    /// The peer's bin that is being pulled.
    pub bin: u8,
    /// The worker that runs the exchange.
    pub worker: Worker,
    /// The exchange's state.
    pub exchange: Exchange<S>,
    /// The offer, while its answer waits for other peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    deferred: Option<Box<Unanswered<S>>>,
    /// Whether the want has left chunks to another peer, so that the range must not be sealed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
}

/// The environment of a step: a storage and a sink for outputs.
pub(super) trait Host<S: Space> {
    type Storage: Storage<S>;

    fn storage(&mut self) -> &mut Self::Storage;
    /// Appends an output, ordered after all earlier writes.
    fn emit(&mut self, output: Output<S>);
}

/// A step environment that collects outputs, but does not report storage writes among them.
struct PlainHost<'a, S: Space, T> {
    storage: &'a mut T,
    outputs: &'a mut Vec<Output<S>>,
}

impl<S: Space, T: Storage<S>> Host<S> for PlainHost<'_, S, T> {
    type Storage = T;

    fn storage(&mut self) -> &mut T {
        self.storage
    }

    fn emit(&mut self, output: Output<S>) {
        self.outputs.push(output);
    }
}

impl<S: Space> Node<S> {
    /// Creates a node without peers or streams.
    pub fn new(settings: impl Into<Arc<Settings<S>>>) -> Self {
        let mut settings = settings.into();
        if settings.max_page > LARGEST_PAGE {
            Arc::make_mut(&mut settings).max_page = LARGEST_PAGE;
        }
        Self {
            server: Server::new(settings.max_page, settings.pending_cancels),
            puller: Puller::new(settings.bins),
            settings,
            opening: SortedMap::new(),
            exchanges: SortedMap::new(),
            asked: SortedSet::new(),
            fetches: SortedMap::new(),
            accepted: SortedMap::new(),
        }
    }

    /// Handles one input, and appends the resulting outputs.
    ///
    /// Every storage write except [`Storage::set_intervals`] must be durable when it returns, because later outputs
    /// reveal it to peers.
    pub fn step(
        &mut self,
        storage: &mut impl Storage<S>,
        input: Input<S>,
        outputs: &mut Vec<Output<S>>,
    ) {
        self.take(&mut PlainHost { storage, outputs }, input);
    }

    /// Handles one input, using the storage and the output sink of `host`.
    pub(super) fn take(&mut self, host: &mut impl Host<S>, input: Input<S>) {
        match input {
            Input::Put { mode, chunks } => self.put(host, mode, &chunks),
            Input::Delete { address } => {
                let deleted = host.storage().delete(&address);
                host.emit(Output::Deleted(deleted));
            }
            Input::Evict { addresses } => self.evict(host, &addresses),
            Input::Change { depth, peers } => self.change(host, depth, &peers),
            Input::Opened {
                peer,
                purpose,
                stream,
                ruid,
            } => self.opened(host, peer, purpose, stream, ruid),
            Input::Unopened { peer, purpose } => self.unopened(peer, purpose),
            Input::Accepted {
                peer,
                stream,
                protocol,
            } => {
                self.accepted.insert(stream, (peer, protocol));
            }
            Input::Message { stream, message } => self.message(host, stream, message),
            Input::Ended { stream, reason } => self.ended(host, stream, reason),
            Input::Idle { stream } if self.is_deferred(&stream) => self.resume(host, stream),
            Input::Idle { stream } => self.look_again(host, stream, Timer::Fired),
            Input::Disconnected { peer } => self.disconnected(host, peer),
            Input::Close => self.close(host),
        }
    }

    /// Returns the kind of the next message on a stream, which the driver needs for decoding. Returns `None` if the
    /// stream is unknown or expects no more messages.
    pub fn expects(&self, stream: &S::Stream) -> Option<Kind> {
        if let Some(running) = self.exchanges.get(stream) {
            let has_offer = running.exchange.is_delivering() || running.deferred.is_some();
            return Some(match has_offer {
                true => Kind::Delivery,
                false => Kind::Offer,
            });
        }
        if self.fetches.contains(stream) {
            return Some(Kind::Ack);
        }
        if let Some((_, protocol)) = self.accepted.get(stream) {
            return Some(match protocol {
                Protocol::Pullsync => Kind::Ruid,
                Protocol::Cursors => Kind::Syn,
                Protocol::Cancel => Kind::Cancel,
            });
        }
        let handler = self.server.handler(stream)?;
        match handler.state {
            HandlerState::Open => Some(Kind::GetRange),
            HandlerState::Waiting { .. } if handler.early.is_some() => None,
            HandlerState::Waiting { .. } | HandlerState::Offered { .. } => Some(Kind::Want),
            HandlerState::Canceled | HandlerState::Finished => None,
        }
    }

    /// Returns the node's configuration.
    pub const fn settings(&self) -> &Arc<Settings<S>> {
        &self.settings
    }

    /// Returns the server, which holds the handlers.
    pub const fn server(&self) -> &Server<S> {
        &self.server
    }

    /// Returns the puller, which holds the workers.
    pub const fn puller(&self) -> &Puller<S> {
        &self.puller
    }

    /// Returns this node's running exchanges, by stream.
    pub fn exchanges(&self) -> impl Iterator<Item = (&S::Stream, &Running<S>)> {
        self.exchanges.iter()
    }

    /// Returns this node's running cursor fetches, by stream.
    pub fn fetches(&self) -> impl Iterator<Item = (&S::Stream, &S::Peer)> {
        self.fetches.iter()
    }

    /// Returns whether repeating the last topology change would retry anything: a failed worker, or a tracked peer with
    /// neither cursors nor a running fetch.
    pub fn has_retries(&self) -> bool {
        !self.server.is_closed()
            && (self.puller.has_restarts() || self.unfetched().next().is_some())
    }

    /// Stores chunks for a local caller, and wakes waiting handlers.
    fn put(&mut self, host: &mut impl Host<S>, mode: Mode, chunks: &[Chunk<S>]) {
        let storage = host.storage();
        let placed =
            refuse_superseded(storage, mode, chunks).and_then(|()| storage.put(mode, chunks));
        host.emit(Output::Placed(placed.clone()));
        self.wake(host, &placed.unwrap_or_default());
    }

    /// Dispatches a message. An unexpected one ends its stream as malformed.
    fn message(&mut self, host: &mut impl Host<S>, stream: S::Stream, message: Message<S>) {
        match (self.expects(&stream), message) {
            (Some(Kind::Ruid), Message::Ruid { ruid }) => self.register(host, stream, ruid),
            (Some(Kind::GetRange), Message::GetRange { bin, from, to }) => {
                self.serve_range(host, stream, (bin, from, to));
            }
            (Some(Kind::Want), Message::Want { bit_vector }) => {
                self.take_want(host, stream, bit_vector);
            }
            (Some(Kind::Syn), Message::Syn) => self.tell_cursors(host, stream),
            (Some(Kind::Cancel), Message::Cancel { ruid }) => self.cancel(host, stream, ruid),
            (Some(Kind::Ack), Message::Ack { cursors }) => {
                self.fetched(host, stream, &cursors, &[]);
            }
            (Some(Kind::Ack), Message::AckWithEpochs { cursors, epochs }) => {
                self.fetched(host, stream, &cursors, &epochs);
            }
            (
                Some(Kind::Offer),
                Message::Offer {
                    topmost,
                    hashes,
                    fingerprints,
                },
            ) => {
                let offer = Unanswered::new(topmost, hashes, fingerprints);
                self.take_offer(host, stream, offer);
            }
            (Some(Kind::Delivery), Message::Delivery(delivery)) => {
                self.take_delivery(host, stream, delivery);
            }
            _ => self.ended(host, stream, Reason::Malformed),
        }
    }

    /// Handles the end of a stream's input.
    fn ended(&mut self, host: &mut impl Host<S>, stream: S::Stream, reason: Reason) {
        if self.exchanges.contains(&stream) {
            return self.end_early(host, stream, reason);
        }
        if self.fetches.remove(&stream).is_some()
            || self.accepted.remove(&stream).is_some()
            || self.stop_serving(stream, reason)
        {
            reset_unless_reset(host, stream, reason);
        }
    }

    /// Drops a peer's handlers, exchanges and fetches (spec 8.4). Its streams are already gone, so nothing is sent.
    fn disconnected(&mut self, host: &mut impl Host<S>, peer: S::Peer) {
        for stream in self.server.peer_gone(peer) {
            self.server.forget(stream);
        }
        self.accepted.retain(|_, (other, _)| *other != peer);
        self.stop_pulling(host, |place| place.0 == peer, Cause::Gone);
        self.fetches.retain(|_, other| *other != peer);
        self.asked.remove(&peer);
    }

    /// Closes the node, cancelling all handlers and exchanges (spec 8.4).
    fn close(&mut self, host: &mut impl Host<S>) {
        if self.server.is_closed() {
            return;
        }
        for stream in self.server.close() {
            self.discard(host, stream);
        }
        self.stop_pulling(host, |_| true, Cause::Stopped);
        self.stop_fetching(host, |_| true);
    }

    /// Polls the handlers that wait on a bin with a new entry (spec 3.1).
    fn wake(&mut self, host: &mut impl Host<S>, placed: &[Placed]) {
        // An existing chunk counts too, because a merge may have given it a new bin ID.
        let indexed = placed.iter().filter(|placed| placed.bin_id.is_some());
        let bins: SortedSet<u8> = indexed.map(|placed| (placed.bin, ())).collect();
        if bins.is_empty() {
            return;
        }
        for stream in self.waiting_in(&bins) {
            self.look_again(host, stream, Timer::Pending);
        }
    }

    /// Evicts chunks, deletes all interval sets, since they cover these chunks, and restarts the workers (spec 9.5).
    /// The sets are deleted first, so a crash can leave chunks without sets, but never the reverse.
    fn evict(&mut self, host: &mut impl Host<S>, addresses: &[S::Address]) {
        if let Err(error) = host.storage().reset_intervals(None, None) {
            return host.emit(Output::Evicted(Err(error)));
        }
        self.stop_pulling(host, |_| true, Cause::Stopped);
        delete(host, addresses);
        if !self.server.is_closed() {
            self.start_over(host);
        }
    }
}

/// Deletes evicted chunks, and emits the result as `Output::Evicted`. An upload stays, because no peer may have it yet.
fn delete<S: Space>(host: &mut impl Host<S>, addresses: &[S::Address]) {
    let storage = host.storage();
    let mut skipped = Vec::new();
    let evicted = addresses.iter().try_for_each(|address| {
        if storage.is_upload(address)? {
            skipped.push(*address);
        } else {
            storage.evict(address)?;
        }
        Ok(())
    });
    host.emit(Output::Evicted(evicted.map(|()| skipped)));
}

/// Resets a failed stream, unless the peer already did (spec 6).
fn reset_unless_reset<S: Space>(host: &mut impl Host<S>, stream: S::Stream, reason: Reason) {
    if reason != Reason::Reset {
        host.emit(Output::Reset { stream });
    }
}

fn failed<S: Space>(error: StoreError) -> Output<S> {
    Output::Failed(error.into())
}
