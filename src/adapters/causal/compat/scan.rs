//! Reads and validates the files of storage formats 1 and 2 without changing them.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::process::checkpoint::{self, Checkpoint};
use concord_systems::causal::process::layout::{self, CHECKPOINT, CLOCK};
use concord_systems::causal::process::reader::{Scan, path};
use concord_systems::causal::process::recovery::{self, Recovered, Source, TornTail};
use concord_systems::causal::process::{Damage, Directory, Error, Parameters};
use concord_systems::causal::replica::journal::Format;
use concord_systems::causal::{Change, LogName, Record, Settings, clock_file, framed};

use super::files::read_lives;
use crate::causal::error::StoreError;
use crate::causal::journal::{self, Item, message_in};
use crate::causal::recorder::{Mark, Since};

/// The contents of a directory that has a checkpoint.
#[derive(Debug)]
pub(super) struct Scanned {
    pub(super) generation: u64,
    /// The checkpoint's state record, with the journal's changes applied.
    pub(super) record: Record,
    pub(super) send: LiveLog,
    pub(super) receive: LiveLog,
    /// Length of the journal up to its last whole entry.
    pub(super) journal: u64,
    pub(super) journal_with_tail: u64,
    /// Length of the checkpoint.
    pub(super) checkpoint: u64,
    pub(super) since: Option<Since>,
    /// The files of other checkpoint generations that a crash left behind.
    pub(super) leftovers: Vec<String>,
}

/// The contents of a log file, excluding the records that the journal marks as removed.
#[derive(Debug)]
pub(super) struct LiveLog {
    /// The remaining records, followed by the incomplete last record, if any.
    pub(super) bytes: Bytes,
    /// The byte ranges of the remaining records in the file, oldest first.
    pub(super) records: Vec<Range<u64>>,
    /// The offset after the file's last complete record.
    pub(super) end: u64,
    /// The length of the file without trailing zeros.
    pub(super) len: u64,
    /// The number of trailing zeros. A power failure leaves them if the file grew before its data was written.
    pub(super) zeros: u64,
}

impl LiveLog {
    /// Indexes the records of a log file from which none were removed.
    pub(super) fn whole(bytes: Bytes) -> Self {
        let mut records = Vec::new();
        let mut end = 0;
        while let Ok((_, len)) = framed::first_frame(&bytes[end as usize..]) {
            records.push(end..end + len as u64);
            end += len as u64;
        }
        let len = bytes.len() as u64;
        Self {
            bytes,
            records,
            end,
            len,
            zeros: 0,
        }
    }
}

/// Reads a directory, or returns `None` if no node has used it.
pub(super) fn scan(
    directory: &mut impl Directory,
    settings: &Settings,
    mark: Option<Mark>,
) -> Result<Option<Scanned>, StoreError> {
    let mut scan = Scan::new(directory, settings);
    let Some(file) = scan.read(CHECKPOINT)? else {
        scan.check_unused()?;
        return Ok(None);
    };
    let mut scan = LegacyScan(scan);
    let Checkpoint { generation, record } = scan.checkpoint(&file)?;
    let mark = mark.filter(|mark| mark.generation == generation);
    let journal = scan.journal(generation, record, mark)?;
    let removed = [(0, journal.truncated)];
    let (send, seqs) = scan.log(layout::log(LogName::Send, generation), &removed)?;
    let receive = layout::log(LogName::Receive, generation);
    let (receive, _) = scan.log(receive, &journal.purged)?;
    scan.check_send_log(generation, &journal.record, &seqs)?;
    scan.check_clock(&journal.record, seqs.last().copied())?;
    Ok(Some(Scanned {
        generation,
        since: mark.map(|mark| Since {
            sent: send.len.saturating_sub(mark.send),
            sent_whole: send.end > mark.send,
            received: receive.len.saturating_sub(mark.receive),
            ..journal.since
        }),
        record: journal.record,
        send,
        receive,
        journal: journal.end,
        journal_with_tail: journal.len,
        checkpoint: file.len() as u64,
        leftovers: scan.leftovers(generation)?,
    }))
}

/// Reads a directory of any format, without changing it.
///
/// # Errors
/// If a file cannot be accessed, or belongs to another node or a later release. Damage is no error.
pub(in crate::causal) fn recover(
    directory: &mut impl Directory,
    settings: &Arc<Settings>,
) -> Result<Recovered, StoreError> {
    let mut found = recovery::recover(directory, settings, Parameters::NODE)?;
    if found.source != Source::Legacy {
        return Ok(found);
    }
    match inspect(directory, settings, &mut found) {
        Err(StoreError::Damaged {
            file,
            offset,
            found,
            expected,
        }) => {
            let damage = Damage {
                file,
                bytes: offset..offset,
                cause: format!("{found}, expected {expected}"),
                records: "all messages, since storage formats 1 and 2 cannot be read in part"
                    .to_owned(),
            };
            Ok(recovery::salvage_legacy(directory, settings, damage)?)
        }
        result => result.map(|()| found),
    }
}

/// Validates a directory of storage format 1 or 2, and adds its number of records and its torn tails to `recovered`.
fn inspect(
    directory: &mut impl Directory,
    settings: &Settings,
    recovered: &mut Recovered,
) -> Result<(), StoreError> {
    let Some(found) = scan(directory, settings, None)? else {
        return Ok(());
    };
    read_lives(directory, settings)?;
    recovered.records = 1 + (found.send.records.len() + found.receive.records.len()) as u64;
    let ends = [found.send.end, found.receive.end, found.journal];
    for (name, end) in layout::generation(found.generation).into_iter().zip(ends) {
        let file = Scan::new(directory, settings).read_required(&name)?;
        if let Some(tail) = file.get(end as usize..).filter(|tail| !tail.is_empty()) {
            let bytes = Bytes::copy_from_slice(tail);
            let records = "the last operation".to_owned();
            recovered
                .torn
                .push(TornTail::new(path(directory, &name), end, bytes, records));
        }
    }
    Ok(())
}

/// Strips trailing zeros.
fn without_zeros(bytes: &[u8]) -> &[u8] {
    let last = bytes.iter().rposition(|byte| *byte != 0);
    &bytes[..last.map_or(0, |last| last + 1)]
}

/// The result of replaying a journal on the state record.
struct Journal {
    record: Record,
    /// The byte ranges removed from the receive log, in ascending order.
    purged: Vec<(u64, u64)>,
    /// The offset at which the send log begins.
    truncated: u64,
    since: Since,
    end: u64,
    len: u64,
}

/// A reader of the files of storage formats 1 and 2.
struct LegacyScan<'a, D>(Scan<'a, D>);

impl<D: Directory> LegacyScan<'_, D> {
    fn checkpoint(&self, file: &[u8]) -> Result<Checkpoint, Error> {
        checkpoint::decode(file, self.0.settings).map_err(|unusable| self.0.unusable(unusable))
    }

    fn journal(
        &mut self,
        generation: u64,
        record: Record,
        mark: Option<Mark>,
    ) -> Result<Journal, Error> {
        let name = layout::journal(generation);
        let bytes = self.0.read_required(&name)?;
        let mut journal = Journal {
            record,
            purged: Vec::new(),
            truncated: 0,
            since: Since::default(),
            end: 0,
            len: bytes.len() as u64,
        };
        let contents = Format::Plain.scan(&bytes);
        if let Some(gap) = contents.gaps.iter().find(|gap| !gap.is_torn) {
            let expected = "only the last entry to be torn";
            return Err(self.0.damaged(
                &name,
                gap.bytes.start as u64,
                "an invalid entry",
                expected,
            ));
        }
        for body in contents.bodies {
            let end = body.end as u64;
            let body = &bytes[body];
            let items = journal::decode(body, &self.0.settings.group);
            let items =
                items.map_err(|flaw| self.0.flawed(&name, end - body.len() as u64, flaw))?;
            let is_later = mark.is_some_and(|mark| journal.end >= mark.journal);
            for item in &items {
                if is_later {
                    journal.since.count(item);
                }
                journal.take(item, self.0.settings);
            }
            journal.end = end;
        }
        journal.purged.sort_unstable();
        Ok(journal)
    }

    /// Reads a log without the `removed` ranges. Also returns the sequence numbers of the remaining messages.
    fn log(&mut self, name: String, removed: &[(u64, u64)]) -> Result<(LiveLog, Vec<u64>), Error> {
        let file = Bytes::from(self.0.read_required(&name)?);
        let mut removed = removed.iter().filter(|(start, end)| start < end).peekable();
        let (mut records, mut seqs, mut kept) = (Vec::new(), Vec::new(), Vec::new());
        let mut end = 0;
        while let Some((at, seq)) = self.record(&name, &file, end)? {
            let range = end as u64..at as u64;
            while removed.next_if(|(_, end)| *end <= range.start).is_some() {}
            let overlap = removed.peek().filter(|(start, _)| *start < range.end);
            match overlap {
                None => {
                    seqs.push(seq);
                    kept.extend_from_slice(&file[end..at]);
                    records.push(range);
                }
                Some((start, stop)) if *start <= range.start && range.end <= *stop => {}
                Some((start, stop)) => {
                    let found = format!("a record up to byte {at}");
                    let expected = format!(
                        "the journal's removal of bytes {start} to {stop} to cover whole records"
                    );
                    return Err(self.0.damaged(&name, range.start, found, expected));
                }
            }
            end = at;
        }
        if let Some((_, stop)) = removed.find(|(_, stop)| *stop > end as u64) {
            let expected = format!("complete records up to byte {stop}, according to the journal");
            return Err(self
                .0
                .damaged(&name, end as u64, "no complete record", expected));
        }
        let tail = &file[end..];
        // Trailing zeros were never written, unless the process was killed in the middle of a write.
        let is_whole = framed::first_frame(tail).is_ok();
        let tail = match is_whole || without_zeros(tail).is_empty() {
            true => without_zeros(tail),
            false => tail,
        };
        kept.extend_from_slice(tail);
        let len = end + tail.len();
        let log = LiveLog {
            bytes: kept.into(),
            records,
            end: end as u64,
            len: len as u64,
            zeros: (file.len() - len) as u64,
        };
        Ok((log, seqs))
    }

    /// Returns the end and the sequence number of the record at byte `start`, or `None` if it is incomplete.
    fn record(
        &self,
        name: &str,
        file: &Bytes,
        start: usize,
    ) -> Result<Option<(usize, u64)>, Error> {
        // Checking the first byte avoids scanning the whole tail for each record.
        let may_be_zeros = file.get(start).is_none_or(|byte| *byte == 0);
        if may_be_zeros && without_zeros(&file[start..]).is_empty() {
            return Ok(None);
        }
        let (body, len) = match framed::first_frame(&file[start..]) {
            Ok(found) => found,
            Err(error) if error.code() == "truncated_frame" => return Ok(None),
            Err(error) => {
                return Err(self
                    .0
                    .damaged(name, start as u64, error.to_string(), "a frame"));
            }
        };
        let body = file.slice(start + body.start..start + body.end);
        match message_in(&body, &self.0.settings.group) {
            Some(message) => Ok(Some((start + len, message.seq()))),
            // A power failure left the file extended, but the record only partly written.
            None if start + len == file.len() && body.ends_with(&[0]) => Ok(None),
            None => {
                let found = "an invalid frame";
                let expected = "a message of this group";
                Err(self.0.damaged(name, start as u64, found, expected))
            }
        }
    }

    /// Checks that the send log holds every message that some peer has not confirmed (spec 6.1).
    fn check_send_log(&self, generation: u64, record: &Record, seqs: &[u64]) -> Result<(), Error> {
        let me = self.0.settings.me;
        let peers = self.0.settings.group.peers(me);
        let confirmed = peers.map(|peer| record.cursors.get(peer)).min();
        let confirmed = confirmed.expect("`Group::new` requires two members, so there is a peer");
        let own = record.clock.get(me);
        let is_whole = seqs.windows(2).all(|two| two[0] + 1 == two[1])
            && seqs.first().is_none_or(|first| *first <= confirmed + 1)
            && own <= seqs.last().copied().unwrap_or(confirmed);
        if is_whole {
            return Ok(());
        }
        let found = match seqs {
            [] => String::from("no message"),
            // The log has no checksums, so damage can leave its numbers in any order.
            [first, .., last] if last.checked_sub(*first) != Some(seqs.len() as u64 - 1) => {
                format!("{} messages from {first} to {last}", seqs.len())
            }
            [first, ..] => format!("messages {first} to {}", first + seqs.len() as u64 - 1),
        };
        let expected = format!("all own messages from {} to {own}", confirmed + 1);
        let name = layout::log(LogName::Send, generation);
        Err(self.0.damaged(&name, 0, found, expected))
    }

    /// Checks that the state is not older than the clock file.
    fn check_clock(&mut self, record: &Record, last: Option<u64>) -> Result<(), StoreError> {
        let Some(file) = self.0.read(CLOCK)? else {
            return Ok(());
        };
        let clock = clock_file::parse(&file, self.0.settings.profile)
            .map_err(|error| self.0.damaged(CLOCK, 0, error.to_string(), "a clock file"))?;
        for (name, reached) in clock {
            let Some(node) = self.0.settings.group.node(&name) else {
                let expected = "members of the group only";
                return Err(self
                    .0
                    .damaged(CLOCK, 0, format!("the node {name:?}"), expected)
                    .into());
            };
            let mut found = record.clock.get(node);
            if node == self.0.settings.me {
                found = found.max(last.unwrap_or_default());
            }
            let reached = u64::try_from(reached).unwrap_or_default();
            if found < reached {
                return Err(StoreError::RolledBack {
                    file: path(self.0.directory, CLOCK),
                    node: name.into(),
                    reached,
                    found,
                });
            }
        }
        Ok(())
    }

    fn leftovers(&mut self, generation: u64) -> Result<Vec<String>, Error> {
        let mut names = self.0.files()?;
        names.retain(|name| layout::generation_of(name).is_some_and(|other| other != generation));
        names.sort_unstable();
        Ok(names)
    }
}

impl Journal {
    fn take(&mut self, item: &Item, settings: &Settings) {
        match item {
            // The parser rejects negative ranges.
            Item::Purged(ranges) => self.purged.extend(
                ranges
                    .iter()
                    .map(|(start, end)| (start.unsigned_abs(), end.unsigned_abs())),
            ),
            Item::Truncated(start) => self.truncated = *start,
            Item::Change(change) => {
                // Only a faulty strategy makes this return false.
                self.record.change(change, &settings.strategies);
            }
        }
    }
}

impl Since {
    fn count(&mut self, item: &Item) {
        match item {
            Item::Purged(_) | Item::Truncated(_) => self.removed = true,
            Item::Change(change) => {
                self.removed = false;
                match change {
                    Change::Cursor { .. } => self.cursors += 1,
                    _ => self.delivered += 1,
                }
            }
        }
    }
}
