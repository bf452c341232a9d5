//! A blocking accept loop that serves each connection on its own thread.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::sockets::{EVICTION_PAUSE, Permit, Sockets};
use crate::threads::{Stop, locked, spawn};

/// The transport-specific part of a [`Listener`].
pub(crate) trait Service: Send + Sync {
    /// Returns the signal that ends the accept loop.
    fn stop(&self) -> &Stop;

    /// Registers an accepted socket. Override it to set socket options first.
    fn admit(&self, sockets: &Arc<Sockets>, socket: &TcpStream) -> io::Result<Permit> {
        sockets.admit(socket)
    }

    /// Serves one connection until it ends. A new connection may replace it until [`Permit::establish`] is called.
    fn serve(&self, socket: TcpStream, from: SocketAddr, permit: &Permit);

    /// Called when an accepted connection is closed unserved, except during shutdown.
    fn rejected(&self, from: SocketAddr, error: io::Error);

    /// Called when `accept` fails. The loop retries as soon as this returns, so it should pause.
    fn accept_failed(&self, error: &io::Error);
}

/// A handle to an accept loop. Dropping it leaves the loop running.
pub(crate) struct Listener {
    pub(crate) address: SocketAddr,
    connections: Arc<Sockets>,
    acceptor: Mutex<Option<JoinHandle<()>>>,
}

impl Listener {
    /// Starts accepting. Beyond `max_connections`, a connection replaces one that is not established, or is closed.
    pub(crate) fn start(
        listener: TcpListener,
        max_connections: usize,
        service: Arc<dyn Service>,
    ) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let connections = Sockets::new(max_connections);
        let sockets = Arc::clone(&connections);
        let acceptor = spawn("acceptor", move || accept(&listener, &sockets, &service))?;
        Ok(Self {
            address,
            connections,
            acceptor: Mutex::new(Some(acceptor)),
        })
    }

    /// Shuts down all accepted connections and refuses new ones.
    pub(crate) fn disconnect(&self) {
        self.connections.close();
    }

    /// Waits for the loop and all connections to end. Set [`Service::stop`] first. Idempotent.
    pub(crate) fn join(&self) {
        let acceptor = locked(&self.acceptor).take();
        if let Some(acceptor) = acceptor {
            // Only a connection wakes `accept`, and connecting fails while no descriptor is free.
            let address = connectable(self.address);
            while !acceptor.is_finished() {
                let _ = TcpStream::connect_timeout(&address, Duration::from_secs(1));
                thread::sleep(Duration::from_millis(1));
            }
            let _ = acceptor.join();
        }
        self.connections.wait_until_empty();
    }
}

/// Accepts connections until shutdown. No error ends the loop (causal spec, D21).
fn accept(listener: &TcpListener, sockets: &Arc<Sockets>, service: &Arc<dyn Service>) {
    while !service.stop().is_set() {
        let accepted = listener.accept();
        let Ok((socket, from)) = accepted.inspect_err(|error| service.accept_failed(error)) else {
            continue;
        };
        while sockets.evict().is_continue() {
            thread::sleep(EVICTION_PAUSE);
        }
        let spawned = service.admit(sockets, &socket).and_then(|permit| {
            let service = Arc::clone(service);
            spawn("connection", move || {
                service.serve(socket, from, &permit);
                // Drop the permit last, so that `join` returns only after the service is released.
                drop(service);
                drop(permit);
            })
        });
        if let (Err(error), false) = (spawned, service.stop().is_set()) {
            service.rejected(from, error);
        }
    }
}

/// Replaces a wildcard address with the loopback address.
fn connectable(mut address: SocketAddr) -> SocketAddr {
    match address {
        SocketAddr::V4(at) if at.ip().is_unspecified() => {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        SocketAddr::V6(at) if at.ip().is_unspecified() => {
            address.set_ip(Ipv6Addr::LOCALHOST.into());
        }
        _ => {}
    }
    address
}
