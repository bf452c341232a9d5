//! Connections that come in.

use std::io;
use std::net::{SocketAddr, TcpStream};

use concord_systems::causal::{Name, Output, framed};

use super::super::tls::{ConnectionError, Said, bound};
use super::{Ask, Event, Shared};
use crate::net::listener::Service;
use crate::threads::Stop;

/// Status of a transfer that is stored durably.
const STORED: u32 = 0;

/// Status of a transfer that was refused; nothing of it is stored.
const REFUSED: u32 = 1;

impl Service for Shared {
    fn stop(&self) -> &Stop {
        &self.stop
    }

    fn serve(&self, socket: TcpStream, from: SocketAddr) {
        if let (Err(error), false) = (&receive(self, socket, from), self.stop.is_set()) {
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

/// Stores one bulk after the other and confirms each once it is durable (6.3).
fn receive(shared: &Shared, socket: TcpStream, from: SocketAddr) -> Result<(), ConnectionError> {
    let timeouts = shared.limits.timeouts;
    let mut incoming = shared.identity.welcome(socket, timeouts)?;
    let names = incoming.names();
    let group = &shared.settings.group;
    let mut speaker = None;
    while let Some(said) = incoming.hear()? {
        let wire = match said {
            Said::Bulk(wire) => {
                let senders = framed::senders(&wire);
                let mut senders = senders.iter().map(|sender| bound(&names, group, sender));
                if let Some(other) = senders.find_map(Result::err) {
                    let error = &ConnectionError::from(other);
                    (shared.tell)(Event::Incoming { from, error });
                    incoming.confirm(REFUSED)?;
                    continue;
                }
                wire
            }
            Said::Greeting(greeting) => {
                let name = Name::new(&greeting.node);
                bound(&names, group, &name)?;
                let present = greeting.incarnations.last().copied().unwrap_or_default();
                let welcome = shared.shell.ask(|answer| Ask::Greeted(greeting, answer));
                // Without an answer the node ends.
                let Ok(welcome) = welcome else { break };
                speaker = Some((name, present));
                incoming.welcome(&welcome)?;
                continue;
            }
        };
        let speaker = speaker.clone();
        let stored = shared.shell.ask(|answer| Ask::Receive {
            wire,
            speaker,
            answer,
        });
        let status = match stored {
            Ok(Some(Output::Received(Ok(_)))) => STORED,
            Ok(Some(Output::Received(Err(error)))) => {
                let error = &error;
                (shared.tell)(Event::Incoming { from, error });
                REFUSED
            }
            Ok(Some(other)) => unreachable!("{other:?} answers no transfer"),
            // A later life of the peer speaks, or the node ends.
            Ok(None) | Err(_) => break,
        };
        incoming.confirm(status)?;
    }
    incoming.close();
    Ok(())
}
