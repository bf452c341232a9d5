//! The HTTP server of the explorer and of the metrics endpoint. Each connection has one request.
//!
//! One thread drives all sockets. A route may block, so each request gets a thread of its own.

mod connections;
mod exchange;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::{Response, StatusCode};
use tokio::net::TcpListener;
use tokio::runtime::{self, Runtime};
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::task::AbortHandle;

use connections::Connections;
use exchange::{Call, Service};

/// The pause after a failed accept.
const PAUSE: Duration = Duration::from_millis(100);

/// Answers a request, given its method, with `HEAD` as `GET`, its path without the query, and its body.
type Route<'a> = dyn Fn(&str, &str, &[u8]) -> Reply + Sync + 'a;

/// The response to a request.
pub struct Reply(Response<String>);

impl Reply {
    /// Returns a successful response.
    pub fn ok(content_type: &'static str, body: String) -> Self {
        let mut response = Response::new(body);
        let content_type = HeaderValue::from_static(content_type);
        response.headers_mut().insert(CONTENT_TYPE, content_type);
        Reply(response)
    }

    /// Returns an error in plain text.
    pub fn error(status: u16, message: impl Into<String>) -> Self {
        let mut reply = Reply::ok("text/plain; charset=utf-8", message.into());
        *reply.0.status_mut() = StatusCode::from_u16(status).expect("a status has three digits");
        reply
    }

    /// Returns the error for a method other than the `allowed` ones.
    pub fn wrong_method(allowed: &'static str) -> Self {
        let mut reply = Reply::error(405, format!("allowed methods: {allowed}\n"));
        let allowed = HeaderValue::from_static(allowed);
        reply.0.headers_mut().insert(ALLOW, allowed);
        reply
    }
}

/// The hosts that a request may name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Hosts {
    /// IP addresses, `localhost`, and the name in the server's address. A web site that makes its own name resolve to
    /// the server (DNS rebinding) therefore cannot read the responses.
    Own,
    /// Any host.
    Any,
}

/// A listening socket.
pub struct Server {
    runtime: Runtime,
    address: SocketAddr,
    calls: UnboundedReceiver<Call>,
    accepting: AbortHandle,
}

impl Server {
    /// Listens on `address`. Beyond `max_connections`, a new connection replaces an idle one, or waits.
    ///
    /// # Errors
    /// If the address cannot be used.
    pub fn bind(address: &str, max_connections: usize, hosts: Hosts) -> io::Result<Self> {
        let runtime = runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        let listener = {
            let _context = runtime.enter();
            TcpListener::from_std(listener)?
        };
        let (sender, calls) = mpsc::unbounded_channel();
        let service = Service {
            calls: sender,
            hosts,
            address: address.to_owned(),
        };
        let address = listener.local_addr()?;
        let accepting = runtime.spawn(accept(listener, max_connections, Arc::new(service)));
        Ok(Self {
            runtime,
            address,
            calls,
            accepting: accepting.abort_handle(),
        })
    }

    /// Returns the address that the server listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a function that makes [`Self::serve`] return once the open connections have ended.
    pub(crate) fn stopper(&self) -> impl FnOnce() + use<> {
        let accepting = self.accepting.clone();
        move || accepting.abort()
    }

    /// Answers requests until the server is stopped. No error ends it.
    pub fn serve(mut self, route: &Route<'_>) {
        thread::scope(|scope| {
            while let Some(call) = self.runtime.block_on(self.calls.recv()) {
                // If the process lacks threads, the client gets an error for the dropped call.
                _ = thread::Builder::new().spawn_scoped(scope, move || call.answer(route));
            }
        });
    }
}

async fn accept(listener: TcpListener, max_connections: usize, service: Arc<Service>) {
    let mut connections = Connections::new(max_connections);
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            // The process lacks descriptors. Meanwhile, clients wait in the socket's backlog.
            tokio::time::sleep(PAUSE).await;
            continue;
        };
        connections.make_room().await;
        connections.spawn(|idle| Arc::clone(&service).exchange(socket, idle));
    }
}

#[cfg(test)]
mod tests;
