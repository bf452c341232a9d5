//! Replaces a damaged database file with one that has its intact records, and keeps the damaged file.
//!
//! The new file is complete and synced before it takes the old one's name, so a crash leaves either the damaged file,
//! which the next start rebuilds again, or the new one.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use redb::{Durability, StorageBackend, WriteTransaction};
use tempfile::NamedTempFile;

use super::file::{self, Kind, begin, folder_of, sync_folder};
use super::salvage::Salvage;
use super::schema::{CLUSTER, Flaw, META, is_format};
use crate::error::Error;
use crate::integrity::{Event, evidence_path};
use crate::private;

/// Copies the intact records of one kind of store into its new, empty tables, and records what must be fetched again.
/// It refuses the repair by returning [`Flaw::Record`] with the reason.
pub(crate) type Fill<'a> = dyn FnMut(&Salvage, &WriteTransaction) -> Result<(), Flaw> + 'a;

/// Rebuilds the file that opening refused with `cause`. Returns `cause` unless that is damage in a file of this kind.
pub(crate) fn rebuild<K: Kind>(
    path: &Path,
    kind: &K,
    cause: Error,
    report: &dyn Fn(Event<'_>),
    fill: &mut Fill<'_>,
) -> Result<(), Error> {
    let (Error::Damaged { found, .. } | Error::NotADatabase { found, .. }) = &cause else {
        return Err(cause);
    };
    // A symbolic link must keep pointing at the store.
    let target = if path.is_symlink() {
        path.canonicalize().ok()
    } else {
        None
    };
    let path = target.as_deref().unwrap_or(path);
    let old = match Salvage::open_exclusive(path) {
        Ok(old) => old,
        Err(Error::NotADatabase { .. }) => return Err(cause),
        Err(error) => return Err(error),
    };
    let is_other_kind = old
        .format()
        .is_some_and(|format| !is_format(&format, &kind.format()));
    if old.is_stub() || is_other_kind {
        return Err(cause);
    }
    let (_, mut damages) = old.survey();
    if damages.is_empty() {
        damages.push(old.unlocated(found.clone()));
    }
    damages
        .iter()
        .for_each(|damage| report(Event::Found(damage)));
    let name = old.name();
    let temporary = temporary_file(path).map_err(|source| not_rebuilt(name, source))?;
    let (new, temporary) = file::create_in(temporary, name, kind)?;
    fill_from(&old, &new.redb, fill).map_err(|flaw| match flaw {
        Flaw::Record(reason) => file::damaged(name, reason, kind),
        Flaw::Database(error) => not_rebuilt(name, io::Error::other(error)),
    })?;
    // A file that would be refused again must not replace the old one.
    file::read(name, &new.redb, kind)?;
    let closed = new.redb.close().map_err(io::Error::other);
    let written = closed.and_then(|()| {
        kind.failure()
            .and_then(|slot| slot.get())
            .map_or(Ok(()), Err)
    });
    let replaced = written.and_then(|()| {
        let evidence = keep_evidence(path, &old.backend())?;
        // On Windows, only the standard library's rename replaces a file that is still open.
        #[cfg(windows)]
        fs::rename(temporary.keep()?, path)?;
        #[cfg(not(windows))]
        temporary.persist(path)?;
        sync_folder(folder_of(path))?;
        Ok(evidence)
    });
    let evidence = &replaced.map_err(|source| not_rebuilt(name, source))?;
    report(Event::Rebuilt { evidence });
    Ok(())
}

/// Creates the file `.concord-rebuild-NAME` beside the store. The name is fixed, so that repeated crashes do not fill the
/// disk; the lock on the damaged file excludes other rebuilds.
fn temporary_file(path: &Path) -> io::Result<NamedTempFile> {
    let mut name = OsString::from(".concord-rebuild-");
    name.push(path.file_name().unwrap_or_default());
    let folder = folder_of(path);
    // If a leftover cannot be removed, the creation fails.
    let _ = fs::remove_file(folder.join(&name));
    tempfile::Builder::new()
        .prefix(&name)
        .rand_bytes(0)
        .tempfile_in(folder)
}

fn fill_from(old: &Salvage, new: &redb::Database, fill: &mut Fill<'_>) -> Result<(), Flaw> {
    let transaction = begin(new, Durability::Immediate)?;
    if let Some(cluster) = old.meta(CLUSTER) {
        transaction.open_table(META)?.insert(CLUSTER, &*cluster)?;
    }
    fill(old, &transaction)?;
    Ok(transaction.commit()?)
}

/// Gives the damaged file a second name, or copies it where the file system has no hard links.
fn keep_evidence(path: &Path, damaged: &impl StorageBackend) -> io::Result<PathBuf> {
    let evidence = evidence_path(path);
    if fs::hard_link(path, &evidence).is_err() {
        copy(damaged, &evidence)?;
    }
    sync_folder(folder_of(path))?;
    Ok(evidence)
}

/// Makes a durable copy of a locked file. Windows lets only the handle with the lock read it, and syncs only a handle
/// that can write.
fn copy(from: &impl StorageBackend, to: &Path) -> io::Result<()> {
    const BLOCK: usize = 1 << 20;
    let mut copy = private::file().create_new(true).open(to)?;
    let len = from.len()?;
    for offset in (0..len).step_by(BLOCK) {
        let mut block = vec![0; (len - offset).min(BLOCK as u64) as usize];
        from.read(offset, &mut block)?;
        copy.write_all(&block)?;
    }
    copy.sync_all()
}

fn not_rebuilt(name: &str, source: io::Error) -> Error {
    Error::Io {
        file: name.to_owned(),
        task: "rebuilt after damage",
        source,
    }
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    #[test]
    fn copy_has_all_bytes_of_a_partial_last_block() -> io::Result<()> {
        let bytes = b"damaged".repeat(200_000);
        let damaged = InMemoryBackend::new();
        damaged.set_len(bytes.len() as u64)?;
        damaged.write(0, &bytes)?;
        let folder = tempfile::tempdir()?;
        let evidence = folder.path().join("evidence");
        copy(&damaged, &evidence)?;
        assert!(fs::read(evidence)? == bytes);
        Ok(())
    }
}
