//! Streams between two nodes, many on one TCP connection.
//!
//! A connection begins with a greeting from both sides: `/concord/pullsync/1`, a line feed, and the 32
//! bytes of the overlay. Then it is one of yamux, the dialler being its client. Each stream begins with
//! the id of its protocol (6) and a line feed, from whoever opened it; frames follow.
//!
//! This supplies what section 6 asks of a transport: the kind of a stream by its first line, the
//! overlay of the peer by its greeting, the close of one direction by FIN, and a reset by RST, which the
//! other side is told as [`ErrorKind::ConnectionReset`] instead of the end of the stream. So is
//! whoever reads or writes when the connection has ended, by whichever side. Yamux sends FIN for RST if the
//! peer has closed its own direction before: nothing is expected then but what is counted.
//!
//! The connection may be one of TLS with certificates on both sides. These prove that a peer belongs to the group; the
//! overlay that it names is believed. What peers send is bounded: streams per connection, and 256 KiB on each that were
//! not read.

use std::future::Future;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use concord_systems::pullsync::limits::HASH_SIZE;
use concord_systems::pullsync::wire::{self, FrameError, Kind, Message, protocol_id};
use concord_systems::pullsync::{Address, Protocol, Reason};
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

use crate::net::sockets::enable_keepalive;
use crate::net::tls::{Identity, Peer};

/// What a greeting begins with.
const GREETING: &[u8] = b"/concord/pullsync/1\n";

/// Bytes taken from a stream at once.
const BLOCK: usize = 1 << 14;

/// Which side of a connection this is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// It opened the connection.
    Dialler,
    Listener,
}

/// What a connection bears.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// How long a greeting, the first line of a stream, and the orderly end of the connection may take.
    pub patience: Duration,
    /// Streams at once that either side has opened. Those of the peer beyond it are reset; own ones wait.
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

/// Why there is no connection, or no stream.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum TransportError {
    /// The socket failed.
    #[error("the connection failed: {0}")]
    Io(#[from] io::Error),
    /// The multiplexer gave up.
    #[error("the connection failed: {0}")]
    Multiplexer(#[from] yamux::ConnectionError),
    /// The other side is no such node.
    #[error("a greeting that begins with {found:?}, expected {GREETING:?}")]
    Greeting {
        /// Its first bytes.
        found: Vec<u8>,
    },
    /// The other side is this node.
    #[error("the peer has the overlay of this node")]
    Itself,
    /// The first line of a stream is none of the three ids.
    #[error("a stream for {found:?}, expected one of the ids of section 6")]
    Protocol {
        /// What came, cut after the longest id.
        found: String,
    },
    /// It took too long.
    #[error("nothing came within {0:?}")]
    Late(Duration),
    /// The connection has ended.
    #[error("the connection has ended")]
    Ended,
}

/// A connection to a peer. It ends in order when this and all its [`Opener`]s are dropped.
#[derive(Debug)]
pub struct Connection {
    peer: Address,
    opener: Opener,
    incoming: mpsc::Receiver<Stream>,
    /// None once it was found to have ended.
    driver: Option<JoinHandle<Result<(), yamux::ConnectionError>>>,
}

/// Opens streams on a connection.
#[derive(Clone, Debug)]
pub struct Opener {
    asks: mpsc::Sender<Ask>,
    room: Arc<Semaphore>,
    /// The connection has ended.
    ended: CancellationToken,
}

/// Where the stream is wanted that is to be opened.
type Ask = oneshot::Sender<yamux::Stream>;

impl Connection {
    /// Greets the other side and is greeted, as the node `me`.
    ///
    /// # Errors
    /// If the other side does not greet in time as another node.
    pub async fn establish(
        socket: TcpStream,
        side: Side,
        me: Address,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        prepare(&socket)?;
        Self::over(Box::new(socket), side, me, bounds).await
    }

    /// The same with TLS. Who is dialled must have a certificate for the name that [`Peer::parse`] finds in `peer`.
    ///
    /// # Errors
    /// As [`Connection::establish`], and if the other side has no certificate under the same root.
    pub(crate) async fn authenticate(
        socket: TcpStream,
        peer: Option<&Peer>,
        identity: &Identity,
        me: Address,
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
        me: Address,
        bounds: Bounds,
    ) -> Result<Self, TransportError> {
        let greeted = timeout(bounds.patience, greet(&mut *socket, me)).await;
        let peer = greeted.map_err(|_| TransportError::Late(bounds.patience))??;
        let mut config = yamux::Config::default();
        // Streams that were dropped count until the multiplexer has seen it.
        let most = 4 * bounds.streams;
        // Without that order the multiplexer finds one bound too small for the other.
        config
            .set_max_connection_receive_window(None)
            .set_max_num_streams(most)
            .set_max_connection_receive_window(Some(most * yamux::DEFAULT_CREDIT as usize));
        let mode = match side {
            Side::Dialler => yamux::Mode::Client,
            Side::Listener => yamux::Mode::Server,
        };
        let multiplexer = yamux::Connection::new(socket.compat(), config, mode);
        let (asks, asked) = mpsc::channel(1);
        let (accepted, incoming) = mpsc::channel(bounds.streams);
        let ended = CancellationToken::new();
        let driver = Multiplexing {
            multiplexer,
            asked,
            accepted,
            wanted: None,
            room: Arc::new(Semaphore::new(bounds.streams)),
            ended: ended.clone(),
        };
        let opener = Opener {
            asks,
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

    /// The overlay of the other side, as it says.
    pub const fn peer(&self) -> Address {
        self.peer
    }

    /// What opens streams here.
    pub const fn opener(&self) -> &Opener {
        &self.opener
    }

    /// The next stream that the other side opened. What it is for comes with [`Stream::protocol`].
    ///
    /// # Errors
    /// When the connection has ended: why.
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

    /// Ends the connection in order, once all its other openers are dropped, and waits for that.
    pub async fn close(self) {
        let Self {
            opener,
            incoming,
            driver,
            ..
        } = self;
        drop((opener, incoming));
        if let Some(driver) = driver {
            // How it ends makes no difference any more.
            let _ = driver.await;
        }
    }
}

impl Opener {
    /// Opens a stream, as soon as there is room for one.
    ///
    /// # Errors
    /// If the connection has ended.
    pub async fn open(&self, protocol: Protocol) -> Result<Stream, TransportError> {
        let room = Arc::clone(&self.room).acquire_owned().await;
        let room = room.map_err(|_| TransportError::Ended)?;
        let (ask, asked) = oneshot::channel();
        let sent = self.asks.send(ask).await;
        sent.map_err(|_| TransportError::Ended)?;
        let opened = asked.await.map_err(|_| TransportError::Ended)?;
        let mut stream = Stream::new(opened, room, self.ended.clone());
        stream.write_all(protocol_id(protocol).as_bytes()).await?;
        stream.write_all(b"\n").await?;
        Ok(stream)
    }
}

/// What carries a connection.
trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

fn prepare(socket: &TcpStream) -> io::Result<()> {
    socket.set_nodelay(true)?;
    enable_keepalive(&SockRef::from(socket))
}

/// Connects to the first of these addresses that answers. They are tried in turn, each for its share of the
/// time that is left.
///
/// # Errors
/// If none answers: why not the last.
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

async fn greet(socket: &mut dyn Socket, me: Address) -> Result<Address, TransportError> {
    let mut greeting = GREETING.to_vec();
    greeting.extend(me.0);
    socket.write_all(&greeting).await?;
    let mut start = [0; GREETING.len()];
    socket.read_exact(&mut start).await?;
    if start != GREETING {
        let found = start.to_vec();
        return Err(TransportError::Greeting { found });
    }
    let mut peer = [0; HASH_SIZE];
    socket.read_exact(&mut peer).await?;
    match Address(peer) {
        peer if peer == me => Err(TransportError::Itself),
        peer => Ok(peer),
    }
}

/// Runs the multiplexer of one connection.
struct Multiplexing {
    multiplexer: yamux::Connection<Compat<Box<dyn Socket>>>,
    asked: mpsc::Receiver<Ask>,
    accepted: mpsc::Sender<Stream>,
    /// Who waits for a stream.
    wanted: Option<Ask>,
    /// For streams of the peer.
    room: Arc<Semaphore>,
    /// Cancelled as soon as nothing passes any more: yamux wakes nobody when its own side closes.
    ended: CancellationToken,
}

impl Multiplexing {
    async fn run(mut self, patience: Duration) -> Result<(), yamux::ConnectionError> {
        let ended: DropGuard = self.ended.clone().drop_guard();
        std::future::poll_fn(|context| self.poll(context)).await?;
        drop(ended);
        let closing = std::future::poll_fn(|context| self.multiplexer.poll_close(context));
        // A peer that does not take the last bytes in is left.
        timeout(patience, closing).await.unwrap_or(Ok(()))
    }

    /// Ready once the connection has ended, or nobody needs it.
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
                        // Whoever asked may have gone: the stream is dropped with the answer.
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

    /// A stream for which there is no room, or nobody, is dropped, and thereby reset.
    fn take(&self, stream: yamux::Stream) {
        if let Ok(room) = Arc::clone(&self.room).try_acquire_owned() {
            let stream = Stream::new(stream, room, self.ended.clone());
            let _ = self.accepted.try_send(stream);
        }
    }
}

/// A stream. Dropped before it was shut down, it is reset; after that, what still comes is passed over, so that
/// the other side can finish.
///
/// Reading gives nothing once the other side has closed its direction, and fails with
/// [`ErrorKind::ConnectionReset`] if it has reset the stream or the connection has ended; what came before
/// is read first, unless it is the own side that ended the connection. After a shutdown a reset is not told
/// apart. Writing fails with the same.
#[derive(Debug)]
pub struct Stream {
    /// There until it is dropped.
    carried: Option<Carried>,
    /// The own direction is closed.
    closed: bool,
    /// So is the other.
    finished: bool,
    /// The connection has ended.
    ended: CancellationToken,
    /// Who reads and who writes wait for that.
    waiting: [Option<Pin<Box<WaitForCancellationFutureOwned>>>; 2],
}

#[derive(Debug)]
struct Carried {
    stream: Compat<yamux::Stream>,
    /// Given back after the stream.
    _room: OwnedSemaphorePermit,
}

/// Whose [`Stream::waiting`] it is.
const READER: usize = 0;
const WRITER: usize = 1;

impl Stream {
    fn new(stream: yamux::Stream, room: OwnedSemaphorePermit, ended: CancellationToken) -> Self {
        let carried = Carried {
            stream: stream.compat(),
            _room: room,
        };
        Self {
            carried: Some(carried),
            closed: false,
            finished: false,
            ended,
            waiting: [None, None],
        }
    }

    fn carried(&mut self) -> Pin<&mut Compat<yamux::Stream>> {
        let carried = self.carried.as_mut();
        Pin::new(&mut carried.expect("it is there until the drop").stream)
    }

    fn is_reset(&mut self) -> bool {
        !self.closed && self.carried().get_ref().is_closed()
    }

    /// What became of reading or writing, which also ends with the connection.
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

    /// Reads the first line of a stream that the other side opened.
    ///
    /// # Errors
    /// If it does not come in time, or is not one of the ids.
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

    /// The first line without its end, or as much of it as the longest id has.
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
        // The other side's close leaves the own direction open, its reset does not.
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
    /// Yamux forgets a stream whose own direction is closed, and tells nobody: the other side would wait for
    /// room to write what nobody reads.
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
            runtime.spawn(async move {
                let mut nowhere = tokio::io::sink();
                let passing = tokio::io::copy(&mut carried.stream, &mut nowhere);
                ended.run_until_cancelled(passing).await;
            });
        }
    }
}

/// Reads the next message, which is of this kind. What comes with it stays in `frames`. May be given up
/// and begun again.
///
/// # Errors
/// If the stream ends first, or what comes is no such message.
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
