//! The models, the faults and the fairness of each subject.

use concord_checker::registry::{Named, Precompiled};

use crate::definitions::view::model::{self, Properties};
use crate::definitions::view::{Event, Observable, Reading};
use crate::definitions::world::walks::Sample;

#[derive(Clone)]
pub(super) struct Subject<R> {
    /// Returns the search and the walks.
    pub(super) models: fn(&Properties<R>) -> [Named; 2],
    /// Each event that a property may have to rule out, with the budgets of the search that allow it.
    pub(super) faults: &'static [(Event, &'static [&'static str])],
    /// Each budget whose fault needs another bound, with that bound and its least value.
    pub(super) needs: &'static [(&'static str, &'static str, u64)],
    pub(super) fairness: &'static str,
}

/// They are `#[inline]`, so that only a program that calls one compiles its two models.
pub(super) mod constructors {
    use super::{Event, Subject, named};
    use crate::definitions::{self, view};
    use crate::invariants::Invariants;

    /// Returns the models of counter nodes, without any property.
    ///
    /// In the search, two nodes count one key twice in all. `a` can crash once, and lose its disk once.
    #[cfg(feature = "counter")]
    #[inline]
    pub fn counter() -> Invariants<view::Counter> {
        use definitions::counter::world::{observed, observed_walks};
        Invariants::new(Subject {
            models: |added| named(observed(), observed_walks(), added),
            faults: &[
                (Event::Shutdown, &["closes"]),
                (Event::Crash, &["crashes"]),
                (Event::PowerFailure, &["power_failures"]),
                (Event::DiskLoss, &["data_losses"]),
                (Event::Restore, &["restores", "backups"]),
                (Event::Copy, &["copies"]),
                (Event::Damage, &["damages"]),
                (Event::NetworkFault, &["disconnects", "cuts", "slowdowns"]),
                (Event::Death, &["deaths"]),
            ],
            needs: &[("restores", "backups", 1)],
            fairness: "liveness assumes that calls and faults end, and weak fairness of each start, commit, \
                publication, timeout, connection and message, but not that a cut link heals",
        })
    }

    /// Returns the models of causal nodes, without any property.
    ///
    /// In the search, two of three nodes broadcast two messages in all, which add or delete one element, and the network
    /// can lose one packet.
    #[cfg(feature = "causal")]
    #[inline]
    pub fn causal() -> Invariants<view::Causal> {
        use definitions::causal::world::{observed, observed_walks};
        const NETWORK: &[&str] = &[
            "losses",
            "disconnects",
            "duplicates",
            "corruptions",
            "one_way_links",
            "weak_links",
        ];
        Invariants::new(Subject {
            models: |added| named(observed(), observed_walks(), added),
            faults: &[
                (Event::Shutdown, &["closes", "accepted_losses"]),
                (Event::Crash, &["crashes", "restarts", "store_errors"]),
                (Event::PowerFailure, &["power_failures"]),
                (Event::DiskLoss, &["data_losses"]),
                (Event::Restore, &["restores", "backups"]),
                (Event::Copy, &["copies"]),
                (Event::Damage, &["damages"]),
                (Event::NetworkFault, NETWORK),
                (Event::Death, &["deaths"]),
            ],
            needs: &[
                ("restores", "backups", 1),
                ("backups", "restores", 1),
                ("accepted_losses", "damages", 1),
            ],
            fairness: "liveness assumes that calls and faults end, and weak fairness of each start, exchange and \
                delivery, but not that a cut link heals",
        })
    }

    /// Returns the models of pullsync nodes, without any property.
    ///
    /// In the search, `a` makes two uploads or deletions while `b` pulls from it, with one crash and one lost disk.
    #[cfg(feature = "pullsync")]
    #[inline]
    pub fn pullsync() -> Invariants<view::Pullsync> {
        use definitions::pullsync::world::{observed_walks, presets::observed};
        Invariants::new(Subject {
            models: |added| named(observed(), observed_walks(), added),
            faults: &[
                (Event::Shutdown, &["closes"]),
                (Event::Crash, &["crashes"]),
                (Event::PowerFailure, &["power_failures"]),
                (Event::DiskLoss, &["data_losses"]),
                (Event::Restore, &["restores", "backups"]),
                (Event::Damage, &["damages"]),
                (Event::StoreError, &["store_errors"]),
                (
                    Event::NetworkFault,
                    &["disconnects", "forgeries", "losses", "stalls"],
                ),
                (Event::Death, &["deaths"]),
            ],
            needs: &[("restores", "backups", 1), ("stalls", "replicas", 3)],
            fairness: "liveness assumes that calls and faults end, and weak fairness of each start, connection, \
                delivery, timer and retry, but not that a partition or a stall ends",
        })
    }

    /// Returns the models of catalog nodes, without any property.
    ///
    /// In the search, `a` moves the route of the key `a` to another group while `b` splits it, with one crash.
    #[cfg(feature = "catalog")]
    #[inline]
    pub fn catalog() -> Invariants<view::Catalog> {
        use definitions::catalog::{nodes::observed, walks::observed_walks};
        Invariants::new(Subject {
            models: |added| named(observed(), observed_walks(), added),
            faults: &[
                (Event::Register, &["registrations"]),
                (Event::Crash, &["crashes"]),
                (Event::Restore, &["rollbacks"]),
                (Event::Damage, &[]),
                (Event::StoreError, &[]),
            ],
            needs: &[],
            fairness: "liveness assumes that calls and faults end, and weak fairness of each start, each sync of a \
                watcher and each step of a running call, but not that a damaged record is repaired",
        })
    }

    /// Returns the models of the broadcaster, without any property.
    ///
    /// In the search, two threads add to a full queue of two messages while two take from it, with one cancellation.
    #[cfg(feature = "broadcast")]
    #[inline]
    pub fn broadcast() -> Invariants<view::Broadcast> {
        use definitions::broadcast::{observed, walks::observed_walks};
        Invariants::new(Subject {
            models: |added| named(observed(), observed_walks(), added),
            faults: &[(Event::Cancel, &["cancellations"])],
            needs: &[],
            fairness: "liveness assumes weak fairness of each step of a running call, but not that a thread begins \
                another call or that a publication ends",
        })
    }
}

fn named<R: Reading>(
    search: Precompiled<impl Observable<Reading = R>>,
    Sample { model, walks }: Sample<impl Observable<Reading = R>>,
    properties: &Properties<R>,
) -> [Named; 2] {
    [
        observed(search, properties.clone())
            .with_summary("Searches a small cluster of the current core with faults."),
        observed(model, properties.clone())
            .with_summary(crate::WALKS)
            .sampled(walks),
    ]
}

fn observed<M: Observable>(model: Precompiled<M>, properties: Properties<M::Reading>) -> Named {
    Named::from(model.map(move |check| model::check(check, properties.clone())))
}
