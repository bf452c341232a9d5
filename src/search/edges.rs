//! The edges of the state graph, which are stored only for liveness checking.

use std::iter::FusedIterator;

use super::limits::{Clock, Stop};

/// A transition of the state graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edge {
    pub target: u32,
    /// The label that identifies the transition's fairness constraints; see [`Labels`](super::fairness::Labels).
    pub label: u32,
}

/// The outgoing transitions of every expanded state, in action order.
///
/// Targets are delta-encoded as varints, because most targets have ids close to their source.
pub struct Edges {
    bytes: Vec<u8>,
    /// The byte offset of the transitions of every [`SPAN`]th state. `starts` has each state's offset from there.
    spans: Vec<u64>,
    starts: Vec<u32>,
}

const SPAN: usize = 64;
/// The maximum size of an encoded edge.
const MAX_EDGE_BYTES: usize = 10;

impl Default for Edges {
    fn default() -> Self {
        Self::new()
    }
}

impl Edges {
    /// Creates a graph without states.
    pub fn new() -> Self {
        Edges {
            bytes: Vec::new(),
            spans: vec![0],
            starts: vec![0],
        }
    }

    /// Returns the memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.len() + size_of_val(&*self.starts)
    }

    /// Makes room for this number of edges. They can be most of a search's memory, so no margin covers their doubling.
    pub(crate) fn reserve(&mut self, edges: usize, clock: &Clock<'_>) -> Result<(), Stop> {
        clock.reserve(&mut self.bytes, edges * MAX_EDGE_BYTES)
    }

    /// Appends the outgoing transitions of the next state, in id order.
    pub fn push_row(&mut self, targets: &[u32], labels: &[u32]) {
        let mut last = self.rows();
        for (target, label) in targets.iter().zip(labels) {
            push_varint(&mut self.bytes, zigzag(*target, last).into());
            push_varint(&mut self.bytes, (*label).into());
            last = *target;
        }
        let end = self.bytes.len() as u64;
        if self.starts.len().is_multiple_of(SPAN) {
            self.spans.push(end);
        }
        let span = self.spans[self.starts.len() / SPAN];
        let start = u32::try_from(end - span);
        self.starts
            .push(start.expect("64 states have fewer than four thousand million steps"));
    }

    fn start(&self, state: usize) -> usize {
        self.spans[state / SPAN] as usize + self.starts[state] as usize
    }

    /// Returns the number of states whose transitions are stored. These are the states with the lowest ids.
    pub fn rows(&self) -> u32 {
        (self.starts.len() - 1) as u32
    }

    /// Returns the transitions out of `state`.
    pub fn row(&self, state: u32) -> Row<'_> {
        let at = state as usize;
        Row {
            bytes: &self.bytes[self.start(at)..self.start(at + 1)],
            last: state,
        }
    }

    /// Returns whether a state has no outgoing transition.
    pub fn is_terminal(&self, state: u32) -> bool {
        self.row(state).bytes.is_empty()
    }
}

/// Appends a number in LEB128.
#[inline]
pub(super) fn push_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// Decodes a LEB128 number from the front of `bytes`, and advances past it.
#[inline]
pub(super) fn pop_varint(bytes: &mut &[u8]) -> Option<u64> {
    let (mut number, mut shift) = (0, 0);
    loop {
        let byte = bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        shift += 7;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
}

/// Encodes the difference of an id from `base`, so that near ids give small numbers.
#[inline]
pub(super) fn zigzag(id: u32, base: u32) -> u32 {
    let difference = id.wrapping_sub(base) as i32;
    ((difference << 1) ^ (difference >> 31)) as u32
}

#[inline]
pub(super) fn unzigzag(encoded: u64, base: u32) -> u32 {
    let encoded = encoded as u32;
    base.wrapping_add((encoded >> 1) ^ (encoded & 1).wrapping_neg())
}

/// An iterator over the transitions out of a state.
#[derive(Clone, Copy)]
pub struct Row<'a> {
    bytes: &'a [u8],
    last: u32,
}

impl Iterator for Row<'_> {
    type Item = Edge;

    fn next(&mut self) -> Option<Edge> {
        self.last = unzigzag(pop_varint(&mut self.bytes)?, self.last);
        let label = pop_varint(&mut self.bytes)? as u32;
        Some(Edge {
            target: self.last,
            label,
        })
    }
}

impl FusedIterator for Row<'_> {}
