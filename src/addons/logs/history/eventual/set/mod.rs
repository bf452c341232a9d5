//! Checks the rules that every convergent set obeys, whether adds win, removes win or the last writer wins.
//!
//! Only an add makes an element appear, and only a remove makes it disappear. A remove that has seen every add wins.

mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use indexmap::IndexMap;
use serde_json::Value;

use self::search::Problem;
use super::budget::Budget;
use super::{Anomaly, Eventual, History, LogError, Operation, Outcome, Pass, Stop};
use crate::history::operation::shown;
use crate::history::values::{Function, elements, unknown_function};

/// The number of pairs of an element and a read that the searches may consider, for each element in a result.
const PAIRS_PER_ELEMENT: usize = 16;

#[derive(Clone, Copy)]
pub(super) enum Action<'a> {
    Add(&'a Value),
    Remove(&'a Value),
    Contains(&'a Value, bool),
    Read(&'a [Value]),
}

type Step<'a> = super::Step<'a, Action<'a>>;

impl Step<'_> {
    /// Returns whether this is a remove that cancels the adds it saw. One that returns false found nothing to remove.
    fn cancels(&self) -> bool {
        matches!(self.action, Action::Remove(_)) && self.operation.result != false
    }
}

/// The index of an element in [`Set::elements`].
type Id = usize;

#[derive(Clone, Default)]
struct Element {
    is_initial: bool,
    /// The indices of the element's updates and membership tests.
    steps: Vec<usize>,
    /// The index of the first operation to complete that added or found the element.
    witness: Option<usize>,
    /// The indices of the operations that add the element.
    adds: Vec<usize>,
    removes: usize,
    removal: Option<Removal>,
    has_unknown_update: bool,
}

/// A successful remove that had seen every add of its element. A later add voids it.
#[derive(Clone, Copy)]
struct Removal {
    step: usize,
    adds: usize,
    /// The index of the read in which the process saw the element's only add, or `None` if it made all adds itself.
    read: Option<usize>,
}

/// The result of a read of the whole set, or of a membership test.
#[derive(Clone)]
struct Observation {
    step: usize,
    /// The range of elements whose presence the read reports.
    scope: RangeInclusive<Id>,
    /// The elements that the read found, sorted.
    present: Vec<Id>,
}

impl Observation {
    fn lacks(&self, id: Id) -> bool {
        self.scope.contains(&id) && self.present.binary_search(&id).is_err()
    }

    /// Returns the entries of `map` whose element this read found absent.
    fn missing(&self, map: &BTreeMap<Id, usize>) -> impl Iterator<Item = (Id, usize)> {
        let entries = map.range(self.scope.clone()).map(|(id, step)| (*id, *step));
        entries.filter(|(id, _)| self.lacks(*id))
    }
}

/// One session's adds, removal and observations of one element.
#[derive(Clone, Default)]
struct Trail {
    own_adds: usize,
    removal: Option<Removal>,
    /// The indices of the session's reads at which the element appeared and disappeared, alternately.
    changes: Vec<usize>,
}

#[derive(Clone, Default)]
struct Session {
    trails: BTreeMap<Id, Trail>,
    /// The elements that the session added itself, with the index of the add. Those that may have been removed are
    /// dropped.
    added: BTreeMap<Id, usize>,
    /// The elements that the session last read as present, each with the index of the read at which it appeared.
    present: BTreeMap<Id, usize>,
}

/// The elements that the final reads since the last update found present or absent.
#[derive(Clone, Default)]
struct FinalReads {
    present: BTreeMap<Id, usize>,
    absent: BTreeMap<Id, usize>,
    /// The latest final read of the whole set, if any.
    whole: Option<Observation>,
}

#[derive(Clone, Default)]
pub(super) struct Set<'a> {
    elements: IndexMap<&'a Value, Element, foldhash::fast::RandomState>,
    /// The initial elements of which no remove was invoked. Every read must contain them.
    initial: BTreeSet<Id>,
    /// The elements of which no remove was invoked, each with its witness. A fresh read after that must contain them.
    required: BTreeMap<Id, usize>,
    /// The reads of the whole set.
    reads: Vec<Observation>,
    final_reads: FinalReads,
    sessions: BTreeMap<usize, Session>,
}

impl<'a> Pass<'a> for Set<'a> {
    type Action = Action<'a>;

    fn new(history: &'a History) -> Result<Self, LogError> {
        let mut set = Set::default();
        for value in history.initial_elements()? {
            let id = set.id(value);
            set.elements[id].is_initial = true;
            set.initial.insert(id);
        }
        Ok(set)
    }

    fn parse(operation: &'a Operation) -> Result<Action<'a>, String> {
        let (argument, result) = (&operation.argument, &operation.result);
        let is_ok = operation.outcome == Outcome::Ok;
        let expected = |kind| format!("expected {kind} as the result, got {}", shown(result));
        match Function::of(operation) {
            Some(Function::Add) => Ok(Action::Add(argument)),
            Some(Function::Delete) => Ok(Action::Remove(argument)),
            Some(Function::Contains) => match result.as_bool() {
                None if is_ok => Err(expected("true or false")),
                found => Ok(Action::Contains(argument, found == Some(true))),
            },
            Some(Function::Read) => match elements(result) {
                None if is_ok => Err(expected("a list or a set")),
                found => Ok(Action::Read(found.unwrap_or_default())),
            },
            _ => Err(unknown_function(operation, "add, remove, contains or read")),
        }
    }

    fn is_read(action: &Action<'a>) -> bool {
        matches!(action, Action::Contains(..) | Action::Read(_))
    }

    fn advance(&mut self, steps: &[Step<'a>], options: Eventual) -> Result<(), Anomaly> {
        let index = steps.len() - 1;
        let step = &steps[index];
        let (scope, mut present) = match step.action {
            Action::Add(value) | Action::Remove(value) => {
                self.final_reads = FinalReads::default();
                let id = self.id(value);
                self.elements[id].steps.push(index);
                self.elements[id].has_unknown_update |= step.operation.outcome != Outcome::Ok;
                match step.action {
                    Action::Add(_) => self.add(id, steps),
                    _ => self.remove(id),
                }
                return Ok(());
            }
            Action::Contains(value, found) => {
                let id = self.id(value);
                self.elements[id].steps.push(index);
                (id..=id, Vec::from_iter(found.then_some(id)))
            }
            Action::Read(values) => (0..=Id::MAX, values.iter().map(|it| self.id(it)).collect()),
        };
        present.sort_unstable();
        let read = Observation {
            step: index,
            scope,
            present,
        };
        let process = &step.operation.process;
        self.check_possible(&read, process)?;
        if let Some(session) = step.session {
            self.check_later_adds(&read, steps)?;
            if options.read_your_writes {
                self.check_own_updates(session, &read, process)?;
            }
            if options.monotonic_reads {
                self.check_monotonic(session, &read, process)?;
            }
        }
        if step.is_fresh {
            self.check_complete(&read, steps)?;
        }
        if step.is_final {
            self.check_agreement(read.clone(), steps)?;
        }
        for id in &read.present {
            self.witness(*id, steps);
        }
        if let Action::Read(_) = step.action {
            self.reads.push(read);
        }
        Ok(())
    }

    fn add_own_update(&mut self, steps: &[Step<'a>], update: usize, session: usize) {
        match steps[update].action {
            Action::Add(value) => {
                let id = self.id(value);
                let session = self.sessions.entry(session).or_default();
                session.added.insert(id, update);
                session.trails.entry(id).or_default().own_adds += 1;
            }
            Action::Remove(value) if steps[update].cancels() => {
                let id = self.id(value);
                self.add_own_remove(id, update, session);
            }
            _ => {}
        }
    }

    /// Searches each element that has a remove. The pass is exact for the others.
    fn search(
        &self,
        steps: &[Step<'a>],
        options: Eventual,
        budget: &mut Budget<'_>,
    ) -> Result<Option<(usize, Anomaly)>, Stop> {
        let size: usize = self.reads.iter().map(|read| read.present.len()).sum();
        let pairs = budget.reserve + PAIRS_PER_ELEMENT * (size + steps.len());
        let mut pairs = budget.meter.work_limit(pairs);
        for (id, element) in self.elements.values().enumerate() {
            if element.removes == 0 || element.adds.is_empty() && !element.is_initial {
                continue;
            }
            let first = if element.is_initial {
                0
            } else {
                element.steps[0]
            };
            let reads = &self.reads[self.reads.partition_point(|read| read.step < first)..];
            let Some(left) = pairs.checked_sub(reads.len()) else {
                budget.is_exceeded = true;
                continue;
            };
            pairs = left;
            let items = self.project(id, reads, steps, options);
            let problem = Problem {
                items: Vec::from_iter(items.iter().map(|(at, found)| (&steps[*at], *found))),
                is_initial: element.is_initial,
                options,
            };
            let projected = Vec::from_iter(problem.items.iter().map(|(step, _)| *step));
            let search = |kept: &[bool], budget: &mut Budget<'_>| problem.search(kept, budget);
            if let Some(found) = budget.refute(&projected, &search)? {
                let (culprit, is_present) = items[found.culprit];
                let verb = if is_present == Some(true) {
                    "has"
                } else {
                    "lacks"
                };
                let anomaly = Anomaly {
                    message: format!(
                        "{} {verb} {}, which contradicts the other operations whether adds or removes win",
                        subject(&steps[culprit]),
                        self.name(id)
                    ),
                    causes: found.causes.iter().map(|at| items[*at].0).collect(),
                    minimal: found.minimal,
                };
                return Ok(Some((culprit, anomaly)));
            }
        }
        Ok(None)
    }
}

impl<'a> Set<'a> {
    fn id(&mut self, value: &'a Value) -> Id {
        let entry = self.elements.entry(value);
        let id = entry.index();
        entry.or_default();
        id
    }

    fn name(&self, id: Id) -> String {
        let (value, _) = self.elements.get_index(id).expect("ids are indices");
        shown(value)
    }

    /// Returns the indices of an element's operations in order, each with whether it found the element if it is a read.
    /// Leaves out the reads that can have the view of an earlier one.
    fn project(
        &self,
        id: Id,
        reads: &[Observation],
        steps: &[Step<'_>],
        options: Eventual,
    ) -> Vec<(usize, Option<bool>)> {
        let own = self.elements[id]
            .steps
            .iter()
            .map(|at| match steps[*at].action {
                Action::Contains(_, found) => (*at, Some(found)),
                _ => (*at, None),
            });
        let whole = reads.iter().map(|read| (read.step, Some(!read.lacks(id))));
        let mut items = Vec::from_iter(own.chain(whole));
        items.sort();
        /// The views that the later reads of a session can repeat.
        #[derive(Default)]
        struct Repeatable {
            /// Whether there is one without the element, and one with it.
            results: [bool; 2],
            /// The rank of the session's latest update.
            update: usize,
        }
        let mut sessions = BTreeMap::<Option<usize>, Repeatable>::new();
        items.retain(|&(at, found)| {
            let step = &steps[at];
            let session = sessions.entry(step.session).or_default();
            let is_needed =
                step.is_fresh || found.is_none_or(|found| !session.results[usize::from(found)]);
            let binds_session = match found {
                Some(_) => options.monotonic_reads,
                None => options.read_your_writes,
            };
            if binds_session && step.session.is_some() {
                session.results = [false; 2];
            }
            match found {
                None => session.update = step.rank,
                // The view lacks a deferred update, which the later reads may have to see.
                Some(_) if step.session.is_some() && step.rank < session.update => {}
                Some(found) => session.results[usize::from(found)] = true,
            }
            is_needed
        });
        items
    }

    /// Records that the last step added or found an element.
    fn witness(&mut self, id: Id, steps: &[Step<'_>]) {
        let index = steps.len() - 1;
        let element = &mut self.elements[id];
        let is_later = |other: usize| steps[other].operation.end() > steps[index].operation.end();
        if element.removes == 0 && element.witness.is_none_or(is_later) {
            element.witness = Some(index);
            self.required.insert(id, index);
        }
    }

    fn add(&mut self, id: Id, steps: &[Step<'_>]) {
        let index = steps.len() - 1;
        self.elements[id].adds.push(index);
        if steps[index].operation.outcome == Outcome::Ok {
            self.witness(id, steps);
        }
    }

    fn remove(&mut self, id: Id) {
        self.elements[id].removes += 1;
        self.required.remove(&id);
        self.initial.remove(&id);
    }

    /// Records the removal of an element if the session of the remove at `index` has seen all its adds.
    fn add_own_remove(&mut self, id: Id, index: usize, session: usize) {
        let element = &mut self.elements[id];
        let session = self.sessions.get_mut(&session);
        let Some(trail) = session.and_then(|session| session.trails.get_mut(&id)) else {
            return;
        };
        let adds = element.adds.len();
        let read = match trail.changes.first() {
            _ if trail.own_adds == adds => None,
            Some(read) if adds == 1 && !element.is_initial => Some(*read),
            _ => return,
        };
        trail.removal = Some(Removal {
            step: index,
            adds,
            read,
        });
        element.removal = trail.removal;
    }

    /// Returns the indices of the operations that prove an element's removal final, or `None` if a later add voided it.
    fn proof(&self, id: Id, removal: Option<Removal>) -> Option<Vec<usize>> {
        let adds = &self.elements[id].adds;
        let removal = removal.filter(|removal| removal.adds == adds.len())?;
        let mut causes = removal.read.map_or_else(|| adds.clone(), |read| vec![read]);
        causes.push(removal.step);
        Some(causes)
    }

    fn check_possible(&self, read: &Observation, process: &str) -> Result<(), Anomaly> {
        let mut initial = self.initial.range(read.scope.clone());
        if let Some(id) = initial.find(|id| read.lacks(**id)) {
            let message = format!(
                "process {process} did not read {}, which is in the initial set and was never removed",
                self.name(*id)
            );
            return Err(Anomaly::new(message, []));
        }
        for (at, id) in read.present.iter().enumerate() {
            let element = &self.elements[*id];
            let cause = if element.adds.is_empty() && !element.is_initial {
                ", but no add of it had been invoked, or every such add failed"
            } else if read.present.get(at + 1) == Some(id) {
                " more than once in one result"
            } else {
                continue;
            };
            let message = format!("process {process} read {}{cause}", self.name(*id));
            return Err(Anomaly::new(message, []));
        }
        Ok(())
    }

    /// Checks that no element of a read has only adds that its session invoked after it, at the same instant.
    fn check_later_adds(&self, read: &Observation, steps: &[Step<'_>]) -> Result<(), Anomaly> {
        let step = &steps[read.step];
        for id in &read.present {
            let element = &self.elements[*id];
            if !element.is_initial && element.adds.iter().all(|add| steps[*add].follows(step)) {
                let message = format!(
                    "process {} read {} before adding it",
                    step.operation.process,
                    self.name(*id)
                );
                return Err(Anomaly::new(message, element.adds.clone()));
            }
        }
        Ok(())
    }

    fn check_own_updates(
        &mut self,
        session: usize,
        read: &Observation,
        process: &str,
    ) -> Result<(), Anomaly> {
        let added = &mut self.sessions.entry(session).or_default().added;
        for (id, add) in Vec::from_iter(read.missing(added)) {
            if self.elements[id].removes == 0 {
                let message = format!(
                    "process {process} did not read {} after adding it: a violation of read-your-writes",
                    self.name(id)
                );
                return Err(Anomaly::new(message, [add]));
            }
            added.remove(&id);
        }
        for id in &read.present {
            let trail = self.sessions[&session].trails.get(id);
            if let Some(causes) = self.proof(*id, trail.and_then(|trail| trail.removal)) {
                let message = format!(
                    "process {process} read {} after removing it: a violation of read-your-writes",
                    self.name(*id)
                );
                return Err(Anomaly::new(message, causes));
            }
        }
        Ok(())
    }

    /// Checks that each appearance of an element has its own add, and each disappearance its own remove.
    fn check_monotonic(
        &mut self,
        session: usize,
        read: &Observation,
        process: &str,
    ) -> Result<(), Anomaly> {
        let session = self.sessions.entry(session).or_default();
        let appeared = read.present.iter().copied();
        let appeared = appeared.filter(|id| !session.present.contains_key(id));
        let disappeared = read.missing(&session.present).map(|(id, _)| id);
        for id in Vec::from_iter(disappeared.chain(appeared)) {
            let changes = &mut session.trails.entry(id).or_default().changes;
            let element = &self.elements[id];
            let (updates, change, update) = match session.present.remove(&id) {
                Some(_) => (element.removes, "disappear", "remove"),
                None => {
                    session.present.insert(id, read.step);
                    let adds = element.adds.len() + usize::from(element.is_initial);
                    (adds, "reappear", "add")
                }
            };
            if changes.len() / 2 >= updates {
                let causes = std::mem::take(changes);
                let message = format!(
                    "process {process} saw {} {change}, which no {update} explains: a violation of monotonic reads",
                    self.name(id)
                );
                return Err(Anomaly::new(message, causes));
            }
            changes.push(read.step);
        }
        Ok(())
    }

    /// Checks that a fresh read includes the updates that had succeeded or were observed before it began.
    fn check_complete(&self, read: &Observation, steps: &[Step<'_>]) -> Result<(), Anomaly> {
        let step = &steps[read.step];
        let is_earlier = |at: usize| steps[at].operation.precedes(step.operation);
        let mut lost = read
            .missing(&self.required)
            .filter(|(_, at)| is_earlier(*at));
        if let Some((id, witness)) = lost.next() {
            let verb = if steps[witness].is_read {
                "read"
            } else {
                "added"
            };
            let mut message = format!(
                "{} lacks {}, which was {verb} and never removed",
                subject(step),
                self.name(id)
            );
            if let more @ 1.. = lost.count() {
                message += &format!(", and {more} more");
            }
            return Err(Anomaly::new(message, [witness]));
        }
        for id in &read.present {
            let removal = self.elements[*id].removal;
            if let Some(causes) =
                self.proof(*id, removal.filter(|removal| is_earlier(removal.step)))
            {
                let message = format!(
                    "{} has {}, which a process removed after it had seen every add",
                    subject(step),
                    self.name(*id)
                );
                return Err(Anomaly::new(message, causes));
            }
        }
        Ok(())
    }

    fn check_agreement(
        &mut self,
        mut read: Observation,
        steps: &[Step<'_>],
    ) -> Result<(), Anomaly> {
        if !steps[read.step].is_settled {
            read.present
                .retain(|id| !self.elements[*id].has_unknown_update);
        }
        let earlier = &mut self.final_reads;
        let lacked = read.missing(&earlier.present).next();
        let lacked = lacked.map(|(id, step)| (id, step, read.step));
        let extra = read.present.iter().find_map(|id| {
            let whole = earlier.whole.as_ref().filter(|whole| whole.lacks(*id));
            let step = earlier.absent.get(id).or(whole.map(|whole| &whole.step))?;
            Some((*id, read.step, *step))
        });
        if let Some((id, with, without)) = lacked.or(extra) {
            let [one, other] = [with, without].map(|at| &steps[at].operation.process);
            let message = format!(
                "the final reads disagree: process {one} read {}, and process {other} did not",
                self.name(id)
            );
            return Err(Anomaly::new(message, [with.min(without)]));
        }
        let present = read.present.iter().map(|id| (*id, read.step));
        earlier.present.extend(present);
        if read.scope.start() != read.scope.end() {
            earlier.whole = Some(read);
        } else if read.present.is_empty() {
            earlier.absent.insert(*read.scope.start(), read.step);
        }
        Ok(())
    }
}

/// Names a read in a message.
fn subject(read: &Step<'_>) -> String {
    let kind = if read.is_final { "the final" } else { "a" };
    format!("{kind} read of process {}", read.operation.process)
}
