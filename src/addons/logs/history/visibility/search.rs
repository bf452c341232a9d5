//! Resolves the view of each operation in the order of completion, and backtracks over the sources of reads.
//!
//! A larger view only adds constraints, so each view starts as small as possible and grows by the updates that a result
//! needs. If a result has one possible source, as with distinct written values, nothing is searched. Otherwise a conflict
//! jumps back to the latest choice that it depends on (Prosser, "Hybrid Algorithms for the Constraint Satisfaction
//! Problem", 1993).
//!
//! Only one rule can require a larger view of an operation that is already resolved: reads of a set that see the same
//! updates agree. The search then gives that read an *optional source*, and repeats its resolution with this further choice.

use std::collections::BTreeSet;
use std::iter;

use foldhash::HashMap;

use super::Level;
use super::anomaly::{Anomaly, Pattern};
use super::execution::{Execution, INITIAL, Id};
use super::expiry::Expiries;
use super::graph::{Edge, merge_sessions};
use super::table::narrow;
use super::views::{Checkpoint, Phase, Views};
use crate::history::meter::Meter;
use crate::history::{Relation, Stop};

/// The number of most recent candidates for a source that are ranked.
const RANKED: usize = 32;

/// The rules by which a data type's results follow from the visible updates.
pub(super) trait DataType {
    /// Whether the chain of an anomaly includes every read whose choice of sources contributes to it.
    fn has_exact_chains(&self) -> bool;

    /// Returns when a pass without choices can discard each clock, or `None` if any may be needed until its end.
    fn expiries(&self, _execution: &Execution<'_>, _completions: &[Id]) -> Option<Expiries> {
        None
    }

    /// Adds sources to a read until they explain its result. After [`Halt::Needs`], it is called again for that read.
    fn explain(&self, search: &mut Search<'_, '_>, read: Id) -> Result<(), Halt>;

    /// Returns an anomaly if the final reads of one round disagree. Inferred ones may disagree about an object that has
    /// an uncertain update, which can take effect between them.
    fn divergence(&self, execution: &Execution<'_>, round: &[Id]) -> Option<Anomaly>;
}

/// The reason why an operation's view was not completed.
pub(super) enum Halt {
    /// This operation must be resolved first.
    Needs(Id),
    /// The operations that were resolved at this position or later must be resolved again.
    Repeat(u64),
    Anomaly(Box<Anomaly>),
    Limit(Stop),
}

impl From<Anomaly> for Halt {
    fn from(anomaly: Anomaly) -> Self {
        Halt::Anomaly(Box::new(anomaly))
    }
}

/// The result of choosing one of the possible sources of a result.
pub(super) enum Choice {
    Source(Id),
    Impossible,
    /// There are several, and this pass makes no choices.
    Skipped,
}

/// The start of the resolution of one completed operation, from which it can be repeated.
#[derive(Clone, Copy)]
struct Restart {
    /// The number of earlier completions.
    completions: u32,
    decisions: u32,
    views: Checkpoint,
}

/// A choice among several sources.
struct Decision {
    read: Id,
    restart: Restart,
    /// The number of candidates that have failed.
    tried: usize,
    has_more: bool,
    /// The operations that made those candidates fail.
    conflicts: BTreeSet<Id>,
}

pub(super) struct Search<'a, 'b> {
    pub(super) execution: &'a Execution<'a>,
    pub(super) views: Views<'a>,
    /// The position of the current completion. No later invocation can be visible.
    pub(super) now: u64,
    meter: &'a mut Meter<'b>,
    /// Whether a result with several possible sources is searched. Otherwise it constrains nothing.
    is_exhaustive: bool,
    has_skipped: bool,
    /// The start of each completion so far. Empty unless the pass is exhaustive.
    restarts: Vec<Restart>,
    /// The updates that a read may have to see because of a later read.
    optional_sources: HashMap<Id, Vec<Id>>,
    decisions: Vec<Decision>,
    /// The number of `decisions` that have been made or repeated since the last backtrack.
    decided: usize,
}

/// Returns an anomaly unless some views explain every result.
pub(super) fn find_anomaly(
    execution: &Execution<'_>,
    data_type: &dyn DataType,
    meter: &mut Meter<'_>,
) -> Result<Option<Anomaly>, Stop> {
    let mut divergences = execution
        .rounds()
        .filter_map(|round| data_type.divergence(execution, round));
    if let Some(anomaly) = divergences.next() {
        return Ok(Some(anomaly));
    }
    let certain = execution.ids().filter(|id| execution.nodes[*id].is_certain);
    let completions = execution.by_completion(certain);
    // The first pass takes polynomial time, so a hard search does not hide a plain violation.
    for is_exhaustive in [false, true] {
        let may_discard = !is_exhaustive && execution.level == Level::Causal;
        let expiries = may_discard.then(|| data_type.expiries(execution, &completions));
        let mut search = Search {
            execution,
            views: Views::new(execution, expiries.flatten()),
            now: 0,
            meter,
            is_exhaustive,
            has_skipped: false,
            restarts: Vec::with_capacity(if is_exhaustive { completions.len() } else { 0 }),
            optional_sources: HashMap::default(),
            decisions: Vec::new(),
            decided: 0,
        };
        let anomaly = search.run(&completions, data_type)?;
        if anomaly.is_some() || !search.has_skipped {
            return Ok(anomaly);
        }
    }
    Ok(None)
}

impl Search<'_, '_> {
    fn run(
        &mut self,
        completions: &[Id],
        data_type: &dyn DataType,
    ) -> Result<Option<Anomaly>, Stop> {
        let mut next = 0;
        while let Some(&id) = completions.get(next) {
            self.now = self.execution.nodes[id].end();
            if self.is_exhaustive {
                self.restarts.push(Restart {
                    completions: narrow(next),
                    decisions: narrow(self.decided),
                    views: self.views.checkpoint(),
                });
            }
            self.views.discard_clocks(narrow(next));
            next += 1;
            let restart = match self.resolve(id, data_type) {
                Ok(()) => continue,
                Err(Halt::Needs(_)) => unreachable!("`resolve` resolves what an operation needs"),
                Err(Halt::Repeat(position)) => {
                    let is_earlier = |id: &Id| self.execution.nodes[*id].end() < position;
                    let restart = self.restarts[completions.partition_point(is_earlier)];
                    self.decisions.truncate(restart.decisions as usize);
                    restart
                }
                Err(Halt::Anomaly(mut anomaly)) => match self.backtrack(&mut anomaly, data_type) {
                    Some(restart) => restart,
                    None => return Ok(Some(*anomaly)),
                },
                Err(Halt::Limit(stop)) => return Err(stop),
            };
            next = restart.completions as usize;
            self.restarts.truncate(next);
            self.views.restore(restart.views);
            self.decided = restart.decisions as usize;
        }
        Ok(self.cycle(0))
    }

    /// Resolves an operation after those that it depends on.
    fn resolve(&mut self, id: Id, data_type: &dyn DataType) -> Result<(), Halt> {
        if self.views.is_resolved(id) {
            return Ok(());
        }
        self.views.visit(id, None);
        let mut current = id;
        loop {
            match self.advance(current, data_type) {
                Ok(()) => {
                    let Some(waiting) = self.views[current].needed_by else {
                        return Ok(());
                    };
                    if self.views[waiting].phase == Phase::Started {
                        self.views.add_source(current, waiting);
                    }
                    current = waiting;
                }
                Err(Halt::Needs(other)) if self.views[other].phase == Phase::Unvisited => {
                    self.views.visit(other, Some(current));
                    current = other;
                }
                Err(Halt::Needs(other)) => return Err(self.causal_cycle(other, current).into()),
                Err(halt) => return Err(halt),
            }
        }
    }

    fn advance(&mut self, id: Id, data_type: &dyn DataType) -> Result<(), Halt> {
        self.meter.count().map_err(Halt::Limit)?;
        let node = &self.execution.nodes[id];
        if !self.views.is_resolved(node.previous) {
            return Err(Halt::Needs(node.previous));
        }
        if self.views[id].phase == Phase::Waiting {
            self.views.start(id);
        }
        if node.is_read {
            self.choose_optional_sources(id)?;
            data_type.explain(self, id)?;
        }
        self.views.finish(id, self.now);
        Ok(())
    }

    fn choose_optional_sources(&mut self, read: Id) -> Result<(), Halt> {
        let sources = self.optional_sources.get(&read).cloned();
        for source in sources.unwrap_or_default() {
            if !self.views.sees(read, source)
                && let Choice::Source(chosen) =
                    self.choose(read, &[&[INITIAL, source]], |_, id| id == INITIAL)
            {
                self.observe(chosen, read)?;
            }
        }
        Ok(())
    }

    pub(super) fn is_optional_source(&self, source: Id, read: Id) -> bool {
        let sources = self.optional_sources.get(&read);
        sources.is_some_and(|sources| sources.contains(&source))
    }

    /// Lets a read that was resolved at a position choose whether it sees an update. Returns if this pass makes no choices.
    pub(super) fn add_optional_source(
        &mut self,
        source: Id,
        read: Id,
        position: u64,
    ) -> Result<(), Halt> {
        if !self.is_exhaustive {
            self.has_skipped = true;
            return Ok(());
        }
        self.optional_sources.entry(read).or_default().push(source);
        Err(Halt::Repeat(position))
    }

    /// Makes an update a source of a read. If this halts with [`Halt::Needs`], it takes effect before the read resumes.
    pub(super) fn observe(&mut self, source: Id, read: Id) -> Result<(), Halt> {
        if !self.views.is_resolved(source) {
            let node = &self.execution.nodes[source];
            if node.is_read || !self.views.is_resolved(node.previous) {
                return Err(Halt::Needs(source));
            }
            // Resuming costs as much as the result is long, and one result may reveal thousands of updates.
            self.views.visit(source, Some(read));
            self.views.start(source);
            self.views.finish(source, self.now);
        }
        self.views.add_source(source, read);
        Ok(())
    }

    /// Chooses a source among those updates in the sorted `lists` that were invoked in time. Recent ones are tried in the
    /// order of their `rank`, and then all others.
    pub(super) fn choose<R: Ord>(
        &mut self,
        read: Id,
        lists: &[&[Id]],
        rank: impl Fn(&Views<'_>, Id) -> R,
    ) -> Choice {
        let invoked = lists
            .iter()
            .map(|list| self.execution.invoked_by(list, self.now));
        let invoked =
            Vec::from_iter(invoked.map(|list| list.split_at(list.len().saturating_sub(RANKED))));
        let mut recent = Vec::from_iter(invoked.iter().flat_map(|(_, recent)| *recent));
        if self.is_exhaustive {
            recent.sort_by_cached_key(|id| rank(&self.views, **id));
        }
        let older = invoked.iter().flat_map(|(older, _)| older.iter().rev());
        let all = recent.into_iter().chain(older).copied();
        let mut candidates = all.filter(|id| *id != read);
        let Some(first) = candidates.next() else {
            return Choice::Impossible;
        };
        let Some(second) = candidates.next() else {
            return Choice::Source(first);
        };
        if !self.is_exhaustive {
            self.has_skipped = true;
            return Choice::Skipped;
        }
        if self.decided == self.decisions.len() {
            self.decisions.push(Decision {
                read,
                restart: self.restarts[self.restarts.len() - 1],
                tried: 0,
                has_more: true,
                conflicts: BTreeSet::new(),
            });
        }
        let decision = &mut self.decisions[self.decided];
        self.decided += 1;
        let mut untried = [first, second]
            .into_iter()
            .chain(candidates)
            .skip(decision.tried);
        let source = untried.next().expect("the decision had more candidates");
        decision.has_more = untried.next().is_some();
        Choice::Source(source)
    }

    /// Advances the latest decision that an anomaly depends on, and returns where to continue. If all have failed, adds
    /// the operations that made them fail to the anomaly.
    fn backtrack(&mut self, anomaly: &mut Anomaly, data_type: &dyn DataType) -> Option<Restart> {
        // An operation that is needed early has fewer candidates, so it depends on the operations that need it.
        let with_dependents = |id| iter::successors(Some(id), |id| self.views[*id].needed_by);
        let mut conflicts = BTreeSet::from_iter(anomaly.operations().flat_map(with_dependents));
        let mut has_decided = false;
        while let Some(mut decision) = self.decisions.pop() {
            if data_type.has_exact_chains() && !conflicts.contains(&decision.read) {
                continue;
            }
            has_decided = true;
            decision.conflicts.extend(conflicts);
            if decision.has_more {
                let restart = decision.restart;
                decision.tried += 1;
                self.decisions.push(decision);
                return Some(restart);
            }
            conflicts = decision.conflicts;
        }
        anomaly.alternatives = has_decided.then_some(conflicts);
        None
    }

    /// Records the order in which a read puts two updates, for each pair.
    pub(super) fn arbitrate(
        &mut self,
        pairs: impl Iterator<Item = (Id, Id)>,
        read: Id,
    ) -> Result<(), Halt> {
        let len = self.views.graph.len();
        for (from, to) in pairs {
            // Each read of a list repeats the order of its appends.
            if self.views.graph.has_recent_arbitration(from, to) {
                continue;
            }
            self.views.graph.add(Edge {
                witness: read,
                ..Edge::new(from, to, Relation::Arbitration)
            });
        }
        // Without choices to undo, one check at the end suffices, and takes linear time.
        let cycle = self.is_exhaustive.then(|| self.cycle(len)).flatten();
        cycle.map_or(Ok(()), |anomaly| Err(anomaly.into()))
    }

    fn cycle(&mut self, len: u32) -> Option<Anomaly> {
        let cycle = self.views.graph.cycle(len)?;
        let Edge {
            from, to, witness, ..
        } = *cycle.last()?;
        let pattern = Pattern::CyclicCf {
            loser: from,
            winner: to,
        };
        Some(Anomaly::new(pattern, witness, self.views.justify(cycle)))
    }

    /// Returns the anomaly in which `current` needs `first`, which waits for `current`.
    fn causal_cycle(&self, first: Id, current: Id) -> Anomaly {
        let mut cycle = Vec::new();
        let mut from = first;
        for to in iter::successors(Some(current), |id| self.views[*id].needed_by) {
            let relation = match self.views[to].phase {
                Phase::Waiting => Relation::Session,
                _ => Relation::ReadFrom,
            };
            cycle.push(Edge::new(from, to, relation));
            if to == first {
                break;
            }
            from = to;
        }
        merge_sessions(&mut cycle);
        let read = cycle
            .iter()
            .find(|edge| edge.relation == Relation::ReadFrom);
        let read = read.expect("sessions have no cycle").to;
        Anomaly::new(Pattern::CyclicCo, read, cycle)
    }
}
