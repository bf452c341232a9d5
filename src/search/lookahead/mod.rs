//! Depth-first lookahead: a frontier that expands states depth first and records the graph, which the breadth-first
//! search then traverses without calling the model.
//!
//! Depth first, a state is expanded while it is still in the CPU cache, and few states are in memory at a time. The
//! breadth-first search still numbers the states, so depths and counterexamples are the same as with any other
//! frontier. When it reaches an unexpanded state, that state is expanded on demand, followed by a bounded number of
//! depth-first expansions. One round of expansions on all threads is a *turn*.
//!
//! A pass needs no graph. In [two modes](LookaheadMode) the lookahead discards it, and finishes the search alone while
//! the breadth-first search waits. A violation then restarts the search.

mod attempt;
mod graph;
mod leaves;
mod nodes;
mod pages;
mod recorder;
mod row;
mod speculation;
mod sweep;
mod turn;
mod watchdog;

use std::iter::Flatten;
use std::sync::Mutex;
use std::vec;

use super::fairness::Instance;
use super::frontier::{Frontier, LookaheadResults, StateSpace, Steps};
use super::limits::{Clock, Stop};
use super::numbers::NONE;
use super::pool::ThreadPool;
use super::properties::CompiledProperties;
use super::visited::Visited;
pub use attempt::{Attempt, attempt};
use graph::Graph;
use leaves::{Leaf, Leaves, Stack};
use nodes::Nodes;
use recorder::Recorder;
pub use speculation::{LookaheadMode, Speculation};
use turn::Turn;
use watchdog::Watchdog;

/// The number of speculative depth-first expansions allowed for each state that the breadth-first search needs. It
/// bounds the factor by which the lookahead delays a shallow state.
const BUDGET: usize = 256;
/// The minimum number of states for each leaf at which a graph is discarded. With more leaves, as in most unbounded
/// models, those outweigh the graph.
const STATES_PER_LEAF: usize = 8;
/// The number of states that each thread expands depth first before the breadth-first search continues.
const TURN: usize = 4096;
/// The maximum number of states in a batch of the breadth-first search.
const BATCH: usize = 1024;

pub(crate) struct Lookahead<'a, M: StateSpace> {
    space: M,
    compiled: &'a CompiledProperties,
    pool: ThreadPool,
    speculation: &'a Speculation,
    watchdog: Option<Watchdog>,
    nodes: Nodes,
    graph: Graph,
    /// Whether the graph has the transitions, and not only counts.
    is_recording: bool,
    /// Whether the search is about to end, so that speculative expansions would be wasted.
    is_ending: bool,
    leaves: Leaves<M::State>,
    recorders: Vec<Recorder>,
    layer: Flatten<vec::IntoIter<Vec<u32>>>,
    /// The next layer in batches, whose small allocations fit into the memory that the visited set frees.
    next: Vec<Vec<u32>>,
    /// The nodes that the breadth-first search reached for the first time in its last batch.
    new: Vec<u32>,
    /// The bits of the predicates that the breadth-first search still needs.
    open: u64,
}

impl<'a, M: StateSpace> Lookahead<'a, M> {
    pub(crate) fn new(
        space: M,
        compiled: &'a CompiledProperties,
        pool: ThreadPool,
        speculation: &'a Speculation,
    ) -> Self {
        let recorder = |_| Recorder::new(compiled.kinds);
        Lookahead {
            space,
            compiled,
            pool,
            speculation,
            watchdog: None,
            nodes: Nodes::default(),
            graph: Graph::default(),
            is_recording: true,
            is_ending: false,
            leaves: Leaves::new(),
            recorders: (0..pool.threads()).map(recorder).collect(),
            layer: Vec::new().into_iter().flatten(),
            next: Vec::new(),
            new: Vec::new(),
            open: compiled.open(&vec![None; compiled.claims.len()]),
        }
    }

    /// Returns the number of speculative expansions allowed for each state that the breadth-first search needs. It is
    /// zero for a small graph, after a violation, once every property is decided, and once half of the time or memory
    /// limit is used.
    fn budget(&self, clock: &Clock<'_>) -> usize {
        let is_early = self.speculation.is_early;
        let is_decided = self.open == 0 && !self.compiled.claims.is_empty();
        if self.graph.len() <= self.speculation.breadth_first_states()
            || is_decided
            || self.is_ending
            || self.is_violated()
            || clock.is_half_spent()
        {
            return 0;
        }
        if is_early { BUDGET / 32 } else { BUDGET }
    }

    /// Expands `roots`, and then up to `budget` states depth first. Returns any limit that was reached.
    fn explore(
        &mut self,
        roots: Stack<M::State>,
        budget: usize,
        clock: &Clock<'_>,
    ) -> Option<Stop> {
        if budget > 0 {
            self.speculation.begin();
        }
        let is_watched = budget > 0 && self.speculation.mode() == LookaheadMode::Optimistic;
        if is_watched {
            let start = || Watchdog::new(self.graph.len(), clock.elapsed());
            let watchdog = self.watchdog.get_or_insert_with(start);
            watchdog.begin_turn(self.graph.len(), clock.elapsed());
        }
        let turn = Turn {
            space: self.space,
            speculation: self.speculation,
            clock,
            nodes: &self.nodes,
            leaves: Mutex::new(&mut self.leaves),
            budget: (budget as isize).into(),
            invariants: self.compiled.invariants,
            open: self.open,
            watchdog: self.watchdog.as_ref().filter(|_| is_watched),
        };
        // A few expansions are not worth distributing among threads.
        let is_few = roots.len() + budget < 8 * self.pool.threads();
        let pool = if is_few { ThreadPool::ALONE } else { self.pool };
        let recorders = &mut self.recorders[..pool.threads()];
        let results = pool.in_runs(recorders, roots.into_iter(), |recorder, roots| {
            turn.run(roots, recorder)
        });
        let leaves = if budget == 0 {
            &mut self.leaves.shallow
        } else {
            &mut self.leaves.deep
        };
        let mut first_stop = None;
        for (stack, stop) in results {
            // The leaves can be most of the search's memory, so no margin covers their doubling.
            if leaves.try_reserve(stack.len()).is_err() {
                return Some(Stop::Memory);
            }
            leaves.extend(stack);
            first_stop = first_stop.or(stop);
        }
        first_stop
    }

    /// Moves the recorded rows into the graph. Returns a [`Steps`] that holds only transition counts and `stop`.
    fn adopt(&mut self, stop: Option<Stop>) -> Steps {
        let steps = self.graph.adopt(&mut self.recorders, self.nodes.end());
        Steps { stop, ..steps }
    }

    /// Discards the graph, if the mode allows that at its size.
    fn discard_unneeded_graph(&mut self) {
        let is_unneeded = match self.speculation.mode() {
            LookaheadMode::DepthFirst => true,
            LookaheadMode::Optimistic => {
                let has_few_leaves = self.leaves.len() <= self.graph.len() / STATES_PER_LEAF
                    || self.speculation.is_early;
                self.speculation.is_large(self.graph.len())
                    && has_few_leaves
                    && !self.leaves.is_empty()
            }
            LookaheadMode::Recording | LookaheadMode::Off => false,
        };
        if is_unneeded && self.is_recording {
            self.is_recording = false;
            self.graph.discard_rows();
            self.nodes.forget_ids();
            for recorder in &mut self.recorders {
                recorder.keeps_rows = false;
            }
        }
    }

    /// Runs one turn without a graph. The states that the breadth-first search waits for are reported as expanded only
    /// after the last turn.
    fn descend(&mut self, clock: &Clock<'_>) -> Steps {
        let stop = self.explore(Vec::new(), self.pool.threads() * TURN, clock);
        let mut steps = self.adopt(stop);
        if self.is_violated() || self.speculation.mode() == LookaheadMode::Recording {
            self.speculation.restart_with_graph();
        }
        if self.leaves.is_empty() && steps.stop.is_none() {
            steps.counts = self.layer.by_ref().map(|_| 0).collect();
        }
        steps
    }

    /// Returns whether the lookahead found a violation that the breadth-first search has not reached yet.
    fn is_violated(&self) -> bool {
        self.graph.settled() & self.compiled.invariants & self.open != 0
    }
}

impl<M: StateSpace> Frontier for Lookahead<'_, M> {
    fn begin(&mut self) -> Steps {
        let recorder = &mut self.recorders[0];
        let mut initial = Vec::new();
        for state in self.space.initial() {
            let fingerprint = self.space.transient_fingerprint(&state);
            if recorder.push(fingerprint) {
                initial.push((state, fingerprint));
            }
        }
        // The audit counts only the calls of expansions.
        recorder.calls = 0;
        let mut new = Vec::new();
        recorder.look_up(&self.nodes, &mut new);
        for ((state, fingerprint), node) in initial
            .into_iter()
            .zip(new)
            .filter(|(_, node)| *node != NONE)
        {
            let settles = self.space.evaluate(&state, self.open) ^ self.compiled.invariants;
            self.leaves.shallow.insert(
                node,
                Leaf {
                    state,
                    fingerprint,
                    settles,
                    depth: 0,
                },
            );
        }
        let mut steps = self.adopt(None);
        let targets = &mut self.recorders[0].targets;
        steps.counts.push(targets.len() as u32);
        for (place, target) in (0..).zip(targets.drain(..)) {
            self.graph.follow(place, target, &mut steps, &mut self.new);
        }
        steps.is_beginning = true;
        steps
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next).into_iter().flatten();
    }

    fn expand(&mut self, _: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        self.discard_unneeded_graph();
        if !self.is_recording {
            return vec![self.descend(clock)];
        }
        let (budget, mut roots, mut states) = (self.budget(clock), Vec::new(), Vec::new());
        let max_roots = self.pool.threads() * TURN / budget.max(16);
        while roots.len() < max_roots
            && states.len() < BATCH
            && let Some(node) = self.layer.next()
        {
            states.push(node);
            roots.extend(self.leaves.remove(node));
        }
        roots.reverse();
        let budget = budget * roots.len();
        let mut stop = None;
        if !roots.is_empty() {
            stop = self.explore(roots, 0, clock);
        }
        if budget > 0 && stop.is_none() {
            stop = self.explore(Vec::new(), budget, clock);
        }
        let mut steps = self.adopt(stop.or_else(|| clock.stop()));
        if self.leaves.is_empty() {
            // The graph is complete, and the rest of the search can reuse this memory.
            self.nodes = Nodes::default();
        }
        if steps.stop.is_none() {
            self.graph.expand(&states, &mut steps, &mut self.new);
        }
        vec![steps]
    }

    fn keep(&mut self, _: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        // In the other modes, a predicate stays open for as long as the breadth-first search could panic in it.
        self.open = if self.speculation.mode() == LookaheadMode::DepthFirst {
            open & !self.graph.settled()
        } else {
            open
        };
        let mut bits = vec![self.compiled.invariants; self.new.len()];
        // Most rows need not be read: in a complete graph, often no state decides an open property.
        if !self.leaves.is_empty() || self.graph.settled() & open != 0 {
            let mut expanded = self.new.clone();
            expanded.retain(|node| self.leaves.get(*node).is_none());
            let mut recorded = self.graph.settles(&expanded).into_iter();
            for (bits, node) in bits.iter_mut().zip(&self.new) {
                let settles = self.leaves.get(*node).map(|leaf| leaf.settles);
                *bits ^= settles.or_else(|| recorded.next()).unwrap_or(0);
            }
        }
        self.next.push(self.new.clone());
        self.new.clear();
        vec![bits]
    }

    fn narrow(&mut self, open: u64) {
        let violated = (self.graph.settled() | !open) & self.compiled.invariants;
        if violated != 0 && self.speculation.mode() == LookaheadMode::Optimistic {
            self.speculation.keep_graph();
        }
    }

    fn end_lookahead(&mut self) {
        self.is_ending = true;
    }

    fn ahead(&self) -> LookaheadResults {
        let mut ahead = LookaheadResults {
            states: self.graph.ahead(),
            is_recording: self.is_recording,
            ..LookaheadResults::default()
        };
        if !self.is_recording {
            ahead.reached = self.graph.settled();
            ahead.has_discarded_graph = self.speculation.mode() == LookaheadMode::Optimistic;
        }
        if self.speculation.mode() == LookaheadMode::DepthFirst {
            ahead.depth = self
                .recorders
                .iter()
                .map(|it| it.depth as usize)
                .max()
                .unwrap_or(0);
        }
        ahead
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        vec![None]
    }
}
