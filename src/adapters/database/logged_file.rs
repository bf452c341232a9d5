//! A storage wrapper that keeps a write-ahead log behind redb's data, in the same file (CTR-34).
//!
//! redb sees a storage of the length that it set. The wrapper assumes only that redb leaves its first page unused after
//! the header, as its design document specifies.

use std::fs::File;
use std::io;
use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};

use concord_wal::{self as wal, Checkpoint, Config, Recovered, Wal};
use redb::{BackendError, StorageBackend};

use super::deferred::{Failure, forward_locks};
use super::pages::PAGE_SIZE;
use crate::integrity::is_media_error;
use crate::opened_path::OpenedFile;
use crate::threads::locked;

/// The size of the database's writes after which they are synced, if the log is in use. A durable append would
/// otherwise wait in the disk's queue behind all pages of a fold. More syncs would write more pages twice.
const BYTES_PER_SYNC: usize = 3 << 20;

/// A storage that may hold a log. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LoggedFile(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    storage: Arc<dyn StorageBackend>,
    /// The file behind `storage`, for the system calls that redb's trait lacks.
    file: Option<File>,
    /// The file at the path that a restart would open. A new file has no path until it is renamed into place.
    opened: OnceLock<OpenedFile>,
    wal: Mutex<Option<Wal>>,
    /// The first failed change of the log, after which its state may differ from the file.
    failure: Failure,
    /// Held during a sync. Linux reports a failure to one of several concurrent syncs, and the others must see it too.
    syncing: Mutex<()>,
    /// Held during a durable write through `file`, so that a resize cannot receive the failure of an append.
    writing_durably: Mutex<()>,
    /// The size of the database's writes since the last sync.
    unsynced_bytes: AtomicUsize,
    /// Whether a record was appended since the database's writes last caused a sync.
    has_appended: AtomicBool,
}

impl Inner {
    fn sync_storage(&self) -> io::Result<()> {
        let _syncing = locked(&self.syncing);
        self.unsynced_bytes.store(0, Relaxed);
        self.storage
            .sync_data()
            .map_err(io::Error::from)
            .and_then(|()| self.check_path())
            .inspect_err(|error| self.failure.set(error))?;
        // After a failed sync, the system may have dropped pages that a later one would not report.
        self.failure.check()
    }

    fn check_path(&self) -> io::Result<()> {
        self.opened.get().map_or(Ok(()), OpenedFile::check)
    }

    fn check_content(&self) -> io::Result<()> {
        self.opened.get().map_or(Ok(()), OpenedFile::check_content)
    }

    fn write_storage(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let write = || Ok(self.storage.write(offset, data)?);
        match self.opened.get() {
            Some(opened) => opened.write(offset, data, write),
            None => write(),
        }
    }

    fn resize_storage(&self, len: u64) -> io::Result<()> {
        self.check_content()?;
        Ok(self.storage.set_len(len)?)
    }
}

/// Opens a file a second time, if the system allows it. Linux reports a failed write once to each open file, so a
/// durable append through the copy cannot hide a failure from a concurrent sync, or miss one.
fn reopened(file: File) -> File {
    #[cfg(target_os = "linux")]
    {
        let link = format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&file));
        File::options().write(true).open(link).unwrap_or(file)
    }
    #[cfg(not(target_os = "linux"))]
    file
}

impl LoggedFile {
    /// Wraps a storage, and finds the log that a crash left in it, if any.
    pub(super) fn open(storage: Box<dyn StorageBackend>, file: Option<File>) -> io::Result<Self> {
        let mut inner = Inner {
            storage: storage.into(),
            file: file.map(reopened),
            opened: OnceLock::new(),
            syncing: Mutex::default(),
            writing_durably: Mutex::default(),
            unsynced_bytes: AtomicUsize::new(0),
            has_appended: AtomicBool::new(false),
            wal: Mutex::default(),
            failure: Failure::default(),
        };
        inner.wal = Mutex::new(Wal::open(&&inner, Config::STORE)?);
        Ok(Self(Arc::new(inner)))
    }

    /// Returns whether the log has changed since [`Self::open`], which precedes redb's lock on the file.
    pub(super) fn is_outdated(&self) -> io::Result<bool> {
        Ok(Wal::open(&&*self.0, Config::STORE)? != *locked(&self.0.wal))
    }

    /// Makes every later append and sync fail unless `path` still leads to this file, and nobody has overwritten it.
    pub(super) fn set_path(&self, path: &Path) -> io::Result<()> {
        if let Some(file) = &self.0.file {
            let opened = OpenedFile::new(path, &file.metadata()?, Arc::clone(&self.0.storage))?;
            self.0.opened.get_or_init(|| opened);
        }
        Ok(())
    }

    /// Fails if the file has been removed, moved, replaced or overwritten.
    pub(crate) fn check_path(&self) -> io::Result<()> {
        self.0.check_path()
    }

    pub(super) fn has_log(&self) -> bool {
        locked(&self.0.wal).is_some()
    }

    /// Reads the records that a crash left, given the database's checkpoint. Returns `None` if there is no log.
    pub(super) fn recover(&self, checkpoint: Option<Checkpoint>) -> io::Result<Option<Recovered>> {
        let wal = locked(&self.0.wal);
        let from_start = wal.as_ref().map(|wal| Checkpoint {
            id: wal.id(),
            folded: 0,
        });
        let read = |checkpoint| Recovered::read(&&*self.0, Config::STORE, wal.as_ref(), checkpoint);
        checkpoint.or(from_start).map(read).transpose()
    }

    pub(super) fn adopt_log(&self) -> io::Result<()> {
        self.change(|wal, file| wal.as_mut().map_or(Ok(()), |wal| wal.adopt(file)))
    }

    pub(super) fn create_log(&self, id: u64) -> io::Result<()> {
        self.change(|wal, file| {
            *wal = Some(Wal::create(file, Config::STORE, id)?);
            Ok(())
        })
    }

    pub(super) fn append(&self, payload: &[u8]) -> io::Result<()> {
        self.0.has_appended.store(true, Relaxed);
        self.change(|wal, file| wal.as_mut().expect("a log exists").append(file, payload))
    }

    pub(super) fn append_unsynced(&self, payload: &[u8]) -> io::Result<()> {
        self.0.has_appended.store(true, Relaxed);
        self.change(|wal, file| {
            wal.as_mut()
                .expect("a log exists")
                .append_unsynced(file, payload)?;
            // A node may acknowledge this record long before the next sync.
            file.check_path()
        })
    }

    /// Returns the end of the log if some of its records may not be durable.
    pub(super) fn unsynced(&self) -> Option<Checkpoint> {
        locked(&self.0.wal).as_ref()?.unsynced()
    }

    /// Makes the records so far durable. Other threads can append meanwhile.
    pub(crate) fn sync_log(&self) -> io::Result<()> {
        let Some(end) = self.unsynced() else {
            return Ok(());
        };
        self.0.sync_storage()?;
        self.change(|wal, file| {
            wal.as_mut()
                .map_or(Ok(()), |wal| wal.note_synced(file, end))
        })
    }

    pub(super) fn unfolded_bytes(&self) -> u64 {
        locked(&self.0.wal).as_ref().map_or(0, Wal::unfolded_bytes)
    }

    pub(super) fn begin_fold(&self) -> Option<Checkpoint> {
        locked(&self.0.wal).as_mut().map(Wal::begin_fold)
    }

    pub(super) fn end_fold(&self) {
        if let Some(wal) = &mut *locked(&self.0.wal) {
            wal.end_fold();
        }
    }

    pub(super) fn remove_log(&self) -> io::Result<()> {
        self.change(|wal, file| wal.clone().map_or(Ok(()), |wal| wal.remove(file)))?;
        *locked(&self.0.wal) = None;
        Ok(())
    }

    fn change<T>(
        &self,
        change: impl FnOnce(&mut Option<Wal>, &mut &Inner) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut wal = locked(&self.0.wal);
        self.0.failure.check()?;
        change(&mut wal, &mut &*self.0).inspect_err(|error| self.0.failure.set(error))
    }
}

impl wal::File for &Inner {
    type Error = io::Error;

    fn size(&self) -> io::Result<u64> {
        Ok(self.storage.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let stored = self.size()?.saturating_sub(offset).min(out.len() as u64);
        let (out, missing) = out.split_at_mut(stored as usize);
        missing.fill(0);
        let pages = out.chunks_mut(PAGE_SIZE);
        for (offset, page) in (offset..).step_by(PAGE_SIZE).zip(pages) {
            match self.storage.read(offset, page).map_err(io::Error::from) {
                Err(error) if is_media_error(&error) => page.fill(0),
                read => read?,
            }
        }
        Ok(())
    }

    fn write(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        // Only files grow by themselves.
        let end = offset + data.len() as u64;
        if self.file.is_none() && end > self.size()? {
            self.set_size(end)?;
        }
        self.write_storage(offset, data)
    }

    fn write_durably(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        let inner = *self;
        let _writing = locked(&inner.writing_durably);
        // Unlike `fdatasync`, this does not wait for the pages of a fold, or write the mark.
        #[cfg(target_os = "linux")]
        if let Some(file) = &self.file {
            use rustix::io::{Errno, ReadWriteFlags, pwritev2};

            use crate::opened_path::HEAD_SIZE;

            if offset < HEAD_SIZE as u64 {
                // Such a write blocks all others, so it must not wait for the disk. The one below changes no byte.
                self.write_storage(offset, data)?;
            }
            self.check_content()?;
            match pwritev2(
                file,
                &[io::IoSlice::new(data)],
                offset,
                ReadWriteFlags::DSYNC,
            ) {
                Ok(written) if written == data.len() => return self.check_path(),
                // SMB denies a write through another handle than the one that holds the lock.
                Ok(_)
                | Err(
                    Errno::ACCESS | Errno::INTR | Errno::NOSYS | Errno::OPNOTSUPP | Errno::PERM,
                ) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.write(offset, data)?;
        self.sync()
    }

    fn zero(&mut self, range: Range<u64>) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        if let Some(file) = &self.file {
            use rustix::fs::{FallocateFlags, fallocate};

            // The file system blocks appends while it punches a hole.
            const HOLE_BYTES: u64 = 2 << 20;

            let mode = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            let mut offsets = range.clone().step_by(HOLE_BYTES as usize);
            let punched = offsets.try_for_each(|offset| {
                self.check_content()?;
                let len = HOLE_BYTES.min(range.end - offset);
                fallocate(file, mode, offset, len).map_err(io::Error::from)
            });
            if punched.is_ok() {
                return Ok(());
            }
        }
        range.clone().step_by(PAGE_SIZE).try_for_each(|offset| {
            let len = (range.end - offset).min(PAGE_SIZE as u64);
            self.write(offset, &[0; PAGE_SIZE][..len as usize])
        })
    }

    fn set_size(&mut self, size: u64) -> io::Result<()> {
        self.resize_storage(size)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.sync_storage()
    }
}

impl StorageBackend for LoggedFile {
    fn len(&self) -> Result<u64, BackendError> {
        let wal = locked(&self.0.wal);
        let len = self.0.storage.len()?;
        Ok(wal.as_ref().map_or(len, |wal| wal.database_len().min(len)))
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.0.storage.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let resize = self.change(|wal, file| match wal {
            Some(wal) => wal.begin_resize(file, len).map(Some),
            None => file.resize_storage(len).map(|()| None),
        })?;
        let Some(mut resize) = resize else {
            return Ok(());
        };
        // This may copy the whole log and syncs several times, so it must not hold the lock that appends need.
        let resized = resize.run(&mut &*self.0);
        resized.inspect_err(|error| self.0.failure.set(error))?;
        if let Some(wal) = &mut *locked(&self.0.wal) {
            wal.end_resize(&resize);
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_storage()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.0.write_storage(offset, data)?;
        let unsynced_bytes = self.0.unsynced_bytes.fetch_add(data.len(), Relaxed);
        if unsynced_bytes >= BYTES_PER_SYNC && self.0.has_appended.swap(false, Relaxed) {
            self.0.sync_storage()?;
        }
        Ok(())
    }

    forward_locks!();
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;
    use std::thread;
    use std::time::Duration;

    use redb::backends::InMemoryBackend;

    use super::*;

    #[test]
    fn append_does_not_wait_for_the_sync_of_a_resize() -> io::Result<()> {
        const GROWN: u64 = 1 << 18;
        let file = LoggedFile::open(Box::new(InMemoryBackend::new()), None)?;
        file.set_len(8192)?;
        file.create_log(7)?;
        file.append(b"before")?;
        let (sender, appended) = channel();
        thread::scope(|scope| {
            let _slow_disk = locked(&file.0.syncing);
            scope.spawn(|| file.set_len(GROWN).expect("the file grows"));
            while file.0.storage.len()? < GROWN {
                thread::yield_now();
            }
            scope.spawn(|| sender.send(file.append_unsynced(b"during")));
            appended
                .recv_timeout(Duration::from_secs(60))
                .expect("the append returns")
        })?;
        file.append(b"after")?;
        let recovered = file.recover(None)?.expect("there is a log");
        assert!(
            recovered
                .unfolded()
                .eq(["before", "during", "after"].map(str::as_bytes))
        );
        assert_eq!(file.len()?, GROWN);
        Ok(())
    }
}
