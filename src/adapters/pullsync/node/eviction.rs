//! Asks the peers which chunks they keep as uploads, before an eviction deletes this node's copies (spec 6).

use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::time::Duration;
use std::{io, iter};

use concord_pullsync::Address;
use concord_pullsync::eviction::{self, Eviction};
use concord_pullsync::limits::HASH_SIZE;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::Shared;
use crate::pullsync::task::boxed;
use crate::pullsync::transport::{Opener, Stream};
use crate::threads::locked;

pub(super) const PROTOCOL_ID: &str = "/concord/pullsync/1/uploads";

/// The size of an address with its fingerprint.
const RECORD: usize = HASH_SIZE + size_of::<u64>();

type Candidate = eviction::Candidate<Address>;

/// Asks all connected peers at once, and returns their confirmations in batches. These end once each peer has answered or failed.
pub(super) fn ask_peers(
    shared: &Shared,
    eviction: &Eviction<Address>,
) -> impl Iterator<Item = Vec<Candidate>> + use<> {
    let candidates = Arc::<[_]>::from_iter(eviction.candidates());
    let patience = shared.limits.bounds.patience;
    let (sender, kept) = mpsc::channel();
    for opener in locked(&shared.openers).values() {
        let asking = ask(
            opener.clone(),
            Arc::clone(&candidates),
            patience,
            sender.clone(),
        );
        shared.runtime.spawn(boxed(asking));
    }
    // Each deletion restarts the node's workers, so a batch has all the pages that have arrived.
    iter::from_fn(move || {
        let first = kept.recv().ok()?;
        Some(iter::once(first).chain(kept.try_iter()).flatten().collect())
    })
}

/// Sends the candidates that one peer keeps to `kept`. A peer that fails or is late confirms no further ones.
async fn ask(
    opener: Opener,
    candidates: Arc<[Candidate]>,
    patience: Duration,
    kept: Sender<Vec<Candidate>>,
) {
    let Ok(Ok(mut stream)) = timeout(patience, opener.open_with_id(PROTOCOL_ID)).await else {
        return;
    };
    for page in candidates.chunks(u8::MAX.into()) {
        let Ok(Ok(answers)) = timeout(patience, ask_page(&mut stream, page)).await else {
            return;
        };
        let confirmed = page.iter().zip(answers).filter(|(_, answer)| *answer == 1);
        if kept
            .send(confirmed.map(|(candidate, _)| *candidate).collect())
            .is_err()
        {
            return;
        }
    }
}

async fn ask_page(stream: &mut Stream, page: &[Candidate]) -> io::Result<Vec<u8>> {
    let mut request = vec![u8::try_from(page.len()).expect("a page has at most 255 candidates")];
    for candidate in page {
        request.extend(candidate.address.0);
        request.extend(candidate.fingerprint.to_be_bytes());
    }
    stream.write_all(&request).await?;
    stream.flush().await?;
    let mut answers = vec![0; page.len()];
    stream.read_exact(&mut answers).await?;
    Ok(answers)
}

/// Answers a peer's pages until it drops the stream.
pub(super) async fn answer(shared: &Shared, mut stream: Stream) {
    while let Ok(Ok(())) = timeout(shared.limits.message, answer_page(shared, &mut stream)).await {}
}

async fn answer_page(shared: &Shared, stream: &mut Stream) -> io::Result<()> {
    let mut records = vec![[0; RECORD]; stream.read_u8().await?.into()];
    stream.read_exact(records.as_flattened_mut()).await?;
    let answers = shared.shell.inspect(|_, store| {
        Vec::from_iter(records.iter().map(|record| {
            let candidate = Candidate {
                address: Address(*record.first_chunk().expect("a record has an address")),
                fingerprint: u64::from_be_bytes(*record.last_chunk().expect("and a fingerprint")),
            };
            u8::from(store.keeps(&candidate))
        }))
    });
    stream.write_all(&answers).await?;
    stream.flush().await
}
