//! Breadth-first search, layer by layer, independent of how a model represents its states.
//!
//! Threads expand pieces of the current layer and look up which successors are known. The leading thread then numbers
//! the new ones in (parent, action) order and does all counting, so the result is independent of the number of threads.
//! This module is not generic over the model, so it is compiled once.

use std::ops::Range;

use super::ancestry::Ancestry;
use super::defects::{Defect, has};
use super::edges::Edges;
use super::fairness::Instance;
use super::fingerprint::Fingerprint;
use super::frontier::{Frontier, LookaheadResults, Steps};
use super::identifier::Identifier;
use super::limits::{Clock, Limits, Notice, Observer, Stop};
use super::liveness::Answer;
use super::notes::SharedNotes;
use super::pool::ThreadPool;
use super::predicates::PackedBits;
use super::progress::ProgressReporter;
use super::properties::CompiledProperties;
use super::visited::{UNKNOWN, Visited};

/// The minimum number of successors for which the visited set is updated in parallel. For fewer, the overhead exceeds
/// the gain.
const MANY: usize = 1024;

/// The explored state space and the results of a search.
pub struct Explored {
    pub(crate) visited: Visited,
    pub ancestry: Ancestry,
    /// The id of the first state at each depth.
    pub layers: Vec<u32>,
    /// The transitions, recorded only if there is a liveness property.
    pub edges: Option<Edges>,
    /// The action instance of each fairness label.
    pub instances: Vec<Option<Instance>>,
    /// The values of the liveness predicates in each state, recorded together with `edges`.
    pub bits: PackedBits,
    /// For each property, the first state that violates an `always`, satisfies a `sometimes`, or triggers a `leads_to`.
    pub found: Vec<Option<u32>>,
    /// The examples that the lookahead has found, if it has discarded its graph.
    pub(crate) examples: Vec<Example>,
    pub ahead: LookaheadResults,
    pub transitions: u64,
    /// The number of transitions that an in-memory search has followed, without those that only the lookahead took.
    pub followed: u64,
    /// The number of transitions that left the model's boundary and were dropped.
    pub cut: u64,
    /// The number of transitions per action kind.
    pub actions: Vec<u64>,
    /// Whether every reachable state was expanded.
    pub complete: bool,
    /// The results of the liveness properties, if the search has ended because every property was decided.
    pub early_answers: Option<Vec<Answer>>,
    /// The number of states up to which a search that ends early continues its layer.
    pub early_limit: Option<usize>,
    pub stop: Option<Stop>,
    pub notices: Vec<Notice>,
}

/// A path to a state that satisfies `sometimes` properties. It need not be a shortest one.
pub(crate) struct Example {
    /// The bit mask of those properties.
    pub(crate) settles: u64,
    /// The index of the initial state, and then that of each transition.
    pub(crate) indices: Vec<u32>,
}

impl Explored {
    /// Creates the result of a search that has not explored any state yet.
    pub fn new(compiled: &CompiledProperties) -> Self {
        Explored {
            visited: Visited::default(),
            ancestry: Ancestry::default(),
            layers: Vec::new(),
            edges: compiled.has_liveness().then(Edges::new),
            instances: Vec::new(),
            bits: PackedBits::of(compiled.live()),
            found: vec![None; compiled.claims.len()],
            examples: Vec::new(),
            ahead: LookaheadResults::default(),
            transitions: 0,
            followed: 0,
            cut: 0,
            actions: vec![0; compiled.kinds],
            complete: false,
            early_answers: None,
            early_limit: None,
            stop: None,
            notices: Vec::new(),
        }
    }

    /// Returns the number of states found.
    pub fn states(&self) -> usize {
        self.ancestry.states()
    }

    /// Returns the depth of the deepest state found.
    pub fn depth(&self) -> usize {
        self.layers.len().saturating_sub(1)
    }

    /// Returns a path to a state that decides the safety property at `index`, in the form of [`Ancestry::path_to`]. It is
    /// a shortest one, unless only the lookahead has found such a state. Its states then have no ids.
    pub fn path_to_decision(
        &self,
        compiled: &CompiledProperties,
        index: usize,
    ) -> Option<Vec<(u32, u32)>> {
        if let Some(state) = self.found[index] {
            return Some(self.ancestry.path_to(state));
        }
        let example = self.example(compiled, index)?;
        Some(Vec::from_iter(
            example.indices.iter().map(|step| (*step, UNKNOWN)),
        ))
    }

    /// Returns whether a state has decided the safety property at `index`.
    pub fn is_decided(&self, compiled: &CompiledProperties, index: usize) -> bool {
        self.found[index].is_some() || self.example(compiled, index).is_some()
    }

    fn example(&self, compiled: &CompiledProperties, index: usize) -> Option<&Example> {
        let mask = compiled.claims[index].mask();
        self.examples.iter().find(|it| it.settles & mask != 0)
    }

    /// Returns whether exactly the states of the last layer are unexpanded.
    pub fn is_between_layers(&self) -> bool {
        self.layers.last() == Some(&(self.ancestry.families() - 1))
    }

    /// Returns the number of states whose successors are known.
    pub fn expanded(&self) -> usize {
        // The initial states form a family without a parent.
        (self.ancestry.families() as usize).saturating_sub(1)
    }

    /// Returns whether the search has found exactly the states within this many steps, and has ended there.
    pub fn ends_at(&self, depth: Option<usize>) -> bool {
        let has_other_end = self.complete || self.stop.is_some() || self.early_answers.is_some();
        !has_other_end && depth == Some(self.depth()) && self.is_between_layers()
    }

    /// Returns whether the state with this id is initial.
    pub fn is_initial(&self, state: u32) -> bool {
        self.layers.get(1).is_none_or(|second| state < *second)
    }

    /// Assigns ids to the new successors in `steps`, and appends to `new` whether each unknown successor is new. Uses
    /// the result of [`Search::insert`] if there is one. Fails at the state limit.
    pub(crate) fn number(
        &mut self,
        steps: &mut Steps,
        inserted: Option<&[bool]>,
        max_states: usize,
        note: &mut Option<Note<'_>>,
        new: &mut Vec<bool>,
    ) -> Result<(), Stop> {
        if inserted.is_none() {
            self.visited.fetch(&steps.unknown);
        }
        let mut full = None;
        // The current source state, and the index of its first step.
        let mut parent = 0;
        let mut begun = 0;
        for (at, place) in steps.places.iter().enumerate() {
            while *place >= begun + steps.counts[parent] {
                begun += steps.counts[parent];
                parent += 1;
                self.ancestry.end_family();
            }
            let is_new = if let Some(inserted) = inserted {
                inserted[at]
            } else if steps.are_new {
                if self.states() >= max_states {
                    full = Some(*place as usize);
                    break;
                }
                true
            } else {
                let fingerprint = &steps.unknown[at];
                let is_full = self.visited.len() >= max_states;
                // Only a new state exceeds the limit, so a space of exactly `max_states` states is completed.
                if is_full && self.visited.find(*fingerprint) == UNKNOWN {
                    full = Some(*place as usize);
                    break;
                }
                let (id, is_new) = self.visited.insert(*fingerprint);
                if let Some(target) = steps.targets.get_mut(*place as usize) {
                    *target = id;
                }
                is_new
            };
            new.push(is_new);
            if is_new {
                self.ancestry.child(place - begun);
            }
        }
        // At the state limit, the current source state stays unexpanded and gets no row of edges. A partial row would
        // hide enabled actions from the liveness check.
        if full.is_none() {
            for _ in parent..steps.counts.len() {
                self.ancestry.end_family();
            }
            parent = steps.counts.len();
        }
        if !steps.is_beginning && (self.edges.is_some() || note.is_some()) {
            let mut begun = 0;
            for count in &steps.counts[..parent] {
                let row = begun..begun + *count as usize;
                begun = row.end;
                if let Some(edges) = &mut self.edges {
                    edges.push_row(&steps.targets[row.clone()], &steps.labels[row.clone()]);
                }
                if let Some(note) = note {
                    note(steps, row);
                }
            }
        }
        self.followed += full.unwrap_or_else(|| steps.counts.iter().sum::<u32>() as usize) as u64;
        // The lookahead lists no kinds, so its tally cannot be shortened.
        if let Some(full) = full
            && !steps.kinds.is_empty()
        {
            // The tally covers the whole chunk, but only the transitions before the limit were taken.
            steps.kinds.truncate(full);
            *steps = std::mem::take(steps).tally();
        }
        self.transitions += steps.tally.iter().sum::<u64>();
        self.cut += steps.cut;
        for (all, of_these) in self.actions.iter_mut().zip(&steps.tally) {
            *all += of_these;
        }
        full.map_or(Ok(()), |_| Err(Stop::States))
    }
}

/// The properties, limits and shared resources of a search.
pub struct SearchContext<'a> {
    pub compiled: &'a CompiledProperties,
    /// The indices of the invariants whose violation ends the search: it stops after the layer in which all of them are
    /// violated. If empty, the search never stops early.
    pub enough: &'a [usize],
    /// Whether the search ends once any invariant in `enough` is violated, instead of all of them.
    pub fails_fast: bool,
    /// Whether the search ends at the first state that violates an invariant in `enough`, without finishing its layer.
    pub stops_at_once: bool,
    /// A callback that receives a property's index as soon as a state decides it.
    pub on_found: &'a dyn Fn(&Explored, usize),
    /// Returns whether the search ends because every property is decided, and then sets [`Explored::early_answers`].
    pub ends_early: &'a dyn Fn(&mut Explored, &mut dyn Frontier) -> bool,
    pub max_depth: Option<usize>,
    pub limits: &'a Limits,
    pub notes: &'a SharedNotes,
    /// The table that identifies the model's states. A checkpoint stores its doubt about their `Hash`.
    pub identifier: &'a Identifier,
    pub clock: &'a Clock<'a>,
    pub observer: &'a dyn Observer,
    pub pool: ThreadPool,
}

impl SearchContext<'_> {
    /// Returns whether the search can stop before the next layer, at the depth limit or after the awaited violations.
    pub(crate) fn is_enough(&self, explored: &Explored) -> bool {
        let is_deep = self.max_depth.is_some_and(|most| explored.depth() >= most);
        let is_found = |claim: &usize| explored.found[*claim].is_some();
        let mut enough = self.enough.iter();
        is_deep || enough.clone().any(is_found) && (self.fails_fast || enough.all(is_found))
    }

    /// Returns the ids of the states to expand next and whether they form a whole layer, or `None` if the search ends.
    pub fn next_layer(
        &self,
        explored: &mut Explored,
        frontier: &mut dyn Frontier,
    ) -> Option<(Range<u32>, bool)> {
        // The initial states form a family without a parent, so this is the id of the first unexpanded state.
        let first = explored.ancestry.families() - 1;
        let states = explored.states() as u32;
        let last = explored.layers.last().copied().unwrap_or(0);
        explored.complete = first == states;
        let ends = explored.complete
            || first == last && (self.is_enough(explored) || (self.ends_early)(explored, frontier));
        (!ends).then_some((
            first..if first < last { last } else { states },
            first == last,
        ))
    }

    /// Reports a notice to the observer, and records it in the result.
    pub fn tell(&self, notice: Notice, explored: &mut Explored) {
        self.observer.notice(&notice);
        explored.notices.push(notice);
    }
}

/// Runs the in-memory breadth-first search until all states are explored, a limit is reached, or the awaited violations
/// are found.
pub fn explore<'a>(
    frontier: &mut dyn Frontier,
    setting: &'a SearchContext<'a>,
    note: Option<Note<'a>>,
) -> Explored {
    let explored = Explored::new(setting.compiled);
    let mut search = Search {
        note,
        setting,
        max_states: setting.limits.state_limit(),
        reports: ProgressReporter::after(&explored),
        next: 0,
        explored,
    };
    search.explored.stop = search.run(frontier).err();
    search.explored.instances = frontier.instances();
    search.explored
}

/// A callback that receives each state's transitions once their targets are known.
type Note<'a> = &'a mut dyn FnMut(&Steps, Range<usize>);

struct Search<'a> {
    note: Option<Note<'a>>,
    setting: &'a SearchContext<'a>,
    max_states: usize,
    reports: ProgressReporter,
    /// The number of states in the next layer.
    next: usize,
    explored: Explored,
}

impl Search<'_> {
    fn run(&mut self, frontier: &mut dyn Frontier) -> Result<(), Stop> {
        let mut block = vec![frontier.begin()];
        // Initial states have no parent, and reaching them does not count as a transition.
        self.take(frontier, &mut block, 0)?;
        self.explored.transitions = 0;
        self.explored.followed = 0;
        self.explored.actions.fill(0);
        loop {
            let mut queue = std::mem::take(&mut self.next);
            if queue == 0 {
                self.explored.complete = true;
                return Ok(());
            }
            // Stopping only between layers keeps the counts independent of the number of threads.
            if self.setting.is_enough(&self.explored) {
                return Ok(());
            }
            frontier.next_layer();
            if self.explored.depth() == 4 && has(Defect::DroppedLayer) {
                frontier.next_layer();
                queue = 0;
            }
            while queue > 0 {
                self.expand(frontier, &mut queue)?;
                if self.setting.stops_at_once && self.keep_first_violation() {
                    return Ok(());
                }
                if queue + self.next > 0 && (self.setting.ends_early)(&mut self.explored, frontier)
                {
                    self.end_reproducibly(frontier, queue);
                    return Ok(());
                }
            }
        }
    }

    /// Expands a batch of the `queue` states that remain in the current layer.
    fn expand(&mut self, frontier: &mut dyn Frontier, queue: &mut usize) -> Result<(), Stop> {
        let mut block = frontier.expand(&self.explored.visited, self.setting.clock);
        *queue -= block.iter().map(|steps| steps.counts.len()).sum::<usize>();
        self.take(frontier, &mut block, *queue)
    }

    /// Continues to the end of the layer or to [`Explored::early_limit`], because the end of a batch depends on the
    /// number of threads.
    fn end_reproducibly(&mut self, frontier: &mut dyn Frontier, mut queue: usize) {
        let Some(limit) = self.explored.early_limit else {
            return;
        };
        self.max_states = self.max_states.min(limit);
        while queue > 0 {
            // Every property is decided, so a limit takes nothing from the result.
            if self.expand(frontier, &mut queue).is_err() {
                return;
            }
        }
        if self.next == 0 {
            self.explored.complete = true;
            self.explored.early_answers = None;
        }
    }

    /// Keeps only the violation with the lowest state id, so that the result does not depend on the number of threads.
    /// Returns whether there is a violation.
    fn keep_first_violation(&mut self) -> bool {
        let found = &mut self.explored.found;
        let awaited = self.setting.enough;
        let first = awaited.iter().filter_map(|at| found[*at]).min();
        for at in awaited {
            found[*at].take_if(|state| Some(*state) != first);
        }
        first.is_some()
    }

    /// Processes a batch of expanded states: counts their transitions, assigns ids to their new successors, and
    /// evaluates the properties on those. `queue` is the number of states of the current layer that remain to be
    /// expanded.
    fn take(
        &mut self,
        frontier: &mut dyn Frontier,
        block: &mut [Steps],
        queue: usize,
    ) -> Result<(), Stop> {
        let mut stop = None;
        let mut fresh = Vec::with_capacity(block.len());
        let mut inserted = self.insert(block).into_iter();
        for steps in block {
            let mut new = Vec::with_capacity(steps.places.len());
            if let (Some(edges), None) = (&mut self.explored.edges, stop) {
                stop = edges.reserve(steps.targets.len(), self.setting.clock).err();
            }
            // After a limit, the remaining successors get no ids. Their empty lists make the frontier discard them.
            if stop.is_none() {
                let first = self.explored.states();
                let inserted = inserted.next();
                let numbered = self.explored.number(
                    steps,
                    inserted.as_deref(),
                    self.max_states,
                    &mut self.note,
                    &mut new,
                );
                stop = numbered.err().or(steps.stop);
                let found = self.explored.states() - first;
                // A layer is recorded with its first state, so that an empty last layer does not add to the depth.
                if self.next == 0 && found > 0 {
                    self.explored.layers.push(first as u32);
                }
                self.next += found;
            }
            fresh.push(new);
        }
        let mut state = (self.explored.states() - count(&fresh)) as u32;
        let open = self.setting.compiled.open(&self.explored.found);
        let unsettled = self.setting.compiled.unsettled(&self.explored.found);
        for bits in frontier.keep(&fresh, open) {
            for bits in bits {
                self.judge(state, bits, unsettled);
                state += 1;
            }
        }
        frontier.narrow(self.setting.compiled.open(&self.explored.found));
        self.explored.ahead = frontier.ahead();
        // A limit takes effect only now, so that no violation among the numbered states is lost.
        if let Some(stop) = stop.or_else(|| self.setting.clock.memory().stop()) {
            return Err(stop);
        }
        self.reports
            .tell(&self.explored, queue + self.next, self.setting);
        Ok(())
    }

    /// Inserts a batch's successors into the visited set in parallel, and returns which are new. Does nothing and
    /// returns an empty list if they are few, if their ids are needed, or if they may exceed the state limit.
    fn insert(&mut self, block: &[Steps]) -> Vec<Vec<bool>> {
        let unknown: usize = block.iter().map(|steps| steps.unknown.len()).sum();
        let visited = &mut self.explored.visited;
        let needs_order = |steps: &Steps| {
            let is_wide = steps.unknown.first().is_some_and(|first| first.high != 0);
            is_wide || steps.stop.is_some() || !steps.targets.is_empty()
        };
        // Near the state limit, insertion in order makes the search end at the same transition with any number of
        // threads.
        if self.setting.pool.threads() == 1
            || unknown < MANY
            || visited.len() + unknown > self.max_states
            || block.iter().any(needs_order)
        {
            return Vec::new();
        }
        let lists: Vec<&[Fingerprint]> = block.iter().map(|steps| &*steps.unknown).collect();
        visited.insert_all(self.setting.pool, &lists)
    }

    /// Records the properties that a new state decides.
    fn judge(&mut self, state: u32, bits: u64, unsettled: u64) {
        self.setting
            .compiled
            .settle(&mut self.explored.found, state, bits, unsettled);
        if self.explored.edges.is_some() {
            self.explored.bits.push(bits);
        }
    }
}

fn count(fresh: &[Vec<bool>]) -> usize {
    let new = fresh.iter().flatten().filter(|is_new| **is_new);
    new.count()
}
