//! Reads histories from files: Jepsen's events, or one record per operation with its time interval.

mod advice;
mod field;
mod keys;
mod late;
mod mapping;
mod omissions;
mod order;
mod payload;
mod reader;
mod record;
mod scans;

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use serde_json::Value;

pub(super) use self::advice::Advice;
pub use self::mapping::Mapping;
use self::reader::Reader;
use super::{History, Limits, LogError};
use crate::conformance::records::{self, Format, Item};

impl History {
    /// Reads the files of one run: JSON objects, a JSON array, EDN or Jepsen's text log. Several files are merged by time.
    /// Their process names are local, and a record without a process belongs to a process that is named after its file.
    ///
    /// # Errors
    ///
    /// If a file cannot be read, a record is malformed, or there is no operation. A field that only some verdicts need
    /// is reported by the checks.
    pub fn read(paths: impl IntoIterator<Item = impl AsRef<Path>>) -> Result<Self, LogError> {
        let limits = Limits::default();
        let mut reader = Reader::new(&limits, None);
        let mut paths = paths.into_iter().peekable();
        while let Some(path) = paths.next() {
            let name = path.as_ref().to_string_lossy();
            let file = File::open(&path).map_err(|why| LogError::new(&name, why))?;
            reader.read(
                &name,
                Box::new(BufReader::new(file)),
                paths.peek().is_some(),
            )?;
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
        Reader::new(limits, None).read_all(&mut sources.into_iter())
    }

    /// Reads a history like [`History::from_sources`], and translates its records with a mapping.
    ///
    /// # Errors
    ///
    /// As [`History::from_sources`], or if a record lacks a field that the mapping needs.
    pub fn from_mapped_sources<'a>(
        sources: impl IntoIterator<Item = (String, Box<dyn BufRead + 'a>)>,
        mapping: &Mapping,
        limits: &Limits,
    ) -> Result<Self, LogError> {
        Reader::new(limits, Some(mapping)).read_all(&mut sources.into_iter())
    }
}

/// Parses one value in JSON or EDN, as a history file would hold it. Returns `None` for any other text.
#[must_use]
pub fn parse_value(text: &str) -> Option<Value> {
    let parse = |record: String| {
        let source = Box::new(record.as_bytes());
        match &mut Vec::from_iter(records::read(source, &Format::History, None))[..] {
            [Ok(Item::Record(record))] if record.fields.len() == 1 => record.take("value").ok()?,
            _ => None,
        }
    };
    let json = format!("[{{\"value\": {text}}}]\n");
    parse(json).or_else(|| parse(format!("{{:value {text}\n}}\n")))
}
