//! The input of validation: the log files of one run, and the options for reading them.

use std::fmt::{self, Display};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;
use std::sync::Arc;

use concord_search::readable::visible;
use serde::Serialize;
use serde_json::Value;

use super::event::Hidden;
use super::mapping::{Mapping, Rules};

/// The log files of one run. Each file is a node, unless a [`Mapping`] names the node of each line.
#[derive(Clone, Default)]
pub struct Log {
    pub(super) sources: Vec<(Arc<str>, Source)>,
    pub(super) rules: Rules,
    pub(super) translate: Option<Translate>,
    /// The number of expanded states after which the search switches to depth first, if it overrides the default.
    pub(super) max_visits: Option<usize>,
    pub(super) is_symmetric: bool,
    pub(super) is_strict: bool,
    /// The names of the omissions that the user intends.
    pub(super) allowed: Vec<String>,
}

type Translate = Arc<dyn Fn(&Value) -> Value + Send + Sync>;

/// The path or the contents of a log file. It is read a second time to diagnose a refused line.
#[derive(Clone)]
pub(super) enum Source {
    File(PathBuf),
    Bytes(Vec<u8>),
}

/// An error in reading or interpreting a log or a mapping file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {}", visible(place), visible(why))]
#[non_exhaustive]
pub struct LogError {
    /// The location of the error: the file name, and the line number if it is known.
    pub place: String,
    pub why: String,
}

impl LogError {
    /// Creates an error from its location and its reason.
    pub(crate) fn new(place: impl Display, why: impl Display) -> Self {
        LogError {
            place: place.to_string(),
            why: concord_trace::abridged(&why.to_string()),
        }
    }
}

/// The location of a line in a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Place {
    pub file: Arc<str>,
    /// The line number, from 1. For a span, its number within the file.
    pub line: u64,
    #[serde(skip)]
    unit: &'static str,
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} {}", visible(&self.file), self.unit, self.line)
    }
}

impl Place {
    pub(crate) fn new(file: &Arc<str>, line: u64, unit: &'static str) -> Self {
        let file = Arc::clone(file);
        Place { file, line, unit }
    }
}

impl Log {
    /// Creates a log from these files.
    pub fn files(paths: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        let paths = paths.into_iter().map(Into::into);
        paths.fold(Log::default(), |log, path: PathBuf| {
            log.file(&path.to_string_lossy(), &path)
        })
    }

    /// Adds a file, with a name for messages. It is read more than once, so it cannot be a pipe.
    #[must_use]
    pub fn file(mut self, name: &str, path: impl Into<PathBuf>) -> Self {
        self.sources.push((name.into(), Source::File(path.into())));
        self
    }

    /// Adds a file from its contents, with a name for messages.
    #[must_use]
    pub fn text(mut self, name: &str, lines: impl Into<Vec<u8>>) -> Self {
        self.sources
            .push((name.into(), Source::Bytes(lines.into())));
        self
    }

    /// Translates lines with a mapping. If the mapping declares no hidden steps, those of [`Log::hidden`] apply.
    #[must_use]
    pub fn mapped(mut self, Mapping(mut rules): Mapping) -> Self {
        if rules.hidden.kinds.is_empty() {
            rules.hidden = self.rules.hidden;
        }
        self.rules = rules;
        self
    }

    /// Translates lines with a function instead of a mapping's rules. The function returns an object with `kind`,
    /// `args`, `after` and so on.
    ///
    /// The function receives plain JSON: a `#map` is an object, a long integer is a string, and a long decimal is a
    /// float. A duplicated key has its last value, and the report has a warning.
    #[must_use]
    pub fn translated(
        mut self,
        translate: impl Fn(&Value) -> Value + Send + Sync + 'static,
    ) -> Self {
        self.translate = Some(Arc::new(translate));
        self
    }

    /// Allows up to `most` unlogged steps of these kinds before each line.
    #[must_use]
    pub fn hidden(mut self, kinds: impl IntoIterator<Item = impl Into<String>>, most: u16) -> Self {
        self.rules.hidden = Hidden {
            kinds: kinds.into_iter().map(Into::into).collect(),
            most,
        };
        self
    }

    /// Counts every model behavior that explains the log, however long that takes. By default, the search stops at the
    /// first one if there are many.
    #[must_use]
    pub fn exhaustive(mut self) -> Self {
        self.max_visits = Some(usize::MAX);
        self
    }

    /// Lets the log conform in spite of the [omission](crate::conformance::Validated::omissions) with this name, such as
    /// `skipped_text`.
    #[must_use]
    pub fn allow(mut self, name: impl Into<String>) -> Self {
        self.allowed.push(name.into());
        self
    }

    /// Makes a conforming log inconclusive if its report has a warning, such as a rule that applied to no line.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.is_strict = true;
        self
    }

    /// Searches depth first from the start, and stops at the first path that explains the log. By default, this follows
    /// only a breadth-first search that takes too long.
    #[must_use]
    pub fn depth_first(mut self) -> Self {
        self.max_visits = Some(0);
        self
    }

    /// Enables symmetry reduction with the model's representative (`Check::representative`). Lines may then give
    /// only kinds, and neither kinds nor line constraints may distinguish interchangeable nodes.
    #[must_use]
    pub fn symmetric(mut self) -> Self {
        self.is_symmetric = true;
        self
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.sources
            .iter()
            .map(|(name, _)| name.to_string())
            .collect()
    }
}

impl Source {
    pub(super) fn open(&self) -> io::Result<Box<dyn BufRead + '_>> {
        Ok(match self {
            Source::File(path) => Box::new(BufReader::new(File::open(path)?)),
            Source::Bytes(bytes) => Box::new(&bytes[..]),
        })
    }
}
