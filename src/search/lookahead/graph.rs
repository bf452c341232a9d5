//! The state graph that the depth-first lookahead records, and that the breadth-first search then traverses.

use super::pages::Pages;
use super::recorder::Recorder;
use super::row;
use crate::frontier::Steps;
use crate::numbers::prefetch;

/// The capacity of a chunk in bytes. Only a chunk with a single row can be larger.
const CHUNK: usize = 1 << 14;

#[derive(Default)]
pub(super) struct Graph {
    /// The address of each expanded node's row: `CHUNK` times the index of its chunk, plus its position there. Five
    /// little-endian bytes address a terabyte.
    addresses: Pages<[u8; 5]>,
    /// The [rows](row) of the expanded nodes.
    chunks: Vec<Vec<u8>>,
    /// A bit set of the nodes that the breadth-first search has reached.
    reached: Pages<u64>,
    /// The bit mask of the properties that at least one recorded state decides.
    settled: u64,
    len: usize,
    ahead: usize,
}

impl Graph {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the number of states that the lookahead has found and the breadth-first search has not reached yet.
    pub(super) fn ahead(&self) -> usize {
        self.ahead
    }

    /// Returns the bit mask of the properties that at least one recorded state decides.
    pub(super) fn settled(&self) -> u64 {
        self.settled
    }

    /// Returns for each of these expanded nodes the bytes that start with its row. The cache misses overlap.
    fn rows<'a>(&self, chunks: &'a [Vec<u8>], nodes: &[u32]) -> Vec<&'a [u8]> {
        let rows = Vec::from_iter(nodes.iter().map(|node| {
            let mut address = [0; 8];
            address[..5].copy_from_slice(&self.addresses[*node as usize]);
            let address = u64::from_le_bytes(address);
            &chunks[(address / CHUNK as u64) as usize][address as usize % CHUNK..]
        }));
        prefetch(rows.iter().map(|row| row[0].into()));
        rows
    }

    /// Frees the transitions. The counts stay.
    pub(super) fn discard_rows(&mut self) {
        self.addresses = Pages::default();
        self.chunks = Vec::new();
    }

    fn push(&mut self, node: u32, row: &[u8]) {
        let has_room = |chunk: &Vec<u8>| chunk.len() + row.len() <= CHUNK;
        if !self.chunks.last().is_some_and(has_room) {
            self.chunks.push(Vec::with_capacity(CHUNK));
        }
        let last = self.chunks.len() - 1;
        let address = last as u64 * CHUNK as u64 + self.chunks[last].len() as u64;
        assert!(address >> 40 == 0, "the graph takes less than a terabyte");
        self.addresses[node as usize].copy_from_slice(&address.to_le_bytes()[..5]);
        self.chunks[last].extend_from_slice(row);
    }

    /// Returns for each of these expanded nodes the bit mask of the properties that its state decides.
    pub(super) fn settles(&self, nodes: &[u32]) -> Vec<u64> {
        Vec::from_iter(self.rows(&self.chunks, nodes).into_iter().map(row::settles))
    }

    /// Moves the threads' recorded adjacency lists into the graph. All node ids are below `nodes`. Returns a [`Steps`]
    /// that holds only transition counts.
    pub(super) fn adopt(&mut self, recorders: &mut [Recorder], nodes: usize) -> Steps {
        self.reached.grow(nodes.div_ceil(64));
        let mut steps = Steps {
            are_new: true,
            tally: vec![0; recorders[0].tally.len()],
            ..Steps::default()
        };
        for recorder in recorders {
            self.len += recorder.found;
            self.ahead += std::mem::take(&mut recorder.found);
            self.settled |= recorder.settled;
            if !recorder.rows.is_empty() {
                self.addresses.grow(nodes);
            }
            let mut bytes = &recorder.bytes[..];
            for (node, len) in recorder.rows.drain(..) {
                let row;
                (row, bytes) = bytes.split_at(len as usize);
                self.push(node, row);
            }
            recorder.bytes.clear();
            steps.cut += std::mem::take(&mut recorder.cut);
            for (all, own) in steps.tally.iter_mut().zip(&mut recorder.tally) {
                *all += std::mem::take(own);
            }
        }
        steps
    }

    /// Follows the recorded transitions of `nodes` for the breadth-first search. Appends them to `steps`, and the newly
    /// reached nodes to `new`.
    pub(super) fn expand(&mut self, nodes: &[u32], steps: &mut Steps, new: &mut Vec<u32>) {
        let chunks = std::mem::take(&mut self.chunks);
        let mut first = 0;
        for (node, row) in nodes.iter().zip(self.rows(&chunks, nodes)) {
            let count = row::decode(row, *node, |index, target| {
                self.follow(first + index, target, steps, new);
            });
            steps.counts.push(count);
            first += count;
        }
        self.chunks = chunks;
    }

    /// Follows the transition with index `place`. If it is the first to reach `target`, appends it to `steps` and its
    /// target to `new`.
    #[inline]
    pub(super) fn follow(
        &mut self,
        place: u32,
        target: u32,
        steps: &mut Steps,
        new: &mut Vec<u32>,
    ) {
        let word = &mut self.reached[target as usize / 64];
        let bit = 1 << (target % 64);
        if *word & bit == 0 {
            *word |= bit;
            self.ahead -= 1;
            steps.places.push(place);
            new.push(target);
        }
    }
}
