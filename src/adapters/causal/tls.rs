//! Exchanges between nodes over TLS (spec 10).

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::TcpStream;

use bytes::Bytes;
use concord_causal::Group;
use concord_causal::framed::{self, Fragment};
use concord_causal::replica::UpdateError;
use concord_causal::replica::transfer::Packet;
use rustls::{ClientConnection, ServerConnection, StreamOwned};

use crate::ClusterName;
use crate::net::tls::{ConnectionError, Identity, Peer, Timeouts, failed, names_of_peer, part};

/// The maximum size of a frame's body on a connection, in bytes. It matches upstream's limit.
pub(super) const MAX_BODY: usize = 268_437_504;

/// The maximum overhead of a frame's header and the `BinMsgs` envelope, in bytes.
pub(super) const MAX_HEAD: usize = 32;

/// An outgoing connection to a peer.
#[derive(Debug)]
pub(super) struct Outgoing(StreamOwned<ClientConnection, TcpStream>);

impl Outgoing {
    /// Connects to a peer. `admit` is called with the socket before the handshake, so that another thread can shut it
    /// down. Its result is returned with the connection.
    pub(super) fn dial<P>(
        identity: &Identity,
        peer: &Peer,
        timeouts: Timeouts,
        admit: impl FnOnce(&TcpStream) -> io::Result<P>,
    ) -> Result<(Self, P), ConnectionError> {
        let (stream, permit) =
            identity.connect(&peer.address, &peer.server_name, timeouts, admit)?;
        Ok((Self(stream), permit))
    }

    /// Returns the names in the peer's certificate.
    pub(super) fn names(&self) -> Vec<String> {
        names_of_peer(&self.0.conn)
    }

    /// Sends this node's cluster name, and returns the peer's, which is empty if it has none. Returns `None` if the peer
    /// runs an earlier release, which reads the request as an empty batch of messages.
    pub(super) fn introduce(
        &mut self,
        cluster: Option<&ClusterName>,
    ) -> Result<Option<Bytes>, ConnectionError> {
        write_frame(&mut self.0, &encode_cluster(cluster), INTRODUCING)?;
        framed::decode_cluster(&self.read_answer()?).map_err(|error| malformed(&error))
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
    pub(super) fn close(self) {
        part(self.0);
    }

    /// Reads the first frame of an answer. A refusal is an error.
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
    let mut chunks = bytes.chunks(max_bytes.clamp(1, MAX_BODY - MAX_HEAD));
    while let Some(chunk) = chunks.next() {
        let fragment = Fragment {
            bytes: bytes.slice_ref(chunk),
            is_last: chunks.len() == 0,
        };
        let body = fragment.encode();
        write_frame(stream, &body, "sending an update")?;
    }
    Ok(())
}

/// Reads the rest of the update that begins in the frame `first`. Returns `None` if the frame has no fragment, or if
/// the update comes from an earlier release.
fn read_update(stream: &mut impl Read, first: &Bytes) -> Result<Option<Packet>, ConnectionError> {
    let invalid = |found: &dyn ToString| ConnectionError::Malformed {
        found: found.to_string(),
        expected: "an update",
    };
    let decode = |body: &Bytes| Fragment::decode(body).map_err(|error| invalid(&error));
    let Some(Fragment { bytes, mut is_last }) = decode(first)? else {
        return Ok(None);
    };
    let mut bytes = Vec::from(bytes);
    while !is_last {
        let body = read_frame(stream)?.ok_or_else(|| invalid(&"the end of the stream"))?;
        let fragment = decode(&body)?.ok_or_else(|| invalid(&"no fragment"))?;
        bytes.extend_from_slice(&fragment.bytes);
        is_last = fragment.is_last;
    }
    match Packet::from_bytes(&bytes.into()) {
        Ok(packet) => Ok(Some(packet)),
        Err(UpdateError::EarlierRelease) => Ok(None),
        Err(error) => Err(invalid(&error)),
    }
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
    Update(Box<Packet>),
    /// A request in the protocol of an earlier release (spec 6.10).
    Outdated,
}

/// An incoming connection from a peer.
#[derive(Debug)]
pub(super) struct Incoming {
    stream: StreamOwned<ServerConnection, TcpStream>,
    timeouts: Timeouts,
}

impl Incoming {
    /// Performs the TLS handshake on an accepted connection.
    pub(super) fn accept(
        identity: &Identity,
        socket: TcpStream,
        timeouts: Timeouts,
    ) -> Result<Self, ConnectionError> {
        let stream = identity.accept(socket, timeouts)?;
        Ok(Self { stream, timeouts })
    }

    /// Returns the next request, or `None` once the peer closes the connection or the idle timeout expires.
    pub(super) fn hear(&mut self) -> Result<Option<PeerRequest>, ConnectionError> {
        let socket = &self.stream.sock;
        let limited = socket.set_read_timeout(Some(self.timeouts.idle));
        limited.map_err(failed("waiting for a request"))?;
        let mut first = [0];
        match self.stream.read(&mut first) {
            Ok(0) => return Ok(None),
            Ok(_) => {}
            Err(error) if is_end(error.kind()) => return Ok(None),
            Err(error) => return Err(failed("waiting for a request")(error)),
        }
        let limited = self
            .stream
            .sock
            .set_read_timeout(Some(self.timeouts.progress));
        limited.map_err(failed("reading a request"))?;
        let Some(body) = read_frame(&mut (&first[..]).chain(&mut self.stream))? else {
            return Ok(None);
        };
        if let Some(update) = read_update(&mut self.stream, &body)? {
            return Ok(Some(PeerRequest::Update(update.into())));
        }
        let name = framed::decode_cluster(&body).map_err(|error| malformed(&error))?;
        Ok(Some(
            name.map_or(PeerRequest::Outdated, PeerRequest::Cluster),
        ))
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

    /// Answers that a request was refused, and that nothing of it was stored.
    pub(super) fn refuse(&mut self) -> Result<(), ConnectionError> {
        let body = framed::encode_confirmation(1);
        write_frame(&mut self.stream, &body, "refusing a request")
    }

    /// Closes the connection gracefully.
    pub(super) fn close(self) {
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
