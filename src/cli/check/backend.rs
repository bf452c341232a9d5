//! Selects the search backend: in memory, on disk, or distributed.

use anyhow::Result;
use concord_checker::engine::{self, Run};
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
    ) -> Result<Run, SearchError> {
        let search = |limits: &Limits, backend, observer: &dyn Observer| {
            subject.search(variant, budget, limits, &backend, observer)
        };
        match self {
            Backend::Memory => search(limits, engine::Backend::Memory, observer),
            Backend::Disk(disk) => search(limits, engine::Backend::Disk(disk.clone()), observer),
            #[cfg(feature = "distributed")]
            Backend::Distributed(all) => {
                super::distributed::run(all, limits, observer, &|limits, process, observer| {
                    search(
                        limits,
                        engine::Backend::Distributed(process.clone()),
                        observer,
                    )
                })
            }
        }
    }
}
