//! The serialized forms of deltas and summaries. Text formats list their contents, and binary ones [pack](super::packed) them.

use std::borrow::Cow;

use concord_base::wide::Wide;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::clock::{Cover, Prefix};
use super::delta::CounterDelta;
use super::group::{Entry, Group, Writer};
use super::packed::{Pack, Packer, Unpacker, is_packed, pack, unpack};
use super::ranges::{Name, Ranges};
use super::summary::{CounterSummary, Progress};
use crate::Direction;
use crate::transfer::Version;

/// The most bytes that bincode, postcard, CBOR or MessagePack adds to a packed delta or summary.
pub(super) const FRAME: usize = 32;

#[derive(Default, Serialize, Deserialize)]
#[serde(rename = "Group", deny_unknown_fields)]
struct ListedGroup<'a> {
    writer: String,
    entries: Vec<ListedEntry<'a>>,
    #[serde(
        default,
        skip_serializing_if = "is_default",
        deserialize_with = "only_in_text"
    )]
    covers: Ranges<Cover>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Entry", deny_unknown_fields)]
struct ListedEntry<'a> {
    /// This does not borrow from its input, because ciborium lends at most 4,096 bytes.
    key: Cow<'a, str>,
    direction: Direction,
    total: Wide,
    priority: Wide,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename = "Progress", deny_unknown_fields)]
struct ListedProgress {
    writer: String,
    /// The prefix of the first range.
    prefix: Option<Prefix>,
    digest: Option<Wide>,
    #[serde(
        default,
        skip_serializing_if = "is_default",
        deserialize_with = "only_in_text"
    )]
    ranges: Vec<(Name, Prefix)>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Reads a field that no binary format lists. Some of these cannot tell that a field is absent.
fn only_in_text<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    if deserializer.is_human_readable() {
        T::deserialize(deserializer)
    } else {
        Ok(T::default())
    }
}

impl CounterDelta {
    pub(super) fn packed(&self) -> String {
        let estimate = |group: &Group| 64 + group.keys.len() + 8 * group.entries.len();
        pack(self.0.iter().map(estimate).sum(), |out| out.list(&self.0))
    }

    fn from_listed(listed: Vec<ListedGroup<'_>>) -> Result<Self, String> {
        let groups: Vec<Group> = match &listed[..] {
            [only] if is_packed(&only.writer) && only.entries.is_empty() => {
                unpack(&only.writer, |input| input.list())?
            }
            _ => Result::from_iter(listed.into_iter().map(ListedGroup::parse))?,
        };
        if !groups.is_sorted_by(|a, b| a.writer < b.writer) {
            return Err("the writers of a delta must be distinct and ascending".into());
        }
        groups.iter().try_for_each(Group::validate)?;
        Ok(Self(groups))
    }
}

impl<'a> ListedGroup<'a> {
    fn new(group: &'a Group) -> Self {
        let entries = group.iter().map(|((key, direction), version)| ListedEntry {
            key: key.into(),
            direction,
            total: Wide(version.total),
            priority: Wide(version.priority),
        });
        Self {
            writer: group.writer.text(),
            entries: entries.collect(),
            covers: group.covers.clone(),
        }
    }

    fn parse(self) -> Result<Group, String> {
        let entries = self.entries.iter().map(|entry| {
            let version = Version {
                priority: entry.priority.0,
                total: entry.total.0,
            };
            ((&*entry.key, entry.direction), version)
        });
        Ok(Group {
            covers: self.covers,
            ..Group::new(&Writer::parse(&self.writer)?, entries)
        })
    }
}

impl Serialize for CounterDelta {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() || self.is_empty() {
            return serializer.collect_seq(self.0.iter().map(ListedGroup::new));
        }
        serializer.collect_seq([ListedGroup {
            writer: self.packed(),
            ..ListedGroup::default()
        }])
    }
}

impl<'de> Deserialize<'de> for CounterDelta {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_listed(Vec::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Pack for Group {
    fn pack(&self, out: &mut Packer) {
        self.writer.pack(out);
        self.covers.pack(out);
        out.text(&self.keys);
        out.number(self.entries.len() as u64);
        out.column(&self.entries, |it| it.head);
        out.column(&self.entries, |it| it.version.total);
        out.column(&self.entries, |it| it.version.priority);
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        let writer = Writer::unpack(input)?;
        let covers = Ranges::unpack(input)?;
        let keys = input.text()?;
        let mut entries = vec![Entry::default(); input.len()?];
        input.column(&mut entries, |it| &mut it.head)?;
        input.column(&mut entries, |it| &mut it.version.total)?;
        input.column(&mut entries, |it| &mut it.version.priority)?;
        let mut start = 0_usize;
        for entry in &mut entries {
            entry.start = start;
            let end = start.checked_add(usize::try_from(entry.head >> 1).ok()?)?;
            start = keys.is_char_boundary(end).then_some(end)?;
        }
        (start == keys.len()).then(|| Self {
            writer,
            keys: keys.into(),
            entries,
            covers,
        })
    }
}

impl CounterSummary {
    pub(super) fn packed(&self) -> String {
        pack(64 * self.0.len(), |out| out.list(&self.0))
    }

    fn from_listed(listed: Vec<ListedProgress>) -> Result<Self, String> {
        let summary: Vec<Progress> = match &listed[..] {
            [only] if is_packed(&only.writer) => unpack(&only.writer, |input| input.list())?,
            _ => Result::from_iter(listed.into_iter().map(ListedProgress::parse))?,
        };
        if !summary.is_sorted_by(|a, b| a.writer < b.writer) {
            return Err("the writers of a summary must be distinct and ascending".into());
        }
        summary.iter().try_for_each(Progress::validate)?;
        Ok(Self(summary))
    }
}

impl ListedProgress {
    fn new(progress: &Progress) -> Self {
        Self {
            writer: progress.writer.text(),
            prefix: Some(progress.prefixes.first).filter(|it| *it != Prefix::NONE),
            digest: progress.digest.map(Wide),
            ranges: progress.prefixes.rest.clone(),
        }
    }

    fn parse(self) -> Result<Progress, String> {
        Ok(Progress {
            writer: Writer::parse(&self.writer)?,
            prefixes: Ranges {
                first: self.prefix.unwrap_or(Prefix::NONE),
                rest: self.ranges,
            },
            digest: self.digest.map(|digest| digest.0),
        })
    }
}

impl Serialize for CounterSummary {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() || self.0.is_empty() {
            return serializer.collect_seq(self.0.iter().map(ListedProgress::new));
        }
        serializer.collect_seq([ListedProgress {
            writer: self.packed(),
            ..ListedProgress::default()
        }])
    }
}

impl<'de> Deserialize<'de> for CounterSummary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::from_listed(Vec::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

impl Pack for Progress {
    fn pack(&self, out: &mut Packer) {
        self.writer.pack(out);
        self.prefixes.pack(out);
        self.digest.pack(out);
    }

    fn unpack(input: &mut Unpacker<'_>) -> Option<Self> {
        Some(Self {
            writer: Writer::unpack(input)?,
            prefixes: Ranges::unpack(input)?,
            digest: Option::unpack(input)?,
        })
    }
}
