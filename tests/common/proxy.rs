//! Loopback proxies that slow down, redirect or break connections.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Accepts connections until it is dropped.
pub struct Proxy {
    address: SocketAddr,
    closed: Arc<AtomicBool>,
    acceptor: Option<JoinHandle<()>>,
}

impl Proxy {
    /// Runs `forward` on a new thread for each connection. An error closes only that connection.
    pub fn new(forward: impl Fn(TcpStream) -> io::Result<()> + Clone + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let address = listener.local_addr().expect("the listener is bound");
        let closed = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&closed);
        let acceptor = thread::spawn(move || {
            let incoming = listener
                .incoming()
                .take_while(|_| !stop.load(Ordering::SeqCst));
            for socket in incoming.flatten() {
                let forward = forward.clone();
                thread::spawn(move || forward(socket));
            }
        });
        Self {
            address,
            closed,
            acceptor: Some(acceptor),
        }
    }

    /// Forwards to `target` at most `rate` bytes per second, in each direction of each connection.
    pub fn throttled(target: SocketAddr, rate: Arc<AtomicU64>) -> Self {
        Self::new(move |client| {
            let server = TcpStream::connect(target)?;
            let forward = |mut from: &TcpStream, mut to: &TcpStream| {
                to.set_nodelay(true)?;
                let mut block = [0; 64];
                while let Ok(read @ 1..) = from.read(&mut block) {
                    thread::sleep(Duration::from_micros(
                        1_000_000 * read as u64 / rate.load(Ordering::SeqCst),
                    ));
                    to.write_all(&block[..read])?;
                }
                to.shutdown(Shutdown::Both)
            };
            thread::scope(|scope| {
                scope.spawn(|| forward(&client, &server));
                forward(&server, &client)
            })
        })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.closed.store(true, Ordering::SeqCst);
        // Wakes the acceptor. Open connections close when their nodes exit.
        if TcpStream::connect(self.address).is_ok() {
            let joined = self.acceptor.take().map(JoinHandle::join);
            assert!(thread::panicking() || !matches!(joined, Some(Err(_))));
        }
    }
}

/// A fixed address that forwards to a changing target, so that nodes can listen on any free port.
pub struct Link {
    proxy: Proxy,
    route: Arc<Mutex<Route>>,
    meter: Arc<Meter>,
}

/// Counts and limits the traffic of a link.
#[derive(Default)]
struct Meter {
    quota: Mutex<Option<usize>>,
    bytes: AtomicU64,
    /// The quota at which each broken connection ended.
    breaks: Mutex<Vec<usize>>,
}

impl Meter {
    /// Forwards one direction of a connection, until it ends or exceeds the quota.
    fn forward(&self, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        let mut block = vec![0; 1 << 16];
        let mut used = 0;
        while let read @ 1.. = from.read(&mut block)? {
            let quota = *self.quota.lock().expect("not poisoned");
            let len = quota.map_or(read, |quota| read.min(quota.saturating_sub(used)));
            used = if quota.is_some() { used + len } else { 0 };
            self.bytes.fetch_add(len as u64, Ordering::SeqCst);
            to.write_all(&block[..len])?;
            if len < read {
                self.breaks.lock().expect("not poisoned").extend(quota);
                break;
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Route {
    target: Option<SocketAddr>,
    clients: Vec<Weak<TcpStream>>,
}

impl Default for Link {
    /// Returns a link without a target.
    fn default() -> Self {
        let route = Arc::new(Mutex::new(Route::default()));
        let shared = Arc::clone(&route);
        let meter = Arc::new(Meter::default());
        let shared_meter = Arc::clone(&meter);
        let proxy = Proxy::new(move |client| {
            let client = Arc::new(client);
            let mut route = shared.lock().expect("not poisoned");
            let Some(target) = route.target else {
                return Ok(());
            };
            // Under the lock, because another process may get the port once the target has changed.
            let server = TcpStream::connect(target)?;
            route.clients.push(Arc::downgrade(&client));
            drop(route);
            let forward = |from: &TcpStream, to: &TcpStream| {
                // The nodes see any error as a closed connection.
                let _ = to.set_nodelay(true);
                let _ = shared_meter.forward(from, to);
                let _ = to.shutdown(Shutdown::Both);
            };
            thread::scope(|scope| {
                scope.spawn(|| forward(&client, &server));
                forward(&server, &client);
            });
            Ok(())
        });
        Self {
            proxy,
            route,
            meter,
        }
    }
}

impl Link {
    pub fn address(&self) -> SocketAddr {
        self.proxy.address()
    }

    /// Sets the target of new connections. Without a target, they are closed at once.
    pub fn set_target(&self, target: Option<SocketAddr>) {
        self.route.lock().expect("not poisoned").target = target;
    }

    /// Breaks each connection once it has carried this many bytes in one direction. Bytes that it carried without a
    /// quota do not count.
    pub fn set_quota(&self, quota: Option<usize>) {
        *self.meter.quota.lock().expect("not poisoned") = quota;
    }

    /// Returns the number of bytes forwarded so far, in both directions together.
    pub fn bytes(&self) -> u64 {
        self.meter.bytes.load(Ordering::SeqCst)
    }

    /// Returns the quota of each connection that a quota has broken.
    pub fn breaks(&self) -> Vec<usize> {
        self.meter.breaks.lock().expect("not poisoned").clone()
    }

    /// Sets the target and closes all open connections.
    pub fn reset(&self, target: Option<SocketAddr>) {
        let mut route = self.route.lock().expect("not poisoned");
        route.target = target;
        for client in route.clients.drain(..).filter_map(|weak| weak.upgrade()) {
            // This fails only if the connection is already closed.
            let _ = client.shutdown(Shutdown::Both);
        }
    }
}
