//! The files of one run, read as the lines of each node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt::{self, Display};
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::iter;
use std::path::PathBuf;
use std::sync::Arc;

use concord_trace::{JsonLines, read_torn_text};
use serde::Serialize;
use serde_json::Value;

use super::event::{Event, Hidden};
use super::import::{self, Format};
use super::mapping::{Mapping, Rules, check_names};
use super::pattern::text;
use crate::readable::visible;

/// Most nodes of one run.
const MAX_NODES: usize = 256;

/// What a system wrote in one run: JSON Lines, a file for each node unless a [`Mapping`] tells nodes apart.
#[derive(Clone, Default)]
pub struct Log {
    sources: Vec<(Arc<str>, Source)>,
    pub(super) rules: Rules,
    translate: Option<Translate>,
}

type Translate = Arc<dyn Fn(&Value) -> Value + Send + Sync>;

/// Is read again to show a refusal.
#[derive(Clone)]
enum Source {
    File(PathBuf),
    Bytes(Vec<u8>),
}

/// A log or a mapping that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {}", visible(place), visible(why))]
#[non_exhaustive]
pub struct LogError {
    /// The file, and the line if one is at fault.
    pub place: String,
    pub why: String,
}

impl LogError {
    pub(super) fn new(place: impl Display, why: impl Display) -> Self {
        LogError {
            place: place.to_string(),
            why: why.to_string(),
        }
    }
}

/// Where a line stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Place {
    pub file: Arc<str>,
    /// From 1. Of a span, its number in the file.
    pub line: u64,
    #[serde(skip)]
    unit: &'static str,
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {} {}", visible(&self.file), self.unit, self.line)
    }
}

pub(super) struct Line {
    pub(super) place: Place,
    pub(super) event: Event,
    /// Empty where files tell nodes apart.
    node: String,
}

pub(super) enum Read {
    Line(Box<Line>),
    Ignored,
    /// A file ends within this line.
    Torn(Place),
}

pub(super) type Reader<'a> = Box<dyn Iterator<Item = Result<Read, LogError>> + 'a>;

impl Log {
    /// These files.
    pub fn files(paths: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        let paths = paths.into_iter().map(Into::into);
        paths.fold(Log::default(), |log, path: PathBuf| {
            log.file(&path.to_string_lossy(), &path)
        })
    }

    /// One more file, under a name for messages. It is read more than once, so it cannot be a pipe.
    #[must_use]
    pub fn file(mut self, name: &str, path: impl Into<PathBuf>) -> Self {
        self.sources.push((name.into(), Source::File(path.into())));
        self
    }

    /// One more file, by what it holds.
    #[must_use]
    pub fn text(mut self, name: &str, lines: impl Into<Vec<u8>>) -> Self {
        self.sources
            .push((name.into(), Source::Bytes(lines.into())));
        self
    }

    /// Reads lines by a mapping. If that names no hidden steps, those of [`Log::hidden`] stay.
    #[must_use]
    pub fn mapped(mut self, Mapping(mut rules): Mapping) -> Self {
        if rules.hidden.kinds.is_empty() {
            rules.hidden = self.rules.hidden;
        }
        self.rules = rules;
        self
    }

    /// Reads lines by a function in place of rules. It gives what a line says: an object with `kind`, `args`, `after`
    /// and so on.
    #[must_use]
    pub fn translated(
        mut self,
        translate: impl Fn(&Value) -> Value + Send + Sync + 'static,
    ) -> Self {
        self.translate = Some(Arc::new(translate));
        self
    }

    /// Before each line, up to `most` steps of these kinds may happen without being logged.
    #[must_use]
    pub fn hidden(mut self, kinds: impl IntoIterator<Item = impl Into<String>>, most: u16) -> Self {
        self.rules.hidden = Hidden {
            kinds: kinds.into_iter().map(Into::into).collect(),
            most,
        };
        self
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.sources
            .iter()
            .map(|(name, _)| name.to_string())
            .collect()
    }

    /// The lines of each node, in its order.
    pub(super) fn readers(&self) -> Result<Vec<Reader<'_>>, LogError> {
        if self.rules.format == Format::Otlp {
            return self.spans();
        }
        let files = || {
            self.sources
                .iter()
                .map(|(name, source)| self.lines(name, source))
        };
        if self.rules.node.is_none() {
            self.check_nodes(self.sources.len())?;
            return Ok(files().collect());
        }
        let mut nodes = BTreeSet::new();
        for read in files().flatten() {
            if let Read::Line(line) = read? {
                nodes.insert(line.node);
                self.check_nodes(nodes.len())?;
            }
        }
        if nodes.is_empty() {
            return Ok(files().collect());
        }
        // Each reads all for itself, so that no line waits in memory for a node that is behind.
        let of_node = |(at, node): (usize, String)| -> Reader<'_> {
            Box::new(files().flatten().filter(move |read| match read {
                Ok(Read::Line(line)) => line.node == node,
                Ok(Read::Ignored) => at == 0,
                _ => true,
            }))
        };
        Ok(nodes.into_iter().enumerate().map(of_node).collect())
    }

    fn check_nodes(&self, nodes: usize) -> Result<(), LogError> {
        match nodes {
            ..=MAX_NODES => Ok(()),
            _ => Err(LogError::new(
                &self.sources[0].0,
                format!("its run has more than {MAX_NODES} nodes, which are the most"),
            )),
        }
    }

    fn lines<'a>(&'a self, name: &'a Arc<str>, source: &'a Source) -> Reader<'a> {
        let lines = match source.open().and_then(JsonLines::open) {
            Ok(lines) => lines,
            Err(error) => return Box::new(iter::once(Err(LogError::new(name, error)))),
        };
        Box::new(lines.map(move |read| {
            let (line, object) = read.map_err(|error| LogError::new(name, error))?;
            let place = Place {
                file: Arc::clone(name),
                line,
                unit: "line",
            };
            let mut object = match object {
                Err(flaw) if flaw.is_torn() => return Ok(Read::Torn(place)),
                object => object.map_err(|flaw| LogError::new(&place, flaw))?,
            };
            if self.rules.format == Format::Tracing {
                import::flatten_tracing(&mut object);
            }
            self.line(place, object.into(), String::new()).map(Read::of)
        }))
    }

    /// Exports are in no order, so all spans are sorted in memory: a span counts where it starts.
    fn spans(&self) -> Result<Vec<Reader<'_>>, LogError> {
        let (mut spans, mut torn) = (Vec::new(), Vec::new());
        for (name, source) in &self.sources {
            let (text, is_cut) = source
                .open()
                .and_then(read_torn_text)
                .map_err(|error| LogError::new(name, error))?;
            let (of_file, is_torn) =
                import::spans(&text).map_err(|why| LogError::new(name, why))?;
            let mut places = (1..).map(|line| Place {
                file: Arc::clone(name),
                line,
                unit: "span",
            });
            spans.extend(of_file.into_iter().zip(&mut places));
            torn.extend(places.next().filter(|_| is_cut || is_torn));
        }
        // An exporter that tries again repeats spans.
        let mut ids = HashSet::new();
        spans.retain(|(span, _)| ids.insert(span.id.clone()));
        spans
            .iter_mut()
            .for_each(|(span, _)| span.causes.retain(|cause| ids.contains(cause)));
        let causes: HashSet<_> = spans
            .iter()
            .flat_map(|(span, _)| span.causes.clone())
            .collect();
        spans.sort_by_key(|(span, _)| (span.start, Reverse(span.end), !causes.contains(&span.id)));
        let mut nodes = BTreeMap::from([(String::new(), Vec::new())]);
        for (span, place) in spans {
            let mut line = self.line(place, span.fields, span.service)?;
            line.event
                .sends
                .extend(causes.contains(&span.id).then(|| span.id.into()));
            line.event
                .receives
                .extend(span.causes.into_iter().map(Value::from));
            nodes
                .entry(line.node.clone())
                .or_default()
                .push(Read::of(line));
            self.check_nodes(nodes.len() - 1)?;
        }
        // What is missing may be of any node and any time, so it has a reader of its own.
        nodes
            .entry(String::new())
            .or_default()
            .extend(torn.into_iter().map(Read::Torn));
        Ok(nodes
            .into_values()
            .map(|lines| -> Reader<'_> { Box::new(lines.into_iter().map(Ok)) })
            .collect())
    }

    /// A line that is of this node unless the mapping says otherwise.
    fn line(&self, place: Place, mut fields: Value, node: String) -> Result<Line, LogError> {
        let named = self
            .rules
            .node
            .as_ref()
            .map(|node| self.rules.value(node.as_ref(), &fields));
        let event = match self.translate.as_ref().map(|translate| translate(&fields)) {
            Some(Value::Object(mut said)) => {
                check_names(said.keys()).and_then(|()| Event::read(&mut said))
            }
            Some(other) => Err(format!("it is translated to {other}, expected an object")),
            None => self.rules.event(&mut fields),
        };
        let event = event.map_err(|why| LogError::new(&place, why))?;
        let node = match named {
            Some(Ok(named)) => text(&named).into_owned(),
            Some(Err(why)) if !event.is_silent() => return Err(LogError::new(place, why)),
            _ => node,
        };
        Ok(Line { place, event, node })
    }
}

impl Read {
    fn of(line: Line) -> Self {
        if line.event.is_silent() {
            Read::Ignored
        } else {
            Read::Line(Box::new(line))
        }
    }
}

impl Source {
    fn open(&self) -> io::Result<Box<dyn BufRead + '_>> {
        Ok(match self {
            Source::File(path) => Box::new(BufReader::new(File::open(path)?)),
            Source::Bytes(bytes) => Box::new(&bytes[..]),
        })
    }
}
