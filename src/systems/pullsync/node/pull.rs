//! Outgoing streams: cursor fetches, exchanges and cancels (spec 7 and 9).

use concord_base::map::SortedSet;

use super::deferral::Unanswered;
use super::{Host, Node, Running, WorkerKey, failed, reset_unless_reset};
use crate::epoch::Epoch;
use crate::error::{ExchangeError, Reason, StoreError};
use crate::exchange::{Complete, Exchange};
use crate::message::{Exchanged, Failure, Message, Output, Purpose};
use crate::puller::{Neighbour, Outcome, Range, Start, seal};
use crate::space::{Chunk, Delivery, Space};
use crate::store::{Mode, Storage as _};
use crate::version::{has_offered, without_deleted};

/// Why an exchange is aborted.
#[derive(Clone)]
pub(super) enum Cause {
    /// The stream's input ended (spec 7, rule 8).
    Read(Reason),
    /// The exchange's worker was stopped (spec 9.4, step 5).
    Stopped,
    /// The peer disconnected.
    Gone,
    /// A message was invalid, or the storage failed.
    Error(ExchangeError),
}

/// The outcome of an exchange.
struct ExchangeEnd<S: Space> {
    stored: Vec<S::Address>,
    rejected: Vec<S::Address>,
    result: Result<u64, Failure>,
}

impl<S: Space> Node<S> {
    /// Handles a topology change (spec 9.1). A lower depth reactivates bins whose interval sets may cover evicted
    /// chunks, so these sets are deleted (spec 9.5).
    pub(super) fn change(&mut self, host: &mut impl Host<S>, depth: u8, peers: &[Neighbour<S>]) {
        if self.server.is_closed() {
            return;
        }
        let former = self.puller.depth();
        // The sets are deleted first, because the puller computes the workers' first ranges from them.
        if depth < former
            && let Err(error) = host.storage().reset_intervals(None, Some(former))
        {
            return host.emit(failed(error));
        }
        let changed = match self.puller.change(host.storage(), depth, peers) {
            Ok(changed) => changed,
            Err(error) => return host.emit(failed(error)),
        };
        let ends = |place: &WorkerKey<S>| {
            changed.drop.contains(&place.0) || changed.stop.contains(&(place.0, place.1))
        };
        self.stop_pulling(host, ends, Cause::Stopped);
        self.stop_fetching(host, |peer| changed.drop.contains(peer));
        self.fetch_cursors(host);
        self.open(host, changed.start);
    }

    /// Restarts the pull workers of all active bins.
    pub(super) fn start_over(&mut self, host: &mut impl Host<S>) {
        match self.puller.restart(host.storage()) {
            Ok(starts) => self.open(host, starts),
            Err(error) => {
                // Finished workers have lost their sets too, and the next change starts only failed ones.
                self.puller.fail_all();
                host.emit(failed(error));
            }
        }
    }

    /// Starts the fetch, exchange or cancel for which a stream was opened. Resets the stream if it is no longer needed.
    pub(super) fn opened(
        &mut self,
        host: &mut impl Host<S>,
        peer: S::Peer,
        purpose: Purpose,
        stream: S::Stream,
        ruid: u32,
    ) {
        match purpose {
            Purpose::Fetch if self.asked.remove(&peer).is_some() => {
                self.fetches.insert(stream, peer);
                let message = Message::Syn;
                host.emit(Output::Send { stream, message });
            }
            // While the stream was being opened, the worker may have been stopped, or restarted with another range.
            Purpose::Pull { bin, worker, range }
                if self.opening.get(&(peer, bin, worker)) == Some(&range) =>
            {
                self.opening.remove(&(peer, bin, worker));
                self.begin(host, (peer, bin, worker), range, stream, ruid);
            }
            Purpose::Fetch | Purpose::Pull { .. } => host.emit(Output::Reset { stream }),
            Purpose::Cancel { ruid } => {
                let message = Message::Cancel { ruid };
                host.emit(Output::Send { stream, message });
                host.emit(Output::Finish { stream });
            }
        }
    }

    /// Handles a stream that could not be opened. No request ID was sent, so no cancel is needed (spec 7, rule 2).
    pub(super) fn unopened(&mut self, peer: S::Peer, purpose: Purpose) {
        match purpose {
            Purpose::Fetch => {
                self.asked.remove(&peer);
            }
            Purpose::Pull { bin, worker, range } => {
                if self.opening.get(&(peer, bin, worker)) != Some(&range) {
                    return;
                }
                self.opening.remove(&(peer, bin, worker));
                self.puller.worker_done(peer, bin, worker, Outcome::Failed);
            }
            Purpose::Cancel { .. } => {}
        }
    }

    /// Passes a peer's fetched cursors to the puller, and opens streams for the workers that start (spec 9.2).
    pub(super) fn fetched(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        cursors: &[u64],
        epochs: &[Epoch],
    ) {
        let Some(peer) = self.fetches.remove(&stream) else {
            return;
        };
        host.emit(Output::Finish { stream });
        let storage = host.storage();
        match self.puller.cursors(storage, peer, Some(cursors), epochs) {
            Ok(arrived) => self.open(host, arrived.start),
            Err(error) => host.emit(Output::Failed(error)),
        }
    }

    /// Returns the tracked peers with neither cursors nor a running fetch, in ascending order.
    pub(super) fn unfetched(&self) -> impl Iterator<Item = S::Peer> {
        let is_fetched = |peer: &S::Peer| self.fetches.values().any(|other| other == peer);
        let unknown = self.puller.without_cursors().copied();
        unknown.filter(move |peer| !self.asked.contains(peer) && !is_fetched(peer))
    }

    /// Requests a stream to each peer whose cursors are missing, all at once so that a silent peer delays no other.
    fn fetch_cursors(&mut self, host: &mut impl Host<S>) {
        for peer in Vec::from_iter(self.unfetched()) {
            self.asked.insert(peer, ());
            let purpose = Purpose::Fetch;
            host.emit(Output::Open { peer, purpose });
        }
    }

    /// Aborts the fetches from the peers that `ends` selects.
    pub(super) fn stop_fetching(
        &mut self,
        host: &mut impl Host<S>,
        ends: impl Fn(&S::Peer) -> bool,
    ) {
        self.asked.retain(|peer, ()| !ends(peer));
        self.fetches.retain(|stream, peer| {
            let stops = ends(peer);
            if stops {
                host.emit(Output::Reset { stream: *stream });
            }
            !stops
        });
    }

    /// Requests a stream for each starting worker.
    fn open(&mut self, host: &mut impl Host<S>, starts: impl IntoIterator<Item = Start<S>>) {
        for start in starts {
            let Start {
                peer,
                bin,
                worker,
                range,
            } = start;
            self.opening.insert((peer, bin, worker), range);
            let purpose = Purpose::Pull { bin, worker, range };
            host.emit(Output::Open { peer, purpose });
        }
    }

    /// Begins an exchange by sending its request ID and range on the stream (spec 7, rule 3).
    fn begin(
        &mut self,
        host: &mut impl Host<S>,
        (peer, bin, worker): WorkerKey<S>,
        range: Range,
        stream: S::Stream,
        ruid: u32,
    ) {
        let error = match Exchange::open(bin.into(), range.from, range.to, ruid) {
            Ok((exchange, messages)) => {
                for message in messages {
                    host.emit(Output::Send { stream, message });
                }
                let running = Running {
                    peer,
                    bin,
                    worker,
                    exchange,
                    deferred: None,
                    is_partial: false,
                };
                self.exchanges.insert(stream, running);
                return;
            }
            Err(error) => error,
        };
        host.emit(Output::Reset { stream });
        self.puller.worker_done(peer, bin, worker, Outcome::Failed);
        host.emit(Output::Exchanged(Exchanged {
            peer,
            bin,
            worker,
            ruid,
            range,
            stored: Vec::new(),
            rejected: Vec::new(),
            result: Err(Failure::Argument(error)),
        }));
    }

    /// Handles a server's offer, and replies with the selection of wanted chunks (spec 7, rules 4 to 6).
    pub(super) fn take_offer(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        mut offer: Unanswered<S>,
    ) {
        let Some(running) = self.exchanges.get(&stream) else {
            return;
        };
        let peer = running.peer;
        let topmost = offer.topmost;
        // A page is postponed only once, because a stalled peer would otherwise keep its chunks from ever arriving.
        let is_repeated = self.puller.has_postponed(&peer, running.bin, topmost);
        let left_to_others = match is_repeated {
            true => SortedSet::new(),
            false => self.in_flight(peer, &offer.hashes),
        };
        let mut is_partial = false;
        // The exchange itself advances only if the offer is answered now.
        let mut exchange = running.exchange.clone();
        let has = has_offered(host.storage(), &offer.hashes, &offer.fingerprints);
        let is_skipped = |address: &S::Address| {
            let is_held = has(address)?;
            let is_left = !is_held && left_to_others.contains(address);
            is_partial |= is_left;
            Ok(is_held || is_left)
        };
        let offered = exchange.offer(topmost, &offer.hashes, is_skipped);
        drop(has);
        let offered = match offered {
            Ok(offered) => offered,
            // A plain retry would meet the same record again.
            Err(error @ ExchangeError::ZeroAddress(_)) => {
                return self.isolate(host, stream, Cause::Error(error), topmost);
            }
            Err(error) => return self.break_off(host, stream, Cause::Error(error)),
        };
        let is_deferred = is_repeated && self.defers(peer, &mut offer, exchange.outstanding());
        let running = self.exchanges.get_mut(&stream).expect("it was found above");
        if is_deferred {
            running.deferred = Some(Box::new(offer));
            return host.emit(Output::Arm { stream });
        }
        running.exchange = exchange;
        running.is_partial = is_partial;
        if let Some(want) = offered.want {
            let bit_vector = want.to_bytes();
            let message = Message::Want { bit_vector };
            host.emit(Output::Send { stream, message });
        }
        if let Some(topmost) = offered.topmost {
            let complete = Complete {
                topmost,
                kept: Vec::new(),
                rejected: Vec::new(),
            };
            self.complete(host, stream, complete);
        }
    }

    /// Looks at a deferred offer anew, because its timer has fired (spec 7.1).
    pub(super) fn resume(&mut self, host: &mut impl Host<S>, stream: S::Stream) {
        let running = self.exchanges.get_mut(&stream);
        if let Some(offer) = running.and_then(|running| running.deferred.take()) {
            self.take_offer(host, stream, *offer);
        }
    }

    /// Handles a delivered chunk (spec 7, rule 7).
    pub(super) fn take_delivery(
        &mut self,
        host: &mut impl Host<S>,
        stream: S::Stream,
        delivery: Delivery<S>,
    ) {
        let Some(running) = self.exchanges.get_mut(&stream) else {
            return;
        };
        let verifier = &self.settings.verifier;
        let topmost = running.exchange.topmost();
        let has = |address: &S::Address| host.storage().has(address);
        let delivered = running.exchange.delivery(delivery, has, verifier);
        let delivered = match (delivered, topmost) {
            (Ok(delivered), _) => delivered,
            (Err(error @ ExchangeError::InvalidChunk), Some(topmost)) => {
                return self.isolate(host, stream, Cause::Error(error), topmost);
            }
            (Err(error), _) => return self.break_off(host, stream, Cause::Error(error)),
        };
        if let Some(complete) = delivered.complete {
            self.complete(host, stream, complete);
        }
    }

    /// Handles the end of an exchange's input before its page is complete (spec 7, rule 8).
    pub(super) fn end_early(&mut self, host: &mut impl Host<S>, stream: S::Stream, reason: Reason) {
        let running = self.exchanges.get(&stream);
        match running.and_then(|running| running.exchange.topmost()) {
            // The server offers chunks that it does not deliver, so a plain retry may never make progress. Even kept
            // chunks are no progress if they are lesser versions, which each retry fetches again.
            Some(topmost) if reason == Reason::Eof => {
                self.isolate(host, stream, Cause::Read(reason), topmost);
            }
            _ => self.break_off(host, stream, Cause::Read(reason)),
        }
    }

    /// Aborts an exchange whose page up to `topmost` has a bad record, and pulls around that record (spec 9.4, step 6).
    fn isolate(&mut self, host: &mut impl Host<S>, stream: S::Stream, cause: Cause, topmost: u64) {
        let Some(running) = self.exchanges.get(&stream) else {
            return;
        };
        let (peer, bin, worker) = running.place();
        let (from, _) = running.exchange.range();
        self.break_off(host, stream, cause);
        let page = Range { from, to: topmost };
        match self.puller.isolate(host.storage(), peer, bin, worker, page) {
            Ok(starts) => self.open(host, starts),
            Err(error) => host.emit(failed(error)),
        }
    }

    /// Stores a complete page, seals or postpones its range, and continues the worker (spec 7, rule 9, and 9.4).
    fn complete(&mut self, host: &mut impl Host<S>, stream: S::Stream, complete: Complete<S>) {
        let Complete {
            topmost,
            kept,
            rejected,
        } = complete;
        // The chunks are stored before the range is sealed, because a sealed range is never requested again. A crash in
        // between only repeats the offer.
        let stored = match self.store(host, &kept) {
            Ok(stored) => stored,
            Err(error) => {
                let cause = Cause::Error(error.into());
                return self.break_off(host, stream, cause);
            }
        };
        let Some(running) = self.exchanges.remove(&stream) else {
            return;
        };
        host.emit(Output::Finish { stream });
        let (peer, bin, worker) = running.place();
        let (from, _) = running.exchange.range();
        let is_partial = running.is_partial;
        let result = if is_partial {
            Err(Failure::Postponed)
        } else {
            // Rejected chunks do not prevent the seal. Otherwise one unverifiable stamp would block the bin forever.
            let sealed = seal(host.storage(), &peer, bin, from, topmost);
            sealed.map(|_| topmost).map_err(Failure::Seal)
        };
        let is_sealed = result.is_ok();
        let end = ExchangeEnd {
            stored,
            rejected,
            result,
        };
        host.emit(Output::Exchanged(running.exchanged(end)));
        if is_sealed {
            return self.go_on(host, (peer, bin, worker), topmost);
        }
        let puller = &mut self.puller;
        puller.worker_done(peer, bin, worker, Outcome::Failed);
        if is_partial {
            match puller.postpone(host.storage(), peer, bin, worker, topmost) {
                Ok(starts) => self.open(host, starts),
                Err(error) => host.emit(failed(error)),
            }
        }
    }

    /// Continues a worker with its next range (spec 9.4, step 3).
    fn go_on(&mut self, host: &mut impl Host<S>, (peer, bin, worker): WorkerKey<S>, topmost: u64) {
        let next = self
            .puller
            .advance(host.storage(), peer, bin, worker, topmost);
        let outcome = match next {
            Ok(Ok(range)) => {
                let start = Start {
                    peer,
                    bin,
                    worker,
                    range,
                };
                return self.open(host, [start]);
            }
            Ok(Err(outcome)) => outcome,
            Err(error) => {
                host.emit(failed(error));
                Outcome::Failed
            }
        };
        self.puller.worker_done(peer, bin, worker, outcome);
    }

    /// Aborts an exchange and cancels its ruid. If the stream broke, the accepted chunks are stored. No range is sealed
    /// (spec 7, rule 8, and 9.4, step 4).
    fn break_off(&mut self, host: &mut impl Host<S>, stream: S::Stream, cause: Cause) {
        let Some(mut running) = self.exchanges.remove(&stream) else {
            return;
        };
        let end = self.salvage(host, &mut running, &cause);
        match cause {
            Cause::Gone => {}
            Cause::Read(reason) => reset_unless_reset(host, stream, reason),
            Cause::Stopped | Cause::Error(_) => host.emit(Output::Reset { stream }),
        }
        let (peer, bin, worker) = running.place();
        self.puller.worker_done(peer, bin, worker, Outcome::Failed);
        let ruid = running.exchange.ruid();
        host.emit(Output::Exchanged(running.exchanged(end)));
        // A reset does not reach a handler that is collecting a page, because that handler does not read. A disconnect
        // ends it without a cancel (spec 8.4).
        if !matches!(cause, Cause::Gone) {
            let purpose = Purpose::Cancel { ruid };
            host.emit(Output::Open { peer, purpose });
        }
    }

    /// Stores the chunks accepted before a stream broke (spec 7, rule 8). After an exchange error, none are stored.
    fn salvage(
        &mut self,
        host: &mut impl Host<S>,
        running: &mut Running<S>,
        cause: &Cause,
    ) -> ExchangeEnd<S> {
        let failure = match cause {
            Cause::Read(reason) => Failure::Broken(*reason),
            Cause::Gone => Failure::Broken(Reason::Reset),
            Cause::Stopped => Failure::Stopped,
            Cause::Error(error) => {
                return ExchangeEnd {
                    stored: Vec::new(),
                    rejected: Vec::new(),
                    result: Err(Failure::Exchange(error.clone())),
                };
            }
        };
        let broken = running.exchange.broken();
        let (stored, failure) = match self.store(host, &broken.kept) {
            Ok(stored) => (stored, failure),
            Err(error) => (Vec::new(), Failure::Exchange(error.into())),
        };
        ExchangeEnd {
            stored,
            rejected: broken.rejected,
            result: Err(failure),
        }
    }

    /// Stores the accepted chunks in one put, except those that a client has deleted, and wakes waiting handlers.
    fn store(
        &mut self,
        host: &mut impl Host<S>,
        kept: &[Chunk<S>],
    ) -> Result<Vec<S::Address>, StoreError> {
        let kept = &without_deleted(host.storage(), kept)?;
        if kept.is_empty() {
            return Ok(Vec::new());
        }
        let placed = host.storage().put(Mode::Sync, kept)?;
        let fresh = kept
            .iter()
            .zip(&placed)
            .filter(|(_, placed)| !placed.exists);
        let addresses: Vec<_> = fresh.map(|(chunk, _)| chunk.address).collect();
        if !addresses.is_empty() {
            host.emit(Output::Received { addresses });
        }
        self.wake(host, &placed);
        let mut stored = Vec::from_iter(kept.iter().map(|chunk| chunk.address));
        // A chunk is kept once for each of its stamps.
        stored.dedup();
        Ok(stored)
    }

    /// Stops the workers that `ends` selects (spec 9.4, step 5).
    pub(super) fn stop_pulling(
        &mut self,
        host: &mut impl Host<S>,
        ends: impl Fn(&WorkerKey<S>) -> bool,
        cause: Cause,
    ) {
        let puller = &mut self.puller;
        self.opening.retain(|place, _| {
            let stops = ends(place);
            if stops {
                puller.worker_done(place.0, place.1, place.2, Outcome::Failed);
            }
            !stops
        });
        let exchanges = self.exchanges.iter();
        let exchanges = exchanges.filter(|(_, running)| ends(&running.place()));
        let streams: Vec<_> = exchanges.map(|(stream, _)| *stream).collect();
        for stream in streams {
            self.break_off(host, stream, cause.clone());
        }
    }
}

impl<S: Space> Running<S> {
    fn place(&self) -> WorkerKey<S> {
        (self.peer, self.bin, self.worker)
    }

    fn exchanged(self, end: ExchangeEnd<S>) -> Exchanged<S> {
        let (from, to) = self.exchange.range();
        Exchanged {
            peer: self.peer,
            bin: self.bin,
            worker: self.worker,
            ruid: self.exchange.ruid(),
            range: Range { from, to },
            stored: end.stored,
            rejected: end.rejected,
            result: end.result,
        }
    }
}
