//! Selects the search backend: in memory, on disk, or distributed.

use anyhow::Result;
use concord_checker::engine::Outcome;
use concord_checker::registry::{Budget, Subject};
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};

use super::Check;
use crate::Console;

pub(crate) enum Backend {
    Memory,
    Disk(Disk),
    /// This process's part of a distributed search, or all in-process workers.
    #[cfg(feature = "distributed")]
    Distributed(Vec<concord_distributed::Process>),
}

impl Backend {
    /// Returns the backend that the arguments select. For a distributed search, waits for the other processes.
    pub(super) fn of(check: &Check, _console: &mut Console<'_>) -> Result<Self> {
        #[cfg(feature = "distributed")]
        if check.is_distributed() {
            return super::distributed::connect(check, _console).map(Backend::Distributed);
        }
        Ok(check.disk().map_or(Backend::Memory, Backend::Disk))
    }

    /// Checks one model or variant on this backend.
    pub(super) fn check(
        &self,
        subject: &dyn Subject,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        match self {
            Backend::Memory => Ok(subject.check(variant, budget, limits, observer)),
            Backend::Disk(disk) => subject.check_on_disk(variant, budget, limits, disk, observer),
            #[cfg(feature = "distributed")]
            Backend::Distributed(all) => {
                super::distributed::run(all, limits, observer, &|limits, process, observer| {
                    subject.check_distributed(variant, budget, limits, process, observer)
                })
            }
        }
    }
}
