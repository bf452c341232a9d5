//! Tells peers a node's depth and its number of chunks in each bin, from which their status has `not_pulled` (spec 6).
//!
//! Cursors cannot replace this, because every version of a chunk takes an ID, and a deleted chunk keeps its own. The core
//! decides nothing by a census, and never sees its streams.

use std::time::Duration;

use concord_pullsync::limits::BINS;
use concord_pullsync::wire::{Kind, Message, Reader, frame};
use concord_pullsync::{Process, Real};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::Shared;
use crate::pullsync::store::ChunkStore;
use crate::pullsync::transport::{Opener, Stream, receive};
use crate::threads::locked;

pub(super) const PROTOCOL_ID: &str = "/concord/pullsync/1/census";

/// The time between two requests on a connection.
pub(super) const PERIOD: Duration = Duration::from_secs(1);

/// A node's depth, and the number of indexed chunks in each of its bins.
pub(super) struct Census {
    pub(super) depth: u8,
    entries: [u64; BINS as usize],
}

impl Census {
    pub(super) const fn new(process: &Process<Real>, store: &ChunkStore) -> Self {
        Self {
            depth: process.depth(),
            entries: *store.entries(),
        }
    }

    /// Returns the number of chunks that a peer with this depth does not pull.
    pub(super) fn below(&self, depth: u8) -> u64 {
        let entries = self.entries.iter().take(depth.into());
        entries.fold(0, |sum, count| sum.saturating_add(*count))
    }
}

/// Answers a peer's request. If that fails, the peer asks again.
pub(super) async fn answer(shared: &Shared, mut stream: Stream) {
    let Census { depth, entries } = shared.shell.inspect(Census::new);
    let cursors = entries.to_vec();
    let entries = frame(&Message::Ack { cursors }).expect("32 numbers fit into a message");
    let writing = async {
        stream.write_all(&[&[depth], &entries[..]].concat()).await?;
        stream.shutdown().await
    };
    let _ = timeout(shared.limits.message, writing).await;
}

/// Asks the peer on the connection `number` for its census. Without an answer, the previous one stays.
pub(super) async fn refresh(shared: &Shared, opener: &Opener, number: u64) {
    if let Ok(Some(census)) = timeout(shared.limits.bounds.patience, request(opener)).await {
        locked(&shared.censuses).insert(number, census);
    }
}

async fn request(opener: &Opener) -> Option<Census> {
    let mut stream = opener.open_with_id(PROTOCOL_ID).await.ok()?;
    stream.flush().await.ok()?;
    let depth = stream.read_u8().await.ok()?;
    let answer = receive(&mut stream, &mut Reader::default(), Kind::Ack).await;
    // The answer is valid even if the stream cannot be closed.
    let _ = stream.shutdown().await;
    let Ok(Message::Ack { cursors }) = answer else {
        return None;
    };
    let entries = cursors.try_into().ok()?;
    Some(Census { depth, entries })
}
