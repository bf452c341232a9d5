//! A process that a search can compare exactly.

use std::hash::{Hash, Hasher};

use concord_counter::process::Process;

use super::store::Store;

/// A process, whose state consists of the bytes that it gives a hasher. It has no `Eq` of its own.
#[derive(Clone)]
pub(super) struct Compared(pub(super) Process<Store>);

impl Compared {
    fn bytes(&self) -> Vec<u8> {
        let mut recorder = Recorder(Vec::new());
        self.hash(&mut recorder);
        recorder.0
    }
}

impl PartialEq for Compared {
    fn eq(&self, other: &Self) -> bool {
        // The shared parts of a store give a hasher only their hashes, so the stores are compared by value.
        self.0.storage.store == other.0.storage.store && self.bytes() == other.bytes()
    }
}

impl Eq for Compared {}

impl Hash for Compared {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.hash(hasher);
    }
}

/// A hasher that keeps its input.
struct Recorder(Vec<u8>);

impl Hasher for Recorder {
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("only the bytes are compared")
    }
}
