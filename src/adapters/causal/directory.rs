//! A node's directory on the file system.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use concord_causal::process::{Directory, copy_in_place, layout};

use super::error::StoreError;
use crate::database::file::{create_folder, sync_folder};
use crate::file_lock::{LockedFile, TryLock};
use crate::integrity::evidence_path;
use crate::opened_path::OpenedPath;
use crate::private;

/// The name of the lock file that marks the directory as in use.
const LOCK: &str = "lock";

/// A directory on the file system, locked for exclusive use.
///
/// On Unix, a sync fails if its file or the directory has been removed, moved or replaced.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// `None` if the directory is only read.
    directory: Option<OpenedPath>,
    /// The files that are open for writing.
    open: BTreeMap<String, (File, OpenedPath)>,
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
            _lock: lock,
        })
    }

    /// Returns the directory's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn write(&mut self, name: &str, position: SeekFrom, bytes: &[u8]) -> io::Result<()> {
        let (file, _) = self.file(name)?;
        file.seek(position)?;
        file.write_all(bytes)
    }

    fn file(&mut self, name: &str) -> io::Result<&mut (File, OpenedPath)> {
        if !self.open.contains_key(name) {
            self.check_directory()?;
        }
        match self.open.entry(name.to_owned()) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => {
                let path = self.path.join(name);
                let file = File::options().write(true).open(&path)?;
                let opened = OpenedPath::new(&path, &file.metadata()?);
                Ok(entry.insert((file, opened)))
            }
        }
    }

    /// Fails if another directory is at the path, so that its files are neither opened nor overwritten.
    fn check_directory(&self) -> io::Result<()> {
        self.directory.as_ref().map_or(Ok(()), OpenedPath::check)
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
        match fs::read(self.path.join(file)) {
            Ok(content) => Ok(Some(content)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn create(&mut self, file: &str, content: &[u8]) -> io::Result<()> {
        self.check_directory()?;
        self.open.remove(file);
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

    fn cut(&mut self, file: &str, len: u64) -> io::Result<()> {
        let (file, _) = self.file(file)?;
        file.set_len(len)
    }

    fn sync(&mut self, file: &str) -> io::Result<()> {
        let (file, path) = self.file(file)?;
        file.sync_data()?;
        path.check()
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.open.remove(from);
        self.open.remove(to);
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&mut self, file: &str) -> io::Result<()> {
        self.open.remove(file);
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
                Ok(_) => File::options().append(true).open(&to)?.sync_all()?,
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
