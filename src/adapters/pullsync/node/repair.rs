//! Fetches the chunks that a damaged store has lost (spec 9.7).
//!
//! Pulling is not enough: a peer may hold this node's chunks in bin 0 or below the depth, which are never pulled. So a
//! repair lists each peer's whole index with ordinary exchanges, wants only the lost chunks, and seals nothing.

use std::collections::BTreeSet;

use concord_systems::pullsync::wire::{self, Kind, frame};
use concord_systems::pullsync::{
    Address, BitVector, Chunk, Message, Mode, Protocol, Real, Reason, Space as _, StoreError,
};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{sleep, timeout};

use super::{Event, Shared};
use crate::integrity;
use crate::pullsync::store::ChunkStore;
use crate::pullsync::transport::{Opener, Stream, receive};
use crate::threads::locked;

/// Fetches the lost chunks that a peer has up to its `cursors`. Retries until that succeeds or the repair has ended.
pub(super) async fn fetch_lost(shared: &Shared, opener: &Opener, cursors: &[u64]) {
    for (bin, cursor) in (0..Real::BINS).zip(cursors) {
        let mut done = 0;
        while done < *cursor && shared.shell.inspect(|_, store| store.is_repairing()) {
            match fetch_page(shared, opener, bin, done + 1, *cursor).await {
                Some(topmost) => done = topmost,
                None => sleep(shared.limits.pause).await,
            }
        }
    }
}

/// Fetches the lost chunks of one page, and returns its topmost ID. A chunk that the peer omits or has damaged is
/// skipped. Returns `None` if the stream or the store fails.
async fn fetch_page(shared: &Shared, opener: &Opener, bin: u8, from: u64, to: u64) -> Option<u64> {
    let mut exchange = RepairStream {
        shared,
        stream: opener.open(Protocol::Pullsync).await.ok()?,
        frames: wire::Reader::default(),
    };
    let ruid = getrandom::u32().ok()?;
    exchange.send(Message::Ruid { ruid }).await?;
    let request = Message::GetRange {
        bin: bin.into(),
        from,
        to,
    };
    exchange.send(request).await?;
    let Ok(Message::Offer { topmost, hashes }) = exchange.receive(Kind::Offer).await else {
        return None;
    };
    let mut wanted = BTreeSet::new();
    // An empty offer gets no reply.
    if let Ok(mut bits) = BitVector::new(hashes.len()) {
        for (index, address) in hashes.iter().enumerate() {
            if shared.checked(shared.misses(address, bin))? && wanted.insert(*address) {
                bits.set(index).ok()?;
            }
        }
        let bit_vector = bits.to_bytes();
        exchange.send(Message::Want { bit_vector }).await?;
    }
    let chunks = exchange.deliveries(wanted).await?;
    if !chunks.is_empty() && shared.shell.put(Mode::Sync, chunks).is_err() {
        let failure = shared.shell.inspect(|_, store| store.failure().cloned());
        return shared.checked(Err(failure?));
    }
    // The page is complete even if the stream cannot be closed.
    let _ = exchange.stream.shutdown().await;
    (from..=to).contains(&topmost).then_some(topmost)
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

    async fn receive(&mut self, kind: Kind) -> Result<Message<Real>, Reason> {
        let receiving = receive(&mut self.stream, &mut self.frames, kind);
        let received = timeout(self.shared.limits.message, receiving).await;
        let message = received.map_err(|_| Reason::Timeout)??;
        message.typed().map_err(|_| Reason::Malformed)
    }

    /// Reads the deliveries, and returns the admissible chunks.
    async fn deliveries(&mut self, mut wanted: BTreeSet<Address>) -> Option<Vec<Chunk<Real>>> {
        let settings = self.shared.shell.inspect(|node, _| node.settings().clone());
        let mut chunks = Vec::new();
        while !wanted.is_empty() {
            let delivery = match self.receive(Kind::Delivery).await {
                Ok(Message::Delivery(delivery)) => delivery,
                Err(Reason::Eof) => break,
                _ => return None,
            };
            let chunk = Chunk {
                address: wanted.take(&delivery.address?)?,
                data: delivery.data,
                stamp: delivery.stamp,
            };
            if Real::is_stamped(&settings.verifier, &chunk.address, &chunk.stamp)
                && Real::is_valid(&chunk.address, &chunk.data)
            {
                chunks.push(chunk);
            }
        }
        Some(chunks)
    }
}

impl Shared {
    /// Returns whether to fetch a chunk that a peer offers in `bin`. If the addresses of the lost chunks are unknown,
    /// these are the chunks that either node would pull from the other.
    fn misses(&self, address: &Address, bin: u8) -> Result<bool, StoreError> {
        let lowest_bin = self.topology().depth().max(1);
        let is_plausible = bin.max(Real::bin(&self.overlay, address)) >= lowest_bin;
        self.shell
            .inspect(|_, store| store.misses(address, is_plausible))
    }

    /// Notes that a configured peer has no more lost chunks, and ends the repair after the last one.
    pub(super) fn note_searched(&self, peer: &str) {
        let mut unsearched = locked(&self.unsearched);
        if unsearched.remove(peer) && unsearched.is_empty() {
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
