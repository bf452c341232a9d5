//! A disk wrapper that records writes and injects failures.

use std::cell::Cell;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use super::{Disk, Mode, Placed, Scan, Storage, Tombstone, Write};
use crate::epoch::Epoch;
use crate::error::StoreError;
use crate::interval::IntervalSet;
use crate::space::{Chunk, Space};

/// The storage operation to fail next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Failing {
    /// The next attempt to store chunks fails.
    Put,
    /// The next scan of the pull index fails.
    Scan,
}

/// A disk wrapper that records writes and fails on demand. Writes without effect are omitted. [Applying](Disk::apply)
/// the recorded writes in order to a copy of the disk reproduces the disk.
#[derive(Debug)]
pub struct Recording<'a, S: Space> {
    /// The underlying disk.
    pub disk: &'a mut Disk<S>,
    /// The writes so far; new ones are appended.
    pub writes: &'a mut Vec<Write<S>>,
    /// The operation to fail next. Cleared when it fails.
    pub failing: &'a Cell<Option<Failing>>,
}

impl<S: Space> Recording<'_, S> {
    fn fail_if(&self, failing: Failing) -> Result<(), StoreError> {
        if self.failing.get() != Some(failing) {
            return Ok(());
        }
        self.failing.set(None);
        Err(StoreError::Failed(SmolStr::new_static(match failing {
            Failing::Put => "a put fails on demand",
            Failing::Scan => "a scan fails on demand",
        })))
    }

    fn note_removed(&mut self, removed: Vec<(S::Peer, u8)>) {
        let removed = removed.into_iter();
        self.writes
            .extend(removed.map(|(peer, bin)| Write::RemoveIntervals { peer, bin }));
    }
}

impl<S: Space> Storage<S> for Recording<'_, S> {
    fn has(&self, address: &S::Address) -> Result<bool, StoreError> {
        self.disk.has(address)
    }

    fn chunk(&self, address: &S::Address) -> Result<Option<Chunk<S>>, StoreError> {
        self.disk.chunk(address)
    }

    fn is_upload(&self, address: &S::Address) -> Result<bool, StoreError> {
        self.disk.is_upload(address)
    }

    fn scan(&self, bin: u8, from: u64, to: u64, limit: usize) -> Result<Scan<S>, StoreError> {
        self.fail_if(Failing::Scan)?;
        self.disk.scan(bin, from, to, limit)
    }

    fn cursors(&self) -> Result<Vec<u64>, StoreError> {
        self.disk.cursors()
    }

    fn put(&mut self, mode: Mode, chunks: &[Chunk<S>]) -> Result<Vec<Placed>, StoreError> {
        self.fail_if(Failing::Put)?;
        let placed = self.disk.place_all(mode, chunks);
        let mut recorded: Vec<Chunk<S>> = Vec::new();
        for (index, chunk) in chunks.iter().enumerate() {
            // Without this chunk, two versions of one address could become neighbours, and would count as one.
            let returns = |last: &Chunk<S>| {
                chunks[index + 1..]
                    .iter()
                    .any(|later| later.address == last.address)
            };
            let (_, has_changed) = placed[index];
            if has_changed || mode == Mode::Sync && recorded.last().is_some_and(returns) {
                recorded.push(chunk.clone());
            }
        }
        let chunks = recorded;
        if !chunks.is_empty() {
            self.writes.push(Write::Put { mode, chunks });
        }
        Ok(placed.into_iter().map(|(placed, _)| placed).collect())
    }

    fn evict(&mut self, address: &S::Address) -> Result<bool, StoreError> {
        let existed = self.disk.remove(address);
        if existed {
            self.writes.push(Write::Evict { address: *address });
        }
        Ok(existed)
    }

    fn tombstone(&self, address: &S::Address) -> Result<Option<Tombstone<S>>, StoreError> {
        self.disk.tombstone(address)
    }

    fn delete(&mut self, address: &S::Address) -> Result<bool, StoreError> {
        let existed = self.disk.bury(address);
        if existed {
            self.writes.push(Write::Delete { address: *address });
        }
        Ok(existed)
    }

    fn intervals(&self, peer: &S::Peer, bin: u8) -> Result<Option<IntervalSet>, StoreError> {
        self.disk.intervals(peer, bin)
    }

    fn set_intervals(
        &mut self,
        peer: &S::Peer,
        bin: u8,
        set: &IntervalSet,
    ) -> Result<(), StoreError> {
        if self.disk.set(peer, bin) == Some(set) {
            return Ok(());
        }
        self.writes.push(Write::SetIntervals {
            peer: *peer,
            bin,
            set: set.clone(),
        });
        self.disk.set_intervals(peer, bin, set)
    }

    fn reset_intervals(
        &mut self,
        peer: Option<&S::Peer>,
        below: Option<u8>,
    ) -> Result<u64, StoreError> {
        let removed = self.disk.remove_below(peer, below);
        let count = removed.len() as u64;
        self.note_removed(removed);
        Ok(count)
    }

    fn remove_intervals(&mut self, peer: &S::Peer, bin: u8) -> Result<bool, StoreError> {
        let removed = self.disk.remove_bin(peer, bin);
        let any = !removed.is_empty();
        self.note_removed(removed);
        Ok(any)
    }

    fn other_stamps(&self, address: &S::Address) -> Result<Vec<S::Stamp>, StoreError> {
        self.disk.other_stamps(address)
    }

    fn epochs(&self) -> Result<Vec<Epoch>, StoreError> {
        self.disk.epochs()
    }

    fn epoch_met(&self, peer: &S::Peer) -> Result<Option<u64>, StoreError> {
        self.disk.epoch_met(peer)
    }

    fn meet_epoch(&mut self, peer: &S::Peer, id: Option<u64>) -> Result<(), StoreError> {
        if self.disk.epoch_met(peer)? != id {
            self.writes.push(Write::MeetEpoch { peer: *peer, id });
            self.disk.meet_epoch(peer, id)?;
        }
        Ok(())
    }
}
