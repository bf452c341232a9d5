//! Requests to and from peers, and the dispatch of incoming connections.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::sync::Mutex;

use super::Shared;
use super::link::{Hello, Link};
use super::listeners::Next;
use crate::net::sockets::Permit;
use crate::net::tls::ConnectionError;
use crate::threads::locked;

/// The first byte of a response that carries an answer.
pub(super) const FOUND: u8 = 1;
const UNKNOWN: u8 = 0;

/// The pool of idle request connections, and the peers that this node is subscribed to.
#[derive(Default)]
pub(super) struct Calls {
    idle: Mutex<BTreeMap<String, (Link, Permit)>>,
    heard: Mutex<BTreeSet<String>>,
}

impl Calls {
    pub(super) fn is_heard(&self, peer: &str) -> bool {
        locked(&self.heard).contains(peer)
    }

    /// Records that this node is subscribed to `peer`, until the returned guard is dropped.
    pub(super) fn heard<'a>(&'a self, peer: &'a str) -> impl Drop + 'a {
        struct SubscriptionGuard<'a>(&'a Calls, &'a str);
        impl Drop for SubscriptionGuard<'_> {
            fn drop(&mut self) {
                locked(&self.0.heard).remove(self.1);
            }
        }
        locked(&self.heard).insert(peer.to_owned());
        SubscriptionGuard(self, peer)
    }
}

impl Link {
    /// Writes a response frame that carries the answer to a peer's request.
    pub(crate) fn answer(&mut self, answer: &[u8]) -> Result<(), ConnectionError> {
        self.write(&[&[FOUND], answer].concat())
    }
}

impl Shared {
    /// Sends a request on a pooled connection, or on a new one if there is none or the peer has closed it.
    pub(super) fn ask(&self, peer: &str, question: &[u8]) -> Option<Vec<u8>> {
        let idle = locked(&self.calls.idle).remove(peer);
        if let Some(open) = idle
            && let Ok(answer) = self.ask_on(peer, open, question)
        {
            return answer;
        }
        if self.stop.is_set() || !self.peers.contains_key(peer) {
            return None;
        }
        let new = self.dial(peer, &Hello::Ask).ok()?;
        self.ask_on(peer, new, question).ok().flatten()
    }

    fn ask_on(
        &self,
        peer: &str,
        (mut link, permit): (Link, Permit),
        question: &[u8],
    ) -> Result<Option<Vec<u8>>, ConnectionError> {
        link.write(question)?;
        let mut answer = link.read()?.unwrap_or_default();
        let found = answer.first() == Some(&FOUND);
        locked(&self.calls.idle).insert(peer.to_owned(), (link, permit));
        Ok(found.then(|| answer.split_off(1)))
    }

    /// Serves an incoming connection until it ends.
    pub(super) fn dispatch(
        &self,
        socket: TcpStream,
        from: SocketAddr,
        permit: &Permit,
    ) -> Result<(), ConnectionError> {
        let (link, hello) = self.welcome(socket, from)?;
        permit.establish();
        match hello.split_once(' ') {
            Some(("listen", topic)) => self.speak(link, topic),
            None if hello == "ask" => self.answer(link),
            _ => Err(ConnectionError::Malformed {
                found: format!("{hello:?}"),
                expected: "`listen TOPIC` or `ask`",
            }),
        }
    }

    /// Sends all messages on `topic`, and heartbeats, to the subscriber on `link`.
    fn speak(&self, mut link: Link, topic: &str) -> Result<(), ConnectionError> {
        let listener = self.listeners.admit(topic);
        if let Some(greeting) = self.served.greeting() {
            link.write(&greeting)?;
        }
        loop {
            match listener.next(self.limits.heartbeat) {
                Next::Message(message) => link.write(&message)?,
                Next::Silence => link.write(&[])?,
                Next::End => return Ok(()),
            }
        }
    }

    /// Answers requests until the idle timeout expires.
    fn answer(&self, mut link: Link) -> Result<(), ConnectionError> {
        link.limit(self.limits.timeouts.idle)?;
        // Errors are ignored: the peer dials again for its next request.
        while let Ok(question) = link.read() {
            if let (Some(upgrade), Some(question)) = (&self.upgrade, &question)
                && upgrade.take_over(question, &mut link)
            {
                break;
            }
            let answer = question.and_then(|question| self.served.answer(&question));
            match answer {
                Some(answer) => link.answer(&answer)?,
                None => link.write(&[UNKNOWN])?,
            }
        }
        Ok(())
    }
}
