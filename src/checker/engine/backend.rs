//! The search backends.

#[cfg(feature = "distributed")]
use concord_distributed::Process;
use concord_search::disk::{self, Disk};
use concord_search::error::SearchError;

/// The search backend: in memory, on disk or distributed.
pub enum Backend {
    Memory,
    Disk(Disk),
    #[cfg(feature = "distributed")]
    Distributed(Process),
}

impl Backend {
    /// Returns whether `condition` holds in any process of the search, so that all processes take the same decision.
    pub(crate) fn any(&self, condition: bool) -> Result<bool, SearchError> {
        #[cfg(feature = "distributed")]
        if let Backend::Distributed(process) = self {
            return process.any(condition);
        }
        Ok(condition)
    }

    /// Returns whether fingerprints are used outside this search: by other processes, or through a checkpoint.
    pub(crate) fn shares_fingerprints(&self) -> bool {
        match self {
            Backend::Memory => false,
            Backend::Disk(disk) => disk.is_checkpoint(),
            #[cfg(feature = "distributed")]
            Backend::Distributed(_) => true,
        }
    }

    /// Returns whether several processes or workers divide the search among themselves.
    pub(crate) fn is_distributed(&self) -> bool {
        !matches!(self, Backend::Memory | Backend::Disk(_))
    }

    /// Returns the number of searches that share the memory of this process.
    pub(crate) fn local_workers(&self) -> usize {
        #[cfg(feature = "distributed")]
        if let Backend::Distributed(process) = self {
            return process.local_workers();
        }
        1
    }

    /// Returns this backend with its files in the subdirectory `name`, for a follow-up search of the same model.
    pub(crate) fn below(&self, name: &str) -> Self {
        match self {
            Backend::Memory => Backend::Memory,
            Backend::Disk(disk) => Backend::Disk(disk::below(disk, name)),
            #[cfg(feature = "distributed")]
            Backend::Distributed(process) => Backend::Distributed(process.below(name)),
        }
    }
}
