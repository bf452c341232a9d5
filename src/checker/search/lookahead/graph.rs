//! The state graph that the depth-first lookahead records, and that the breadth-first search then traverses.

use super::recorder::Recorder;
use crate::search::edges::{pop_varint, unzigzag};
use crate::search::frontier::Steps;
use crate::search::numbers::prefetch;

/// The number of node entries per allocated page. Pages avoid the temporary copy that growing one vector needs.
const PAGE: usize = 1 << 14;

#[derive(Default)]
pub(super) struct Graph {
    entries: Vec<Box<[Entry]>>,
    /// The encoded adjacency lists: one chunk of [`Recorder::bytes`] per thread and lookahead round.
    chunks: Vec<Box<[u8]>>,
    /// A bit set of the nodes that the breadth-first search has reached.
    reached: Vec<u64>,
    /// The bit mask of the properties that at least one recorded state decides.
    settled: u64,
    len: usize,
    ahead: usize,
}

/// The location of a node's encoded adjacency list in the graph's chunks.
#[derive(Clone, Copy)]
struct Entry {
    chunk: u32,
    position: u32,
}

const UNEXPANDED: u32 = u32::MAX;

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

    /// Returns the bytes that start with a node's encoded adjacency list, or `None` if the node is not expanded.
    fn row<'a>(&self, chunks: &'a [Box<[u8]>], node: u32) -> Option<&'a [u8]> {
        let entry = self.entries.get(node as usize / PAGE)?[node as usize % PAGE];
        Some(&chunks.get(entry.chunk as usize)?[entry.position as usize..])
    }

    fn entry_mut(&mut self, node: u32) -> &mut Entry {
        let blank = Entry {
            chunk: UNEXPANDED,
            position: 0,
        };
        while self.entries.len() <= node as usize / PAGE {
            self.entries.push(vec![blank; PAGE].into());
        }
        &mut self.entries[node as usize / PAGE][node as usize % PAGE]
    }

    pub(super) fn is_expanded(&self, node: u32) -> bool {
        self.row(&self.chunks, node).is_some()
    }

    /// Returns for each node the bit mask of the properties that its state decides, or `None` if it is not expanded.
    pub(super) fn settles(&self, nodes: &[u32]) -> Vec<Option<u64>> {
        let rows = Vec::from_iter(nodes.iter().map(|node| self.row(&self.chunks, *node)));
        rows.into_iter().map(|row| pop_varint(&mut row?)).collect()
    }

    /// Moves the threads' recorded adjacency lists into the graph. All node ids are below `nodes`. Returns a [`Steps`]
    /// that holds only transition counts.
    pub(super) fn adopt(&mut self, recorders: &mut [Recorder], nodes: usize) -> Steps {
        self.reached.resize(nodes.div_ceil(64), 0);
        let mut steps = Steps {
            are_new: true,
            tally: vec![0; recorders[0].tally.len()],
            ..Steps::default()
        };
        for recorder in recorders {
            self.len += recorder.found;
            self.ahead += std::mem::take(&mut recorder.found);
            self.settled |= recorder.settled;
            let chunk = self.chunks.len() as u32;
            self.chunks
                .extend((!recorder.bytes.is_empty()).then(|| recorder.bytes[..].into()));
            recorder.bytes.clear();
            for (node, position) in recorder.rows.drain(..) {
                let entry = self.entry_mut(node);
                entry.chunk = chunk;
                entry.position =
                    u32::try_from(position).expect("the steps of a turn take less than 4 GiB");
            }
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
        let rows = Vec::from_iter(nodes.iter().filter_map(|node| self.row(&chunks, *node)));
        assert_eq!(rows.len(), nodes.len(), "the nodes are expanded");
        prefetch(rows.iter().map(|row| row[0].into()));
        let mut first = 0;
        for (node, mut row) in nodes.iter().zip(rows) {
            let mut numbers = std::iter::from_fn(|| pop_varint(&mut row));
            let count = numbers.nth(1).unwrap_or(0);
            let targets = numbers.take(count as usize).map(|it| unzigzag(it, *node));
            self.follow(first, targets, steps, new);
            first += count as u32;
        }
        self.chunks = chunks;
    }

    /// Appends one state's transitions to `steps`, starting at index `first`, and its newly reached targets to `new`.
    #[inline]
    pub(super) fn follow(
        &mut self,
        first: u32,
        targets: impl Iterator<Item = u32>,
        steps: &mut Steps,
        new: &mut Vec<u32>,
    ) {
        let mut place = first;
        for target in targets {
            let (word, bit) = (&mut self.reached[target as usize / 64], 1 << (target % 64));
            if *word & bit == 0 {
                *word |= bit;
                self.ahead -= 1;
                steps.places.push(place);
                new.push(target);
            }
            place += 1;
        }
        steps.counts.push(place - first);
    }
}
