//! The driver task, retries, and the node's statistics.

use std::sync::Arc;

use concord_pullsync::error::{ExchangeError, SealError};
use concord_pullsync::limits::BINS;
use concord_pullsync::message::{Exchanged, Failure, Purpose};
use concord_pullsync::process::{Opener, Opening};
use concord_pullsync::puller::{CursorsError, WorkerState};
use concord_pullsync::shell::{Driver, Event as Task};
use concord_pullsync::{Address, Real, Space as _, Storage, StoreError};
use serde::Serialize;
use tokio::time::{sleep, timeout};

use super::{Census, Event, Shared, report_repair, streams};
use crate::pullsync::store::{ChunkStore, Synced};
use crate::pullsync::task::boxed;
use crate::threads::locked;

/// Counters of exchanges and chunks since the node started.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Tally {
    /// The number of exchanges that succeeded, and whose range was recorded as synced.
    pub sealed: u64,
    /// Exchanges that failed and were cancelled at the server.
    pub failed: u64,
    /// The number of exchanges that were aborted because their worker was stopped.
    pub stopped: u64,
    /// Exchanges that left chunks to another peer, and whose range is requested again.
    pub postponed: u64,
    /// Chunks that were stored.
    pub stored: u64,
    /// Chunks whose stamp failed verification.
    pub rejected: u64,
}

/// A summary of a node's store, peers and exchanges.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Status {
    /// The node's depth. Bins below it are not pulled.
    pub depth: u8,
    /// Number of chunks held, cached ones included.
    pub chunks: u64,
    /// Number of chunks in the pull index.
    pub indexed: u64,
    /// The number of indexed chunks that the depths of all connected peers exclude. 0 without a connected peer.
    pub not_pulled: u64,
    /// The highest ID ever assigned in each bin.
    pub cursors: Vec<u64>,
    /// Counters of all chunks ever synced, including earlier runs.
    pub synced: Synced,
    /// Counters of the exchanges since the node started.
    pub exchanges: Tally,
    /// The number of handlers that are serving peers.
    pub handlers: usize,
    /// The peers that the node pulls from.
    pub peers: Vec<Peer>,
    /// All interval sets, including those of disconnected peers.
    pub intervals: Vec<Intervals>,
}

/// The status of a peer that the node pulls from.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Peer {
    /// The peer's overlay, or its alias from [`Event::Cloned`].
    pub overlay: Address,
    /// The highest ID in each of the peer's bins, once fetched.
    pub cursors: Option<Vec<u64>>,
    /// The number of the peer's chunks in the bins below this node's depth, or `None` if the peer has not reported it.
    pub not_pulled: Option<u64>,
    /// The number of running workers.
    pub running: usize,
    /// The number of workers with nothing left to pull.
    pub finished: usize,
    /// The number of failed workers that await a restart.
    pub failed: usize,
}

/// The ranges of IDs that were already pulled from one bin of a peer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Intervals {
    /// The peer's overlay.
    pub peer: Address,
    /// The peer's bin that the ranges belong to.
    pub bin: u8,
    /// The pulled ranges, as an interval set in its stored text form (spec 4).
    pub set: String,
}

/// Handles the driver's events, such as opening streams, until the node stops.
pub(super) async fn drive(shared: Arc<Shared>, mut driver: Driver<Real, ChunkStore>) {
    while let Some(task) = driver.event().await {
        match task {
            Task::Open(opening) => {
                tokio::spawn(boxed(open(Arc::clone(&shared), opening)));
            }
            Task::Cloned { peer, alias } => (shared.tell)(Event::Cloned { peer, alias }),
            Task::Repaired(missing) => report_repair(missing, &*shared.tell),
            Task::Received { .. } => {}
            Task::Exchanged(exchanged) => shared.exchanged(&exchanged),
            Task::Failed(CursorsError::Store(error)) => (shared.tell)(Event::Failed(&error)),
            // The peer's cursors are fetched again at the next retry.
            Task::Failed(CursorsError::LengthMismatch { .. }) => {}
        }
    }
}

/// Retries failed workers, cursor fetches and searches, backing off while failures continue.
pub(super) async fn retry(shared: Arc<Shared>) {
    let limits = &shared.limits;
    let mut pause = limits.pause;
    while shared
        .stop
        .run_until_cancelled(sleep(pause))
        .await
        .is_some()
    {
        if shared.shell.inspect(|process, _| process.has_retries()) {
            // Here and below, an error of the shell only means that the node has stopped.
            let _ = shared.shell.retry();
            pause = (2 * pause).min(limits.longest_pause);
        } else {
            pause = limits.pause;
        }
    }
}

/// Opens a stream and serves it to its end.
async fn open(shared: Arc<Shared>, opening: Opening<Real>) {
    let limits = &shared.limits;
    let purpose = match opening.opener {
        Opener::Node(purpose) => Some(purpose),
        Opener::Repair => None,
    };
    // A cancel needs its own deadline, because its exchange's may have passed (spec 7).
    let cancel = matches!(purpose, Some(Purpose::Cancel { .. })).then_some(limits.cancel);
    let opener = locked(&shared.openers).get(&opening.connection).cloned();
    let opened = timeout(cancel.unwrap_or(limits.message), async move {
        opener?.open(opening.protocol()).await.ok()
    });
    let opened = shared.stop.run_until_cancelled(opened).await;
    // Each exchange gets a random ruid (spec 7).
    let (Some(Ok(Some(stream))), Ok(ruid)) = (opened, getrandom::u32()) else {
        let _ = shared.shell.unopened(opening);
        return;
    };
    let Ok(routines) = shared.shell.opened(opening, shared.next_number(), ruid) else {
        return;
    };
    let serving = streams::serve(&shared, routines, stream, purpose);
    match cancel {
        Some(patience) => drop(timeout(patience, serving).await),
        None => serving.await,
    }
}

impl Shared {
    fn exchanged(&self, exchanged: &Exchanged<Real>) {
        let mut tally = self.tally();
        tally.stored += exchanged.stored.len() as u64;
        tally.rejected += exchanged.rejected.len() as u64;
        match &exchanged.result {
            Ok(_) => tally.sealed += 1,
            Err(Failure::Stopped) => tally.stopped += 1,
            Err(Failure::Postponed) => tally.postponed += 1,
            Err(_) => tally.failed += 1,
        }
        drop(tally);
        if !exchanged.rejected.is_empty() {
            let is_first = locked(&self.rejected).insert(exchanged.peer);
            if is_first {
                let peer = exchanged.peer;
                (self.tell)(Event::Rejected { peer });
            }
        }
        let store = match &exchanged.result {
            Err(Failure::Exchange(ExchangeError::Store(error))) => Some(error),
            Err(Failure::Seal(SealError::Store(error))) => Some(error),
            _ => None,
        };
        if let Some(error) = store {
            (self.tell)(Event::Failed(error));
        }
    }

    pub(super) fn status(&self) -> Result<Status, StoreError> {
        let exchanges = *self.tally();
        self.shell.inspect(|process, store| {
            let node = process.node();
            let depth = process.depth();
            let censuses = locked(&self.censuses);
            let census_of = |peer: &Address| {
                let (_, connection) = process.peers().find(|(name, _)| name == peer)?;
                censuses.get(&connection)
            };
            let lowest_bins = process.peers().map(|(peer, _)| match census_of(&peer) {
                // A node pulls nothing from a peer whose proximity is below its depth.
                Some(census) if census.depth > Real::proximity(&self.overlay, &peer) => BINS,
                Some(census) => census.depth,
                // Earlier releases never pull bin 0.
                None => 1,
            });
            let not_pulled = Census::new(process, store).below(lowest_bins.min().unwrap_or(0));
            let peers = node.puller().tracked().map(|(overlay, cursors)| {
                let in_state = |state| {
                    let workers = node.puller().workers();
                    let those =
                        workers.filter(|(peer, _, _, now)| peer == overlay && *now == state);
                    those.count()
                };
                Peer {
                    overlay: *overlay,
                    cursors: cursors.map(<[u64]>::to_vec),
                    not_pulled: match depth {
                        0 => Some(0),
                        _ => census_of(overlay).map(|census| census.below(depth)),
                    },
                    running: in_state(WorkerState::Running),
                    finished: in_state(WorkerState::Finished),
                    failed: in_state(WorkerState::Failed),
                }
            });
            let sets = store.sets()?.into_iter();
            let intervals = sets.map(|(peer, bin, set)| Intervals {
                peer,
                bin,
                set: set.encode(),
            });
            Ok(Status {
                depth,
                chunks: store.held()?,
                indexed: store.indexed()?,
                not_pulled,
                cursors: store.cursors()?,
                synced: store.synced()?,
                exchanges,
                handlers: node.server().registered().count(),
                peers: peers.collect(),
                intervals: intervals.collect(),
            })
        })
    }
}
