//! The checkpoint file: the state record (spec 6.1), and the generation of the logs and journal that follow it.
//!
//! Layout: magic, body, and the CRC-32 of both (4 bytes). The body has the generation, the node's index (2 bytes), the
//! number of members (2 bytes), their names and the group's initial clock. Version 1 continues with the clock, the
//! cursors, the number of users, and each user's name and pairs with their dots. Version 2 continues with an encoded
//! [`Store`].

use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::replica::Store;
use concord_systems::causal::{Contents, Dot, Node, Pair, Record, Set, Settings, UserSets};

use super::encoding::{DecodeError, Reader, listed, put, put_clock};

const MAGIC: &[u8] = b"concord causal checkpoint 1\n";
const STORE_MAGIC: &[u8] = b"concord causal checkpoint 2\n";

/// A decoded checkpoint of version 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Checkpoint {
    /// The generation of the logs and journal that follow the checkpoint.
    pub(super) generation: u64,
    pub(super) record: Record,
}

/// Why a checkpoint cannot be used.
#[derive(Debug)]
pub(super) enum CheckpointError {
    Damaged(DecodeError),
    /// The checkpoint belongs to another node. Holds descriptions of the actual and the expected node.
    Other(String, String),
}

impl From<DecodeError> for CheckpointError {
    fn from(flaw: DecodeError) -> Self {
        Self::Damaged(flaw)
    }
}

fn header(magic: &[u8], generation: u64, settings: &Settings) -> Vec<u8> {
    let mut out = magic.to_vec();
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

/// Verifies a checkpoint's checksum and header. Returns its generation, and a reader of the bytes after the header.
fn open<'a>(
    file: &'a [u8],
    magic: &[u8],
    settings: &Settings,
) -> Result<(u64, Reader<'a>), CheckpointError> {
    let mut reader = Reader::new(checked(file, magic)?);
    reader.take(magic.len() as u64, "a checkpoint of this version")?;
    let generation = reader.u64("a generation")?;
    check_node(&mut reader, settings)?;
    Ok((generation, reader))
}

/// Returns whether a checkpoint is of version 2, which holds a replica's [`Store`].
pub(super) fn has_store(file: &[u8]) -> bool {
    file.starts_with(STORE_MAGIC)
}

pub(super) fn encode_store(generation: u64, store: &Store, settings: &Settings) -> Vec<u8> {
    let mut out = header(STORE_MAGIC, generation, settings);
    put(&store.to_bytes(settings), &mut out);
    with_checksum(out)
}

/// Returns the generation and the store of a checkpoint of version 2.
pub(super) fn decode_store(
    file: &Bytes,
    settings: &Settings,
) -> Result<(u64, Store), CheckpointError> {
    let (generation, mut reader) = open(file, STORE_MAGIC, settings)?;
    let store = Store::from_bytes(settings, &file.slice_ref(reader.part("a store")?));
    let store =
        store.map_err(|error| reader.flaw(format!("{error} before this offset"), "a store"))?;
    Ok((generation, store))
}

/// Encodes a checkpoint of version 1. O(size of the state).
pub(super) fn encode(generation: u64, record: &Record, settings: &Settings) -> Vec<u8> {
    let mut out = header(MAGIC, generation, settings);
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
pub(super) fn decode(file: &[u8], settings: &Settings) -> Result<Checkpoint, CheckpointError> {
    let (generation, mut reader) = open(file, MAGIC, settings)?;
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

/// Verifies the magic and the checksum, and returns the file without its checksum.
fn checked<'a>(file: &'a [u8], magic: &[u8]) -> Result<&'a [u8], DecodeError> {
    let flaw = |offset, found: String, expected| DecodeError {
        offset,
        found,
        expected,
    };
    if !file.starts_with(magic) {
        let found = String::from(match has_store(file) {
            true => "version 2, which `DurableReplica` opens",
            false => "another format or version",
        });
        return Err(flaw(0, found, "a checkpoint of version 1"));
    }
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
fn check_node(reader: &mut Reader<'_>, settings: &Settings) -> Result<(), CheckpointError> {
    let me = reader.u16("the node's index")?;
    let members = reader.u16("a number of members")?;
    let mut names = Vec::new();
    for _ in 0..members {
        names.push(reader.string("the name of a member")?.into());
    }
    let initial = reader.clock(names.len(), "the initial clock")?;
    if me == settings.me.0 && names == settings.group.names() && initial == settings.initial {
        return Ok(());
    }
    let describe = |names: &[_], me: u16, initial: &[u64]| {
        format!(
            "member {me} of the group {}, started with the clock {initial:?}",
            listed(names)
        )
    };
    let expected = describe(
        settings.group.names(),
        settings.me.0,
        settings.initial.entries(),
    );
    let found = describe(&names, me, initial.entries());
    Err(CheckpointError::Other(found, expected))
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
    use concord_systems::causal::{Clock, Group, Name, Profile, Sets, Strategies};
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
