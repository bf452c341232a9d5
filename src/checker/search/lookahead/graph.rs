//! The recorded steps and predicates, on which the breadth-first search runs.

use super::recorder::Recorder;
use crate::search::edges::{pop_varint, unzigzag};
use crate::search::frontier::Steps;
use crate::search::numbers::prefetch;

/// Entries are allocated in pages, because a vector that grows exists twice for a moment.
const PAGE: usize = 1 << 14;

#[derive(Default)]
pub(super) struct Graph {
    entries: Vec<Box<[Entry]>>,
    /// The [`Recorder::bytes`] of each turn.
    chunks: Vec<Box<[u8]>>,
    /// For each node, whether the breadth-first search has reached it.
    reached: Vec<u64>,
    /// The properties that any node settles.
    settled: u64,
    len: usize,
    ahead: usize,
}

/// The location of a node's row.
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

    /// Returns the number of nodes that the breadth-first search has not reached.
    pub(super) fn ahead(&self) -> usize {
        self.ahead
    }

    /// Returns the bits of the properties that any node settles.
    pub(super) fn settled(&self) -> u64 {
        self.settled
    }

    /// Returns the row of a node, if it is expanded.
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

    /// Returns the properties that each node settles, or `None` if it is not expanded.
    pub(super) fn settles(&self, nodes: &[u32]) -> Vec<Option<u64>> {
        let rows = Vec::from_iter(nodes.iter().map(|node| self.row(&self.chunks, *node)));
        rows.into_iter().map(|row| pop_varint(&mut row?)).collect()
    }

    /// Adds the results of all threads, whose nodes are below `nodes`. Returns their counts, without any steps.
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

    /// Appends the steps out of expanded nodes, and the nodes that they reach first.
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

    /// Appends the steps out of one state, of which the first has this place.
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
