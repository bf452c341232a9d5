//! Assembles operations from the records of a history's files.

use std::collections::{HashMap, HashSet};
use std::io::BufRead;
use std::sync::Arc;

use concord_conformance::reached;
use concord_conformance::records::{self, Format, Item};
use concord_conformance::time::Time;
use concord_search::limits::Clock;
use serde_json::Value;

use super::field::{END, FUNCTION, PROCESS, START, TIME};
use super::keys;
use super::omissions::{Interval, Omissions};
use super::order::{self, Times};
use super::payload::{self, Payload};
use super::record::{Kind, Record, Taken};
use crate::gaps::Need;
use crate::values::{is_final_read, is_query};
use crate::{History, Limits, LogError, Operation, Outcome};

pub(super) struct Reader<'a> {
    history: History,
    /// The times of each operation in `history`.
    times: Vec<Times>,
    omissions: Omissions,
    has_intervals: bool,
    /// Whether the history has several files.
    is_merged: bool,
    /// The process names that earlier files use.
    taken_names: HashSet<String>,
    /// For each process of the current file, the index and the record of the invocation that awaits its completion.
    open: HashMap<String, (usize, Record)>,
    clock: Clock<'a>,
    max_memory: Option<usize>,
}

impl<'a> Reader<'a> {
    pub(super) fn new(limits: &'a Limits) -> Self {
        Reader {
            history: History::new(),
            times: Vec::new(),
            omissions: Omissions::default(),
            has_intervals: false,
            is_merged: false,
            taken_names: HashSet::new(),
            open: HashMap::new(),
            clock: Clock::start(limits),
            max_memory: limits.memory,
        }
    }

    /// Reads one file. `has_more` says whether others follow.
    pub(super) fn read(
        &mut self,
        name: &str,
        source: Box<dyn BufRead + '_>,
        has_more: bool,
    ) -> Result<(), LogError> {
        self.is_merged |= has_more;
        self.history.files.push(name.to_owned());
        let first = self.history.operations.len();
        let file: Arc<str> = name.into();
        let place = |number: u64, unit: &str| format!("{name}, {unit} {number}");
        for item in records::read(source, &Format::History, self.max_memory) {
            match item {
                Ok(Item::Record(record)) => {
                    let file = Arc::clone(&file);
                    self.add(Record { record, file })?;
                }
                Ok(Item::Torn { number, unit }) => self.history.torn.push(place(number, unit)),
                Ok(Item::Dropped { .. }) => self.history.ignored += 1,
                Err(failure) => {
                    let at = failure.at.map(|(number, unit)| place(number, unit));
                    return Err(LogError::new(at.as_deref().unwrap_or(name), failure.why));
                }
            }
        }
        let mut pending = Vec::from_iter(self.open.drain().map(|(_, invocation)| invocation));
        pending.sort_by_key(|(index, _)| *index);
        for (index, invocation) in pending {
            self.describe(index, invocation, None, None)?;
        }
        if has_more {
            let operations = self.history.operations[first..].iter();
            self.taken_names
                .extend(operations.map(|operation| operation.process.clone()));
        }
        Ok(())
    }

    pub(super) fn finish(self) -> Result<History, LogError> {
        let mut history = self.history;
        keys::split(&mut history.operations)?;
        self.omissions.review(&mut history)?;
        if self.has_intervals
            || self.is_merged
            || order::has_times_out_of_order(&history, &self.times)
        {
            order::by_time(&mut history, &self.times)?;
        }
        history.validate()?;
        Ok(history)
    }

    fn add(&mut self, mut record: Record) -> Result<(), LogError> {
        if let Some(stop) = self.clock.stop_growing() {
            return Err(record.error(format_args!("{} while reading", reached(stop))));
        }
        let mut process = record.process();
        match &process {
            Ok(Some(name)) if name == "nemesis" => {
                self.history.ignored += 1;
                return Ok(());
            }
            Ok(None) if self.is_merged => process = Ok(Some((*record.file).into())),
            _ => {}
        }
        let known = process.as_ref().ok().and_then(Option::as_ref);
        let name = known.map(|process| self.process_name(process, &record.file));
        let kind = record.kind()?;
        // An event may use the names of an interval's times for other data.
        let is_event = kind == Some(Kind::Invocation)
            || (kind.is_some()
                && name
                    .as_ref()
                    .is_some_and(|name| self.open.contains_key(name)));
        let start = match record.time(&START) {
            start if is_event && (start.is_err() || record.has(&TIME)) => None,
            start => start?,
        };
        match (start, kind, name) {
            (Some(start), _, name) => self.add_interval(record, name, process, kind, start),
            (None, None, _) => Err(record.error(
                "expected a \"type\" (invoke, ok, fail or info), or the times \"call\" and \"return\"",
            )),
            (None, _, None) => {
                process?;
                Err(record.error(format_args!("the event has no field {PROCESS}")))
            }
            (None, Some(Kind::Invocation), Some(name)) => self.invoke(record, name),
            (None, Some(Kind::Completion(outcome)), Some(name)) => self.complete(record, &name, outcome),
        }
    }

    /// Returns the name of a process in the history. Names are local to a file, since each client may number its own.
    fn process_name(&self, process: &Value, file: &str) -> String {
        let name = process
            .as_str()
            .map_or_else(|| process.to_string(), str::to_owned);
        if self.taken_names.contains(&name) {
            format!("{name} of {file}")
        } else {
            name
        }
    }

    fn add_interval(
        &mut self,
        mut record: Record,
        name: Option<String>,
        process: Taken<Value>,
        kind: Option<Kind>,
        start: Time,
    ) -> Result<(), LogError> {
        let mut operation = operation(&mut record, name.unwrap_or_else(|| "?".to_owned()))?;
        let has_end = END
            .names
            .iter()
            .any(|name| record.record.fields.contains_key(*name));
        let end = record.time(&END);
        let end = match kind {
            Some(Kind::Completion(Outcome::Ok)) => {
                let missing = || {
                    record.error(format_args!(
                        "the operation succeeded, but has no field {END}"
                    ))
                };
                Some(end?.ok_or_else(missing)?)
            }
            // Writers give a placeholder such as -1 to an operation that did not return.
            Some(Kind::Completion(_)) => {
                let end = end.unwrap_or_default();
                end.filter(|end| end.scale == start.scale && *end >= start)
            }
            _ => end?,
        };
        operation.outcome = match kind {
            Some(Kind::Completion(outcome)) => outcome,
            _ if end.is_some() => Outcome::Ok,
            _ => Outcome::Info,
        };
        let times = [Ok(Some(start)), Ok(end)];
        operation.invoked = record.event(&times[0]);
        operation.completed = end.map(|_| record.event(&times[1]));
        let process = process.unwrap_or_else(|error| {
            if is_query(&operation) {
                self.history
                    .add_gap(Need::InferredFinalReads, error.clone());
            }
            self.history.add_gap(Need::Sessions, error);
            None
        });
        let interval = Interval {
            process,
            has_type: kind.is_some(),
            start,
            has_end,
        };
        let completion = payload::split_result(&operation, &mut record);
        self.has_intervals = true;
        self.history.push(operation);
        self.times.push(times);
        self.describe(
            self.times.len() - 1,
            record,
            Some(completion),
            Some(&interval),
        )
    }

    fn invoke(&mut self, mut record: Record, process: String) -> Result<(), LogError> {
        if let Some((index, invocation)) = self.open.remove(&process) {
            // A client may give up on a read without logging that. The completion of an update may just be late.
            let earlier = &self.history.operations[index];
            if !is_query(earlier) {
                let place = earlier.place();
                return Err(record.error(format_args!(
                    "process {process} has not completed its operation at {place}; \
                     if the outcome is unknown, complete it with the type info"
                )));
            }
            self.describe(index, invocation, None, None)?;
        }
        let mut operation = operation(&mut record, process.clone())?;
        let time = record.time(&TIME);
        operation.invoked = record.event(&time);
        self.times.push([time, Ok(None)]);
        self.open
            .insert(process, (self.history.invoke(operation), record));
        Ok(())
    }

    fn complete(
        &mut self,
        mut record: Record,
        process: &str,
        outcome: Outcome,
    ) -> Result<(), LogError> {
        let Some((index, invocation)) = self.open.remove(process) else {
            return Err(record.error(format_args!(
                "process {process} completes an operation that it has not invoked; \
                 the record of a whole operation needs the time \"call\""
            )));
        };
        let operation = &self.history.operations[index];
        if record
            .function()?
            .is_some_and(|function| function != operation.function)
        {
            let place = operation.place();
            return Err(record.error(format_args!(
                "the function differs from the invocation at {place}"
            )));
        }
        let time = record.time(&TIME);
        let mut completed = record.event(&time);
        completed.position = self.history.end;
        self.times[index][1] = time;
        self.history.complete(index, outcome, ());
        self.history.operations[index].completed = Some(completed);
        self.describe(index, invocation, Some(record), None)
    }

    /// Sets the values of an operation. Its outcome is known by now, and decides which fields are needed.
    fn describe(
        &mut self,
        index: usize,
        mut invocation: Record,
        mut completion: Option<Record>,
        interval: Option<&Interval>,
    ) -> Result<(), LogError> {
        let marks = [Some(&mut invocation), completion.as_mut()];
        let marks = marks.map(|record| record.map_or(Ok(None), Record::final_mark));
        let has_final_mark = marks.iter().any(|mark| *mark != Ok(None));
        let operation = &mut self.history.operations[index];
        let payload = Payload::take(operation, &mut invocation, completion.as_mut())?;
        let records = [&invocation].into_iter().chain(&completion);
        let spare = Vec::from_iter(records.flat_map(Record::spare_fields));
        self.omissions
            .add(index, operation, &payload, has_final_mark, &spare);
        if let Some(interval) = interval {
            self.omissions
                .add_interval(index, operation, interval, &spare);
        }
        operation.key = payload.key.filter(|key| !key.is_null());
        operation.argument = payload.argument.into();
        operation.result = payload.result.into();
        operation.is_final = is_final_read(operation) || marks.contains(&Ok(Some(true)));
        if is_query(operation) {
            for error in marks.into_iter().filter_map(Result::err) {
                self.history.add_gap(Need::FinalMarks, error);
            }
        }
        Ok(())
    }
}

/// Returns the operation that a record invokes, without its times and values.
fn operation(record: &mut Record, process: String) -> Result<Operation, LogError> {
    let Some(function) = record.function()? else {
        return Err(record.error(format_args!("the operation has no field {FUNCTION}")));
    };
    Ok(Operation {
        process,
        function,
        file: Some(Arc::clone(&record.file)),
        ..Operation::new("", "", ())
    })
}
