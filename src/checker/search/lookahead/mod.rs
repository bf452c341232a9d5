//! Depth-first lookahead: a frontier that expands states depth first and records the graph, which the breadth-first
//! search then traverses without calling the model.
//!
//! Depth first, a state is expanded while it is still in the CPU cache, and few states are in memory at a time. The
//! breadth-first search still numbers the states, so depths and counterexamples are the same as with any other
//! frontier. When it reaches an unexpanded state, that state is expanded on demand, followed by a bounded number of
//! depth-first expansions. One such round of expansions is a *turn*.
//!
//! In pure depth-first mode no graph is recorded, and the breadth-first search sees only the initial states.

mod graph;
mod nodes;
mod recorder;
mod speculation;
mod turn;

use std::collections::VecDeque;
use std::sync::Mutex;

use super::fairness::Instance;
use super::frontier::{Frontier, LookaheadResults, StateSpace, Steps};
use super::limits::Clock;
use super::numbers::NONE;
use super::pool::ThreadPool;
use super::properties::CompiledProperties;
use super::visited::Visited;
use graph::Graph;
use nodes::Nodes;
use recorder::Recorder;
pub(crate) use speculation::Speculation;
use turn::{Leaf, Leaves, Stack, Turn};

/// The number of speculative depth-first expansions allowed for each state that the breadth-first search needs. It
/// bounds the factor by which the lookahead delays a shallow state.
const BUDGET: usize = if cfg!(test) { 8 } else { 256 };
/// The number of states that are explored purely breadth first, before the lookahead starts.
const MIN_STATES: usize = if cfg!(test) { 16 } else { 1024 };
/// The number of states that each thread expands depth first before the breadth-first search continues.
const TURN: usize = 4096;

pub(crate) struct Lookahead<'a, M: StateSpace> {
    space: M,
    compiled: &'a CompiledProperties,
    pool: ThreadPool,
    speculation: &'a Speculation,
    nodes: Nodes,
    graph: Graph,
    leaves: Leaves<M::State>,
    recorders: Vec<Recorder>,
    layer: VecDeque<u32>,
    next: VecDeque<u32>,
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
        let recorder = |_| Recorder::new(compiled.kinds, !speculation.is_depth_first());
        Lookahead {
            space,
            compiled,
            pool,
            speculation,
            nodes: Nodes::new(),
            graph: Graph::default(),
            leaves: Leaves::default(),
            recorders: (0..pool.threads()).map(recorder).collect(),
            layer: VecDeque::new(),
            next: VecDeque::new(),
            new: Vec::new(),
            open: compiled.open(&vec![None; compiled.claims.len()]),
        }
    }

    /// Returns the number of speculative expansions allowed for each state that the breadth-first search needs. It is
    /// zero for a small graph, after a violation, and once half of the time or memory limit is used.
    fn budget(&self, clock: &Clock<'_>) -> usize {
        match self.graph.len() <= MIN_STATES || self.is_violated() || clock.is_half_spent() {
            true => 0,
            false => BUDGET,
        }
    }

    /// Expands `roots`, and depth first up to `budget` further states per root. Returns a [`Steps`] that holds only
    /// transition counts and any limit that was reached.
    fn explore(&mut self, roots: Stack<M::State>, budget: usize, clock: &Clock<'_>) -> Steps {
        if budget > 0 {
            self.speculation.begin();
        }
        let turn = Turn {
            space: self.space,
            speculation: self.speculation,
            clock,
            nodes: &self.nodes,
            leaves: Mutex::new(&mut self.leaves),
            budget: ((budget * roots.len()) as isize).into(),
            invariants: self.compiled.invariants,
            open: self.open,
        };
        // A few expansions are not worth distributing among threads.
        let is_few = roots.len() * (budget + 1) < 8 * self.pool.threads();
        let pool = if is_few { ThreadPool::ALONE } else { self.pool };
        let recorders = &mut self.recorders[..pool.threads()];
        let results = pool.in_runs(recorders, roots.into_iter(), |recorder, roots| {
            turn.run(roots, recorder)
        });
        self.nodes.settle(pool);
        let mut steps = self.graph.adopt(&mut self.recorders, self.nodes.end());
        for (stack, stop) in results {
            self.leaves.extend(stack);
            steps.stop = steps.stop.or(stop);
        }
        steps
    }

    /// Runs one round of the pure depth-first search, which records no graph. The initial states are reported as
    /// expanded only after the last round.
    fn descend(&mut self, clock: &Clock<'_>) -> Steps {
        let roots = (0..self.pool.threads())
            .filter_map(|_| self.leaves.pop())
            .collect();
        let mut steps = self.explore(roots, TURN, clock);
        if self.is_violated() {
            self.speculation.need_graph();
        }
        if self.leaves.is_empty() && steps.stop.is_none() {
            steps.counts = self.layer.drain(..).map(|_| 0).collect();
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
        let (recorder, initial, mut new) =
            (&mut self.recorders[0], self.space.initial(), Vec::new());
        for state in &initial {
            recorder
                .fingerprints
                .push(self.space.fingerprint(state).low);
        }
        recorder.look_up(&self.nodes, &mut new);
        for (state, node) in initial
            .into_iter()
            .zip(new)
            .filter(|(_, node)| *node != NONE)
        {
            let settles = self.space.evaluate(&state, self.open) ^ self.compiled.invariants;
            self.leaves.insert(
                node,
                Leaf {
                    state,
                    settles,
                    depth: 0,
                },
            );
        }
        let mut steps = self.graph.adopt(&mut self.recorders, self.nodes.end());
        let targets = self.recorders[0].targets.drain(..);
        self.graph.follow(0, targets, &mut steps, &mut self.new);
        steps.is_beginning = true;
        steps
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next);
    }

    fn expand(&mut self, _: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        if self.speculation.is_depth_first() {
            return vec![self.descend(clock)];
        }
        let (budget, mut roots, mut states) = (self.budget(clock), Vec::new(), Vec::new());
        let max_roots = self.pool.threads() * TURN / budget.max(16);
        while roots.len() < max_roots
            && states.len() < TURN
            && let Some(node) = self.layer.pop_front()
        {
            states.push(node);
            if !self.graph.is_expanded(node) {
                roots.extend(self.leaves.swap_remove_entry(&node));
            }
        }
        roots.reverse();
        let mut steps = self.explore(roots, budget, clock);
        steps.stop = steps.stop.or_else(|| clock.stop());
        if steps.stop.is_none() {
            self.graph.expand(&states, &mut steps, &mut self.new);
        }
        vec![steps]
    }

    fn keep(&mut self, _: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        let is_depth_first = self.speculation.is_depth_first();
        self.open = if is_depth_first {
            open & !self.graph.settled()
        } else {
            open
        };
        let settles = self.graph.settles(&self.new).into_iter().zip(&self.new);
        let settles = settles.map(|(bits, node)| bits.unwrap_or_else(|| self.leaves[node].settles));
        let bits = settles
            .map(|bits| bits ^ self.compiled.invariants)
            .collect();
        self.next.extend(self.new.drain(..));
        vec![bits]
    }

    fn ahead(&self) -> LookaheadResults {
        let mut ahead = LookaheadResults {
            states: self.graph.ahead(),
            ..LookaheadResults::default()
        };
        if self.speculation.is_depth_first() {
            ahead.reached = self.graph.settled();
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
