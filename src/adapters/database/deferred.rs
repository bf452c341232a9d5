//! A storage wrapper that defers writes until the file has been verified.
//!
//! Opening a database runs crash recovery and marks the file as open. That must not modify a damaged or foreign file,
//! so writes and flushes are buffered in order until [`DeferredWrites::release`] performs them.
//!
//! Optionally, the storage stays readable after a later I/O failure. Writes are then buffered again, and the storage is
//! left as if the process had crashed at that moment.
//!
//! All reads and writes also pass a [`Monitor`], which detects damage.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use redb::{BackendError, StorageBackend};

use super::monitor::Monitor;
use super::pages::{HEADER_SIZE, Header, MAGIC, VERSION};

/// A storage wrapper that buffers writes in memory until they are released. Clones share it: the database holds one,
/// and the code that opens the database holds another.
#[derive(Debug)]
pub(crate) struct DeferredWrites<B>(Arc<Inner<B>>);

#[derive(Debug)]
struct Inner<B> {
    storage: B,
    /// The buffered storage operations; `None` while writes go directly to the storage.
    log: RwLock<Option<Log>>,
    /// The slot that records an I/O failure instead of passing it to redb, so that reads keep working.
    failure: Option<Failure>,
    monitor: Monitor,
    /// The header that redb read first, after it had locked the file.
    stored_header: OnceLock<Header>,
}

/// A shared slot for a storage's first I/O error. After that error, the storage stays readable but persists nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Failure(Arc<OnceLock<io::Error>>);

impl Failure {
    /// Returns a copy of the recorded I/O error, if any.
    pub(crate) fn get(&self) -> Option<io::Error> {
        self.0.get().map(copy_of)
    }

    /// Fails with the recorded I/O error, if any.
    pub(super) fn check(&self) -> io::Result<()> {
        self.get().map_or(Ok(()), Err)
    }

    /// Records an error, unless an earlier one is recorded.
    pub(super) fn set(&self, error: &io::Error) {
        self.0.get_or_init(|| copy_of(error));
    }
}

fn copy_of(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(code) => io::Error::from_raw_os_error(code),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

#[derive(Debug)]
struct Log {
    /// The length of the underlying storage, without the buffered operations.
    stored: u64,
    /// The length of the storage with the buffered operations applied.
    len: u64,
    ops: Vec<Op>,
}

#[derive(Debug)]
enum Op {
    Write(u64, Vec<u8>),
    Len(u64),
    Sync,
}

impl<B: StorageBackend> DeferredWrites<B> {
    /// Wraps `storage`, and defers all writes. If `failure` is given, the storage stays readable after a failure.
    pub(crate) fn new(storage: B, failure: Option<Failure>, monitor: Monitor) -> io::Result<Self> {
        let stored = storage.len()?;
        let log = RwLock::new(Some(Log {
            stored,
            len: stored,
            ops: Vec::new(),
        }));
        Ok(Self(Arc::new(Inner {
            storage,
            log,
            failure,
            monitor,
            stored_header: OnceLock::new(),
        })))
    }

    /// Returns the header that the file had before it was opened.
    pub(super) fn stored_header(&self) -> Option<&Header> {
        self.0.stored_header.get()
    }

    /// Returns the header with the buffered operations applied.
    pub(super) fn current_header(&self) -> io::Result<Header> {
        let mut header = Header([0; HEADER_SIZE]);
        self.read(0, &mut header.0)?;
        Ok(header)
    }

    /// Rejects the damage in a stored header that redb would miss, and corrects the harmless kinds in `out`.
    fn check_header(&self, out: &mut [u8; HEADER_SIZE]) -> io::Result<()> {
        let header = Header(*out);
        if self.0.stored_header.set(header.clone()).is_err() || !out.starts_with(&MAGIC) {
            return Ok(());
        }
        if header.has_lost_commit() || !header.has_intact_constants() {
            let found = format!("bytes 0..{HEADER_SIZE}: invalid header");
            return Err(io::Error::new(io::ErrorKind::InvalidData, found));
        }
        *out = header.corrected().0;
        Ok(())
    }

    /// Reads the storage with the buffered operations applied.
    fn read_unverified(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let log = self.0.log.read().unwrap_or_else(PoisonError::into_inner);
        let Some(log) = &*log else {
            return Ok(self.0.storage.read(offset, out)?);
        };
        let end = offset.checked_add(out.len() as u64);
        if end.is_none_or(|end| end > log.len) {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        out.fill(0);
        let stored = log.stored.saturating_sub(offset);
        let stored = usize::try_from(stored).unwrap_or(usize::MAX);
        let stored = stored.min(out.len());
        if stored > 0 {
            self.0.storage.read(offset, &mut out[..stored])?;
        }
        log.overlay(offset, out);
        Ok(())
    }

    /// Performs the deferred writes, and stops deferring. After an error, the storage is as if the process had crashed,
    /// and the database must not be used.
    pub(crate) fn release(&self) -> io::Result<()> {
        let mut log = self.0.log.write().unwrap_or_else(PoisonError::into_inner);
        let held = log.as_mut().map(|log| std::mem::take(&mut log.ops));
        for op in held.unwrap_or_default() {
            match op {
                Op::Write(offset, data) => self.0.storage.write(offset, &data)?,
                Op::Len(len) => self.0.storage.set_len(len)?,
                Op::Sync => self.0.storage.sync_data()?,
            }
        }
        *log = None;
        Ok(())
    }

    /// Returns `done`, the result of `op`. If it is an error and a failure slot exists, instead records the error,
    /// buffers `op` in memory and succeeds.
    fn outlive(
        &self,
        done: Result<(), BackendError>,
        op: impl FnOnce() -> Op,
    ) -> Result<(), BackendError> {
        let (error, failure) = match (done, &self.0.failure) {
            (Err(error), Some(failure)) => (error, failure),
            (done, _) => return done,
        };
        let Ok(stored) = self.0.storage.len() else {
            return Err(error);
        };
        let mut log = self.0.log.write().unwrap_or_else(PoisonError::into_inner);
        let log = log.get_or_insert(Log {
            stored,
            len: stored,
            ops: Vec::new(),
        });
        log.push(op());
        failure.set(&error.into());
        Ok(())
    }

    /// Buffers `op` and returns `true` if writes are being deferred.
    fn holds(&self, op: impl FnOnce() -> Op) -> bool {
        let mut log = self.0.log.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(log) = &mut *log {
            log.push(op());
        }
        log.is_some()
    }
}

impl<B> Clone for DeferredWrites<B> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl Log {
    fn push(&mut self, op: Op) {
        match &op {
            Op::Write(offset, data) => self.len = self.len.max(offset + data.len() as u64),
            Op::Len(len) => self.len = *len,
            Op::Sync => {}
        }
        self.ops.push(op);
    }

    /// Applies the buffered writes to `out`, which was read at `offset`.
    fn overlay(&self, offset: u64, out: &mut [u8]) {
        for op in &self.ops {
            match op {
                Op::Write(at, data) => {
                    let over = overlap(offset, out.len(), *at, data.len());
                    let from = overlap(*at, data.len(), offset, out.len());
                    out[over].copy_from_slice(&data[from]);
                }
                Op::Len(len) => {
                    let left = usize::try_from(len.saturating_sub(offset)).unwrap_or(usize::MAX);
                    let left = left.min(out.len());
                    out[left..].fill(0);
                }
                Op::Sync => {}
            }
        }
    }
}

/// Returns the intersection of two byte ranges, relative to `start`. It is empty if they are disjoint.
fn overlap(start: u64, len: usize, other: u64, other_len: usize) -> Range<usize> {
    let clip = |at: u64| {
        let at = at.saturating_sub(start);
        usize::try_from(at).unwrap_or(usize::MAX).min(len)
    };
    clip(other)..clip(other.saturating_add(other_len as u64))
}

/// Implements the methods of [`StorageBackend`] that lock and close a file, for a wrapper of `self.0.storage`.
macro_rules! forward_locks {
    () => {
        fn close(&self) -> Result<(), BackendError> {
            self.0.storage.close()
        }

        fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
            self.0.storage.try_lock_range(start, end)
        }

        fn try_lock_shared_range(
            &self,
            start: Bound<u64>,
            end: Bound<u64>,
        ) -> Result<bool, BackendError> {
            self.0.storage.try_lock_shared_range(start, end)
        }

        fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
            self.0.storage.lock_range(start, end)
        }

        fn lock_shared_range(
            &self,
            start: Bound<u64>,
            end: Bound<u64>,
        ) -> Result<(), BackendError> {
            self.0.storage.lock_shared_range(start, end)
        }

        fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
            self.0.storage.unlock_range(start, end)
        }

        fn query_lock_range(
            &self,
            start: Bound<u64>,
            end: Bound<u64>,
        ) -> Result<bool, BackendError> {
            self.0.storage.query_lock_range(start, end)
        }
    };
}
pub(super) use forward_locks;

impl<B: StorageBackend> StorageBackend for DeferredWrites<B> {
    fn len(&self) -> Result<u64, BackendError> {
        let log = self.0.log.read().unwrap_or_else(PoisonError::into_inner);
        match &*log {
            Some(log) => Ok(log.len),
            None => self.0.storage.len(),
        }
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let read = self.read_unverified(offset, out);
        self.0.monitor.verify(offset, out, read)?;
        match out.try_into() {
            Ok(header) if offset == 0 => Ok(self.check_header(header)?),
            _ => Ok(()),
        }
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        if self.holds(|| Op::Len(len)) {
            return Ok(());
        }
        self.outlive(self.0.storage.set_len(len), || Op::Len(len))
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        if self.holds(|| Op::Sync) {
            return Ok(());
        }
        self.outlive(self.0.storage.sync_data(), || Op::Sync)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        // A library user may build with a later redb, whose files could be neither verified nor repaired.
        if offset == 0
            && let Some(header) = data.first_chunk()
            && let Some(version) = Header(*header).unknown_version()
        {
            let cause = format!("redb writes file format {version}, expected {VERSION}");
            return Err(io::Error::new(io::ErrorKind::Unsupported, cause).into());
        }
        self.0.monitor.record(offset, data);
        if self.holds(|| Op::Write(offset, data.to_vec())) {
            return Ok(());
        }
        let written = self.0.storage.write(offset, data);
        self.outlive(written, || Op::Write(offset, data.to_vec()))
    }

    forward_locks!();
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use redb::backends::InMemoryBackend;

    use super::*;

    const NO_FAILURE: &str = "memory does not fail";

    #[derive(Clone, Debug)]
    enum Call {
        Write(u64, Vec<u8>),
        Len(u64),
        Read(u64, usize),
    }

    fn calls() -> impl Strategy<Value = Vec<Call>> {
        let data = prop::collection::vec(any::<u8>(), 1..40);
        let call = prop_oneof![
            (0_u64..100, data).prop_map(|(at, data)| Call::Write(at, data)),
            (0_u64..140).prop_map(Call::Len),
            (0_u64..140, 1_usize..60).prop_map(|(at, len)| Call::Read(at, len)),
        ];
        prop::collection::vec(call, 0..30)
    }

    fn carry(storage: &impl StorageBackend, call: &Call) -> Option<Vec<u8>> {
        let len = storage.len().expect(NO_FAILURE);
        match call {
            Call::Write(at, data) if at + data.len() as u64 <= len => {
                storage.write(*at, data).expect(NO_FAILURE);
            }
            Call::Len(len) => storage.set_len(*len).expect(NO_FAILURE),
            Call::Read(at, length) if at + *length as u64 <= len => {
                let mut out = vec![7; *length];
                storage.read(*at, &mut out).expect(NO_FAILURE);
                return Some(out);
            }
            Call::Write(..) | Call::Read(..) => {}
        }
        None
    }

    fn whole(storage: &impl StorageBackend) -> Vec<u8> {
        let mut out = vec![0; usize::try_from(storage.len().expect(NO_FAILURE)).expect("small")];
        storage.read(0, &mut out).expect(NO_FAILURE);
        out
    }

    proptest! {
        #[test]
        fn deferred_storage_matches_direct_storage(before in calls(), held in calls()) {
            let (plain, storage) = (InMemoryBackend::new(), InMemoryBackend::new());
            for call in &before {
                carry(&plain, call);
                carry(&storage, call);
            }
            let untouched = whole(&storage);
            let storage = DeferredWrites::new(storage, None, Monitor::new("memory")).expect(NO_FAILURE);
            for call in &held {
                prop_assert_eq!(carry(&storage, call), carry(&plain, call));
                prop_assert_eq!(whole(&storage), whole(&plain));
            }
            prop_assert_eq!(whole(&storage.0.storage), untouched);
            storage.release().expect(NO_FAILURE);
            prop_assert_eq!(whole(&storage.0.storage), whole(&plain));
        }
    }
}
