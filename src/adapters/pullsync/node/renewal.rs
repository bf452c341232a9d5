//! Makes the upload of a deleted version differ from that version, which peers may have deleted too (spec 3.6).

use std::collections::BTreeSet;

use bytes::Bytes;
use concord_pullsync::limits::{HASH_SIZE, STAMP_SIZE};
use concord_pullsync::{Chunk, Real, Storage, StoreError};
use smol_str::format_smolstr;

/// Returns an upload in which each deleted version has a further stamp, and the position there of each given chunk's
/// first record.
///
/// The stamp has a random batch, so no tombstone covers it, and the serial 0, so it lets no payload win.
pub(super) fn renew(
    store: &impl Storage<Real>,
    chunks: Vec<Chunk<Real>>,
) -> Result<(Vec<Chunk<Real>>, Vec<usize>), StoreError> {
    let mut renewed = Vec::new();
    let mut firsts = Vec::new();
    let mut seen = BTreeSet::new();
    for chunk in chunks {
        firsts.push(renewed.len());
        if let Some(tombstone) = store.tombstone(&chunk.address)?
            && seen.insert(chunk.address)
            && tombstone.covers(&chunk.clone().into())
        {
            // The stamps of earlier renewals stay, so that the next tombstone covers the copies that have them.
            let mut stamps = tombstone.stamps;
            stamps.retain(|stamp| stamp[HASH_SIZE..].iter().all(|byte| *byte == 0));
            stamps.push(random_stamp()?);
            renewed.extend(stamps.into_iter().map(|stamp| Chunk {
                stamp,
                ..chunk.clone()
            }));
        }
        // The client's stamp comes last, because a node shows the stamp of the latest upload.
        renewed.push(chunk);
    }
    Ok((renewed, firsts))
}

fn random_stamp() -> Result<Bytes, StoreError> {
    let mut stamp = vec![0; STAMP_SIZE];
    getrandom::fill(&mut stamp[..HASH_SIZE])
        .map_err(|error| StoreError::Failed(format_smolstr!("no random stamp: {error}")))?;
    Ok(stamp.into())
}
