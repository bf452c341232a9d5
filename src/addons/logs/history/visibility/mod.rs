//! Causal consistency, and eventual consistency of registers and key-value stores.
//!
//! A history conforms if each operation can be given a *view*, the set of updates that it sees, and the updates one
//! *arbitration order*, such that every result follows from its view. The levels differ only in what a view must contain.
//! With distinct written values, the least views are unique, and a history conforms exactly if it has none of the bad
//! patterns of Bouajjani, Enea, Guerraoui and Hamza, "On Verifying Causal Consistency", POPL 2017.

mod anomaly;
mod clock;
mod execution;
mod expiry;
mod graph;
mod register;
mod search;
mod set;
mod table;
mod views;

use std::time::Instant;

use self::execution::Execution;
use self::register::Registers;
use self::search::DataType;
use self::set::Sets;
use super::convergence::FinalReads;
use super::eventual::EXACT_SEARCH;
use super::meter::{Meter, remaining};
use super::values::{Function, is_mismatch};
use super::{Eventual, History, Limits, LogError, Model, Operation, Report, Violation};

/// The least memory that a check needs for each operation, and for each key.
const BYTES_PER_OPERATION: usize = 150;
const BYTES_PER_KEY: usize = 450;

/// The options of [`History::check_causal`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Causal {
    only_marked_final: bool,
}

impl Causal {
    /// Returns the default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Treats no read as final unless it is [marked](Operation::mark_final), even if no read is marked. A key then
    /// needs no final read.
    pub fn only_marked_final(mut self, enabled: bool) -> Self {
        self.only_marked_final = enabled;
        self
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Causal,
    Eventual(Eventual),
}

impl Level {
    fn has_sessions(self) -> bool {
        match self {
            Level::Causal => true,
            Level::Eventual(options) => options.has_sessions(),
        }
    }
}

impl History {
    /// Checks that a register, a key-value store or a set is causally convergent (CCv).
    ///
    /// Each process is a session, and causality spans all keys. Final reads are those of [`History::check_eventual`], but
    /// inferred ones that have not converged make the check inconclusive, because an update may still arrive.
    /// The check takes polynomial time if each result has one possible source, as with distinct written values.
    /// Otherwise it searches within the `limits`.
    ///
    /// # Errors
    ///
    /// If the model is a counter, the history is empty, or an operation does not belong to the model.
    pub fn check_causal(
        &self,
        model: Model,
        options: Causal,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        if model == Model::Counter {
            let why = "causal consistency is defined only for registers, key-value stores and sets";
            return Err(LogError::new(format_args!("model {model}"), why));
        }
        self.check_readings(true, limits, &|history, limits| {
            let started = Instant::now();
            let mut report = history.causal_report(model, options.only_marked_final, limits)?;
            if !options.only_marked_final {
                report.require_final_reads();
            }
            let inferred = report.convergence.filter(|finals| finals.inferred && finals.final_reads > 0);
            let (Some(violation), Some(_)) = (&report.violation, inferred) else {
                return Ok(report);
            };
            // Causal consistency sets no deadline for an update to arrive, and nothing says that the run waited.
            let mut unsettled = history.causal_report(model, true, &remaining(limits, started))?;
            if unsettled.violation.is_none() {
                unsettled.convergence = inferred;
                unsettled.omit("no_convergence", &format!(
                    "the replicas had not converged by the last reads: {}; \
                     mark the final reads if the run waited for convergence, or else pass --only-marked-final",
                    violation.summary()
                ));
                unsettled.require_final_reads();
            }
            Ok(unsettled)
        })
    }

    fn causal_report(
        &self,
        model: Model,
        only_marked_final: bool,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        let started = Instant::now();
        let finals = FinalReads::new(self, only_marked_final);
        let (mut report, implies_eventual) = check(self, model, Level::Causal, &finals, limits)?;
        if implies_eventual || !report.is_unrefuted() {
            return Ok(report);
        }
        let sessions = Eventual::new().read_your_writes(true).monotonic_reads(true);
        let weaker = self.eventual_report(model, sessions, &finals, &remaining(limits, started))?;
        if weaker.is_unrefuted() {
            report.set_unfinished_keys(EXACT_SEARCH, weaker.unfinished_keys);
            return Ok(report);
        }
        Ok(Report {
            consistency: report.consistency,
            violation: weaker.violation.map(|violation| Violation {
                pattern: Some("NotEventuallyConsistent"),
                ..violation
            }),
            ..weaker
        })
    }
}

/// Checks eventual consistency of a register or a key-value store.
pub(super) fn check_eventual(
    history: &History,
    model: Model,
    options: Eventual,
    finals: &FinalReads,
    limits: &Limits,
) -> Result<Report, LogError> {
    let (report, _) = check(history, model, Level::Eventual(options), finals, limits)?;
    Ok(report)
}

/// Returns the report, and whether its views also obey the rules of eventual consistency with session guarantees. They
/// need not if a successful operation is outside its causal session.
fn check(
    history: &History,
    model: Model,
    level: Level,
    finals: &FinalReads,
    limits: &Limits,
) -> Result<(Report, bool), LogError> {
    let mut meter = Meter::new(limits);
    let name = match level {
        Level::Causal => "causal".to_owned(),
        Level::Eventual(options) => options.name(),
    };
    // The tables below are built without a check of the limits.
    let bytes =
        BYTES_PER_OPERATION * history.operations().len() + BYTES_PER_KEY * finals.keys.len();
    if let Err(stop) = meter.reserve(bytes) {
        return Ok((
            Report::new(history, model.name(), &name, 0, Err(stop)),
            false,
        ));
    }
    let initial = Operation::new("", "", ());
    let execution = Execution::new(history, &initial, finals, level, |operation| match model {
        Model::Set => set::access(operation),
        _ => register::access(operation, model),
    })?;
    let data_type: Box<dyn DataType> = match model {
        Model::Set => Box::new(Sets::new(history.initial_elements()?, &execution)),
        _ => Box::new(Registers::new(history, &execution, model)),
    };
    let anomaly = search::find_anomaly(&execution, &*data_type, &mut meter);
    let is_inferred = matches!(&anomaly, Ok(Some(anomaly)) if anomaly.needs_final_read())
        && finals.convergence.inferred;
    let result = anomaly.map(|anomaly| Some(anomaly?.violation(&execution)));
    let reads = execution
        .nodes
        .iter()
        .filter(|node| node.is_read && node.is_certain);
    let mut report = Report::new(history, model.name(), &name, reads.count(), result);
    report.counts.partitions = finals.keys.len();
    report.counts.states = meter.states;
    report.convergence = Some(finals.convergence);
    if level.has_sessions() {
        report.omit_from_sessions(execution.overlapping);
    }
    if let Level::Eventual(options) = level
        && options.monotonic_reads
        && !options.read_your_writes
        && report.violation.is_none()
    {
        let note = "the writes of one process may take effect in any order; --read-your-writes also requires their order";
        report.notes.push(note.to_owned());
    }
    let mismatches = history.operations().iter().filter(|operation| {
        Function::of(operation) == Some(Function::Cas) && is_mismatch(operation)
    });
    if report.violation.is_none() {
        report.omit_operations("cas_mismatch", mismatches.count(), "cas operation", |operations| {
            format!("{operations} with a mismatch did not constrain the verdict; record a mismatch as failed")
        });
    }
    if is_inferred {
        let note = "the violation relies on an inferred final read; if the run does not wait for convergence, pass --only-marked-final";
        report.notes.push(note.to_owned());
    }
    Ok((
        report,
        execution.overlapping == 0 && !execution.has_optional,
    ))
}
