//! The checkpoint file: the store, and the generation of the journal that follows it (spec 6.11).
//!
//! Layout: magic, body, and the CRC-32 of both (4 bytes). The body has the generation, the node's index (2 bytes), the
//! number of members (2 bytes), their names and the group's initial clock. The migration reads
//! the rest of version 1. Version 2 continues with an encoded
//! [`Store`]. Version 3 has the rest of a [`Header`] before that store: the journal's id, the cluster name, and a flag
//! and a clock for a pending repair.

use bytes::Bytes;

use super::encoding::{DecodeError, Reader, listed, put, put_clock};
use crate::replica::Store;
use crate::replica::journal::Format;
use crate::{Clock, Group, Name, Node, Settings};

/// The start of every checkpoint. The version follows as one digit and a line feed.
const MAGIC: &[u8] = b"concord causal checkpoint ";

const VERSION: u8 = 3;

/// The fields of a replica's checkpoint other than its store. The journal's label is a second copy.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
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
fn header(generation: u64, settings: &Settings) -> Vec<u8> {
    let mut out = [MAGIC, &[b'0' + VERSION, b'\n']].concat();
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

/// Opens a checkpoint of version 1, which belongs to storage formats 1 and 2. Returns its generation and a reader of
/// its state, or `None` if the file claims another version.
pub(super) fn open_first_version<'a>(
    file: &'a [u8],
    settings: &Settings,
) -> Result<Option<(u64, Reader<'a>)>, CheckpointError> {
    if version(file) != Some(1) {
        return Ok(None);
    }
    let (header, reader) = decode_header(verified(file)?, settings)?;
    Ok(Some((header.generation, reader)))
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
        group: group.ok_or_else(|| reader.flaw("invalid members before this offset", "a group"))?,
        me,
        initial,
    };
    Ok((version, generation, settings, reader))
}

/// Returns the settings of the node that wrote a verified checkpoint or label.
pub fn settings_in(bytes: &[u8]) -> Option<Settings> {
    open(bytes).ok().map(|(_, _, settings, _)| settings)
}

/// Encodes the label of the journal `id`, with which a checkpoint of version 3 also begins.
pub fn encode_label(id: u64, fields: &Header, settings: &Settings) -> Vec<u8> {
    let mut out = header(fields.generation, settings);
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

/// Decodes a header of any version. Also returns a reader of the bytes after it.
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
