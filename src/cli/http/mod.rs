//! The HTTP server of the explorer and of the metrics endpoint: one thread and one request for each connection.
//!
//! The crate `tiny_http` 0.12 stops accepting forever once the process lacks file descriptors, and does not always
//! report that.

mod connections;
mod request;

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use connections::{Connection, Connections};
use request::{Head, MAX_BODY, path};

/// The time after which a client that neither sends nor reads is disconnected.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a failed accept.
const PAUSE: Duration = Duration::from_millis(100);

/// Answers a request, given its method, with `HEAD` as `GET`, its path without the query, and its body.
type Route<'a> = dyn Fn(&str, &str, &mut dyn Read) -> Reply + Sync + 'a;

/// The response to a request.
pub struct Reply {
    status: u16,
    headers: Vec<(&'static str, &'static str)>,
    body: String,
}

impl Reply {
    /// Returns a successful response.
    pub fn ok(content_type: &'static str, body: String) -> Self {
        Reply {
            status: 200,
            headers: vec![("Content-Type", content_type)],
            body,
        }
    }

    /// Returns an error in plain text.
    pub fn error(status: u16, message: impl Into<String>) -> Self {
        Reply {
            status,
            ..Reply::ok("text/plain; charset=utf-8", message.into())
        }
    }

    /// Returns the error for a method other than the `allowed` ones.
    pub fn wrong_method(allowed: &'static str) -> Self {
        let mut reply = Reply::error(405, format!("allowed methods: {allowed}\n"));
        reply.headers.push(("Allow", allowed));
        reply
    }

    /// Returns the whole response to a request with this head.
    fn encode(&self, request: &Head) -> String {
        let version = if request.is_http_1_0 { "1.0" } else { "1.1" };
        let reason = match self.status {
            200 => "OK",
            400 => "Bad Request",
            404 => "Not Found",
            405 => "Method Not Allowed",
            _ => "Error",
        };
        // `httpdate` panics on a time before 1970.
        let date = httpdate::fmt_http_date(SystemTime::now().max(UNIX_EPOCH));
        let mut text = format!(
            "HTTP/{version} {} {reason}\r\nDate: {date}\r\nConnection: close\r\nContent-Length: {}\r\n",
            self.status,
            self.body.len()
        );
        for (name, value) in &self.headers {
            let _ = write!(text, "{name}: {value}\r\n");
        }
        text += "\r\n";
        if request.method != "HEAD" {
            text += &self.body;
        }
        text
    }
}

/// A listening socket.
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    max_connections: usize,
    is_stopped: AtomicBool,
}

impl Server {
    /// Listens on `address`. Beyond `max_connections`, a new connection replaces an idle one, or waits.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub fn bind(address: &str, max_connections: usize) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        Ok(Self {
            address: listener.local_addr()?,
            listener,
            max_connections,
            is_stopped: AtomicBool::new(false),
        })
    }

    /// Returns the address that the server listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers requests until the server is stopped. No error ends it.
    pub fn serve(&self, route: &Route<'_>) {
        let mut connections = Connections::new(self.max_connections);
        thread::scope(|scope| {
            while !self.is_stopped.load(SeqCst) {
                // An error of `respond` concerns only its own client.
                let spawned = self.listener.accept().and_then(|(socket, _)| {
                    let connection = connections.admit(socket);
                    thread::Builder::new().spawn_scoped(scope, move || respond(&connection, route))
                });
                if spawned.is_err() {
                    // The process lacks descriptors or threads. Meanwhile, clients wait in the socket's backlog.
                    thread::sleep(PAUSE);
                }
            }
        });
    }

    /// Makes [`Self::serve`] return once its open connections have ended.
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, SeqCst);
        let mut address = self.address;
        if address.ip().is_unspecified() {
            address.set_ip(match address {
                SocketAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
                SocketAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
            });
        }
        // Only a connection ends a waiting accept.
        let _ = TcpStream::connect(address);
    }
}

/// Answers the first request of a connection.
fn respond(connection: &Connection, route: &Route<'_>) -> io::Result<()> {
    let mut socket = &connection.socket;
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    let mut reader = BufReader::new(socket);
    // A browser opens connections in advance, and would take an error for the answer to its next request.
    if reader.fill_buf()?.is_empty() {
        return Ok(());
    }
    let mut head = Head::default();
    let parsed = head.read(&mut reader);
    *connection.idle_since() = None;
    let reply = match parsed {
        Err(refusal) => refusal,
        Ok(()) => {
            if head.expects_continue {
                socket.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
            }
            let method = if head.method == "HEAD" {
                "GET"
            } else {
                &head.method
            };
            route(method, path(&head.target), &mut head.body(&mut reader))
        }
    };
    socket.write_all(reply.encode(&head).as_bytes())?;
    socket.shutdown(Shutdown::Write)?;
    *connection.idle_since() = Some(Instant::now());
    // A close with unread input could make the client lose the response.
    io::copy(&mut reader.take(MAX_BODY), &mut io::sink())?;
    Ok(())
}

#[cfg(test)]
mod tests;
