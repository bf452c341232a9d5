//! The sender thread, which dials one peer and exchanges updates with it.

use std::sync::Arc;
use std::time::Instant;

use concord_systems::causal::incarnation::Greeting;
use concord_systems::causal::replica::{Bridge, LegacyRequest, Update, UpdateError};
use concord_systems::causal::shell::Unanswered;
use concord_systems::causal::{Name, Node as Member, Settings};
use thiserror::Error;

use super::super::tls::{ConnectionError, Outgoing, bound, malformed};
use super::owner::Contact;
use super::{Event, Shared};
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

/// Checks that an update is a reply from `peer`.
pub(super) fn check_reply(
    settings: &Settings,
    peer: Member,
    reply: &Update,
) -> Result<(), ConnectionError> {
    if reply.peer(settings) != Ok(peer) || reply.is_request() {
        return Err(malformed(&UpdateError::Inconsistent("sender")));
    }
    Ok(())
}

/// Runs an exchange with `peer` after each wake-up, until the node stops.
pub(super) fn send(shared: &Arc<Shared>, number: usize, peer: Member) {
    let name = shared.settings.group.name(peer);
    let mut link = Link {
        shared,
        name,
        peer,
        open: None,
        progressed: false,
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
                    if std::mem::take(&mut link.progressed) {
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
    /// Whether the peer has confirmed a transfer since the last connection error. If so, the retry delay is reset.
    progressed: bool,
}

struct Connection {
    outgoing: Outgoing,
    used: Instant,
    /// Whether the peer has answered on this connection, so that its release is known.
    has_answered: bool,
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
        let (peer, has_answered) = (self.peer, connection.has_answered);
        let mut next = Some(self.shared.ask(move |owned, _| {
            Ok(match has_answered {
                true => owned.replica().offer(peer),
                false => owned.replica().probe(peer),
            })
        })?);
        while let Some(request) = next {
            // An earlier release would answer each fragment.
            let max_bytes = match connection.has_answered {
                true => self.shared.limits.bulk,
                false => usize::MAX,
            };
            let Some(reply) = connection.outgoing.exchange(&request, max_bytes)? else {
                connection.bridge = Some(Bridge::new(peer));
                return Ok(());
            };
            connection.has_answered = true;
            check_reply(&self.shared.settings, peer, &reply)?;
            let received =
                (self.shared).ask(move |owned, shared| owned.receive(shared, peer, reply))?;
            next = received.map_err(|error| malformed(&error))?;
            self.progressed = true;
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
                    self.progressed = true;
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
            owned.merge(shared, false, |it| {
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
            has_answered: false,
            bridge: None,
            _permit: permit,
        })
    }
}
