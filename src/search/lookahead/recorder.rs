//! Per-thread recording of the states and transitions that the depth-first lookahead explores.

use std::ops::Range;

use super::nodes::Nodes;
use super::pages::new_page;
use super::row;
use super::trail::Trail;
use crate::limits::Stop;
use crate::numbers::NONE;

/// The number of slots in a thread's cache of recent successors. Most transitions lead to a recently reached state.
const RECENT: usize = 1 << 12;

/// One thread's buffer of expanded states and their transitions, not yet merged into the lookahead's graph.
#[derive(Default)]
#[repr(align(128))]
pub(super) struct Recorder {
    pub(super) keeps_rows: bool,
    /// The expanded nodes, each with the length of its [row] in `bytes`.
    pub(super) rows: Vec<(u32, u32)>,
    pub(super) bytes: Vec<u8>,
    /// The number of newly found states. `settled` is the mask of the properties that any of them decides.
    pub(super) found: usize,
    pub(super) settled: u64,
    /// The path to this thread's first example of each property, with the mask of the properties that it decides.
    pub(super) examples: Vec<(u64, Trail)>,
    pub(super) tally: Vec<u64>,
    pub(super) cut: u64,
    /// The limit that has ended this thread's turn.
    pub(super) stop: Option<Stop>,
    /// The value of `expanded` at which the limits are checked next.
    pub(super) next_check: usize,
    /// The greatest depth that the watchdog has seen in this turn.
    pub(super) max_depth: u32,
    /// The number of states that this thread has expanded. With `calls`, it selects the states to check for
    /// determinism.
    pub(super) expanded: usize,
    pub(super) calls: usize,
    /// The expanded states of the current batch: node id, mask of decided properties, and end index in `targets`.
    states: Vec<(u32, u64, usize)>,
    pub(super) targets: Vec<u32>,
    /// The batch's successors that missed the cache of recent successors, and their indices in `targets`.
    fingerprints: Vec<u64>,
    unknown: Vec<usize>,
    /// The result of [`Recorder::end_batch`] for each of them: the node id of a new state, or else [`NONE`].
    pub(super) new: Vec<u32>,
    reserved: Range<u32>,
    recent: Recent,
}

/// A direct-mapped cache of the visited set. Zero marks a free slot.
struct Recent {
    fingerprints: Box<[u64; RECENT]>,
    nodes: Box<[u32; RECENT]>,
}

impl Default for Recent {
    fn default() -> Self {
        Recent {
            fingerprints: new_page(),
            nodes: new_page(),
        }
    }
}

#[inline]
fn slot(fingerprint: u64) -> usize {
    (fingerprint >> 20) as usize % RECENT
}

impl Recorder {
    pub(super) fn new(kinds: usize) -> Self {
        Recorder {
            keeps_rows: true,
            tally: vec![0; kinds],
            ..Recorder::default()
        }
    }

    /// Adds a successor to the batch. Returns whether it may be new, and so awaits [`Recorder::look_up`].
    #[inline(always)]
    pub(super) fn push(&mut self, fingerprint: u64) -> bool {
        self.calls += 1;
        let recent = &mut self.recent.fingerprints[slot(fingerprint)];
        let is_unknown = *recent != fingerprint || fingerprint == 0;
        if is_unknown {
            self.fingerprints.push(fingerprint);
        }
        if self.keeps_rows {
            if is_unknown {
                self.unknown.push(self.targets.len());
            }
            self.targets.push(self.recent.nodes[slot(fingerprint)]);
        } else {
            // No id is needed, so the cache can already catch a duplicate within this batch.
            *recent = fingerprint;
        }
        is_unknown
    }

    /// Adds a transition from `node` to itself to the batch.
    #[inline]
    pub(super) fn push_self_loop(&mut self, node: u32) {
        self.calls += 1;
        if self.keeps_rows {
            self.targets.push(node);
        }
    }

    /// Ends the expansion of `node`: the fingerprints pushed since the last call become its successors.
    #[inline]
    pub(super) fn end_state(&mut self, node: u32, settles: u64) {
        self.expanded += 1;
        self.calls += 1;
        if self.keeps_rows {
            self.states.push((node, settles, self.targets.len()));
        }
    }

    /// Notes the properties that a new state decides, and keeps its path if it is the first example of one in `traced`.
    #[inline]
    pub(super) fn settle(&mut self, settles: u64, traced: u64, trail: &Trail) {
        let first = settles & traced & !self.settled;
        if first != 0 {
            self.examples.push((first, trail.clone()));
        }
        self.settled |= settles;
    }

    /// Looks up or inserts the successors that may be new, and appends the results to `new`.
    pub(super) fn look_up(&mut self, nodes: &Nodes) {
        let fingerprints = &self.fingerprints;
        nodes.insert_all(fingerprints, &mut self.reserved, |index, node, is_new| {
            if self.keeps_rows {
                self.recent.fingerprints[slot(fingerprints[index])] = fingerprints[index];
                self.recent.nodes[slot(fingerprints[index])] = node;
                self.targets[self.unknown[index]] = node;
            }
            self.found += usize::from(is_new);
            self.new.push(if is_new { node } else { NONE });
        });
        self.fingerprints.clear();
        self.unknown.clear();
    }

    /// Looks up the batch's successors, encodes the adjacency lists of its states, and clears it.
    pub(super) fn end_batch(&mut self, nodes: &Nodes) {
        self.look_up(nodes);
        let mut start = 0;
        for (node, settles, end) in self.states.drain(..) {
            let before = self.bytes.len();
            row::encode(&mut self.bytes, node, settles, &self.targets[start..end]);
            let len = u32::try_from(self.bytes.len() - before);
            self.rows
                .push((node, len.expect("a row takes less than 4 GiB")));
            start = end;
        }
        self.targets.clear();
    }
}
