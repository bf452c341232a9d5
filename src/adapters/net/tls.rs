//! Mutual TLS between nodes.
//!
//! A peer without a certificate signed by a configured root exchanges no data with the node. A failing connection
//! affects no other, whatever bytes it sends. This relies on rustls with ring, and assumes that the roots sign only for
//! members of the group.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, InvalidDnsNameError, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, ConnectionCommon, RootCertStore, ServerConfig,
    ServerConnection, SideData, StreamOwned,
};
use thiserror::Error;
use x509_parser::extensions::GeneralName;

use super::dialer::connect;

/// The address and TLS server name of a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Peer {
    /// Host and port.
    pub address: String,
    /// The name that the peer's certificate must contain.
    pub server_name: String,
}

impl Peer {
    /// Parses `HOST:PORT` or `HOST:PORT,SERVER_NAME`. The server name defaults to the host.
    pub fn parse(text: &str) -> Option<Self> {
        let (address, server_name) = match text.split_once(',') {
            Some((address, server_name)) => (address, server_name),
            None => (text, text.rsplit_once(':')?.0),
        };
        Some(Self {
            address: address.to_owned(),
            server_name: server_name.trim_matches(['[', ']']).to_owned(),
        })
    }
}

/// The timeouts of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// The timeout for connecting, for each address that a name resolves to.
    pub connect: Duration,
    /// The timeout for the whole handshake.
    pub handshake: Duration,
    /// The timeout for each read or write during a transfer.
    pub progress: Duration,
    /// The maximum idle time between transfers.
    pub idle: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(3),
            handshake: Duration::from_secs(5),
            progress: Duration::from_secs(20),
            idle: Duration::from_secs(60),
        }
    }
}

/// An error loading certificates or a key.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum IdentityError {
    /// A file cannot be read as PEM.
    #[error("{file}: {source}; expected {expected} in PEM; nothing was changed")]
    Pem {
        file: PathBuf,
        /// The expected contents of the file.
        expected: &'static str,
        source: rustls::pki_types::pem::Error,
    },
    /// The root file holds no certificate.
    #[error("{file}: {found} certificates, expected at least one root in PEM; nothing was changed")]
    Roots {
        file: PathBuf,
        /// The number of certificates in the file.
        found: usize,
    },
    /// The certificate, key and root do not match.
    #[error(
        "{file}: {why}; expected a certificate with its key, and the root; nothing was changed"
    )]
    Unusable {
        /// The offending file.
        file: PathBuf,
        why: String,
    },
}

/// The error that ended a connection.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConnectionError {
    /// The peer's name does not resolve, or none of its addresses answers.
    #[error("{address}: cannot be connected: {source}")]
    Connect {
        /// The peer's address, as configured.
        address: String,
        source: io::Error,
    },
    /// The server name is invalid.
    #[error("invalid server name {name:?}: {source}")]
    ServerName {
        name: String,
        source: InvalidDnsNameError,
    },
    /// The handshake, or reading or writing after it, failed.
    #[error("{task}: {source}")]
    Io {
        /// The operation that failed.
        task: &'static str,
        source: io::Error,
    },
    /// The peer sent an invalid frame or unexpected contents.
    #[error("the peer sent {found}, expected {expected}")]
    Malformed {
        /// A description of the received data.
        found: String,
        /// A description of the expected data.
        expected: &'static str,
    },
    /// The peer's certificate does not name the intended node, or the node that the peer claims to be.
    #[error("the peer's certificate is for {found}, expected one for {expected}")]
    OtherNode {
        /// The names in the certificate.
        found: String,
        /// The expected name.
        expected: String,
    },
    /// The peer refused to store a bulk (a batch of `causal` messages), and replied with this status.
    #[error("the peer refused the bulk with status {0}, expected 0")]
    Refused(u32),
    /// The peer belongs to another cluster.
    #[error(transparent)]
    Cluster(crate::cluster::ClusterError),
}

/// A node's TLS identity: its certificate and key, and the roots that it trusts.
#[derive(Clone, Debug)]
pub struct Identity {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    /// The names in the certificate.
    names: Arc<[String]>,
}

/// Returns the names in a certificate: its subject and its hosts.
pub(crate) fn named(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(certificate) else {
        return Vec::new();
    };
    let subjects = certificate.subject().iter_common_name();
    let subjects = subjects.filter_map(|name| name.as_str().ok());
    let hosts = certificate.subject_alternative_name().ok().flatten();
    let hosts = hosts.iter().flat_map(|hosts| &hosts.value.general_names);
    let hosts = hosts.filter_map(|host| match host {
        GeneralName::DNSName(name) => Some(*name),
        _ => None,
    });
    subjects.chain(hosts).map(str::to_owned).collect()
}

/// Returns the names in the peer's certificate.
pub(crate) fn names_of_peer<S: SideData>(connection: &ConnectionCommon<S>) -> Vec<String> {
    let shown = connection.peer_certificates().and_then(<[_]>::first);
    shown.map(named).unwrap_or_default()
}

impl Identity {
    /// Loads an identity from PEM files: the roots, this node's certificate with any intermediates, and its key.
    ///
    /// # Errors
    /// If a file cannot be used. The error names the first such file.
    pub fn load(root: &Path, certificate: &Path, key: &Path) -> Result<Self, IdentityError> {
        let roots = certificates(root, "the root's certificate")?;
        if roots.is_empty() {
            let file = root.to_owned();
            return Err(IdentityError::Roots { file, found: 0 });
        }
        let chain = certificates(certificate, "the node's certificate")?;
        let private = PrivateKeyDer::from_pem_file(key).map_err(pem(key, "the node's key"))?;
        Self::new(roots, chain, private).map_err(|(part, why)| {
            let file = match part {
                Part::Root => root,
                Part::Certificate => certificate,
            };
            let file = file.to_owned();
            IdentityError::Unusable { file, why }
        })
    }

    fn new(
        trusted: Vec<CertificateDer<'static>>,
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
    ) -> Result<Self, (Part, String)> {
        let of_root = |error: &dyn std::error::Error| (Part::Root, error.to_string());
        let of_chain = |error: rustls::Error| (Part::Certificate, error.to_string());
        let names = chain.first().map(named).unwrap_or_default();
        let mut roots = RootCertStore::empty();
        for root in trusted {
            roots.add(root).map_err(|error| of_root(&error))?;
        }
        let roots = Arc::new(roots);
        #[expect(
            deprecated,
            reason = "aws-lc, which has post-quantum key exchange, is a large C build"
        )]
        let provider = Arc::new(ring::default_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()
                .map_err(|error| of_root(&error))?;
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(of_chain)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(of_chain)?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(of_chain)?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(of_chain)?;
        Ok(Self {
            server: Arc::new(server),
            client: Arc::new(client),
            names: names.into(),
        })
    }

    /// Returns the names in this node's certificate.
    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the rustls configurations, for connections on an asynchronous runtime.
    pub(crate) fn configs(&self) -> (Arc<ServerConfig>, Arc<ClientConfig>) {
        (Arc::clone(&self.server), Arc::clone(&self.client))
    }

    /// Connects to the peer at `address`, whose certificate must be for `name`. Calls `admit` with the socket before
    /// the handshake, so that another thread can shut it down, and also returns its result.
    pub(crate) fn connect<P>(
        &self,
        address: &str,
        name: &str,
        timeouts: Timeouts,
        admit: impl FnOnce(&TcpStream) -> io::Result<P>,
    ) -> Result<(StreamOwned<ClientConnection, TcpStream>, P), ConnectionError> {
        let server_name = ServerName::try_from(name.to_owned()).map_err(|source| {
            let name = name.to_owned();
            ConnectionError::ServerName { name, source }
        })?;
        let socket = connect(address, timeouts.connect).map_err(|source| {
            let address = address.to_owned();
            ConnectionError::Connect { address, source }
        })?;
        let permit = admit(&socket).map_err(failed("connecting"))?;
        let connection = ClientConnection::new(Arc::clone(&self.client), server_name);
        let connection =
            connection.map_err(|error| failed("handshake")(io::Error::other(error)))?;
        Ok((shake_hands(connection, socket, timeouts)?, permit))
    }

    /// Runs the server handshake on an accepted socket. The peer must present a certificate signed by a root in time.
    pub(crate) fn accept(
        &self,
        socket: TcpStream,
        timeouts: Timeouts,
    ) -> Result<StreamOwned<ServerConnection, TcpStream>, ConnectionError> {
        let connection = ServerConnection::new(Arc::clone(&self.server));
        let connection =
            connection.map_err(|error| failed("handshake")(io::Error::other(error)))?;
        shake_hands(connection, socket, timeouts)
    }
}

enum Part {
    Root,
    Certificate,
}

fn pem(
    file: &Path,
    expected: &'static str,
) -> impl Fn(rustls::pki_types::pem::Error) -> IdentityError {
    move |source| IdentityError::Pem {
        file: file.to_owned(),
        expected,
        source,
    }
}

fn certificates(
    file: &Path,
    expected: &'static str,
) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    let bytes = std::fs::read(file).map_err(rustls::pki_types::pem::Error::Io);
    let text = normalize_pem(&bytes.map_err(pem(file, expected))?);
    let found = CertificateDer::pem_slice_iter(&text);
    found.collect::<Result<_, _>>().map_err(pem(file, expected))
}

/// Moves the boundaries of PEM sections to the start of a line. rustls silently skips a certificate that is indented or
/// in UTF-16, or that follows a byte order mark or a file without a last line end.
fn normalize_pem(bytes: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    for &byte in bytes {
        let is_indentation =
            matches!(byte, b' ' | b'\t') && matches!(text.last(), None | Some(b'\n' | b'\r'));
        if byte != 0 && byte.is_ascii() && !is_indentation {
            text.push(byte);
        }
        if text.ends_with(b"-----END CERTIFICATE-----") {
            text.push(b'\n');
        }
    }
    text
}

pub(crate) fn failed(task: &'static str) -> impl FnOnce(io::Error) -> ConnectionError {
    move |source| {
        // The error kind of a timeout differs between systems, and its message is misleading.
        let source = match source.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
                io::Error::new(io::ErrorKind::TimedOut, "the peer did not answer in time")
            }
            _ => source,
        };
        ConnectionError::Io { task, source }
    }
}

/// Completes the handshake within one deadline; afterwards each read and write has its own.
fn shake_hands<C, S>(
    mut connection: C,
    socket: TcpStream,
    timeouts: Timeouts,
) -> Result<StreamOwned<C, TcpStream>, ConnectionError>
where
    C: std::ops::DerefMut<Target = ConnectionCommon<S>>,
    S: SideData,
{
    let result = (|| {
        socket.set_nodelay(true)?;
        let mut limited = DeadlineSocket {
            socket: &socket,
            deadline: Instant::now() + timeouts.handshake,
        };
        while connection.is_handshaking() {
            connection.complete_io(&mut limited)?;
        }
        socket.set_read_timeout(Some(timeouts.progress))?;
        socket.set_write_timeout(Some(timeouts.progress))
    })();
    result.map_err(|error| failed("handshake")(explained(error)))?;
    Ok(StreamOwned::new(connection, socket))
}

/// Replaces rustls's terse handshake errors with an explanation.
fn explained(error: io::Error) -> io::Error {
    use rustls::CertificateError::{BadSignature, UnknownIssuer};
    use rustls::Error::InvalidCertificate;
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    match inner {
        Some(InvalidCertificate(BadSignature | UnknownIssuer)) => io::Error::new(
            error.kind(),
            "the certificate of the peer was not signed by a configured root",
        ),
        _ => error,
    }
}

/// A socket with one deadline for all reads and writes, so that a peer cannot hold it forever by trickling bytes.
struct DeadlineSocket<'a> {
    socket: &'a TcpStream,
    deadline: Instant,
}

impl DeadlineSocket<'_> {
    fn left(&self) -> io::Result<Option<Duration>> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        match left.is_zero() {
            true => Err(io::ErrorKind::TimedOut.into()),
            false => Ok(Some(left)),
        }
    }
}

impl Read for DeadlineSocket<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.socket.set_read_timeout(self.left()?)?;
        self.socket.read(buffer)
    }
}

impl Write for DeadlineSocket<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.socket.set_write_timeout(self.left()?)?;
        self.socket.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Closes a TLS connection, ignoring a failure to notify the peer.
pub(crate) fn part<C, S>(mut stream: StreamOwned<C, TcpStream>)
where
    C: std::ops::DerefMut<Target = ConnectionCommon<S>>,
    S: SideData,
{
    stream.conn.send_close_notify();
    let _ = stream.conn.complete_io(&mut stream.sock);
}
