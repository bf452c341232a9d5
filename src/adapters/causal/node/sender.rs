//! The sender thread, which dials one peer and exchanges updates with it.

use std::mem;
use std::sync::Arc;
use std::time::Instant;

use concord_systems::causal::incarnation::Greeting;
use concord_systems::causal::replica::transfer::{self, MIN_WINDOW, Packet};
use concord_systems::causal::replica::{Bridge, LegacyRequest, UpdateError};
use concord_systems::causal::shell::Unanswered;
use concord_systems::causal::{Name, Node as Member, Settings};
use thiserror::Error;

use super::super::tls::{ConnectionError, Outgoing, bound, malformed};
use super::owner::Contact;
use super::{Event, Limits, Shared};
use crate::net::sockets::Permit;
use crate::{ClusterError, ClusterName};

/// Why a connection ended early.
#[derive(Debug, Error)]
pub(super) enum LinkError {
    /// The node is stopping.
    #[error(transparent)]
    Ended(#[from] Unanswered),
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

/// The furthest that an attempt to catch up with a peer got.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Progress {
    #[default]
    None,
    /// The peer has answered.
    Answer,
    /// A piece of a transfer has arrived.
    Piece,
    /// One side has rejected an update, so the pieces were of no use.
    Rejection,
}

/// Sends a request and returns the reply, or `None` if the peer has storage format 1 or 2.
pub(super) fn round_trip(
    settings: &Settings,
    limits: &Limits,
    outgoing: &mut Outgoing,
    state: &mut transfer::Connection,
    request: &Packet,
    progress: &mut Progress,
) -> Result<Option<Packet>, ConnectionError> {
    // An earlier release would answer each fragment.
    let max_bytes = if state.has_answered() {
        limits.bulk
    } else {
        usize::MAX
    };
    let start = Instant::now();
    let reply = outgoing.exchange(request, max_bytes);
    if matches!(reply, Err(ConnectionError::Refused(_))) {
        *progress = Progress::Rejection;
    }
    let Some(reply) = reply? else {
        return Ok(None);
    };
    if reply.update().peer(settings) != Ok(state.peer()) || reply.update().is_request() {
        return Err(malformed(&UpdateError::Inconsistent("sender")));
    }
    // The peer is silent while a piece drains from the buffers on its way, so a piece must take far less than the timeout.
    let is_slow = start.elapsed() > limits.timeouts.progress / 8;
    let has_piece = state.record(request, &reply, is_slow);
    *progress = if has_piece {
        Progress::Piece
    } else {
        Progress::Answer.max(*progress)
    };
    Ok(Some(reply))
}

/// Runs an exchange with `peer` after each wake-up, until the node stops.
pub(super) fn send(shared: &Arc<Shared>, number: usize, peer: Member) {
    let name = shared.settings.group.name(peer);
    let mut link = Link {
        shared,
        name,
        peer,
        open: None,
        progress: Progress::None,
    };
    let limits = &shared.limits;
    while shared.shell.sender(number).wait() {
        let mut pause = limits.pause;
        let mut is_lost = false;
        loop {
            match link.catch_up() {
                Ok(()) => break,
                Err(LinkError::Ended(_)) => return,
                Err(error) => {
                    // If the node is stopping, the next attempt or pause ends this thread.
                    let _ = shared.shell.post(Box::new(move |owned, _| {
                        owned.durable.transfers().disconnected(peer);
                        Ok(())
                    }));
                    let progress = mem::take(&mut link.progress);
                    if matches!(progress, Progress::Answer | Progress::Piece) {
                        pause = limits.pause;
                    }
                    match &error {
                        LinkError::Cluster(error) => shared.report_refusal(name, error),
                        LinkError::Connection(error) if !is_lost && !shared.stop.is_set() => {
                            (shared.tell)(Event::Lost { peer: name, error });
                        }
                        _ => {}
                    }
                    is_lost = true;
                    // A pause after every few kilobytes would leave a weak link idle most of the time.
                    if progress == Progress::Piece && !shared.stop.is_set() {
                        continue;
                    }
                    if !shared.stop.pause(pause) {
                        return;
                    }
                    pause = (2 * pause).min(limits.longest_pause);
                }
            }
        }
        if is_lost {
            (shared.tell)(Event::Reached { peer: name });
        }
    }
}

/// The sender's state for one peer.
struct Link<'a> {
    shared: &'a Shared,
    name: &'a Name,
    peer: Member,
    /// The most recently used connection.
    open: Option<Connection>,
    /// The progress since the last connection error, which determines the retry delay.
    progress: Progress,
}

struct Connection {
    outgoing: Outgoing,
    used: Instant,
    state: transfer::Connection,
    /// The state of the legacy protocol, if the peer runs an earlier release.
    bridge: Option<Bridge>,
    /// The socket's registration for shutdown. Declared last, so that it is released after the connection is dropped.
    _permit: Permit,
}

impl Link<'_> {
    fn catch_up(&mut self) -> Result<(), LinkError> {
        let mut connection = self.connection()?;
        if connection.bridge.is_none() {
            self.exchange(&mut connection)?;
        }
        if let Some(bridge) = &mut connection.bridge {
            self.serve_legacy(&mut connection.outgoing, bridge)?;
        }
        connection.used = Instant::now();
        self.open = Some(connection);
        Ok(())
    }

    /// Exchanges updates until neither side lacks a message that the other reported.
    fn exchange(&mut self, connection: &mut Connection) -> Result<(), LinkError> {
        let shared = self.shared;
        let peer = self.peer;
        let state = connection.state;
        let mut next = Some(shared.ask(move |owned, _| Ok(owned.durable.request(&state)))?);
        while let Some(request) = next {
            let reply = round_trip(
                &shared.settings,
                &shared.limits,
                &mut connection.outgoing,
                &mut connection.state,
                &request,
                &mut self.progress,
            )?;
            let Some(reply) = reply else {
                connection.bridge = Some(Bridge::new(peer));
                return Ok(());
            };
            let window = connection.state.window();
            let received =
                shared.ask(move |owned, shared| owned.receive(shared, peer, reply, window))?;
            if received.is_err() {
                self.progress = Progress::Rejection;
            }
            next = received.map_err(|error| malformed(&error))?;
        }
        Ok(())
    }

    /// Sends this node's messages to a peer of an earlier release.
    fn serve_legacy(
        &mut self,
        outgoing: &mut Outgoing,
        bridge: &mut Bridge,
    ) -> Result<(), LinkError> {
        let (peer, mut is_idle) = (self.peer, true);
        loop {
            let copy = bridge.clone();
            let (request, greeting) = self.shared.ask(move |owned, shared| {
                let request = copy.next(owned.replica(), shared.limits.bulk);
                let contact = &mut owned.contacts[peer.index()];
                match &request {
                    Err(reason) if *contact != Contact::Incompatible => {
                        *contact = Contact::Incompatible;
                        let peer = shared.settings.group.name(peer);
                        (shared.tell)(Event::Incompatible { peer, reason });
                    }
                    Ok(None) => *contact = Contact::Heard(Instant::now()),
                    _ => {}
                }
                Ok((request.ok().flatten(), copy.greeting(owned.replica())))
            })?;
            match request {
                Some(LegacyRequest::Greeting(greeting)) => {
                    if !self.greet(outgoing, bridge, greeting)? {
                        return Ok(());
                    }
                }
                Some(LegacyRequest::Bulk { frames, last }) => {
                    outgoing.transfer(&frames)?;
                    let copy = bridge.clone();
                    let confirmed = self.shared.ask(move |owned, _| {
                        owned.durable.step(|it| Ok((copy.confirmed(it, last)?, ())))
                    })?;
                    confirmed.map_err(|error: UpdateError| malformed(&error))?;
                    self.progress = Progress::Answer;
                }
                _ if is_idle => return self.greet(outgoing, bridge, greeting).map(drop),
                _ => return Ok(()),
            }
            is_idle = false;
        }
    }

    /// Performs the handshake with a peer of an earlier release. Returns whether the exchange can continue before the
    /// next heartbeat.
    fn greet(
        &self,
        outgoing: &mut Outgoing,
        bridge: &mut Bridge,
        greeting: Greeting,
    ) -> Result<bool, LinkError> {
        let welcome = outgoing.greet(&greeting)?;
        let is_stalled =
            (welcome.as_ref()).is_some_and(|it| it.empty_handed || (it.behind && !greeting.asks));
        let mut copy = bridge.clone();
        let welcomed = self.shared.ask(move |owned, shared| {
            owned.merge(shared, |it| {
                Ok((copy.welcomed(it, &greeting, welcome.as_ref())?, copy))
            })
        })?;
        *bridge = welcomed.map_err(|error: UpdateError| malformed(&error))?;
        Ok(!is_stalled)
    }

    /// Returns the open connection, or dials a new one if it is missing or close to the peer's idle timeout.
    fn connection(&mut self) -> Result<Connection, LinkError> {
        let timeouts = self.shared.limits.timeouts;
        match self.open.take() {
            Some(open) if open.used.elapsed() < timeouts.idle / 2 => return Ok(open),
            Some(old) => old.outgoing.close(),
            None => {}
        }
        let peer = &self.shared.peers[self.name];
        let admit = |socket: &_| self.shared.outgoing.admit(socket);
        let (mut outgoing, permit) =
            self.shared
                .identity
                .dial(&peer.address, &peer.server_name, timeouts, admit)?;
        // Several members may share a host name.
        let bound = bound(&outgoing.names(), &self.shared.settings.group, self.name);
        bound.map_err(ConnectionError::from)?;
        let cluster = self.shared.cluster.as_ref();
        ClusterName::admit(cluster, &outgoing.introduce(cluster)?)?;
        Ok(Connection {
            outgoing,
            used: Instant::now(),
            state: transfer::Connection::new(self.peer, MIN_WINDOW),
            bridge: None,
            _permit: permit,
        })
    }
}
