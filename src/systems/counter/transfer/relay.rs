//! The rule by which a replica relays only the changes that a peer does not get from their writer (CTR-40).
//!
//! Each replica reports its *sources* to its peers: the writers from which it receives directly. A sender omits the
//! entries of its receiver's sources. If the receiver loses one of them, the sender makes up for that with a pass.
//! A replica withdraws a source whose link is weak (CTR-44), so that its peers relay as if the link were dead.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use super::entries::Entries;
use super::message::{Message, RangeDigest};
use super::replica::Incarnation;

/// The last two segments of the store keys that one process writes, each with a leading slash.
pub(super) type WriterSuffix = Arc<str>;

/// A replica's own writer, and its sources.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Report {
    pub(super) writer: WriterSuffix,
    pub(super) sources: Vec<WriterSuffix>,
}

impl Report {
    /// Encodes the report as ranges that end before they begin, which a receiver that knows no reports just answers.
    pub(super) fn message(&self) -> Message {
        let writers = std::iter::once(&self.writer).chain(&self.sources);
        let range = |writer: &WriterSuffix| RangeDigest {
            first: writer.to_string(),
            last: String::new(),
            len: 0,
            digest: [0; 16],
        };
        Message::Compare(writers.map(range).collect())
    }

    /// Decodes the ranges of a message, if they are a report.
    pub(super) fn decode(ranges: &[RangeDigest]) -> Option<Self> {
        let (own, sources) = ranges.split_first()?;
        let writer = |range: &RangeDigest| range.first.as_str().into();
        (own.first > own.last).then(|| Self {
            writer: writer(own),
            sources: sources.iter().map(writer).collect(),
        })
    }
}

/// A process that is no source for some time, because its link was slow or has broken.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Bypass {
    pub(super) peer: Incarnation,
    pub(super) remaining: Duration,
}

/// The sources of one receiver.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Sources(Vec<Source>);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Source {
    writer: WriterSuffix,
    has_omitted: bool,
}

impl Sources {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the changes that no source wrote.
    pub(super) fn omit<'a>(&mut self, changes: &'a Entries) -> Cow<'a, Entries> {
        if self.is_empty() {
            return Cow::Borrowed(changes);
        }
        let mut kept = Entries::default();
        for (key, version) in changes.iter() {
            let mut sources = self.0.iter_mut();
            match sources.find(|source| key.ends_with(&*source.writer)) {
                Some(source) => source.has_omitted = true,
                None => kept.push(key, version),
            }
        }
        Cow::Owned(kept)
    }

    /// Replaces the sources. Returns whether the receiver has lost one whose entries were omitted.
    pub(super) fn replace(&mut self, writers: &[WriterSuffix]) -> bool {
        let old = std::mem::take(&mut self.0);
        let mut omitted = old.iter().filter(|source| source.has_omitted);
        for writer in writers {
            self.0.push(Source {
                writer: Arc::clone(writer),
                has_omitted: omitted.clone().any(|source| source.writer == *writer),
            });
        }
        omitted.any(|source| !writers.contains(&source.writer))
    }
}
