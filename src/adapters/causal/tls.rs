//! Transfers of bulks between nodes of the framed profile (section 10).

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::TcpStream;

use bytes::Bytes;
use concord_systems::causal::incarnation::{Greeting, Welcome};
use concord_systems::causal::replica::Update;
use concord_systems::causal::{Group, framed};
use rustls::{ClientConnection, ServerConnection, StreamOwned};

use crate::net::tls::{failed, names_of_peer, part};

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Timeouts};

/// Largest body of a frame on a connection, in bytes: that of the original.
pub const MAX_BODY: usize = 268_437_504;

/// Bytes of a frame's head and of `BinMsgs` around its data, at most.
pub(super) const MAX_HEAD: usize = 32;

impl Identity {
    /// Connects to the peer at `address`, whose certificate must be for `name`. `admit` is shown the
    /// socket before anything is said, so that somebody else can shut it down; what it gives is given
    /// back.
    ///
    /// # Errors
    /// If nobody is there, or it is somebody else.
    pub fn dial<P>(
        &self,
        address: &str,
        name: &str,
        timeouts: Timeouts,
        admit: impl FnOnce(&TcpStream) -> io::Result<P>,
    ) -> Result<(Outgoing, P), ConnectionError> {
        let (stream, permit) = self.connect(address, name, timeouts, admit)?;
        Ok((Outgoing(stream), permit))
    }

    /// Welcomes a peer on a connection that was accepted.
    ///
    /// # Errors
    /// If it has no certificate under the root, or does not finish the handshake in time.
    pub fn welcome(
        &self,
        socket: TcpStream,
        timeouts: Timeouts,
    ) -> Result<Incoming, ConnectionError> {
        let stream = self.accept(socket, timeouts)?;
        Ok(Incoming { stream, timeouts })
    }
}

/// A connection to a peer that was dialled.
#[derive(Debug)]
pub struct Outgoing(StreamOwned<ClientConnection, TcpStream>);

impl Outgoing {
    /// Transfers one bulk and waits until the peer has stored it durably.
    ///
    /// # Errors
    /// If it did not say so: then the bulk is to be repeated, on another connection unless the peer
    /// refused it.
    pub fn transfer(&mut self, bulk: &[u8]) -> Result<(), ConnectionError> {
        self.ask(&framed::encode_bulk(bulk), "sending a bulk")
            .map(drop)
    }

    /// What the certificate of the peer names.
    pub(super) fn names(&self) -> Vec<String> {
        names_of_peer(&self.0.conn)
    }

    /// Greets the peer (6.8), and gives its answer: none if it knows no greetings.
    ///
    /// # Errors
    /// If it did not answer, or refused.
    pub fn greet(&mut self, greeting: &Greeting) -> Result<Option<Welcome>, ConnectionError> {
        let answer = self.ask(&framed::encode_greeting(&greeting.to_bytes()), "greeting")?;
        let welcome = framed::decode_welcome(&answer).map_err(|error| malformed(&error))?;
        let welcome = welcome.as_ref().map(Welcome::from_bytes);
        welcome.transpose().map_err(|error| malformed(&error))
    }

    /// Sends a request in fragments of at most `max_bytes`. Returns the reply, or `None` from an earlier release.
    pub(super) fn exchange(
        &mut self,
        request: &Update,
        max_bytes: usize,
    ) -> Result<Option<Update>, ConnectionError> {
        write_update(&mut self.0, request, max_bytes)?;
        let answer = self.read_answer()?;
        read_update(&mut self.0, &answer)
    }

    /// Says that nothing follows, and closes.
    pub fn close(self) {
        part(self.0);
    }

    /// Sends one frame and gives the answer, which is no refusal.
    fn ask(&mut self, body: &[u8], task: &'static str) -> Result<Bytes, ConnectionError> {
        write_frame(&mut self.0, body, task)?;
        self.read_answer()
    }

    fn read_answer(&mut self) -> Result<Bytes, ConnectionError> {
        let answer = read_frame(&mut self.0)?.ok_or_else(|| ConnectionError::Malformed {
            found: String::from("no answer"),
            expected: CONFIRMATION,
        })?;
        match framed::decode_confirmation(&answer) {
            Ok(0) => Ok(answer),
            Ok(status) => Err(ConnectionError::Refused(status)),
            Err(error) => Err(malformed(&error)),
        }
    }
}

const CONFIRMATION: &str = "a confirmation";

pub(super) fn malformed(error: &dyn std::error::Error) -> ConnectionError {
    ConnectionError::Malformed {
        found: error.to_string(),
        expected: CONFIRMATION,
    }
}

fn write_frame(
    stream: &mut impl Write,
    body: &[u8],
    task: &'static str,
) -> Result<(), ConnectionError> {
    let sent = stream.write_all(&framed::frame(body));
    sent.and_then(|()| stream.flush()).map_err(failed(task))
}

fn write_update(
    stream: &mut impl Write,
    update: &Update,
    max_bytes: usize,
) -> Result<(), ConnectionError> {
    let bytes = update.to_bytes();
    let mut fragments = bytes.chunks(max_bytes.clamp(1, MAX_BODY - MAX_HEAD));
    while let Some(fragment) = fragments.next() {
        let body = framed::encode_fragment(fragment, fragments.len() == 0);
        write_frame(stream, &body, "sending an update")?;
    }
    Ok(())
}

/// Reads the rest of the update that begins in the frame `first`. Returns `None` if the frame has no fragment.
fn read_update(stream: &mut impl Read, first: &Bytes) -> Result<Option<Update>, ConnectionError> {
    let invalid = |found: &dyn ToString| ConnectionError::Malformed {
        found: found.to_string(),
        expected: "an update",
    };
    let decode = |body: &Bytes| framed::decode_fragment(body).map_err(|error| invalid(&error));
    let Some((fragment, mut is_last)) = decode(first)? else {
        return Ok(None);
    };
    let mut bytes = Vec::from(fragment);
    while !is_last {
        let body = read_frame(stream)?.ok_or_else(|| invalid(&"the end"))?;
        let fragment;
        (fragment, is_last) = decode(&body)?.ok_or_else(|| invalid(&"no fragment"))?;
        bytes.extend_from_slice(&fragment);
    }
    let update = Update::from_bytes(&bytes.into());
    update.map(Some).map_err(|error| invalid(&error))
}

/// Whether a certificate with these names is for the member `expected`; not if it names no member at all.
///
/// # Errors
/// If it names members, and not `expected`.
pub(super) fn bound(names: &[String], group: &Group, expected: &str) -> Result<bool, OtherMember> {
    let is_member = |name: &&String| group.node(name).is_some();
    let members = names.iter().filter(is_member).map(String::as_str);
    let members: BTreeSet<&str> = members.collect();
    if members.is_empty() {
        return Ok(false);
    }
    if members.contains(expected) {
        return Ok(true);
    }
    Err(OtherMember {
        found: members.into_iter().collect::<Vec<_>>().join(", "),
        expected: expected.to_owned(),
    })
}

/// A certificate of other members than the one that it was shown for.
#[derive(Debug)]
pub(super) struct OtherMember {
    pub(super) found: String,
    pub(super) expected: String,
}

impl From<OtherMember> for ConnectionError {
    fn from(other: OtherMember) -> Self {
        Self::OtherNode {
            found: other.found,
            expected: other.expected,
        }
    }
}

/// What a peer says.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Said {
    /// A request of a replica.
    Update(Update),
    /// Who it is, before anything else.
    Greeting(Greeting),
    /// The data of a bulk.
    Bulk(Bytes),
}

/// A connection that a peer opened.
#[derive(Debug)]
pub struct Incoming {
    stream: StreamOwned<ServerConnection, TcpStream>,
    timeouts: Timeouts,
}

impl Incoming {
    /// The data of the next bulk; none once the peer is done, or has been silent for too long.
    ///
    /// # Errors
    /// If the connection fails, or what comes is no bulk.
    pub fn receive(&mut self) -> Result<Option<Bytes>, ConnectionError> {
        match self.hear()? {
            None => Ok(None),
            Some(Said::Bulk(bulk)) => Ok(Some(bulk)),
            // Without data, as an earlier release reads it.
            Some(Said::Greeting(_) | Said::Update(_)) => Ok(Some(Bytes::new())),
        }
    }

    /// What the peer says next; none once it is done, or has been silent for too long.
    pub(super) fn hear(&mut self) -> Result<Option<Said>, ConnectionError> {
        let socket = &self.stream.sock;
        let limited = socket.set_read_timeout(Some(self.timeouts.idle));
        limited.map_err(failed("waiting for a bulk"))?;
        let mut first = [0];
        match self.stream.read(&mut first) {
            Ok(0) => return Ok(None),
            Ok(_) => {}
            Err(error) if is_end(error.kind()) => return Ok(None),
            Err(error) => return Err(failed("waiting for a bulk")(error)),
        }
        let limited = self
            .stream
            .sock
            .set_read_timeout(Some(self.timeouts.progress));
        limited.map_err(failed("reading a bulk"))?;
        let Some(body) = read_frame(&mut (&first[..]).chain(&mut self.stream))? else {
            return Ok(None);
        };
        if let Some(update) = read_update(&mut self.stream, &body)? {
            return Ok(Some(Said::Update(update)));
        }
        let malformed = |error: &dyn std::error::Error| ConnectionError::Malformed {
            found: error.to_string(),
            expected: "a bulk",
        };
        if let Some(greeting) = framed::decode_greeting(&body).map_err(|error| malformed(&error))? {
            let greeting = Greeting::from_bytes(&greeting).map_err(|error| malformed(&error))?;
            return Ok(Some(Said::Greeting(greeting)));
        }
        let bulk = framed::decode_bulk(&body).map_err(|error| malformed(&error))?;
        Ok(Some(Said::Bulk(bulk)))
    }

    /// What the certificate of the peer names.
    pub(super) fn names(&self) -> Vec<String> {
        names_of_peer(&self.stream.conn)
    }

    /// Answers a request, in fragments of at most `max_bytes`.
    pub(super) fn reply(
        &mut self,
        reply: &Update,
        max_bytes: usize,
    ) -> Result<(), ConnectionError> {
        write_update(&mut self.stream, reply, max_bytes)
    }

    /// Answers a greeting.
    pub(super) fn welcome(&mut self, welcome: &Welcome) -> Result<(), ConnectionError> {
        let body = framed::encode_welcome(&welcome.to_bytes());
        write_frame(&mut self.stream, &body, "answering a greeting")
    }

    /// Answers the bulk that was read last: status 0 says that it is stored durably.
    ///
    /// # Errors
    /// If the connection fails.
    pub fn confirm(&mut self, status: u32) -> Result<(), ConnectionError> {
        let body = framed::encode_confirmation(status);
        write_frame(&mut self.stream, &body, "confirming a bulk")
    }

    /// Says that nothing follows, and closes.
    pub fn close(self) {
        part(self.stream);
    }
}

/// Between two bulks a peer may go without a word, or keep silent.
fn is_end(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{TimedOut, UnexpectedEof, WouldBlock};
    matches!(kind, UnexpectedEof | TimedOut | WouldBlock)
}

/// The body of one frame (4.1); none if nothing comes any more. Memory grows with what has arrived,
/// not with the length that was told.
fn read_frame(stream: &mut impl Read) -> Result<Option<Bytes>, ConnectionError> {
    let Some(len) = read_length(stream)? else {
        return Ok(None);
    };
    let mut body = Vec::new();
    let read = stream.take(len as u64).read_to_end(&mut body);
    read.map_err(failed("reading a frame"))?;
    if body.len() < len {
        return Err(ConnectionError::Malformed {
            found: format!("{} bytes of {len}", body.len()),
            expected: "a whole frame",
        });
    }
    Ok(Some(body.into()))
}

fn read_length(stream: &mut impl Read) -> Result<Option<usize>, ConnectionError> {
    let malformed = |found: String| ConnectionError::Malformed {
        found,
        expected: "the length of a frame, of at most 268437504 bytes",
    };
    // More digits than the limit has are leading zeros, of which no sender needs any.
    let mut head = Vec::with_capacity(10);
    while head.len() < 10 {
        let mut byte = [0];
        match stream.read(&mut byte) {
            Ok(0) if head.is_empty() => return Ok(None),
            Ok(0) => return Err(malformed(String::from("the end"))),
            Ok(_) if byte == *b";" => {
                let digits = str::from_utf8(&head).ok();
                let len = digits.and_then(|digits| digits.parse().ok());
                let len = len.filter(|len| *len <= MAX_BODY);
                return len
                    .map(Some)
                    .ok_or_else(|| malformed(format!("{:?}", String::from_utf8_lossy(&head))));
            }
            Ok(_) if byte[0].is_ascii_digit() => head.extend(byte),
            Ok(_) => return Err(malformed(format!("the byte {}", byte[0]))),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Err(malformed(String::from("the end, without a word")));
            }
            Err(error) => return Err(failed("reading a frame")(error)),
        }
    }
    Err(malformed(format!("{:?}", String::from_utf8_lossy(&head))))
}

#[cfg(test)]
mod fuzz;
