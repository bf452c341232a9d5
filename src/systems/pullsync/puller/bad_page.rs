//! Pulls past a record that a server cannot deliver intact (spec 9.4, step 6), and past a postponed page (spec 7.1).
//!
//! An offer does not say which ID a hash has, so the historical worker bisects the page until one ID is left, and
//! passes over it. That ID stays unsealed, so every restart of the worker asks for it again. No other state is needed.

use super::{Outcome, Puller, Range, Start, Worker, WorkerState, set_of};
use crate::error::StoreError;
use crate::space::Space;
use crate::store::Storage;

impl<S: Space> Puller<S> {
    /// Returns the workers to start after `worker` has failed because `page` has a bad record.
    pub(crate) fn isolate(
        &mut self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        bin: u8,
        worker: Worker,
        page: Range,
    ) -> Result<Vec<Start<S>>, StoreError> {
        if worker == Worker::Live {
            return self.hand_over(storage, peer, bin, page.to);
        }
        let range = if page.from < page.to {
            let to = page.from.midpoint(page.to);
            Some(Range { to, ..page })
        } else {
            self.missing_above(storage, &peer, bin, page.to)?
        };
        let tracked = self.tracked.get_mut(&peer);
        let workers = tracked.and_then(|tracked| tracked.bins.get_mut(&bin));
        let Some((workers, range)) = workers.zip(range) else {
            return Ok(Vec::new());
        };
        workers.hist = WorkerState::Running;
        Ok(vec![Start {
            peer,
            bin,
            worker,
            range,
        }])
    }

    /// Returns the workers to start after `worker` has ended without sealing its page up to `topmost`, because another
    /// peer is delivering some of its chunks. The page is passed over like a bad record.
    pub(crate) fn postpone(
        &mut self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        bin: u8,
        worker: Worker,
        topmost: u64,
    ) -> Result<Vec<Start<S>>, StoreError> {
        let tracked = self.tracked.get_mut(&peer);
        let workers = tracked.and_then(|tracked| tracked.bins.get_mut(&bin));
        // The live worker's IDs do not count, because the historical one may have yet to reach lower ones.
        if let (Some(workers), Worker::Hist) = (workers, worker) {
            workers.postponed = Some(topmost);
        }
        let last = Range {
            from: topmost,
            to: topmost,
        };
        self.isolate(storage, peer, bin, worker, last)
    }

    /// Returns whether the historical worker has postponed a page up to `topmost` or beyond.
    pub(crate) fn has_postponed(&self, peer: &S::Peer, bin: u8, topmost: u64) -> bool {
        let tracked = self.tracked.get(peer);
        let workers = tracked.and_then(|tracked| tracked.bins.get(&bin));
        workers.is_some_and(|workers| workers.postponed >= Some(topmost))
    }

    /// Returns a worker's next range after it sealed up to `topmost`, or its outcome. A historical worker that has
    /// passed over an ID goes on, and fails at the end so that it is restarted.
    pub(crate) fn advance(
        &self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        bin: u8,
        worker: Worker,
        topmost: u64,
    ) -> Result<Result<Range, Outcome>, StoreError> {
        Ok(match self.next(storage, peer, bin, worker)? {
            Some(range) if worker == Worker::Hist && range.to < topmost => self
                .missing_above(storage, &peer, bin, topmost)?
                .ok_or(Outcome::Failed),
            next => next.ok_or(Outcome::Finished),
        })
    }

    /// Leaves the IDs up to `topmost` to the historical worker, and restarts the live worker above them.
    fn hand_over(
        &mut self,
        storage: &impl Storage<S>,
        peer: S::Peer,
        bin: u8,
        topmost: u64,
    ) -> Result<Vec<Start<S>>, StoreError> {
        let Some(tracked) = self.tracked.get_mut(&peer) else {
            return Ok(Vec::new());
        };
        let cursors = tracked.cursors.as_mut();
        let cursor = cursors.and_then(|cursors| cursors.get_mut(usize::from(bin)));
        let Some((cursor, workers)) = cursor.zip(tracked.bins.get_mut(&bin)) else {
            return Ok(Vec::new());
        };
        *cursor = topmost.max(*cursor);
        if workers.hist == WorkerState::Finished {
            workers.hist = WorkerState::Failed;
        }
        tracked.start(storage, peer, bin..bin + 1)
    }

    /// Returns the first run of unsealed IDs above `id`, up to the peer's cursor.
    fn missing_above(
        &self,
        storage: &impl Storage<S>,
        peer: &S::Peer,
        bin: u8,
        id: u64,
    ) -> Result<Option<Range>, StoreError> {
        let tracked = self.tracked.get(peer);
        let cursor = tracked.and_then(|tracked| tracked.cursor(bin)).unwrap_or(0);
        let gap = set_of(storage, peer, bin)?.gap_from(id.saturating_add(1));
        let range = gap.map(|(from, end)| Range {
            from,
            to: end.map_or(cursor, |end| end.min(cursor)),
        });
        Ok(range.filter(|range| range.from <= range.to))
    }
}
