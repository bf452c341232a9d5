//! Tracks open sockets for connection limits and shutdown, and detects dead peers.

use std::io;
use std::net::{Shutdown, TcpStream};
use std::ops::ControlFlow;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};

use crate::threads::locked;

/// Idle time before the first keepalive probe, and the interval between probes.
const KEEP_ALIVE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(10));

/// Maximum time that sent data may stay unacknowledged. No probes are sent meanwhile.
#[cfg(any(target_os = "android", target_os = "linux"))]
const UNACKNOWLEDGED: Duration = Duration::from_secs(60);

/// The pause between calls of [`Sockets::evict`].
pub(crate) const EVICTION_PAUSE: Duration = Duration::from_millis(1);

/// Shuts down both directions, and wakes the threads that are blocked on the socket.
pub(crate) fn shut_down(socket: &TcpStream) {
    // Fails harmlessly if the peer has already closed the connection.
    let _ = socket.shutdown(Shutdown::Both);
    // The shutdown comes first, so that no new call can block.
    #[cfg(windows)]
    cancel_blocked_calls(socket);
}

/// Ends the calls that are blocked on a socket. On Windows, a shutdown affects only later calls.
#[cfg(windows)]
#[expect(unsafe_code, reason = "the standard library cannot cancel a call")]
fn cancel_blocked_calls(socket: &TcpStream) {
    use std::os::windows::io::AsRawSocket as _;
    use windows_sys::Win32::System::IO::CancelIoEx;

    // SAFETY: The borrow keeps the handle open, and a null pointer selects all of its operations.
    unsafe { CancelIoEx(socket.as_raw_socket() as _, std::ptr::null()) };
}

/// A bounded set of open connections.
#[derive(Debug)]
pub(crate) struct Sockets {
    limit: usize,
    open: Mutex<Open>,
    /// Notified when a permit is dropped.
    left: Condvar,
}

#[derive(Debug, Default)]
struct Open {
    /// The connections, oldest first.
    sockets: Vec<Registered>,
    next: u64,
    /// Whether new connections are refused.
    closed: bool,
}

#[derive(Debug)]
struct Registered {
    number: u64,
    socket: TcpStream,
    /// Whether the other side has shown that it is a peer.
    is_established: bool,
}

/// A guard that keeps a connection registered in [`Sockets`] until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    sockets: Arc<Sockets>,
    number: u64,
}

impl Sockets {
    pub(crate) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self {
            limit,
            open: Mutex::default(),
            left: Condvar::new(),
        })
    }

    /// Registers a connection. Fails if the set is full or closed.
    pub(crate) fn admit(self: &Arc<Self>, socket: &TcpStream) -> io::Result<Permit> {
        self.admit_copy(socket.try_clone()?)
    }

    /// Registers a connection like [`Self::admit`], given a copy of its descriptor.
    pub(crate) fn admit_copy(self: &Arc<Self>, socket: TcpStream) -> io::Result<Permit> {
        let mut open = locked(&self.open);
        if open.closed || open.sockets.len() >= self.limit {
            let why = if open.closed {
                "the node stops"
            } else {
                "too many connections"
            };
            return Err(io::Error::new(io::ErrorKind::ConnectionRefused, why));
        }
        let number = open.next;
        open.next += 1;
        open.sockets.push(Registered {
            number,
            socket,
            is_established: false,
        });
        Ok(Permit {
            sockets: Arc::clone(self),
            number,
        })
    }

    /// If the set is full, shuts down the oldest connection that is not established, so that idle sockets cannot lock
    /// out a peer. Breaks once there is room, or no such connection. Until then, pause and call it again: the
    /// descriptors are free only when the connection's thread has noticed.
    pub(crate) fn evict(&self) -> ControlFlow<()> {
        let open = locked(&self.open);
        if open.sockets.len() >= self.limit
            && let Some(oldest) = open.sockets.iter().find(|entry| !entry.is_established)
        {
            shut_down(&oldest.socket);
            return ControlFlow::Continue(());
        }
        ControlFlow::Break(())
    }

    /// Shuts down every connection, which wakes blocked reads and writes, and refuses new ones.
    pub(crate) fn close(&self) {
        let mut open = locked(&self.open);
        open.closed = true;
        for Registered { socket, .. } in &open.sockets {
            shut_down(socket);
        }
    }

    /// Waits until every permit is dropped.
    pub(crate) fn wait_until_empty(&self) {
        let mut open = locked(&self.open);
        while !open.sockets.is_empty() {
            open = self.left.wait(open).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl Permit {
    /// Notes that the other side is a peer, which protects the connection from [`Sockets::evict`].
    pub(crate) fn establish(&self) {
        for entry in &mut locked(&self.sockets.open).sockets {
            entry.is_established |= entry.number == self.number;
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        locked(&self.sockets.open)
            .sockets
            .retain(|entry| entry.number != self.number);
        self.sockets.left.notify_all();
    }
}

/// Makes the OS close the connection if the peer disappears, whether or not data is in flight.
pub(crate) fn enable_keepalive(socket: &SockRef<'_>) -> io::Result<()> {
    let (silence, pause) = KEEP_ALIVE;
    let keep_alive = TcpKeepalive::new().with_time(silence).with_interval(pause);
    socket.set_tcp_keepalive(&keep_alive)?;
    // Other systems have their own limit of several minutes.
    #[cfg(any(target_os = "android", target_os = "linux"))]
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED))?;
    Ok(())
}

#[cfg(test)]
#[cfg(any(target_os = "android", target_os = "linux"))]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn keepalive_also_sets_the_tcp_user_timeout() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let socket = TcpStream::connect(address).expect("it listens");
        let socket = SockRef::from(&socket);
        enable_keepalive(&socket).expect("the system can");
        assert!(socket.keepalive().expect("readable"));
        let limit = socket.tcp_user_timeout().expect("readable");
        assert_eq!(limit, Some(UNACKNOWLEDGED));
    }
}
