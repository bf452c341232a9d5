//! Limits the open connections of a server, so that idle clients neither use up descriptors nor lock out others.

use std::net::{Shutdown, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread;
use std::time::{Duration, Instant};

/// The average interval at which a full server closes idle connections. It empties a backlog of 128 within a second.
const EVICTION_INTERVAL: Duration = Duration::from_millis(4);

/// The time that a full server waits for an idle connection, while answering another one will make room.
const GRACE: Duration = Duration::from_secs(1);

/// An accepted connection.
pub(super) struct Connection {
    pub(super) socket: TcpStream,
    /// The time since which the server waits for the client's request or close. It is `None` during the response.
    idle_since: Mutex<Option<Instant>>,
}

impl Connection {
    pub(super) fn idle_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.idle_since
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// A bounded set of open connections.
pub(super) struct Connections {
    open: Vec<Weak<Connection>>,
    maximum: usize,
}

impl Connections {
    pub(super) fn new(maximum: usize) -> Self {
        Self {
            open: Vec::new(),
            maximum,
        }
    }

    /// Waits until there is room, and then counts the connection until it is dropped.
    pub(super) fn admit(&mut self, socket: TcpStream) -> Arc<Connection> {
        loop {
            self.open.retain(|open| open.strong_count() > 0);
            if self.open.len() < self.maximum {
                break;
            }
            self.evict();
            thread::sleep(Duration::from_millis(1));
        }
        let idle_since = Mutex::new(Some(Instant::now()));
        let connection = Arc::new(Connection { socket, idle_since });
        self.open.push(Arc::downgrade(&connection));
        connection
    }

    /// Ends the connection that has been idle longest, unless its request may still be on the way.
    fn evict(&self) {
        let open = self.open.iter().filter_map(Weak::upgrade);
        let idle = open.filter_map(|connection| {
            let since = (*connection.idle_since())?;
            Some((since, connection))
        });
        let grace = if idle.clone().count() < self.maximum {
            GRACE
        } else {
            EVICTION_INTERVAL * self.maximum as u32
        };
        if let Some((since, oldest)) = idle.min_by_key(|(since, _)| *since)
            && since.elapsed() >= grace
        {
            // Only reading ends, so that a request that has just arrived can still be answered.
            let _ = oldest.socket.shutdown(Shutdown::Read);
            #[cfg(windows)]
            cancel_blocked_calls(&oldest.socket);
        }
    }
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
