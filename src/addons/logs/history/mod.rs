//! Checks recorded histories of concurrent operations for consistency.
//!
//! A [`History`] is built in code or read from files. [`History::check`] checks linearizability against a built-in
//! [`Model`], and [`History::check_with`] against any [`Sequential`] specification. [`History::check_causal`] and
//! [`History::check_eventual`] check the weaker levels that replicated data types promise.
//!
//! ```
//! # mod concord { pub use concord_logs::*; pub mod advanced { pub use concord_search::limits::Limits; } }
//! use concord::advanced::Limits;
//! use concord::conformance::Conformance;
//! use concord::history::{History, Model, Operation};
//!
//! let history = History::from_iter([
//!     Operation::new("a", "write", 1).during(0, 10).ok(()),
//!     Operation::new("b", "read", ()).during(2, 4).ok(1),
//!     Operation::new("c", "read", ()).during(6, 8).ok(()),
//! ]);
//! let report = history.check(Model::Register, &Limits::default())?;
//! assert_eq!(report.verdict, Conformance::Refused);
//! # Ok::<(), concord::conformance::LogError>(())
//! ```

mod convergence;
mod eventual;
mod evidence;
mod gaps;
mod inference;
mod linearizability;
mod meter;
mod models;
mod operation;
mod read;
mod readings;
mod report;
mod sequential;
mod vacuity;
mod values;
mod visibility;

pub use convergence::Convergence;
pub use eventual::Eventual;
pub use operation::{Event, Operation, Outcome};
pub use read::{Mapping, parse_value};
pub use report::{Counts, Link, Relation, Report, Violation};
pub use sequential::{Effect, Sequential};
pub use visibility::Causal;

use std::fmt::{self, Display};

use concord_search::limits::{Limits, Stop};
use concord_search::omission::Omission;
use concord_search::readable::visible;
use serde_json::Value;

use crate::conformance::value::canonicalize;
use crate::conformance::{Conformance, CounterOutput, LogError};

/// Stores the operations that clients performed in one run of a system, and checks their consistency.
///
/// Record the operations with [`invoke`](History::invoke) and [`complete`](History::complete), or read them from files.
/// Then call [`check`](History::check) for linearizability, or [`check_causal`](History::check_causal) or
/// [`check_eventual`](History::check_eventual) for a weaker level. The manual is `docs/use/running/histories.md`.
///
/// # Example
///
/// A read that begins after a write has completed must see that write. This read is stale, so the history is refused.
///
/// ```
/// # mod concord { pub use concord_logs::*; pub mod advanced { pub use concord_search::limits::Limits; } }
/// use concord::advanced::Limits;
/// use concord::conformance::Conformance;
/// use concord::history::{History, Model, Operation, Outcome};
///
/// let mut history = History::new();
/// history.set_initial(0);
/// let write = history.invoke(Operation::new("alice", "write", 1));
/// history.complete(write, Outcome::Ok, ());
/// let read = history.invoke(Operation::new("bob", "read", ()));
/// history.complete(read, Outcome::Ok, 0);
///
/// let report = history.check(Model::Register, &Limits::default())?;
/// assert_eq!(report.verdict, Conformance::Refused);
/// # Ok::<(), concord::conformance::LogError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct History {
    operations: Vec<Operation>,
    /// The real-time position for the next event, after all recorded ones.
    end: u64,
    files: Vec<String>,
    /// The number of records that are not client operations.
    ignored: usize,
    /// The number of lines and operations that no check can use, although they may matter.
    omitted: usize,
    /// The file locations at which records are missing because the file ends within a record.
    torn: Vec<String>,
    /// The value of every object before its first update. Null stands for the model's default.
    initial: Value,
    gaps: Vec<gaps::Gap>,
    /// The sentences for each report about how the files were interpreted.
    notes: Vec<String>,
    /// The parts of the files that no check can use.
    omissions: Vec<Omission>,
    /// The names of the omissions that the user intends.
    allowed: Vec<String>,
    counter_output: CounterOutput,
    /// The index and the invocation's argument of each update whose argument is the `value` of its completion.
    guessed_arguments: Vec<(usize, Value)>,
    /// The indices of the adds and subtractions whose invocation spells out null as its argument.
    null_amounts: Vec<usize>,
    advice: read::Advice,
}

impl History {
    /// Returns an empty history.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an operation whose invocation and completion times are already set by [`Operation::during`].
    pub fn push(&mut self, mut operation: Operation) {
        let values = [&mut operation.argument, &mut operation.result];
        (values.into_iter().chain(&mut operation.key)).for_each(canonicalize);
        self.end = self.end.max(operation.end().saturating_add(1));
        self.operations.push(operation);
    }

    /// Records an invocation after all earlier events, and returns its index for [`History::complete`].
    pub fn invoke(&mut self, mut operation: Operation) -> usize {
        operation.invoked.position = self.end;
        self.push(operation);
        self.operations.len() - 1
    }

    /// Records a completion after all earlier events.
    ///
    /// # Panics
    ///
    /// If no operation has this index.
    pub fn complete(&mut self, index: usize, outcome: Outcome, result: impl Into<Value>) {
        let operation = &mut self.operations[index];
        operation.outcome = outcome;
        operation.result = result.into();
        canonicalize(&mut operation.result);
        operation.completed = Some(Event::at(self.end));
        self.end = self.end.saturating_add(1);
    }

    /// Sets the value that every object of a built-in [`Model`] has before its first update.
    pub fn set_initial(&mut self, value: impl Into<Value>) {
        self.initial = value.into();
        canonicalize(&mut self.initial);
    }

    /// Sets what the integer result of a counter's update means under linearizability. By default, it is the new count.
    pub fn set_counter_output(&mut self, output: CounterOutput) {
        self.counter_output = output;
    }

    /// Lets the history conform in spite of the [omission](Report::omissions) with this name, such as `no_update`.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.allowed.push(name.into());
        self
    }

    /// Returns the operations in the order in which they were added or read.
    #[must_use]
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// Adds an omission to each report.
    fn omit(&mut self, name: impl Into<String>, message: String) {
        self.omissions.push(Omission::new(name, visible(&message)));
    }

    /// Returns the history's name in error messages.
    fn name(&self) -> String {
        match &self.files[..] {
            [] => "history".to_owned(),
            files => files.join(", "),
        }
    }

    /// Fails if the history is empty, or if an operation's positions contradict its outcome.
    fn validate(&self) -> Result<(), LogError> {
        if self.operations.is_empty() {
            return Err(LogError::new(
                self.name(),
                "the history has no client operations",
            ));
        }
        for operation in &self.operations {
            match &operation.completed {
                Some(completed) if completed.position < operation.invoked.position => {
                    return Err(operation.error("the operation completes before it is invoked"));
                }
                None if operation.outcome == Outcome::Ok => {
                    return Err(operation.error("the operation succeeded but has no completion"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

impl FromIterator<Operation> for History {
    fn from_iter<I: IntoIterator<Item = Operation>>(operations: I) -> Self {
        let mut history = History::new();
        for operation in operations {
            history.push(operation);
        }
        history
    }
}

/// A built-in data type. Operations with different keys act on independent objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Model {
    /// A register that is initially null: `read`, `write`, `cas` and `delete`.
    Register,
    /// A map whose values are initially null: `get`, `put`, `append`, `cas` and `delete`.
    Kv,
    /// A set that is initially empty: `add`, `remove`, `contains` and `read`.
    Set,
    /// An integer that is initially zero: `add`, `increment`, `decrement` and `read`.
    Counter,
}

impl Model {
    /// All built-in models.
    pub const ALL: &[Model] = &[Model::Register, Model::Kv, Model::Set, Model::Counter];

    /// Returns the model's name in lower case, such as `register`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Model::Register => "register",
            Model::Kv => "kv",
            Model::Set => "set",
            Model::Counter => "counter",
        }
    }
}

impl Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
