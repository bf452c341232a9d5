//! The memoized frontier of the disk and distributed searches.
//!
//! Interned states are small, so new ones stay in memory while there is room. Only the others are recomputed.

use std::collections::VecDeque;
use std::ops::Range;

use super::expanded::Piece;
use super::frontier::{Memoized, push};
use crate::disk::{Reloading, Replay, Tree};
use crate::fairness::Instance;
use crate::frontier::{Frontier, PIECE};

/// A memoized frontier whose layers can be dropped and recomputed, for searches on disk and across processes.
pub struct ReloadedRows<'a> {
    frontier: Memoized<'a>,
    replay: Replay<Box<[u32]>>,
    /// The new states that are kept in memory instead of being recomputed. `ids` is their id range.
    retained: VecDeque<Piece>,
    ids: Range<u32>,
}

impl<'a> ReloadedRows<'a> {
    /// Wraps a memoized frontier.
    pub fn new(frontier: Memoized<'a>) -> Self {
        ReloadedRows {
            frontier,
            replay: Replay::new(1),
            retained: VecDeque::new(),
            ids: 0..0,
        }
    }

    fn bytes_per_state(&self) -> usize {
        self.frontier.model.width * size_of::<u32>() + size_of::<u64>()
    }

    /// Moves the states that were kept in memory and have ids below `end` to the current layer.
    fn take_retained(&mut self, end: u32) {
        let width = self.frontier.model.width;
        while self.ids.start < end
            && let Some(mut piece) = self.retained.pop_front()
        {
            let count = piece.bits.len().min((end - self.ids.start) as usize);
            if count < piece.bits.len() {
                let rows = piece.rows.split_off(count * width);
                let bits = piece.bits.split_off(count);
                self.retained.push_front(Piece { rows, bits });
            }
            self.ids.start += count as u32;
            self.frontier.layer.push_back(piece);
        }
    }

    /// Computes a state along the spanning tree, and appends it to the current layer.
    fn recompute(&mut self, id: u32, tree: &Tree<'_>) -> Option<()> {
        let (width, frontier) = (self.frontier.model.width, &mut self.frontier);
        let (ways, base) = self.replay.ways();
        let expand = |row: Option<&Box<[u32]>>, successors: &mut Vec<_>| {
            let rows = frontier.successors(row.map(|row| &**row));
            successors.extend(rows.chunks_exact(width).map(|row| Some(row.into())));
        };
        // A memoized frontier records no action positions, so the second closure is never called.
        let row = ways[0].to(id, tree, base, expand, |_, _| None)?;
        let bits = (frontier.model).learn(|machine| machine.evaluate(&row));
        push(&mut frontier.layer, &row, &[bits], width);
        Some(())
    }
}

impl Reloading for ReloadedRows<'_> {
    fn frontier(&mut self) -> &mut dyn Frontier {
        &mut self.frontier
    }

    fn is_worth_keeping(&self, states: usize, memory: usize) -> bool {
        (self.replay).is_worth_keeping(states, memory, || self.bytes_per_state() + 16)
    }

    fn enter(&mut self, first: u32, is_kept: bool) {
        self.replay.enter(first, is_kept);
    }

    fn load(&mut self, ids: Range<u32>, tree: &Tree<'_>) -> Option<u64> {
        if self.frontier.room.is_none() {
            // A distributed search retains nothing.
            self.frontier.next.clear();
        }
        self.frontier.layer.clear();
        let mut id = ids.start;
        while id < ids.end {
            if id == self.ids.start && !self.ids.is_empty() {
                self.take_retained(ids.end);
                id = self.ids.start;
            } else {
                self.recompute(id, tree)?;
                id += 1;
            }
        }
        let (layer, width) = (&self.frontier.layer, self.frontier.model.width);
        let rows = layer.iter().flat_map(|it| it.rows.chunks_exact(width));
        self.replay.loaded(rows.map(Box::from));
        Some(self.frontier.checksum())
    }

    fn retain(&mut self, first: u32, are_new: &[bool], bytes: usize) {
        if self.ids.is_empty() {
            self.ids = first..first;
        }
        let (width, mut are_new) = (self.frontier.model.width, are_new);
        let is_adjacent = self.ids.end == first;
        for piece in self.frontier.next.drain(..).filter(|_| is_adjacent) {
            let mut start = 0;
            for run in are_new[..piece.bits.len()].chunk_by(PartialEq::eq) {
                if run[0] {
                    let (rows, bits) = (&piece.rows[start * width..], &piece.bits[start..]);
                    push(&mut self.retained, rows, &bits[..run.len()], width);
                    self.ids.end += run.len() as u32;
                }
                start += run.len();
            }
            are_new = &are_new[start..];
        }
        self.frontier.room = Some((bytes / self.bytes_per_state()).saturating_sub(self.ids.len()));
    }

    fn retained_bytes(&self) -> usize {
        let candidates = self.frontier.next.len() * PIECE;
        (self.ids.len() + candidates) * self.bytes_per_state() + self.frontier.model.machine.bytes()
    }

    fn spilled(&mut self) {
        for worker in &mut self.frontier.workers {
            worker.recent.clear();
        }
    }

    fn recall(&mut self, instances: &[Option<Instance>]) {
        self.frontier.model.machine.labels.recall(instances);
    }
}
