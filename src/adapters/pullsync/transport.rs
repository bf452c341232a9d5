//! Multiplexes the streams between two nodes on one TCP connection.
//!
//! Both sides first send a greeting: `/concord/pullsync/1`, a line feed, and the 32 bytes of their overlay. A node
//! with a cluster name sends version 2, and appends the name's length in one byte and
//! the name. The connection then runs yamux, with the dialler as client. The opener of a stream sends its protocol ID
//! (spec 6) and a line feed, and frames follow.
//!
//! This provides the transport features that spec 6 requires: the stream's kind from its first line, the peer's overlay
//! from its greeting, half-close by FIN, and reset by RST. A reset surfaces as [`ErrorKind::ConnectionReset`] rather
//! than as the end of the stream, as does any read or write after either side ends the connection. Yamux sends FIN
//! instead of RST if the peer has already closed its half; the peer then expects only a known number of messages.
//!
//! The connection may use mutual TLS. The certificate proves that a peer belongs to the group, but its overlay is taken
//! on trust. Input is bounded by the number of streams per connection, and by 256 KiB of unread data per stream.

use std::future::Future;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use concord_pullsync::Address;
use concord_pullsync::error::Reason;
use concord_pullsync::limits::HASH_SIZE;
use concord_pullsync::message::Protocol;
use concord_pullsync::wire::{self, FrameError, Kind, Message, protocol_id};
use rustls::pki_types::ServerName;
use socket2::SockRef;
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tokio_util::compat::{Compat, FuturesAsyncReadCompatExt, TokioAsyncReadCompatExt};
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};

use crate::cluster::{ClusterError, ClusterName};
use crate::net::sockets::enable_keepalive;
use crate::net::tls::{Identity, Peer};
use crate::pullsync::socket::{Socket, TICK, WatchedSocket};
use crate::pullsync::task::boxed;

/// The prefix of a greeting.
const GREETING: &[u8] = b"/concord/pullsync/1\n";

/// The prefix of a greeting with a cluster name.
const NAMED_GREETING: &[u8; GREETING.len()] = b"/concord/pullsync/2\n";

/// The content of this node's greeting.
#[derive(Clone, Copy)]
pub(crate) struct Greeting<'a> {
    pub(crate) overlay: Address,
    pub(crate) cluster: Option<&'a ClusterName>,
}

/// The number of bytes read from a stream at once.
const BLOCK: usize = 1 << 14;

/// This node's role in a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// This node opened the connection.
    Dialler,
    Listener,
}

/// The timeout and stream limit of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// The timeout for the greeting, for a stream's first line, and for closing the connection gracefully.
    pub patience: Duration,
    /// The maximum number of concurrent streams opened by each side. Beyond it, the peer's streams are reset and local
    /// ones wait.
    pub streams: usize,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            patience: Duration::from_secs(10),
            streams: 128,
        }
    }
}

/// Why a connection or stream failed.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum TransportError {
    /// The socket failed.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    /// The yamux multiplexer failed.
    #[error("the connection failed: {0}")]
    Multiplexer(#[from] yamux::ConnectionError),
    /// The peer did not send a pullsync greeting.
    #[error("invalid greeting {found:?}, expected {GREETING:?}")]
    Greeting {
        /// The first bytes received.
        found: Vec<u8>,
    },
    /// The peer has the same overlay address as this node.
    #[error("the peer has the same overlay as this node")]
    Itself,
    /// A stream's first line is not one of the three protocol IDs.
    #[error(
        "unknown stream protocol {found:?}, expected the protocol ID of pullsync, cursors or cancel"
    )]
    Protocol {
        /// The line received, truncated after the length of the longest ID.
        found: String,
    },
    /// The operation timed out after this duration.
    #[error("timed out after {0:?}")]
    Late(Duration),
    /// The connection has ended.
    #[error("the connection has ended")]
    Ended,
    /// The peer belongs to another cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
}

/// A connection to a peer. It closes gracefully once this value and all its [`Opener`]s are dropped.
#[derive(Debug)]
pub struct Connection {
    peer: Address,
    opener: Opener,
    incoming: mpsc::Receiver<Stream>,
    /// The multiplexer's task, or `None` once its result was taken.
    driver: Option<JoinHandle<Result<(), yamux::ConnectionError>>>,
}

/// A handle that opens streams on a connection.
#[derive(Clone, Debug)]
pub struct Opener {
    asks: mpsc::Sender<OpenRequest>,
    deliveries: Arc<AtomicU64>,
    room: Arc<Semaphore>,
    /// Cancelled when the connection ends.
    ended: CancellationToken,
}

/// A request to open a stream: the channel on which to return it.
type OpenRequest = oneshot::Sender<yamux::Stream>;

impl Connection {
    /// Exchanges greetings on a socket, as the node with overlay `me`.
    ///
    /// # Errors
    /// If the peer's greeting is invalid or late, or names a cluster or this node's overlay.
    pub async fn establish(
        socket: TcpStream,
        side: Side,
        me: Address,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        let me = Greeting {
            overlay: me,
            cluster: None,
        };
        Self::establish_as(socket, side, me, bounds).await
    }

    /// Exchanges greetings like [`Connection::establish`], as a node that may have a cluster name.
    pub(crate) async fn establish_as(
        socket: TcpStream,
        side: Side,
        me: Greeting<'_>,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        prepare(&socket)?;
        Self::over(Box::new(socket), side, me, bounds).await
    }

    /// Exchanges greetings like [`Connection::establish`], over mutual TLS. A dialled peer needs a certificate for the
    /// name that [`Peer::parse`] found in `peer`.
    ///
    /// # Errors
    /// Those of [`Connection::establish`], or if the peer has no certificate from the same root.
    pub(crate) async fn authenticate(
        socket: TcpStream,
        peer: Option<&Peer>,
        identity: &Identity,
        me: Greeting<'_>,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        prepare(&socket)?;
        let (server, client) = identity.configs();
        let shaken = timeout(bounds.patience, async {
            let (side, socket): (_, Box<dyn Socket>) = match peer {
                Some(peer) => {
                    let name = ServerName::try_from(peer.server_name.clone());
                    let name = name.map_err(io::Error::other)?;
                    let connected = TlsConnector::from(client).connect(name, socket).await?;
                    (Side::Dialler, Box::new(connected))
                }
                None => {
                    let accepted = TlsAcceptor::from(server).accept(socket).await?;
                    (Side::Listener, Box::new(accepted))
                }
            };
            Ok::<_, io::Error>((side, socket))
        });
        let shaken = shaken.await;
        let (side, socket) = shaken.map_err(|_| TransportError::Late(bounds.patience))??;
        Self::over(socket, side, me, bounds).await
    }

    async fn over(
        mut socket: Box<dyn Socket>,
        side: Side,
        me: Greeting<'_>,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        let greeted = timeout(bounds.patience, greet(&mut *socket, me)).await;
        let peer = greeted.map_err(|_| TransportError::Late(bounds.patience))??;
        let mut config = yamux::Config::default();
        // Dropped streams count until the multiplexer notices the drop.
        let most = 4 * bounds.streams;
        // The order matters: each setter checks its limit against the other.
        config
            .set_max_connection_receive_window(None)
            .set_max_num_streams(most)
            .set_max_connection_receive_window(Some(most * yamux::DEFAULT_CREDIT as usize));
        let mode = match side {
            Side::Dialler => yamux::Mode::Client,
            Side::Listener => yamux::Mode::Server,
        };
        let multiplexer =
            yamux::Connection::new(WatchedSocket::new(socket, TICK).compat(), config, mode);
        let (asks, asked) = mpsc::channel(1);
        let (accepted, incoming) = mpsc::channel(bounds.streams);
        let ended = CancellationToken::new();
        let driver = MultiplexerTask {
            multiplexer,
            asked,
            accepted,
            wanted: None,
            room: Arc::new(Semaphore::new(bounds.streams)),
            ended: ended.clone(),
        };
        let opener = Opener {
            asks,
            deliveries: Arc::default(),
            room: Arc::new(Semaphore::new(bounds.streams)),
            ended,
        };
        Ok(Self {
            peer,
            opener,
            incoming,
            driver: Some(tokio::spawn(driver.run(bounds.patience))),
        })
    }

    /// Returns the overlay that the peer sent in its greeting.
    pub const fn peer(&self) -> Address {
        self.peer
    }

    /// Returns the handle that opens streams on this connection.
    pub const fn opener(&self) -> &Opener {
        &self.opener
    }

    /// Waits for the next stream that the peer opens. Call [`Stream::protocol`] to learn its kind.
    ///
    /// # Errors
    /// The reason why the connection ended.
    pub async fn accept(&mut self) -> Result<Stream, TransportError> {
        if let Some(stream) = self.incoming.recv().await {
            return Ok(stream);
        }
        match self.driver.take() {
            Some(driver) => match driver.await {
                Ok(Err(error)) => Err(error.into()),
                _ => Err(TransportError::Ended),
            },
            None => Err(TransportError::Ended),
        }
    }

    /// Closes the connection gracefully. Waits until all other openers are dropped and the close completes.
    pub async fn close(self) {
        let Self {
            opener,
            incoming,
            driver,
            ..
        } = self;
        drop((opener, incoming));
        if let Some(driver) = driver {
            // The result no longer matters.
            let _ = driver.await;
        }
    }
}

impl Opener {
    /// Opens a stream, waiting if the stream limit is reached.
    ///
    /// # Errors
    /// If the connection has ended.
    pub async fn open(&self, protocol: Protocol) -> Result<Stream, TransportError> {
        self.open_with_id(protocol_id(protocol)).await
    }

    /// Opens a stream like [`Opener::open`], for a protocol that the core need not know.
    pub(super) async fn open_with_id(&self, id: &str) -> Result<Stream, TransportError> {
        let room = Arc::clone(&self.room).acquire_owned().await;
        let room = room.map_err(|_| TransportError::Ended)?;
        let (ask, asked) = oneshot::channel();
        let sent = self.asks.send(ask).await;
        sent.map_err(|_| TransportError::Ended)?;
        let opened = asked.await.map_err(|_| TransportError::Ended)?;
        let mut stream = Stream::new(opened, room, self.ended.clone());
        stream.deliveries = Arc::clone(&self.deliveries);
        let line = [id, "\n"].concat();
        stream.write_all(line.as_bytes()).await?;
        Ok(stream)
    }

    /// Waits until all streams that this side opened are dropped, or for the timeout of the connection's `bounds`.
    pub(crate) async fn drained(&self, bounds: Bounds) {
        let all = u32::try_from(bounds.streams).unwrap_or(u32::MAX);
        let _ = timeout(bounds.patience, self.room.acquire_many(all)).await;
    }
}

fn prepare(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    enable_keepalive(&SockRef::from(socket))
}

/// Connects to the first of `addresses` that answers. Each attempt gets an equal share of the remaining time.
///
/// # Errors
/// The last attempt's error, if all fail.
pub async fn connect(
    addresses: &[SocketAddr],
    patience: Duration,
) -> Result<TcpStream, TransportError> {
    let end = Instant::now() + patience;
    let mut failure = io::Error::new(ErrorKind::NotFound, "the name has no address").into();
    for (left, address) in (1..=addresses.len() as u32).rev().zip(addresses) {
        let share = end.saturating_duration_since(Instant::now()) / left;
        failure = match timeout(share, TcpStream::connect(address)).await {
            Ok(Ok(socket)) => return Ok(socket),
            Ok(Err(error)) => error.into(),
            Err(_) => TransportError::Late(patience),
        };
    }
    Err(failure)
}

async fn greet(socket: &mut dyn Socket, me: Greeting<'_>) -> Result<Address, TransportError> {
    let overlay = &me.overlay.0[..];
    let greeting = match me.cluster.map(|name| name.as_str().as_bytes()) {
        Some(name) => [NAMED_GREETING, overlay, &[name.len() as u8], name].concat(),
        None => [GREETING, overlay].concat(),
    };
    socket.write_all(&greeting).await?;
    let mut start = [0; GREETING.len()];
    socket.read_exact(&mut start).await?;
    let is_named = start == *NAMED_GREETING;
    if start != GREETING && !is_named {
        let found = start.to_vec();
        return Err(TransportError::Greeting { found });
    }
    let mut peer = [0; HASH_SIZE];
    socket.read_exact(&mut peer).await?;
    let mut cluster = Vec::new();
    if is_named {
        cluster.resize(socket.read_u8().await?.into(), 0);
        socket.read_exact(&mut cluster).await?;
    }
    ClusterName::admit(me.cluster, &cluster)?;
    match Address(peer) {
        peer if peer == me.overlay => Err(TransportError::Itself),
        peer => Ok(peer),
    }
}

/// The task that runs the yamux multiplexer of one connection.
struct MultiplexerTask {
    multiplexer: yamux::Connection<Compat<WatchedSocket>>,
    asked: mpsc::Receiver<OpenRequest>,
    accepted: mpsc::Sender<Stream>,
    /// The request that is waiting for a new stream.
    wanted: Option<OpenRequest>,
    /// Limits the streams that the peer opens.
    room: Arc<Semaphore>,
    /// Cancelled as soon as the connection stops carrying data, because yamux wakes no task on a local close.
    ended: CancellationToken,
}

impl MultiplexerTask {
    async fn run(mut self, patience: Duration) -> Result<(), yamux::ConnectionError> {
        let ended: DropGuard = self.ended.clone().drop_guard();
        std::future::poll_fn(|context| self.poll(context)).await?;
        drop(ended);
        let closing = std::future::poll_fn(|context| self.multiplexer.poll_close(context));
        // Give up on a peer that does not read the last bytes.
        timeout(patience, closing).await.unwrap_or(Ok(()))
    }

    /// Drives the multiplexer. Ready once the connection has ended or all its openers are dropped.
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Result<(), yamux::ConnectionError>> {
        loop {
            if self.wanted.is_none() {
                match self.asked.poll_recv(context) {
                    Poll::Ready(Some(ask)) => self.wanted = Some(ask),
                    Poll::Ready(None) => return Poll::Ready(Ok(())),
                    Poll::Pending => {}
                }
            }
            if let Some(ask) = self.wanted.take() {
                match self.multiplexer.poll_new_outbound(context) {
                    Poll::Ready(opened) => {
                        // If the requester is gone, the stream is dropped.
                        let _ = ask.send(opened?);
                        continue;
                    }
                    Poll::Pending => self.wanted = Some(ask),
                }
            }
            match ready!(self.multiplexer.poll_next_inbound(context)) {
                Some(stream) => self.take(stream?),
                None => return Poll::Ready(Ok(())),
            }
        }
    }

    /// Queues an incoming stream. If the limit is reached or there is no receiver, dropping the stream resets it.
    fn take(&self, stream: yamux::Stream) {
        if let Ok(room) = Arc::clone(&self.room).try_acquire_owned() {
            let stream = Stream::new(stream, room, self.ended.clone());
            let _ = self.accepted.try_send(stream);
        }
    }
}

/// A multiplexed stream. Dropping it before a shutdown resets it. After a shutdown, further input is discarded so that
/// the peer can finish.
///
/// Reads return end of file once the peer has closed its half. Reads and writes fail with
/// [`ErrorKind::ConnectionReset`] if the peer reset the stream or the connection ended. Buffered data is read first,
/// unless this side ended the connection. After a shutdown, a reset is indistinguishable from a close.
#[derive(Debug)]
pub struct Stream {
    /// The underlying yamux stream. `None` only while this value is being dropped.
    carried: Option<InnerStream>,
    /// The number of received deliveries. The streams that this side opened on a connection share it.
    pub(super) deliveries: Arc<AtomicU64>,
    /// Whether this side has closed its half.
    closed: bool,
    /// Whether the peer has closed its half.
    finished: bool,
    /// Cancelled when the connection ends.
    ended: CancellationToken,
    /// The reader's and the writer's futures for the end of the connection.
    waiting: [Option<Pin<Box<WaitForCancellationFutureOwned>>>; 2],
}

#[derive(Debug)]
struct InnerStream {
    stream: Compat<yamux::Stream>,
    /// The permit that counts this stream against the connection's limit. Released after the stream is dropped.
    _room: OwnedSemaphorePermit,
}

/// The reader's index in [`Stream::waiting`].
const READER: usize = 0;
const WRITER: usize = 1;

impl Stream {
    fn new(stream: yamux::Stream, room: OwnedSemaphorePermit, ended: CancellationToken) -> Self {
        let carried = InnerStream {
            stream: stream.compat(),
            _room: room,
        };
        Self {
            carried: Some(carried),
            deliveries: Arc::default(),
            closed: false,
            finished: false,
            ended,
            waiting: [None, None],
        }
    }

    fn carried(&mut self) -> Pin<&mut Compat<yamux::Stream>> {
        let carried = self.carried.as_mut();
        Pin::new(&mut carried.expect("the stream is taken only on drop").stream)
    }

    fn is_reset(&mut self) -> bool {
        !self.closed && self.carried().get_ref().is_closed()
    }

    /// Returns the result of a read or write, or an error if it is pending and the connection has ended.
    fn unless_ended<T>(
        &mut self,
        who: usize,
        polled: Poll<io::Result<T>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        match polled {
            Poll::Pending => {
                let ended = &self.ended;
                let waiting = self.waiting[who]
                    .get_or_insert_with(|| Box::pin(ended.clone().cancelled_owned()));
                ready!(waiting.as_mut().poll(context));
            }
            Poll::Ready(Ok(done)) => return Poll::Ready(Ok(done)),
            Poll::Ready(Err(_)) => {}
        }
        Poll::Ready(Err(ErrorKind::ConnectionReset.into()))
    }

    /// Reads the protocol ID from the first line of a stream that the peer opened.
    ///
    /// # Errors
    /// If the read times out, or the ID is unknown.
    pub async fn protocol(&mut self, patience: Duration) -> Result<Protocol, TransportError> {
        let line = timeout(patience, self.line()).await;
        let line = line.map_err(|_| TransportError::Late(patience))??;
        let all = [Protocol::Pullsync, Protocol::Cursors, Protocol::Cancel];
        let asked = all
            .into_iter()
            .find(|protocol| protocol_id(*protocol).as_bytes() == line);
        asked.ok_or_else(|| TransportError::Protocol {
            found: String::from_utf8_lossy(&line).into_owned(),
        })
    }

    /// Reads the first line without its terminator, stopping after the length of the longest ID.
    async fn line(&mut self) -> io::Result<Vec<u8>> {
        let longest = protocol_id(Protocol::Pullsync).len();
        let mut line = Vec::with_capacity(longest);
        while line.len() <= longest {
            match self.read_u8().await? {
                b'\n' => break,
                byte => line.push(byte),
            }
        }
        Ok(line)
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        block: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = block.filled().len();
        let read = self.carried().poll_read(context, block);
        ready!(self.unless_ended(READER, read, context))?;
        let is_end = block.filled().len() == before && block.remaining() > 0;
        // The peer's close leaves this side writable, but its reset does not.
        if is_end && self.is_reset() {
            return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
        }
        self.finished |= is_end;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = self.carried().poll_write(context, bytes);
        self.unless_ended(WRITER, written, context)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = self.carried().poll_flush(context);
        self.unless_ended(WRITER, flushed, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.is_reset() {
            return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
        }
        let shut = self.carried().poll_shutdown(context);
        ready!(self.unless_ended(WRITER, shut, context))?;
        self.closed = true;
        Poll::Ready(Ok(()))
    }
}

impl Drop for Stream {
    /// Drains a half-closed stream in the background. Yamux forgets such a stream silently, so the peer would block
    /// forever on writing.
    fn drop(&mut self) {
        let Some(mut carried) = self
            .carried
            .take()
            .filter(|_| self.closed && !self.finished)
        else {
            return;
        };
        if let Ok(runtime) = Handle::try_current() {
            let ended = self.ended.clone();
            runtime.spawn(boxed(async move {
                let mut nowhere = tokio::io::sink();
                let passing = tokio::io::copy(&mut carried.stream, &mut nowhere);
                ended.run_until_cancelled(passing).await;
            }));
        }
    }
}

/// Reads the next message, which must be of `kind`. Surplus bytes stay in `frames`. Cancel-safe.
///
/// # Errors
/// If the stream ends first, or the message is malformed.
pub async fn receive(
    stream: &mut (impl AsyncRead + Unpin),
    frames: &mut wire::Reader,
    kind: Kind,
) -> Result<Message, Reason> {
    loop {
        match frames.next(kind) {
            Ok(Some(message)) => return Ok(message),
            Ok(None) => {}
            Err(_) => return Err(Reason::Malformed),
        }
        let mut block = [0; BLOCK];
        match stream.read(&mut block).await {
            Ok(0) => {
                return Err(match frames.end() {
                    FrameError::Eof | FrameError::UnexpectedEof { .. } => Reason::Eof,
                    _ => Reason::Malformed,
                });
            }
            Ok(read) => frames.push(&block[..read]),
            Err(_) => return Err(Reason::Reset),
        }
    }
}
