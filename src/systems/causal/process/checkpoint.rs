//! The checkpoint file: the state record (spec 6.1), and the generation of the logs and journal that follow it.
//!
//! Layout: magic, body, and the CRC-32 of both (4 bytes). The body has the generation, the node's index (2 bytes), the
//! number of members (2 bytes), their names and the group's initial clock. Version 1 continues with the clock, the
//! cursors, the number of users, and each user's name and pairs with their dots. Version 2 continues with an encoded
//! [`Store`]. Version 3 has the rest of a [`Header`] before that store: the journal's id, the cluster name, and a flag
//! and a clock for a pending repair.

use std::sync::Arc;

use bytes::Bytes;

use super::encoding::{DecodeError, Reader, listed, put, put_clock};
use crate::replica::Store;
use crate::replica::journal::Format;
use crate::{
    Clock, Contents, Dot, Group, Name, Node, Pair, Profile, Record, Set, Settings, Strategies,
    UserSets,
};

/// The start of every checkpoint. The version follows as one digit and a line feed.
const MAGIC: &[u8] = b"concord causal checkpoint ";

const VERSION: u8 = 3;

/// The fields of a replica's checkpoint other than its store. The journal's label is a second copy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Header {
    /// The generation of the journal that follows the checkpoint.
    pub generation: u64,
    pub journal: Format,
    pub cluster: Option<String>,
    /// While a repair is pending, a lower bound on the clock before the damage.
    pub repair: Option<Clock>,
}

impl Header {
    /// The header of a directory before its first checkpoint.
    pub const UNUSED: Self = Self {
        generation: 0,
        journal: Format::Plain,
        cluster: None,
        repair: None,
    };
}

/// A decoded checkpoint of version 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// The generation of the logs and journal that follow the checkpoint.
    pub generation: u64,
    pub record: Record,
}

/// Why a checkpoint cannot be used.
#[derive(Debug)]
pub enum CheckpointError {
    Damaged(DecodeError),
    /// The checkpoint belongs to another node. Holds descriptions of the actual and the expected node.
    Other(String, String),
    /// The checkpoint is intact, but of a later version.
    Later,
}

impl From<DecodeError> for CheckpointError {
    fn from(flaw: DecodeError) -> Self {
        Self::Damaged(flaw)
    }
}

/// Encodes the fields that all versions share.
pub fn header(version: u8, generation: u64, settings: &Settings) -> Vec<u8> {
    let mut out = [MAGIC, &[b'0' + version, b'\n']].concat();
    out.extend(generation.to_be_bytes());
    out.extend(settings.me.0.to_be_bytes());
    // `Group::new` refuses more than 65,535 members.
    out.extend((settings.group.size() as u16).to_be_bytes());
    for name in settings.group.names() {
        put(name.as_bytes(), &mut out);
    }
    put_clock(&settings.initial, &mut out);
    out
}

fn with_checksum(mut out: Vec<u8>) -> Vec<u8> {
    let sum = crc32fast::hash(&out);
    out.extend(sum.to_be_bytes());
    out
}

/// Returns the version that a checkpoint or label claims to have.
fn version(bytes: &[u8]) -> Option<u8> {
    match bytes.strip_prefix(MAGIC)? {
        [digit @ b'1'..=b'9', b'\n', ..] => Some(digit - b'0'),
        _ => None,
    }
}

/// Returns whether a file begins like a checkpoint.
pub fn has_magic(file: &[u8]) -> bool {
    file.starts_with(MAGIC)
}

/// Returns whether a checkpoint claims version 1, which belongs to storage formats 1 and 2.
pub(super) fn is_legacy(file: &[u8]) -> bool {
    version(file) == Some(1)
}

/// Returns whether a file is an intact checkpoint of a later release.
pub fn is_later_version(file: &[u8]) -> bool {
    version(file) > Some(VERSION) && verified(file).is_ok()
}

/// Reads the fields that all versions share: the version, the generation and the node.
fn open(bytes: &[u8]) -> Result<(u8, u64, Settings, Reader<'_>), CheckpointError> {
    let mut reader = Reader::new(bytes);
    let version = version(bytes).ok_or_else(|| reader.flaw("another format", "a checkpoint"))?;
    if version > VERSION {
        return Err(CheckpointError::Later);
    }
    reader.take(MAGIC.len() as u64 + 2, "a version")?;
    let generation = reader.u64("a generation")?;
    let me = Node(reader.u16("the node's index")?);
    let mut names: Vec<Name> = Vec::new();
    for _ in 0..reader.u16("a number of members")? {
        names.push(reader.string("the name of a member")?.into());
    }
    let initial = reader.clock(names.len(), "the initial clock")?;
    let group = Group::new(names.iter().cloned()).ok();
    let group = group.filter(|group| group.names() == names && me.index() < names.len());
    let settings = Settings {
        profile: Profile::Framed,
        group: group.ok_or_else(|| reader.flaw("invalid members before this offset", "a group"))?,
        me,
        initial,
        strategies: Strategies::CORRECT,
    };
    Ok((version, generation, settings, reader))
}

/// Returns the settings of the node that wrote a verified checkpoint or label.
pub fn settings_in(bytes: &[u8]) -> Option<Settings> {
    open(bytes).ok().map(|(_, _, settings, _)| settings)
}

/// Encodes the label of the journal `id`, with which a checkpoint of version 3 also begins.
pub fn encode_label(id: u64, fields: &Header, settings: &Settings) -> Vec<u8> {
    let mut out = header(VERSION, fields.generation, settings);
    out.extend(id.to_be_bytes());
    let cluster = fields.cluster.as_deref().unwrap_or_default();
    put(cluster.as_bytes(), &mut out);
    out.push(fields.repair.is_some().into());
    fields
        .repair
        .iter()
        .for_each(|floor| put_clock(floor, &mut out));
    out
}

pub(super) fn decode_label(label: &[u8], settings: &Settings) -> Result<Header, CheckpointError> {
    decode_header(label, settings).map(|(header, _)| header)
}

/// Decodes a header of version 2 or 3. Also returns a reader of the bytes after it.
fn decode_header<'a>(
    bytes: &'a [u8],
    settings: &Settings,
) -> Result<(Header, Reader<'a>), CheckpointError> {
    let (version, generation, found, mut reader) = open(bytes)?;
    check_node(&found, settings)?;
    let mut header = Header {
        generation,
        ..Header::UNUSED
    };
    if version == VERSION {
        header.journal = Format::Sealed(reader.u64("a journal id")?);
        let name = reader.string("a cluster name")?;
        header.cluster = (!name.is_empty()).then(|| name.to_owned());
        if reader.u8("a repair flag")? != 0 {
            header.repair = Some(reader.clock(settings.group.size(), "a clock")?);
        }
    }
    Ok((header, reader))
}

/// Encodes a checkpoint of version 3.
pub fn encode_store(mut label: Vec<u8>, store: &Store, settings: &Settings) -> Vec<u8> {
    put(&store.to_bytes(settings), &mut label);
    with_checksum(label)
}

/// Decodes a checkpoint of version 2 or 3.
pub fn decode_store(file: &Bytes, settings: &Settings) -> Result<(Header, Store), CheckpointError> {
    let (header, mut reader) = decode_header(verified(file)?, settings)?;
    let store = Store::from_bytes(settings, &file.slice_ref(reader.part("a store")?));
    let store =
        store.map_err(|error| reader.flaw(format!("{error} before this offset"), "a store"))?;
    Ok((header, store))
}

/// Encodes a checkpoint of version 1. O(size of the state).
pub fn encode(generation: u64, record: &Record, settings: &Settings) -> Vec<u8> {
    let mut out = header(1, generation, settings);
    put_clock(&record.clock, &mut out);
    put_clock(&record.cursors, &mut out);
    out.extend((record.payload.users().count() as u64).to_be_bytes());
    for (user, sets) in record.payload.users() {
        put(user.as_bytes(), &mut out);
        put_set(&sets.structure, &mut out);
    }
    with_checksum(out)
}

fn put_set(set: &Set, out: &mut Vec<u8>) {
    out.extend((set.len() as u64).to_be_bytes());
    for (pair, dots) in set.iter() {
        put(pair.value.as_bytes(), out);
        put(pair.tag.as_bytes(), out);
        out.extend((dots.len() as u64).to_be_bytes());
        for (dot, contents) in dots.iter() {
            out.extend(dot.node.0.to_be_bytes());
            out.extend(dot.seq.to_be_bytes());
            match contents {
                None => out.push(0),
                Some(contents) => {
                    out.push(1);
                    put(contents, out);
                }
            }
        }
    }
}

/// Decodes a checkpoint of version 1. Allocates at most a small multiple of the file's length.
pub fn decode(file: &[u8], settings: &Settings) -> Result<Checkpoint, CheckpointError> {
    if !is_legacy(file) {
        let found = match version(file) {
            Some(version @ 2..=VERSION) => {
                format!("version {version}, which `DurableReplica` opens")
            }
            _ => String::from("another format or version"),
        };
        return Err(Reader::new(file)
            .flaw(found, "a checkpoint of version 1")
            .into());
    }
    let (_, generation, found, mut reader) = open(verified(file)?)?;
    check_node(&found, settings)?;
    let members = settings.group.size();
    let clock = reader.clock(members, "a clock")?;
    let cursors = reader.clock(members, "cursors")?;
    let mut users = Vec::new();
    for _ in 0..reader.u64("a number of users")? {
        let user = reader.string("the name of a user")?.into();
        let structure = set(&mut reader, members)?;
        let sets = UserSets {
            structure,
            ..UserSets::default()
        };
        users.push((user, sets));
    }
    if !reader.is_empty() {
        return Err(reader.flaw("trailing bytes", "the checksum").into());
    }
    let record = Record {
        clock,
        payload: Arc::new(users.into_iter().collect()),
        cursors,
    };
    Ok(Checkpoint { generation, record })
}

/// Verifies the checksum, and returns the file without it.
pub fn verified(file: &[u8]) -> Result<&[u8], DecodeError> {
    let flaw = |offset, found: String, expected| DecodeError {
        offset,
        found,
        expected,
    };
    let Some((body, sum)) = file.split_last_chunk() else {
        return Err(flaw(
            file.len(),
            String::from("the end of the file"),
            "a checksum",
        ));
    };
    let (stored, counted) = (u32::from_be_bytes(*sum), crc32fast::hash(body));
    if stored != counted {
        let found = format!("the mismatched checksum {stored:08x}");
        return Err(flaw(
            body.len(),
            found,
            "the checksum of the preceding bytes",
        ));
    }
    Ok(body)
}

/// Checks that the checkpoint belongs to this node and group.
fn check_node(found: &Settings, expected: &Settings) -> Result<(), CheckpointError> {
    if (found.me, &found.group, &found.initial) == (expected.me, &expected.group, &expected.initial)
    {
        return Ok(());
    }
    let describe = |settings: &Settings| {
        format!(
            "member {} of the group {}, started with the clock {:?}",
            settings.me.0,
            listed(settings.group.names()),
            settings.initial.entries()
        )
    };
    Err(CheckpointError::Other(describe(found), describe(expected)))
}

fn set(reader: &mut Reader<'_>, members: usize) -> Result<Set, DecodeError> {
    let mut set = Set::default();
    for _ in 0..reader.u64("a number of pairs")? {
        let pair = Pair {
            value: reader.string("a value")?.into(),
            tag: reader.string("a tag")?.into(),
        };
        for _ in 0..reader.u64("a number of dots")? {
            let dot = dot(reader, members)?;
            let contents = contents(reader)?;
            set.add(pair.clone(), dot, contents);
        }
    }
    Ok(set)
}

fn dot(reader: &mut Reader<'_>, members: usize) -> Result<Dot, DecodeError> {
    let node = Node(reader.u16("a member")?);
    if node.index() >= members {
        return Err(reader.flaw(format!("member {} before this offset", node.0), "a member"));
    }
    let seq = reader.u64("a sequence number")?;
    Ok(Dot { node, seq })
}

fn contents(reader: &mut Reader<'_>) -> Result<Contents, DecodeError> {
    match reader.u8("a contents flag")? {
        0 => Ok(None),
        // A slice would keep the whole file in memory.
        1 => reader
            .part("contents")
            .map(|part| Some(Bytes::copy_from_slice(part))),
        other => Err(reader.flaw(format!("{other} before this offset"), "0 or 1")),
    }
}

#[cfg(test)]
mod tests {
    use crate::Sets;
    use proptest::prelude::*;

    use super::*;

    fn settings() -> Settings {
        let group = Group::new(["a", "b"].map(Name::new)).expect("a group");
        Settings {
            profile: Profile::Framed,
            me: Node(0),
            initial: Clock::zero(2),
            group,
            strategies: Strategies::CORRECT,
        }
    }

    fn records() -> impl Strategy<Value = Record> {
        let dot = (0_u16..2, any::<u64>()).prop_map(|(node, seq)| Dot {
            node: Node(node),
            seq,
        });
        let contents = prop::option::of(prop::collection::vec(any::<u8>(), 0..20));
        let add = (".{0,3}", ".{0,3}", ".{0,3}", dot, contents);
        let clock = || (any::<u64>(), any::<u64>());
        let adds = prop::collection::vec(add, 0..20);
        (clock(), clock(), adds).prop_map(|(clock, cursors, adds)| {
            let mut users = std::collections::BTreeMap::<Name, UserSets>::new();
            for (user, value, tag, dot, contents) in adds {
                let pair = Pair {
                    value: value.into(),
                    tag: tag.into(),
                };
                let sets = users.entry(user.into()).or_default();
                sets.structure.add(pair, dot, contents.map(Bytes::from));
            }
            Record {
                clock: Clock::from_entries([clock.0, clock.1]),
                payload: Arc::new(users.into_iter().collect::<Sets>()),
                cursors: Clock::from_entries([cursors.0, cursors.1]),
            }
        })
    }

    proptest! {
        #[test]
        fn checkpoint_round_trips_and_corruption_is_rejected(
            record in records(),
            generation in any::<u64>(),
            at in any::<prop::sample::Index>(),
            bit in 0_u8..8,
        ) {
            let mut file = encode(generation, &record, &settings());
            let found = decode(&file, &settings()).expect("it was written");
            prop_assert_eq!(found, Checkpoint { generation, record });
            let at = at.index(file.len());
            prop_assert!(decode(&file[..at], &settings()).is_err());
            file[at] ^= 1 << bit;
            prop_assert!(decode(&file, &settings()).is_err());
        }

        #[test]
        fn checkpoint_decoding_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let mut file = encode(1, &Record::new(Clock::zero(2), Node(0)), &settings());
            file.truncate(file.len() - 12);
            file.extend(bytes);
            let sum = crc32fast::hash(&file);
            file.extend(sum.to_be_bytes());
            let _ = decode(&file, &settings());
        }
    }
}
