//! A store's file, its database, and the process that drives the log as `adapters::Database` does.
//!
//! Record number `i` has the payload `[1 << i]`, so a byte is a set of records.

use concord_systems::counter::wal::{Checkpoint, Config, File as _, Recovered, Resize, Wal};
use serde::{Deserialize, Serialize};

use super::disk::{Disk, Killed, Process};

pub(super) const SECTOR: u64 = 32;

/// The length of the header, the anchors and the mark.
pub(super) const FIRST_PAGE: u64 = 4 * SECTOR;

const INITIAL_LEN: u64 = FIRST_PAGE + 2 * SECTOR;

/// One call of the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    /// The database stores the first checkpoint of a new log.
    Announce,
    Create,
    Append,
    /// Appends a record without a sync.
    Write,
    Sync,
    BeginFold,
    /// Takes only the first part of `Grow`, so that records can be appended before the rest.
    BeginGrow,
    /// The database of a fold in progress grows by three sectors.
    Grow,
    Shrink,
    CommitFold,
    Remove,
    /// The database deletes its checkpoint.
    Forget,
    /// A process that has opened the file takes over its log.
    Adopt,
}

/// A seeded bug in the code that drives the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum DriverBug {
    AcknowledgedBeforeSync,
    ReusedDuringFold,
    AnchorsLeftDifferent,
}

/// The database. Its commits are atomic, and sync the file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Database {
    pub(super) checkpoint: Option<Checkpoint>,
    pub(super) records: u8,
    /// The length that the database has set last, and that which it is setting.
    pub(super) lens: [u64; 2],
}

/// The memory of a running process.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Memory {
    pub(super) wal: Option<Wal>,
    /// The records since the last fold began.
    pub(super) unfolded: u8,
    pub(super) fold: Option<(Checkpoint, u8)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) resize: Option<Box<Resize>>,
    /// Whether the log takes no more records.
    pub(super) is_closing: bool,
    /// The length that the database found on opening, until the process has adopted the log.
    pub(super) found_len: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Store {
    pub(super) disk: Disk,
    pub(super) database: Database,
    pub(super) memory: Option<Memory>,
    /// The number of appends that have begun.
    pub(super) appends: u8,
    pub(super) acknowledged: u8,
    /// The records that were acknowledged without a sync, unless a recovery has found them lost.
    #[serde(skip_serializing_if = "is_empty")]
    pub(super) written: u8,
}

pub(super) fn is_empty(records: &u8) -> bool {
    *records == 0
}

/// The result of opening a file.
pub(super) struct Opened {
    pub(super) database_len: u64,
    pub(super) recovered: Option<Recovered>,
    /// The records that the store has after its recovery.
    pub(super) records: u8,
}

impl Store {
    pub(super) fn new() -> Self {
        Self {
            disk: Disk::new(INITIAL_LEN as usize),
            database: Database {
                checkpoint: None,
                records: 0,
                lens: [INITIAL_LEN; 2],
            },
            memory: Some(Memory::default()),
            appends: 0,
            acknowledged: 0,
            written: 0,
        }
    }

    pub(super) fn is_resizing(&self) -> bool {
        self.memory
            .as_ref()
            .is_some_and(|memory| memory.resize.is_some())
    }

    /// Returns the steps that the process can take, regardless of budgets.
    pub(super) fn steps(&self) -> Vec<Step> {
        let Some(memory) = &self.memory else {
            return Vec::new();
        };
        if memory.found_len.is_some() {
            return vec![Step::Adopt];
        }
        let mut steps = match (&memory.wal, memory.fold) {
            (None, Some(_)) => vec![Step::CommitFold],
            (None, None) if self.database.checkpoint.is_none() => vec![Step::Announce],
            (None, None) if memory.is_closing => vec![Step::Forget],
            (None, None) => vec![Step::Create],
            (Some(_), Some(_)) if memory.resize.is_some() => vec![Step::Grow],
            (Some(_), Some(_)) => vec![Step::CommitFold, Step::Grow, Step::BeginGrow],
            (Some(_), None) if memory.unfolded > 0 => vec![Step::BeginFold],
            (Some(_), None) => vec![Step::Remove],
        };
        if let Some(wal) = &memory.wal {
            let may_shrink = memory.fold.is_some()
                && memory.resize.is_none()
                && self.database.lens[1] > FIRST_PAGE + SECTOR;
            steps.extend(may_shrink.then_some(Step::Shrink));
            if !memory.is_closing {
                steps.extend([Step::Append, Step::Write]);
            }
            steps.extend(wal.unsynced().map(|_| Step::Sync));
        }
        steps
    }

    /// Takes a step, unless the process is killed after `changes` changes of the file. Returns their number.
    pub(super) fn step(
        &mut self,
        step: Step,
        config: Config,
        bug: Option<DriverBug>,
        changes: u8,
    ) -> Result<u8, Killed> {
        let mut memory = self.memory.take().expect("the process runs");
        let database = &mut self.database;
        let file = &mut Process {
            disk: &mut self.disk,
            remaining: changes,
            interrupted: None,
        };
        // Each log gets its own id, as it does by chance.
        let id = u64::from_le_bytes([0xa0 + self.appends; 8]);
        match (step, &mut memory.wal) {
            (Step::Announce, _) => {
                file.sync()?;
                database.checkpoint = Some(Checkpoint { id, folded: 0 });
            }
            (Step::Create, wal) => *wal = Some(Wal::create(file, config, id)?),
            (Step::Append, Some(wal)) => {
                let record = 1 << self.appends;
                self.appends += 1;
                if bug == Some(DriverBug::AcknowledgedBeforeSync) {
                    wal.append_unsynced(file, &[record])?;
                } else {
                    wal.append(file, &[record])?;
                }
                memory.unfolded |= record;
                self.acknowledged |= memory.unfolded;
            }
            (Step::Write, Some(wal)) => {
                let record = 1 << self.appends;
                self.appends += 1;
                wal.append_unsynced(file, &[record])?;
                memory.unfolded |= record;
                self.written |= record;
            }
            (Step::Sync, Some(wal)) => {
                let end = wal.unsynced().expect("a record is unsynced");
                file.sync()?;
                wal.note_synced(file, end)?;
                self.acknowledged |= memory.unfolded;
            }
            (Step::BeginFold, Some(wal)) => {
                memory.fold = Some((wal.begin_fold(), std::mem::take(&mut memory.unfolded)));
                if bug == Some(DriverBug::ReusedDuringFold) {
                    wal.end_fold();
                }
            }
            (Step::BeginGrow | Step::Grow | Step::Shrink, Some(wal)) => {
                let old = database.lens[0];
                let new = if step == Step::Shrink {
                    old - SECTOR
                } else {
                    old + 3 * SECTOR
                };
                database.lens = [old, new];
                if memory.resize.is_none() {
                    memory.resize = Some(Box::new(wal.begin_resize(file, new)?));
                }
                if let Some(mut resize) = memory.resize.take_if(|_| step != Step::BeginGrow) {
                    resize.run(file)?;
                    wal.end_resize(&resize);
                    database.lens = [new; 2];
                }
            }
            (Step::CommitFold, wal) => {
                let (checkpoint, records) = memory.fold.take().expect("a fold is in progress");
                // The database may use all its pages.
                let pages = vec![0xdb; (database.lens[0] - FIRST_PAGE) as usize];
                file.write(FIRST_PAGE, &pages)?;
                file.sync()?;
                database.checkpoint = Some(checkpoint);
                database.records |= records;
                wal.iter_mut().for_each(Wal::end_fold);
            }
            (Step::Remove, wal) => {
                wal.take().expect("a log exists").remove(file)?;
                memory.is_closing = true;
            }
            (Step::Forget, _) => {
                file.sync()?;
                database.checkpoint = None;
                memory.is_closing = false;
            }
            (Step::Adopt, wal) => {
                if bug != Some(DriverBug::AnchorsLeftDifferent) {
                    wal.iter_mut().try_for_each(|wal| wal.adopt(file))?;
                }
                database.lens = [memory.found_len.take().expect("the file was opened"); 2];
            }
            (_, None) => unreachable!("the step needs a log"),
        }
        self.memory = Some(memory);
        Ok(changes - file.remaining)
    }

    /// Starts a process, which will fold and remove the log that it finds.
    pub(super) fn open(&mut self, config: Config) -> Result<Opened, Killed> {
        let file = Process {
            disk: &mut self.disk,
            remaining: 0,
            interrupted: None,
        };
        let wal = Wal::open(&file, config)?;
        let read = |checkpoint| Recovered::read(&file, config, wal.as_ref(), checkpoint);
        let recovered = self.database.checkpoint.map(read).transpose()?;
        let database_len = wal.as_ref().map_or(file.size()?, Wal::database_len);
        let fold = recovered.as_ref().map(|recovered| {
            let records = recovered.unfolded().flatten();
            (
                recovered.checkpoint(),
                records.fold(0, |all, record| all | record),
            )
        });
        self.memory = Some(Memory {
            is_closing: wal.is_some() || fold.is_some(),
            wal,
            unfolded: 0,
            found_len: Some(database_len),
            fold,
            resize: None,
        });
        Ok(Opened {
            database_len,
            recovered,
            records: self.database.records | fold.map_or(0, |(_, records)| records),
        })
    }
}
