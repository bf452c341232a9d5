//! The sender thread, which dials one peer and exchanges updates with it.

use std::mem;
use std::sync::Arc;
use std::time::Instant;

use concord_causal::replica::UpdateError;
use concord_causal::replica::transfer::{self, MIN_WINDOW, Pace, Packet};
use concord_causal::shell::Unanswered;
use concord_causal::{Name, Node as Member, Settings};
use thiserror::Error;

use super::super::tls::{Outgoing, bound, malformed};
use super::owner::Contact;
use super::{ConnectionError, Event, Limits, Shared};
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
    #[error("the peer runs an earlier release, so upgrade it")]
    Incompatible,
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

/// Checks that a new connection leads to the member `name` of this node's cluster.
pub(super) fn introduce(
    outgoing: &mut Outgoing,
    settings: &Settings,
    name: &Name,
    cluster: Option<&ClusterName>,
) -> Result<(), LinkError> {
    // Several members may share a host name.
    bound(&outgoing.names(), &settings.group, name).map_err(ConnectionError::from)?;
    let theirs = outgoing
        .introduce(cluster)?
        .ok_or(LinkError::Incompatible)?;
    Ok(ClusterName::admit(cluster, &theirs)?)
}

/// Sends a request and returns the reply.
pub(super) fn round_trip(
    settings: &Settings,
    limits: &Limits,
    outgoing: &mut Outgoing,
    state: &mut transfer::Connection,
    request: &Packet,
    progress: &mut Progress,
) -> Result<Packet, LinkError> {
    let start = Instant::now();
    let reply = outgoing.exchange(request, limits.bulk);
    if matches!(reply, Err(ConnectionError::Refused(_))) {
        *progress = Progress::Rejection;
    }
    let reply = reply?.ok_or(LinkError::Incompatible)?;
    if reply.update().peer(settings) != Ok(state.peer()) || reply.update().is_request() {
        return Err(malformed(&UpdateError::Inconsistent("sender")).into());
    }
    // The peer is silent while a piece drains from the buffers on its way, so a piece must take far less than the timeout.
    let is_slow = start.elapsed() > limits.timeouts.progress / 8;
    let pace = if is_slow { Pace::Slow } else { Pace::Fast };
    let has_piece = state.record(request, &reply, pace);
    *progress = if has_piece {
        Progress::Piece
    } else {
        Progress::Answer.max(*progress)
    };
    Ok(reply)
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
                    let is_incompatible = matches!(error, LinkError::Incompatible);
                    // If the node is stopping, the next attempt or pause ends this thread.
                    let _ = shared.shell.post(Box::new(move |owned, _| {
                        owned.durable.transfers().disconnected(peer);
                        if is_incompatible {
                            owned.contacts[peer.index()] = Contact::Incompatible;
                        }
                        Ok(())
                    }));
                    let progress = mem::take(&mut link.progress);
                    if matches!(progress, Progress::Answer | Progress::Piece) {
                        pause = limits.pause;
                    }
                    match &error {
                        LinkError::Cluster(error) => shared.report_refusal(name, error),
                        LinkError::Incompatible => shared.report_incompatible(name),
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
    /// The socket's registration for shutdown. Declared last, so that it is released after the connection is dropped.
    _permit: Permit,
}

impl Link<'_> {
    fn catch_up(&mut self) -> Result<(), LinkError> {
        let mut connection = self.connection()?;
        self.exchange(&mut connection)?;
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

    /// Returns the open connection, or dials a new one if it is missing or close to the peer's idle timeout.
    fn connection(&mut self) -> Result<Connection, LinkError> {
        let timeouts = self.shared.limits.timeouts;
        match self.open.take() {
            Some(open) if open.used.elapsed() < timeouts.idle / 2 => return Ok(open),
            Some(old) => old.outgoing.close(),
            None => {}
        }
        let Shared {
            identity,
            settings,
            peers,
            cluster,
            ..
        } = self.shared;
        let admit = |socket: &_| self.shared.outgoing.admit(socket);
        let (mut outgoing, permit) = Outgoing::dial(identity, &peers[self.name], timeouts, admit)?;
        introduce(&mut outgoing, settings, self.name, cluster.as_ref())?;
        Ok(Connection {
            outgoing,
            used: Instant::now(),
            state: transfer::Connection::new(self.peer, MIN_WINDOW),
            _permit: permit,
        })
    }
}
