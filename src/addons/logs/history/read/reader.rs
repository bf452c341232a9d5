//! Assembles operations from the records of a history's files.

use std::collections::{HashMap, HashSet};
use std::io::BufRead;
use std::sync::Arc;

use concord_search::limits::Clock;
use serde_json::Value;

use super::field::{END, FUNCTION, PROCESS, START, TIME};
use super::keys;
use super::late::LateArguments;
use super::mapping::{Mapping, Misfits};
use super::omissions::{Interval, Omissions};
use super::order::{Side, Times};
use super::payload::{self, Payload};
use super::record::{Kind, Record, Taken};
use super::scans::{self, Scan};
use crate::conformance::records::{self, Format, Item};
use crate::conformance::time::Time;
use crate::conformance::{ScannedRange, reached};
use crate::history::gaps::Need;
use crate::history::operation::ANONYMOUS;
use crate::history::values::{Function, is_final_read, is_query};
use crate::history::{Event, History, Limits, LogError, Operation, Outcome};

/// The process that injects faults in Jepsen.
const NEMESIS: &str = "nemesis";

pub(super) struct Reader<'a> {
    history: History,
    mapping: Option<&'a Mapping>,
    misfits: Misfits,
    times: Times,
    late_arguments: LateArguments,
    omissions: Omissions,
    scans: Vec<Scan>,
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
    pub(super) fn new(limits: &'a Limits, mapping: Option<&'a Mapping>) -> Self {
        let mut history = History::new();
        if let Some(mapping) = mapping {
            history.advice.is_mapped = true;
            history.counter_output = mapping.0.counter_output();
        }
        Reader {
            history,
            mapping,
            misfits: Misfits::default(),
            times: Times::default(),
            late_arguments: LateArguments::default(),
            omissions: Omissions::default(),
            scans: Vec::new(),
            has_intervals: false,
            is_merged: false,
            taken_names: HashSet::new(),
            open: HashMap::new(),
            clock: Clock::for_input(limits),
            max_memory: limits.memory,
        }
    }

    pub(super) fn read_all(
        mut self,
        sources: &mut dyn Iterator<Item = (String, Box<dyn BufRead + '_>)>,
    ) -> Result<History, LogError> {
        let mut sources = sources.peekable();
        while let Some((name, source)) = sources.next() {
            self.read(&name, source, sources.peek().is_some())?;
        }
        self.finish()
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
        let format = self
            .mapping
            .map_or(&Format::History, |mapping| mapping.0.format());
        for item in records::read(source, format, self.max_memory) {
            match item {
                Ok(Item::Record(record)) => self.add_record(Record::new(record, &file))?,
                Ok(Item::Torn { number, unit }) => self.history.torn.push(place(number, unit)),
                // Most lines of Jepsen's log are no operations.
                Ok(Item::Dropped { .. }) if matches!(format, Format::History | Format::Jepsen) => {
                    self.history.ignored += 1;
                }
                Ok(Item::Dropped { text, .. })
                    if self.mapping.is_some_and(|mapping| mapping.0.ignores(&text)) =>
                {
                    self.history.ignored += 1;
                }
                Ok(Item::Dropped {
                    number, unit, why, ..
                }) => {
                    self.misfits.skip(&place(number, unit), &why);
                }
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

    pub(super) fn finish(mut self) -> Result<History, LogError> {
        let mut history = self.history;
        self.late_arguments
            .accept_proposals(&mut history.operations);
        let has_pairs = keys::split(&mut history.operations)?;
        self.late_arguments.finish(&mut history, has_pairs);
        keys::flag_transactions(&mut history);
        let mut result = self.omissions.review(&mut history);
        if self.has_intervals || self.is_merged {
            result = result.and_then(|()| self.times.order(&mut history));
        } else if self.times.are_out_of_order {
            let note =
                "the events are ordered by their times, which contradict the order of the records";
            history.notes.push(note.to_owned());
            result = result.and_then(|()| self.times.order(&mut history));
        }
        result.map_err(|error| history.advice.add_to(error))?;
        if let Err(stop) =
            scans::add_omitted_keys(&self.scans, &mut history.operations, &self.clock)
        {
            let why = format_args!("{} while reading the scans", reached(stop));
            return Err(LogError::new(history.name(), why));
        }
        self.misfits.report(&mut history);
        history.validate()?;
        Ok(history)
    }

    /// Adds a record of a file, or the records that the mapping makes of it.
    fn add_record(&mut self, mut record: Record) -> Result<(), LogError> {
        self.make_room(&record)?;
        self.history.advice.sample(&record.record.fields);
        let process = record.record.fields.get("process");
        let is_nemesis = process.is_some_and(|name| name == NEMESIS);
        let Some(mapping) = self.mapping.filter(|_| !is_nemesis) else {
            return self
                .add(record)
                .map_err(|error| self.history.advice.add_to(error));
        };
        let mut fields = Value::Object(std::mem::take(&mut record.record.fields));
        let translations = mapping
            .0
            .translate(&mut fields, &mut self.misfits.optional_fields);
        let own = fields.as_object().expect("the mapping only adds fields");
        for translation in translations.map_err(|why| record.error(why))? {
            match translation {
                Some(mut translation) => {
                    let range = translation.range.take();
                    let index = self.history.operations.len();
                    self.make_room(&record)?;
                    let added = self.add(record.with_fields(mapping.merge(translation, own)));
                    added.map_err(|error| self.history.advice.add_to(error))?;
                    if let Some(range) = range {
                        self.add_scan(&record, index, range)?;
                    }
                }
                None => self.history.ignored += 1,
            }
        }
        Ok(())
    }

    /// Records the range of a scan, whose first read was just added with the index `read`.
    fn add_scan(
        &mut self,
        record: &Record,
        read: usize,
        range: ScannedRange,
    ) -> Result<(), LogError> {
        // An operation that consists of two events has no key until it completes.
        let is_whole_read = |operation: &&Operation| {
            Function::of(operation) == Some(Function::Read) && operation.key.is_some()
        };
        let Some(operation) = self.history.operations.get(read).filter(is_whole_read) else {
            return Err(record
                .error("a scan must be a `read` or `get` with the times \"call\" and \"return\""));
        };
        if operation.outcome == Outcome::Ok {
            self.scans.push(Scan { read, range });
        }
        Ok(())
    }

    /// Makes room for the operation of a record. Fails if a limit is reached.
    fn make_room(&mut self, record: &Record) -> Result<(), LogError> {
        let reserved = self.clock.reserve(&mut self.history.operations, 1);
        let reserved = reserved.and_then(|()| self.times.reserve(&self.clock));
        match reserved.err().or_else(|| self.clock.stop_growing()) {
            Some(stop) => Err(record.error(format_args!("{} while reading", reached(stop)))),
            None => Ok(()),
        }
    }

    fn add(&mut self, mut record: Record) -> Result<(), LogError> {
        let mut process = record.process();
        match &process {
            Ok(Some(name)) if name == NEMESIS => {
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
        let mut operation = operation(&mut record, name.unwrap_or_else(|| ANONYMOUS.to_owned()))?;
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
        let index = self.history.operations.len();
        operation.invoked = self.event(&record, index, Side::Invocation, Ok(Some(start)));
        if end.is_some() {
            operation.completed = Some(self.event(&record, index, Side::Completion, Ok(end)));
        }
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
        self.describe(index, record, Some(completion), Some(&interval))
    }

    /// Records the time of an event of the operation with this index, and returns the event without its position.
    fn event(&mut self, record: &Record, index: usize, side: Side, time: Taken<Time>) -> Event {
        let known = time.as_ref().ok().and_then(Option::as_ref);
        let event = Event {
            position: 0,
            time: known.and_then(|time| time.to_number()),
            line: Some(record.record.number),
        };
        self.times.add(index, side, time);
        event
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
        let index = self.history.operations.len();
        operation.invoked = self.event(&record, index, Side::Invocation, time);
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
        let mut completed = self.event(&record, index, Side::Completion, time);
        completed.position = self.history.end;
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
            self.omissions.add_interval(
                index,
                operation,
                interval,
                payload.result.as_ref(),
                &spare,
            );
        }
        operation.key = payload.key.filter(|key| !key.is_null());
        operation.argument = payload.argument.into();
        operation.result = payload.result.into();
        operation.is_result_implied = payload.is_result_implied;
        if let Value::Array(elements) = &mut operation.result {
            elements.shrink_to_fit();
        }
        if let Some(late) = payload.late {
            self.late_arguments.add(index, operation, late);
        }
        operation.is_final = is_final_read(operation) || marks.contains(&Ok(Some(true)));
        if is_query(operation) {
            for error in marks.into_iter().filter_map(Result::err) {
                self.history.add_gap(Need::FinalMarks, error);
            }
        }
        for record in [invocation].into_iter().chain(completion) {
            for conflict in record.conflicts {
                self.omissions
                    .add_conflict(index, conflict, &mut self.history);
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
