//! A store: its database as a value, its write-ahead log byte by byte, and the faults of its disk.

use std::sync::Arc;

use concord_counter::transfer::{KeyRange, Replay, Ticket};
use concord_counter::wal::{Checkpoint, Config, File as _, Host, Note, Wal};
use concord_model_harness::shared::Shared;

use super::disk::{Damage, Disk, Killed, Process, SECTOR, Survivors};
use super::properties::{Halt, Outcome, ensure};
use super::reference::Versions;
use super::storage::Running;

/// The length of the header, the anchors and the mark.
pub(super) const FIRST_PAGE: u64 = 4 * SECTOR;
const LAYOUT: Config = Config {
    sector: SECTOR,
    page: FIRST_PAGE,
    growth: 256,
};
pub(super) const DATABASE_LENS: [u64; 4] = [160, 224, 416, 1024];
/// The sets of unsynced changes that a power failure can keep.
pub(super) const POWER_FAILURES: [u16; 8] =
    [0, 0x0007, 0x01ff, 0x5555, 0xfff0, 0xffe3, 0xff7f, 0xfffe];

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct File {
    pub(super) disk: Shared<Disk>,
    /// The number of operations after which the process is killed.
    pub(super) remaining: Option<u8>,
    pub(super) is_killed: bool,
}

impl File {
    pub(super) fn run<T>(
        &mut self,
        operations: impl FnOnce(&mut Process<'_>) -> Result<T, Killed>,
    ) -> Outcome<T> {
        let mut process = Process {
            disk: &mut self.disk,
            remaining: self.remaining.unwrap_or(u8::MAX),
            interrupted: None,
        };
        let result = operations(&mut process);
        self.remaining = self.remaining.and(Some(process.remaining));
        self.is_killed = result.is_err();
        result.map_err(|Killed| Halt::Killed)
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Database {
    pub(super) entries: Versions,
    pub(super) checkpoint: Option<Checkpoint>,
    /// Whether an earlier release or a rebuild has written the store.
    pub(super) needs_migration: bool,
    pub(super) has_recorded_action: bool,
    pub(super) ticket: Option<Ticket>,
    pub(super) lost: Vec<KeyRange>,
    pub(super) has_damaged_ranges: bool,
    /// The ranges around damaged entries, which the next start finds.
    pub(super) gaps: Vec<KeyRange>,
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct Appended {
    pub(super) payload: Vec<u8>,
    pub(super) entries: Versions,
    /// Whether all earlier records were acknowledged as synced.
    pub(super) follows_synced: bool,
}

/// The oracle's history of the current log. Its numbers of records count from the first.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct History {
    pub(super) records: Vec<Arc<Appended>>,
    /// The records whose append has returned.
    pub(super) written: usize,
    /// The records that any sync of the file has covered.
    pub(super) durable: usize,
    /// The records that the log knows to be durable.
    pub(super) synced: usize,
    pub(super) damages: usize,
    /// The number of records that these damages can have broken.
    pub(super) breakable: usize,
    pub(super) has_lost_power: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Store {
    pub(super) layout: Config,
    pub(super) file: File,
    pub(super) database: Database,
    /// The length that the database has set last, and that which it is setting.
    pub(super) lens: [u64; 2],
    pub(super) wal: Option<Wal>,
    /// The number of logs so far, from which each gets its id.
    logs: u64,
    /// The distance of the next flipped bit from its offset, which keeps one flip from undoing another.
    flip_shift: u16,
    pub(super) history: History,
    /// The entries that damage has destroyed since the last repair ended. Only the oracle knows them.
    pub(super) destroyed: Versions,
    pub(super) running: Running,
    /// The entries that the next transaction of a fold or a recovery writes.
    pub(super) folded: Versions,
}

impl Store {
    pub(super) fn new() -> Self {
        Self::with_layout(LAYOUT, DATABASE_LENS[0])
    }

    pub(super) fn with_layout(layout: Config, database_len: u64) -> Self {
        let disk = Shared::new(Disk::new(database_len as usize));
        Self {
            layout,
            file: File {
                disk,
                remaining: None,
                is_killed: false,
            },
            database: Database::default(),
            lens: [database_len; 2],
            wal: None,
            logs: 0,
            flip_shift: 0,
            history: History::default(),
            destroyed: Versions::default(),
            running: Running::default(),
            folded: Versions::default(),
        }
    }

    pub(super) fn sync(&mut self) -> Outcome {
        self.file.run(|file| file.sync())?;
        self.history.durable = self.history.written;
        Ok(())
    }

    /// Returns the database for an atomic change, which may use all its pages and syncs the file.
    pub(super) fn transaction(&mut self) -> Outcome<&mut Database> {
        let pages = vec![0xdb; (self.lens[0] - FIRST_PAGE) as usize];
        self.file.run(|file| file.write(FIRST_PAGE, &pages))?;
        self.sync()?;
        Ok(&mut self.database)
    }

    /// Appends a record, and returns its contents.
    pub(super) fn append_record(&mut self, payload: &[u8], syncs: bool) -> Outcome<Arc<Appended>> {
        self.prepare_append()?;
        let wal = self.wal.as_mut().expect("the log was created");
        let history = &mut self.history;
        // The node compares these contents with its counts, and so notices a record that cannot be decoded.
        let decoded = Replay::decode([payload]).unwrap_or_default();
        let follows_synced = history.synced == history.written;
        let appended = Arc::new(Appended {
            payload: payload.to_vec(),
            entries: Versions::of(&decoded.entries),
            follows_synced,
        });
        history.records.push(Arc::clone(&appended));
        if syncs {
            self.file.run(|file| wal.append(file, payload))?;
            history.synced = history.records.len();
            history.durable = history.synced;
        } else {
            self.file.run(|file| wal.append_unsynced(file, payload))?;
        }
        history.written += 1;
        self.check_unsynced().map(|()| appended)
    }

    pub(super) fn note_synced(&mut self, end: Checkpoint) -> Outcome {
        let Some(wal) = &mut self.wal else {
            return Ok(());
        };
        self.file.run(|file| wal.note_synced(file, end))?;
        if end.id == wal.id() {
            self.history.synced = self.history.synced.max(end.folded as usize);
        }
        self.check_unsynced()
    }

    pub(super) fn unsynced(&self) -> Option<Checkpoint> {
        self.wal.as_ref()?.unsynced()
    }

    fn check_unsynced(&self) -> Outcome {
        let History {
            synced, written, ..
        } = self.history;
        let end = self.unsynced().map(|end| end.folded as usize);
        ensure!(
            RECORDS_SURVIVE,
            end == (synced < written).then_some(written),
            "{synced} of {written} records are synced, but the log asks for a sync up to {end:?}"
        );
        Ok(())
    }

    /// Returns the records between the stored checkpoint and `end`.
    fn passed_by(&self, end: Checkpoint) -> &[Arc<Appended>] {
        let earlier = self.database.checkpoint.map_or(0, |old| old.folded);
        let records = self
            .history
            .records
            .get(earlier as usize..end.folded as usize);
        records.unwrap_or_default()
    }

    /// Stores a checkpoint, as part of the transaction that has written its entries.
    fn end_checkpoint(&mut self, end: Checkpoint) -> Outcome {
        for record in self.passed_by(end) {
            let missing = record.entries.beyond(&self.database.entries);
            ensure!(
                RECORDS_SURVIVE,
                missing.is_empty(),
                "a checkpoint marks a record as folded, but the database lacks its {missing}"
            );
        }
        self.database.checkpoint = Some(end);
        Ok(())
    }

    pub(super) fn resize(&mut self, len: u64) -> Outcome {
        if self.wal.is_none() {
            return Ok(());
        }
        self.change_len(len, |wal, file| wal.resize_database(file, len))?;
        self.note_resized()
    }

    /// Runs a part of a resize. From now on, a recovery may find either length.
    pub(super) fn change_len<T>(
        &mut self,
        len: u64,
        part: impl FnOnce(&mut Wal, &mut Process<'_>) -> Result<T, Killed>,
    ) -> Outcome<T> {
        let wal = self.wal.as_mut().expect("a log exists");
        self.lens[1] = len;
        self.file.run(|file| part(wal, file))
    }

    /// Checks a resize that has ended.
    pub(super) fn note_resized(&mut self) -> Outcome {
        let len = self.lens[1];
        let mut durable = (*self.file.disk).clone();
        durable.lose_power(Survivors::First(0));
        let added = durable
            .cached
            .get(self.lens[0].min(len) as usize..len as usize);
        let is_zero = added.is_some_and(|bytes| bytes.iter().all(|byte| *byte == 0));
        ensure!(
            DATABASE_IS_SEPARATE,
            is_zero,
            "the database should grow by zeros, but gets old bytes of the log"
        );
        self.lens[0] = len;
        Ok(())
    }

    pub(super) fn lose_power(&mut self, survivors: Survivors) {
        self.file.disk.lose_power(survivors);
        self.history.has_lost_power = true;
    }

    /// Returns offsets in both anchors, in the mark, and in the first records.
    pub(super) fn log_offsets(&self) -> impl Iterator<Item = u16> {
        let area = self.wal.as_ref().map_or(0..0, Wal::area);
        let records = area
            .step_by(41)
            .take(9)
            .filter_map(|offset| offset.try_into().ok());
        [40, 72, 112].into_iter().chain(records)
    }

    pub(super) fn damage_log(&mut self, offset: u16) {
        self.damage(Damage::FlipBit(offset + self.flip_shift));
        self.flip_shift = (self.flip_shift + 1) % 16;
    }

    pub(super) fn damage(&mut self, damage: Damage) {
        self.file.disk.damage(damage);
        self.history.damages += 1;
        self.history.breakable += match damage {
            Damage::FlipBit(_) => 1,
            // A record is longer than a sector.
            Damage::ZeroSector(_) => 2,
            Damage::Truncate(_) => self.history.records.len(),
        };
    }

    pub(super) fn log_text(&self) -> String {
        let History {
            written, synced, ..
        } = self.history;
        let folded = self.database.checkpoint.map_or(0, |end| end.folded);
        format!("{written} written, {synced} synced, {folded} folded")
    }

    /// Destroys an entry. As in a B-tree, only its neighbors bound the loss.
    pub(super) fn damage_entry(&mut self, index: usize) {
        let before = self.database.entries.clone();
        let key = |index: usize| before.0.keys().nth(index);
        let bound = |index: usize| Some(key(index)?.as_bytes().to_vec());
        self.database.gaps.push(KeyRange {
            after: index.checked_sub(1).and_then(bound),
            before: bound(index + 1),
        });
        self.database
            .entries
            .0
            .remove(key(index).expect("the entry exists"));
        self.destroyed.join(&before.beyond(&self.database.entries));
    }
}

impl Host for Store {
    type Error = Halt;

    fn has_log(&self) -> bool {
        self.wal.is_some()
    }

    fn new_log_id(&mut self) -> Outcome<u64> {
        self.logs += 1;
        Ok(0xa1a2_a3a4_a5a6_0000 + self.logs)
    }

    fn commit(&mut self, note: Note) -> Outcome {
        self.transaction()?;
        match note {
            Note::Created(checkpoint) => self.database.checkpoint = Some(checkpoint),
            Note::Folded(checkpoint) => {
                // The database does not join: a later fold replaces an entry.
                for (key, version) in std::mem::take(&mut self.folded).iter_from("") {
                    self.database.entries.0.insert(key.into(), version);
                }
                if let Some(checkpoint) = checkpoint {
                    self.end_checkpoint(checkpoint)?;
                }
            }
            Note::Removed => {
                ensure!(
                    DATABASE_IS_SEPARATE,
                    self.wal.is_none(),
                    "the database forgets a log that its file still has"
                );
                self.database.checkpoint = None;
                self.history = History::default();
            }
        }
        Ok(())
    }

    fn create_area(&mut self, id: u64) -> Outcome {
        ensure!(
            DATABASE_IS_SEPARATE,
            self.database.checkpoint.is_some_and(|end| end.id == id),
            "a file gets a log of which its database does not know"
        );
        self.wal = Some(self.file.run(|file| Wal::create(file, self.layout, id))?);
        Ok(())
    }

    fn free_records(&mut self) {
        self.running.freed_at = Some(self.database.checkpoint);
        self.wal.iter_mut().for_each(Wal::end_fold);
    }

    fn remove_area(&mut self) -> Outcome {
        self.ensure_folded("removes its log")?;
        match self.wal.take() {
            Some(wal) => self.file.run(|file| wal.remove(file)),
            None => Ok(()),
        }
    }
}
