//! Per-thread recording of the states and transitions that the depth-first lookahead explores.

use std::ops::Range;

use super::nodes::Nodes;
use crate::search::edges::{push_varint, zigzag};
use crate::search::numbers::NONE;

/// The number of slots in a thread's cache of recent successors. Most transitions lead to a recently reached state.
const RECENT: usize = 1 << 13;

/// One thread's buffer of expanded states and their transitions, not yet merged into the lookahead's graph.
#[derive(Default)]
#[repr(align(128))]
pub(super) struct Recorder {
    keeps_rows: bool,
    /// The expanded nodes, each with the offset of its adjacency list in `bytes`.
    pub(super) rows: Vec<(u32, usize)>,
    /// The varint-encoded adjacency lists. Each has the mask of the properties that its state decides, the number of
    /// transitions, and each target id relative to the source.
    pub(super) bytes: Vec<u8>,
    /// The number of newly found states. `settled` is the mask of the properties that any of them decides.
    pub(super) found: usize,
    pub(super) settled: u64,
    pub(super) tally: Vec<u64>,
    pub(super) cut: u64,
    /// The greatest depth of an expanded state.
    pub(super) depth: u32,
    /// The number of states that this thread has expanded. With `calls`, it selects the states to check for
    /// determinism.
    pub(super) expanded: usize,
    pub(super) calls: usize,
    /// The expanded states of the current batch: node id, mask of decided properties, and end index in `targets`.
    states: Vec<(u32, u64, usize)>,
    pub(super) fingerprints: Vec<u64>,
    pub(super) targets: Vec<u32>,
    /// The indices of the batch's successors that missed the cache of recent successors.
    unknown: Vec<usize>,
    reserved: Range<u32>,
    recent: Vec<(u64, u32)>,
}

fn slot(fingerprint: u64) -> usize {
    (fingerprint >> 20) as usize % RECENT
}

impl Recorder {
    pub(super) fn new(kinds: usize, keeps_rows: bool) -> Self {
        Recorder {
            keeps_rows,
            tally: vec![0; kinds],
            recent: vec![(0, NONE); RECENT],
            ..Recorder::default()
        }
    }

    /// Ends the expansion of `node`: the fingerprints pushed since the last call become its successors.
    #[inline]
    pub(super) fn end_state(&mut self, node: u32, settles: u64, depth: u32) {
        self.depth = self.depth.max(depth);
        let start = self.states.last().map_or(0, |(_, _, end)| *end);
        self.states.push((node, settles, self.fingerprints.len()));
        self.expanded += 1;
        self.calls += 1 + self.fingerprints.len() - start;
    }

    /// Looks up or inserts the batch's successors in the visited set. Writes to `new` the node id of each new one, and
    /// [`NONE`] for each known one.
    pub(super) fn look_up(&mut self, nodes: &Nodes, new: &mut Vec<u32>) {
        let mut count = 0;
        self.unknown.resize(self.fingerprints.len(), 0);
        for (step, fingerprint) in self.fingerprints.iter().enumerate() {
            let (recent, node) = self.recent[slot(*fingerprint)];
            self.targets.push(node);
            self.unknown[count] = step;
            count += usize::from((recent != *fingerprint) | (node == NONE));
        }
        new.clear();
        new.resize(self.fingerprints.len(), NONE);
        let fingerprint = |step: &usize| self.fingerprints[*step];
        nodes
            .settled()
            .get_all(&self.unknown[..count], fingerprint, |step, settled| {
                let (node, is_new) = match settled {
                    NONE => nodes.insert(fingerprint(step), &mut self.reserved),
                    node => (node, false),
                };
                self.recent[slot(fingerprint(step))] = (fingerprint(step), node);
                self.targets[*step] = node;
                self.found += usize::from(is_new);
                new[*step] = if is_new { node } else { NONE };
            });
        self.fingerprints.clear();
    }

    /// Encodes the adjacency lists of the batch's states, after their successors were looked up, and clears the batch.
    pub(super) fn end_batch(&mut self) {
        let mut start = 0;
        for (node, settles, end) in self.states.drain(..).filter(|_| self.keeps_rows) {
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
