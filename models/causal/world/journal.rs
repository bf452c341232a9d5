//! The entries of a journal with their faults, and the oracle for reading them (spec 6.11).

use std::ops::Range;

use bytes::Bytes;
use concord_causal::replica::journal::{Contents, END, Format, seal};
use concord_model_harness::world::{Violation, require};
use serde::{Deserialize, Serialize};

use super::expected::Change;
use super::properties::{DETECTS_DAMAGE, NO_LOSS};

const SECTOR: usize = 512;

/// The number of ways in which [`Journal::check_copies`] can place and sync two entries.
pub(super) const LAYOUTS: usize = 24;

/// The effect of a power failure on an unsynced entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tear {
    Unwritten,
    CutInHeader,
    CutInBody,
    CutAfterBody,
    FirstSectorLost,
    LastSectorLost,
}

/// The damage of any entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Damage {
    FlippedHeader,
    FlippedBody,
    ZeroedSector,
    Truncated,
    WrongOffset,
    WrongJournal,
    /// The checksums are right, but the body is no update.
    Undecodable,
}

impl Tear {
    pub(super) const ALL: [Self; 6] = [
        Self::Unwritten,
        Self::CutInHeader,
        Self::CutInBody,
        Self::CutAfterBody,
        Self::FirstSectorLost,
        Self::LastSectorLost,
    ];

    /// Returns the effect on the entry, as the predicate of a sentence.
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::Unwritten => "is never written",
            Self::CutInHeader => "ends within its header",
            Self::CutInBody => "ends within its body",
            Self::CutAfterBody => "lacks its end mark",
            Self::FirstSectorLost => "loses its first sector",
            Self::LastSectorLost => "loses its last sector",
        }
    }
}

impl Damage {
    pub(super) const ALL: [Self; 7] = [
        Self::FlippedHeader,
        Self::FlippedBody,
        Self::ZeroedSector,
        Self::Truncated,
        Self::WrongOffset,
        Self::WrongJournal,
        Self::Undecodable,
    ];

    /// Returns the effect on the entry, as the predicate of a sentence.
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::FlippedHeader => "has a flipped bit in its header",
            Self::FlippedBody => "has a flipped bit in its body",
            Self::ZeroedSector => "has a zeroed sector",
            Self::Truncated => "is cut off with all later ones",
            Self::WrongOffset => "names another offset",
            Self::WrongJournal => "names another journal",
            Self::Undecodable => "has valid checksums but holds no update",
        }
    }

    /// Returns whether the damaged entry has valid checksums. The oracle handles such damage only by itself.
    pub(super) fn is_well_formed(self) -> bool {
        matches!(self, Self::WrongJournal | Self::Undecodable)
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Entry {
    bytes: Range<usize>,
    body: Range<usize>,
    /// The length of the journal that the entry proves to have been durable.
    synced: usize,
    /// The meaning of the update. The label has none.
    change: Option<Change>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Journal {
    format: Format,
    written: Bytes,
    entries: Vec<Entry>,
    pub(super) synced: usize,
    /// The file after its faults, if it had any.
    altered: Option<Vec<u8>>,
    has_torn: bool,
    pub(super) damages: Vec<Damage>,
}

impl Journal {
    fn empty(format: Format) -> Self {
        Self {
            format,
            written: Bytes::new(),
            entries: Vec::new(),
            synced: 0,
            altered: None,
            has_torn: false,
            damages: Vec::new(),
        }
    }

    /// Returns the journal of a new file, which holds its label.
    pub(super) fn labeled(file: Bytes) -> Self {
        let mut journal = Self::empty(Format::detect(&file));
        journal.record(file, None);
        journal
    }

    fn header_len(&self) -> usize {
        if self.format == Format::Plain { 12 } else { 32 }
    }

    fn end(&self) -> usize {
        self.entries.last().map_or(0, |entry| entry.bytes.end)
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn unsynced(&self) -> usize {
        self.entries
            .iter()
            .rev()
            .take_while(|entry| entry.bytes.end > self.synced)
            .count()
    }

    pub(super) fn is_intact(&self) -> bool {
        self.altered.is_none()
    }

    /// Appends an entry to a journal that no process writes.
    fn append(&mut self, body: &[u8], change: Option<Change>) {
        let start = self.end();
        let entry = if let Format::Sealed(id) = self.format {
            seal(id, start as u64, self.synced as u64, body)
        } else {
            // A plain header has only the length and the checksum of a sealed one.
            [
                &(body.len() as u64).to_be_bytes(),
                &checksum(body)[..],
                body,
            ]
            .concat()
        };
        self.record([&self.written[..start], &entry].concat().into(), change);
    }

    /// Records that the file has grown by one entry.
    pub(super) fn record(&mut self, file: Bytes, change: Option<Change>) {
        let start = self.end();
        let (end, synced) = match self.format {
            Format::Plain => (file.len(), start),
            _ => (file.len() - 1, self.synced),
        };
        self.written = file;
        self.entries.push(Entry {
            bytes: start..end,
            body: start + self.header_len()..end,
            synced,
            change,
        });
    }

    pub(super) fn describe_last(&mut self, change: Change) {
        self.entries
            .last_mut()
            .expect("an entry was just recorded")
            .change = Some(change);
    }

    /// Records that a crash has left only `file`.
    pub(super) fn interrupt(&mut self, file: &[u8]) {
        self.altered = Some(file.to_vec());
        self.has_torn = true;
    }

    /// Forgets the entries that a crash has removed without a trace, since a process goes on appending.
    pub(super) fn resume(&mut self) {
        let mut resumed = Self::empty(self.format);
        resumed.entries.extend(self.intact_entries().cloned());
        resumed.written = self.read();
        resumed.sync();
        *self = resumed;
    }

    pub(super) fn has_label(&self) -> bool {
        self.intact_entries().any(|entry| entry.change.is_none())
    }

    pub(super) fn sync(&mut self) {
        self.synced = self.end();
    }

    /// Records that a process has synced the journal. While its label is intact, no loss of these bytes may pass for torn.
    pub(super) fn expect_mark(&mut self) {
        self.entries[0].synced = self.synced;
    }

    /// Records that bytes of the file have changed, but not its entries.
    pub(super) fn rewrite(&mut self, file: Bytes) {
        self.written = file;
    }

    /// Tears the unsynced entry that has `age` later ones.
    pub(super) fn tear(&mut self, age: usize, tear: Tear) {
        let Entry { bytes, body, .. } = &self.entries[self.len() - 1 - age];
        let file = self.altered.insert(self.written.to_vec());
        self.has_torn = true;
        match tear {
            Tear::CutInHeader => {
                file.truncate(bytes.start + body.len() % (body.start - bytes.start))
            }
            Tear::CutInBody => file.truncate(body.start.midpoint(body.end)),
            Tear::CutAfterBody => file.truncate(body.end),
            Tear::Unwritten if self.format == Format::Plain => file.truncate(bytes.start),
            Tear::FirstSectorLost if self.format == Format::Plain => file[bytes.start..].fill(0),
            Tear::LastSectorLost if self.format == Format::Plain => file[body.start + 1..].fill(0),
            Tear::Unwritten => {
                file.truncate(bytes.start);
                file.push(END);
            }
            Tear::LastSectorLost if bytes.end / SECTOR > bytes.start / SECTOR => {
                zero_sector(file, bytes.end / SECTOR * SECTOR)
            }
            Tear::FirstSectorLost | Tear::LastSectorLost => {
                zero_sector(file, bytes.start);
                file[bytes.start] = END;
            }
        }
    }

    /// Damages the entry that has `age` later ones, unless it is already cut off.
    pub(super) fn damage(&mut self, age: usize, damage: Damage) {
        let Entry {
            bytes,
            body,
            synced,
            change,
        } = self.entries[self.len() - 1 - age].clone();
        let file = self.altered.get_or_insert_with(|| self.written.to_vec());
        if file.len() < bytes.end {
            return;
        }
        self.damages.push(damage);
        let mut replace = |id, offset: usize, body: &[u8]| {
            let entry = seal(id, offset as u64, synced as u64, body);
            file[bytes.clone()].copy_from_slice(&entry[..bytes.len()]);
        };
        match (damage, self.format) {
            (Damage::WrongOffset, Format::Sealed(id)) => {
                replace(id, bytes.end, &self.written[body])
            }
            (Damage::WrongJournal, Format::Sealed(id)) => {
                replace(!id, bytes.start, &self.written[body])
            }
            (Damage::Undecodable, Format::Sealed(id)) if change.is_some() => {
                replace(id, bytes.start, &vec![7; body.len()])
            }
            // The entry's position selects the byte, so that every field is hit in some walk.
            (Damage::FlippedHeader, _) => {
                file[bytes.start + bytes.end % (body.start - bytes.start)] ^= 1
            }
            (Damage::ZeroedSector, _) => {
                zero_sector(file, bytes.start.max(body.end / SECTOR * SECTOR))
            }
            (Damage::Truncated, _) => file.truncate(bytes.start),
            _ => file[body.start + bytes.start % body.len()] ^= 4,
        }
    }

    fn file(&self) -> &[u8] {
        self.altered.as_deref().unwrap_or(&self.written)
    }

    pub(super) fn read(&self) -> Bytes {
        Bytes::copy_from_slice(self.file())
    }

    fn intact_entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| {
            self.file().get(entry.bytes.clone()) == self.written.get(entry.bytes.clone())
        })
    }

    /// Checks that the last entry of a sealed journal calls no unsynced byte durable. Few power losses would show it.
    pub(super) fn check_synced_length(&self) -> Result<(), Violation> {
        let Some(entry) = self.entries.last() else {
            return Ok(());
        };
        let field = self.written[entry.bytes.start + 16..].first_chunk();
        let claimed = field.copied().map_or(0, u64::from_be_bytes);
        require!(
            NO_LOSS,
            claimed <= entry.synced as u64,
            "an entry calls {claimed} bytes durable, but a power loss can tear all after {}",
            entry.synced
        );
        Ok(())
    }

    /// Checks that recovery applied exactly the intact updates, and returns them.
    pub(super) fn check_updates(&self, contents: &Contents) -> Result<Vec<Change>, Violation> {
        let updates = self
            .intact_entries()
            .filter_map(|entry| Some((entry.body.clone(), entry.change?)));
        let (bodies, changes): (Vec<_>, _) = updates.unzip();
        require!(
            NO_LOSS,
            contents.bodies == bodies,
            "recovery applies the journal entries at the bytes {:?}, but the intact ones are at {bodies:?}",
            contents.bodies
        );
        Ok(changes)
    }

    /// Returns one of the [`LAYOUTS`], which varies between journals.
    pub(super) fn any_layout(&self) -> usize {
        (self.end() + self.len()) % LAYOUTS
    }

    /// Checks the scan of each fault in copies of the last two entries, which begin or end near a sector boundary.
    /// Single faults would reach these positions too rarely.
    pub(super) fn check_copies(&self, layout: usize) -> Result<(), Violation> {
        let tail = &self.entries[self.len() - 2..];
        let distance = [0, 1, 5, 8, 20, 40][layout / 4];
        let entries_before_boundary = layout % 2;
        let has_sync_between = layout & 2 != 0;
        for format in [Format::Plain, Format::Sealed(!1)] {
            let mut copy = Self::empty(format);
            let header = copy.header_len();
            if format != Format::Plain {
                copy.append(b"label", None);
                copy.sync();
            }
            let used = copy.end()
                + header
                + distance
                + entries_before_boundary * (header + tail[0].body.len());
            copy.append(&vec![1; SECTOR - used % SECTOR], Some(Change::default()));
            copy.sync();
            for entry in tail {
                if has_sync_between {
                    copy.sync();
                }
                copy.append(&self.written[entry.body.clone()], entry.change);
            }
            for age in 0..copy.unsynced() {
                for tear in Tear::ALL {
                    copy.check_scan(&|journal| journal.tear(age, tear))?;
                }
            }
            for age in [0, 1, copy.len() - 1] {
                // A scan does not decode the bodies.
                for damage in Damage::ALL
                    .into_iter()
                    .filter(|damage| *damage != Damage::Undecodable)
                {
                    copy.check_scan(&|journal| journal.damage(age, damage))?;
                }
            }
        }
        Ok(())
    }

    fn check_scan(&self, fault: &dyn Fn(&mut Self)) -> Result<(), Violation> {
        let mut copy = self.clone();
        fault(&mut copy);
        if self.format != Format::Plain && copy.damages == [Damage::FlippedHeader] {
            let found = Format::detect(copy.file());
            require!(
                DETECTS_DAMAGE,
                found == self.format,
                "a journal of {:?} is taken for {found:?}",
                self.format
            );
        }
        let contents = self.format.scan(copy.file());
        copy.check_updates(&contents)?;
        copy.check_gaps(&contents)
    }

    /// Checks the positions and the classes of the invalid ranges.
    pub(super) fn check_gaps(&self, contents: &Contents) -> Result<(), Violation> {
        let file = self.file();
        let is_sealed = self.format != Format::Plain;
        let mut gaps = Vec::new();
        let mut end = 0;
        let mut updates = 0;
        // The label is synced before the journal is used.
        let mut durable = usize::from(is_sealed);
        for entry in self.intact_entries() {
            if entry.bytes.start > end {
                gaps.push((end..entry.bytes.start, updates));
            }
            (end, durable) = (entry.bytes.end, durable.max(entry.synced));
            updates += usize::from(entry.change.is_some());
        }
        if file[end..] != self.written[self.end()..] {
            gaps.push((end..file.len(), updates));
        }
        if is_sealed && self.damages == [Damage::Undecodable] && end < self.end() && self.len() > 1
        {
            // The scan accepts this last entry, and finds the end mark after it.
            end = self.end();
            gaps[0].0.end = end;
        }
        let found = Vec::from_iter(
            contents
                .gaps
                .iter()
                .map(|gap| (gap.bytes.clone(), gap.preceding)),
        );
        require!(
            DETECTS_DAMAGE,
            found == gaps && contents.end == end,
            "recovery found the gaps {found:?} and the end {}, expected {gaps:?} and {end}",
            contents.end
        );
        let may_look_torn = self.has_torn
            || self.damages.iter().any(|damage| matches!(damage, Damage::ZeroedSector | Damage::Truncated))
            // A plain header has no checksum, and a plain journal may be torn at any zero.
            || (!is_sealed && (self.damages.len() > 1 || file.last() == Some(&0)));
        for gap in &contents.gaps {
            if gap.is_torn {
                // A flipped bit can zero a length, which may be the entry's whole share of a sector.
                let may_look_torn = may_look_torn || file[gap.bytes.start..].starts_with(&[0; 8]);
                let is_right = may_look_torn && gap.bytes.start >= durable;
                let text = format_args!(
                    "recovery takes the damaged bytes {:?} of the journal for a torn write",
                    gap.bytes
                );
                require!(DETECTS_DAMAGE, is_right, "{text}");
                // No protocol may drop confirmed messages unnoticed, so this also holds without the comparisons.
                require!(NO_LOSS, is_right, "{text}");
            } else {
                require!(
                    DETECTS_DAMAGE,
                    !self.damages.is_empty(),
                    "recovery takes the torn write at the bytes {:?} of the journal for damage",
                    gap.bytes
                );
            }
        }
        Ok(())
    }
}

/// Returns the CRC-32 of some bytes, as a header has it.
pub(super) fn checksum(bytes: &[u8]) -> Vec<u8> {
    seal(0, 0, 0, bytes)[24..28].to_vec()
}

/// Writes zeros from `start` to the end of its sector.
fn zero_sector(file: &mut [u8], start: usize) {
    let end = file.len().min((start + 1).next_multiple_of(SECTOR));
    file[start..end].fill(0);
}
