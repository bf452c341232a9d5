//! The result of checking a history.

use std::fmt::{self, Display};

use concord_conformance::reached;
use concord_search::readable::{counted, visible};
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::values::{Function, is_query};
use super::{Conformance, Convergence, History, Operation, Outcome, Stop};

/// The maximum number of operations of a violation that are printed.
const MAX_PRINTED: usize = 40;

/// The result of checking a history: the verdict, the counts, and any violation.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub files: Vec<String>,
    pub model: String,
    /// The property that was checked, such as `linearizable`.
    pub consistency: String,
    pub verdict: Conformance,
    pub counts: Counts,
    /// The file locations at which records are missing because the file ends within a record.
    pub torn: Vec<String>,
    pub violation: Option<Violation>,
    /// The number of final reads and unchecked keys, if eventual consistency was checked.
    pub convergence: Option<Convergence>,
    /// The limit that made the check inconclusive.
    #[serde(serialize_with = "serialize_limit")]
    pub limit: Option<Stop>,
    /// The number of keys for which the search for views ran out of its budget, so that a violation may remain.
    pub unfinished_keys: usize,
    /// Sentences that qualify the verdict, such as the reason why it is inconclusive.
    pub notes: Vec<String>,
    /// The notes that weaken a verdict of conformance, such as operations that were left out. A strict check fails if
    /// there is one.
    pub warnings: Vec<String>,
}

/// The numbers of operations in a history, and the size of the search that checked it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Counts {
    pub operations: usize,
    pub ok: usize,
    pub failed: usize,
    /// The number of operations that ended with `info` or never completed.
    pub unknown: usize,
    /// The number of records that are not client operations, such as those of Jepsen's nemesis.
    pub ignored: usize,
    /// The number of operations that a part of the check left out. The [notes](Report::notes) give the reasons.
    pub omitted: usize,
    /// The number of successful operations whose result was compared with the model, such as reads. A history without
    /// one cannot violate anything, so its check is inconclusive.
    pub constraining: usize,
    /// The number of keys, each of which is checked independently.
    pub partitions: usize,
    /// The number of search states visited.
    pub states: usize,
}

/// A sub-history that violates the checked consistency property on its own.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Violation {
    /// One sentence that states the error.
    pub message: String,
    pub key: Option<Value>,
    /// The operations that show the violation, in the order of invocation.
    pub operations: Vec<Operation>,
    /// The index in `operations` of the operation that cannot be explained.
    pub culprit: usize,
    /// Whether `operations` is fully minimized. It is `false` if minimization reached a limit.
    pub minimal: bool,
    /// The name of the anomaly, such as `WriteCORead`, if the check classifies it.
    pub pattern: Option<&'static str>,
    /// The relations between `operations` that lead to the contradiction, causes first.
    pub chain: Vec<Link>,
}

/// One step in the chain of causes of a [`Violation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct Link {
    /// The index of the cause in [`Violation::operations`].
    pub from: usize,
    /// The index of the effect in [`Violation::operations`].
    pub to: usize,
    pub relation: Relation,
}

/// The reason why one operation is ordered before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Relation {
    /// One process performed both, in this order.
    Session,
    /// The read returned the update's value, or shows its effect.
    ReadFrom,
    /// The read is final, so it sees the earlier update, or the updates that the earlier read saw.
    Final,
    /// A read saw both updates and ordered them this way.
    Arbitration,
}

impl Report {
    /// Creates the report of a check from its `result`: a violation, none, or the limit that ended it.
    /// `constraining` is [`Counts::constraining`].
    pub(super) fn new(
        history: &History,
        model: &str,
        consistency: &str,
        constraining: usize,
        result: Result<Option<Violation>, Stop>,
    ) -> Self {
        let count = |outcome| {
            let operations = history.operations.iter();
            operations.filter(|o| o.outcome == outcome).count()
        };
        let is_unrefuted = matches!(result, Ok(None));
        let vacuity = vacuity(history, constraining).filter(|_| is_unrefuted);
        Report {
            files: history.files.clone(),
            model: model.to_owned(),
            consistency: consistency.to_owned(),
            verdict: match &result {
                Err(_) => Conformance::Inconclusive,
                Ok(_) if !history.torn.is_empty() => Conformance::Incomplete,
                Ok(Some(_)) => Conformance::Refused,
                Ok(None) if vacuity.is_some() => Conformance::Inconclusive,
                Ok(None) => Conformance::Conforms,
            },
            counts: Counts {
                operations: history.operations.len(),
                ok: count(Outcome::Ok),
                failed: count(Outcome::Fail),
                unknown: count(Outcome::Info),
                ignored: history.ignored,
                omitted: history.omitted,
                constraining,
                ..Counts::default()
            },
            torn: history.torn.clone(),
            convergence: None,
            limit: result.as_ref().err().copied(),
            violation: result.ok().flatten(),
            unfinished_keys: 0,
            notes: Vec::from_iter(
                history
                    .notes
                    .iter()
                    .cloned()
                    .chain(vacuity.map(str::to_owned)),
            ),
            warnings: history.warnings.clone(),
        }
    }

    /// Returns whether the check ended without finding a violation.
    pub(super) fn is_unrefuted(&self) -> bool {
        self.violation.is_none() && self.limit.is_none()
    }

    pub(super) fn warn(&mut self, warning: String) {
        self.notes.push(warning.clone());
        self.warnings.push(warning);
    }

    /// Counts operations that the check left out. `describe` completes the warning from a phrase such as "2 operations".
    pub(super) fn omit(&mut self, count: usize, noun: &str, describe: fn(String) -> String) {
        if count > 0 {
            self.counts.omitted += count;
            self.warn(describe(counted(count, noun)));
        }
    }

    /// Counts the operations that are in no session, because they overlap an earlier one of their process.
    pub(super) fn omit_from_sessions(&mut self, count: usize) {
        self.omit(count, "operation", |operations| {
            format!("sessions omit {operations} that began before the previous one of the process had completed")
        });
    }

    pub(super) fn set_unfinished_keys(&mut self, keys: usize) {
        self.unfinished_keys = keys;
        if keys > 0 {
            self.warn(format!(
                "the exact search was cut short for {}: the other rules hold, but a violation may remain",
                counted(keys, "key")
            ));
        }
    }

    /// Asserts that the history conforms.
    ///
    /// # Panics
    ///
    /// Panics with the report's text if the history does not conform.
    #[track_caller]
    pub fn assert_conforms(&self) {
        assert!(self.verdict == Conformance::Conforms, "{self}");
    }
}

/// Returns the reason why the absence of a violation proves nothing about this history, if there is one.
fn vacuity(history: &History, constraining: usize) -> Option<&'static str> {
    let is_ok = |operation: &Operation| operation.outcome == Outcome::Ok;
    let mut final_reads = history.operations.iter().filter(|operation| {
        operation.is_final && (is_query(operation) || Function::of(operation).is_none())
    });
    if !history.operations.iter().any(is_ok) {
        Some("no operation succeeded, so nothing was checked")
    } else if constraining == 0 {
        Some("no read succeeded, so nothing was checked")
    } else if final_reads.clone().next().is_some() && !final_reads.any(is_ok) {
        Some("no read that is marked as final succeeded, so the final state was not checked")
    } else {
        None
    }
}

fn limit_name(limit: Stop) -> &'static str {
    match limit {
        Stop::States => "max_states",
        Stop::Time => "timeout",
        Stop::Memory => "memory",
        Stop::Interrupt => "interrupt",
    }
}

fn serialize_limit<S: Serializer>(limit: &Option<Stop>, serializer: S) -> Result<S::Ok, S::Error> {
    limit.map(limit_name).serialize(serializer)
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.files.is_empty() {
            write!(f, "{}: ", visible(&self.files.join(", ")))?;
        }
        let verdict = self.verdict.name();
        let (model, consistency) = (visible(&self.model), &self.consistency);
        writeln!(f, "{verdict} ({model}, {consistency}), {}", self.counts)?;
        for place in &self.torn {
            writeln!(f, "  records are missing at {}", visible(place))?;
        }
        if let Some(convergence) = &self.convergence {
            writeln!(f, "  {convergence}")?;
            if convergence.inferred && convergence.final_reads > 1 && self.counts.unknown > 0 {
                let advice = "mark the final reads to require agreement on unknown updates too";
                writeln!(f, "  {advice}")?;
            }
        }
        if let Some(limit) = self.limit {
            writeln!(f, "  {}", reached(limit))?;
        }
        for note in &self.notes {
            let is_warning = self.warnings.contains(note);
            let label = if is_warning { "warning: " } else { "" };
            writeln!(f, "  {label}{}", visible(note))?;
        }
        self.violation.iter().try_for_each(|v| v.fmt(f))
    }
}

impl Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {} ok",
            counted(self.operations, "operation"),
            self.ok
        )?;
        for (count, name) in [(self.failed, "failed"), (self.unknown, "unknown")] {
            if count > 0 {
                write!(f, ", {count} {name}")?;
            }
        }
        if self.ignored > 0 {
            write!(f, "; {} ignored", self.ignored)?;
        }
        if self.omitted > 0 {
            write!(f, "; {} not fully checked", self.omitted)?;
        }
        write!(f, "; {} constrained the verdict", self.constraining)
    }
}

impl Link {
    /// Returns how the effect follows from the cause, which it names by its number in the text report.
    fn explanation(self) -> String {
        let cause = self.from + 1;
        match self.relation {
            Relation::Session => format!("follows #{cause} in the same process"),
            Relation::ReadFrom => format!("reads from #{cause}"),
            Relation::Final => format!("is a final read after #{cause}"),
            Relation::Arbitration => format!("wins over #{cause}, as a read of both shows"),
        }
    }
}

impl Violation {
    /// Returns the message and the place of the culprit, as one sentence.
    pub(super) fn summary(&self) -> String {
        let place = self.operations[self.culprit].place();
        format!("{} ({place})", self.message)
    }

    /// Returns the column with an operation's number, which is empty unless the chain refers to operations.
    fn number(&self, index: usize) -> String {
        if self.chain.is_empty() {
            return String::new();
        }
        let width = self.operations.len().to_string().len();
        format!("#{:<width$} ", index + 1)
    }
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pattern = self.pattern.map(|pattern| format!("{pattern}: "));
        let message = visible(&self.message);
        writeln!(f, "  {}{message}", pattern.unwrap_or_default())?;
        let first = (self.culprit + 1).saturating_sub(MAX_PRINTED);
        let operations = self.operations.iter().enumerate();
        for (index, operation) in operations.skip(first).take(MAX_PRINTED) {
            let mark = if index == self.culprit { '>' } else { ' ' };
            let end = operation.deadline().map(|end| end.to_string());
            let start = operation.invoked.position;
            let span = format!("{start}..{}", end.unwrap_or_default());
            let process = visible(&operation.process);
            let number = self.number(index);
            write!(
                f,
                "  {mark} {number}{span:<12} process {process}: {operation}"
            )?;
            match operation.file {
                Some(_) => writeln!(f, "  ({})", visible(&operation.place()))?,
                None => writeln!(f)?,
            }
            for link in self.chain.iter().filter(|link| link.to == index) {
                let indent = number.len() + 18;
                writeln!(f, "{:indent$} {}", "", link.explanation())?;
            }
        }
        if let Some(more @ 1..) = self.operations.len().checked_sub(MAX_PRINTED) {
            writeln!(f, "    and {more} more")?;
        }
        if !self.minimal {
            writeln!(f, "  a smaller sub-history may exist")?;
        }
        Ok(())
    }
}
