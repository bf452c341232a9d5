//! The least view of each operation: the updates that it must see, given the sources of the reads so far.

use std::iter;

use foldhash::HashMap;
use smallvec::SmallVec;

use super::Level;
use super::clock::{Clock, Clocks};
use super::execution::{Execution, INITIAL, Id, Stamp, by_writer};
use super::expiry::{Expiries, Tick};
use super::graph::{Edge, Graph};
use super::table::{Table, narrow};
use crate::history::{Eventual, Relation};

/// The number of writers whose updates a read orders at once, before it omits those that they are known to follow.
const BATCH: usize = 32;

/// An element of a set with a concurrent add and remove, and whether a read found it.
pub(super) type Answer = (usize, bool);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Unvisited,
    /// The operation waits for the previous one of its session.
    Waiting,
    /// The operation's sources are being chosen.
    Started,
    /// The view is complete. It was first needed by an operation that completed at this position.
    Resolved(u64),
}

#[derive(Clone, Default)]
pub(super) struct View {
    pub(super) phase: Phase,
    /// Under causal consistency, the visible updates. A resolved update includes itself.
    pub(super) clock: Clock,
    /// The updates that were chosen to explain the result of a read.
    pub(super) sources: SmallVec<Id, 4>,
    /// The operation that needed this one before it completed, if any.
    pub(super) needed_by: Option<Id>,
}

/// A state of [`Views`] that [`Views::restore`] returns to.
#[derive(Clone, Copy, Default)]
pub(super) struct Checkpoint {
    visited: u32,
    clocks: u32,
    edges: u32,
    precedents: u32,
    answers: u32,
}

pub(super) struct Views<'a> {
    execution: &'a Execution<'a>,
    views: Table<View>,
    pub(super) clocks: Clocks,
    pub(super) graph: Graph,
    /// The visited operations, in order.
    visited: Vec<Id>,
    /// Under eventual consistency, the resolved updates of each key with the position of their resolution, in order.
    happened: Table<Vec<(u64, Id)>>,
    /// A resolved read for each update of a register, or for each key of sets, whose work later reads need not repeat.
    precedents: Table<Id>,
    /// The replaced entries of `precedents`, in order.
    replaced: Vec<(u32, Id)>,
    /// The reads that gave each answer to a conflict, in order.
    answers: HashMap<Answer, Vec<Id>>,
    /// The key of each entry of `answers`, in order.
    answered: Vec<Answer>,
    /// The clocks that are still needed, if the others are discarded. Then no checkpoint can be restored.
    expiries: Option<Expiries>,
    /// The size of `clocks` after the last time that some were discarded.
    kept: u32,
}

impl std::ops::Index<Id> for Views<'_> {
    type Output = View;

    fn index(&self, id: Id) -> &View {
        &self.views[id]
    }
}

impl<'a> Views<'a> {
    pub(super) fn new(execution: &'a Execution<'a>, expiries: Option<Expiries>) -> Self {
        let mut views = Table::filled(View::default(), execution.nodes.len());
        views[INITIAL].phase = Phase::Resolved(0);
        Views {
            execution,
            views,
            clocks: Clocks::new(execution.writers),
            graph: Graph::new(execution.nodes.len()),
            visited: Vec::new(),
            happened: Table::filled(Vec::new(), execution.keys.len()),
            precedents: Table::filled(INITIAL, execution.nodes.len()),
            replaced: Vec::new(),
            answers: HashMap::default(),
            answered: Vec::new(),
            expiries,
            kept: 0,
        }
    }

    /// Discards the clocks that have expired by a tick, if the storage has grown enough to pay for copying the others.
    pub(super) fn discard_clocks(&mut self, tick: Tick) {
        let has_grown = self.clocks.len() / 2 > self.kept;
        let Some(expiries) = self.expiries.as_mut().filter(|_| has_grown) else {
            return;
        };
        let mut old = self.clocks.take();
        let live = expiries.expire(tick, |id| self.views[id].clock = Clock::default());
        for &id in live {
            self.views[id].clock = self.clocks.rescue(&mut old, self.views[id].clock);
        }
        self.kept = self.clocks.len().max(narrow(live.len()));
        // Nothing will be undone.
        self.visited.clear();
        self.replaced.clear();
    }

    pub(super) fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            visited: narrow(self.visited.len()),
            clocks: self.clocks.len(),
            edges: self.graph.len(),
            precedents: narrow(self.replaced.len()),
            answers: narrow(self.answered.len()),
        }
    }

    pub(super) fn restore(&mut self, checkpoint: Checkpoint) {
        for id in self.visited.split_off(checkpoint.visited as usize) {
            let node = &self.execution.nodes[id];
            if node.is_update && self.is_resolved(id) {
                self.happened[node.key].pop();
            }
            self.views[id] = View::default();
        }
        for (subject, read) in self.replaced.drain(checkpoint.precedents as usize..).rev() {
            self.precedents[subject] = read;
        }
        for answer in self.answered.drain(checkpoint.answers as usize..) {
            self.answers.entry(answer).or_default().pop();
        }
        self.clocks.truncate(checkpoint.clocks);
        self.graph.truncate(checkpoint.edges);
    }

    pub(super) fn precedent(&self, subject: u32) -> Id {
        self.precedents[subject]
    }

    pub(super) fn set_precedent(&mut self, subject: u32, read: Id) {
        let replaced = std::mem::replace(&mut self.precedents[subject], read);
        self.replaced.push((subject, replaced));
        if let Some(expiries) = &mut self.expiries {
            expiries.add_precedent(subject, read);
        }
    }

    pub(super) fn add_answer(&mut self, answer: Answer, read: Id) {
        self.answers.entry(answer).or_default().push(read);
        self.answered.push(answer);
    }

    /// Returns the resolved reads that gave this [`Answer`] about an element and can see `update`, each with the
    /// position of its resolution.
    pub(super) fn answers(&self, answer: Answer, update: Id) -> impl Iterator<Item = (Id, u64)> {
        let start = self.execution.nodes[update].start();
        let reads = self.answers.get(&answer).into_iter().flatten().rev();
        let resolved = reads.filter_map(|read| match self.views[*read].phase {
            Phase::Resolved(position) => Some((*read, position)),
            _ => None,
        });
        resolved.take_while(move |(_, position)| start <= *position)
    }

    pub(super) fn is_resolved(&self, id: Id) -> bool {
        matches!(self.views[id].phase, Phase::Resolved(_))
    }

    /// Returns whether an update is in the causal past of an operation.
    pub(super) fn sees(&self, id: Id, update: Id) -> bool {
        let stamp = self.execution.stamp(update);
        self.clocks.contains(self.views[id].clock, stamp)
    }

    pub(super) fn visit(&mut self, id: Id, needed_by: Option<Id>) {
        self.visited.push(id);
        self.views[id].phase = Phase::Waiting;
        self.views[id].needed_by = needed_by;
    }

    /// Gives an operation the view that its session and the rule for final reads require.
    pub(super) fn start(&mut self, id: Id) {
        let node = &self.execution.nodes[id];
        self.views[id].phase = Phase::Started;
        match self.execution.level {
            Level::Causal => self.link(node.previous, id, Relation::Session),
            Level::Eventual(options) if options.read_your_writes && node.is_update => {
                self.link(node.previous_update, id, Relation::Session);
            }
            Level::Eventual(_) => {}
        }
        if node.is_final && self.execution.level == Level::Causal {
            self.see_all_updates(id);
        }
    }

    /// Adds each writer's latest update that has happened to the view of a final read.
    fn see_all_updates(&mut self, read: Id) {
        let nodes = &self.execution.nodes;
        let start = nodes[read].start();
        for run in by_writer(&self.execution.keys[nodes[read].key].updates) {
            let has_happened = |stamp: &Stamp| match self.views[stamp.update].phase {
                Phase::Resolved(position) => position < start,
                _ => false,
            };
            let latest = run[..run.partition_point(has_happened)].last();
            if let Some(stamp) = latest.filter(|stamp| !self.sees(read, stamp.update)) {
                self.link(stamp.update, read, Relation::Final);
            }
        }
    }

    /// Records that a read observes a resolved update.
    pub(super) fn add_source(&mut self, source: Id, read: Id) {
        self.views[read].sources.push(source);
        self.link(source, read, Relation::ReadFrom);
    }

    fn link(&mut self, from: Id, to: Id, relation: Relation) {
        if from == INITIAL {
            return;
        }
        self.graph.add(Edge::new(from, to, relation));
        // A view that has an update has its past too, and a join with an old clock is slow.
        if !(self.execution.nodes[from].is_update && self.sees(to, from)) {
            let clock = self.views[to].clock;
            self.views[to].clock = self.clocks.join(clock, self.views[from].clock);
        }
    }

    /// Completes the view of an operation, which was first needed at the position `now`.
    pub(super) fn finish(&mut self, id: Id, now: u64) {
        let node = &self.execution.nodes[id];
        let view = &mut self.views[id];
        view.phase = Phase::Resolved(now);
        if let Some(expiries) = &mut self.expiries {
            expiries.add(self.execution, id);
        }
        if node.is_update {
            if self.execution.level == Level::Causal {
                view.clock = self.clocks.insert(view.clock, self.execution.stamp(id));
            } else {
                self.happened[node.key].push((now, id));
            }
        }
    }

    /// Returns the updates of its key that a read sees besides its sources, of which `base` is the earliest. An update
    /// may be omitted if it is already ordered before `base` or before a returned one.
    pub(super) fn others(&mut self, read: Id, base: Id, is_source: impl Fn(Id) -> bool) -> Vec<Id> {
        if let Level::Eventual(options) = self.execution.level {
            let required = self.required(read, options, &is_source);
            return required.into_iter().map(|(update, _)| update).collect();
        }
        let len = self.clocks.len();
        let mut ordered = self.ordered_before(base);
        let mut others = Vec::new();
        loop {
            let runs = self.latest_runs(read, ordered);
            let latest = |run: &&[Stamp]| {
                run.iter()
                    .map(|stamp| stamp.update)
                    .rfind(|id| !is_source(*id))
            };
            let known = others.len();
            others.extend(runs.iter().filter_map(latest));
            if runs.len() < BATCH {
                self.clocks.truncate(len);
                return others;
            }
            for run in runs {
                ordered = self.clocks.insert(ordered, run[run.len() - 1]);
            }
            for other in &others[known..] {
                ordered = self.clocks.join(ordered, self.ordered_before(*other));
            }
        }
    }

    /// Returns a clock whose updates of the same key are known to be ordered before an update, or equal to it.
    fn ordered_before(&self, update: Id) -> Clock {
        // The precedent's clock is empty if there is none, or if it was discarded.
        match self.views[self.precedents[update]].clock {
            clock if clock == Clock::default() => self.views[update].clock,
            clock => clock,
        }
    }

    /// Returns the updates of its key that a read sees beyond a clock, for a batch of the most recent writers.
    fn latest_runs(&self, read: Id, old: Clock) -> Vec<&'a [Stamp]> {
        let updates = &self.execution.keys[self.execution.nodes[read].key].updates;
        self.clocks
            .difference([self.views[read].clock, old], updates, BATCH)
    }

    /// Returns whether a read is quickly seen to have a causally later update of its key in view, besides `source`.
    pub(super) fn is_overwritten(&self, source: Id, read: Id) -> bool {
        let runs = self.latest_runs(read, self.views[source].clock);
        runs.iter()
            .any(|run| self.sees(run[run.len() - 1].update, source))
    }

    /// Returns the updates of [`Views::others`] under eventual consistency, each with the edge that requires it. That
    /// edge starts at the update, or at an earlier read of it: the sources of a read stand for its whole view.
    fn required(
        &self,
        read: Id,
        options: Eventual,
        is_source: &impl Fn(Id) -> bool,
    ) -> Vec<(Id, Edge)> {
        let nodes = &self.execution.nodes;
        let node = &nodes[read];
        let direct = move |update, relation| (update, Edge::new(update, read, relation));
        let through = move |earlier: Id, relation| {
            let sources = self.views[earlier].sources.iter();
            sources.map(move |update| (*update, Edge::new(earlier, read, relation)))
        };
        let mut required = Vec::new();
        if options.read_your_writes {
            let mut own = iter::successors(Some(node.previous_update), |id| {
                Some(nodes[*id].previous_update)
            });
            let latest = own.find(|id| *id == INITIAL || !is_source(*id));
            required.extend(latest.map(|update| direct(update, Relation::Session)));
        }
        if options.monotonic_reads {
            required.extend(through(node.previous_read, Relation::Session));
        }
        if node.is_final {
            let finals = &self.execution.keys[node.key].final_reads;
            let finals = &finals[..finals.partition_point(|id| nodes[*id].end() < node.start())];
            let earlier = finals.last().copied().unwrap_or(INITIAL);
            required.extend(through(earlier, Relation::Final));
            let happened = &self.happened[node.key];
            let before = |id: Id| happened.partition_point(|(at, _)| *at < nodes[id].start());
            let since = &happened[before(earlier)..before(read)];
            required.extend(
                since
                    .iter()
                    .map(|(_, update)| direct(*update, Relation::Final)),
            );
        }
        required.retain(|(update, _)| *update != INITIAL && !is_source(*update));
        required
    }

    /// Returns the edges that make an update visible to an operation.
    pub(super) fn why_visible(&self, update: Id, id: Id) -> Vec<Edge> {
        if update == INITIAL {
            return Vec::new();
        }
        let read_from = |read| Edge::new(update, read, Relation::ReadFrom);
        if self.views[id].sources.contains(&update) {
            return vec![read_from(id)];
        }
        let Level::Eventual(options) = self.execution.level else {
            return self.graph.causal_path(update, id);
        };
        let is_other = |other| other != update;
        let required = self.required(id, options, &is_other).pop();
        let (_, edge) = required.expect("`others` returned the update");
        if edge.from == update {
            vec![edge]
        } else {
            vec![read_from(edge.from), edge]
        }
    }

    /// Returns the edges with the reasons that they depend on: the views of a read that orders two updates, and the read
    /// which shows that an update with an unknown outcome has happened.
    pub(super) fn justify(&self, edges: Vec<Edge>) -> Vec<Edge> {
        let mut chain = Vec::new();
        for edge in edges {
            if edge.relation == Relation::Arbitration {
                for update in [edge.from, edge.to] {
                    chain.extend(self.justify(self.why_visible(update, edge.witness)));
                }
            }
            let mut from = edge.from;
            while edge.relation == Relation::Final && !self.execution.nodes[from].is_certain {
                let read = self.views[from].needed_by.expect("only a read resolves it");
                chain.push(Edge::new(from, read, Relation::ReadFrom));
                from = read;
            }
            chain.push(Edge { from, ..edge });
        }
        chain
    }
}
