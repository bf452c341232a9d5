//! Serves incoming connections.

use std::io;
use std::net::{SocketAddr, TcpStream};

use bytes::Bytes;
use concord_systems::causal::framed;
use concord_systems::causal::incarnation::Greeting;
use concord_systems::causal::replica::UpdateError;
use concord_systems::causal::replica::transfer::{MAX_WINDOW, Packet};
use concord_systems::causal::shell::Unanswered;

use super::super::tls::{ConnectionError, Incoming, PeerRequest, bound};
use super::sender::LinkError;
use super::{Event, Shared};
use crate::ClusterName;
use crate::net::listener::Service;
use crate::net::sockets::Permit;
use crate::threads::Stop;

/// The reply status for a transfer that is stored durably.
const STORED: u32 = 0;

/// The reply status for a refused transfer, none of whose messages are stored.
const REFUSED: u32 = 1;

impl Service for Shared {
    fn stop(&self) -> &Stop {
        &self.stop
    }

    fn serve(&self, socket: TcpStream, from: SocketAddr, permit: &Permit) {
        if let (Err(LinkError::Connection(error)), false) =
            (&receive(self, socket, from, permit), self.stop.is_set())
        {
            (self.tell)(Event::Incoming { from, error });
        }
    }

    fn rejected(&self, from: SocketAddr, error: io::Error) {
        let error = &error;
        (self.tell)(Event::Incoming { from, error });
    }

    fn accept_failed(&self, error: &io::Error) {
        (self.tell)(Event::Accept(error));
        self.stop.pause(self.limits.pause);
    }
}

/// Serves one incoming connection: answers its requests in order, each once its effect is durable.
fn receive(
    shared: &Shared,
    socket: TcpStream,
    from: SocketAddr,
    permit: &Permit,
) -> Result<(), LinkError> {
    let incoming = shared.identity.welcome(socket, shared.limits.timeouts)?;
    let mut session = Session {
        shared,
        from,
        names: incoming.names(),
        incoming,
        greeting: None,
    };
    let cluster = shared.cluster.as_ref();
    // A peer of an earlier release sends no cluster name.
    let mut theirs = Bytes::new();
    while let Some(said) = session.incoming.hear()? {
        permit.establish();
        if let PeerRequest::Cluster(name) = &said {
            theirs.clone_from(name);
            session.incoming.introduce(cluster)?;
        }
        if let Err(error) = ClusterName::admit(cluster, &theirs) {
            shared.report_refusal(&session.peer_name(), &error);
            if !matches!(said, PeerRequest::Cluster(_)) {
                session.incoming.confirm(REFUSED)?;
            }
            break;
        }
        match said {
            PeerRequest::Cluster(_) => {}
            PeerRequest::Update(update) => session.update(update)?,
            PeerRequest::Greeting(greeting) => session.greeting(greeting)?,
            PeerRequest::Bulk(frames) => session.bulk(frames)?,
        }
    }
    session.incoming.close();
    Ok(())
}

struct Session<'a> {
    shared: &'a Shared,
    from: SocketAddr,
    incoming: Incoming,
    /// The names in the peer's certificate.
    names: Vec<String>,
    /// The latest handshake request from a peer of an earlier release, without the state snapshot in it.
    greeting: Option<Greeting>,
}

impl Session<'_> {
    fn update(&mut self, packet: Packet) -> Result<(), LinkError> {
        let update = packet.update();
        let settings = &self.shared.settings;
        let peer = match update.peer(settings) {
            Ok(peer) if update.is_request() => peer,
            Ok(_) => return self.refuse(&UpdateError::Inconsistent("kind of update")),
            Err(error) => return self.refuse(&error),
        };
        self.authorize(settings.group.name(peer))?;
        match (self.shared)
            .ask(move |owned, shared| owned.receive(shared, peer, packet, MAX_WINDOW))?
        {
            Ok(Some(reply)) => Ok(self.incoming.reply(&reply, self.shared.limits.bulk)?),
            Ok(None) => Ok(self.incoming.confirm(STORED)?),
            Err(error) => self.refuse(&error),
        }
    }

    fn greeting(&mut self, greeting: Greeting) -> Result<(), LinkError> {
        self.authorize(&greeting.node)?;
        self.greeting = Some(Greeting {
            node: greeting.node.clone(),
            incarnations: greeting.incarnations.clone(),
            ..Greeting::default()
        });
        match (self.shared)
            .ask(move |owned, shared| owned.merge(shared, |it| it.greeted(&greeting)))?
        {
            Ok(welcome) => Ok(self.incoming.welcome(&welcome)?),
            Err(error) => self.refuse(&error),
        }
    }

    fn bulk(&mut self, frames: Bytes) -> Result<(), LinkError> {
        let senders = framed::senders(&frames);
        if let Err(error) = senders.iter().try_for_each(|it| self.authorize(it)) {
            return self.refuse(&error);
        }
        let greeting = self.greeting.clone();
        let stored = self.shared.ask(move |owned, _| {
            let is_accepted = greeting.is_none_or(|it| owned.replica().accepts_bulks(&it));
            let store = || owned.durable.step(|it| Ok((it.receive_bulk(&frames)?, ())));
            is_accepted.then(store).transpose()
        })?;
        match stored {
            Some(Ok(())) => Ok(self.incoming.confirm(STORED)?),
            Some(Err::<_, UpdateError>(error)) => self.refuse(&error),
            // Another incarnation has greeted since. Closing the connection makes this one greet again.
            None => Err(Unanswered::Refused.into()),
        }
    }

    /// Returns the member that the peer's certificate names, or else the peer's host.
    fn peer_name(&self) -> String {
        let group = &self.shared.settings.group;
        let member = self.names.iter().find(|name| group.node(name).is_some());
        member
            .cloned()
            .unwrap_or_else(|| self.from.ip().to_string())
    }

    fn authorize(&self, member: &str) -> Result<(), ConnectionError> {
        bound(&self.names, &self.shared.settings.group, member)?;
        Ok(())
    }

    fn refuse(&mut self, error: &dyn std::error::Error) -> Result<(), LinkError> {
        let from = self.from;
        (self.shared.tell)(Event::Incoming { from, error });
        Ok(self.incoming.confirm(REFUSED)?)
    }
}
