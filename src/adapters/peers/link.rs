//! A framed connection, with or without TLS.
//!
//! A frame is a four-byte big-endian length, followed by that many bytes. The dialing side first sends the purpose of
//! the connection, and the other side sends its name. A node with a cluster name adds it to either frame, in a form that
//! releases without cluster names reject.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use rustls::{ClientConnection, ServerConnection, StreamOwned};

use super::{Shared, admit};
use crate::cluster::ClusterName;
use crate::net::dialer::{connect_loopback, require_loopback};
use crate::net::sockets::Permit;
use crate::net::tls::{ConnectionError, failed};

/// The maximum size of a frame, in bytes.
pub(crate) const MAX_FRAME: usize = 16 << 20;

/// The maximum number of bytes that one call reads from a socket.
const READ_BYTES: usize = 32 << 10;

/// The protocol name and version, which both sides send first.
const PROTOCOL: &str = "concord-peers/1";

/// The purpose of a connection: the dialing node sends a request.
pub(super) const ASK: &str = "ask";

/// The first byte of the response to a request that the node knows.
pub(super) const FOUND: u8 = 1;
/// The response to any other request.
pub(super) const UNKNOWN: u8 = 0;

fn hello(cluster: Option<&ClusterName>) -> String {
    let cluster = cluster.map_or_else(String::new, |name| format!("cluster {} ", name.as_str()));
    format!("{PROTOCOL} {cluster}{ASK}")
}

/// Separates a node's name from its cluster name. A node name has no control character.
const IN_CLUSTER: &str = "\ncluster ";

pub(crate) enum Link {
    Plain(TcpStream),
    Client(Box<StreamOwned<ClientConnection, TcpStream>>),
    Server(Box<StreamOwned<ServerConnection, TcpStream>>),
}

impl Read for Link {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Link::Plain(stream) => stream.read(buffer),
            Link::Client(stream) => stream.read(buffer),
            Link::Server(stream) => stream.read(buffer),
        }
    }
}

impl Write for Link {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Link::Plain(stream) => stream.write(bytes),
            Link::Client(stream) => stream.write(bytes),
            Link::Server(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Link::Plain(stream) => stream.flush(),
            Link::Client(stream) => stream.flush(),
            Link::Server(stream) => stream.flush(),
        }
    }
}

impl Link {
    fn socket(&self) -> &TcpStream {
        match self {
            Link::Plain(stream) => stream,
            Link::Client(stream) => &stream.sock,
            Link::Server(stream) => &stream.sock,
        }
    }

    /// Sets the read timeout.
    pub(crate) fn limit(&self, patience: Duration) -> Result<(), ConnectionError> {
        let limited = self.socket().set_read_timeout(Some(patience));
        limited.map_err(failed("waiting for a peer"))
    }

    /// Reads the next frame. Returns `None` for an empty frame, which is a heartbeat.
    pub(crate) fn read(&mut self) -> Result<Option<Vec<u8>>, ConnectionError> {
        let mut frame = Vec::new();
        self.read_into(&mut frame, &mut || ())?;
        Ok((!frame.is_empty()).then_some(frame))
    }

    /// Reads the next frame into an empty buffer, which keeps the received part after an error. Calls `on_progress`
    /// whenever a part has arrived.
    pub(crate) fn read_into(
        &mut self,
        frame: &mut Vec<u8>,
        on_progress: &mut dyn FnMut(),
    ) -> Result<(), ConnectionError> {
        read_frame(self, frame, on_progress)
    }

    /// Writes one frame.
    pub(crate) fn write(&mut self, frame: &[u8]) -> Result<(), ConnectionError> {
        let length = u32::try_from(frame.len()).ok();
        let length = length.filter(|length| *length as usize <= MAX_FRAME);
        let written = match length {
            Some(length) => self
                .write_all(&[&length.to_be_bytes(), frame].concat())
                .and_then(|()| self.flush()),
            None => Err(io::Error::other("the frame exceeds 16 MiB")),
        };
        written.map_err(failed("writing to a peer"))
    }

    /// Writes a response frame that carries the answer to a peer's request.
    pub(crate) fn answer(&mut self, answer: &[u8]) -> Result<(), ConnectionError> {
        self.write(&[&[FOUND], answer].concat())
    }

    fn expect(&mut self, expected: &'static str) -> Result<String, ConnectionError> {
        let said = self.read()?.unwrap_or_default();
        let text = String::from_utf8_lossy(&said).into_owned();
        match text
            .strip_prefix(PROTOCOL)
            .and_then(|rest| rest.strip_prefix(' '))
        {
            Some(rest) => Ok(rest.to_owned()),
            None => Err(ConnectionError::Malformed {
                found: format!("{:?}", text.chars().take(40).collect::<String>()),
                expected,
            }),
        }
    }
}

impl Shared {
    /// Connects to a peer, and checks that it reports its configured name and this node's cluster.
    pub(super) fn dial(&self, name: &str) -> Result<(Link, Permit), ConnectionError> {
        let peer = &self.peers[name];
        let timeouts = self.limits.timeouts;
        let (mut link, permit) = match &self.identity {
            Some(identity) => {
                let admit = |socket: &TcpStream| admit(&self.outgoing, socket);
                let (stream, permit) =
                    identity.connect(&peer.address, &peer.server_name, timeouts, admit)?;
                (Link::Client(Box::new(stream)), permit)
            }
            None => {
                let stream =
                    connect_loopback(&peer.address, timeouts.connect).map_err(|source| {
                        let address = peer.address.clone();
                        ConnectionError::Connect { address, source }
                    })?;
                let permit = prepare(&stream, timeouts.progress)
                    .and_then(|()| admit(&self.outgoing, &stream))
                    .map_err(failed("connecting"))?;
                (Link::Plain(stream), permit)
            }
        };
        link.write(hello(self.cluster.wait().as_ref()).as_bytes())?;
        let found = link.expect("the name of a node of this protocol")?;
        let (found, cluster) = found.split_once(IN_CLUSTER).unwrap_or((&found, ""));
        self.check_cluster(name, cluster)?;
        if found != name {
            return Err(ConnectionError::Malformed {
                found: format!("the name {found:?}"),
                expected: "its configured name",
            });
        }
        Ok((link, permit))
    }

    /// Accepts a connection from this node's cluster, and returns it with the purpose that the peer sent.
    pub(super) fn welcome(
        &self,
        socket: TcpStream,
        from: SocketAddr,
    ) -> Result<(Link, String), ConnectionError> {
        let timeouts = self.limits.timeouts;
        let mut link = match &self.identity {
            Some(identity) => Link::Server(Box::new(identity.accept(socket, timeouts)?)),
            None => {
                prepare(&socket, timeouts.progress).map_err(failed("accepting a connection"))?;
                Link::Plain(socket)
            }
        };
        let hello = link.expect("what the connection is for")?;
        let mut reply = format!("{PROTOCOL} {}", self.name);
        if let Some(cluster) = self.cluster.wait() {
            reply.extend([IN_CLUSTER, cluster.as_str()]);
        }
        // A peer of another cluster gets the reply too, so that it can report the reason.
        link.write(reply.as_bytes())?;
        let named = hello
            .strip_prefix("cluster ")
            .and_then(|rest| rest.split_once(' '));
        let (cluster, purpose) = named.unwrap_or(("", &hello));
        self.check_cluster(&from.ip().to_string(), cluster)?;
        Ok((link, purpose.to_owned()))
    }
}

fn read_frame(
    from: &mut impl Read,
    frame: &mut Vec<u8>,
    on_progress: &mut dyn FnMut(),
) -> Result<(), ConnectionError> {
    let reading = failed("reading from a peer");
    let mut length = [0; 4];
    match from.read_exact(&mut length) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            let why = "the peer closed the connection";
            return Err(reading(io::Error::new(error.kind(), why)));
        }
        Err(error) => return Err(reading(error)),
    }
    let length = u32::from_be_bytes(length) as usize;
    if length > MAX_FRAME {
        return Err(ConnectionError::Malformed {
            found: format!("a frame of {length} bytes"),
            expected: "one of at most 16 MiB",
        });
    }
    // Memory grows with the bytes received, not with the declared length.
    let mut block = vec![0; length.min(READ_BYTES)];
    while frame.len() < length {
        block.truncate(length - frame.len());
        match from.read(&mut block) {
            Ok(0) => return Err(reading(io::ErrorKind::UnexpectedEof.into())),
            Ok(read) => frame.extend_from_slice(&block[..read]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(reading(error)),
        }
        on_progress();
    }
    Ok(())
}

fn prepare(socket: &TcpStream, patience: Duration) -> io::Result<()> {
    require_loopback(&socket.peer_addr()?)?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(patience))?;
    socket.set_write_timeout(Some(patience))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_frames() {
        crate::fuzzer([&b"\0\0\0\x05frame"[..], &[0; 4]]).run(|bytes| {
            let mut frame = Vec::new();
            if read_frame(&mut &*bytes, &mut frame, &mut || ()).is_err() {
                return false;
            }
            assert!(bytes.starts_with(&crate::codec::pair(&frame, &[])));
            true
        });
    }
}
