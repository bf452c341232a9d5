//! A node's directory on the file system.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use concord_causal::process::{Directory, copy_in_place, layout};
use redb::backends::FileBackend;

use super::error::StoreError;
use crate::database::file::{create_folder, sync_folder};
use crate::file_lock::{LockedFile, TryLock};
use crate::integrity::evidence_path;
use crate::opened_path::{OpenedFile, OpenedPath};
use crate::private;

/// The name of the lock file that marks the directory as in use.
const LOCK: &str = "lock";

/// A directory on the file system, locked for exclusive use.
///
/// A sync fails if the checkpoint or the journal has been overwritten or removed, or on Unix moved or replaced.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// `None` if the directory is only read.
    directory: Option<OpenedPath>,
    /// The files that are open for writing.
    open: BTreeMap<String, File>,
    /// The files of the node's state that were read or put in place, and that a restart must find as we have left them.
    watched: BTreeMap<String, OpenedFile>,
    _lock: Option<LockedFile>,
}

impl Folder {
    /// Opens and locks the directory at `path`, creating it if necessary.
    ///
    /// # Errors
    /// If it cannot be created, or is already locked.
    pub fn open(path: impl Into<PathBuf>) -> Result<Self, StoreError> {
        let path = path.into();
        let failed = |task| {
            let file = path.display().to_string();
            move |source| StoreError::unchanged(file, task, source)
        };
        create_folder(&path, &mut private::folder()).map_err(failed("created"))?;
        let lock = private::file()
            .create(true)
            .truncate(false)
            .open(path.join(LOCK))
            .map_err(failed("locked"))?;
        let lock = lock_directory(&path, lock, File::try_lock)?;
        let directory = fs::metadata(&path).map_err(failed("found"))?;
        Ok(Self {
            directory: Some(OpenedPath::new(&path, &directory)),
            path,
            open: BTreeMap::new(),
            watched: BTreeMap::new(),
            _lock: Some(lock),
        })
    }

    /// Opens an existing directory for reading, and creates no file.
    pub(super) fn open_shared(path: &Path) -> Result<Self, StoreError> {
        let lock = match File::open(path.join(LOCK)) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => {
                return Err(StoreError::unchanged(
                    path.display().to_string(),
                    "locked",
                    error,
                ));
            }
            Ok(lock) => Some(lock_directory(path, lock, File::try_lock_shared)?),
        };
        Ok(Self {
            path: path.to_owned(),
            directory: None,
            open: BTreeMap::new(),
            watched: BTreeMap::new(),
            _lock: lock,
        })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn write(&mut self, name: &str, position: SeekFrom, bytes: &[u8]) -> io::Result<()> {
        // A backup of another generation overwrites the checkpoint, but not our journal.
        let mut others = self.watched.iter().filter(|(other, _)| *other != name);
        others.try_for_each(|(_, watched)| watched.check_content())?;
        let offset = self.file(name)?.seek(position)?;
        let write = || (&self.open[name]).write_all(bytes);
        match self.watched.get(name) {
            Some(watched) => watched.write(offset, bytes, write),
            None => write(),
        }
    }

    fn file(&mut self, name: &str) -> io::Result<&mut File> {
        if !self.open.contains_key(name) {
            self.check()?;
        }
        match self.open.entry(name.to_owned()) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => {
                let file = File::options().write(true).open(self.path.join(name))?;
                Ok(entry.insert(file))
            }
        }
    }

    /// Begins to watch a file, unless a restart could do without it.
    fn watch(&mut self, name: &str) -> io::Result<()> {
        let is_needed = layout::is_data(name) && name != layout::CLOCK;
        if is_needed && !self.watched.contains_key(name) {
            let path = self.path.join(name);
            let file = File::open(&path)?;
            let opened = file.metadata()?;
            let watched = OpenedFile::new(&path, &opened, Arc::new(FileBackend::new(file)))?;
            self.watched.insert(name.to_owned(), watched);
        }
        Ok(())
    }

    /// Closes a file that is about to lose its name. Windows may refuse to replace an open one.
    fn close(&mut self, name: &str) {
        self.open.remove(name);
        self.watched.remove(name);
    }

    /// Fails if other files have taken the place of ours. Call it before a name changes, so that they stay as they are.
    fn check(&self) -> io::Result<()> {
        self.directory.iter().try_for_each(OpenedPath::check)?;
        self.watched.values().try_for_each(OpenedFile::check)
    }
}

fn lock_directory(path: &Path, file: File, try_lock: TryLock) -> Result<LockedFile, StoreError> {
    let directory = path.display().to_string();
    LockedFile::new(file, try_lock).map_err(|error| match error {
        TryLockError::WouldBlock => StoreError::InUse { directory },
        TryLockError::Error(source) => StoreError::unchanged(directory, "locked", source),
    })
}

impl Directory for Folder {
    fn name(&self) -> String {
        self.path.display().to_string()
    }

    fn files(&mut self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    fn read(&mut self, file: &str) -> io::Result<Option<Vec<u8>>> {
        let watched = self.watch(file);
        match watched.and_then(|()| fs::read(self.path.join(file))) {
            Ok(content) => Ok(Some(content)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn create(&mut self, file: &str, content: &[u8]) -> io::Result<()> {
        self.check()?;
        self.close(file);
        let path = self.path.join(file);
        // A leftover would keep its mode, and a link would lead to another file.
        if path.symlink_metadata().is_ok() {
            fs::remove_file(&path)?;
        }
        private::file().create_new(true).open(path)?;
        self.append(file, content)
    }

    fn append(&mut self, file: &str, bytes: &[u8]) -> io::Result<()> {
        self.write(file, SeekFrom::End(0), bytes)
    }

    fn replace_end(&mut self, file: &str, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write(file, SeekFrom::Start(offset), bytes)
    }

    fn replace_start(&mut self, file: &str, bytes: &[u8]) -> io::Result<()> {
        self.write(file, SeekFrom::Start(0), bytes)
    }

    fn cut(&mut self, file: &str, len: u64) -> io::Result<()> {
        self.check()?;
        self.watched.remove(file);
        self.file(file)?.set_len(len)?;
        self.watch(file)
    }

    fn sync(&mut self, file: &str) -> io::Result<()> {
        self.file(file)?.sync_data()?;
        self.check()
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.check()?;
        self.close(from);
        self.close(to);
        fs::rename(self.path.join(from), self.path.join(to))?;
        self.watch(to)
    }

    fn remove(&mut self, file: &str) -> io::Result<()> {
        self.check()?;
        self.close(file);
        fs::remove_file(self.path.join(file))
    }

    fn sync_names(&mut self) -> io::Result<()> {
        sync_folder(&self.path)
    }

    /// Copies the files to a new directory `PATH.damaged.N`, or within this one if its parent is not writable.
    fn keep_evidence(&mut self) -> io::Result<PathBuf> {
        let evidence = evidence_path(&fs::canonicalize(&self.path)?);
        if private::folder().create(&evidence).is_err() {
            return copy_in_place(self);
        }
        for name in self.files()?.iter().filter(|name| layout::is_data(name)) {
            let from = self.path.join(name);
            let to = evidence.join(name);
            match fs::copy(&from, &to) {
                Ok(_) => File::options().write(true).open(&to)?.sync_all()?,
                // A link keeps a file with unreadable sectors, and needs no space.
                Err(_) => {
                    fs::remove_file(&to).unwrap_or_default();
                    fs::hard_link(&from, &to)?;
                }
            }
        }
        sync_folder(&evidence)?;
        sync_folder(evidence.parent().unwrap_or(&evidence))?;
        Ok(evidence)
    }
}
