//! The HTTP server of the explorer and of the metrics endpoint: one thread and one request for each connection.
//!
//! The crate `tiny_http` 0.12 stops accepting forever once the process lacks file descriptors, and does not always
//! report that.

use std::fmt::Write as _;
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::net::{Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

/// Maximum size of a request's first line and headers.
const MAX_HEAD: u64 = 1 << 20;

/// Maximum `Content-Length` of a request.
const MAX_BODY: u64 = 64 << 20;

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
        let reason = if self.status == 200 { "OK" } else { "Error" };
        let mut text = format!(
            "HTTP/{version} {} {reason}\r\nConnection: close\r\nContent-Length: {}\r\n",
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
    is_stopped: AtomicBool,
}

impl Server {
    /// Listens on `address`.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub fn bind(address: &str) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        Ok(Self {
            address: listener.local_addr()?,
            listener,
            is_stopped: AtomicBool::new(false),
        })
    }

    /// Returns the address that the server listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers requests until the server is stopped. No error ends it.
    pub fn serve(&self, route: &Route<'_>) {
        thread::scope(|scope| {
            while !self.is_stopped.load(SeqCst) {
                // An error of `respond` concerns only its own client.
                let spawned = self.listener.accept().and_then(|(socket, _)| {
                    thread::Builder::new().spawn_scoped(scope, move || respond(&socket, route))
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

/// The first line and the headers of a request.
#[derive(Default)]
struct Head {
    method: String,
    target: String,
    is_http_1_0: bool,
    body_bytes: u64,
    is_chunked: bool,
    expects_continue: bool,
}

impl Head {
    /// Returns `None` if the head is malformed, too long or incomplete.
    fn read(reader: &mut dyn BufRead) -> Option<Self> {
        let mut lines = reader.take(MAX_HEAD).lines();
        let first = lines.next()?.ok()?;
        let mut words = first.split_ascii_whitespace();
        let mut head = Self {
            method: words.next()?.to_owned(),
            target: words.next()?.to_owned(),
            is_http_1_0: words.next()?.strip_prefix("HTTP/")? != "1.1",
            ..Self::default()
        };
        loop {
            let line = lines.next()?.ok()?.to_ascii_lowercase();
            if line.is_empty() {
                return Some(head);
            }
            let (name, value) = line.split_once(':')?;
            match name {
                "content-length" => head.body_bytes = value.trim().parse().ok()?,
                "transfer-encoding" => head.is_chunked = true,
                "expect" => head.expects_continue = value.trim() == "100-continue",
                _ => {}
            }
        }
    }
}

/// Answers the first request of a connection.
fn respond(mut socket: &TcpStream, route: &Route<'_>) -> io::Result<()> {
    socket.set_read_timeout(Some(TIMEOUT))?;
    socket.set_write_timeout(Some(TIMEOUT))?;
    let mut reader = BufReader::new(socket);
    // A browser opens connections in advance, and would take an error for the answer to its next request.
    if reader.fill_buf()?.is_empty() {
        return Ok(());
    }
    let head = Head::read(&mut reader);
    let reply = match &head {
        None => Reply::error(400, "malformed request\n"),
        Some(head) if head.body_bytes > MAX_BODY => Reply::error(413, "the request is too large\n"),
        Some(head) => {
            if head.expects_continue {
                socket.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
            }
            let method = if head.method == "HEAD" {
                "GET"
            } else {
                &head.method
            };
            let body: &mut dyn Read = if head.is_chunked {
                &mut chunked_transfer::Decoder::new(&mut reader)
            } else {
                &mut reader.by_ref().take(head.body_bytes)
            };
            route(method, path(&head.target), body)
        }
    };
    socket.write_all(reply.encode(&head.unwrap_or_default()).as_bytes())?;
    socket.shutdown(Shutdown::Write)?;
    // A close with unread input could make the client lose the response.
    io::copy(&mut reader.take(MAX_BODY), &mut io::sink())?;
    Ok(())
}

/// Returns the path of a request target, which is a whole URL in requests meant for a proxy.
fn path(target: &str) -> &str {
    let target = target.split_once('?').map_or(target, |(path, _)| path);
    match target.strip_prefix("http://") {
        Some(url) => url.find('/').map_or("/", |start| &url[start..]),
        None => target,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_reads_every_framing_of_a_body_and_stops() {
        let server = Server::bind("127.0.0.1:0").unwrap();
        let ask = |rest: &str| {
            let mut socket = TcpStream::connect(server.address()).unwrap();
            write!(socket, "POST / HTTP/1.1\r\n{rest}").unwrap();
            io::read_to_string(socket).unwrap()
        };
        let answers = thread::scope(|scope| {
            scope.spawn(|| {
                server
                    .serve(&|_, _, body| Reply::ok("text/plain", io::read_to_string(body).unwrap()))
            });
            let _idle = TcpStream::connect(server.address()).unwrap();
            let answers = [
                "content-LENGTH: 3\r\n\r\nabcdef",
                "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n",
                "Expect: 100-continue\r\nContent-Length: 3\r\n\r\nabc",
                "Content-Length: x\r\n\r\n",
            ]
            .map(ask);
            server.stop();
            answers
        });
        for answer in &answers[..3] {
            assert!(answer.ends_with("\r\n\r\nabc"), "{answer}");
        }
        assert!(answers[2].starts_with("HTTP/1.1 100"), "{answers:?}");
        assert!(answers[3].starts_with("HTTP/1.1 400"), "{answers:?}");
    }

    #[test]
    fn fuzz_request_heads() {
        let samples = [
            "GET / HTTP/1.0\r\n\r\n",
            "POST /walk HTTP/1.1\r\nContent-Length: 2\r\n\r\n",
        ];
        fuzzer::Fuzzer::new(samples).run_text(|text| Head::read(&mut text.as_bytes()).is_some());
    }

    #[test]
    fn fuzz_request_targets() {
        let samples = ["/metrics", "/metrics?a=/é?", "http://host:1/metrics?a"];
        fuzzer::Fuzzer::new(samples).run_text(|target| {
            assert!(!path(target).contains('?'));
            path(target) == "/metrics"
        });
    }
}
