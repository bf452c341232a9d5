//! A frontier that explores depth first, and lets the breadth-first search follow on the recorded graph.
//!
//! Depth first, a state is expanded while it is still in the cache, and few states exist at a time. The breadth-first
//! search still numbers the states, so depths and counterexamples are the same as with any other frontier. Where it
//! reaches a state that is not expanded yet, that state is expanded on demand, which earns a budget for going deeper.

mod graph;
mod nodes;
mod recorder;

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, AtomicIsize, Ordering};
use std::sync::{Mutex, PoisonError};

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::audit;
use super::bfs::Setting;
use super::defects::{Defect, has};
use super::fairness::Instance;
use super::frontier::{Frontier, StateSpace, Steps};
use super::identifier::Restart;
use super::limits::{Clock, Stop};
use super::numbers::NONE;
use super::pool::ThreadPool;
use super::properties::CompiledProperties;
use super::visited::Visited;
use graph::Graph;
use nodes::Nodes;
use recorder::Recorder;

/// The expansions that each expansion on demand pays for. A shallow state is reached at most so many times later.
const BUDGET: usize = if cfg!(test) { 8 } else { 256 };
/// A space of up to this many states is searched breadth first.
const MIN_STATES: usize = if cfg!(test) { 16 } else { 1024 };
/// The expansions that each thread makes between two turns of the breadth-first search.
const TURN: usize = 4096;
/// The states that are expanded before their successors are looked up.
const BATCH: usize = 8;
/// The expansions between two checks of the limits and of the budget.
const STRIDE: usize = 8 * BATCH;

/// Whether the searches of a check may look ahead.
#[derive(Default)]
pub(crate) struct Speculation {
    has_begun: AtomicBool,
    is_withdrawn: AtomicBool,
}

impl Speculation {
    /// Returns whether looking ahead is allowed, and wastes nothing: the search is for safety, and covers the space.
    pub(crate) fn suits(&self, setting: &Setting<'_>) -> bool {
        let is_whole = setting.enough.is_empty()
            && setting.max_depth.is_none()
            && setting.limits.max_states.is_none();
        is_whole && !setting.compiled.has_liveness() && !self.is_withdrawn.load(Ordering::Relaxed)
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }

    /// Forbids looking ahead, after a failure that may be due to the order of expansions. Returns whether the search
    /// did look ahead, and should be repeated.
    pub(crate) fn withdraw(&self) -> bool {
        !self.is_withdrawn.swap(true, Ordering::Relaxed) && self.has_begun()
    }
}

/// States that are not expanded, by node, the most recent last. Each has the bits of the properties that it settles.
type Pending<S> = IndexMap<u32, (S, u64), FixedState>;
type Stack<S> = Vec<(u32, (S, u64))>;

pub(crate) struct Lookahead<'a, M: StateSpace> {
    space: M,
    compiled: &'a CompiledProperties,
    pool: ThreadPool,
    speculation: &'a Speculation,
    nodes: Nodes,
    graph: Graph,
    pending: Pending<M::State>,
    recorders: Vec<Recorder>,
    layer: VecDeque<u32>,
    next: VecDeque<u32>,
    /// The nodes that the last steps led to first.
    new: Vec<u32>,
    /// The bits of the predicates that the breadth-first search still needs.
    open: u64,
}

/// Everything that the threads share during a turn.
struct Turn<'a, M: StateSpace> {
    space: M,
    compiled: &'a CompiledProperties,
    speculation: &'a Speculation,
    clock: &'a Clock<'a>,
    nodes: &'a Nodes,
    pending: Mutex<&'a mut Pending<M::State>>,
    budget: AtomicIsize,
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
            nodes: Nodes::new(),
            graph: Graph::default(),
            pending: Pending::default(),
            recorders: (0..pool.threads()).map(recorder).collect(),
            layer: VecDeque::new(),
            next: VecDeque::new(),
            new: Vec::new(),
            open: compiled.open(&vec![None; compiled.claims.len()]),
        }
    }

    /// Returns the expansions that one on demand earns. There are none while a violation awaits its shortest path, and
    /// the second half of each limit is left to the breadth-first search.
    fn budget(&self, clock: &Clock<'_>) -> usize {
        let is_violated = self.graph.settled() & self.compiled.invariants & self.open != 0;
        match self.graph.len() <= MIN_STATES || is_violated || clock.is_half_spent() {
            true => 0,
            false => BUDGET,
        }
    }

    /// Expands these states, and then others within the budget.
    fn explore(
        &mut self,
        mut roots: Stack<M::State>,
        budget: usize,
        clock: &Clock<'_>,
    ) -> Option<Stop> {
        if budget > 0 {
            self.speculation.has_begun.store(true, Ordering::Relaxed);
        }
        let turn = Turn {
            space: self.space,
            compiled: self.compiled,
            speculation: self.speculation,
            clock,
            nodes: &self.nodes,
            pending: Mutex::new(&mut self.pending),
            budget: AtomicIsize::new((budget * roots.len()) as isize),
            open: self.open,
        };
        // A few expansions are not worth sharing.
        let threads = (roots.len() * (budget + 1) / BATCH).clamp(1, self.pool.threads());
        let share = roots.len().div_ceil(threads);
        let shares = self.recorders[..threads].iter_mut();
        let shares = shares.map(|recorder| {
            (
                recorder,
                Vec::from_iter(roots.drain(..share.min(roots.len()))),
            )
        });
        let results = self.pool.each(shares.collect(), |(recorder, roots)| {
            turn.run(roots, recorder)
        });
        self.nodes.settle(if threads > 1 {
            self.pool
        } else {
            ThreadPool::ALONE
        });
        let mut stop = None;
        for (stack, limit) in results {
            self.pending.extend(stack);
            stop = stop.or(limit);
        }
        stop
    }
}

impl<M: StateSpace> Turn<'_, M> {
    /// Makes one thread's expansions. Returns the states that are left on its stack, and any limit that was reached.
    fn run(
        &self,
        mut roots: Stack<M::State>,
        recorder: &mut Recorder,
    ) -> (Stack<M::State>, Option<Stop>) {
        let (mut stack, mut actions, mut unknown, mut new) =
            (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let (mut credit, mut checked) = (0, recorder.expanded);
        loop {
            let first = recorder.expanded;
            while recorder.expanded < first + BATCH {
                let next = roots.pop().or_else(|| {
                    if credit == 0 && self.budget.fetch_sub(STRIDE as isize, Ordering::Relaxed) > 0
                    {
                        credit = STRIDE;
                    }
                    credit = credit.checked_sub(1)?;
                    let pending = || self.pending.lock().unwrap_or_else(PoisonError::into_inner);
                    stack
                        .pop()
                        .or_else(|| unknown.is_empty().then(|| pending().pop())?)
                });
                let Some((node, (state, settles))) = next else {
                    break;
                };
                if let repeats @ 1.. = audit::repeats(recorder.calls, recorder.expanded) {
                    self.space.audit(&state, repeats);
                }
                let before = recorder.targets.len();
                recorder.cut += self.space.steps(&state, &mut actions, |action, next| {
                    if recorder.targets.len() > before + 1 && has(Defect::SkippedSuccessor) {
                        return;
                    }
                    recorder.tally[usize::from(self.space.classify(&state, action).0)] += 1;
                    if recorder.step(self.space.fingerprint(&next).low) {
                        unknown.push(next);
                    }
                });
                recorder.end_state(node, settles);
            }
            recorder.look_up(self.nodes, &mut new);
            recorder.end_batch();
            for (state, node) in unknown
                .drain(..)
                .zip(&new)
                .filter(|(_, node)| **node != NONE)
            {
                let settles = self.evaluate(&state);
                recorder.settled |= settles;
                stack.push((*node, (state, settles)));
            }
            if recorder.expanded == first {
                return (stack, None);
            }
            if recorder.expanded >= checked {
                checked = recorder.expanded + STRIDE;
                if let Some(stop) = self.clock.stop_growing() {
                    return (stack, Some(stop));
                }
            }
        }
    }

    /// Returns the bits of the open properties that a state settles.
    fn evaluate(&self, state: &M::State) -> u64 {
        let bits = catch_unwind(AssertUnwindSafe(|| self.space.evaluate(state, self.open)));
        let bits = bits.unwrap_or_else(|panic| {
            // The breadth-first search may settle the property before it reaches this state.
            self.speculation.withdraw();
            let has_begun = self.speculation.has_begun();
            resume_unwind(if has_begun { Box::new(Restart) } else { panic })
        });
        (bits ^ self.compiled.invariants) & self.open
    }
}

impl<M: StateSpace> Frontier for Lookahead<'_, M> {
    fn begin(&mut self) -> Steps {
        let (recorder, initial, mut new) =
            (&mut self.recorders[0], self.space.initial(), Vec::new());
        for state in &initial {
            recorder.step(self.space.fingerprint(state).low);
        }
        recorder.look_up(&self.nodes, &mut new);
        for (state, node) in initial
            .into_iter()
            .zip(new)
            .filter(|(_, node)| *node != NONE)
        {
            let bits = self.space.evaluate(&state, self.open);
            self.pending
                .insert(node, (state, bits ^ self.compiled.invariants));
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
        let (budget, mut roots, mut states) = (self.budget(clock), Vec::new(), Vec::new());
        let max_roots = self.pool.threads() * TURN / budget.max(16);
        while roots.len() < max_roots
            && states.len() < TURN
            && let Some(node) = self.layer.pop_front()
        {
            states.push(node);
            if !self.graph.is_expanded(node) {
                roots.extend(self.pending.swap_remove_entry(&node));
            }
        }
        roots.reverse();
        let stop = clock.stop().or_else(|| self.explore(roots, budget, clock));
        let mut steps = self.graph.adopt(&mut self.recorders, self.nodes.end());
        steps.stop = stop;
        if stop.is_none() {
            self.graph.expand(&states, &mut steps, &mut self.new);
        }
        vec![steps]
    }

    fn keep(&mut self, _: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        self.open = open;
        let settles = self.graph.settles(&self.new).into_iter().zip(&self.new);
        let settles = settles.map(|(bits, node)| bits.unwrap_or_else(|| self.pending[node].1));
        let bits = settles
            .map(|bits| bits ^ self.compiled.invariants)
            .collect();
        self.next.extend(self.new.drain(..));
        vec![bits]
    }

    fn ahead(&self) -> usize {
        self.graph.ahead()
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        vec![None]
    }
}
