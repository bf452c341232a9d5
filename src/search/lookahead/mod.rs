//! Depth-first lookahead: a frontier that expands states depth first and records the graph, which the breadth-first
//! search then traverses without calling the model.
//!
//! Depth first, a state is expanded while it is still in the CPU cache, and few states are in memory at a time. The
//! breadth-first search still numbers the states, so depths and counterexamples are the same as with any other
//! frontier. When it reaches an unexpanded state, that state is expanded on demand, followed by a bounded number of
//! depth-first expansions.
//!
//! A pass needs the graph only for its depth and its shortest examples. If the caller can do without them, the lookahead
//! discards a large graph, and finishes the search alone. An example is then the path on which it found the state. A
//! violation takes a second pass, which the observer is told of.

mod attempt;
mod cursor;
mod graph;
mod leaves;
mod nodes;
mod pages;
mod recorder;
mod row;
mod speculation;
mod sweep;
mod trail;
mod turn;
mod watchdog;

use std::iter::Flatten;
use std::sync::Mutex;
use std::vec;

use super::bfs::{Example, SearchContext};
use super::engine::Engine;
use super::fairness::Instance;
use super::frontier::{Detail, Frontier, LookaheadResults, Steps};
use super::limits::{Clock, Stop};
use super::pool::ThreadPool;
use super::visited::Visited;
pub use attempt::{Attempt, attempt};
pub(crate) use cursor::Cursor;
use graph::Graph;
use leaves::{AnyState, Leaf, Leaves};
use nodes::Nodes;
use recorder::Recorder;
pub use speculation::{MAX_GRAPH_STATES, Speculation};
use sweep::Sweep;
pub use turn::Expander;
use turn::Turn;
use watchdog::Watchdog;

/// The number of speculative depth-first expansions allowed for each state that the breadth-first search needs. It
/// bounds the factor by which the lookahead delays a shallow state.
const BUDGET: usize = 256;
/// Replaces [`BUDGET`] in a search that ends at its first violation, whose user waits for a shallow one.
const FAIL_FAST_BUDGET: usize = 32;
/// The minimum number of states for each leaf at which a graph is discarded. With more leaves, as in most unbounded
/// models, those outweigh the graph.
const STATES_PER_LEAF: usize = 8;
/// The number of states that each thread expands depth first before the breadth-first search continues.
const TURN: usize = 4096;
/// The maximum number of states in a batch of the breadth-first search.
const BATCH: usize = 1024;

struct Lookahead<'a> {
    engine: &'a Engine<'a>,
    expander: &'a Expander<'a>,
    setting: &'a SearchContext<'a>,
    speculation: &'a Speculation,
    watchdog: Option<Watchdog>,
    nodes: Nodes,
    graph: Graph,
    /// The breadth-first share of the search, once the graph has only counts and no transitions.
    sweep: Option<Sweep<'a>>,
    /// Whether the search keeps its graph, and does not look ahead before it has a counterexample.
    is_second_pass: bool,
    /// Whether the search is about to end, so that speculative expansions would be wasted.
    is_ending: bool,
    leaves: Leaves,
    recorders: Vec<Recorder>,
    layer: Flatten<vec::IntoIter<Vec<u32>>>,
    /// The next layer in batches, whose small allocations fit into the memory that the visited set frees.
    next: Vec<Vec<u32>>,
    /// The nodes that the breadth-first search reached for the first time in its last batch.
    new: Vec<u32>,
    /// The bits of the predicates that the breadth-first search still needs.
    open: u64,
}

impl<'a> Lookahead<'a> {
    fn new(
        engine: &'a Engine<'a>,
        expander: &'a Expander<'a>,
        setting: &'a SearchContext<'a>,
        speculation: &'a Speculation,
    ) -> Self {
        let compiled = setting.compiled;
        let recorder = |_| Recorder::new(compiled.kinds);
        Lookahead {
            engine,
            expander,
            setting,
            speculation,
            watchdog: None,
            nodes: Nodes::default(),
            graph: Graph::default(),
            sweep: None,
            is_second_pass: false,
            is_ending: false,
            leaves: Leaves::default(),
            recorders: (0..setting.pool.threads()).map(recorder).collect(),
            layer: Vec::new().into_iter().flatten(),
            next: Vec::new(),
            new: Vec::new(),
            open: compiled.open(&vec![None; compiled.claims.len()]),
        }
    }

    /// Returns the number of speculative expansions for each breadth-first one.
    fn budget(&self) -> usize {
        if self.speculation.is_early {
            BUDGET / 32
        } else if self.setting.fails_fast {
            FAIL_FAST_BUDGET
        } else {
            BUDGET
        }
    }

    /// Returns whether a search with a graph expands more states than the breadth-first search needs.
    fn looks_ahead(&self) -> bool {
        let states = self.graph.len();
        let is_decided =
            self.open & !self.graph.settled() == 0 && !self.setting.compiled.claims.is_empty();
        let awaits_path = self.is_violated() || self.is_second_pass && !self.has_counterexample();
        states > self.speculation.breadth_first_states()
            && states < self.setting.limits.state_limit()
            && !is_decided
            && !awaits_path
            && !self.is_ending
            && !self.has_run_away()
            && !self.setting.clock.is_half_spent()
    }

    /// Returns whether a violation is known that the breadth-first search has not reached.
    fn is_violated(&self) -> bool {
        self.graph.settled() & self.setting.compiled.invariants & self.open != 0
            || self.sweep.as_ref().is_some_and(|sweep| sweep.is_violated)
    }

    /// Returns whether the breadth-first search has reached a violation.
    fn has_counterexample(&self) -> bool {
        self.setting.compiled.invariants & !self.open != 0
    }

    /// Returns the bits of the properties that have no example yet, if the search may come to lack its graph.
    fn traced(&self) -> u64 {
        if self.is_second_pass || !self.speculation.may_discard_graph(usize::MAX) {
            return 0;
        }
        self.open & !self.setting.compiled.invariants & !self.graph.settled()
    }

    /// Returns the examples to which no graph leads any longer.
    fn examples(&self) -> Vec<Example> {
        if self.sweep.is_none() {
            return Vec::new();
        }
        let examples = self.recorders.iter().flat_map(|it| &it.examples);
        Vec::from_iter(examples.map(|(settles, trail)| Example {
            settles: *settles,
            indices: trail.indices(),
        }))
    }

    fn has_run_away(&self) -> bool {
        self.watchdog.as_ref().is_some_and(Watchdog::has_fired)
    }

    fn needs_second_pass(&self) -> bool {
        self.sweep.is_some() && (self.is_violated() || self.has_run_away())
    }

    /// Expands `roots`, and then up to `budget` states depth first. Returns any limit that was reached.
    fn explore(&mut self, roots: Vec<Leaf<AnyState>>, budget: usize) -> Option<Stop> {
        let SearchContext { clock, pool, .. } = *self.setting;
        if budget > 0 {
            self.speculation.begin();
        }
        let is_watched = budget > 0 && self.speculation.may_stop;
        if is_watched {
            let start = || Watchdog::new(self.graph.len(), clock.elapsed());
            let watchdog = self.watchdog.get_or_insert_with(start);
            watchdog.begin_turn(self.graph.len(), clock.elapsed());
        }
        let turn = Turn {
            traced: self.traced(),
            clock,
            nodes: &self.nodes,
            leaves: Mutex::new(&mut self.leaves),
            budget: (budget as isize).into(),
            invariants: self.setting.compiled.invariants,
            open: self.open,
            watchdog: self.watchdog.as_ref().filter(|_| is_watched),
        };
        // A few expansions are not worth distributing among threads.
        let is_few = roots.len() + budget < 8 * pool.threads();
        let pool = if is_few { ThreadPool::ALONE } else { pool };
        let recorders = &mut self.recorders[..pool.threads()];
        let expander = self.expander;
        let results = pool.in_runs(recorders, roots.into_iter(), |recorder, roots| {
            recorder.max_depth = 0;
            let stack = expander.0.descend(&turn, roots, recorder);
            (stack, recorder.stop.take())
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
            leaves.extend(stack.into_iter().map(|leaf| (leaf.node, leaf)));
            first_stop = first_stop.or(stop);
        }
        first_stop
    }

    /// Moves the recorded rows into the graph. Returns a [`Steps`] that holds only transition counts and `stop`.
    fn adopt(&mut self, stop: Option<Stop>) -> Steps {
        let steps = self.graph.adopt(&mut self.recorders, self.nodes.end());
        Steps { stop, ..steps }
    }

    /// Returns whether the graph is large, and the search expects to pass without it.
    fn has_unneeded_graph(&self) -> bool {
        let has_few_leaves =
            self.leaves.len() <= self.graph.len() / STATES_PER_LEAF || self.speculation.is_early;
        self.sweep.is_none()
            && self.speculation.may_discard_graph(self.graph.len())
            && has_few_leaves
            && !self.leaves.is_empty()
            && !self.has_counterexample()
            && self.looks_ahead()
    }

    fn discard_graph(&mut self) {
        self.graph.discard_rows();
        self.nodes.forget_ids();
        for recorder in &mut self.recorders {
            recorder.keeps_rows = false;
        }
        let states = self.engine.frontier(Detail::NewStates);
        self.sweep = Some(self.engine.aside(|| Sweep::new(states, self.setting)));
    }

    /// Runs one turn without a graph. The states that the breadth-first search waits for are reported as expanded only
    /// after the last turn.
    fn expand_without_graph(&mut self) -> Steps {
        let stop = self.explore(Vec::new(), self.setting.pool.threads() * TURN);
        let mut steps = self.adopt(stop);
        let share = self.graph.len() / self.budget();
        if let (Some(sweep), None) = (&mut self.sweep, steps.stop) {
            steps.stop = self.engine.aside(|| sweep.advance(share)).err();
        }
        if self.leaves.is_empty() && steps.stop.is_none() && !self.needs_second_pass() {
            steps.counts = self.layer.by_ref().map(|_| 0).collect();
        }
        steps
    }
}

impl Frontier for Lookahead<'_> {
    fn begin(&mut self) -> Steps {
        let recorder = &mut self.recorders[0];
        let initial = self.expander.0.initial_leaves(self.open);
        let table = self.nodes.with_room(initial.len(), &mut recorder.reserved);
        let mut targets = Vec::new();
        for mut leaf in initial {
            let (node, is_new) = match table.find(leaf.fingerprint) {
                Ok(node) => (node, false),
                Err(vacancy) => vacancy.fill(&mut recorder.reserved),
            };
            targets.push(node);
            if is_new {
                recorder.found += 1;
                leaf.node = node;
                leaf.settles ^= self.setting.compiled.invariants;
                self.leaves.shallow.insert(node, leaf);
            }
        }
        drop(table);
        let mut steps = self.adopt(None);
        steps.counts.push(targets.len() as u32);
        for (place, target) in (0..).zip(targets) {
            self.graph.follow(place, target, &mut steps, &mut self.new);
        }
        steps.is_beginning = true;
        steps
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next).into_iter().flatten();
    }

    fn expand(&mut self, _: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        if self.has_unneeded_graph() {
            self.discard_graph();
        }
        if self.sweep.is_some() {
            return vec![self.expand_without_graph()];
        }
        let budget = if self.looks_ahead() { self.budget() } else { 0 };
        let max_roots = self.setting.pool.threads() * TURN / budget.max(16);
        let mut roots = Vec::new();
        let mut states = Vec::new();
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
            stop = self.explore(roots, 0);
        }
        if budget > 0 && stop.is_none() {
            stop = self.explore(Vec::new(), budget);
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

    fn keep(&mut self, fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        // The state limit leaves the last states without an id.
        self.new.truncate(fresh[0].len());
        let mut bits = vec![self.setting.compiled.invariants; self.new.len()];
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
        // A predicate stays open for as long as the breadth-first search could panic in it.
        self.open = open;
    }

    fn end_lookahead(&mut self) {
        self.is_ending = true;
    }

    fn ahead(&self) -> LookaheadResults {
        LookaheadResults {
            is_used: true,
            states: self.graph.ahead(),
            unexpanded: self.leaves.len(),
            needs_second_pass: self.needs_second_pass(),
        }
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        vec![None]
    }
}
