//! The oracle for a node's peers, workers and writes (spec 9). It follows the core's inputs, and checks its outputs.

use std::fmt::{self, Display};

use concord_base::map::FlatMap;
use concord_model_harness::violation::joined;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::epoch::Epoch;
use concord_pullsync::error::Reason;
use concord_pullsync::message::{Exchanged, Failure, Purpose};
use concord_pullsync::puller::{Range, Worker, WorkerState};
use concord_pullsync::{Input, Message, Mode, Output};

use super::deferral::Deferred;
use super::exchange::{Choices, Ending, Outgoing, WorkerKey};
use super::host::Observed;
use super::properties::{
    CANCELS_FAILURES, EXCHANGE_OUTCOME, REQUESTS_MISSING_ONLY, WORKERS_EXACT, WRITES_IN_ORDER,
};
use super::space::{BINS, Names, show_peer};
use super::store::{Store, Write};
use super::versions::undeleted;
use super::wording::{show_messages, show_range};
use crate::names;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Pulling {
    depth: u8,
    pub(super) peers: FlatMap<u8, Cursors>,
    opening: FlatMap<WorkerKey, Range>,
    exchanges: FlatMap<u32, Outgoing>,
    is_closed: bool,
}

/// A node's knowledge of a tracked peer's cursors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Cursors {
    #[default]
    Unknown,
    Opening,
    Fetching(u32),
    Known([u64; BINS as usize]),
}

impl Display for Cursors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Cursors::Unknown => write!(f, "unknown"),
            Cursors::Opening | Cursors::Fetching(_) => write!(f, "being fetched"),
            Cursors::Known(cursors) => write!(f, "{cursors:?}"),
        }
    }
}

/// The effects that an input requires unless the store fails.
#[derive(Default)]
pub(super) struct Required {
    writes: Vec<Write>,
    messages: Vec<Message<Names>>,
    /// The number of periods by which the answer to a deferred offer is too early.
    skipped_periods: usize,
    /// The peer whose cursors have arrived.
    pub(super) fetched: Option<u8>,
}

impl Pulling {
    /// Follows an input, given the store before it.
    pub(super) fn follow(
        &mut self,
        input: &Input<Names>,
        outputs: &[Output<Names>],
        store: &Store,
    ) -> Required {
        let mut required = Required::default();
        let unseal_below = |below: u8| {
            let keys = store.contents.sets.keys().filter(|(_, bin)| *bin < below);
            Vec::from_iter(keys.map(|&(peer, bin)| Write::Unseal { peer, bin }))
        };
        match input {
            Input::Put {
                mode: Mode::Upload,
                chunks,
            } if store.supersedes(chunks) => {}
            Input::Put { mode, chunks } => required.writes.push(Write::Put(*mode, chunks.clone())),
            Input::Delete { address } => required.writes.push(Write::Delete(*address)),
            Input::Evict { .. } => {
                required.writes = unseal_below(BINS);
                self.stop(Ending::Broken, &|_| true);
            }
            Input::Change { depth, peers } if !self.is_closed => {
                if *depth < self.depth {
                    required.writes = unseal_below(self.depth);
                }
                self.depth = *depth;
                let near = Vec::from_iter(
                    peers
                        .iter()
                        .filter(|peer| peer.order >= *depth)
                        .map(|near| near.peer),
                );
                self.peers.retain(|peer, _| near.contains(peer));
                self.stop(Ending::Broken, &|key| {
                    key.bin < *depth || !near.contains(&key.peer)
                });
                for peer in near {
                    self.peers.or_default(peer);
                }
            }
            &Input::Opened {
                peer,
                purpose,
                stream,
                ruid,
            } => required.messages = self.opened(peer, purpose, stream, ruid),
            Input::Unopened { peer, purpose } => {
                self.end_opening(*peer, *purpose);
            }
            Input::Message { stream, message } => {
                let choices = Choices::new(*stream, outputs);
                match self.exchanges.get_mut(stream) {
                    Some(_) if choices.is_deferred => {
                        required = self.follow_wait(
                            *stream,
                            Deferred::new(message.clone()),
                            &choices,
                            store,
                        );
                    }
                    Some(exchange) => required
                        .messages
                        .extend(exchange.receive(message, &choices, store)),
                    None => {}
                }
                match (self.end_fetch(*stream), message) {
                    (Some(peer), Message::Ack { cursors }) => {
                        required = self.fetched(peer, cursors, &[], store)
                    }
                    (Some(peer), Message::AckWithEpochs { cursors, epochs }) => {
                        required = self.fetched(peer, cursors, epochs, store)
                    }
                    _ => {}
                }
            }
            Input::Idle { stream } => {
                if let Some(deferred) = self
                    .exchanges
                    .get_mut(stream)
                    .and_then(|it| it.deferred.take())
                {
                    required =
                        self.follow_wait(*stream, deferred, &Choices::new(*stream, outputs), store);
                }
            }
            Input::Ended { stream, reason } => {
                self.end_fetch(*stream);
                if let Some(exchange) = self.exchanges.get_mut(stream) {
                    exchange.end_input(*reason);
                }
            }
            Input::Disconnected { peer } => {
                self.stop(Ending::Disconnected, &|key| key.peer == *peer);
                if let Some(cursors) = self.peers.get_mut(peer) {
                    cursors.abandon_fetch();
                }
            }
            Input::Close => {
                self.is_closed = true;
                self.stop(Ending::Broken, &|_| true);
                self.peers.change_each(Cursors::abandon_fetch);
            }
            _ => {}
        }
        let mut deleted = store.contents.history.deleted.clone();
        self.exchanges.change_each(|exchange| {
            if exchange.due.is_some_and(|due| due != Ending::Fatal) {
                exchange.kept = undeleted(&mut deleted, &exchange.kept);
            }
            exchange.required_writes(&store.contents, &mut required.writes);
        });
        if let Input::Evict { addresses } = input {
            required
                .writes
                .extend(addresses.iter().copied().map(Write::Evict));
        }
        required
    }

    /// Follows the exchange on a stream while it looks at a deferred offer.
    fn follow_wait(
        &mut self,
        stream: u32,
        mut deferred: Deferred,
        choices: &Choices<'_>,
        store: &Store,
    ) -> Required {
        let mut required = Required::default();
        let mut own = self
            .exchanges
            .remove(&stream)
            .expect("the stream has an exchange");
        let rivals = self
            .exchanges
            .values()
            .filter(|it| it.key.peer != own.key.peer);
        deferred.follow(&Vec::from_iter(rivals), store);
        if choices.is_deferred {
            own.deferred = Some(deferred);
        } else {
            required.skipped_periods = deferred.periods_left;
            required
                .messages
                .extend(own.receive(&deferred.offer, choices, store));
        }
        self.exchanges.insert(stream, own);
        required
    }

    fn stop(&mut self, ending: Ending, selects: &dyn Fn(&WorkerKey) -> bool) {
        self.opening.retain(|key, _| !selects(key));
        self.exchanges
            .change_each(|exchange| exchange.due = selects(&exchange.key).then_some(ending));
    }

    /// Ends the wait for a stream, and returns whether the stream was still needed.
    fn end_opening(&mut self, peer: u8, purpose: Purpose) -> bool {
        match purpose {
            Purpose::Fetch if self.peers.get(&peer) == Some(&Cursors::Opening) => {
                self.peers.insert(peer, Cursors::Unknown);
            }
            Purpose::Pull { bin, worker, range }
                if self.opening.get(&WorkerKey { peer, bin, worker }) == Some(&range) =>
            {
                self.opening.remove(&WorkerKey { peer, bin, worker });
            }
            Purpose::Cancel { .. } => {}
            _ => return false,
        }
        true
    }

    /// Returns the first messages of a new stream.
    fn opened(
        &mut self,
        peer: u8,
        purpose: Purpose,
        stream: u32,
        ruid: u32,
    ) -> Vec<Message<Names>> {
        let is_needed = self.end_opening(peer, purpose);
        match purpose {
            _ if !is_needed => Vec::new(),
            Purpose::Fetch => {
                self.peers.insert(peer, Cursors::Fetching(stream));
                vec![Message::Syn]
            }
            Purpose::Pull { bin, worker, range } => {
                self.exchanges.insert(
                    stream,
                    Outgoing::new(WorkerKey { peer, bin, worker }, range, ruid),
                );
                vec![
                    Message::Ruid { ruid },
                    Message::GetRange {
                        bin: bin.into(),
                        from: range.from,
                        to: range.to,
                    },
                ]
            }
            Purpose::Cancel { ruid } => vec![Message::Cancel { ruid }],
        }
    }

    /// Ends the fetch on a stream, if there is one, and returns its peer.
    fn end_fetch(&mut self, stream: u32) -> Option<u8> {
        let (&peer, _) = self
            .peers
            .iter()
            .find(|(_, cursors)| **cursors == Cursors::Fetching(stream))?;
        self.peers.insert(peer, Cursors::Unknown);
        Some(peer)
    }

    /// Requires the deletion of exactly the stale sets, before the peer's epoch is saved (spec 9.2).
    fn fetched(&mut self, peer: u8, cursors: &[u64], epochs: &[Epoch], store: &Store) -> Required {
        let mut required = Required::default();
        let Ok(known) = cursors.try_into() else {
            return required;
        };
        self.peers.insert(peer, Cursors::Known(known));
        required.fetched = Some(peer);
        let met = store.contents.met.get(&peer).copied();
        let epoch = epochs.last().map(|epoch| epoch.id);
        let unchanged = match epochs.windows(2).find(|pair| Some(pair[0].id) == met) {
            Some(pair) => &pair[1].cursors,
            None if epoch.is_none() || epoch == met => cursors,
            None => &[],
        };
        for bin in 0..BINS {
            let highest = unchanged.get(usize::from(bin)).unwrap_or(&0);
            if store.contents.sealed(peer, bin).last() > Some(highest) {
                required.writes.push(Write::Unseal { peer, bin });
            }
        }
        if epoch != met {
            required.writes.push(Write::Meet { peer, epoch });
        }
        required
    }

    pub(super) fn check(
        &mut self,
        seen: &Observed<'_>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let mut cancels = 0_u32;
        let mut passed = Vec::new();
        for output in seen.outputs {
            match *output {
                Output::Exchanged(ref report) => {
                    let Some(exchange) = self.end_exchange(report)? else {
                        continue;
                    };
                    let is_cancelled = exchange.check_report(report, seen)?;
                    cancels += u32::from(is_cancelled);
                    witnessed.record("exchange_cancelled", is_cancelled);
                    witnessed.record(
                        "chunks_pulled",
                        report.result.is_ok() && !exchange.kept.is_empty(),
                    );
                    witnessed.record(
                        "chunk_withheld",
                        report.result == Err(Failure::Broken(Reason::Eof)),
                    );
                    let sealed = seen.store.contents.sealed(report.peer, report.bin);
                    witnessed.record(
                        "sealed_around_gap",
                        sealed.last() > Some(&(sealed.len() as u64)),
                    );
                    witnessed.record(
                        "partial_page_stored",
                        exchange.due == Some(Ending::Broken) && !exchange.kept.is_empty(),
                    );
                    witnessed.record(
                        "page_postponed",
                        exchange.due == Some(Ending::Postponed) && !exchange.kept.is_empty(),
                    );
                    witnessed.record(
                        "bad_page_bisected",
                        exchange.due == Some(Ending::BadPage)
                            && exchange.topmost > Some(exchange.range.from),
                    );
                    if matches!(exchange.due, Some(Ending::BadPage | Ending::Postponed)) {
                        passed.push(exchange);
                    }
                }
                Output::Open {
                    purpose: Purpose::Cancel { ruid },
                    ..
                } => {
                    require!(
                        CANCELS_FAILURES,
                        cancels > 0,
                        "the exchange with ruid {ruid} is cancelled, but has not failed"
                    );
                    cancels = cancels.saturating_sub(1);
                }
                Output::Open {
                    peer,
                    purpose: Purpose::Fetch,
                } => {
                    let cursors = self.peers.insert(peer, Cursors::Opening);
                    require!(
                        WORKERS_EXACT,
                        cursors == Some(Cursors::Unknown) && !self.is_closed,
                        "the cursors of {} are fetched needlessly, while they are {}{}",
                        show_peer(peer),
                        cursors.map_or("not tracked".to_owned(), |it| it.to_string()),
                        if self.is_closed {
                            " and the node shuts down"
                        } else {
                            ""
                        }
                    );
                }
                Output::Open {
                    peer,
                    purpose: Purpose::Pull { bin, worker, range },
                } => self.check_start(WorkerKey { peer, bin, worker }, range, seen)?,
                _ => {}
            }
        }
        for exchange in self.exchanges.values() {
            require!(
                EXCHANGE_OUTCOME,
                exchange.due.is_none(),
                "{exchange}, but does not end"
            );
        }
        self.exchanges.retain(|_, exchange| exchange.due.is_none());
        for exchange in passed.iter().filter(|_| !seen.has_failed) {
            self.check_goes_on(exchange, seen)?;
        }
        self.check_workers(seen)
    }

    /// Checks that a bad or postponed page leaves no other ID to the retry timer (spec 7.1, and 9.4, step 6).
    fn check_goes_on(&self, exchange: &Outgoing, seen: &Observed<'_>) -> Result<(), Violation> {
        let Outgoing { key, range, .. } = *exchange;
        let topmost = exchange.topmost.unwrap_or(0);
        let is_live = key.worker == Worker::Live;
        let is_bisected = exchange.due == Some(Ending::BadPage) && range.from < topmost;
        let passed = if is_live || is_bisected { 0 } else { topmost };
        let next = seen.store.contents.missing_above(key.peer, key.bin, passed);
        let is_running = |worker| self.is_running(WorkerKey { worker, ..key });
        require!(
            WORKERS_EXACT,
            (next > self.cursor(key)? || is_running(Worker::Hist))
                && (!is_live || is_running(Worker::Live)),
            "{exchange}, but the bin's workers do not go on at once"
        );
        Ok(())
    }

    fn end_exchange(&mut self, report: &Exchanged<Names>) -> Result<Option<Outgoing>, Violation> {
        let key = WorkerKey {
            peer: report.peer,
            bin: report.bin,
            worker: report.worker,
        };
        let stream = (self.exchanges.iter())
            .find_map(|(stream, exchange)| (exchange.key == key).then_some(*stream));
        require!(
            EXCHANGE_OUTCOME,
            stream.is_some(),
            "{key} reports the end of an exchange, but has none"
        );
        let Some(exchange) = stream.and_then(|stream| self.exchanges.remove(&stream)) else {
            return Ok(None);
        };
        // The live worker leaves a bad or postponed page to the historical one.
        if key.worker == Worker::Live
            && (exchange.due == Some(Ending::BadPage) || report.result == Err(Failure::Postponed))
            && let Some(topmost) = exchange.topmost
            && let Some(Cursors::Known(cursors)) = self.peers.get_mut(&key.peer)
        {
            cursors[usize::from(key.bin)] = topmost;
        }
        Ok(Some(exchange))
    }

    fn is_running(&self, key: WorkerKey) -> bool {
        self.opening.contains(&key) || self.exchanges.values().any(|exchange| exchange.key == key)
    }

    /// Returns the cursor of a worker's bin, which must be one that the node pulls.
    fn cursor(&self, key: WorkerKey) -> Result<u64, Violation> {
        let cursors = self.peers.get(&key.peer);
        let cursor = match cursors {
            Some(Cursors::Known(cursors)) if (self.depth..BINS).contains(&key.bin) => {
                Some(cursors[usize::from(key.bin)])
            }
            _ => None,
        };
        require!(
            WORKERS_EXACT,
            cursor.is_some(),
            "{key} must not exist, because the depth is {} and the peer's cursors are {}",
            self.depth,
            cursors.map_or("not tracked".to_owned(), Cursors::to_string)
        );
        Ok(cursor.unwrap_or(0))
    }

    fn check_start(
        &mut self,
        key: WorkerKey,
        range: Range,
        seen: &Observed<'_>,
    ) -> Result<(), Violation> {
        require!(
            WORKERS_EXACT,
            !self.is_running(key) && !self.is_closed,
            "{key} starts twice, or while the node shuts down"
        );
        let cursor = self.cursor(key)?;
        let Range { from, to } = range;
        let sealed = seen.store.contents.sealed(key.peer, key.bin);
        let is_missing = match key.worker {
            Worker::Hist => {
                (1..=to).contains(&from)
                    && to <= cursor
                    && !sealed.iter().any(|id| (from..=to).contains(id))
            }
            Worker::Live => {
                from == seen.store.contents.missing_above(key.peer, key.bin, cursor)
                    && to == u64::MAX
            }
        };
        require!(
            REQUESTS_MISSING_ONLY,
            is_missing,
            "{key} must request unsealed IDs on its side of the cursor {cursor}, but requests {}, while {{{}}} are sealed",
            show_range(from, to),
            names::ids(sealed)
        );
        self.opening.insert(key, range);
        Ok(())
    }

    fn check_workers(&self, seen: &Observed<'_>) -> Result<(), Violation> {
        if self.is_closed {
            return Ok(());
        }
        let depth = seen.core.puller().depth();
        require!(
            WORKERS_EXACT,
            depth == self.depth,
            "the depth is {depth} instead of {}",
            self.depth
        );
        let mut needs_retry = self
            .peers
            .values()
            .any(|cursors| *cursors == Cursors::Unknown);
        let mut count = 0;
        for (peer, bin, worker, state) in seen.core.puller().workers() {
            let key = WorkerKey { peer, bin, worker };
            let cursor = self.cursor(key)?;
            let is_right = match state {
                WorkerState::Running => self.is_running(key),
                WorkerState::Failed => !self.is_running(key),
                WorkerState::Finished => {
                    worker == Worker::Hist
                        && seen.store.contents.missing_above(peer, bin, 0) > cursor
                }
            };
            require!(
                WORKERS_EXACT,
                is_right,
                "{key} counts as {}",
                match state {
                    WorkerState::Running => "running, but has no exchange",
                    WorkerState::Failed => "failed, but has an exchange",
                    WorkerState::Finished => "finished, but has IDs left to pull",
                }
            );
            needs_retry |= state == WorkerState::Failed;
            count += 1;
        }
        let known = self
            .peers
            .values()
            .filter(|cursors| matches!(cursors, Cursors::Known(_)))
            .count();
        let expected = 2 * known * (self.depth..BINS).len();
        require!(
            WORKERS_EXACT,
            count == expected,
            "there are {count} workers instead of {expected}"
        );
        require!(
            WORKERS_EXACT,
            seen.core.has_retries() == needs_retry,
            "the retry timer {}",
            if needs_retry {
                "is off, although a worker or a fetch has failed"
            } else {
                "runs, although nothing has failed"
            }
        );
        let is_retry = matches!(seen.input, Input::Change { .. }) && !seen.has_failed;
        require!(
            WORKERS_EXACT,
            !(is_retry && needs_retry),
            "a topology change leaves a worker or a fetch unstarted"
        );
        Ok(())
    }
}

impl Cursors {
    fn abandon_fetch(&mut self) {
        if !matches!(self, Cursors::Known(_)) {
            *self = Cursors::Unknown;
        }
    }
}

impl Required {
    /// Compares the core's writes and requests with the required ones. A failure may only cut them short.
    pub(super) fn check(
        mut self,
        mut writes: Vec<Write>,
        seen: &Observed<'_>,
    ) -> Result<(), Violation> {
        require!(
            EXCHANGE_OUTCOME,
            self.skipped_periods == 0 || seen.has_failed,
            "a deferred offer is answered {} periods before its wait for other peers ends",
            self.skipped_periods
        );
        if let Input::Evict { .. } = seen.input {
            self.writes
                .retain(|write| !matches!(write, Write::Evict(address) if !seen.evicts(*address)));
        }
        if seen.has_failed {
            if seen.stream().is_none() {
                // The puts of several stopped exchanges fail independently.
                for list in [&mut writes, &mut self.writes] {
                    list.retain(|write| !matches!(write, Write::Put(..)));
                }
            }
            self.writes.truncate(writes.len());
        }
        require!(
            WRITES_IN_ORDER,
            writes == self.writes,
            "the writes are [{}], expected [{}]",
            joined(&writes, ", "),
            joined(&self.writes, ", ")
        );
        let requests = Vec::from_iter(seen.outputs.iter().filter_map(|output| match output {
            Output::Send { message, .. } if !is_reply(message) => Some(message.clone()),
            _ => None,
        }));
        require!(
            REQUESTS_MISSING_ONLY,
            requests == self.messages || seen.has_failed && requests.is_empty(),
            "the puller sends {}, expected {}",
            show_messages(&requests),
            show_messages(&self.messages)
        );
        Ok(())
    }
}

fn is_reply(message: &Message<Names>) -> bool {
    matches!(
        message,
        Message::Ack { .. }
            | Message::AckWithEpochs { .. }
            | Message::Offer { .. }
            | Message::Delivery(_)
    )
}
