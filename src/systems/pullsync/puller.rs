//! The puller, which tracks peers and their cursors, schedules workers and seals ranges (spec 9).

mod bad_page;
mod lost;

use concord_base::map::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

use super::epoch::Epoch;
use super::error::{SealError, StoreError};
use super::interval::IntervalSet;
use super::limits::{FIRST, MAX};
use super::space::Space;
use super::store::Storage;

/// The pulling side of a node: the tracked peers, their cursors, and the two workers of each active bin.
///
/// The puller only decides which cursors to fetch and which workers to start or stop. The caller performs these
/// actions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Puller<S: Space> {
    bins: u8,
    depth: u8,
    tracked: SortedMap<S::Peer, Tracked>,
}

/// A peer from which ranges are pulled.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Tracked {
    /// One cursor per bin, or `None` until they are fetched. No bin is active before that. A live page that is postponed
    /// or has a bad record raises its bin's cursor.
    cursors: Option<Vec<u64>>,
    /// The bins that are being pulled from the peer, each with the states of its two workers.
    bins: SortedMap<u8, Workers>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
struct Workers {
    hist: WorkerState,
    live: WorkerState,
    /// The topmost ID of the highest page that the historical worker has postponed.
    #[serde(skip_serializing_if = "Option::is_none")]
    postponed: Option<u64>,
}

/// The state of a worker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum WorkerState {
    /// The worker is pulling a range, or is about to request one.
    Running,
    /// The worker has nothing left to request. It is not restarted while its bin stays active.
    Finished,
    /// The worker's last exchange failed, or it has passed over IDs. The next topology change restarts it.
    Failed,
}

/// The kind of a worker. Each bin that is pulled from a peer has one worker of each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Worker {
    /// The historical worker, which pulls the chunks up to the peer's fetched cursor.
    Hist,
    /// The live worker, which pulls the chunks after the peer's fetched cursor.
    Live,
}

/// How a worker ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// The worker has nothing left to request.
    Finished,
    /// The worker's exchange failed, its range could not be recorded, or the worker was cancelled.
    Failed,
}

/// An inclusive range of bin IDs to request. A range that ends at `u64::MAX` is live: it waits for new chunks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Range {
    /// The first bin ID.
    pub from: u64,
    /// The last bin ID.
    pub to: u64,
}

/// A connected peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Neighbour<S: Space> {
    pub peer: S::Peer,
    /// The number of leading bits that the peer's overlay address shares with this node's (the proximity order).
    pub order: u8,
}

/// A worker to be started.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Start<S: Space> {
    /// The peer to pull from.
    pub peer: S::Peer,
    /// The peer's bin to pull from.
    pub bin: u8,
    /// The kind of worker.
    pub worker: Worker,
    /// The first range to request.
    pub range: Range,
}

/// The actions that a topology change requires (spec 12.9).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Changed<S: Space> {
    /// The peers whose cursors must be fetched, in ascending order, including those with a fetch in progress.
    pub fetch: Vec<S::Peer>,
    /// The workers to start, ordered by peer, then bin, then historical before live. Omits those with nothing to pull.
    pub start: Vec<Start<S>>,
    /// The bins to stop, ordered by peer and bin. Omits the bins of dropped peers.
    pub stop: Vec<(S::Peer, u8)>,
    /// The peers that are no longer tracked, in ascending order.
    pub drop: Vec<S::Peer>,
}

/// The result of handling a peer's cursors.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Arrived<S: Space> {
    /// The bins whose interval sets were deleted, in ascending order.
    pub reset: Vec<u8>,
    /// The workers to start, ordered as in [`Changed::start`].
    pub start: Vec<Start<S>>,
}

/// Why a cursor list was discarded. The peer's cursors must be fetched again.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
pub enum CursorsError {
    /// The list does not have one cursor per bin (spec 9.2).
    #[error("{length} cursors, expected {bins}; the list is discarded")]
    LengthMismatch {
        length: usize,
        /// The puller's number of bins.
        bins: u8,
    },
    /// The interval sets could not be read or deleted.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl<S: Space> Puller<S> {
    /// Creates a puller with no peers and depth 0. `bins` must be from 1 to 32.
    pub const fn new(bins: u8) -> Self {
        Self {
            bins,
            depth: 0,
            tracked: SortedMap::new(),
        }
    }

    /// Handles a topology change (spec 9.1). If the depth decreases, the caller must delete the affected interval sets
    /// (spec 9.5).
    ///
    /// # Errors
    /// The interval sets could not be read; nothing was changed.
    pub fn change(
        &mut self,
        storage: &impl Storage<S>,
        depth: u8,
        peers: &[Neighbour<S>],
    ) -> Result<Changed<S>, StoreError> {
        let near = peers.iter().filter(|neighbour| neighbour.order >= depth);
        let near: SortedSet<_> = near.map(|neighbour| (neighbour.peer, ())).collect();
        let mut next = self.clone();
        next.depth = depth;
        let drop = next.drop_all_but(&near);
        for peer in near.keys().filter(|peer| !self.tracked.contains(peer)) {
            next.tracked.insert(*peer, Tracked::default());
        }
        let mut changed = Changed {
            fetch: next.without_cursors().copied().collect(),
            start: Vec::new(),
            stop: Vec::new(),
            drop,
        };
        let wanted = next.wanted();
        for peer in near.keys() {
            let Some(tracked) = next.tracked.get_mut(peer) else {
                continue;
            };
            tracked.bins.retain(|bin, _| {
                let stays = wanted.contains(bin);
                if !stays {
                    changed.stop.push((*peer, *bin));
                }
                stays
            });
            let starts = tracked.start(storage, *peer, wanted.clone())?;
            changed.start.extend(starts);
        }
        *self = next;
        Ok(changed)
    }

    /// Handles a peer's cursors, or `None` if the fetch failed (spec 9.2). Its latest `epochs` (oldest first, empty if it
    /// reports none) reveal a lost store. The list is ignored, and its length unchecked, if the peer is untracked or
    /// already has cursors.
    ///
    /// # Errors
    /// The list has the wrong length, or the storage failed; either way the peer has no cursors yet.
    pub fn cursors(
        &mut self,
        storage: &mut impl Storage<S>,
        peer: S::Peer,
        cursors: Option<&[u64]>,
        epochs: &[Epoch],
    ) -> Result<Arrived<S>, CursorsError> {
        let mut arrived = Arrived {
            reset: Vec::new(),
            start: Vec::new(),
        };
        let wanted = self.wanted();
        let (Some(tracked), Some(cursors)) = (self.tracked.get_mut(&peer), cursors) else {
            return Ok(arrived);
        };
        if tracked.cursors.is_some() {
            return Ok(arrived);
        }
        if cursors.len() != usize::from(self.bins) {
            return Err(CursorsError::LengthMismatch {
                length: cursors.len(),
                bins: self.bins,
            });
        }
        arrived.reset = lost::forget(storage, &peer, cursors, epochs)?;
        let mut next = Tracked {
            cursors: Some(cursors.to_vec()),
            bins: SortedMap::new(),
        };
        arrived.start = next.start(storage, peer, wanted)?;
        *tracked = next;
        Ok(arrived)
    }

    /// Restarts all workers of all active bins, whatever their state, after their interval sets were deleted (spec
    /// 9.5).
    ///
    /// # Errors
    /// The interval sets could not be read; nothing was changed.
    pub fn restart(&mut self, storage: &impl Storage<S>) -> Result<Vec<Start<S>>, StoreError> {
        let mut next = self.clone();
        let mut starts = Vec::new();
        let wanted = self.wanted();
        for peer in self.tracked.keys() {
            if let Some(tracked) = next.tracked.get_mut(peer) {
                tracked.bins = SortedMap::new();
                starts.extend(tracked.start(storage, *peer, wanted.clone())?);
            }
        }
        *self = next;
        Ok(starts)
    }

    /// Marks every worker as failed, so that the next topology change starts it.
    pub(super) fn fail_all(&mut self) {
        self.tracked.change_each(|tracked| {
            tracked
                .bins
                .change_each(|workers| *workers = Workers::FAILED)
        });
    }

    /// Records a worker's outcome, whatever its state. Has no effect if its bin is not active.
    pub fn worker_done(&mut self, peer: S::Peer, bin: u8, worker: Worker, outcome: Outcome) {
        let tracked = self.tracked.get_mut(&peer);
        let workers = tracked.and_then(|tracked| tracked.bins.get_mut(&bin));
        if let Some(workers) = workers {
            *workers.state_mut(worker) = match outcome {
                Outcome::Finished => WorkerState::Finished,
                Outcome::Failed => WorkerState::Failed,
            };
        }
    }

    /// Returns a worker's next range after a seal (spec 9.4, step 3). Returns `None` if no ID is missing or the peer has
    /// no cursors.
    ///
    /// # Errors
    /// The interval set could not be read.
    pub fn next(
        &self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        bin: u8,
        worker: Worker,
    ) -> Result<Option<Range>, StoreError> {
        let tracked = self.tracked.get(&peer);
        let Some(cursor) = tracked.and_then(|tracked| tracked.cursor(bin)) else {
            return Ok(None);
        };
        match worker {
            Worker::Hist => Ok(hist_range(&set_of(storage, &peer, bin)?, cursor)),
            Worker::Live => live_next(storage, &peer, bin, cursor),
        }
    }

    /// Returns a worker's state, or `None` if its bin is not active.
    pub fn worker(&self, peer: &S::Peer, bin: u8, worker: Worker) -> Option<WorkerState> {
        let workers = self.tracked.get(peer)?.bins.get(&bin)?;
        Some(workers.state(worker))
    }

    /// Returns the tracked peers in ascending order, each with its cursors if they are known.
    pub fn tracked(&self) -> impl Iterator<Item = (&S::Peer, Option<&[u64]>)> {
        let tracked = self.tracked.iter();
        tracked.map(|(peer, tracked)| (peer, tracked.cursors.as_deref()))
    }

    /// Returns the workers of all active bins, ordered by peer, then bin, then historical before live.
    pub fn workers(&self) -> impl Iterator<Item = (S::Peer, u8, Worker, WorkerState)> + '_ {
        self.tracked.iter().flat_map(|(peer, tracked)| {
            tracked.bins.iter().flat_map(|(bin, workers)| {
                [Worker::Hist, Worker::Live]
                    .map(|worker| (*peer, *bin, worker, workers.state(worker)))
            })
        })
    }

    /// Returns the depth from the last topology change. Bins below it are not pulled.
    pub const fn depth(&self) -> u8 {
        self.depth
    }

    /// Returns the tracked peers whose cursors are unknown, in ascending order.
    pub(super) fn without_cursors(&self) -> impl Iterator<Item = &S::Peer> {
        let unknown = self.tracked().filter(|(_, cursors)| cursors.is_none());
        unknown.map(|(peer, _)| peer)
    }

    /// Returns whether repeating the last topology change would restart a failed worker.
    pub(super) fn has_restarts(&self) -> bool {
        self.workers()
            .any(|(.., state)| state == WorkerState::Failed)
    }

    /// Returns the bins to sync at the current depth.
    const fn wanted(&self) -> std::ops::Range<u8> {
        self.depth..self.bins
    }

    /// Stops tracking all peers outside `near`, and returns them.
    fn drop_all_but(&mut self, near: &SortedSet<S::Peer>) -> Vec<S::Peer> {
        let mut dropped = Vec::new();
        self.tracked.retain(|peer, _| {
            let stays = near.contains(peer);
            if !stays {
                dropped.push(*peer);
            }
            stays
        });
        dropped
    }
}

impl Tracked {
    /// Starts the new and failed workers of the wanted bins, if the cursors are known (spec 9.3).
    fn start<S: Space>(
        &mut self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        wanted: std::ops::Range<u8>,
    ) -> Result<Vec<Start<S>>, StoreError> {
        let mut starts = Vec::new();
        for bin in wanted {
            let Some(cursor) = self.cursor(bin) else {
                continue;
            };
            let mut workers = self.bins.get(&bin).copied().unwrap_or(Workers::FAILED);
            for worker in [Worker::Hist, Worker::Live] {
                if workers.state(worker) != WorkerState::Failed {
                    continue;
                }
                let set = set_of(storage, &peer, bin)?;
                let range = match worker {
                    Worker::Hist => hist_range(&set, cursor),
                    Worker::Live => live_range(&set, cursor),
                };
                *workers.state_mut(worker) = match range {
                    Some(_) => WorkerState::Running,
                    None => WorkerState::Finished,
                };
                starts.extend(range.map(|range| Start {
                    peer,
                    bin,
                    worker,
                    range,
                }));
            }
            self.bins.insert(bin, workers);
        }
        Ok(starts)
    }

    fn cursor(&self, bin: u8) -> Option<u64> {
        self.cursors.as_ref()?.get(usize::from(bin)).copied()
    }
}

impl Workers {
    /// Both workers marked as failed, so that both get started. The initial state of a newly active bin.
    const FAILED: Self = Self {
        hist: WorkerState::Failed,
        live: WorkerState::Failed,
        postponed: None,
    };

    const fn state(self, worker: Worker) -> WorkerState {
        match worker {
            Worker::Hist => self.hist,
            Worker::Live => self.live,
        }
    }

    const fn state_mut(&mut self, worker: Worker) -> &mut WorkerState {
        match worker {
            Worker::Hist => &mut self.hist,
            Worker::Live => &mut self.live,
        }
    }
}

/// Returns a historical worker's next range, or `None` if no ID up to `cursor` is missing (spec 9.3 and 12.9). Persists
/// an empty interval set if there is none.
///
/// # Errors
/// The interval set could not be read or written.
pub fn hist_next<S: Space>(
    storage: &mut impl Storage<S>,
    peer: &S::Peer,
    bin: u8,
    cursor: u64,
) -> Result<Option<Range>, StoreError> {
    let set = match storage.intervals(peer, bin)? {
        Some(set) => set,
        None => {
            let set = IntervalSet::new(FIRST);
            storage.set_intervals(peer, bin, &set)?;
            set
        }
    };
    Ok(hist_range(&set, cursor))
}

/// Returns a live worker's next range, or `None` if no ID above `cursor` is missing. Does not write to the storage.
///
/// # Errors
/// The interval set could not be read.
pub fn live_next<S: Space>(
    storage: &impl Storage<S>,
    peer: &S::Peer,
    bin: u8,
    cursor: u64,
) -> Result<Option<Range>, StoreError> {
    Ok(live_range(&set_of(storage, peer, bin)?, cursor))
}

/// Adds `from..=topmost` to the interval set of a peer's bin, and returns the new set (spec 9.4). The update is atomic,
/// because the storage is borrowed exclusively.
///
/// # Errors
/// If `topmost` is below `from` or is `u64::MAX`, or the storage fails. Nothing is sealed.
pub fn seal<S: Space>(
    storage: &mut impl Storage<S>,
    peer: &S::Peer,
    bin: u8,
    from: u64,
    topmost: u64,
) -> Result<IntervalSet, SealError> {
    let mut set = set_of(storage, peer, bin)?;
    if topmost == MAX || set.add(from, topmost).is_err() {
        return Err(SealError::TopmostOutOfRange { topmost, from });
    }
    storage.set_intervals(peer, bin, &set)?;
    Ok(set)
}

/// Returns the interval set of a peer's bin, or an empty set if there is none.
fn set_of<S: Space>(
    storage: &impl Storage<S>,
    peer: &S::Peer,
    bin: u8,
) -> Result<IntervalSet, StoreError> {
    let set = storage.intervals(peer, bin)?;
    Ok(set.unwrap_or(const { IntervalSet::new(FIRST) }))
}

/// Returns the historical worker's next range: the first run of IDs up to `cursor` that is missing from `set`.
fn hist_range(set: &IntervalSet, cursor: u64) -> Option<Range> {
    // A ceiling of 0 would mean no ceiling.
    if cursor == 0 {
        return None;
    }
    let gap = set.next(Some(cursor));
    let from = gap.start.filter(|_| !gap.empty)?;
    let to = gap.end.unwrap_or(cursor);
    Some(Range { from, to })
}

/// Returns the live range from the first missing ID above the cursor.
fn live_range(set: &IntervalSet, cursor: u64) -> Option<Range> {
    let (from, _) = set.gap_from(cursor.checked_add(1)?)?;
    Some(Range { from, to: MAX })
}
