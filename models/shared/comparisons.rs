//! Properties that only compare the code with a second implementation, and the steps of a check that omits them.
//!
//! A valid change of a protocol can violate a comparison. Under `--no-comparisons`, a step therefore goes on after one
//! has failed. If its reference then cannot follow the code, the path ends without a violation.

use std::cell::Cell;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};

use concord_search::invalid::is_endless;
use concord_search::model::{Bound, Bounds, NO_COMPARISONS, is_comparison};
use concord_search::panics::catch_panic;

/// Returns the statement of a comparison. No invariant may read its reference, which can be out of step.
#[macro_export]
macro_rules! comparison {
    ($statement:literal) => {
        concat!("Comparison with a reference: ", $statement)
    };
}
pub use comparison;

/// The maximum number of differences that one step ignores, because one of them may be all that ends a loop.
const MAX_IGNORED: u32 = 10_000;

/// The record of the running step.
#[derive(Clone, Copy, Default)]
struct Record {
    is_ignoring: bool,
    ignored: u32,
    /// Whether the latest violation is that of a comparison.
    is_difference: bool,
}

thread_local! {
    // The checks are spread over many functions of each model, which would all need a further argument.
    static RECORD: Cell<Record> = Cell::default();
}

/// Returns whether the running step goes on although the property with this statement has failed.
#[cold]
pub fn is_ignored(statement: &str) -> bool {
    let mut record = RECORD.get();
    let is_ignored = record.is_ignoring && record.ignored < MAX_IGNORED && is_comparison(statement);
    record.ignored += u32::from(is_ignored);
    RECORD.set(record);
    is_ignored
}

/// Records that the running step ends with a violation of the property with this statement.
pub(crate) fn record_violation(statement: &str) {
    RECORD.set(Record {
        is_difference: is_comparison(statement),
        ..RECORD.get()
    });
}

/// The result of a step, with the comparisons that have failed in it.
#[derive(Clone)]
pub struct Recorded<T> {
    pub result: T,
    record: Record,
}

impl<T> Recorded<T> {
    /// Runs a step, which may be nested in another one.
    pub fn run(is_ignoring: bool, step: impl FnOnce() -> T) -> Self {
        let outer = RECORD.replace(Record {
            is_ignoring,
            ..Record::default()
        });
        let result = step();
        let record = RECORD.replace(outer);
        Recorded { result, record }
    }

    /// Returns the result, as if the running step had computed it.
    pub fn repeat(self) -> T {
        RECORD.set(self.record);
        self.result
    }

    /// Returns whether the step has ended at a failed comparison, provided that it has ended with an error.
    pub(crate) fn is_difference(&self) -> bool {
        self.record.is_difference
    }
}

/// The relation between the code and its references on one path.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Agreement {
    #[default]
    InStep,
    /// A comparison has failed, and was ignored.
    OutOfStep,
    /// A reference cannot follow the code any further, which ends the path.
    Lost,
}

/// Hashes nothing for the default, so that the states of a check with comparisons keep their fingerprints.
impl Hash for Agreement {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if *self != Agreement::InStep {
            hasher.write_u8(*self as u8);
        }
    }
}

/// The setting `--no-comparisons` of a model. It is a bound, so that counterexamples and checkpoints record it.
#[derive(Default)]
pub struct Comparisons {
    pub are_ignored: bool,
    has_lost_path: AtomicBool,
}

impl Comparisons {
    /// Returns the bound that `--no-comparisons` sets, with its name.
    pub fn bound(&mut self) -> (&'static str, Bound<'_>) {
        let set = |to| {
            self.are_ignored = to > 0;
            Ok(())
        };
        (NO_COMPARISONS, Bound::by(set))
    }

    /// Adds the setting to a model's bounds, unless it is the default.
    pub(crate) fn add_to(&self, mut bounds: Bounds) -> Bounds {
        if self.are_ignored {
            bounds.insert(NO_COMPARISONS.to_owned(), 1.into());
        }
        bounds
    }

    /// Returns a model's restrictions, and a further one if a reference has ended a path.
    pub fn restrictions(&self, own: &[&str]) -> Vec<String> {
        let lost = "some paths ended early, because a reference could not follow the code";
        let lost = self.has_lost_path.load(Ordering::Relaxed).then_some(lost);
        own.iter().copied().chain(lost).map(str::to_owned).collect()
    }

    /// Takes a step, and returns its violation unless that is to be ignored.
    pub(crate) fn step<E>(
        &self,
        agreement: &mut Agreement,
        step: impl FnOnce() -> Result<(), E>,
    ) -> Option<E> {
        if !self.are_ignored {
            return step().err();
        }
        let Recorded { result, record } = Recorded::run(true, || catch_panic(step));
        if record.ignored > 0 {
            *agreement = Agreement::OutOfStep;
        }
        match result {
            Ok(Ok(())) => return None,
            Ok(Err(violation)) if !record.is_difference => return Some(violation),
            Err(message) if *agreement == Agreement::InStep || is_endless(&message) => {
                panic!("{message}")
            }
            // A reference that is out of step may panic, and the panic does not say whose fault it is.
            Ok(Err(_)) | Err(_) => {}
        }
        *agreement = Agreement::Lost;
        self.has_lost_path.store(true, Ordering::Relaxed);
        None
    }
}
