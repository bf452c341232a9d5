//! Checks the rules that every convergent set obeys, whether adds win, removes win or the last writer wins.
//!
//! Only an add makes an element appear, and only a remove makes it disappear. A remove that has seen every add wins.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use indexmap::IndexMap;
use serde_json::Value;

use super::{Anomaly, Eventual, Operation, Outcome, Pass};
use crate::history::operation::shown;
use crate::history::values::{Function, elements, unknown_function};

#[derive(Clone, Copy)]
pub(super) enum Action<'a> {
    Add(&'a Value),
    Remove(&'a Value),
    Contains(&'a Value, bool),
    Read(&'a [Value]),
}

type Step<'a> = super::Step<'a, Action<'a>>;

/// The index of an element in [`Set::elements`].
type Id = usize;

#[derive(Default)]
struct Element {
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
#[derive(Default)]
struct Trail {
    own_adds: usize,
    removal: Option<Removal>,
    /// The indices of the session's reads at which the element appeared and disappeared, alternately.
    changes: Vec<usize>,
}

#[derive(Default)]
struct Session {
    trails: BTreeMap<Id, Trail>,
    /// The elements that the session added itself, with the index of the add. Those that may have been removed are
    /// dropped.
    added: BTreeMap<Id, usize>,
    /// The elements that the session last read as present, each with the index of the read at which it appeared.
    present: BTreeMap<Id, usize>,
}

/// The elements that the final reads since the last update found present or absent.
#[derive(Default)]
struct FinalReads {
    present: BTreeMap<Id, usize>,
    absent: BTreeMap<Id, usize>,
    /// The latest final read of the whole set, if any.
    whole: Option<Observation>,
}

#[derive(Default)]
pub(super) struct Set<'a> {
    elements: IndexMap<&'a Value, Element, foldhash::fast::RandomState>,
    /// The elements that a final read must contain, with the index of a successful add: no remove of them was invoked.
    required: BTreeMap<Id, usize>,
    final_reads: FinalReads,
    sessions: BTreeMap<usize, Session>,
}

impl<'a> Pass<'a> for Set<'a> {
    type Action = Action<'a>;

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
                self.elements[id].has_unknown_update |= step.operation.outcome != Outcome::Ok;
                match step.action {
                    Action::Add(_) => self.add(id, index, step, options),
                    _ => self.remove(id, index, step, options),
                }
                return Ok(());
            }
            Action::Contains(value, found) => {
                let id = self.id(value);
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
            if options.read_your_writes {
                self.check_own_updates(session, &read, process)?;
            }
            if options.monotonic_reads {
                self.check_monotonic(session, &read, process)?;
            }
        }
        if step.is_final {
            self.check_complete(&read, process)?;
            self.check_agreement(read, steps)?;
        }
        Ok(())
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

    fn add(&mut self, id: Id, index: usize, step: &Step<'_>, options: Eventual) {
        let element = &mut self.elements[id];
        element.adds.push(index);
        if step.operation.outcome == Outcome::Ok && element.removes == 0 {
            self.required.insert(id, index);
        }
        if let Some(session) = step.session.filter(|_| options.read_your_writes) {
            let session = self.sessions.entry(session).or_default();
            session.added.insert(id, index);
            session.trails.entry(id).or_default().own_adds += 1;
        }
    }

    fn remove(&mut self, id: Id, index: usize, step: &Step<'_>, options: Eventual) {
        let element = &mut self.elements[id];
        element.removes += 1;
        self.required.remove(&id);
        // A remove that returns false says that it found nothing to remove.
        let is_effective = options.read_your_writes && step.operation.result != false;
        let session = step.session.filter(|_| is_effective);
        let session = session.and_then(|session| self.sessions.get_mut(&session));
        let Some(trail) = session.and_then(|session| session.trails.get_mut(&id)) else {
            return;
        };
        let adds = element.adds.len();
        let read = match trail.changes.first() {
            _ if trail.own_adds == adds => None,
            Some(read) if adds == 1 => Some(*read),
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
        for (at, id) in read.present.iter().enumerate() {
            let cause = if self.elements[*id].adds.is_empty() {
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
                    (element.adds.len(), "reappear", "add")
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

    /// Checks that a final read includes every successful update.
    fn check_complete(&self, read: &Observation, process: &str) -> Result<(), Anomaly> {
        let mut lost = read.missing(&self.required);
        if let Some((id, add)) = lost.next() {
            let mut message = format!(
                "the final read of process {process} lacks {}, which was added and never removed",
                self.name(id)
            );
            if let more @ 1.. = lost.count() {
                message += &format!(", and {more} more");
            }
            return Err(Anomaly::new(message, [add]));
        }
        for id in &read.present {
            if let Some(causes) = self.proof(*id, self.elements[*id].removal) {
                let message = format!(
                    "the final read of process {process} has {}, which a process removed after it had seen every add",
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
