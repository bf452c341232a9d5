//! The memory budget of a process that spills to disk: half for its hash tables, half for the current round.

use concord_search::bfs::{Explored, SearchContext};
use concord_search::disk::{self, Disk};
use concord_search::limits::Limits;
use serde::{Deserialize, Serialize};

use super::Process;

/// The default number of states that a process expands per round. It rises with spills, and falls if memory is short.
const SHARE: usize = 1 << 15;

/// The minimum number of states per round. Shorter rounds would spend most of their time scanning the file.
const MIN_SHARE: usize = 1 << 10;

/// The number of spilled fingerprints per state expanded in a round, at which scanning the file is still cheap.
const RECORDS_PER_STATE: usize = 64;

/// The estimated bytes per hash table entry, per successor sent to its owner, and per new state that is broadcast.
const ENTRY: usize = 32;
const SUCCESSOR: usize = 128;
const CHILD: usize = 64;

pub(super) struct Budget {
    /// The memory budget of this process or in-process worker, in bytes.
    room: usize,
    /// Whether there is a memory limit. Without one, the spanning tree and the graph do not count against `room`.
    is_limited: bool,
    max_in_memory: usize,
    processes: usize,
}

/// A process's proposal for the number of states that each process expands in the next round.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Share {
    wanted: usize,
    max: usize,
}

impl Default for Share {
    fn default() -> Self {
        Share {
            wanted: SHARE,
            max: SHARE,
        }
    }
}

impl Share {
    /// Returns the total number of states in the next round. Each process gets the largest proposal that all can fit.
    pub(super) fn round_length(all: impl Iterator<Item = Share>) -> u32 {
        let (mut wanted, mut max, mut processes) = (0, usize::MAX, 0);
        for share in all {
            (wanted, max) = (wanted.max(share.wanted), max.min(share.max));
            processes += 1;
        }
        u32::try_from(wanted.min(max).saturating_mul(processes)).unwrap_or(u32::MAX)
    }
}

/// Returns the process's memory limit in bytes, or the default for a search on disk.
pub(super) fn memory(limits: &Limits) -> usize {
    let default = || Limits::default_memory(Disk::DEFAULT_MEMORY);
    limits.memory.unwrap_or_else(default)
}

impl Budget {
    /// Returns the memory budget of a process, or `None` if it does not spill to disk.
    pub(super) fn of(process: &Process, setting: &SearchContext<'_>) -> Option<Self> {
        let disk = process.disk.as_ref()?;
        Some(Budget {
            room: disk::room(memory(setting.limits), setting.clock) / process.local_workers,
            is_limited: setting.limits.memory.is_some(),
            max_in_memory: disk::max_in_memory(disk),
            processes: process.count,
        })
    }

    /// Returns whether hash tables with `entries` entries exceed their memory share and must be spilled.
    pub(super) fn is_full(&self, entries: usize, explored: &Explored) -> bool {
        entries >= self.max_in_memory.min(self.half(explored) / ENTRY)
    }

    /// Returns this process's proposal for the next round's size. Each round scans all spilled fingerprints, so rounds
    /// grow with their number.
    pub(super) fn share(&self, spilled: usize, explored: &Explored) -> Share {
        let expanded = u64::from(explored.ancestry.families()).max(1);
        let successors = (explored.transitions / expanded) as usize + 1;
        let fitting = self.half(explored) / (successors * SUCCESSOR + self.processes * CHILD);
        Share {
            wanted: SHARE.max(spilled / RECORDS_PER_STATE),
            max: fitting.max(MIN_SHARE).min(self.max_in_memory.max(1)),
        }
    }

    fn half(&self, explored: &Explored) -> usize {
        let tree = explored.states() / 2 * 3;
        // Growing the graph briefly doubles it.
        let graph = explored.edges.as_ref().map_or(0, |edges| 2 * edges.bytes());
        let kept = if self.is_limited { tree + graph } else { 0 };
        self.room.saturating_sub(kept) / 2
    }
}
