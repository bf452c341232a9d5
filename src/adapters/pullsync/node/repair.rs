//! Runs the core's [`Search`] for lost chunks on real streams (spec 9.7).

use concord_systems::pullsync::process::repair::{Candidate, PageState, Search};
use concord_systems::pullsync::wire::{self, Kind, frame};
use concord_systems::pullsync::{Annex, Message, Mode, Protocol, Real, Reason, StoreError};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{sleep, timeout};

use super::{Event, Shared};
use crate::integrity;
use crate::pullsync::store::ChunkStore;
use crate::pullsync::transport::{Opener, Stream, receive_with};
use crate::threads::locked;

/// Fetches the lost chunks that a peer has up to its `cursors`. Retries until that succeeds or the repair has ended.
pub(super) async fn fetch_lost(shared: &Shared, opener: &Opener, cursors: Vec<u64>) {
    let mut search = Search::new(cursors);
    while shared.shell.inspect(|_, store| store.is_repairing())
        && let Some(request) = search.next_request()
    {
        match fetch_page(shared, opener, &mut search, request).await {
            Some(()) => search.advance(),
            None => sleep(shared.limits.pause).await,
        }
    }
}

/// Fetches and stores the lost chunks of one page. Returns `None` if the stream or the store fails.
async fn fetch_page(
    shared: &Shared,
    opener: &Opener,
    search: &mut Search<Real>,
    request: Message<Real>,
) -> Option<()> {
    let mut exchange = RepairStream {
        shared,
        stream: opener.open(Protocol::Pullsync).await.ok()?,
        frames: wire::Reader::default(),
    };
    let ruid = getrandom::u32().ok()?;
    exchange.send(Message::Ruid { ruid }).await?;
    exchange.send(request).await?;
    let settings = shared.shell.inspect(|node, _| node.settings().clone());
    let chunks = loop {
        let received = exchange.receive(search.expects()).await;
        let progress = search.receive(&settings, received, |chunk| shared.misses(&chunk));
        let progress = shared.checked(progress)?;
        if let Some(reply) = progress.reply {
            exchange.send(reply).await?;
        }
        match progress.page {
            PageState::Running => {}
            PageState::Complete(chunks) => break chunks,
            PageState::Failed => return None,
        }
    };
    if !chunks.is_empty() && shared.shell.put(Mode::Sync, chunks).is_err() {
        let failure = shared.shell.inspect(|_, store| store.failure().cloned());
        return shared.checked(Err(failure?));
    }
    // The page is complete even if the stream cannot be closed.
    let _ = exchange.stream.shutdown().await;
    Some(())
}

/// The stream of one exchange of a repair.
struct RepairStream<'a> {
    shared: &'a Shared,
    stream: Stream,
    frames: wire::Reader,
}

impl RepairStream<'_> {
    async fn send(&mut self, message: Message<Real>) -> Option<()> {
        let bytes = frame(&wire::Message::untyped(message)).ok()?;
        let sent = timeout(self.shared.limits.message, async {
            self.stream.write_all(&bytes).await?;
            self.stream.flush().await
        });
        sent.await.ok()?.ok()
    }

    async fn receive(&mut self, kind: Kind) -> Result<(Message<Real>, Annex<Real>), Reason> {
        let receiving = receive_with(&mut self.stream, &mut self.frames, kind);
        let received = timeout(self.shared.limits.message, receiving).await;
        let (message, annex) = received.map_err(|_| Reason::Timeout)??;
        Ok((message.typed().map_err(|_| Reason::Malformed)?, annex))
    }
}

impl Shared {
    fn misses(&self, chunk: &Candidate<Real>) -> Result<bool, StoreError> {
        let depth = self.topology().depth();
        self.shell.inspect(|_, store| store.misses(chunk, depth))
    }

    /// Notes that a configured peer has no more lost chunks, and ends the repair after the last one.
    pub(super) fn note_searched(&self, peer: &str) {
        let mut unsearched = locked(&self.unsearched);
        if unsearched.note_searched(&peer.to_owned()) {
            let ended = self
                .shell
                .inspect(|_, store| end(store, false, &*self.tell));
            self.checked(ended);
        }
    }

    /// Reports a failure of the store.
    fn checked<T>(&self, result: Result<T, StoreError>) -> Option<T> {
        result
            .inspect_err(|error| (self.tell)(Event::Failed(error)))
            .ok()
    }
}

/// Ends a pending repair, and reports its result.
pub(super) fn end(
    store: &ChunkStore,
    accepts_loss: bool,
    tell: &dyn Fn(Event<'_>),
) -> Result<(), StoreError> {
    if let Some(unrestored) = store.end_repair(accepts_loss)? {
        if unrestored.chunks > 0 || !unrestored.is_exact {
            tell(Event::Unrestored(unrestored));
        }
        tell(Event::Store(integrity::Event::Repaired));
    }
    Ok(())
}
