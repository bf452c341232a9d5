//! Upstream's store, which keeps one payload and one stamp for each address (spec 3).

use crate::space::{Chunk, Real};
use crate::store::{Disk, Mode, Placed};
use crate::version::Version;

/// Stores chunks without merging them.
pub(super) fn put(disk: &mut Disk<Real>, mode: Mode, chunks: &[Chunk<Real>]) -> Vec<Placed> {
    let placed = chunks
        .iter()
        .map(|chunk| disk.place(mode, chunk.clone().into(), restamped));
    placed.map(|(placed, _)| placed).collect()
}

/// Returns the version that replaces an indexed one. Only an upload with another stamp does so.
fn restamped(held: &Version<Real>, mode: Mode, new: &Version<Real>) -> Option<Version<Real>> {
    (mode == Mode::Upload && held.chunk.stamp != new.chunk.stamp).then(|| new.clone())
}
