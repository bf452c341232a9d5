//! A write-ahead log inside a database file (CTR-34, CTR-35). Models: `counter/log` and `counter/periodic`.
//!
//! The file holds the database, then the log's *area*. Two copies of an *anchor* in the unused part of the database's
//! first page say where one ends and the other begins. When the database grows, the area moves. Once the log is removed,
//! the file is a plain database again.
//!
//! Records carry the log's random id and a sequence number, and recovery searches the whole area for them, so their
//! placement needs no durable state. A *fold* applies records to the database, in one transaction with a [`Checkpoint`].
//! Only then is their space reused.
//!
//! Assumed: a write that a crash interrupts changes no bytes outside its range.

#![allow(
    clippy::missing_errors_doc,
    reason = "each failure is one of the file or the host"
)]

mod anchor;
mod order;
mod recovery;

use std::ops::Range;

use anchor::{Anchor, Mark};
// The build that checks the bug patches takes their switch from this crate.
use concord_base as _;
pub use order::{Host, Note};
pub use recovery::Recovered;
use serde::Serialize;

/// The number of pages of the area that are copied between two syncs. One large sync would delay concurrent appends.
const PAGES_PER_SYNC: u64 = 768;

/// The file that holds a database and its log.
pub trait File {
    /// The error of a failed access.
    type Error;

    /// Returns the length of the file.
    fn size(&self) -> Result<u64, Self::Error>;

    /// Fills `out` from `offset` on. Bytes that are missing or unreadable read as zeros.
    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), Self::Error>;

    /// Writes bytes, and extends the file if necessary.
    fn write(&mut self, offset: u64, data: &[u8]) -> Result<(), Self::Error>;

    /// Writes bytes, and returns once they are durable. Other writes need not be.
    fn write_durably(&mut self, offset: u64, data: &[u8]) -> Result<(), Self::Error>;

    /// Sets a range within the file to zeros.
    fn zero(&mut self, range: Range<u64>) -> Result<(), Self::Error>;

    /// Truncates the file, or extends it with zeros.
    fn set_size(&mut self, size: u64) -> Result<(), Self::Error>;

    /// Returns once all changes are durable.
    fn sync(&mut self) -> Result<(), Self::Error>;
}

/// The sizes that determine the layout of a file, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Config {
    /// The database must leave the second, third and fourth sector to the anchors and the mark.
    pub sector: u64,
    /// The unit in which the area is filled and copied.
    pub page: u64,
    /// The unit in which the area grows: a multiple of `page`.
    pub growth: u64,
}

impl Config {
    /// The layout of stores.
    pub const STORE: Self = Self {
        sector: 512,
        page: 4096,
        growth: 64 << 10,
    };
}

/// The database's record of its log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Checkpoint {
    /// The random id of the log.
    pub id: u64,
    /// The sequence number of the last record that the database includes. The first record has number 1.
    pub folded: u64,
}

/// The log of one file. After an error of the [`File`], open the file again.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Wal {
    config: Config,
    anchor: Anchor,
    /// The copy of the anchor that recovery would use.
    current_copy: usize,
    area_len: u64,
    /// The sequence number of the last record.
    last: u64,
    /// The sequence number of the last record that is known to be durable.
    durable: u64,
    /// The parts of the area that hold records which the database lacks, in ascending order.
    used: Vec<Extent>,
    /// The length of the area's beginning that a [`Resize`] is copying. No record may be placed there.
    #[serde(skip_serializing_if = "Option::is_none")]
    copied_len: Option<u64>,
}

/// The slow part of a change of the database's length. The log can take records while it runs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[must_use]
pub struct Resize {
    /// The log as the anchors in the file describe it.
    anchored: Wal,
    target: Anchor,
}

/// Adjacent records, by their position in the area.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Extent {
    bytes: Range<u64>,
    /// Whether the fold in progress includes the records.
    is_folding: bool,
}

impl Wal {
    /// Adds an empty log to a file. Its database must already store the checkpoint with this `id` and no records.
    pub fn create<F: File>(file: &mut F, config: Config, id: u64) -> Result<Self, F::Error> {
        let size = file.size()?;
        let anchor = Anchor {
            id,
            database_len: size,
            area_start: size,
        };
        let mut wal = Self::new(config, anchor, 0, 0);
        wal.write_anchor(file, &anchor.encode())?;
        Ok(wal)
    }

    /// Returns the log that a crash left in a file, if any. It takes no more records: [adopt](Wal::adopt) it, fold those
    /// of [`Recovered::read`], and then [remove](Wal::remove) it.
    pub fn open<F: File>(file: &F, config: Config) -> Result<Option<Self>, F::Error> {
        let Some((anchor, copy)) = Anchor::read(file, &config)? else {
            return Ok(None);
        };
        let area_len = file.size()?.saturating_sub(anchor.area_start);
        Ok(Some(Self::new(config, anchor, copy, area_len)))
    }

    /// Makes both copies of the anchor equal, before the database of an opened file writes. A crash may have left them
    /// different, and damage to one would then expose the other.
    pub fn adopt<F: File>(&mut self, file: &mut F) -> Result<(), F::Error> {
        self.write_anchor(file, &self.anchor.encode())
    }

    fn new(config: Config, anchor: Anchor, current_copy: usize, area_len: u64) -> Self {
        Self {
            config,
            anchor,
            current_copy,
            area_len,
            last: 0,
            durable: 0,
            used: Vec::new(),
            copied_len: None,
        }
    }

    /// Returns the id in the log's records.
    pub fn id(&self) -> u64 {
        self.anchor.id
    }

    /// Returns the length of the database.
    pub fn database_len(&self) -> u64 {
        self.anchor.database_len
    }

    /// Returns the position of the area in the file.
    pub fn area(&self) -> Range<u64> {
        self.anchor.area_start..self.anchor.area_start.saturating_add(self.area_len)
    }

    /// Returns the size of the records since the last [`Wal::begin_fold`].
    pub fn unfolded_bytes(&self) -> u64 {
        let unfolded = self.used.iter().filter(|extent| !extent.is_folding);
        unfolded
            .map(|extent| extent.bytes.end - extent.bytes.start)
            .sum()
    }

    /// Appends a record, and returns once it and all earlier ones are durable.
    pub fn append<F: File>(&mut self, file: &mut F, payload: &[u8]) -> Result<(), F::Error> {
        // A durable write covers only its own bytes, so earlier unsynced records need a sync of the whole file.
        if self.unsynced().is_some() {
            self.append_unsynced(file, payload)?;
            file.sync()?;
        } else {
            let (offset, record) = self.place(file, payload)?;
            file.write_durably(offset, &record)?;
        }
        self.note_synced(file, self.end())
    }

    /// Appends a record that survives a crash of the process, but a power failure only after a sync.
    pub fn append_unsynced<F: File>(
        &mut self,
        file: &mut F,
        payload: &[u8],
    ) -> Result<(), F::Error> {
        let (offset, record) = self.place(file, payload)?;
        file.write(offset, &record)?;
        // The mark counts unsynced records too, so that recovery can report their loss (CTR-41).
        self.write_mark(file)
    }

    /// Encodes the next record and reserves its space. Returns its offset in the file, and the bytes to write there.
    fn place<F: File>(&mut self, file: &mut F, payload: &[u8]) -> Result<(u64, Vec<u8>), F::Error> {
        // Without the flag, a power failure that keeps this record and loses the previous one would pass for damage.
        let follows_unsynced = self.unsynced().is_some();
        self.last += 1;
        let mut record = recovery::encode_record(self.id(), self.last, follows_unsynced, payload);
        let start = self.allocate(record.len() as u64);
        let end = start + record.len() as u64;
        if end > self.area_len {
            // The record's sync also allocates the new space, so later ones need not update file metadata.
            let area_len = end.next_multiple_of(self.config.growth);
            record.resize((area_len - start) as usize, 0);
            self.grow(file, area_len)?;
        }
        Ok((self.anchor.area_start + start, record))
    }

    fn end(&self) -> Checkpoint {
        Checkpoint {
            id: self.id(),
            folded: self.last,
        }
    }

    /// Returns the end of the log if some records may not be durable. Sync the file, and pass it to
    /// [`Wal::note_synced`].
    pub fn unsynced(&self) -> Option<Checkpoint> {
        (self.durable < self.last).then(|| self.end())
    }

    /// Records that the log is durable up to `end`. Records may have been appended since it was taken.
    pub fn note_synced<F: File>(&mut self, file: &mut F, end: Checkpoint) -> Result<(), F::Error> {
        // Since `end` was taken, the log may have been replaced, or another sync may have covered more.
        if end.id != self.id() || end.folded <= self.durable {
            return Ok(());
        }
        self.durable = end.folded;
        self.write_mark(file)
    }

    /// Writes the numbers of the last durable and the last written record. The mark is not synced, so that a commit
    /// costs only one sync. An outdated mark claims too little, never too much.
    fn write_mark<F: File>(&self, file: &mut F) -> Result<(), F::Error> {
        let mark = Mark {
            durable: self.durable,
            written: self.last,
        };
        mark.write(file, &self.config, self.id())
    }

    /// Reserves the first free range of this length, and returns its position in the area.
    fn allocate(&mut self, len: u64) -> u64 {
        let mut start = self.copied_len.unwrap_or(0);
        let mut index = 0;
        while let Some(extent) = self.used.get(index)
            && extent.bytes.start < start + len
        {
            start = start.max(extent.bytes.end);
            index += 1;
        }
        let previous = self.used[..index].last_mut();
        match previous.filter(|before| before.bytes.end == start) {
            // A new record must not join an extent that is being folded, because `end_fold` frees that as a whole.
            Some(before) if !before.is_folding => before.bytes.end += len,
            _ => {
                let extent = Extent {
                    bytes: start..start + len,
                    is_folding: false,
                };
                self.used.insert(index, extent);
            }
        }
        start
    }

    /// Extends the area page by page. After one large write, a page cache may treat each small one as equally large.
    fn grow<F: File>(&mut self, file: &mut F, area_len: u64) -> Result<(), F::Error> {
        let zeros = vec![0; self.config.page as usize];
        for offset in (self.area_len..area_len).step_by(zeros.len()) {
            file.write(self.anchor.area_start + offset, &zeros)?;
        }
        self.area_len = area_len;
        Ok(())
    }

    /// Begins a fold of all records so far. Returns the checkpoint that the database must store together with them.
    pub fn begin_fold(&mut self) -> Checkpoint {
        for extent in &mut self.used {
            extent.is_folding = true;
        }
        self.end()
    }

    /// Frees the space of the folded records. Call it once the fold is durable.
    pub fn end_fold(&mut self) {
        self.used.retain(|extent| !extent.is_folding);
    }

    /// Durably changes the length of the database. Its new bytes are zeros.
    pub fn resize_database<F: File>(&mut self, file: &mut F, len: u64) -> Result<(), F::Error> {
        let mut resize = self.begin_resize(file, len)?;
        resize.run(file)?;
        self.end_resize(&resize);
        Ok(())
    }

    /// Begins [`Wal::resize_database`], without a sync. [Run](Resize::run) the result, and pass it to
    /// [`Wal::end_resize`].
    pub fn begin_resize<F: File>(&mut self, file: &mut F, len: u64) -> Result<Resize, F::Error> {
        let anchored = self.clone();
        let area = self.area();
        if len > area.start {
            // The copy must not overlap the old area, which recovery uses until the anchor has changed.
            self.anchor.area_start = len.max(area.end);
            file.set_size(self.area().end)?;
            // New records follow the copy. Recovery searches to the end of the file, so either anchor leads to them.
            self.copied_len = Some(self.area_len);
        }
        let target = Anchor {
            database_len: len,
            ..self.anchor
        };
        Ok(Resize { anchored, target })
    }

    /// Ends a resize that has run.
    pub fn end_resize(&mut self, resize: &Resize) {
        self.anchor = resize.anchored.anchor;
        self.current_copy = resize.anchored.current_copy;
        self.copied_len = None;
    }

    /// Moves the area to `start`, which must not be before its end.
    fn move_area<F: File>(&mut self, file: &mut F, start: u64) -> Result<(), F::Error> {
        self.copy_area(file, start)?;
        // The copy must be durable before an anchor points to it.
        file.sync()?;
        self.anchor.area_start = start;
        self.write_anchor(file, &self.anchor.encode())
    }

    fn copy_area<F: File>(&self, file: &mut F, start: u64) -> Result<(), F::Error> {
        let mut page = vec![0; self.config.page as usize];
        for offset in (0..self.area_len).step_by(page.len()) {
            file.read(self.anchor.area_start + offset, &mut page)?;
            file.write(start + offset, &page)?;
            if (offset / self.config.page + 1).is_multiple_of(PAGES_PER_SYNC) {
                file.sync()?;
            }
        }
        Ok(())
    }

    /// Removes the log from the file, once all its records are folded. The database may then delete its checkpoint.
    pub fn remove<F: File>(mut self, file: &mut F) -> Result<(), F::Error> {
        file.set_size(self.anchor.database_len)?;
        // Without an anchor, the whole file counts as the database, so the truncation must be durable first.
        file.sync()?;
        self.write_anchor(file, &[0; anchor::SIZE])
    }

    /// Replaces both copies of the anchor. The current one goes last, so that a torn write never exposes an older one.
    fn write_anchor<F: File>(&mut self, file: &mut F, bytes: &[u8]) -> Result<(), F::Error> {
        for copy in [1 - self.current_copy, self.current_copy] {
            file.write_durably(anchor::offset(&self.config, copy), bytes)?;
        }
        // Both copies are equal now, and recovery reads the first.
        self.current_copy = 0;
        Ok(())
    }
}

impl Resize {
    /// Copies the area if it is in the database's way, and makes the new length durable.
    pub fn run<F: File>(&mut self, file: &mut F) -> Result<(), F::Error> {
        let wal = &mut self.anchored;
        let area = wal.area();
        if self.target.area_start != area.start {
            wal.move_area(file, self.target.area_start)?;
        }
        // These bytes may hold old pages or records. Their zeros must be durable before the anchor gives them to the
        // database.
        let stale = wal.anchor.database_len..self.target.database_len.min(area.end);
        if !stale.is_empty() {
            file.zero(stale)?;
            file.sync()?;
        }
        wal.anchor = self.target;
        wal.write_anchor(file, &wal.anchor.encode())
    }
}
