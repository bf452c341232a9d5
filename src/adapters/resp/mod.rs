//! A server for the Redis protocol (RESP) that serves all its clients on one thread.
//!
//! It works in rounds, so that many requests share a commit: the caller [waits](Server::wait),
//! [performs](Server::perform) the requests that have arrived, makes them durable, and only then [sends](Server::send)
//! the replies. The server never blocks on a client, and its buffers are bounded.

mod connection;
mod reply;
mod request;

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::{self, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::net::TcpListener;
use mio::{Events, Interest, Poll, Token};
use rustls::{ServerConfig, ServerConnection};

use crate::peers::Identity;
use connection::Connection;
pub use reply::Replies;

const LISTENER: Token = Token(usize::MAX);

/// The period at which timeouts are checked.
const TICK: Duration = Duration::from_secs(1);

/// The maximum number of bytes that one round reads from a connection.
const READ_BYTES: usize = 64 << 10;

/// The size of the replies, or the growth of the buffers, at which a round ends.
const ROUND_BYTES: usize = 4 << 20;

/// The time that the connections of a round share, and the minimum share. A connection's further requests wait for the
/// next round, so that a long pipeline delays the other clients only briefly.
const ROUND_TIME: Duration = Duration::from_millis(5);
const MIN_TURN_TIME: Duration = Duration::from_micros(500);

/// The maximum size of all buffers between rounds. Above it, the buffers lose their spare capacity. If that is not
/// enough, the clients with the largest are disconnected.
pub const MAX_BUFFERED_BYTES: usize = 24 << 20;

/// The number of connections above the maximum that stay open until they have read their refusal.
pub const MAX_REFUSED: usize = 8;

/// Performs a request, given its connection's session and its arguments, and writes exactly one reply unless it defers the
/// request.
pub type Perform<'a, S> = dyn FnMut(&mut S, &[&[u8]], &mut Replies) -> Outcome + 'a;

/// The progress of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It was answered, and is of a kind that usually takes about a microsecond.
    Quick,
    /// It was answered, and may have used up its connection's turn.
    Slow,
    /// It has no reply yet, and must be performed again in the next round.
    Deferred,
}

/// The caller's state for one connection.
pub trait Session: Default {
    /// Returns the size of the requests that the session holds. It counts towards [`MAX_BUFFERED_BYTES`].
    fn buffered_bytes(&self) -> usize;

    /// Notes that the replies of this round were [replaced](Server::fail) with errors.
    fn fail(&mut self);
}

/// A listening socket and its connections.
#[derive(Debug)]
pub struct Server<S> {
    poll: Poll,
    events: Events,
    listener: TcpListener,
    tls: Option<Arc<ServerConfig>>,
    max_clients: usize,
    /// The connections, by token.
    connections: Vec<Option<Box<Connection<S>>>>,
    free_tokens: Vec<usize>,
    /// The connections that can make progress, in the order of their turns.
    ready: VecDeque<usize>,
    /// The connections that had a turn in this round.
    served: Vec<usize>,
    buffered_bytes: usize,
    next_tick: Instant,
    scratch: Vec<u8>,
}

impl<S: Session> Server<S> {
    /// Listens on `address`. With an `identity`, clients must use TLS and present a certificate of its root.
    ///
    /// # Errors
    /// If the address cannot be used, or is not a loopback address and there is no `identity`.
    pub fn bind(
        address: &str,
        identity: Option<&Identity>,
        max_clients: usize,
    ) -> io::Result<Self> {
        let addresses = Vec::from_iter(net::ToSocketAddrs::to_socket_addrs(address)?);
        let is_local = |address: &SocketAddr| address.ip().to_canonical().is_loopback();
        if identity.is_none() && !addresses.iter().all(is_local) {
            let cause = "without certificates, only loopback addresses are allowed";
            return Err(io::Error::new(ErrorKind::PermissionDenied, cause));
        }
        let listener = net::TcpListener::bind(&*addresses)?;
        // The default backlog would drop connections of a benchmark that opens all of them at once.
        socket2::SockRef::from(&listener).listen(1024)?;
        listener.set_nonblocking(true)?;
        let mut listener = TcpListener::from_std(listener);
        let poll = Poll::new()?;
        poll.registry()
            .register(&mut listener, LISTENER, Interest::READABLE)?;
        Ok(Self {
            poll,
            events: Events::with_capacity(1024),
            listener,
            tls: identity.map(|identity| identity.configs().0),
            max_clients,
            connections: Vec::new(),
            free_tokens: Vec::new(),
            ready: VecDeque::new(),
            served: Vec::new(),
            buffered_bytes: 0,
            next_tick: Instant::now() + TICK,
            scratch: vec![0; READ_BYTES],
        })
    }

    /// Returns the address that the server listens on.
    ///
    /// # Errors
    /// If the operating system fails.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Returns the number of open connections.
    pub fn clients(&self) -> usize {
        self.connections.len() - self.free_tokens.len()
    }

    /// Waits until a connection can make progress, but at most a second.
    ///
    /// # Errors
    /// If the operating system cannot poll.
    pub fn wait(&mut self) -> io::Result<()> {
        let timeout = if self.ready.is_empty() {
            TICK
        } else {
            Duration::ZERO
        };
        match self.poll.poll(&mut self.events, Some(timeout)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(()),
            polled => polled?,
        }
        let mut may_accept = false;
        for event in &self.events {
            let Token(token) = event.token();
            may_accept |= event.token() == LISTENER;
            if let Some(Some(connection)) = self.connections.get_mut(token) {
                connection.note(event);
                if !std::mem::replace(&mut connection.is_queued, true) {
                    self.ready.push_back(token);
                }
            }
        }
        let now = Instant::now();
        if now >= self.next_tick {
            self.next_tick = now + TICK;
            self.close_if(Connection::tick);
            // An accept may have failed for lack of descriptors, which raises no further event.
            may_accept = true;
        }
        while may_accept && let Ok((socket, _)) = self.listener.accept() {
            // A connection that cannot be set up is closed.
            let _ = self.add(socket);
        }
        Ok(())
    }

    fn add(&mut self, mut socket: mio::net::TcpStream) -> io::Result<()> {
        let token = *self.free_tokens.last().unwrap_or(&self.connections.len());
        let interest = Interest::READABLE | Interest::WRITABLE;
        self.poll
            .registry()
            .register(&mut socket, Token(token), interest)?;
        let tls = self.tls.clone().map(ServerConnection::new).transpose();
        let mut connection = Connection::new(socket, tls.map_err(io::Error::other)?)?;
        if self.clients() >= self.max_clients {
            connection.refuse("ERR max number of clients reached");
            if self.clients() >= self.max_clients.saturating_add(MAX_REFUSED) {
                return connection.send();
            }
        }
        if self.free_tokens.pop().is_none() {
            self.connections.push(None);
        }
        self.connections[token] = Some(Box::new(connection));
        Ok(())
    }

    /// Reads from each ready connection once, and performs its complete requests. Sends nothing.
    pub fn perform(&mut self, perform: &mut Perform<'_, S>) {
        let turn = (ROUND_TIME / self.ready.len().max(1) as u32).max(MIN_TURN_TIME);
        let mut bytes = 0;
        while bytes < ROUND_BYTES
            && let Some(token) = self.ready.pop_front()
        {
            if let Some(connection) = &mut self.connections[token] {
                let replied = connection.serve(&mut self.scratch, turn, perform);
                let grown = connection
                    .buffered_bytes()
                    .saturating_sub(connection.counted_bytes);
                bytes += replied.max(grown);
                self.served.push(token);
            }
        }
    }

    /// Replaces each reply of this round with an error.
    pub fn fail(&mut self, message: &str) {
        for token in &self.served {
            if let Some(connection) = &mut self.connections[*token] {
                connection.fail(message);
            }
        }
    }

    /// Sends the replies, as far as the clients take them, and ends the round.
    pub fn send(&mut self) {
        let mut served = std::mem::take(&mut self.served);
        for token in served.drain(..) {
            let Some(connection) = &mut self.connections[token] else {
                continue;
            };
            if connection.send().is_err() || connection.is_finished() {
                self.close(token);
                continue;
            }
            self.buffered_bytes -= connection.counted_bytes;
            connection.counted_bytes = connection.buffered_bytes();
            self.buffered_bytes += connection.counted_bytes;
            connection.is_queued = connection.has_work();
            if connection.is_queued {
                self.ready.push_back(token);
            }
        }
        self.served = served;
        if self.buffered_bytes > MAX_BUFFERED_BYTES {
            self.reclaim();
        }
    }

    /// Brings the buffers back within their maximum.
    fn reclaim(&mut self) {
        // Spare capacity goes first, so that no client is disconnected for the buffers of its earlier requests.
        self.buffered_bytes = 0;
        for connection in self.connections.iter_mut().flatten() {
            connection.shrink();
            connection.counted_bytes = connection.buffered_bytes();
            self.buffered_bytes += connection.counted_bytes;
        }
        while self.buffered_bytes > MAX_BUFFERED_BYTES {
            let open = self.connections.iter().enumerate();
            let sizes =
                open.filter_map(|(token, open)| Some((open.as_ref()?.counted_bytes, token)));
            let (_, largest) = sizes.max().expect("some connection has the bytes");
            self.close(largest);
        }
    }

    fn close_if(&mut self, is_due: fn(&mut Connection<S>) -> bool) {
        for token in 0..self.connections.len() {
            if self.connections[token].as_deref_mut().is_some_and(is_due) {
                self.close(token);
            }
        }
    }

    fn close(&mut self, token: usize) {
        if let Some(connection) = self.connections[token].take() {
            self.buffered_bytes -= connection.counted_bytes;
            self.ready.retain(|ready| *ready != token);
            self.free_tokens.push(token);
        }
    }
}
