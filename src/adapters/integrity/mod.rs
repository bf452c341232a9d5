//! Damage in stores: how it is described, what a node does about it, and an offline check.
//!
//! The fault model is that any read may fail, or return damaged or misplaced bytes.

mod verify;

use std::fmt;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub(crate) use concord_base::media::is_media_error;
pub use verify::{Verification, VerifyError, verify};

/// A part of a file that failed verification.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Damage {
    pub file: String,
    /// The position in the file.
    pub bytes: Range<u64>,
    /// The check that failed, such as `checksum mismatch`.
    pub cause: String,
    /// A description of the records that were stored there.
    pub records: String,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: damaged: {}", self.file, self.detail())
    }
}

impl Damage {
    /// Returns the description without the name of the file.
    pub(crate) fn detail(&self) -> String {
        let Range { start, end } = self.bytes;
        let Self { cause, records, .. } = self;
        format!("bytes {start}..{end}: {cause}; affects {records}")
    }
}

/// The reaction of a starting node to a damaged store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum OnDamage {
    /// Return an error, and leave the store unchanged.
    #[default]
    Refuse,
    /// Keep a copy of the damaged store, start from its intact records, and fetch the rest from peers. Until then,
    /// requests that depend on lost records fail, also after a restart.
    Repair,
    /// Like `Repair`, but answer all requests at once, even if lost records are never recovered.
    AcceptLoss,
}

/// An event that concerns the integrity of a node's store.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A running node read damaged data, and no longer uses its store. Starting the node again repairs the store.
    Stopped(&'a Damage),
    /// A starting node found damage.
    Found(&'a Damage),
    /// A starting node discarded its last write, which was incomplete.
    TornTail(&'a Damage),
    /// The store was rebuilt from its intact records. The damaged data is kept at `evidence`.
    Rebuilt { evidence: &'a Path },
    /// The node has fetched what its peers have of the lost records, or has accepted their loss.
    Repaired,
    /// The node's trace lacks steps, so the node moved it to `evidence` and began a new one.
    TraceReplaced { evidence: &'a Path },
}

impl fmt::Display for Event<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stopped(damage) | Self::Found(damage) => damage.fmt(f),
            Self::TornTail(tail) => {
                let file = &tail.file;
                let detail = tail.detail();
                write!(f, "{file}: discarded an incomplete last write: {detail}")
            }
            Self::Rebuilt { evidence } => write!(
                f,
                "rebuilt the store from its intact records, and kept the damaged data in {}; \
                 affected writes that no peer has are lost",
                evidence.display()
            ),
            Self::Repaired => f.write_str("the store is repaired"),
            Self::TraceReplaced { evidence } => write!(
                f,
                "the trace lacks steps, as after a power loss or a run without it; moved it to {}, and began a new one",
                evidence.display()
            ),
        }
    }
}

/// Returns the first unused path of the form `PATH.damaged.N`.
pub(crate) fn evidence_path(path: &Path) -> PathBuf {
    let mut number = 1;
    loop {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".damaged.{number}"));
        if fs::symlink_metadata(&name).is_err() {
            return name.into();
        }
        number += 1;
    }
}
