//! Causal consistency of sets, whichever of a concurrent add and remove wins.
//!
//! An element is absent if an add-wins set would lack it, and present if a remove-wins set would have it. In between, a
//! read may return either, but if two reads differ, one of them sees a further update with its result.

use std::cmp::Reverse;

use foldhash::HashMap;
use indexmap::IndexMap;
use serde_json::Value;
use smallvec::SmallVec;

use super::anomaly::{Anomaly, Pattern};
use super::clock::Clock;
use super::execution::{Access, Execution, INITIAL, Id, Stamp, by_writer};
use super::graph::Edge;
use super::search::{Choice, DataType, Halt, Search};
use super::table::{Table, narrow};
use super::views::Views;
use crate::history::operation::shown;
use crate::history::values::{Function, elements, result, unknown_function};
use crate::history::{Operation, Relation};

/// The maximum number of updates of one element that are faster to test one by one than by writer.
const FEW: usize = 16;

/// The index of an element in [`Sets::elements`]. Equal values under different keys are different elements.
type ElementId = usize;

/// The adds or the removes of one element.
#[derive(Default)]
struct Updates {
    /// In the order of invocation.
    ids: SmallVec<Id, 4>,
    /// Sorted.
    stamps: SmallVec<Stamp, 2>,
}

#[derive(Default)]
struct Element {
    is_initial: bool,
    has_uncertain_update: bool,
    adds: Updates,
    removes: Updates,
}

impl Element {
    /// Returns the updates that leave the element present, or absent.
    fn updates(&self, is_present: bool) -> &Updates {
        if is_present {
            &self.adds
        } else {
            &self.removes
        }
    }
}

enum Call {
    Update(ElementId),
    Contains(ElementId, bool),
    /// A read of the whole set, sorted.
    Read(Vec<ElementId>),
}

impl Call {
    fn element(&self) -> Option<ElementId> {
        match self {
            Call::Update(element) | Call::Contains(element, _) => Some(*element),
            Call::Read(_) => None,
        }
    }
}

/// The reason why the view of a read does not explain its result for one element.
enum Flaw {
    /// No visible update has that result.
    Unexplained,
    /// The visible `update` contradicts the result, and follows `source`, which has it.
    Overwritten { source: Id, update: Id },
    /// The `earlier` read had the other result, and saw every visible update that has this one.
    Reverted { earlier: Id },
    /// The read `other`, which was resolved at `position`, had the other result. Each read sees every update that explains
    /// the result of the other.
    Diverged { other: Id, position: u64 },
}

pub(super) struct Sets<'a> {
    elements: IndexMap<(u32, &'a Value), Element, foldhash::fast::RandomState>,
    calls: Table<Call>,
    /// The initial elements of each key, sorted.
    initial: Table<Vec<ElementId>>,
    /// The reads that extend each session, by session, key and the element of a membership test.
    reads: HashMap<(u32, u32, Option<ElementId>), SmallVec<Id, 4>>,
    /// The membership tests among `reads`, by session and key.
    tests: HashMap<(u32, u32), Vec<(Id, ElementId)>>,
}

pub(super) fn access(operation: &Operation) -> Result<Access, String> {
    let expected = |kind| {
        format!(
            "expected {kind} as the result, got {}",
            shown(&operation.result)
        )
    };
    let is_read = match (Function::of(operation), result(operation)) {
        (Some(Function::Add | Function::Delete), _) => false,
        (Some(Function::Contains), Some(found)) if !found.is_boolean() => {
            return Err(expected("true or false"));
        }
        (Some(Function::Read), Some(found)) if elements(found).is_none() => {
            return Err(expected("a list or a set"));
        }
        (Some(Function::Contains | Function::Read), _) => true,
        _ => return Err(unknown_function(operation, "add, remove, contains or read")),
    };
    Ok(Access {
        is_read,
        is_update: !is_read,
        // A remove that returns false found nothing to remove, unless it only repeats its argument.
        is_optional: Function::of(operation) == Some(Function::Delete)
            && operation.result == false
            && operation.argument != false,
    })
}

impl<'a> Sets<'a> {
    pub(super) fn new(initial: &'a [Value], execution: &Execution<'a>) -> Self {
        let mut sets = Sets {
            elements: IndexMap::default(),
            calls: Table(Vec::with_capacity(execution.nodes.len())),
            initial: Table(Vec::new()),
            reads: HashMap::default(),
            tests: HashMap::default(),
        };
        sets.calls.push(Call::Read(Vec::new()));
        for key in 0..narrow(execution.keys.len()) {
            let mut ids = sets.ids(key, initial);
            ids.dedup();
            ids.iter()
                .for_each(|id| sets.elements[*id].is_initial = true);
            sets.initial.push(ids);
        }
        for id in execution.ids() {
            let call = sets.record(execution, id);
            sets.calls.push(call);
        }
        for element in sets.elements.values_mut() {
            element.adds.stamps.sort_unstable();
            element.removes.stamps.sort_unstable();
        }
        sets
    }

    fn record(&mut self, execution: &Execution<'a>, id: Id) -> Call {
        let node = &execution.nodes[id];
        let operation = node.operation;
        let function = Function::of(operation);
        let element =
            (function != Some(Function::Read)).then(|| self.id(node.key, &operation.argument));
        if node.is_read && node.extends_session {
            let reads = self.reads.entry((node.session, node.key, element));
            reads.or_default().push(id);
            if let Some(element) = element {
                let tests = self.tests.entry((node.session, node.key)).or_default();
                tests.push((id, element));
            }
        }
        match element {
            None => Call::Read(self.ids(node.key, elements(&operation.result).unwrap_or_default())),
            Some(element) if node.is_read => Call::Contains(element, operation.result == true),
            Some(element) => {
                let entry = &mut self.elements[element];
                entry.has_uncertain_update |= !node.is_certain;
                let updates = match function {
                    Some(Function::Add) => &mut entry.adds,
                    _ => &mut entry.removes,
                };
                updates.ids.push(id);
                updates.stamps.push(execution.stamp(id));
                Call::Update(element)
            }
        }
    }

    fn id(&mut self, key: u32, value: &'a Value) -> ElementId {
        let entry = self.elements.entry((key, value));
        let id = entry.index();
        entry.or_default();
        id
    }

    fn ids(&mut self, key: u32, values: &'a [Value]) -> Vec<ElementId> {
        let mut ids = Vec::from_iter(values.iter().map(|value| self.id(key, value)));
        ids.sort_unstable();
        ids
    }

    /// Returns whether a read found an element. The read must cover it.
    fn has(&self, read: Id, element: ElementId) -> bool {
        match &self.calls[read] {
            Call::Read(present) => present.binary_search(&element).is_ok(),
            call => matches!(call, Call::Contains(_, true)),
        }
    }

    fn about(&self, anomaly: Anomaly, read: Id, element: ElementId) -> Anomaly {
        let ((_, value), _) = self.elements.get_index(element).expect("ids are indices");
        anomaly.about(value, self.has(read, element))
    }

    /// Returns the latest earlier read of a session that tests one element or, for `None`, returns the whole set.
    fn earlier(&self, execution: &Execution<'_>, read: Id, element: Option<ElementId>) -> Id {
        let node = &execution.nodes[read];
        let reads = self.reads.get(&(node.session, node.key, element));
        let reads = reads.map_or(&[][..], SmallVec::as_slice);
        let earlier = &reads[..reads.partition_point(|id| *id <= node.previous)];
        earlier.last().copied().unwrap_or(INITIAL)
    }

    fn flaw(&self, search: &mut Search<'_, '_>, read: Id, id: ElementId) -> Option<Flaw> {
        let views = &search.views;
        let element = &self.elements[id];
        let mut adds = latest(views, read, &element.adds);
        adds.extend(element.is_initial.then_some(INITIAL));
        let removes = latest(views, read, &element.removes);
        let is_present = self.has(read, id);
        let remover = |add: &Id| {
            removes
                .iter()
                .copied()
                .find(|remove| views.sees(*remove, *add))
        };
        let is_add_wins_present = adds.iter().any(|add| remover(add).is_none());
        let last_add = adds
            .iter()
            .find(|add| removes.iter().all(|remove| views.sees(**add, *remove)));
        if is_present && !is_add_wins_present {
            let removed = adds.first().and_then(|add| Some((*add, remover(add)?)));
            return Some(
                removed.map_or(Flaw::Unexplained, |(source, update)| Flaw::Overwritten {
                    source,
                    update,
                }),
            );
        }
        if !is_present && let Some(&update) = last_add {
            let source = removes.first().copied().unwrap_or(INITIAL);
            return Some(match update {
                INITIAL => Flaw::Unexplained,
                _ => Flaw::Overwritten { source, update },
            });
        }
        // Every other result is the same for all reads that see these updates.
        if !is_add_wins_present || last_add.is_some() {
            return None;
        }
        let earlier = [None, Some(id)].map(|scope| self.earlier(search.execution, read, scope));
        let earlier = earlier[0].max(earlier[1]);
        let causes = if is_present { &adds } else { &removes };
        let sees_all = |read, updates: &[Id]| updates.iter().all(|id| views.sees(read, *id));
        if earlier != INITIAL && self.has(earlier, id) != is_present && sees_all(earlier, causes) {
            return Some(Flaw::Reverted { earlier });
        }
        let opposite = element.updates(!is_present);
        let diverged = views
            .answers((id, !is_present), causes[0])
            .find(|(other, _)| {
                sees_all(*other, causes) && sees_all(read, &latest(views, *other, opposite))
            });
        search.views.add_answer((id, is_present), read);
        diverged.map(|(other, position)| Flaw::Diverged { other, position })
    }

    /// Adds a source that may mend a flaw. Returns `false` if the choice is skipped.
    fn mend(
        &self,
        search: &mut Search<'_, '_>,
        read: Id,
        element: ElementId,
        flaw: Flaw,
    ) -> Result<bool, Halt> {
        let is_present = self.has(read, element);
        let updates = |is_present| self.elements[element].updates(is_present);
        let candidates = first_unseen(&search.views, read, updates(is_present));
        // The other read may instead see an update that this one does not. INITIAL stands for that choice.
        let revision = match flaw {
            Flaw::Diverged { other, position } => {
                let unseen = first_unseen(&search.views, read, updates(!is_present));
                let invoked = search.execution.invoked_by(&unseen, position);
                let is_new = |source: &&Id| !search.is_optional_source(**source, other);
                invoked.iter().find(is_new).map(|id| (*id, other, position))
            }
            _ => None,
        };
        let revisions = revision.map(|_| INITIAL);
        // The earliest update tends to bring the least into the view.
        let choice = search.choose(read, &[&candidates, revisions.as_slice()], |_, id| {
            (id == INITIAL, id)
        });
        if let (Choice::Source(INITIAL), Some((source, other, position))) = (&choice, revision) {
            return search
                .add_optional_source(source, other, position)
                .map(|()| false);
        }
        let anomaly = match (choice, flaw) {
            (Choice::Source(source), _) => return search.observe(source, read).map(|()| true),
            (Choice::Skipped, _) => return Ok(false),
            (Choice::Impossible, Flaw::Unexplained) => {
                Anomaly::unexplained(read, candidates.first().copied())
            }
            (Choice::Impossible, Flaw::Overwritten { source, update }) => {
                Anomaly::overwritten(&search.views, source, update, read)
            }
            (Choice::Impossible, Flaw::Reverted { earlier }) => {
                let chain = vec![Edge::new(earlier, read, Relation::Session)];
                Anomaly::new(Pattern::NonMonotonicRead, read, chain)
            }
            (Choice::Impossible, Flaw::Diverged { other, .. }) => {
                let views = &search.views;
                let reads = [other, read];
                let causes = reads.map(|id| latest(views, id, updates(self.has(id, element))));
                let edges = reads.iter().flat_map(|id| {
                    let causes = causes.iter().flatten();
                    causes.flat_map(|update| views.why_visible(*update, *id))
                });
                let chain = views.justify(edges.collect());
                Anomaly::new(Pattern::DivergentReads { other }, read, chain)
            }
        };
        Err(self.about(anomaly, read, element).into())
    }

    /// Returns the elements of a read of the whole set. [`INITIAL`] stands for a read of the initial set.
    fn present(&self, read: Id, key: u32) -> &[ElementId] {
        match &self.calls[read] {
            Call::Read(present) if read != INITIAL => present,
            _ => &self.initial[key],
        }
    }

    /// Returns the elements for which a read of the whole set differs from the latest earlier reads of its session.
    fn changes(&self, execution: &Execution<'_>, read: Id) -> Vec<ElementId> {
        let node = &execution.nodes[read];
        let earlier = self.earlier(execution, read, None);
        let mut changes = symmetric_difference(
            self.present(earlier, node.key),
            self.present(read, node.key),
        );
        let tests = self
            .tests
            .get(&(node.session, node.key))
            .map_or(&[][..], Vec::as_slice);
        let through = |last: Id| tests.partition_point(|(test, _)| *test <= last);
        let recent = &tests[through(earlier)..through(node.previous)];
        changes.extend(recent.iter().map(|(_, element)| element));
        changes
    }

    /// Returns the elements in whose result or visible updates a read differs from a resolved read of the whole set,
    /// unless there are more than `max`. All other elements are explained, as they were for that read.
    fn differences(
        &self,
        search: &Search<'_, '_>,
        read: Id,
        other: Id,
        max: usize,
    ) -> Option<Vec<ElementId>> {
        let key = search.execution.nodes[read].key;
        let [own, others] = [read, other].map(|id| search.views[id].clock);
        let mut elements = self.updated(search, key, [own, others], max)?;
        elements.extend(self.updated(search, key, [others, own], max)?);
        elements.extend(symmetric_difference(
            self.present(other, key),
            self.present(read, key),
        ));
        Some(elements)
    }

    /// Returns the element of each update that is only in the first clock, unless there are `max` or more.
    fn updated(
        &self,
        search: &Search<'_, '_>,
        key: u32,
        clocks: [Clock; 2],
        max: usize,
    ) -> Option<Vec<ElementId>> {
        let runs = search
            .views
            .clocks
            .difference(clocks, &search.execution.keys[key].updates, max);
        let is_few = runs.iter().map(|run| run.len()).sum::<usize>() < max;
        let stamps = runs.into_iter().flatten();
        is_few.then(|| {
            stamps
                .filter_map(|stamp| self.calls[stamp.update].element())
                .collect()
        })
    }

    /// Adds sources until these elements are explained. With `is_whole`, so are those of the updates that become visible.
    fn explain_elements(
        &self,
        search: &mut Search<'_, '_>,
        read: Id,
        mut unchecked: Vec<ElementId>,
        is_whole: bool,
    ) -> Result<(), Halt> {
        let key = search.execution.nodes[read].key;
        // Forced sources go first: they often make a choice unnecessary.
        let mut deferred = Vec::new();
        loop {
            let may_choose = unchecked.is_empty();
            let Some(element) = unchecked.pop().or_else(|| deferred.pop()) else {
                return Ok(());
            };
            let Some(flaw) = self.flaw(search, read, element) else {
                continue;
            };
            let old = search.views[read].clock;
            if !may_choose
                && self.elements[element]
                    .updates(self.has(read, element))
                    .ids
                    .len()
                    > 1
            {
                deferred.push(element);
            } else if self.mend(search, read, element, flaw)? {
                unchecked.push(element);
                let clocks = [search.views[read].clock, old];
                let updated = is_whole.then(|| self.updated(search, key, clocks, usize::MAX));
                unchecked.extend(updated.flatten().unwrap_or_default());
            }
        }
    }
}

impl DataType for Sets<'_> {
    fn has_exact_chains(&self) -> bool {
        false
    }

    fn explain(&self, search: &mut Search<'_, '_>, read: Id) -> Result<(), Halt> {
        if let Some(element) = self.calls[read].element() {
            return self.explain_elements(search, read, vec![element], false);
        }
        let execution = search.execution;
        let key = execution.nodes[read].key;
        if let Some(pair) = self
            .present(read, key)
            .windows(2)
            .find(|pair| pair[0] == pair[1])
        {
            let anomaly = Anomaly::new(Pattern::DuplicateRead, read, Vec::new());
            return Err(self.about(anomaly, read, pair[0]).into());
        }
        // The changes determine most of the view, and thereby which earlier read is the most similar.
        let mut unchecked = self.changes(execution, read);
        self.explain_elements(search, read, unchecked.clone(), false)?;
        let precedent = search.views.precedent(key);
        let others = [precedent, self.earlier(execution, read, None)];
        let mut attempts =
            (7..usize::BITS).flat_map(|power| others.map(|other| (other, 1 << power)));
        let (other, differences) = attempts
            .find_map(|(other, max)| Some((other, self.differences(search, read, other, max)?)))
            .expect("no key has that many updates");
        unchecked.extend(differences);
        unchecked.sort_unstable();
        unchecked.dedup();
        self.explain_elements(search, read, unchecked, true)?;
        if other == precedent {
            search.views.set_precedent(key, read);
        }
        Ok(())
    }

    fn divergence(&self, execution: &Execution<'_>, round: &[Id]) -> Option<Anomaly> {
        let present = |read: Id| match &self.calls[read] {
            Call::Read(present) => Some((read, present)),
            _ => None,
        };
        let whole = round.iter().find_map(|read| present(*read));
        let mut tests = HashMap::default();
        round.iter().find_map(|&read| {
            let (other, mut suspects) = match (&self.calls[read], whole) {
                (Call::Read(present), Some((other, expected))) => {
                    (other, symmetric_difference(present, expected))
                }
                (Call::Contains(element, _), Some((other, _))) => (other, vec![*element]),
                (Call::Contains(element, _), None) => {
                    (*tests.entry(*element).or_insert(read), vec![*element])
                }
                _ => return None,
            };
            suspects.retain(|element| {
                let is_settled =
                    execution.are_finals_marked || !self.elements[*element].has_uncertain_update;
                is_settled && self.has(read, *element) != self.has(other, *element)
            });
            let anomaly = Anomaly::new(Pattern::DivergentFinalReads { other }, read, Vec::new());
            Some(self.about(anomaly, read, *suspects.first()?))
        })
    }
}

/// Returns the updates that a read sees, the most recent first. Of many, it returns only each writer's latest.
fn latest(views: &Views<'_>, read: Id, updates: &Updates) -> Vec<Id> {
    if updates.ids.len() <= FEW {
        let ids = updates.ids.iter().rev().copied();
        return ids.filter(|id| views.sees(read, *id)).collect();
    }
    let clocks = [views[read].clock, Clock::default()];
    let runs = views.clocks.difference(clocks, &updates.stamps, usize::MAX);
    let mut ids = Vec::from_iter(runs.iter().map(|run| run[run.len() - 1].update));
    ids.sort_unstable_by_key(|id| Reverse(*id));
    ids
}

/// Returns each writer's first update that a read does not see, sorted. A later one would bring it into the view.
fn first_unseen(views: &Views<'_>, read: Id, updates: &Updates) -> Vec<Id> {
    let first = |run: &[Stamp]| {
        let seen = run.partition_point(|stamp| views.sees(read, stamp.update));
        run.get(seen).map(|stamp| stamp.update)
    };
    let mut ids = Vec::from_iter(by_writer(&updates.stamps).filter_map(first));
    ids.sort_unstable();
    ids
}

/// Returns the items that are in only one of two sorted lists.
fn symmetric_difference(mut left: &[ElementId], mut right: &[ElementId]) -> Vec<ElementId> {
    let mut difference = Vec::new();
    while let (Some(one), Some(other)) = (left.first(), right.first()) {
        if one != other {
            difference.push(*one.min(other));
        }
        left = &left[usize::from(one <= other)..];
        right = &right[usize::from(other <= one)..];
    }
    [&difference, left, right].concat()
}
