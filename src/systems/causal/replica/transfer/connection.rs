//! The size of the pieces on one connection.

use serde::Serialize;

use super::Packet;
use crate::Node;

/// The window with which a node begins a connection, in bytes. It is about as large as the TLS handshake.
pub const MIN_WINDOW: usize = 1 << 10;

/// The maximum size of a piece, in bytes.
pub const MAX_WINDOW: usize = 4 << 20;

/// How long a round trip took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Pace {
    Fast,
    /// A much longer round trip would time out.
    Slow,
}

/// The dialer's state of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Connection {
    pub(super) peer: Node,
    /// The incarnation that has answered on this connection.
    pub(super) incarnation: Option<u64>,
    window: usize,
    min_window: usize,
    max_window: usize,
}

impl Connection {
    /// Returns the state of a new connection to `peer`, whose window starts at `min_window` bytes.
    pub const fn new(peer: Node, min_window: usize) -> Self {
        Self {
            peer,
            incarnation: None,
            window: min_window,
            min_window,
            max_window: MAX_WINDOW,
        }
    }

    /// Replaces [`MAX_WINDOW`], so that a model reaches it.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_max_window(self, max_window: usize) -> Self {
        Self { max_window, ..self }
    }

    /// Returns the member that was dialed.
    pub const fn peer(&self) -> Node {
        self.peer
    }

    /// Returns the maximum size of the next piece in either direction.
    pub const fn window(&self) -> usize {
        self.window
    }

    /// Returns whether the peer has answered on this connection.
    pub const fn has_answered(&self) -> bool {
        self.incarnation.is_some()
    }

    /// Records a round trip, and returns whether it carried a piece.
    pub fn record(&mut self, request: &Packet, reply: &Packet, pace: Pace) -> bool {
        self.incarnation = reply.update.incarnation();
        let carried = request.trailer.piece.len().max(reply.trailer.piece.len());
        if pace == Pace::Slow {
            self.window = self.min_window.max(self.window / 2);
        } else if carried >= self.window / 2 {
            // A break loses the piece in flight, so a piece has at most a quarter of the bytes that have got through.
            // A much smaller piece says nothing about the time that a whole window takes.
            self.window = self.max_window.min(self.window + carried / 4);
        }
        carried > 0
    }
}
