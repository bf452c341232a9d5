//! Reads the request of one connection, passes it to the route, and writes the response.

use std::convert::Infallible;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use hyper::body::{Body as _, Incoming};
use hyper::header::HOST;
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::io::{self, AsyncReadExt as _};
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;
use tokio_io_timeout::TimeoutStream;

use super::connections::Idle;
use super::{Hosts, Reply, Route};

/// The time after which a client that neither sends nor reads is disconnected.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of a request's body. A long walk of the explorer takes a few kilobytes.
pub(super) const MAX_BODY: u64 = 4 << 20;

/// The maximum number of bytes that are discarded after the response.
const MAX_UNREAD: u64 = 64 << 20;

/// A whole request that waits for its route.
pub(super) struct Call {
    head: Parts,
    body: Vec<u8>,
    reply: oneshot::Sender<Reply>,
}

impl Call {
    pub(super) fn answer(self, route: &Route<'_>) {
        let method = match self.head.method.as_str() {
            "HEAD" => "GET",
            method => method,
        };
        let reply = route(method, self.head.uri.path(), &self.body);
        // The client may have left.
        _ = self.reply.send(reply);
    }
}

/// The state that the connections of a server share.
pub(super) struct Service {
    pub(super) calls: UnboundedSender<Call>,
    pub(super) hosts: Hosts,
    /// The address as the user gave it.
    pub(super) address: String,
}

impl Service {
    /// Answers the first request of a connection. An error concerns only its own client.
    pub(super) async fn exchange(self: Arc<Self>, socket: TcpStream, idle: Idle) {
        let mut socket = TimeoutStream::new(socket);
        socket.set_read_timeout(Some(TIMEOUT));
        socket.set_write_timeout(Some(TIMEOUT));
        let mut socket = pin!(socket);
        let service = service_fn(|request| self.respond(request, &idle));
        let connection = http1::Builder::new()
            .keep_alive(false)
            .half_close(true)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(socket.as_mut()), service);
        if connection.await.is_err_and(|error| !error.is_parse()) {
            return;
        }
        idle.start();
        // A close with unread input could make the client lose the response.
        _ = io::copy(&mut socket.take(MAX_UNREAD), &mut io::sink()).await;
    }

    async fn respond(
        &self,
        request: Request<Incoming>,
        idle: &Idle,
    ) -> Result<Response<String>, Infallible> {
        let (head, body) = request.into_parts();
        if self.hosts == Hosts::Own && !self.is_addressed_by(&head) {
            let message = "unknown host: use an IP address, `localhost` or the name in --addr\n";
            return Ok(Reply::error(403, message).0);
        }
        let body = match read(body).await {
            Ok(body) => body,
            Err(refusal) => return Ok(refusal.0),
        };
        idle.stop();
        let (reply, replied) = oneshot::channel();
        _ = self.calls.send(Call { head, body, reply });
        let failed = |_| Reply::error(500, "the request could not be answered\n");
        Ok(replied.await.unwrap_or_else(failed).0)
    }

    /// Returns whether each host that the request names is one of [`Hosts::Own`]. A browser always names one.
    fn is_addressed_by(&self, head: &Parts) -> bool {
        let mut headers = head.headers.get_all(HOST).iter();
        let is_own = |authority: &Authority| is_own(authority.host(), &self.address);
        head.uri.authority().is_none_or(is_own)
            && headers.all(|host| Authority::try_from(host.as_bytes()).is_ok_and(|it| is_own(&it)))
    }
}

/// Returns whether no stranger can point `host` at the server. The port is ignored, because a tunnel changes it.
pub(super) fn is_own(host: &str, address: &str) -> bool {
    let host = host.to_ascii_lowercase();
    let name = address.rsplit_once(':').map_or(address, |(name, _)| name);
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
        || host.rsplit('.').next() == Some("localhost")
        || host.eq_ignore_ascii_case(name)
}

/// Reads a whole body. It refuses a declared length that is too large without waiting for the content.
async fn read(mut body: Incoming) -> Result<Vec<u8>, Reply> {
    let mut bytes = Vec::new();
    while body.size_hint().lower().saturating_add(bytes.len() as u64) <= MAX_BODY {
        match poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Some(Err(error)) => return Err(Reply::error(400, format!("{error}\n"))),
            None => return Ok(bytes),
        }
    }
    Err(Reply::error(413, "the request is too large\n"))
}
