//! The socket under a connection's multiplexer, which decides when the connection counts as broken.

use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// The interval at which a socket wakes its multiplexer. Yamux pings every ten seconds, but only while it is polled.
pub(super) const TICK: Duration = Duration::from_secs(5);

/// The number of ticks without input after which a read fails. TCP's keepalive cannot detect a proxy that hangs.
const MAX_SILENT_TICKS: u32 = 12;

/// A byte stream that carries a connection, with or without TLS.
pub(super) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// A socket that reports a broken or silent connection only to its reader. Yamux stops at the first failed write, and would
/// discard the bytes that had already arrived.
pub(super) struct WatchedSocket {
    socket: Box<dyn Socket>,
    tick: Duration,
    timer: Pin<Box<Sleep>>,
    silent_ticks: u32,
}

impl WatchedSocket {
    pub(super) fn new(socket: Box<dyn Socket>, tick: Duration) -> Self {
        Self {
            socket,
            tick,
            timer: Box::pin(sleep(tick)),
            silent_ticks: 0,
        }
    }
}

impl AsyncRead for WatchedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        block: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Poll::Ready(read) = Pin::new(&mut self.socket).poll_read(context, block) {
            self.silent_ticks = 0;
            return Poll::Ready(read);
        }
        // Counting ticks instead of time keeps a pause of this process from passing for the peer's silence.
        while self.silent_ticks < MAX_SILENT_TICKS {
            ready!(self.timer.as_mut().poll(context));
            let next = Instant::now() + self.tick;
            self.timer.as_mut().reset(next);
            self.silent_ticks += 1;
        }
        Poll::Ready(Err(ErrorKind::TimedOut.into()))
    }
}

impl AsyncWrite for WatchedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.socket).poll_write(context, bytes));
        Poll::Ready(written.or_else(|error| ignore_break(error).map(|()| bytes.len())))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = ready!(Pin::new(&mut self.socket).poll_flush(context));
        Poll::Ready(flushed.or_else(ignore_break))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

/// Ignores the errors of a write after which the reads end too.
fn ignore_break(error: io::Error) -> io::Result<()> {
    match error.kind() {
        ErrorKind::BrokenPipe | ErrorKind::ConnectionReset => Ok(()),
        _ => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn read_fails_after_a_silence_but_not_while_input_arrives() -> io::Result<()> {
        let (ours, mut theirs) = duplex(1);
        let mut socket = WatchedSocket::new(Box::new(ours), Duration::from_millis(1));
        socket.silent_ticks = MAX_SILENT_TICKS;
        theirs.write_u8(7).await?;
        assert_eq!(socket.read_u8().await?, 7);
        assert_eq!(socket.silent_ticks, 0);
        let read = socket.read_u8().await.map_err(|error| error.kind());
        assert_eq!(read, Err(ErrorKind::TimedOut));
        Ok(())
    }
}
