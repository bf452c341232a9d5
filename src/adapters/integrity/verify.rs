//! Checks a stopped store of any kind without changing it.

use std::path::Path;

use redb::ReadTransaction;
use thiserror::Error;

use super::Damage;
#[cfg(feature = "counter")]
use crate::counter::CounterTables;
use crate::database::CACHE_BYTES;
use crate::database::file::{self, Kind};
use crate::database::salvage::Salvage;
use crate::database::schema::{Flaw, Schema, is_format};
use crate::error::Error;

/// The result of [`verify`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Verification {
    /// The kind of store, such as `counter`, or `unknown` if the damage hides it.
    pub kind: String,
    /// The number of stored records that were verified.
    pub records: u64,
    /// The damaged parts. The store is intact if there are none.
    pub damages: Vec<Damage>,
    /// An incomplete last write, which a crash left and the next start discards. It is not damage.
    pub torn_tail: Option<Damage>,
}

/// An error that prevents a verdict on a store.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum VerifyError {
    /// The file is not a store, cannot be opened, or is in use.
    #[error(transparent)]
    Database(#[from] Error),
    /// The directory is not that of a causal node, cannot be opened, or is in use.
    #[cfg(feature = "causal")]
    #[error(transparent)]
    Directory(#[from] crate::causal::StoreError),
}

/// Verifies every record of a database file or of a causal node's directory. Changes nothing.
///
/// # Errors
/// If `path` is not a store, cannot be opened, or is in use.
pub fn verify(path: impl AsRef<Path>) -> Result<Verification, VerifyError> {
    let path = path.as_ref();
    #[cfg(feature = "causal")]
    if path.is_dir() {
        return Ok(crate::causal::verify(path)?);
    }
    Ok(verify_database(path)?)
}

fn verify_database(path: &Path) -> Result<Verification, Error> {
    let pages = Salvage::open_shared(path)?;
    let (records, damages) = pages.survey();
    let format = pages.format().or_else(|| pages.previous().format());
    let mut verification = Verification {
        kind: kind_name(format.as_deref()).to_owned(),
        records,
        ..Verification::default()
    };
    let kind = AnyKind(format.unwrap_or_default());
    // The verdict is that of a real open, which also validates the records.
    match file::inspect(pages.name(), pages.backend(), &kind) {
        Ok(opened) => {
            verification.damages = opened.data;
            verification.torn_tail = opened.monitor.torn_tail();
            if opened.has_torn_commit {
                (verification.records, _) = pages.previous().survey();
            }
        }
        Err(Error::Damaged { found, .. }) if damages.is_empty() => {
            verification.damages.push(pages.unlocated(found));
        }
        Err(error) if damages.is_empty() => return Err(error),
        Err(_) => verification.damages = damages,
    }
    for damage in &mut verification.damages {
        pages.name().clone_into(&mut damage.file);
    }
    Ok(verification)
}

fn kind_name(format: Option<&str>) -> &str {
    match format {
        None => "unknown",
        #[cfg(feature = "counter")]
        Some(format) if is_format(format, &CounterTables::format()) => "counter",
        #[cfg(feature = "pullsync")]
        Some(format) if format.starts_with(crate::pullsync::FORMAT_PREFIX) => "pullsync",
        #[cfg(feature = "counter")]
        Some(format) if format.starts_with(crate::stats::FORMAT_PREFIX) => "stats",
        #[cfg(feature = "catalog")]
        Some(crate::catalog::FORMAT) => "catalog",
        Some(format) => format,
    }
}

/// A database file of the given format. Opening it validates the records of known kinds.
struct AnyKind(String);

impl Kind for AnyKind {
    /// The invalid records in intact pages.
    type Opened = Vec<Damage>;

    fn format(&self) -> String {
        self.0.clone()
    }

    fn cache(&self) -> usize {
        CACHE_BYTES
    }

    fn make(&self, _: &redb::WriteTransaction) -> Result<(), redb::Error> {
        Ok(())
    }

    fn read(&self, from: &ReadTransaction) -> Result<Vec<Damage>, Flaw> {
        match kind_name(Some(&self.0)) {
            #[cfg(feature = "counter")]
            "counter" => CounterTables::load_working(from).map(|_| Vec::new()),
            #[cfg(feature = "pullsync")]
            "pullsync" => crate::pullsync::invalid_records(from, &self.0),
            _ => Ok(Vec::new()),
        }
    }
}
