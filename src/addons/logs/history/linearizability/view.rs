//! Weakened copies of one object's history, which omit operations or outcomes. If a copy is not linearizable, neither
//! is the history.

use serde_json::Value;

use crate::history::{Effect, LogError, Operation, Outcome, Sequential};

#[derive(Clone, Copy)]
pub(super) struct Entry {
    /// The operation's index in the history.
    pub(super) operation: usize,
    pub(super) start: u64,
    /// The real-time position of the operation's completion, or `None` if its outcome is unknown or treated as unknown.
    pub(super) deadline: Option<u64>,
}

impl Entry {
    /// Returns the key that sorts successful operations by completion, or `None` if the outcome is unknown.
    pub(super) fn completion(&self) -> Option<(u64, u64, usize)> {
        Some((self.deadline?, self.start, self.operation))
    }

    pub(super) fn relaxed(self) -> Self {
        Entry {
            deadline: None,
            ..self
        }
    }
}

#[derive(Clone)]
pub(super) struct View<'a> {
    pub(super) operations: &'a [Operation],
    /// The operations, in the order of invocation.
    pub(super) entries: Vec<Entry>,
    /// The overwrite at which the start of the history was cut off, if any. After several cuts, its `deadline` is the
    /// latest of all their overwrites.
    pub(super) base: Option<Entry>,
}

impl<'a> View<'a> {
    pub(super) fn with(&self, entries: impl Iterator<Item = Entry>) -> Self {
        View {
            operations: self.operations,
            entries: entries.collect(),
            base: self.base,
        }
    }

    pub(super) fn call<S: Sequential>(
        &self,
        spec: &S,
        entry: &Entry,
    ) -> Result<Option<S::Call>, LogError> {
        let operation = &self.operations[entry.operation];
        let call = match (entry.deadline, operation.outcome) {
            (None, Outcome::Ok) => spec.call(&without_outcome(operation)).map(|call| {
                // An update whose result says that it changed nothing must not regain an effect.
                let is_read = |recorded| spec.effect(&recorded).is_read_only();
                call.filter(|_| !spec.call(operation).ok().flatten().is_some_and(is_read))
            }),
            _ => spec.call(operation),
        };
        call.map_err(|why| operation.error(why))
    }

    pub(super) fn effect<S: Sequential>(&self, spec: &S, entry: &Entry) -> Effect<S::State> {
        match self.call(spec, entry) {
            Ok(Some(call)) => spec.effect(&call),
            Ok(None) => Effect::ReadOnly,
            Err(_) => Effect::Any,
        }
    }

    /// Returns whether an operation is read-only, so that it can be left out without affecting any other.
    pub(super) fn is_read<S: Sequential>(&self, spec: &S, entry: &Entry) -> bool {
        match self.effect(spec, entry) {
            Effect::Any => self.effect(spec, &entry.relaxed()).is_read_only(),
            effect => effect.is_read_only(),
        }
    }

    /// Returns the history as it was known when `last` completed.
    pub(super) fn until(&self, last: &Entry) -> View<'a> {
        let invoked = self.entries.iter();
        let invoked = invoked.take_while(|entry| Some(entry.start) <= last.deadline);
        self.with(
            invoked.map(|entry| match entry.completion() > last.completion() {
                true => entry.relaxed(),
                false => *entry,
            }),
        )
    }

    /// Returns the suffix of the history from a successful overwrite on. Operations that completed before it are
    /// dropped. Concurrent ones that may have depended on those get an unknown outcome.
    pub(super) fn since<S: Sequential>(&self, spec: &S, overwrite: &Entry) -> View<'a> {
        let weaken = |entry: &Entry| match entry.deadline {
            Some(deadline) if deadline < overwrite.start => None,
            Some(_) if Some(entry.start) > overwrite.deadline => Some(*entry),
            Some(_) if !self.effect(spec, entry).is_total() => Some(entry.relaxed()),
            _ => Some(*entry),
        };
        let earlier = self.base.unwrap_or(*overwrite);
        let base = Entry {
            deadline: earlier.deadline.max(overwrite.deadline),
            ..std::cmp::max_by_key(earlier, *overwrite, |entry| entry.start)
        };
        View {
            base: Some(base),
            ..self.with(self.entries.iter().filter_map(weaken))
        }
    }

    /// Returns `entry` with its recorded outcome restored, unless that outcome may depend on operations that were cut
    /// off.
    pub(super) fn restored<S: Sequential>(&self, spec: &S, entry: &Entry, last: &Entry) -> Entry {
        let recorded = Entry {
            deadline: self.operations[entry.operation].deadline(),
            ..*entry
        };
        let is_inside = self
            .base
            .is_none_or(|base| base.deadline < Some(entry.start))
            && recorded.completion() <= last.completion();
        if is_inside || self.effect(spec, &recorded).is_total() {
            recorded
        } else {
            *entry
        }
    }

    /// Returns the successful overwrites that precede `last`, the latest invoked first.
    pub(super) fn overwrites_before<S: Sequential>(
        &self,
        spec: &S,
        last: &Entry,
    ) -> impl Iterator<Item = Entry> {
        self.entries.iter().rev().copied().filter(move |entry| {
            entry.deadline.is_some_and(|deadline| deadline < last.start)
                && self.effect(spec, entry).is_overwrite()
        })
    }
}

/// Returns an operation as if its outcome were unknown.
pub(super) fn without_outcome(operation: &Operation) -> Operation {
    Operation {
        process: operation.process.clone(),
        function: operation.function.clone(),
        key: operation.key.clone(),
        argument: operation.argument.clone(),
        result: Value::Null,
        outcome: Outcome::Info,
        is_final: operation.is_final,
        is_result_implied: false,
        invoked: operation.invoked.clone(),
        completed: None,
        file: operation.file.clone(),
    }
}
