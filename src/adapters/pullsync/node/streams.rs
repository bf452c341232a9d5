//! The reader and the writer of a stream.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use concord_pullsync::error::Reason;
use concord_pullsync::limits::{MAX, MAX_MESSAGE};
use concord_pullsync::message::Purpose;
use concord_pullsync::shell::{Action, Reader, Routines, Writer};
use concord_pullsync::wire::{self, Kind, frame};
use concord_pullsync::{Address, Message, Real};
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::select;
use tokio::time::{Instant, sleep_until, timeout};

use super::{Limits, Shared, census, eviction};
use crate::pullsync::store::ChunkStore;
use crate::pullsync::transport::{Stream, TransportError, receive};
use crate::threads::locked;

/// The messages of all exchanges since the node started.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Traffic {
    pub sent: MessageCounts,
    pub received: MessageCounts,
}

/// The numbers of messages in one direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct MessageCounts {
    pub offers: u64,
    pub wants: u64,
    pub deliveries: u64,
}

impl MessageCounts {
    const fn count(&mut self, message: &Message<Real>) {
        match message {
            Message::Offer { .. } => self.offers += 1,
            Message::Want { .. } => self.wants += 1,
            Message::Delivery(_) => self.deliveries += 1,
            _ => {}
        }
    }
}

/// How a stream's writer ended.
enum WriterExit {
    /// The writer half-closed the stream, and the peer has yet to close its half.
    Closed,
    /// The stream failed or was aborted, and must be reset.
    Reset,
}

/// Serves a stream that a peer opened.
pub(super) async fn accepted(shared: Arc<Shared>, peer: Address, mut stream: Stream) {
    let limits = &shared.limits;
    let protocol = match stream.protocol(limits.bounds.patience).await {
        Ok(protocol) => protocol,
        Err(TransportError::Protocol { found }) if found == census::PROTOCOL_ID => {
            return census::answer(&shared, stream).await;
        }
        Err(TransportError::Protocol { found }) if found == eviction::PROTOCOL_ID => {
            return eviction::answer(&shared, stream).await;
        }
        // A stream with an unknown protocol is reset.
        Err(_) => return,
    };
    if let Ok(routines) = shared.shell.accepted(peer, shared.next_number(), protocol) {
        serve(&shared, routines, stream, None).await;
    }
}

/// Serves a stream until it ends. `purpose` is given if this node's puller opened it. Dropping the future resets the stream.
pub(super) async fn serve(
    shared: &Shared,
    (reader, writer): Routines<Real, ChunkStore>,
    stream: Stream,
    purpose: Option<Purpose>,
) {
    let limits = &shared.limits;
    let deliveries = Arc::clone(&stream.deliveries);
    let (input, output) = split(stream);
    let mut reading = pin!(read(shared, reader, input, purpose, &deliveries));
    let mut writing = pin!(write(shared, writer, output));
    select! {
        () = &mut reading => {
            writing.await;
        }
        done = &mut writing => if let WriterExit::Closed = done {
            // The stream is reset if the peer does not close it in time.
            let _ = timeout(limits.full_close, reading).await;
        }
    }
}

/// Passes incoming messages to the core, until the stream ends or is stopped.
async fn read(
    Shared {
        shell,
        limits,
        traffic,
        ..
    }: &Shared,
    mut reader: Reader<Real, ChunkStore>,
    mut stream: ReadHalf<Stream>,
    purpose: Option<Purpose>,
    deliveries: &AtomicU64,
) {
    let mut frames = wire::Reader::default();
    let id = reader.stream();
    let is_deferred = || shell.inspect(|process, _| process.node().is_deferred(&id));
    let mut follows_offer = false;
    loop {
        let kind = reader.expects();
        let receiving = async {
            let patience = kind.and_then(|kind| patience(limits, kind, purpose));
            let mut receiving = pin!(next(&mut stream, &mut frames, kind));
            let Some(patience) = patience else {
                return receiving.await;
            };
            loop {
                let before = deliveries.load(Relaxed);
                let was_deferred = follows_offer && is_deferred();
                match timeout(patience, &mut receiving).await {
                    Ok(received) => return received,
                    // On a slow link, the message waits behind those of other streams. A reset would discard its page.
                    Err(_) if deliveries.load(Relaxed) != before => {}
                    // The peer has yet to get the want, or has had less than a whole timeout to answer it.
                    Err(_) if was_deferred => {}
                    Err(_) => return Err(Reason::Timeout),
                }
            }
        };
        let received = select! {
            received = receiving => received,
            () = reader.stopped() => return,
        };
        match received {
            Ok(message) => {
                follows_offer = kind == Some(Kind::Offer);
                locked(traffic).received.count(&message);
                if kind == Some(Kind::Delivery) {
                    deliveries.fetch_add(1, Relaxed);
                }
                if reader.message(message).await.is_err() {
                    return;
                }
            }
            Err(reason) => return reader.ended(reason),
        }
    }
}

/// Returns the timeout for reading a message of this kind, or `None` for no timeout.
fn patience(limits: &Limits, kind: Kind, purpose: Option<Purpose>) -> Option<Duration> {
    match (kind, purpose) {
        // A live offer waits for new entries. Its server then waits for further ones, so a timeout that left no room
        // for that would end every exchange before its offer.
        (Kind::Offer, Some(Purpose::Pull { range, .. })) if range.to == MAX => {
            limits.live.map(|live| live.saturating_add(limits.idle))
        }
        // The want follows the offer, however late that is.
        (Kind::Want, _) => None,
        _ => Some(limits.message),
    }
}

/// Reads the next message. If none is expected, waits for the end of the stream.
async fn next(
    stream: &mut ReadHalf<Stream>,
    frames: &mut wire::Reader,
    kind: Option<Kind>,
) -> Result<Message<Real>, Reason> {
    match kind {
        Some(kind) => {
            let message = receive(stream, frames, kind).await?;
            message.typed().map_err(|_| Reason::Malformed)
        }
        None => Err(end(stream).await),
    }
}

/// Discards unexpected bytes until the stream ends. More than one maximum-size message counts as malformed.
async fn end(stream: &mut ReadHalf<Stream>) -> Reason {
    let mut block = [0; 1024];
    let mut surplus = 0;
    while surplus <= MAX_MESSAGE {
        match stream.read(&mut block).await {
            Ok(0) => return Reason::Eof,
            Ok(read) => surplus += read,
            Err(_) => return Reason::Reset,
        }
    }
    Reason::Malformed
}

/// Performs the core's actions on the stream, up to the last one.
async fn write(
    Shared {
        limits, traffic, ..
    }: &Shared,
    mut writer: Writer<Real, ChunkStore>,
    mut stream: WriteHalf<Stream>,
) -> WriterExit {
    let mut idle = None;
    loop {
        let fires = async {
            match idle {
                Some(at) => sleep_until(at).await,
                None => pending().await,
            }
        };
        let action = select! {
            biased;
            action = writer.action() => action,
            () = fires => {
                idle = None;
                writer.idle();
                continue;
            }
        };
        let broken = match action {
            Some(Action::Send(message)) => {
                locked(traffic).sent.count(&message);
                send(limits, &mut writer, &mut stream, message).await
            }
            Some(Action::Arm) => {
                idle = Some(Instant::now() + limits.idle);
                Ok(())
            }
            // The other side may have reset the stream.
            Some(Action::Finish) => match stream.shutdown().await {
                Ok(()) => return WriterExit::Closed,
                Err(_) => return WriterExit::Reset,
            },
            Some(Action::Reset) | None => return WriterExit::Reset,
        };
        if let Err(reason) = broken {
            writer.ended(reason);
            return WriterExit::Reset;
        }
    }
}

/// Sends a message, unless the action becomes obsolete first.
async fn send(
    limits: &Limits,
    writer: &mut Writer<Real, ChunkStore>,
    stream: &mut WriteHalf<Stream>,
    message: Message<Real>,
) -> Result<(), Reason> {
    let bytes = frame(&wire::Message::untyped(message)).map_err(|_| Reason::Malformed)?;
    let writing = timeout(limits.message, async {
        stream.write_all(&bytes).await?;
        stream.flush().await
    });
    select! {
        written = writing => match written {
            Ok(written) => written.map_err(|_| Reason::Reset),
            Err(_) => Err(Reason::Timeout),
        },
        () = writer.void() => Ok(()),
    }
}
