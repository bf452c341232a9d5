//! One client's non-blocking socket and buffers.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::Shutdown;
use std::time::{Duration, Instant};

use mio::event::Event;
use mio::net::TcpStream;
use rustls::ServerConnection;
use socket2::{SockRef, TcpKeepalive};

use super::reply::Replies;
use super::request::{self, Parsed, ProtocolError};
use super::{Outcome, Perform, Session};

/// The size of the unsent replies at which a connection's requests wait.
const MAX_UNSENT_BYTES: usize = 1 << 20;

/// The maximum capacity that an empty buffer keeps.
const KEPT_BYTES: usize = 8 << 10;

/// The number of ticks after which a client that takes none of its replies is disconnected, if its requests wait for
/// that. A client that writes a whole pipeline before it reads would otherwise wait forever.
const BLOCKED_TICKS: u32 = 30;

/// The number of ticks that a TLS handshake may take, and that a client may continue to send after its last reply.
const LINGER_TICKS: u32 = 5;

/// The number of quick requests between two readings of the clock.
const REQUESTS_PER_CLOCK_READ: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Open,
    /// No further request is performed.
    Closing,
    /// All replies are sent. Input is discarded, since a close with unread input could make the client lose them.
    Lingering,
}

#[derive(Debug)]
pub(super) struct Connection<S> {
    socket: TcpStream,
    tls: Option<ServerConnection>,
    session: S,
    phase: Phase,
    input: Vec<u8>,
    /// The length that `input` must reach before it can have a complete request.
    needed_bytes: usize,
    replies: Replies,
    /// The offset in `replies` at which those of this round begin, and their number.
    round: (usize, usize),
    /// Whether a read may succeed. Events are edge-triggered.
    is_readable: bool,
    has_hung_up: bool,
    is_at_end: bool,
    waited_ticks: u32,
    /// Whether the connection is in the server's queue, or was served in this round.
    pub(super) is_queued: bool,
    /// This connection's part of the server's total of buffered bytes.
    pub(super) counted_bytes: usize,
}

impl<S: Session> Connection<S> {
    pub(super) fn new(socket: TcpStream, tls: Option<ServerConnection>) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        // A client whose machine has vanished must not keep its place.
        let keepalive = TcpKeepalive::new().with_time(Duration::from_secs(300));
        SockRef::from(&socket).set_tcp_keepalive(&keepalive)?;
        Ok(Self {
            socket,
            tls,
            session: S::default(),
            phase: Phase::Open,
            input: Vec::new(),
            needed_bytes: 1,
            replies: Replies::default(),
            round: (0, 0),
            is_readable: false,
            has_hung_up: false,
            is_at_end: false,
            waited_ticks: 0,
            is_queued: false,
            counted_bytes: 0,
        })
    }

    pub(super) fn note(&mut self, event: &Event) {
        self.has_hung_up |= event.is_read_closed() || event.is_error();
        self.is_readable |= event.is_readable() || self.has_hung_up;
    }

    /// Replies with an error, and closes the connection.
    pub(super) fn refuse(&mut self, message: &str) {
        self.replies.error(message);
        self.phase = Phase::Closing;
    }

    fn is_blocked(&self) -> bool {
        self.replies.bytes.len() >= MAX_UNSENT_BYTES
    }

    fn may_have_request(&self) -> bool {
        self.phase == Phase::Open && self.input.len() >= self.needed_bytes
    }

    /// Returns whether [`Self::serve`] can make progress without a further event.
    pub(super) fn has_work(&self) -> bool {
        !self.is_blocked() && (self.is_readable || self.may_have_request())
    }

    pub(super) fn is_finished(&self) -> bool {
        self.is_at_end && self.phase == Phase::Lingering
    }

    pub(super) fn buffered_bytes(&self) -> usize {
        self.input.capacity() + self.replies.bytes.capacity() + self.session.buffered_bytes()
    }

    /// Frees the spare capacity of the buffers.
    pub(super) fn shrink(&mut self) {
        self.input.shrink_to_fit();
        self.replies.bytes.shrink_to_fit();
    }

    /// Counts one tick, and returns whether the connection has timed out.
    pub(super) fn tick(&mut self) -> bool {
        let is_handshaking = self.tls.as_ref().is_some_and(|tls| tls.is_handshaking());
        let limit = if is_handshaking || self.phase == Phase::Lingering {
            LINGER_TICKS
        } else if self.is_blocked() || self.phase == Phase::Closing {
            BLOCKED_TICKS
        } else {
            return false;
        };
        self.waited_ticks += 1;
        self.waited_ticks > limit
    }

    /// Reads once, and performs complete requests for about the time `turn`. Returns the size of their replies.
    pub(super) fn serve(
        &mut self,
        scratch: &mut [u8],
        turn: Duration,
        perform: &mut Perform<'_, S>,
    ) -> usize {
        self.round = (self.replies.bytes.len(), 0);
        if self.is_readable && !self.is_blocked() && !self.may_have_request() {
            self.fill(scratch);
        }
        if self.may_have_request() {
            self.perform(Instant::now() + turn, perform);
        }
        if self.phase == Phase::Open && self.is_at_end && !self.may_have_request() {
            self.phase = Phase::Closing;
        }
        if self.phase != Phase::Open {
            self.input = Vec::new();
            self.session = S::default();
        }
        self.replies.bytes.len() - self.round.0
    }

    fn fill(&mut self, scratch: &mut [u8]) {
        match self.read(scratch) {
            Ok(len @ 1..) => {
                self.input.extend(&scratch[..len]);
                // With epoll, a short read has drained the socket, and further data raises an event.
                let is_drained =
                    cfg!(target_os = "linux") && self.tls.is_none() && len < scratch.len();
                self.is_readable = self.has_hung_up || !is_drained;
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => self.is_readable = false,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Ok(0) | Err(_) => {
                self.is_readable = false;
                self.is_at_end = true;
            }
        }
    }

    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let Some(tls) = &mut self.tls else {
            return self.socket.read(out);
        };
        match tls.reader().read(out) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            read => return read,
        }
        tls.read_tls(&mut self.socket)?;
        tls.process_new_packets().map_err(io::Error::other)?;
        // The socket may have more data even if this was no complete record.
        tls.reader().read(out).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock => ErrorKind::Interrupted.into(),
            _ => error,
        })
    }

    fn perform(&mut self, deadline: Instant, perform: &mut Perform<'_, S>) {
        let mut rest = self.input.as_slice();
        let mut arguments = Vec::new();
        self.needed_bytes = 1;
        while self.replies.bytes.len() < MAX_UNSENT_BYTES && !self.replies.is_last {
            let (len, outcome) = match request::parse(rest, &mut arguments) {
                Ok(Parsed::Complete(len)) if arguments.is_empty() => {
                    rest = &rest[len..];
                    continue;
                }
                Ok(Parsed::Complete(len)) => (
                    len,
                    perform(&mut self.session, &arguments, &mut self.replies),
                ),
                Ok(Parsed::Quoted(len)) => match request::unquote(&rest[..len]) {
                    Ok(words) => {
                        let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
                        (len, perform(&mut self.session, &words, &mut self.replies))
                    }
                    Err(error) => {
                        reject(error, &mut self.replies);
                        (len, Outcome::Quick)
                    }
                },
                Ok(Parsed::Needs(len)) => {
                    self.needed_bytes = len;
                    break;
                }
                Err(error) => {
                    reject(error, &mut self.replies);
                    self.round.1 += 1;
                    break;
                }
            };
            if outcome == Outcome::Deferred {
                break;
            }
            rest = &rest[len..];
            self.round.1 += 1;
            let may_be_late =
                outcome == Outcome::Slow || self.round.1.is_multiple_of(REQUESTS_PER_CLOCK_READ);
            if may_be_late && Instant::now() >= deadline {
                break;
            }
        }
        self.input.drain(..self.input.len() - rest.len());
        release(&mut self.input);
        if self.replies.is_last {
            self.phase = Phase::Closing;
        }
    }

    /// Replaces each reply of this round with an error.
    pub(super) fn fail(&mut self, message: &str) {
        let (start, count) = self.round;
        self.replies.bytes.truncate(start);
        (0..count).for_each(|_| self.replies.error(message));
        if count > 0 {
            self.session.fail();
        }
    }

    /// Sends as much as the socket takes.
    pub(super) fn send(&mut self) -> io::Result<()> {
        let mut sent = 0;
        let written = self.write(&mut sent);
        if sent > 0 {
            self.replies.bytes.drain(..sent);
            release(&mut self.replies.bytes);
            self.waited_ticks = 0;
        }
        match written {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
            written => written?,
        }
        let is_handshaking = self.tls.as_ref().is_some_and(|tls| tls.is_handshaking());
        if self.phase == Phase::Closing && (self.is_at_end || !is_handshaking) {
            self.phase = Phase::Lingering;
            self.waited_ticks = 0;
            if let Some(tls) = &mut self.tls {
                tls.send_close_notify();
                tls.write_tls(&mut self.socket)?;
            }
            self.socket.shutdown(Shutdown::Write)?;
        }
        Ok(())
    }

    /// Writes all replies, and adds the number of bytes that were taken to `sent`.
    fn write(&mut self, sent: &mut usize) -> io::Result<()> {
        loop {
            if let Some(tls) = &mut self.tls {
                while tls.wants_write() {
                    tls.write_tls(&mut self.socket)?;
                }
            }
            let unsent = &self.replies.bytes[*sent..];
            if unsent.is_empty() {
                return Ok(());
            }
            let written = match &mut self.tls {
                Some(tls) => tls.writer().write(unsent)?,
                None => self.socket.write(unsent)?,
            };
            if written == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
            *sent += written;
        }
    }
}

/// Replies with a protocol error, and closes the connection.
fn reject(error: ProtocolError, replies: &mut Replies) {
    // Each character of the message stands for one byte, because it may quote a byte of the request.
    let message = format!("ERR Protocol error: {error}");
    let bytes: Vec<u8> = message.chars().map(|character| character as u8).collect();
    replies.raw_error(&bytes);
    replies.close();
}

/// Frees a large buffer once it is empty.
fn release(buffer: &mut Vec<u8>) {
    if buffer.is_empty() && buffer.capacity() > KEPT_BYTES {
        *buffer = Vec::new();
    }
}

#[cfg(test)]
mod tests {
    use std::net;

    use super::*;

    impl Session for () {
        fn buffered_bytes(&self) -> usize {
            0
        }

        fn fail(&mut self) {}
    }

    #[test]
    fn turn_ends_at_its_deadline_and_keeps_a_deferred_request() -> io::Result<()> {
        let listener = net::TcpListener::bind("127.0.0.1:0")?;
        let socket = TcpStream::from_std(net::TcpStream::connect(listener.local_addr()?)?);
        let mut connection = Connection::<()>::new(socket, None)?;
        for (outcome, turn, answered) in [
            (Outcome::Quick, Duration::ZERO, REQUESTS_PER_CLOCK_READ),
            (Outcome::Slow, Duration::ZERO, 1),
            (Outcome::Slow, Duration::from_secs(3600), 100),
            (Outcome::Deferred, Duration::from_secs(3600), 0),
        ] {
            connection.input = b"PING\n".repeat(100);
            connection.serve(&mut [], turn, &mut |(), _, _| outcome);
            assert_eq!(connection.input, b"PING\n".repeat(100 - answered));
            assert_eq!(connection.round.1, answered);
            assert_eq!(connection.has_work(), answered < 100);
        }
        Ok(())
    }
}
