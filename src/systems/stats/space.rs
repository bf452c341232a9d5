//! The keys of counters: text as in the spec, or small integers for models.

use std::borrow::Cow;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

pub use concord_counter::keys::Text;
use concord_merkle::driver::mixed;
use concord_merkle::key::{below, escape, floor, norm};
use concord_merkle::value::{Bytes, decode, encode};
use concord_merkle::{Block, Ids, SmallIds};
use serde::{Deserialize, Serialize};

use super::message::Stat;

/// The order of a key's parts (STA-2).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Layout {
    /// Keys are ordered as tweet, statistic, node, as upstream's README documents.
    Documented,
    /// Keys are written with the node first and read without it, so no read finds a write (T-1).
    Shipped,
}

/// Whether ids are escaped in keys, and which entries under its prefix a sum includes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Isolation {
    /// Ids are not escaped, and a sum includes entries at any depth, even those of other ids (T-18).
    AnyDepth,
    /// Ids are escaped, and a sum includes only the entries exactly one segment below its prefix.
    OwnEntries,
}

/// A key space: how keys are built and matched (STA-2), and how counts are encoded.
pub trait Space: Ids {
    /// The id of a tweet, a reply or a user.
    type Id: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The name of a node.
    type Node: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The key prefix of a read, built once per query.
    type View;

    /// Returns whether `id` is the empty id.
    fn is_empty(id: &Self::Id) -> bool;

    /// Returns the id under which a retweet of the user's own tweet is stored (`OwnRetweet::Prefixed`).
    fn own_retweet(tweet: &Self::Id) -> Self::Id;

    /// Returns the key under which `node` writes a statistic.
    fn key(format: Format, stat: Stat, id: &Self::Id, node: &Self::Node) -> Self::Key;

    /// Returns the prefix under which a statistic is read.
    fn view(format: Format, stat: Stat, id: &Self::Id) -> Self::View;

    /// Returns the smallest possible key under a prefix. All keys under the prefix follow it contiguously.
    fn floor(view: &Self::View) -> Self::Key;

    /// Returns the number of segments of `key` below a prefix: 1 for an entry of that counter, more for nested ids
    /// (T-18), and 0 if it is not under the prefix.
    fn depth(view: &Self::View, key: &Self::Key) -> usize;

    /// Encodes a count as a value (STA-3).
    fn encode(count: u64) -> Self::Value;

    /// Decodes the count in a value (STA-3).
    fn decode(value: &Self::Value) -> u64;
}

/// The format of a node's keys.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Format {
    /// The order of a key's parts.
    pub layout: Layout,
    /// Whether ids in keys are escaped.
    pub isolation: Isolation,
}

impl Format {
    fn segment(self, id: &str) -> Cow<'_, str> {
        match self.isolation {
            Isolation::AnyDepth => Cow::Borrowed(id),
            Isolation::OwnEntries => Cow::Owned(escape(id)),
        }
    }

    /// Returns the normalized key of a statistic without the node's name, in the layout that upstream shipped.
    fn data_key(self, stat: Stat, id: &str) -> String {
        norm(&format!("{}/{}", stat.path(), self.segment(id)))
    }
}

/// Text keys as in the specification, with any type of block address.
impl<A: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static> Space for Text<A> {
    type Id = Arc<str>;
    type Node = Arc<str>;
    type View = String;

    fn is_empty(id: &Arc<str>) -> bool {
        id.as_ref() == ""
    }

    fn own_retweet(tweet: &Arc<str>) -> Arc<str> {
        format!("RT:{tweet}").into()
    }

    fn key(format: Format, stat: Stat, id: &Arc<str>, node: &Arc<str>) -> Arc<str> {
        let key = match format.layout {
            Layout::Documented => {
                let (id, stat) = (format.segment(id), stat.segment());
                format!("/crdt/{id}/{stat}/{node}")
            }
            Layout::Shipped => format!("/crdt/{node}/{}", format.data_key(stat, id)),
        };
        norm(&key).into()
    }

    fn view(format: Format, stat: Stat, id: &Arc<str>) -> String {
        norm(&match format.layout {
            Layout::Documented => format!("/crdt/{}/{}", format.segment(id), stat.segment()),
            Layout::Shipped => format!("/crdt/{}", format.data_key(stat, id)),
        })
    }

    fn floor(prefix: &String) -> Arc<str> {
        floor(prefix).into()
    }

    fn depth(prefix: &String, key: &Arc<str>) -> usize {
        below(prefix, key).map_or(0, |rest| rest.split('/').count())
    }

    fn encode(count: u64) -> Bytes {
        encode(count)
    }

    fn decode(value: &Bytes) -> u64 {
        decode(value)
    }
}

/// Ids and keys as small integers, for models.
///
/// An id is a number below 16. Bits 4 to 6, if not 0, nest it: `0x21` stands for an id like `t1/likes/2`. Bit 7 marks a
/// user's retweet of their own tweet. 255 is the empty id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct Small;

/// A counter's key in the model key space [`Small`]. Nested keys sort directly after their prefix.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct SmallKey {
    /// The layout in which the key was written.
    pub layout: Layout,
    /// The tweet id, without the bits that mark it as nested under another counter's key.
    pub tweet: u8,
    /// The statistic of `tweet` whose read prefix contains this key.
    pub under: Stat,
    /// Bits 4 to 6 of the id. If nonzero, the id is nested under another counter's key, like `t1/likes/2`.
    pub nested: u8,
    pub stat: Stat,
    pub node: u8,
}

/// Formats a key like `t1/Likes/a`: the likes of tweet 1 that node a counted.
impl Debug for SmallKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.layout == Layout::Shipped {
            f.write_str("shipped/")?;
        }
        write!(f, "t{}/{:?}", self.tweet, self.under)?;
        if self.nested > 0 {
            write!(f, "/{}/{:?}", self.nested, self.stat)?;
        }
        write!(f, "/{}", char::from(b'a' + self.node))
    }
}

impl Ids for Small {
    type Key = SmallKey;
    type Value = u64;
    type Address = u64;
}

impl Space for Small {
    type Id = u8;
    type Node = u8;
    type View = SmallKey;

    fn is_empty(id: &u8) -> bool {
        *id == u8::MAX
    }

    fn own_retweet(tweet: &u8) -> u8 {
        tweet | 0x80
    }

    fn key(format: Format, stat: Stat, id: &u8, node: &u8) -> SmallKey {
        let nested = id >> 4 & 7;
        SmallKey {
            layout: format.layout,
            tweet: id & 0x8f,
            under: if nested == 0 { stat } else { Stat::Likes },
            nested,
            stat,
            node: *node,
        }
    }

    fn view(format: Format, stat: Stat, id: &u8) -> SmallKey {
        Self::key(format, stat, id, &0)
    }

    fn floor(view: &SmallKey) -> SmallKey {
        match view.nested {
            0 => SmallKey {
                stat: Stat::Likes,
                ..*view
            },
            _ => *view,
        }
    }

    fn depth(view: &SmallKey, key: &SmallKey) -> usize {
        let counter = |key: &SmallKey| (key.tweet, key.under, key.nested, key.stat);
        if view.layout == Layout::Shipped || key.layout == Layout::Shipped {
            0
        } else if counter(view) == counter(key) {
            1
        } else if view.nested == 0 && (view.tweet, view.under) == (key.tweet, key.under) {
            3
        } else {
            0
        }
    }

    fn encode(count: u64) -> u64 {
        count
    }

    fn decode(value: &u64) -> u64 {
        *value
    }
}

impl SmallIds for Small {
    fn address_of(block: &Block<Self>) -> u64 {
        let key = [
            block.key.layout as u64,
            u64::from(block.key.tweet),
            block.key.under as u64,
            u64::from(block.key.nested),
            block.key.stat as u64,
            u64::from(block.key.node),
        ];
        let words = [block.height, block.value].into_iter().chain(key);
        mixed(words.chain(block.parents.iter().copied()))
    }
}
