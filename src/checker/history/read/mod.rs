//! Reads histories from files: Jepsen's events, or one record per operation with its time interval.

mod order;
mod record;

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;

use self::record::{Entry, Record};
use super::values::Function;
use super::{Event, History, Limits, LogError, Operation, Outcome};
use crate::conformance::reached;
use crate::conformance::records::{self, Format, Item};
use crate::search::limits::Clock;

impl History {
    /// Reads the files of one run: JSON Lines, a JSON array, EDN or Jepsen's text log. Several files are merged by time.
    ///
    /// # Errors
    ///
    /// If a file cannot be read, a record is malformed, or there is no operation.
    pub fn read(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<Self, LogError> {
        let (limits, mut reader) = (Limits::default(), Reader::default());
        let clock = Clock::start(&limits);
        for path in paths {
            let name = path.as_ref().to_string_lossy();
            let file = File::open(&path).map_err(|why| LogError::new(&name, why))?;
            reader.read(&name, Box::new(BufReader::new(file)), &clock)?;
        }
        reader.finish()
    }

    /// Parses a history from the contents of one file. `name` identifies the file in error messages.
    ///
    /// # Errors
    ///
    /// As [`History::read`].
    pub fn parse(name: &str, source: impl BufRead) -> Result<Self, LogError> {
        let source: Box<dyn BufRead> = Box::new(source);
        Self::from_sources([(name.to_owned(), source)], &Limits::default())
    }

    /// Reads a history from the named sources of one run, within the time and memory `limits`.
    ///
    /// # Errors
    ///
    /// As [`History::read`], or if a limit is reached.
    pub fn from_sources<'a>(
        sources: impl IntoIterator<Item = (String, Box<dyn BufRead + 'a>)>,
        limits: &Limits,
    ) -> Result<Self, LogError> {
        let (clock, mut reader) = (Clock::start(limits), Reader::default());
        reader.max_memory = limits.memory;
        for (name, source) in sources {
            reader.read(&name, source, &clock)?;
        }
        reader.finish()
    }
}

#[derive(Default)]
struct Reader {
    history: History,
    has_intervals: bool,
    max_memory: Option<usize>,
}

impl Reader {
    fn read(
        &mut self,
        name: &str,
        source: Box<dyn BufRead + '_>,
        clock: &Clock<'_>,
    ) -> Result<(), LogError> {
        self.history.files.push(name.to_owned());
        let file: Arc<str> = name.into();
        let place = |number: u64, unit: &str| format!("{name}, {unit} {number}");
        // Process names are local to a file.
        let mut open = HashMap::new();
        for item in records::read(source, &Format::History, self.max_memory) {
            match item {
                Ok(Item::Record(record)) => {
                    let at = || place(record.number, record.unit);
                    if let Some(stop) = clock.stop_growing() {
                        return Err(LogError::new(
                            at(),
                            format!("{} while reading", reached(stop)),
                        ));
                    }
                    let entry = Record(record.fields).entry(&file, record.number);
                    let added = entry.and_then(|entry| self.add(entry, &mut open));
                    added.map_err(|why| LogError::new(at(), why))?;
                }
                Ok(Item::Torn { number, unit }) => self.history.torn.push(place(number, unit)),
                Ok(Item::Dropped { .. }) => self.history.ignored += 1,
                Err(failure) => {
                    let at = failure.at.map(|(number, unit)| place(number, unit));
                    return Err(LogError::new(at.as_deref().unwrap_or(name), failure.why));
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, entry: Entry, open: &mut HashMap<String, usize>) -> Result<(), String> {
        let history = &mut self.history;
        match entry {
            Entry::Ignored => history.ignored += 1,
            Entry::Interval(operation) => {
                self.has_intervals = true;
                history.push(operation);
            }
            Entry::Invocation(operation) => {
                let index = history.operations.len();
                if let Some(earlier) = open.insert(operation.process.clone(), index) {
                    let earlier = &history.operations[earlier];
                    let (process, place) = (&earlier.process, earlier.place());
                    return Err(format!(
                        "process {process} has not completed its operation at {place}"
                    ));
                }
                history.invoke(operation);
            }
            Entry::Completion(completion) => {
                let process = &completion.process;
                let Some(index) = open.remove(process) else {
                    return Err(format!(
                        "process {process} completes an operation that it has not invoked"
                    ));
                };
                let operation = &mut history.operations[index];
                let is_other_key = completion.key.is_some() && completion.key != operation.key;
                if is_other_key || !["", &operation.function].contains(&&*completion.function) {
                    let place = operation.place();
                    return Err(format!(
                        "the function or key differs from the invocation at {place}"
                    ));
                }
                operation.is_final |= completion.is_final;
                let position = history.end;
                history.complete(index, completion.outcome, completion.result);
                history.operations[index].completed = Some(Event {
                    position,
                    ..completion.invoked
                });
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<History, LogError> {
        let history = &mut self.history;
        if self.has_intervals || history.files.len() > 1 || order::has_times_out_of_order(history) {
            order::by_time(history)?;
        }
        // Pairs alone may be values. A read has no argument of its own, so its pair must hold a key.
        let operations = || history.operations.iter();
        if operations().all(has_key_in_argument)
            && operations().any(|it| Function::of(it) == Some(Function::Read))
        {
            history.operations.iter_mut().try_for_each(split_key)?;
        }
        history.validate()?;
        Ok(self.history)
    }
}

/// Returns whether the argument has the form of Jepsen's independent tests: `[key, argument]`.
fn has_key_in_argument(operation: &Operation) -> bool {
    let Some([_, argument]) = operation.argument.as_array().map(Vec::as_slice) else {
        return false;
    };
    operation.key.is_none()
        && match Function::of(operation) {
            Some(Function::Read) => argument.is_null(),
            Some(Function::Cas) => argument.is_array(),
            _ => true,
        }
}

fn split_key(operation: &mut Operation) -> Result<(), LogError> {
    let key = operation.argument[0].take();
    operation.argument = operation.argument[1].take();
    let is_read =
        operation.outcome == Outcome::Ok && Function::of(operation) == Some(Function::Read);
    match operation.result.as_array_mut().map(Vec::as_mut_slice) {
        Some([echo, result]) if *echo == key => operation.result = Value::take(result),
        _ if is_read => {
            return Err(
                operation.error("expected the result [key, value] with the key of the invocation")
            );
        }
        _ => {}
    }
    operation.key = Some(key);
    Ok(())
}
