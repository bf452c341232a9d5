//! One-way links between nodes. A link terminates TLS with the certificates of both ends, so that it
//! can cut, delay and repeat single frames.

#![expect(deprecated, reason = "the nodes use the provider of `ring` too")]

use std::io::{self, Read, Write};
use std::mem;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::Duration;

use common::proxy::{Faults, Proxy};
use concord::systems::causal::framed::first_frame;
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use super::group::Home;

/// The maximum number of bulks kept to be repeated later.
const KEPT: usize = 16;

/// Counters of the faults injected into connections and bulks.
#[derive(Default, Debug)]
pub(super) struct Mischief {
    /// Connections that were refused.
    pub(super) refused: AtomicU64,
    /// Connections cut in the middle of a bulk.
    pub(super) cut_within: AtomicU64,
    /// Connections cut after a bulk but before its confirmation.
    pub(super) cut_unconfirmed: AtomicU64,
    /// Bulks that were delayed.
    pub(super) delayed: AtomicU64,
    /// Repeated bulks that the receiver confirmed again, including old ones.
    pub(super) repeated: AtomicU64,
}

/// The link from one node to another.
pub(super) struct Link {
    proxy: Proxy,
    shared: Arc<Shared>,
}

struct Shared {
    /// The TLS configuration with which the link acts as the receiver.
    server: Arc<ServerConfig>,
    /// The TLS configuration with which the link acts as the sender.
    client: Arc<ClientConfig>,
    receiver: ServerName<'static>,
    /// The receiver's address.
    target: Mutex<Option<SocketAddr>>,
    faults: Arc<Faults>,
    passed: Mutex<Vec<Vec<u8>>>,
    mischief: Arc<Mischief>,
}

/// The fault, if any, that is injected into a bulk.
enum Fate {
    Passes,
    CutWithin,
    CutUnconfirmed,
    Repeated,
    /// The bulk passes, and an earlier bulk is repeated.
    Late,
}

type Sender = StreamOwned<ServerConnection, TcpStream>;
type Receiver = StreamOwned<ClientConnection, TcpStream>;

impl Link {
    pub(super) fn new(
        home: &Home,
        from: &str,
        to: &'static str,
        mischief: &Arc<Mischief>,
        seed: u64,
    ) -> Self {
        let shared = Arc::new(Shared {
            server: server(home, to),
            client: client(home, from),
            receiver: to
                .try_into()
                .expect("names of nodes are names of hosts here"),
            target: Mutex::default(),
            faults: Faults::new(seed),
            passed: Mutex::default(),
            mischief: Arc::clone(mischief),
        });
        let carrier = Arc::clone(&shared);
        let proxy = Proxy::new(move |socket| carrier.carry(socket));
        Self { proxy, shared }
    }

    /// Returns the address that the sender connects to.
    pub(super) fn address(&self) -> SocketAddr {
        self.proxy.address()
    }

    /// Sets the receiver's address.
    pub(super) fn lead_to(&self, target: SocketAddr) {
        *lock(&self.shared.target) = Some(target);
    }

    /// Stops injecting faults.
    pub(super) fn heal(&self) {
        self.shared.faults.heal();
    }
}

impl Shared {
    fn carry(&self, socket: TcpStream) -> io::Result<()> {
        if self.faults.one_in(10) {
            count(&self.mischief.refused);
            return Ok(());
        }
        socket.set_nodelay(true)?;
        let server = ServerConnection::new(Arc::clone(&self.server)).map_err(io::Error::other)?;
        let mut sender = Frames::new(StreamOwned::new(server, socket));
        let mut receiver = None;
        while let Some(bulk) = sender.next()? {
            let receiver = match &mut receiver {
                Some(receiver) => receiver,
                None => receiver.insert(self.dial()?),
            };
            self.pass(&bulk, &mut sender, receiver)?;
            self.keep(bulk);
        }
        sender.close();
        receiver.into_iter().for_each(Frames::close);
        Ok(())
    }

    fn dial(&self) -> io::Result<Frames<Receiver>> {
        let target = lock(&self.target).ok_or(io::ErrorKind::NotFound)?;
        let socket = TcpStream::connect(target)?;
        socket.set_nodelay(true)?;
        let client = ClientConnection::new(Arc::clone(&self.client), self.receiver.clone());
        let client = client.map_err(io::Error::other)?;
        Ok(Frames::new(StreamOwned::new(client, socket)))
    }

    /// Forwards one bulk, possibly with a fault. An error closes the connection on both sides.
    fn pass(
        &self,
        bulk: &[u8],
        sender: &mut Frames<Sender>,
        receiver: &mut Frames<Receiver>,
    ) -> io::Result<()> {
        if self.faults.one_in(3) {
            count(&self.mischief.delayed);
            sleep(Duration::from_micros(self.faults.draw(15_000)));
        }
        match self.fate() {
            Fate::Passes => sender.send(&receiver.confirmation_of(bulk)?),
            Fate::CutWithin => {
                count(&self.mischief.cut_within);
                let some = usize::try_from(self.faults.draw(bulk.len() as u64)).expect("a length");
                receiver.send(&bulk[..some])?;
                Err(cut())
            }
            Fate::CutUnconfirmed => {
                count(&self.mischief.cut_unconfirmed);
                receiver.send(bulk)?;
                if self.faults.one_in(2) {
                    receiver.next()?;
                }
                Err(cut())
            }
            Fate::Repeated => {
                let confirmation = receiver.confirmation_of(bulk)?;
                receiver.confirmation_of(bulk)?;
                count(&self.mischief.repeated);
                sender.send(&confirmation)
            }
            Fate::Late => {
                sender.send(&receiver.confirmation_of(bulk)?)?;
                if let Some(old) = self.old() {
                    receiver.confirmation_of(&old)?;
                    count(&self.mischief.repeated);
                }
                Ok(())
            }
        }
    }

    fn fate(&self) -> Fate {
        if self.faults.is_healed() {
            return Fate::Passes;
        }
        match self.faults.draw(20) {
            0 | 1 => Fate::CutWithin,
            2 | 3 => Fate::CutUnconfirmed,
            4..7 => Fate::Repeated,
            7..10 => Fate::Late,
            _ => Fate::Passes,
        }
    }

    fn keep(&self, bulk: Vec<u8>) {
        let place = usize::try_from(self.faults.draw(KEPT as u64)).expect("a small number");
        let mut passed = lock(&self.passed);
        match passed.get_mut(place) {
            Some(old) => *old = bulk,
            None => passed.push(bulk),
        }
    }

    fn old(&self) -> Option<Vec<u8>> {
        let passed = lock(&self.passed);
        let place = self.faults.draw(passed.len().max(1) as u64) as usize;
        passed.get(place).cloned()
    }
}

/// The frames of a connection.
struct Frames<S> {
    stream: S,
    read: Vec<u8>,
}

impl<S: Read + Write> Frames<S> {
    fn new(stream: S) -> Self {
        let read = Vec::new();
        Self { stream, read }
    }

    /// Returns the next frame, including its header, or `None` at the end of the stream.
    fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        loop {
            match first_frame(&self.read) {
                Ok((_, len)) => {
                    let rest = self.read.split_off(len);
                    return Ok(Some(mem::replace(&mut self.read, rest)));
                }
                Err(error) if error.code() == "truncated_frame" => {}
                Err(error) => return Err(io::Error::other(error)),
            }
            let mut block = [0; 4096];
            match self.stream.read(&mut block)? {
                0 => return Ok(None),
                some => self.read.extend(&block[..some]),
            }
        }
    }

    fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)?;
        self.stream.flush()
    }

    fn confirmation_of(&mut self, bulk: &[u8]) -> io::Result<Vec<u8>> {
        self.send(bulk)?;
        self.next()?.ok_or_else(cut)
    }
}

impl<C, D> Frames<StreamOwned<C, TcpStream>>
where
    C: std::ops::DerefMut<Target = rustls::ConnectionCommon<D>>,
    D: rustls::SideData,
{
    fn close(mut self) {
        self.stream.conn.send_close_notify();
        // The peer may have closed the connection.
        let _ = self.stream.conn.complete_io(&mut self.stream.sock);
    }
}

fn cut() -> io::Error {
    io::ErrorKind::ConnectionAborted.into()
}

fn count(times: &AtomicU64) {
    times.fetch_add(1, Ordering::SeqCst);
}

/// Locks a mutex and ignores poisoning, because a panicked thread has already failed the test.
fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A member's TLS credentials and trusted root.
struct Papers {
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

fn papers(home: &Home, name: &str) -> Papers {
    let [root, certificate, key] = home.certificates(name);
    let certificate_of = |file| CertificateDer::from_pem_file(file).expect("a certificate");
    let mut roots = RootCertStore::empty();
    roots.add(certificate_of(root)).expect("it is a root");
    Papers {
        roots: Arc::new(roots),
        chain: vec![certificate_of(certificate)],
        key: PrivateKeyDer::from_pem_file(key).expect("a key"),
    }
}

fn server(home: &Home, name: &str) -> Arc<ServerConfig> {
    let papers = papers(home, name);
    let provider = Arc::new(ring::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(papers.roots, Arc::clone(&provider));
    let verifier = verifier.build().expect("there is a root");
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring has them all")
        .with_client_cert_verifier(verifier)
        .with_single_cert(papers.chain, papers.key);
    Arc::new(config.expect("certificate and key belong together"))
}

fn client(home: &Home, name: &str) -> Arc<ClientConfig> {
    let papers = papers(home, name);
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("ring has them all")
        .with_root_certificates(papers.roots)
        .with_client_auth_cert(papers.chain, papers.key);
    Arc::new(config.expect("certificate and key belong together"))
}
