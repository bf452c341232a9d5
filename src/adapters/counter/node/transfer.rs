//! The peer connections over which nodes transfer their counter entries (spec section 12).
//!
//! A node dials each peer twice, once to receive and once to send, so one `--peer` replicates both ways. On each
//! connection the sender writes one message and waits for its reply. An empty frame is a heartbeat.

use std::convert::Infallible;
use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use concord_counter::process::Incoming;
use concord_counter::transfer::{Incarnation, Lag, Message, Origin, Reply};

use super::namesakes::Registration;
use super::wire::{self, Handshake, Piece};
use super::{Event, Recorder, Shared, pieces};
use crate::counter::failure::CallError;
use crate::counter::signals::SLICE_PAUSE;
use crate::net::tls::{ConnectionError, failed};
use crate::peers::{Attempt, Link};
use crate::threads::locked;

/// The maximum time that a shutdown waits for peers to acknowledge the last changes.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The number of heartbeats for which a link stays bypassed after it was last slow or broken. It exceeds the longest
/// silence of an open connection.
const BYPASS_HEARTBEATS: u32 = 4;

/// A reply is late if it takes this fraction of its timeout.
const LATE_REPLY_DIVISOR: u32 = 8;

/// The number of entries below which a merge is short even with its lookups.
const MIN_PREFETCHED: usize = 64;

/// A guard that registers one peer connection with the replica. The node does not count as caught up until some
/// connection with that peer has reported its progress (depth, CTR-25).
pub(super) struct Session<'a> {
    node: &'a Shared,
    peer: &'a str,
    number: u64,
}

impl<'a> Session<'a> {
    pub(super) fn open(node: &'a Shared, peer: &'a str) -> Self {
        let number = node.sessions.fetch_add(1, Relaxed);
        node.counter.locked().replica.set_depth(peer, number, None);
        node.counter.signals.changed.notify_all();
        node.end_repair();
        Self { node, peer, number }
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        let mut engine = self.node.counter.locked();
        engine.replica.stop_receiving(self.peer, self.number);
        // The peer may have restarted.
        self.node.probes.fetch_add(1, Relaxed);
        self.node.counter.signals.changed.notify_all();
    }
}

impl Shared {
    /// Dials a peer and runs one direction of the state transfer.
    pub(super) fn dial(
        &self,
        peer: &str,
        sends: bool,
        attempt: &mut Attempt<'_>,
    ) -> Result<Infallible, ConnectionError> {
        let handshake = Handshake {
            sends,
            incarnation: self.incarnation,
            name: &self.name,
        };
        let (answer, (mut link, _permit)) = attempt.connect(&handshake.encode())?;
        let incarnation = answer.try_into().map_err(|_| malformed("an incarnation"))?;
        attempt.succeeded();
        self.transfer(
            &mut link,
            peer,
            Incarnation::from_be_bytes(incarnation),
            sends,
        )
    }

    /// Sends or receives entries on a connection, as `sends` selects, until the connection ends.
    pub(super) fn transfer(
        &self,
        link: &mut Link,
        peer: &str,
        incarnation: Incarnation,
        sends: bool,
    ) -> Result<Infallible, ConnectionError> {
        let session = Session::open(self, peer);
        if !sends {
            let ended = self.receive(link, &session, incarnation);
            self.bypass(incarnation);
            return ended;
        }
        let registration = self.namesakes.connect(peer, incarnation);
        // Another process of this name is connected, so every sender must check at once whether its peer is still alive.
        if registration.has_namesake() {
            let _engine = self.counter.locked();
            self.probes.fetch_add(1, Relaxed);
            self.counter.signals.changed.notify_all();
        }
        let mut has_started = false;
        let ended = self.send(link, &registration, || has_started = true);
        if has_started {
            let timeout = self.limits.connections.timeouts.idle;
            let mut engine = self.counter.locked();
            engine.replica.suspend_sending(peer, incarnation, timeout);
        }
        ended
    }

    /// Sends messages and heartbeats. If two nodes dial each other, the second connection stands by until the first
    /// ends. Calls `on_start` once this connection is the active one.
    fn send(
        &self,
        link: &mut Link,
        registration: &Registration<'_>,
        mut on_start: impl FnMut(),
    ) -> Result<Infallible, ConnectionError> {
        let (limits, changed) = (self.limits.connections, &self.counter.signals.changed);
        link.limit(limits.timeouts.progress)?;
        let peer = registration.incarnation;
        let mut is_active = false;
        // Sending begins only once the commits from before this connection are published (CTR-25). Until then, the loop
        // publishes them in slices.
        let earlier = self.counter.staging.cache().sweep_end();
        let mut probes = self.probes.load(Relaxed);
        loop {
            let heartbeat_at = Instant::now() + limits.heartbeat;
            let mut engine = self.counter.locked();
            let mut is_kept = false;
            let message = loop {
                if !is_active && engine.start_sending(peer, earlier) {
                    is_active = true;
                    on_start();
                    if let Some(kept) = engine.replica.take_kept_message(peer) {
                        is_kept = true;
                        break Ok(Some(kept));
                    }
                }
                let publish_at = if is_active {
                    engine.publish_if_due()
                } else if engine.staging.cache().has_swept(earlier) {
                    Ok(None)
                } else {
                    engine
                        .publish_slice()
                        .map(|_| Some(Instant::now() + SLICE_PAUSE))
                        .map_err(CallError::from)
                };
                let (publish_at, message) = match publish_at {
                    Ok(at) if is_active => (at, engine.next_message(peer).map_err(CallError::from)),
                    Ok(at) => (at, Ok(None)),
                    Err(error) => (None, Err(error)),
                };
                let requested = self.probes.load(Relaxed);
                let is_suspect = std::mem::replace(&mut probes, requested) != requested;
                let timeout = heartbeat_at.saturating_duration_since(Instant::now());
                if !matches!(message, Ok(None))
                    || is_suspect
                    || timeout.is_zero()
                    || self.stop.is_set()
                {
                    break message;
                }
                let pause = publish_at.map(|end| end.saturating_duration_since(Instant::now()));
                let timeout = timeout.min(pause.unwrap_or(timeout));
                (engine, _) = changed
                    .wait_timeout(engine, timeout)
                    .unwrap_or_else(PoisonError::into_inner);
            };
            drop(engine);
            let message = message.map_err(|error| self.fail(&error))?;
            let asked_at = Instant::now();
            let Some(reply) = self.round_trip(link, registration, message.as_ref(), is_kept)?
            else {
                continue;
            };
            if registration.confirm(asked_at) {
                (self.tell)(Event::DuplicateName(registration.name));
            }
            if let Some(message) = message {
                self.traffic
                    .entries_sent
                    .fetch_add(message.entry_count() as u64, Relaxed);
                let is_late = asked_at.elapsed() > limits.timeouts.progress / LATE_REPLY_DIVISOR;
                self.handle_reply(peer, &wire::decode_reply(&reply), is_late)
                    .map_err(|error| self.fail(&error))?;
            }
        }
    }

    /// Sends a message or a heartbeat, and returns the reply. A message that was kept from a broken connection goes in
    /// pieces (CTR-45). If the peer knows none, takes that message back and returns `None`.
    fn round_trip(
        &self,
        link: &mut Link,
        registration: &Registration<'_>,
        message: Option<&Message>,
        is_kept: bool,
    ) -> Result<Option<Vec<u8>>, ConnectionError> {
        let peer = registration.incarnation;
        let frame = message.map(wire::encode).unwrap_or_default();
        let reply = if is_kept {
            pieces::send(link, &frame)
        } else {
            let read = link.write(&frame).and_then(|()| link.read());
            read.map(|reply| Some(reply.unwrap_or_default()))
        };
        match (&reply, message) {
            (Err(_), Some(lost)) => {
                let mut engine = self.counter.locked();
                engine.replica.keep_if_oversized(peer, lost, frame.len());
            }
            (Ok(None), _) => {
                let mut engine = self.counter.locked();
                engine
                    .replica
                    .suspend_sending(registration.name, peer, Duration::ZERO);
                engine.replica.start_sending_slowly(peer);
            }
            _ => {}
        }
        reply
    }

    /// Passes a reply to the replica, and prepares the next message in slices, between which the lock is free.
    fn handle_reply(
        &self,
        peer: Incarnation,
        reply: &Reply,
        is_late: bool,
    ) -> Result<(), CallError> {
        let mut guard = self.counter.locked();
        guard.replica.replied(peer, reply);
        if is_late {
            guard.replica.note_late_reply(peer);
        }
        self.counter.signals.changed.notify_all();
        // The peer takes a long silence for a dead connection.
        let deadline = Instant::now() + self.limits.connections.heartbeat / 2;
        loop {
            if !guard.prepare_message(peer)? || Instant::now() >= deadline {
                return Ok(());
            }
            drop(guard);
            self.counter.signals.yield_to_waiters();
            guard = self.counter.locked();
        }
    }

    fn receive(
        &self,
        link: &mut Link,
        session: &Session<'_>,
        peer: Incarnation,
    ) -> Result<Infallible, ConnectionError> {
        let heartbeat = self.limits.connections.heartbeat;
        link.limit(3 * heartbeat)?;
        let mut lag = Lag::new(heartbeat);
        loop {
            let mut frame = Vec::new();
            let mut waiting_since = Instant::now();
            let read = link.read_into(&mut frame, &mut || {
                lag.note_wait(waiting_since.elapsed());
                if lag.is_excessive() {
                    self.bypass(peer);
                }
                waiting_since = Instant::now();
            });
            if read.is_ok() && frame == wire::OFFER_PIECES {
                link.write(&[wire::ACCEPT_PIECES])?;
                continue;
            }
            let mut reply = Vec::new();
            // The start of a truncated piece is a valid piece too.
            if let Some(piece) = Piece::decode(&frame) {
                let complete = self.reassembly.add(session.peer, &piece, &mut reply)?;
                frame = complete.unwrap_or_default();
            }
            // An older node repeats a message that is too large for its link, less the entries that have arrived.
            let message = if read.is_err() || frame.is_empty() {
                wire::decode_truncated(&frame)
            } else {
                Some(wire::decode(&frame).ok_or_else(|| malformed("digests or entries"))?)
            };
            lag.note_message(message.as_ref());
            if let Some(message) = message {
                let differs = self
                    .merge(session, peer, message)
                    .map_err(|error| self.fail(&error))?;
                reply.append(&mut wire::encode_reply(&differs));
                lag.note_work(waiting_since.elapsed());
            }
            read?;
            link.write(&reply)?;
        }
    }

    /// Looks up the stored versions that the cache lacks in slices, between which the lock is free.
    fn prefetch(&self, session: &Session<'_>, incoming: &mut Incoming) -> Result<(), CallError> {
        while self.counter.locked().prefetch(session.number, incoming)? {
            self.counter.signals.yield_to_waiters();
        }
        Ok(())
    }

    /// Makes the other peers relay the entries of a peer whose link is weak (CTR-44).
    fn bypass(&self, peer: Incarnation) {
        let period = BYPASS_HEARTBEATS * self.limits.connections.heartbeat;
        self.counter.locked().replica.bypass(peer, period);
        self.counter.signals.changed.notify_all();
    }

    /// Handles one message, and records it in the statistics.
    pub(super) fn merge(
        &self,
        session: &Session<'_>,
        peer: Incarnation,
        message: Message,
    ) -> Result<Reply, CallError> {
        let traffic = &self.traffic;
        let entries = message.entry_count() as u64;
        let range_lens = match &message {
            Message::Compare(ranges) => ranges.iter().map(|range| range.len).collect(),
            Message::Merge { .. } => Vec::new(),
        };
        traffic.entries_received.fetch_add(entries, Relaxed);
        // A root digest is a range without entries.
        if entries > 0 || range_lens.iter().any(|len| *len > 0) {
            traffic.heard.fetch_add(1, Relaxed);
        }
        let origin = Origin {
            node: session.peer,
            connection: session.number,
            incarnation: peer,
        };
        let mut incoming = Incoming::new(message.into_slices());
        while let Some(len) = incoming.next_slice().map(Message::entry_count) {
            self.counter.signals.yield_to_waiters();
            if len >= MIN_PREFETCHED {
                self.prefetch(session, &mut incoming)?;
            }
            if len > 0 {
                self.prepare_merge(&mut incoming)?;
            }
            let receive = || {
                let changed = self.counter.locked().receive(origin, &mut incoming)?;
                // A replay expects every recorded merge to survive a crash.
                if self.trace.is_some() && !changed.is_empty() {
                    self.counter.sync_log()?;
                }
                Ok::<_, CallError>(changed)
            };
            let _between_transactions = self.counter.signals.exclude_transactions();
            Recorder::merge(self.trace.as_deref(), receive)?;
        }
        if incoming.needs_sync {
            self.counter.sync_log()?;
        }
        self.end_repair();
        let differing = range_lens
            .iter()
            .zip(&incoming.reply)
            .filter(|(_, differs)| **differs);
        let lag = differing.fold(0_u64, |sum, (len, _)| sum.saturating_add(*len));
        locked(&traffic.behind).insert(session.peer.to_owned(), lag);
        traffic.merged.fetch_add(incoming.merged, Relaxed);
        Ok(incoming.reply)
    }

    /// Waits for room in the memtable, and publishes the counts that a message brings back (CTR-38). The merge itself
    /// would do both without releasing the lock.
    fn prepare_merge(&self, incoming: &mut Incoming) -> Result<(), CallError> {
        let end = self.counter.staging.cache().sweep_end();
        while !self.counter.locked().prepare_merge(incoming, end)? {
            thread::sleep(SLICE_PAUSE);
        }
        Ok(())
    }

    /// Waits briefly until all connected peers have acknowledged all entries.
    pub(super) fn drain(&self) {
        let changed = &self.counter.signals.changed;
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        let mut engine = self.counter.locked();
        while let Some(timeout) = deadline.checked_duration_since(Instant::now()) {
            let has_unpublished = engine.staging.cache().unpublished_bytes() > 0;
            if has_unpublished && !engine.replica.is_congested() {
                // A failure stops the counter, and the next start recovers the counts from the log.
                let _ = engine.publish_slice().and_then(|_| engine.throttle());
            } else if has_unpublished || !engine.replica.is_drained() {
                (engine, _) = changed
                    .wait_timeout(engine, timeout)
                    .unwrap_or_else(PoisonError::into_inner);
            } else {
                break;
            }
            if engine.ensure_running().is_err() {
                break;
            }
        }
    }

    /// Reports a failure of the store, unless it follows from an earlier one, and returns an error for the connection.
    pub(super) fn fail(&self, error: &CallError) -> ConnectionError {
        if !matches!(error, CallError::Stopped) {
            self.report(error);
        }
        failed("using the store")(io::Error::other(error.to_string()))
    }

    /// Makes the first failed background commit an event at once.
    pub(super) fn report_background_failure(&self) {
        let Some(timer) = &self.counter.timer else {
            return;
        };
        let tell = Arc::clone(&self.tell);
        let is_reported = Arc::clone(&self.has_reported_failure);
        timer.on_failure.get_or_init(|| {
            Box::new(move |error| {
                if !is_reported.swap(true, Relaxed) {
                    tell(Event::Failed(error));
                }
            })
        });
    }

    pub(super) fn report(&self, error: &CallError) {
        self.has_reported_failure.store(true, Relaxed);
        (self.tell)(Event::Failed(error));
    }
}

pub(super) fn malformed(expected: &'static str) -> ConnectionError {
    ConnectionError::Malformed {
        found: "a frame that cannot be decoded".to_owned(),
        expected,
    }
}
