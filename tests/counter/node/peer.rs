//! A simulated peer of a counter node, written independently of the node's codec.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs};

use concord_counter::transfer::{Incarnation, Version};

use common::served::PATIENCE;

/// A connection on which a counter node receives.
///
/// A real peer also opens a connection on which the node sends, which makes the node publish its commits.
#[derive(Debug)]
pub(crate) struct Peer(TcpStream);

impl Peer {
    /// Connects to a node as an incarnation of the peer `name`.
    pub(crate) fn connect(
        node: impl ToSocketAddrs,
        name: &str,
        incarnation: Incarnation,
    ) -> io::Result<Self> {
        const DIALER_SENDS: u8 = 1;
        let socket = TcpStream::connect(node)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let mut handshake = b"concord-state/1".to_vec();
        handshake.push(DIALER_SENDS);
        handshake.extend(incarnation.to_be_bytes());
        handshake.extend(name.as_bytes());
        let mut peer = Self(socket);
        peer.ask(b"concord-peers/1 ask")?;
        peer.ask(&handshake)?;
        Ok(peer)
    }

    /// Sends a frame, and returns the reply.
    pub(crate) fn ask(&mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        self.0.write_all(&framed(request))?;
        let mut len = [0; 4];
        self.0.read_exact(&mut len)?;
        let mut reply = vec![0; u32::from_be_bytes(len) as usize];
        self.0.read_exact(&mut reply)?;
        Ok(reply)
    }

    /// Sends entries with ascending keys, and returns once they are merged.
    pub(crate) fn send(
        &mut self,
        entries: impl Iterator<Item = (impl AsRef<str>, Version)>,
    ) -> io::Result<()> {
        const MERGE_WITHOUT_DEPTH: u8 = 2;
        let mut message = vec![MERGE_WITHOUT_DEPTH];
        for (key, version) in entries {
            message.extend(framed(key.as_ref().as_bytes()));
            message.extend(version.priority.to_be_bytes());
            message.extend(version.total.to_be_bytes());
        }
        self.ask(&message).map(drop)
    }
}

/// Returns `bytes` after their length.
pub(crate) fn framed(bytes: &[u8]) -> Vec<u8> {
    let len = u32::try_from(bytes.len()).expect("a frame is below 4 GiB");
    [&len.to_be_bytes(), bytes].concat()
}
