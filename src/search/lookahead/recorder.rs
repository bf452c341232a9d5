//! Per-thread recording of the states and transitions that the depth-first lookahead explores.

use std::ops::Range;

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
    /// The target of each transition of the current batch. It is [`NONE`] until its lookup, and then only for a state
    /// outside the boundary, or once the ids are forgotten.
    pub(super) targets: Vec<u32>,
    /// The node ids that this thread may assign.
    pub(super) reserved: Range<u32>,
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

    /// Returns the node id of a state that this thread has recently looked up.
    #[inline(always)]
    pub(super) fn recent(&self, fingerprint: u64) -> Option<u32> {
        let is_known = self.recent.fingerprints[slot(fingerprint)] == fingerprint;
        (is_known && fingerprint != 0).then(|| self.recent.nodes[slot(fingerprint)])
    }

    #[inline(always)]
    pub(super) fn remember(&mut self, fingerprint: u64, node: u32) {
        self.recent.fingerprints[slot(fingerprint)] = fingerprint;
        self.recent.nodes[slot(fingerprint)] = node;
    }

    /// Counts a new state and the properties that it decides. Keeps its path if it is the first example of one in `traced`.
    #[inline]
    pub(super) fn add_state(&mut self, settles: u64, traced: u64, trail: &Trail) {
        let first = settles & traced & !self.settled;
        if first != 0 {
            self.examples.push((first, trail.clone()));
        }
        self.settled |= settles;
        self.found += 1;
    }

    /// Encodes the row of an expanded node from this range of `targets`, of which `cut` are outside the boundary.
    #[inline]
    pub(super) fn add_row(&mut self, node: u32, settles: u64, targets: Range<usize>, cut: u32) {
        self.cut += u64::from(cut);
        if self.keeps_rows {
            self.encode(node, settles, targets, cut > 0);
        }
    }

    fn encode(&mut self, node: u32, settles: u64, targets: Range<usize>, is_cut: bool) {
        let mut targets = &mut self.targets[targets];
        if is_cut {
            // The sort is stable, so the remaining transitions keep their order.
            targets.sort_by_key(|target| *target == NONE);
            let within = targets.partition_point(|target| *target != NONE);
            targets = &mut targets[..within];
        }
        let before = self.bytes.len();
        row::encode(&mut self.bytes, node, settles, targets);
        let len = u32::try_from(self.bytes.len() - before);
        self.rows
            .push((node, len.expect("a row takes less than 4 GiB")));
    }
}
