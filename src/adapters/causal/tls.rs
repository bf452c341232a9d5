//! Transfers between nodes of the framed profile over TLS (spec 10).

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::TcpStream;

use bytes::Bytes;
use concord_systems::causal::incarnation::{Greeting, Welcome};
use concord_systems::causal::replica::transfer::Packet;
use concord_systems::causal::{Group, framed};
use rustls::{ClientConnection, ServerConnection, StreamOwned};

use crate::ClusterName;
use crate::net::tls::{failed, names_of_peer, part};

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Timeouts};

/// The maximum size of a frame's body on a connection, in bytes. It matches upstream's limit.
pub const MAX_BODY: usize = 268_437_504;

/// The maximum overhead of a frame's header and the `BinMsgs` envelope, in bytes.
pub(super) const MAX_HEAD: usize = 32;

impl Identity {
    /// Connects to the peer at `address`, whose certificate must be for `name`. `admit` is called with the socket
    /// before the handshake, so that another thread can shut it down. Its result is returned with the connection.
    ///
    /// # Errors
    /// If the connection fails, or the peer's certificate is not valid for `name`.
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

    /// Performs the TLS handshake on an accepted connection.
    ///
    /// # Errors
    /// If the peer has no certificate signed by the root, or the handshake times out.
    pub fn welcome(
        &self,
        socket: TcpStream,
        timeouts: Timeouts,
    ) -> Result<Incoming, ConnectionError> {
        let stream = self.accept(socket, timeouts)?;
        Ok(Incoming { stream, timeouts })
    }
}

/// An outgoing connection to a peer.
#[derive(Debug)]
pub struct Outgoing(StreamOwned<ClientConnection, TcpStream>);

impl Outgoing {
    /// Sends one batch of framed messages, and waits until the peer has stored it durably.
    ///
    /// # Errors
    /// If the peer did not confirm the batch. Send it again, on a new connection unless the peer refused it.
    pub fn transfer(&mut self, bulk: &[u8]) -> Result<(), ConnectionError> {
        self.ask(&framed::encode_bulk(bulk), "sending a bulk")
            .map(drop)
    }

    /// Returns the names in the peer's certificate.
    pub(super) fn names(&self) -> Vec<String> {
        names_of_peer(&self.0.conn)
    }

    /// Sends a handshake request (spec 6.8). Returns the reply, or `None` if the peer does not support the handshake.
    ///
    /// # Errors
    /// If the peer does not answer, or refuses.
    pub fn greet(&mut self, greeting: &Greeting) -> Result<Option<Welcome>, ConnectionError> {
        let answer = self.ask(&framed::encode_greeting(&greeting.to_bytes()), "greeting")?;
        let welcome = framed::decode_welcome(&answer).map_err(|error| malformed(&error))?;
        let welcome = welcome.as_ref().map(Welcome::from_bytes);
        welcome.transpose().map_err(|error| malformed(&error))
    }

    /// Sends this node's cluster name, and returns the peer's. That is empty if the peer has none, or runs an earlier
    /// release, which reads the request as an empty bulk.
    pub(super) fn introduce(
        &mut self,
        cluster: Option<&ClusterName>,
    ) -> Result<Bytes, ConnectionError> {
        let answer = self.ask(&encode_cluster(cluster), INTRODUCING)?;
        let theirs = framed::decode_cluster(&answer).map_err(|error| malformed(&error))?;
        Ok(theirs.unwrap_or_default())
    }

    /// Sends a request in fragments of at most `max_bytes`. Returns the reply, or `None` if the peer runs an earlier
    /// release.
    pub(super) fn exchange(
        &mut self,
        request: &Packet,
        max_bytes: usize,
    ) -> Result<Option<Packet>, ConnectionError> {
        write_update(&mut self.0, request, max_bytes)?;
        let answer = self.read_answer()?;
        read_update(&mut self.0, &answer)
    }

    /// Closes the connection gracefully.
    pub fn close(self) {
        part(self.0);
    }

    /// Sends one frame and returns the reply. A refusal is an error.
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

const INTRODUCING: &str = "sending the cluster name";

fn encode_cluster(cluster: Option<&ClusterName>) -> Bytes {
    framed::encode_cluster(cluster.map_or("", ClusterName::as_str).as_bytes())
}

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
    update: &Packet,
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
fn read_update(stream: &mut impl Read, first: &Bytes) -> Result<Option<Packet>, ConnectionError> {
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
        let body = read_frame(stream)?.ok_or_else(|| invalid(&"the end of the stream"))?;
        let fragment;
        (fragment, is_last) = decode(&body)?.ok_or_else(|| invalid(&"no fragment"))?;
        bytes.extend_from_slice(&fragment);
    }
    let update = Packet::from_bytes(&bytes.into());
    update.map(Some).map_err(|error| invalid(&error))
}

/// Returns true if a certificate with these names is for the member `expected`, and false if it names no member.
///
/// # Errors
/// If it names only other members.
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

/// The error for a certificate that names other members than the expected one.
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

/// A request from a peer.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum PeerRequest {
    /// The cluster name with which a peer starts a connection. It is empty if the peer has none.
    Cluster(Bytes),
    /// An update from a replica.
    Update(Packet),
    /// The handshake request with which a peer of an earlier release starts a connection.
    Greeting(Greeting),
    /// A batch of framed messages from a peer of an earlier release.
    Bulk(Bytes),
}

/// An incoming connection from a peer.
#[derive(Debug)]
pub struct Incoming {
    stream: StreamOwned<ServerConnection, TcpStream>,
    timeouts: Timeouts,
}

impl Incoming {
    /// Returns the next batch of framed messages, or `None` once the peer closes the connection or the idle timeout
    /// expires.
    ///
    /// # Errors
    /// If the connection fails, or the frame is malformed.
    pub fn receive(&mut self) -> Result<Option<Bytes>, ConnectionError> {
        match self.hear()? {
            None => Ok(None),
            Some(PeerRequest::Bulk(bulk)) => Ok(Some(bulk)),
            // Treat these as an empty bulk, as an earlier release does.
            Some(_) => Ok(Some(Bytes::new())),
        }
    }

    /// Returns the next request, or `None` once the peer closes the connection or the idle timeout expires.
    pub(super) fn hear(&mut self) -> Result<Option<PeerRequest>, ConnectionError> {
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
            return Ok(Some(PeerRequest::Update(update)));
        }
        let malformed = |error: &dyn std::error::Error| ConnectionError::Malformed {
            found: error.to_string(),
            expected: "a bulk",
        };
        if let Some(greeting) = framed::decode_greeting(&body).map_err(|error| malformed(&error))? {
            let greeting = Greeting::from_bytes(&greeting).map_err(|error| malformed(&error))?;
            return Ok(Some(PeerRequest::Greeting(greeting)));
        }
        if let Some(name) = framed::decode_cluster(&body).map_err(|error| malformed(&error))? {
            return Ok(Some(PeerRequest::Cluster(name)));
        }
        let bulk = framed::decode_bulk(&body).map_err(|error| malformed(&error))?;
        Ok(Some(PeerRequest::Bulk(bulk)))
    }

    /// Returns the names in the peer's certificate.
    pub(super) fn names(&self) -> Vec<String> {
        names_of_peer(&self.stream.conn)
    }

    /// Answers a request, in fragments of at most `max_bytes`.
    pub(super) fn reply(
        &mut self,
        reply: &Packet,
        max_bytes: usize,
    ) -> Result<(), ConnectionError> {
        write_update(&mut self.stream, reply, max_bytes)
    }

    /// Answers a peer's cluster name with that of this node.
    pub(super) fn introduce(
        &mut self,
        cluster: Option<&ClusterName>,
    ) -> Result<(), ConnectionError> {
        write_frame(&mut self.stream, &encode_cluster(cluster), INTRODUCING)
    }

    /// Sends the reply to a peer's handshake request.
    pub(super) fn welcome(&mut self, welcome: &Welcome) -> Result<(), ConnectionError> {
        let body = framed::encode_welcome(&welcome.to_bytes());
        write_frame(&mut self.stream, &body, "answering a greeting")
    }

    /// Replies to the last batch of messages received. Status 0 confirms that the batch is stored durably.
    ///
    /// # Errors
    /// If the connection fails.
    pub fn confirm(&mut self, status: u32) -> Result<(), ConnectionError> {
        let body = framed::encode_confirmation(status);
        write_frame(&mut self.stream, &body, "confirming a bulk")
    }

    /// Closes the connection gracefully.
    pub fn close(self) {
        part(self.stream);
    }
}

/// Returns whether an error between requests is a normal end: an abrupt close or an idle timeout.
fn is_end(kind: io::ErrorKind) -> bool {
    use io::ErrorKind::{TimedOut, UnexpectedEof, WouldBlock};
    matches!(kind, UnexpectedEof | TimedOut | WouldBlock)
}

/// Reads the body of one frame, or returns `None` at the end of the input (spec 4.1). Memory grows with the bytes
/// received, not with the declared length.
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
        expected: "a frame length of at most 268437504 bytes",
    };
    // More digits than the limit has could only be leading zeros, which no sender needs.
    let mut head = Vec::with_capacity(10);
    while head.len() < 10 {
        let mut byte = [0];
        match stream.read(&mut byte) {
            Ok(0) if head.is_empty() => return Ok(None),
            Ok(0) => return Err(malformed(String::from("the end of the stream"))),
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
                return Err(malformed(String::from("an abrupt end of stream")));
            }
            Err(error) => return Err(failed("reading a frame")(error)),
        }
    }
    Err(malformed(format!("{:?}", String::from_utf8_lossy(&head))))
}

#[cfg(test)]
mod fuzz;
