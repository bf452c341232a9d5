//! Verifies every page that an open database reads from the disk.
//!
//! redb's pages form a Merkle tree, but redb checks it only on opening. That check reads every page in use, so the
//! monitor remembers a CRC-32 of each block as it is read then, or written later, and compares all further reads with
//! it. This covers keys, framing and position, detects lost writes, and needs 1 MiB of memory per GiB of file.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use super::pages::PAGE_SIZE;
use crate::integrity::{Damage, is_media_error};
use crate::threads::locked;

/// The checksum of a block that was neither read on opening nor written.
const UNKNOWN: u32 = 0;

type Listener = Box<dyn Fn(&Damage) + Send + Sync>;

/// The checksums of a file's blocks, and the first damage that they revealed. Clones share them.
#[derive(Clone)]
pub(crate) struct Monitor(Arc<Inner>);

struct Inner {
    file: String,
    checksums: Mutex<Vec<u32>>,
    /// Whether redb's own check has ended, so that a block without a checksum can no longer be trusted.
    is_open: AtomicBool,
    damage: OnceLock<Damage>,
    torn_tail: OnceLock<Damage>,
    listener: OnceLock<Listener>,
}

impl Monitor {
    pub(super) fn new(file: &str) -> Self {
        Self(Arc::new(Inner {
            file: file.to_owned(),
            checksums: Mutex::default(),
            is_open: AtomicBool::new(false),
            damage: OnceLock::new(),
            torn_tail: OnceLock::new(),
            listener: OnceLock::new(),
        }))
    }

    /// Returns the first damage that a read found. From then on, redb fails every access to the file.
    pub(crate) fn damage(&self) -> Option<&Damage> {
        self.0.damage.get()
    }

    /// Sets the function that is called once at the first damage, before the failed read returns. It runs with the
    /// reader's locks held.
    pub(crate) fn on_damage(&self, listener: impl Fn(&Damage) + Send + Sync + 'static) {
        self.0.listener.get_or_init(|| Box::new(listener));
    }

    /// Returns the incomplete commit that opening discarded, if any.
    pub(crate) fn torn_tail(&self) -> Option<Damage> {
        self.0.torn_tail.get().cloned()
    }

    pub(super) fn mark_open(&self) {
        self.0.is_open.store(true, Ordering::Relaxed);
    }

    pub(super) fn note_torn_tail(&self, torn_tail: Option<Damage>) {
        if let Some(tail) = torn_tail {
            self.0.torn_tail.get_or_init(|| tail);
        }
    }

    /// Records the checksums of written blocks.
    pub(super) fn record(&self, offset: u64, data: &[u8]) {
        for (index, checksum) in checksums(offset, data) {
            *slot(&mut locked(&self.0.checksums), index) = checksum;
        }
    }

    /// Checks the outcome of reading `data` at `offset`.
    pub(super) fn verify(&self, offset: u64, data: &[u8], read: io::Result<()>) -> io::Result<()> {
        let is_open = self.0.is_open.load(Ordering::Relaxed);
        match read {
            Err(error) if is_media_error(&error) => {
                let bytes = offset..offset.saturating_add(data.len() as u64);
                return Err(self.report(bytes, &format!("unreadable ({error})")));
            }
            read => read?,
        }
        for (index, checksum) in checksums(offset, data) {
            let mut checksums = locked(&self.0.checksums);
            let expected = slot(&mut checksums, index);
            if *expected == UNKNOWN && !is_open {
                *expected = checksum;
            } else if *expected != checksum {
                drop(checksums);
                let start = (index * PAGE_SIZE) as u64;
                return Err(self.report(start..start + PAGE_SIZE as u64, "checksum mismatch"));
            }
        }
        Ok(())
    }

    /// Notes damage to the header or a page, and returns the error for the read that found it.
    pub(super) fn report(&self, bytes: Range<u64>, cause: &str) -> io::Error {
        let records = match bytes.start {
            0 => "the position of all records",
            _ => "the records of that page",
        };
        let damage = Damage {
            file: self.0.file.clone(),
            bytes,
            cause: cause.to_owned(),
            records: records.to_owned(),
        };
        let error = io::Error::new(io::ErrorKind::InvalidData, damage.detail());
        // The listener runs before another thread, such as that of a fold, can see the damage and fail.
        self.0.damage.get_or_init(|| {
            self.0.listener.get().inspect(|listener| listener(&damage));
            damage
        });
        error
    }
}

/// Returns the index and checksum of each block of `data`. redb reads and writes whole pages, except for the header in
/// block 0, which has its own checksums.
fn checksums(offset: u64, data: &[u8]) -> impl Iterator<Item = (usize, u32)> {
    let blocks = ((offset / PAGE_SIZE as u64) as usize..).zip(data.as_chunks::<PAGE_SIZE>().0);
    let blocks = blocks.filter(|(index, _)| *index > 0);
    blocks.map(|(index, block)| (index, crc32fast::hash(block).max(UNKNOWN + 1)))
}

fn slot(checksums: &mut Vec<u32>, index: usize) -> &mut u32 {
    if checksums.len() <= index {
        checksums.resize(index + 1, UNKNOWN);
    }
    &mut checksums[index]
}

impl fmt::Debug for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Monitor");
        fields
            .field("damage", &self.damage())
            .finish_non_exhaustive()
    }
}
