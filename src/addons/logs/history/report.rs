//! The result of checking a history.

use std::fmt::{self, Display};

use concord_search::omission::{self, Omission};
use concord_search::readable::{counted, visible};
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::{Conformance, Convergence, History, Operation, Outcome, Stop};
use crate::conformance::reached;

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
    /// The number of keys for which a search reached its work limit, which makes the check inconclusive.
    pub unfinished_keys: usize,
    /// Sentences that qualify the verdict, such as the reason why it is inconclusive.
    pub notes: Vec<String>,
    /// The notes of a refusal that say which parts of the history were left out.
    pub warnings: Vec<String>,
    /// The parts of the history that the check has not exercised. Each makes it inconclusive, unless it is
    /// [allowed](History::allow).
    pub omissions: Vec<Omission>,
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
    /// The number of operations that a part of the check left out. The [omissions](Report::omissions) give the reasons.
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
    /// `constraining` is [`Counts::constraining`]. The verdict ignores omissions until [`Report::conclude`].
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
        Report {
            files: history.files.clone(),
            model: model.to_owned(),
            consistency: consistency.to_owned(),
            verdict: match &result {
                Err(_) => Conformance::Inconclusive,
                Ok(_) if !history.torn.is_empty() => Conformance::Incomplete,
                Ok(Some(_)) => Conformance::Refused,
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
            notes: history.notes.clone(),
            warnings: Vec::new(),
            omissions: history.omissions.clone(),
        }
    }

    /// Sets the final verdict: a history conforms only if every search has ended and every omission is `allowed`.
    pub(super) fn conclude(&mut self, allowed: &[String]) {
        omission::allow(&mut self.omissions, allowed);
        if self.verdict == Conformance::Refused {
            // Allowing an omission cannot change a refusal, but the omission may explain it.
            let omissions = self.omissions.drain(..).filter(|it| !it.is_allowed);
            self.warnings.extend(omissions.map(|it| it.message));
            self.notes.extend_from_slice(&self.warnings);
        }
        let is_whole = self.unfinished_keys == 0 && omission::are_allowed(&self.omissions);
        if self.verdict == Conformance::Conforms && !is_whole {
            self.verdict = Conformance::Inconclusive;
        }
    }

    /// Returns whether the check ended without finding a violation.
    pub(super) fn is_unrefuted(&self) -> bool {
        self.violation.is_none() && self.limit.is_none()
    }

    pub(super) fn has_omission(&self, name: &str) -> bool {
        self.omissions.iter().any(|omission| omission.name == name)
    }

    /// Adds an omission, unless the report has one of this name.
    pub(super) fn omit(&mut self, name: &str, message: &str) {
        if !self.has_omission(name) {
            self.omissions.push(Omission::new(name, visible(message)));
        }
    }

    /// Counts operations that the check left out. `describe` completes the message from a phrase such as "2 operations".
    pub(super) fn omit_operations(
        &mut self,
        name: &str,
        count: usize,
        noun: &str,
        describe: fn(String) -> String,
    ) {
        if count > 0 {
            self.counts.omitted += count;
            self.omit(name, &describe(counted(count, noun)));
        }
    }

    /// Counts the operations that are in no session, because they overlap an earlier one of their process.
    pub(super) fn omit_from_sessions(&mut self, count: usize) {
        self.omit_operations("overlapping_operations", count, "operation", |operations| {
            format!(
                "sessions omit {operations} that began before the previous one of the process had completed; \
                 give concurrent operations different processes"
            )
        });
    }

    /// Records that the named search has reached its work limit for a number of keys.
    pub(super) fn set_unfinished_keys(&mut self, search: &str, keys: usize) {
        self.unfinished_keys = keys;
        if keys > 0 {
            self.notes.push(format!(
                "{search} was cut short for {}, so a violation may remain; \
                 pass --timeout to search until then, or use shorter histories or more keys",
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
        for omission in &self.omissions {
            writeln!(f, "  {}", omission.to_string().replace('\n', "\n  "))?;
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
