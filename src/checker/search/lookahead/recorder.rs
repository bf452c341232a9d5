//! One thread's record of the states that it expands.

use std::ops::Range;

use super::nodes::Nodes;
use crate::search::edges::{push_varint, zigzag};
use crate::search::numbers::NONE;

/// The successors that a thread remembers. Most steps lead where others just led.
const RECENT: usize = 1 << 12;

/// One thread's results since they were last added to the graph.
#[derive(Default)]
#[repr(align(128))]
pub(super) struct Recorder {
    /// The expanded nodes, each with the position of its row in `bytes`.
    pub(super) rows: Vec<(u32, usize)>,
    /// A row has the properties that the node settles, the number of steps, and each target relative to the node.
    pub(super) bytes: Vec<u8>,
    /// The number of new nodes, and the properties that any of them settles.
    pub(super) found: usize,
    pub(super) settled: u64,
    pub(super) tally: Vec<u64>,
    pub(super) cut: u64,
    /// Totals, by which the audit chooses its samples.
    pub(super) expanded: usize,
    pub(super) calls: usize,
    /// The expanded states of the current batch: each node, the properties that it settles, and the end of its targets.
    states: Vec<(u32, u64, usize)>,
    pub(super) targets: Vec<u32>,
    /// The fingerprints of the targets that are not looked up yet, each with its index.
    unknown: Vec<(u64, usize)>,
    reserved: Range<u32>,
    recent: Vec<(u64, u32)>,
}

fn slot(fingerprint: u64) -> usize {
    (fingerprint >> 20) as usize % RECENT
}

impl Recorder {
    pub(super) fn new(kinds: usize) -> Self {
        Recorder {
            tally: vec![0; kinds],
            recent: vec![(0, NONE); RECENT],
            ..Recorder::default()
        }
    }

    /// Records a step of the current state. Returns whether its target may be new.
    #[inline]
    pub(super) fn step(&mut self, fingerprint: u64) -> bool {
        let (recent, node) = self.recent[slot(fingerprint)];
        let is_unknown = recent != fingerprint || node == NONE;
        if is_unknown {
            self.unknown.push((fingerprint, self.targets.len()));
        }
        self.targets.push(node);
        self.calls += 1;
        is_unknown
    }

    /// Records that the steps since the last call are those of `node`.
    #[inline]
    pub(super) fn end_state(&mut self, node: u32, settles: u64) {
        self.states.push((node, settles, self.targets.len()));
        self.expanded += 1;
        self.calls += 1;
    }

    /// Looks up the targets that may be new. Writes the node of each to `new`, or [`NONE`] if it was known.
    pub(super) fn look_up(&mut self, nodes: &Nodes, new: &mut Vec<u32>) {
        nodes.fetch(self.unknown.iter().map(|(fingerprint, _)| *fingerprint));
        new.clear();
        for (fingerprint, step) in self.unknown.drain(..) {
            let (node, is_new) = nodes.insert(fingerprint, &mut self.reserved);
            self.recent[slot(fingerprint)] = (fingerprint, node);
            self.targets[step] = node;
            self.found += usize::from(is_new);
            new.push(if is_new { node } else { NONE });
        }
    }

    /// Encodes the rows of a batch that was looked up.
    pub(super) fn end_batch(&mut self) {
        let mut start = 0;
        for (node, settles, end) in self.states.drain(..) {
            self.rows.push((node, self.bytes.len()));
            push_varint(&mut self.bytes, settles);
            push_varint(&mut self.bytes, (end - start) as u64);
            for target in &self.targets[start..end] {
                push_varint(&mut self.bytes, zigzag(*target, node).into());
            }
            start = end;
        }
        self.targets.clear();
    }
}
