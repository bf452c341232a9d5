//! Reads and validates the files of storage formats 1 and 2.
//!
//! | file | content |
//! |---|---|
//! | `checkpoint` | after the header of version 1: the clock, the cursors, and each user's pairs with their dots |
//! | `send.g.log`, `receive.g.log` | framed messages, without checksums (spec 5) |
//! | `journal.g` | plain entries with the deliveries, confirmations and removals from the logs since the checkpoint |
//!
//! The file `incarnations` of format 2 served only its handshake, so it is not read.

use std::ops::Range;

use bytes::Bytes;

use super::EarlierState;
use crate::orset::Pair;
use crate::process::encoding::{DecodeError, Reader};
use crate::process::layout::{self, CHECKPOINT};
use crate::process::reader::{Scan, path};
use crate::process::recovery::TornTail;
use crate::process::{Directory, Error};
use crate::replica::journal::Format;
use crate::replica::{PlainMessage, Store};
use crate::{Group, Name, Node, framed};

// The types of the items in a journal entry.
const PURGED: u8 = 1;
const TRUNCATED: u8 = 2;
const DELIVERED: u8 = 3;
const CURSOR: u8 = 4;

/// The contents of a directory of storage format 1 or 2.
pub(in crate::process) struct Migrated {
    pub(in crate::process) store: Store,
    /// The number of records in both logs, and one for the checkpoint.
    pub(in crate::process) records: u64,
    pub(in crate::process) torn: Vec<TornTail>,
}

/// Reads a directory whose checkpoint of version 1 has this `generation`. `body` is the rest of that checkpoint.
///
/// # Errors
/// [`Error::Damaged`] if neither a complete nor an interrupted write can have left the files.
pub(in crate::process) fn read(
    scan: &mut Scan<'_, impl Directory>,
    generation: u64,
    mut body: Reader<'_>,
) -> Result<Migrated, Error> {
    let settings = scan.settings;
    let state = read_state(&mut body, &settings.group);
    let mut state = state.map_err(|error| scan.flawed(CHECKPOINT, 0, error))?;
    let mut files = Files {
        scan,
        torn: Vec::new(),
    };
    let removed = files.journal(&layout::journal(generation), &mut state)?;
    let send_log = layout::send_log(generation);
    let sent = files.log(&send_log, &[removed.sent])?;
    let received = files.log(&layout::receive_log(generation), &removed.received)?;
    files.check_send_log(&send_log, &state, &sent)?;

    let records = 1 + (sent.len() + received.len()) as u64;
    state.received = received.into_iter().map(|(record, _)| record).collect();
    for (record, message) in sent {
        if message.seq() <= state.clock.get(settings.me) {
            state.sent.push(record);
        } else {
            // A submit wrote its message to the log first, so a crash may have kept it out of the journal.
            state.received.push(record);
        }
    }
    let store = state.into_store(settings).map_err(|error| {
        let expected = "a state that can be migrated";
        files
            .scan
            .damaged(CHECKPOINT, 0, error.to_string(), expected)
    })?;
    Ok(Migrated {
        store,
        records,
        torn: files.torn,
    })
}

fn read_state(reader: &mut Reader<'_>, group: &Group) -> Result<EarlierState, DecodeError> {
    let clock = reader.clock(group.size(), "a clock")?;
    let mut state = EarlierState::new(clock, reader.clock(group.size(), "cursors")?);
    for _ in 0..reader.u64("a number of users")? {
        let user = Name::new(reader.string("the name of a user")?);
        for _ in 0..reader.u64("a number of pairs")? {
            let pair = Pair {
                value: reader.string("a value")?.into(),
                tag: reader.string("a tag")?.into(),
            };
            for _ in 0..reader.u64("a number of dots")? {
                let member = Node(reader.u16("a member")?);
                if member.index() >= group.size() {
                    return Err(reader.flaw(
                        format!("member {} before this offset", member.0),
                        "a member",
                    ));
                }
                let seq = reader.u64("a sequence number")?;
                let contents = match reader.u8("a contents flag")? {
                    0 => None,
                    1 => Some(Bytes::copy_from_slice(reader.part("contents")?)),
                    other => {
                        return Err(reader.flaw(format!("{other} before this offset"), "0 or 1"));
                    }
                };
                state.add(&user, pair.clone(), member, seq, contents);
            }
        }
    }
    if !reader.is_empty() {
        return Err(reader.flaw("trailing bytes", "the checksum"));
    }
    Ok(state)
}

/// The byte ranges of the logs whose records the journal has removed.
#[derive(Default)]
struct Removed {
    sent: Range<u64>,
    received: Vec<Range<u64>>,
}

/// Applies the next item of a journal entry.
fn apply_item(
    reader: &mut Reader<'_>,
    group: &Group,
    state: &mut EarlierState,
    removed: &mut Removed,
) -> Result<(), DecodeError> {
    match reader.u8("an item type")? {
        PURGED => {
            for line in reader.string("byte ranges")?.lines() {
                let range = line.split_once('-');
                let range =
                    range.and_then(|(start, end)| Some(start.parse().ok()?..end.parse().ok()?));
                let invalid =
                    || reader.flaw(format!("{line:?} before this offset"), "a byte range");
                removed.received.push(range.ok_or_else(invalid)?);
            }
        }
        TRUNCATED => removed.sent.end = reader.u64("an offset")?,
        DELIVERED => {
            const EXPECTED: &str = "the frame of a message of this group";
            let frame = Bytes::copy_from_slice(reader.part(EXPECTED)?);
            let message = match framed::unframe(&frame).as_deref() {
                Ok([record]) => PlainMessage::decode(group, record).ok(),
                _ => None,
            };
            let invalid = || reader.flaw("an invalid frame before this offset", EXPECTED);
            state.deliver(&message.ok_or_else(invalid)?);
        }
        CURSOR => {
            const EXPECTED: &str = "the name of a member";
            let name = reader.string(EXPECTED)?;
            let unknown = || reader.flaw(format!("{name:?} before this offset"), EXPECTED);
            let peer = group.node(name).ok_or_else(unknown)?;
            let seq = reader.u64("a cursor")?.max(state.cursors.get(peer));
            state.cursors.set(peer, seq);
        }
        other => return Err(reader.flaw(format!("{other} before this offset"), "an item type")),
    }
    Ok(())
}

/// A record of a log, with its decoded message.
type Logged = (Bytes, PlainMessage);

struct Files<'a, 'b, D> {
    scan: &'a mut Scan<'b, D>,
    torn: Vec<TornTail>,
}

impl<D: Directory> Files<'_, '_, D> {
    /// Applies the journal to `state`.
    fn journal(&mut self, name: &str, state: &mut EarlierState) -> Result<Removed, Error> {
        let file = Bytes::from(self.scan.read_required(name)?);
        let contents = Format::Plain.scan(&file);
        if let Some(gap) = contents.gaps.iter().find(|gap| !gap.is_torn) {
            let expected = "only the last entry to be torn";
            return Err(self.scan.damaged(
                name,
                gap.bytes.start as u64,
                "an invalid entry",
                expected,
            ));
        }
        let mut removed = Removed::default();
        for body in contents.bodies {
            let start = body.start as u64;
            let mut reader = Reader::new(&file[body]);
            while !reader.is_empty() {
                apply_item(&mut reader, &self.scan.settings.group, state, &mut removed)
                    .map_err(|error| self.scan.flawed(name, start, error))?;
            }
        }
        removed.received.sort_unstable_by_key(|range| range.start);
        self.note_tail(name, &file, contents.end);
        Ok(removed)
    }

    /// Reads a log without the records in the ascending `removed` ranges.
    fn log(&mut self, name: &str, removed: &[Range<u64>]) -> Result<Vec<Logged>, Error> {
        let file = Bytes::from(self.scan.read_required(name)?);
        let mut removed = removed.iter().filter(|range| !range.is_empty()).peekable();
        let mut records = Vec::new();
        let mut start = 0;
        while let Some((record, end)) = self.record(name, &file, start)? {
            let bytes = start as u64..end as u64;
            while removed.next_if(|range| range.end <= bytes.start).is_some() {}
            match removed.peek().filter(|range| range.start < bytes.end) {
                None => records.push(record),
                Some(range) if range.start <= bytes.start && bytes.end <= range.end => {}
                Some(range) => {
                    let found = format!("a record up to byte {end}");
                    let expected = format!(
                        "the journal's removal of bytes {} to {} to cover whole records",
                        range.start, range.end
                    );
                    return Err(self.scan.damaged(name, bytes.start, found, expected));
                }
            }
            start = end;
        }
        if let Some(range) = removed.find(|range| range.end > start as u64) {
            let expected = format!(
                "complete records up to byte {}, according to the journal",
                range.end
            );
            return Err(self
                .scan
                .damaged(name, start as u64, "no complete record", expected));
        }
        self.note_tail(name, &file, start);
        Ok(records)
    }

    /// Returns the record at byte `start` and its end, or `None` if only a torn write follows.
    fn record(
        &self,
        name: &str,
        file: &Bytes,
        start: usize,
    ) -> Result<Option<(Logged, usize)>, Error> {
        // A power failure leaves zeros if the file grew before its data was written.
        if file[start..].iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let damaged =
            |found: String, expected| self.scan.damaged(name, start as u64, found, expected);
        let (body, len) = match framed::first_frame(&file[start..]) {
            Ok(found) => found,
            Err(error) if error.code() == "truncated_frame" => return Ok(None),
            Err(error) => return Err(damaged(error.to_string(), "a frame")),
        };
        let record = file.slice(start + body.start..start + body.end);
        match PlainMessage::decode(&self.scan.settings.group, &record) {
            Ok(message) => Ok(Some(((record, message), start + len))),
            // The file has grown, but the end of its last record was not written.
            Err(_) if start + len == file.len() && record.ends_with(&[0]) => Ok(None),
            Err(error) => Err(damaged(error.to_string(), "a message of this group")),
        }
    }

    /// Records the bytes from `end` on as a torn write.
    fn note_tail(&mut self, name: &str, file: &Bytes, end: usize) {
        if end < file.len() {
            let path = path(self.scan.directory, name);
            let records = "the last operation".to_owned();
            self.torn
                .push(TornTail::new(path, end as u64, file.slice(end..), records));
        }
    }

    /// Checks that the send log holds every message that some peer has not confirmed (spec 6.1).
    fn check_send_log(
        &self,
        name: &str,
        state: &EarlierState,
        sent: &[Logged],
    ) -> Result<(), Error> {
        let me = self.scan.settings.me;
        let cursors = self
            .scan
            .settings
            .group
            .peers(me)
            .map(|peer| state.cursors.get(peer));
        let confirmed = cursors.min().expect("a group has at least two members");
        let needed = confirmed.saturating_add(1);
        let own = state.clock.get(me);
        let seqs = Vec::from_iter(sent.iter().map(|(_, message)| message.seq()));
        let is_whole = sent.iter().all(|(_, message)| message.sender == me)
            && seqs.windows(2).all(|two| two[0] + 1 == two[1])
            && seqs.first().is_none_or(|first| *first <= needed)
            && own <= seqs.last().copied().unwrap_or(confirmed);
        if is_whole {
            return Ok(());
        }
        let found = match seqs.first().zip(seqs.last()) {
            Some((first, last)) => format!("{} messages from {first} to {last}", seqs.len()),
            None => String::from("no message"),
        };
        let expected = format!("all own messages from {needed} to {own}");
        Err(self.scan.damaged(name, 0, found, expected))
    }
}
