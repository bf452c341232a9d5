//! Serves incoming connections.

use std::io;
use std::net::{SocketAddr, TcpStream};

use bytes::Bytes;
use concord_causal::replica::UpdateError;
use concord_causal::replica::transfer::{MAX_WINDOW, Packet};

use super::super::tls::{Incoming, PeerRequest, bound};
use super::sender::LinkError;
use super::{ConnectionError, Event, Shared};
use crate::ClusterName;
use crate::net::listener::Service;
use crate::net::sockets::Permit;
use crate::threads::Stop;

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
    let incoming = Incoming::accept(&shared.identity, socket, shared.limits.timeouts)?;
    let mut session = Session {
        shared,
        from,
        names: incoming.names(),
        incoming,
    };
    let cluster = shared.cluster.as_ref();
    let mut theirs = Bytes::new();
    while let Some(request) = session.incoming.hear()? {
        permit.establish();
        let packet = match request {
            PeerRequest::Outdated => {
                // The refusal makes the peer keep its messages, which arrive after its upgrade.
                shared.report_incompatible(&session.peer_name());
                session.incoming.refuse()?;
                break;
            }
            PeerRequest::Cluster(name) => {
                theirs = name;
                session.incoming.introduce(cluster)?;
                None
            }
            PeerRequest::Update(packet) => Some(*packet),
        };
        if let Err(error) = ClusterName::admit(cluster, &theirs) {
            shared.report_refusal(&session.peer_name(), &error);
            if packet.is_some() {
                session.incoming.refuse()?;
            }
            break;
        }
        if let Some(packet) = packet {
            session.update(packet)?;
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
        bound(&self.names, &settings.group, settings.group.name(peer))
            .map_err(ConnectionError::from)?;
        match (self.shared)
            .ask(move |owned, shared| owned.receive(shared, peer, packet, MAX_WINDOW))?
        {
            Ok(Some(reply)) => Ok(self.incoming.reply(&reply, self.shared.limits.bulk)?),
            Ok(None) => unreachable!("every request gets a reply"),
            Err(error) => self.refuse(&error),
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

    fn refuse(&mut self, error: &dyn std::error::Error) -> Result<(), LinkError> {
        let from = self.from;
        (self.shared.tell)(Event::Incoming { from, error });
        Ok(self.incoming.refuse()?)
    }
}
