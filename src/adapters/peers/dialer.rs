//! Outgoing connections that are dialed again whenever they end.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use super::link::{FOUND, Link};
use super::{Event, Peers, Shared};
use crate::net::sockets::Permit;
use crate::net::tls::ConnectionError;
use crate::threads::{locked, spawn};

/// One attempt to reach a peer.
pub(crate) struct Attempt<'a> {
    shared: &'a Shared,
    peer: &'a str,
    is_reported: bool,
    has_succeeded: bool,
}

/// A connection, and the permit that counts it among the open sockets.
pub(crate) type Connection = (Link, Permit);

impl Attempt<'_> {
    /// Connects and sends the request that begins a protocol. Returns the answer and the connection.
    pub(crate) fn connect(
        &self,
        question: &[u8],
    ) -> Result<(Vec<u8>, Connection), ConnectionError> {
        let (mut link, permit) = self.shared.dial(self.peer)?;
        link.limit(3 * self.shared.limits.heartbeat)?;
        link.write(question)?;
        let response = link.read()?.unwrap_or_default();
        let Some(answer) = response.strip_prefix(&[FOUND]) else {
            self.shared.refuse_outdated(self.peer);
            return Err(ConnectionError::Malformed {
                found: "the response of storage format 2".to_owned(),
                expected: "that of a release with state transfer",
            });
        };
        Ok((answer.to_vec(), (link, permit)))
    }

    /// Marks the attempt as successful, and emits `Event::Reached` if the attempt emits events.
    pub(crate) fn succeeded(&mut self) {
        self.has_succeeded = true;
        if self.is_reported {
            (self.shared.tell)(Event::Reached { peer: self.peer });
        }
    }
}

impl Peers {
    /// Runs `session` on a thread of its own, and again after each failure, until the node stops. If `is_reported`, its
    /// successes and failures become events.
    pub(crate) fn keep_dialing(
        &self,
        peer: &str,
        is_reported: bool,
        session: impl Fn(&mut Attempt<'_>) -> Result<Infallible, ConnectionError> + Send + 'static,
    ) -> io::Result<()> {
        let (shared, peer) = (Arc::clone(&self.shared), peer.to_owned());
        let thread = spawn("dialer", move || {
            shared.dial_repeatedly(&peer, is_reported, &session)
        })?;
        locked(&self.threads).push(thread);
        Ok(())
    }
}

impl Shared {
    fn dial_repeatedly(
        &self,
        peer: &str,
        is_reported: bool,
        session: &dyn Fn(&mut Attempt<'_>) -> Result<Infallible, ConnectionError>,
    ) {
        let mut pause = self.limits.pause;
        let mut is_lost = false;
        while !self.stop.is_set() {
            let mut attempt = Attempt {
                shared: self,
                peer,
                is_reported,
                has_succeeded: false,
            };
            let Err(error) = session(&mut attempt);
            if attempt.has_succeeded {
                (pause, is_lost) = (self.limits.pause, false);
            }
            if is_reported && !is_lost && !self.stop.is_set() {
                is_lost = true;
                (self.tell)(Event::Lost {
                    peer,
                    error: &error,
                });
            }
            if !self.stop.pause(pause) {
                return;
            }
            pause = (2 * pause).min(self.limits.longest_pause);
        }
    }
}
