//! The definition in `docs/spec/consistency.md`, as a brute-force oracle that tries every view for every read.

use serde_json::Value;

use super::{Eventual, Model, Operation, Outcome};

/// A history of one key, and the options of its check.
#[derive(Clone, Debug)]
pub(super) struct Case {
    pub(super) model: Model,
    pub(super) options: Eventual,
    pub(super) initial: Value,
    pub(super) operations: Vec<Operation>,
}

pub(super) fn is_update(operation: &Operation) -> bool {
    matches!(&*operation.function, "add" | "remove")
}

/// Returns the key that orders the operations of one process. The line stands for the order of the records.
fn by_invocation(operation: &Operation) -> (u64, u64, Option<u64>) {
    let start = &operation.invoked;
    (start.position, operation.end(), start.line)
}

fn by_completion(operation: &Operation) -> (u64, (u64, u64, Option<u64>)) {
    (operation.end(), by_invocation(operation))
}

impl Case {
    /// Returns whether the history conforms if only the successful operations in `kept` count as successful.
    pub(super) fn allows(&self, kept: &[Operation]) -> bool {
        let elements = match self.model {
            Model::Counter => vec![None],
            _ => Vec::from_iter((0..3).map(|element| Some(Value::from(element)))),
        };
        elements.into_iter().all(|element| {
            let mut object = Object {
                case: self,
                element,
                updates: Vec::new(),
                reads: Vec::new(),
            };
            for operation in &self.operations {
                let entry = Entry {
                    operation,
                    is_successful: operation.outcome == Outcome::Ok && kept.contains(operation),
                    is_final: self.is_final(operation),
                    is_in_session: self.is_in_session(operation),
                };
                if object.element.is_some()
                    && operation.function != "read"
                    && object.element.as_ref() != Some(&operation.argument)
                {
                    continue;
                }
                if is_update(operation) && operation.outcome != Outcome::Fail {
                    object.updates.push(entry);
                } else if entry.is_successful {
                    object.reads.push(entry);
                }
            }
            object
                .reads
                .sort_by_key(|read| by_completion(read.operation));
            object.has_views(&mut Vec::new())
        })
    }

    /// Returns the updates that were invoked before a read completed, and did not fail.
    fn updates_before(&self, read: &Operation) -> impl Iterator<Item = &Operation> {
        self.operations.iter().filter(|update| {
            is_update(update)
                && update.outcome != Outcome::Fail
                && update.invoked.position <= read.end()
        })
    }

    fn is_final(&self, read: &Operation) -> bool {
        let has_ended = |update: &Operation| update.end() < read.invoked.position;
        if is_update(read) {
            return false;
        }
        if self.options.only_marked_final || self.operations.iter().any(|other| other.is_final) {
            return read.is_final && self.updates_before(read).all(has_ended);
        }
        self.operations.iter().all(|other| {
            if is_update(other) {
                return has_ended(other) || other.outcome == Outcome::Fail && !read.precedes(other);
            }
            let covers = other.function == "read" || other.argument == read.argument;
            !(other.process == read.process && covers && by_completion(other) > by_completion(read))
        })
    }

    fn is_in_session(&self, operation: &Operation) -> bool {
        let mut earlier = self.operations.iter().filter(|other| {
            other.process == operation.process && by_invocation(other) < by_invocation(operation)
        });
        operation.outcome == Outcome::Ok
            && earlier.all(|other| {
                other.end() <= operation.invoked.position || !self.is_in_session(other)
            })
    }
}

struct Entry<'a> {
    operation: &'a Operation,
    is_successful: bool,
    is_final: bool,
    is_in_session: bool,
}

impl Entry<'_> {
    fn is_earlier_in_session(&self, later: &Entry<'_>) -> bool {
        self.is_successful
            && self.is_in_session
            && later.is_in_session
            && self.operation.process == later.operation.process
            && by_invocation(self.operation) < by_invocation(later.operation)
    }
}

/// A counter, or one element of a set. A view has a bit for each of its `updates`.
struct Object<'a> {
    case: &'a Case,
    element: Option<Value>,
    updates: Vec<Entry<'a>>,
    reads: Vec<Entry<'a>>,
}

impl Object<'_> {
    /// Returns whether the remaining reads have views, given the `views` of the first reads.
    fn has_views(&self, views: &mut Vec<u32>) -> bool {
        let Some(read) = self.reads.get(views.len()) else {
            // A read may see a remove that follows a later read of the same instant, whose view is known only now.
            let mut reads = self.reads.iter().zip(&*views);
            return reads.all(|(read, view)| self.explains(read, *view, views));
        };
        let possible = self.select(|update| {
            let is_later = update.is_successful && read.is_earlier_in_session(update);
            !(read.operation.precedes(update.operation)
                || self.case.options.has_sessions() && is_later)
        });
        let Some(required) = self.required(read, views) else {
            return false;
        };
        (0..1 << self.updates.len()).any(|view| {
            if view & !possible != 0 || required & !view != 0 || !self.explains(read, view, views) {
                return false;
            }
            views.push(view);
            let has_views = self.has_views(views);
            views.pop();
            has_views
        })
    }

    fn select(&self, predicate: impl Fn(&Entry<'_>) -> bool) -> u32 {
        let bits = self.updates.iter().enumerate();
        bits.map(|(bit, update)| u32::from(predicate(update)) << bit)
            .sum()
    }

    /// Returns the updates that a read must see, or `None` if it disagrees with a marked final read of its round.
    fn required(&self, read: &Entry<'_>, views: &[u32]) -> Option<u32> {
        let options = self.case.options;
        let mut required = self.select(|update| {
            read.is_final && update.is_successful && update.operation.precedes(read.operation)
                || options.read_your_writes && update.is_earlier_in_session(read)
        });
        let round = |read: &Entry<'_>| {
            let is_marked = read.is_final && read.operation.is_final;
            is_marked.then(|| self.case.updates_before(read.operation).count())
        };
        for (other, view) in self.reads.iter().zip(views) {
            if read.is_final && other.operation.precedes(read.operation)
                || options.monotonic_reads && other.is_earlier_in_session(read)
            {
                required |= view;
            }
            if round(read).is_some()
                && round(read) == round(other)
                && self.result(read) != self.result(other)
            {
                return None;
            }
        }
        Some(required)
    }

    /// Returns the value of the counter, or how often the read has the element.
    fn result(&self, read: &Entry<'_>) -> i64 {
        match &read.operation.result {
            Value::Bool(is_present) => i64::from(*is_present),
            set @ Value::Array(_) => self.occurrences(set),
            value => value.as_i64().expect("an integer"),
        }
    }

    fn occurrences(&self, set: &Value) -> i64 {
        let elements = set.as_array().into_iter().flatten();
        let matches = elements.map(|element| i64::from(self.element.as_ref() == Some(element)));
        matches.sum()
    }

    fn explains(&self, read: &Entry<'_>, view: u32, views: &[u32]) -> bool {
        let result = self.result(read);
        let bits = self.updates.iter().enumerate();
        let seen = bits.filter(|(bit, _)| view >> bit & 1 == 1);
        let seen = seen.map(|(_, update)| update);
        if self.element.is_none() {
            let amounts = seen.filter_map(|update| update.operation.argument.as_i64());
            return result == self.case.initial.as_i64().unwrap_or(0) + amounts.sum::<i64>();
        }
        let adds = self.select(|update| update.operation.function == "add");
        let is_initial = self.occurrences(&self.case.initial) > 0;
        let mut live = view & adds;
        let mut is_initial_live = is_initial;
        for remove in seen.filter(|update| update.operation.function == "remove") {
            if remove.is_successful && remove.operation.result != false {
                live &= !self.seen_by_remove(remove, views);
                is_initial_live = false;
            }
        }
        let is_possible = match result {
            0 => view & !adds != 0 || view == 0 && !is_initial,
            1 => live != 0 || is_initial_live,
            _ => false,
        };
        let implies =
            |with: u32, other: u32| with & !other & adds == 0 && other & !with & !adds == 0;
        let mut others = self.reads.iter().zip(views);
        is_possible
            && others.all(|(other, other_view)| match (result, self.result(other)) {
                (1, 0) => !implies(view, *other_view),
                (0, 1) => !implies(*other_view, view),
                _ => true,
            })
    }

    fn seen_by_remove(&self, remove: &Entry<'_>, views: &[u32]) -> u32 {
        let options = self.case.options;
        if !options.read_your_writes {
            return 0;
        }
        let mut seen = self.select(|update| update.is_earlier_in_session(remove));
        for (read, view) in self.reads.iter().zip(views) {
            if options.monotonic_reads && read.is_earlier_in_session(remove) {
                seen |= view;
            }
        }
        seen
    }
}
