//! Content hashes of the interned components (*parts*) of states.
//!
//! The ids of interned values depend on the order of discovery. Fingerprints that a checkpoint or another process
//! relies on are therefore computed from these hashes instead.

use foldhash::HashMap;

use super::Decoder;
use crate::fingerprint::{Fingerprint, Hashing};
use crate::identifier::refuse_collision;

pub(super) struct Digests {
    hashing: Hashing,
    parts: Vec<Part>,
}

#[derive(Clone, Default)]
struct Part {
    digests: Vec<Fingerprint>,
    values: HashMap<Fingerprint, u32>,
}

impl Digests {
    pub(super) fn new(hashing: Hashing, width: usize) -> Self {
        let parts = vec![Part::default(); width];
        Digests { hashing, parts }
    }

    /// Hashes the values that were interned since the last call. Aborts the search if two of them collide.
    pub(super) fn update(&mut self, decoder: &dyn Decoder) {
        for (index, part) in self.parts.iter_mut().enumerate() {
            for value in part.digests.len() as u32.. {
                let mut digest = None;
                decoder.visit(index, value, &mut |it| {
                    digest = Some(it.digest(self.hashing));
                });
                let Some(digest) = digest else { break };
                if let Some(other) = part.values.insert(digest, value) {
                    let mut both = Vec::new();
                    for value in [other, value] {
                        decoder.visit(index, value, &mut |it| both.push(format!("  {it:?}")));
                    }
                    refuse_collision(&both.join("\n"));
                }
                part.digests.push(digest);
            }
        }
    }

    /// Encodes states for fingerprinting: appends to `bytes` the content hash of each interned value in `rows`.
    pub(super) fn encode(&self, rows: &[u32], bytes: &mut Vec<u8>) {
        bytes.reserve(rows.len() * self.hashing.bits() as usize / 8);
        for row in rows.chunks_exact(self.parts.len()) {
            for (part, value) in self.parts.iter().zip(row) {
                let digest = part.digests[*value as usize];
                bytes.extend_from_slice(&digest.low.to_le_bytes());
                if self.hashing.is_wide {
                    bytes.extend_from_slice(&digest.high.to_le_bytes());
                }
            }
        }
    }
}
