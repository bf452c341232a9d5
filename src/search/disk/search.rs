//! The main loop of the search on disk, which runs layers in rounds within a memory limit. It is not generic over the
//! model.

use std::io;
use std::time::Instant;

use super::checkpoint::{Identity, SavedProgress, Sums};
use super::replayed::{Reloading, Tree};
use super::round::Round;
use super::store::{SAVE_EVERY, Store};
use super::{Disk, SearchError};
use crate::bfs::{Explored, SearchContext};
use crate::frontier::NO_POSITION;
use crate::limits::{Clock, Notice, Stop};
use crate::liveness;
use crate::memory::within_address_space;
use crate::progress::ProgressReporter;
use crate::signature::Signer;

/// The bytes budgeted per state that is being expanded, and per state of a kept layer. They are generous because the
/// size of states is unknown.
const FOR_EXPANDED: usize = 1 << 19;
const FOR_KEPT: usize = 1 << 17;

/// The divisor of the memory budget that gives the share for new states that are kept instead of recomputed.
const RETAINED: usize = 4;

/// The divisor of the memory budget that gives the share for the action indices that speed up replays.
const POSITIONS: usize = 8;

/// The memory in bytes that a program is assumed to need before it searches.
const PROGRAM: usize = 64 << 20;

/// The maximum number of states that a thread expands at once.
const TURN: usize = 1024;

/// Explores the state space on disk, as [`explore`](crate::bfs::explore) does in memory.
pub fn explore(
    model: &mut dyn Reloading,
    signer: &mut dyn Signer,
    setting: &SearchContext<'_>,
    disk: &Disk,
    identity: &Identity,
) -> Result<Explored, SearchError> {
    let memory = within_address_space(setting.limits.memory.unwrap_or(Disk::DEFAULT_MEMORY));
    let room = room(memory, setting.clock);
    let mut explored = Explored::new(setting.compiled);
    explored
        .ancestry
        .reserve(memory.min(setting.limits.state_limit()));
    let (store, standing) = Store::open(disk, identity, &mut explored, Ok)?;
    let mut search = Search {
        model,
        signer,
        setting,
        store,
        round: Round::after(&explored, 0),
        reports: ProgressReporter::after(&explored),
        explored,
        index: Vec::new(),
        positions: Vec::new(),
        sums: Sums::default(),
        memory,
        room,
        max_in_memory: disk.max_in_memory,
        saved: None,
    };
    search.explored.stop = match search.run(standing) {
        Ok(()) => search.lacks_liveness().then_some(Stop::Memory),
        Err(EarlyExit::Limit(stop)) => Some(stop),
        Err(EarlyExit::Disk(error)) => {
            search.tell(Notice::DiskFailed(error.to_string()));
            Some(Stop::Memory)
        }
        Err(EarlyExit::Failed(error)) => return Err(error),
    };
    search.explored.instances = search.model.frontier().instances();
    Ok(search.explored)
}

/// Returns the memory budget of a search, which leaves headroom because allocators release freed memory late.
pub fn room(memory: usize, clock: &Clock<'_>) -> usize {
    // Memory beyond this is mostly left over from earlier runs, and is reused.
    let program = clock.memory().look().min(PROGRAM.max(memory / 4));
    let free = memory.saturating_sub(program);
    free - (free / 2).min(256 << 20).max(free / 8)
}

/// The reason why a search on disk ends early.
enum EarlyExit {
    Limit(Stop),
    Disk(io::Error),
    Failed(SearchError),
}

impl From<io::Error> for EarlyExit {
    fn from(error: io::Error) -> Self {
        EarlyExit::Disk(error)
    }
}

struct Search<'a> {
    model: &'a mut dyn Reloading,
    signer: &'a mut dyn Signer,
    setting: &'a SearchContext<'a>,
    store: Store<'a>,
    round: Round,
    /// The results up to the last completed round.
    explored: Explored,
    /// The rank index for parent lookups in the spanning tree.
    index: Vec<u32>,
    /// For each state id, the index of the action that led to it; see [`Tree::positions`].
    positions: Vec<u8>,
    sums: Sums,
    /// The memory limit of the process in bytes. `room` is the part of it for the results and the current round.
    memory: usize,
    room: usize,
    max_in_memory: usize,
    saved: Option<Instant>,
    reports: ProgressReporter,
}

impl Search<'_> {
    fn run(&mut self, standing: Option<SavedProgress>) -> Result<(), EarlyExit> {
        match standing {
            Some(standing) => self.resume(standing)?,
            None => self.begin()?,
        }
        while let Some((layer, is_whole)) = self
            .setting
            .next_layer(&mut self.explored, self.model.frontier())
        {
            let may_keep = is_whole && layer.len() <= self.max_in_memory;
            let is_small = layer.len() <= self.memory / FOR_KEPT;
            let is_kept =
                may_keep && (is_small || self.model.is_worth_keeping(layer.len(), self.memory));
            self.model.enter(layer.start, is_kept);
            self.explored.ancestry.index(&mut self.index);
            self.expand_layer(layer.end)?;
        }
        self.save()
    }

    fn begin(&mut self) -> Result<(), EarlyExit> {
        self.spill();
        self.round
            .expansion
            .begin(self.model.frontier(), self.setting.compiled);
        self.end_round(true)
    }

    fn resume(&mut self, standing: SavedProgress) -> Result<(), EarlyExit> {
        self.model
            .recall(standing.instances.as_deref().unwrap_or_default());
        self.sums = standing.sums;
        let saved = standing.signature;
        standing.restore(&mut self.explored, self.setting);
        let own = self.signer.sign(&self.explored, Some(self.setting.clock));
        // An unverified checkpoint decides nothing.
        let own = own.inspect_err(|_| self.explored.found.fill(None));
        self.store
            .verify(saved, own.map_err(EarlyExit::Limit)?)
            .map_err(EarlyExit::Failed)?;
        self.spill();
        self.model.retain(0, &[], self.room / RETAINED);
        self.tell(Notice::Resumed {
            states: self.explored.states(),
            depth: self.explored.depth(),
        });
        if self.lacks_liveness() {
            self.tell(Notice::LivenessGivenUp);
        }
        Ok(())
    }

    /// Expands the rest of the layer that ends before the id `end`.
    fn expand_layer(&mut self, end: u32) -> Result<(), EarlyExit> {
        let at_once = (self.memory / FOR_EXPANDED).min(self.max_in_memory);
        let at_once = at_once.clamp(1, TURN * self.setting.pool.threads()) as u32;
        loop {
            if let Some(stop) = self.stop() {
                self.end_round(false)?;
                self.save()?;
                return Err(EarlyExit::Limit(stop));
            }
            self.expand(at_once.min(end - self.round.expansion.expanded()))?;
            let ends_layer = self.round.expansion.expanded() == end;
            let is_full = self.is_full();
            if ends_layer || is_full {
                self.end_round(ends_layer)?;
                self.make_room(is_full);
            }
            let queue = self.explored.states() - self.round.expansion.expanded() as usize;
            self.reports.tell(&self.explored, queue, self.setting);
            if ends_layer {
                return Ok(());
            }
        }
    }

    /// Expands the next `states` states of the current layer, and updates the layer's checksum.
    fn expand(&mut self, states: u32) -> Result<(), EarlyExit> {
        let tree = Tree {
            ancestry: &self.explored.ancestry,
            index: &self.index,
            positions: &self.positions,
        };
        let sum = self
            .round
            .expansion
            .expand(self.model, &tree, states, self.setting.compiled);
        self.sums.current = self
            .sums
            .current
            .wrapping_sub(sum.ok_or(EarlyExit::Failed(SearchError::Unstable))?);
        Ok(())
    }

    fn end_round(&mut self, ends_layer: bool) -> Result<(), EarlyExit> {
        if ends_layer && self.sums.current != 0 {
            return Err(EarlyExit::Failed(SearchError::Unstable));
        }
        let pool = self.setting.pool;
        let are_new = self.round.look_up(&mut self.store, pool)?;
        let new = are_new.iter().filter(|is_new| **is_new).count();
        if self.explored.states() + new > self.setting.limits.state_limit() {
            return Err(EarlyExit::Limit(Stop::States));
        }
        let first = self.explored.states() as u32;
        self.model.retain(first, &are_new, self.room / RETAINED);
        self.record_positions(&are_new);
        let sum = self.round.commit(&mut self.store, &mut self.explored, pool);
        self.setting.clock.memory().look();
        self.store.written()?;
        self.sums.next = self.sums.next.wrapping_add(sum);
        if ends_layer {
            self.sums.current = std::mem::take(&mut self.sums.next);
        }
        if self.saved.is_none_or(|saved| saved.elapsed() >= SAVE_EVERY) {
            self.save()?;
        }
        Ok(())
    }

    /// Records the index of the action that led to each new state, or drops all indices if they exceed their memory
    /// share.
    fn record_positions(&mut self, are_new: &[bool]) {
        let (first, all) = (self.explored.states(), &mut self.round.expansion.positions);
        if first > self.room / POSITIONS {
            self.positions = Vec::new();
        } else if all.iter().any(|position| *position != NO_POSITION) {
            self.positions.resize(first, NO_POSITION);
            let new = all.iter().zip(are_new).filter(|(_, is_new)| **is_new);
            self.positions.extend(new.map(|(position, _)| position));
        }
        all.clear();
    }

    /// Frees memory between two rounds: spills a full table, and abandons liveness checking if the graph is too large.
    fn make_room(&mut self, was_full: bool) {
        if self.explored.edges.is_some() && self.room_for_round() < self.room / 8 {
            self.explored.edges = None;
            self.tell(Notice::LivenessGivenUp);
            self.spill();
        } else if was_full {
            self.spill();
        }
    }

    /// Empties the in-memory table of visited states between two rounds. Its fingerprints are already on disk.
    fn spill(&mut self) {
        self.model.spilled();
        // Free the old table first, so that the new one reuses its memory.
        self.round = Round::after(&self.explored, 0);
        self.round = Round::after(&self.explored, self.room_for_round());
    }

    fn save(&mut self) -> Result<(), EarlyExit> {
        if !self.store.is_checkpoint() {
            return Ok(());
        }
        let instances = self.model.frontier().instances();
        self.store.save(SavedProgress::of(
            &self.explored,
            instances,
            self.sums,
            self.signer
                .sign(&self.explored, None)
                .map_err(EarlyExit::Limit)?,
            self.setting,
        ))?;
        self.saved = Some(Instant::now());
        Ok(())
    }

    fn tell(&mut self, notice: Notice) {
        self.setting.tell(notice, &mut self.explored);
    }

    fn stop(&self) -> Option<Stop> {
        let clock = self.setting.clock;
        // Smaller rounds would do little else than pass over the file.
        let is_short = self.room_for_round() <= self.room / 16 || clock.memory().is_exceeded();
        clock.stop().or(is_short.then_some(Stop::Memory))
    }

    fn is_full(&self) -> bool {
        self.round.bytes() + self.model.retained_bytes().min(self.room_for_round() / 2)
            >= self.room_for_round()
            || self.round.expansion.table.len() >= self.max_in_memory
    }

    fn room_for_round(&self) -> usize {
        let tree = self.explored.states() / 2 * 3 + self.positions.capacity();
        // Growing the graph briefly doubles it, and the final cycle search needs memory too.
        let cycles = self.explored.states() * liveness::BYTES;
        let graph = self
            .explored
            .edges
            .as_ref()
            .map(|edges| edges.bytes() + edges.bytes().max(cycles));
        self.room.saturating_sub(tree + graph.unwrap_or(0))
    }

    fn lacks_liveness(&self) -> bool {
        self.setting.compiled.has_liveness() && self.explored.edges.is_none()
    }
}
