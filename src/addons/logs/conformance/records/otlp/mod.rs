//! Reads OpenTelemetry's OTLP JSON: one export or several, of any size.
//!
//! An export lists resources, a resource lists scopes, and a scope lists spans, log records or metrics.

mod record;

use serde_json::Value;

use super::input::{Input, MAX_RECORD};
use super::json::Cursor;
use super::{Output, Position, Reader, Stop};
use record::{Context, Counts};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Signal {
    Traces,
    Logs,
    Metrics,
}

impl Signal {
    const ALL: [Signal; 3] = [Signal::Traces, Signal::Logs, Signal::Metrics];

    /// Returns the key under which an object of `level` lists its children.
    fn list(self, level: Level) -> &'static str {
        let keys = match self {
            Signal::Traces => ["resourceSpans", "scopeSpans", "spans"],
            Signal::Logs => ["resourceLogs", "scopeLogs", "logRecords"],
            Signal::Metrics => ["resourceMetrics", "scopeMetrics", "metrics"],
        };
        keys[level as usize]
    }
}

fn signal(key: &str) -> Option<Signal> {
    let mut signals = Signal::ALL.into_iter();
    signals.find(|signal| signal.list(Level::Export) == key)
}

/// Translates a key from before OTLP 0.15 to its current name. Other keys are returned unchanged.
fn current_name(key: &str) -> &str {
    match key {
        "instrumentationLibrary" => "scope",
        "instrumentationLibrarySpans" => "scopeSpans",
        "instrumentationLibraryLogs" => "scopeLogs",
        "instrumentationLibraryMetrics" => "scopeMetrics",
        key => key,
    }
}

pub(super) fn is_signal(key: &str) -> bool {
    signal(key).is_some()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Export,
    Resource,
    Scope,
}

impl Level {
    /// Returns the key of this level's header, `resource` or `scope`, which applies to all its children.
    fn header(self) -> Option<&'static str> {
        match self {
            Level::Export => None,
            Level::Resource => Some("resource"),
            Level::Scope => Some("scope"),
        }
    }
}

/// The parsing state of an open OTLP object: an export, a resource or a scope.
struct Frame {
    level: Level,
    /// Whether the cursor is inside this object's list of children.
    is_in_list: bool,
    header: Header,
    has_list: bool,
    has_other_key: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Header {
    Unseen,
    /// The `resource` or `scope` member comes after the list of children, and was read by looking ahead.
    Ahead,
    Read,
}

pub(super) struct Exports<'a> {
    cursor: Cursor<'a>,
    frames: Vec<Frame>,
    signal: Signal,
    context: Context,
    counts: Counts,
}

impl<'a> Exports<'a> {
    pub(super) fn new(input: Input<'a>) -> Self {
        Exports {
            cursor: Cursor::new(input),
            frames: Vec::new(),
            signal: Signal::Traces,
            context: Context::default(),
            counts: Counts::default(),
        }
    }

    fn error(&self, why: impl Into<String>) -> Stop {
        Stop::at(self.cursor.input.line(), why)
    }

    fn enter(&mut self, level: Level, output: &mut Output) -> Result<(), Stop> {
        self.cursor
            .enter(b'{', "OTLP JSON, which has an object here")?;
        self.frames.push(Frame {
            level,
            is_in_list: false,
            header: Header::Unseen,
            has_list: false,
            has_other_key: false,
        });
        self.set_header(level, Value::Null, output)
    }

    fn set_header(&mut self, level: Level, header: Value, output: &mut Output) -> Result<(), Stop> {
        record::report_losses(&header, self.cursor.input.line(), output);
        let result = match level {
            Level::Export => Ok(()),
            Level::Resource => self.context.set_resource(header),
            Level::Scope => self.context.set_scope(header),
        };
        result.map_err(|why| self.error(why))
    }

    fn read_member(
        &mut self,
        frame: &mut Frame,
        key: &str,
        output: &mut Output,
    ) -> Result<(), Stop> {
        if frame.level == Level::Export {
            self.signal = signal(key).unwrap_or(self.signal);
        }
        let is_list = key == self.signal.list(frame.level);
        if is_list && self.cursor.peek()? != Some(b'n') {
            // JSON members have no order: sorted keys put `scope` after `logRecords`.
            if let (Some(name), Header::Unseen) = (frame.level.header(), frame.header)
                && let Some(header) = self.cursor.look_ahead(name)?
            {
                self.set_header(frame.level, header, output)?;
                frame.header = Header::Ahead;
            }
            (frame.is_in_list, frame.has_list) = (true, true);
            return self.cursor.enter(b'[', "OTLP JSON, which has a list here");
        }
        let line = self.cursor.input.line();
        let member = self.cursor.value()?;
        if frame.level.header() != Some(key) {
            frame.has_other_key |= !is_list;
            if member.as_array().is_some_and(|list| !list.is_empty()) {
                output.dropped(
                    line,
                    key,
                    format!("the unknown OTLP list `{key}` is not read"),
                );
            }
            return Ok(());
        }
        match std::mem::replace(&mut frame.header, Header::Read) {
            Header::Read => Err(self.error(format!("the field `{key}` is duplicated"))),
            Header::Ahead => Ok(()),
            Header::Unseen if frame.has_list => Err(self.error(format!(
                "`{key}` follows more of its records than fit into {} MiB or the memory limit: write it before them",
                MAX_RECORD >> 20
            ))),
            Header::Unseen => self.set_header(frame.level, member, output),
        }
    }

    fn read_record(&mut self, output: &mut Output) -> Result<(), Stop> {
        let record = self.cursor.value()?;
        let position = self.position();
        let result = match self.signal {
            Signal::Traces => self.context.span(record, &mut self.counts, output),
            Signal::Logs => self.context.log_record(record, &mut self.counts, output),
            Signal::Metrics => {
                output.dropped(position, "metrics", "metrics are not read".to_owned());
                self.counts.metrics += 1;
                Ok(())
            }
        };
        result.map_err(|why| Stop::at(position, why))
    }
}

impl Reader for Exports<'_> {
    fn advance(&mut self, output: &mut Output) -> Result<bool, Stop> {
        if self.context.span_event(&mut self.counts, output)? {
            return Ok(true);
        }
        let Some(mut frame) = self.frames.pop() else {
            if self.cursor.peek()?.is_none() {
                return Ok(false);
            }
            return self.enter(Level::Export, output).map(|()| true);
        };
        if frame.is_in_list {
            frame.is_in_list = self.cursor.has_next(b']')?;
            let child = frame.is_in_list.then_some(frame.level);
            self.frames.push(frame);
            match child {
                Some(Level::Export) => self.enter(Level::Resource, output)?,
                Some(Level::Resource) => self.enter(Level::Scope, output)?,
                Some(Level::Scope) => self.read_record(output)?,
                None => {}
            }
        } else if let Some(key) = self.cursor.next_key()? {
            self.read_member(&mut frame, current_name(&key), output)?;
            self.frames.push(frame);
        } else if frame.level == Level::Export && frame.has_other_key && !frame.has_list {
            return Err(self.error("no `resourceSpans` or `resourceLogs`, expected OTLP JSON"));
        }
        Ok(true)
    }

    fn position(&self) -> Position {
        match self.signal {
            Signal::Traces => (self.counts.spans + 1, record::SPAN),
            Signal::Logs => (self.counts.log_records + 1, record::LOG_RECORD),
            Signal::Metrics => (self.counts.metrics + 1, "metric"),
        }
    }
}
