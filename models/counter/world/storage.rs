//! The simulated store as a process uses it, with the conditions under which each of its operations is safe.

use std::hash::{Hash, Hasher};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use concord_counter::Generation;
use concord_counter::process::{self, Append, Fold};
use concord_counter::transfer::{Record, Table, Ticket, Visitor};
use concord_counter::wal::{Checkpoint, Host, Wal};

use super::properties::{Halt, Outcome, ensure};
use super::reference::Versions;
use super::store::Store;

/// The number of times that a process finds a fold in progress, unless a step ends it earlier. Folds take these in turn.
const FOLD_LENGTHS: [u8; 5] = [40, 3, 12, 0, 1];

/// The part of a store that ends with its process.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Running {
    pub(super) incarnation: u64,
    /// The fold in progress, and the number of times that the process will still find it so.
    pub(super) fold: Option<(Fold, u8)>,
    folds: usize,
    /// The stored checkpoint at the moment at which the last fold freed records.
    pub(super) freed_at: Option<Option<Checkpoint>>,
    /// The end of the log at a sync that has not yet been reported to it.
    pub(super) syncing: Option<Checkpoint>,
    /// The ticket whose secret this process has created, and not destroyed.
    pub(super) ticket: Option<Ticket>,
    nonces: u64,
    /// The entries that would survive a crash of the process.
    pub(super) logged: Versions,
    /// The writer whose entries a lookup misses, in a variant.
    pub(super) hidden_writer: Option<Arc<str>>,
    /// The number of entries that a lookup skips before it starts a new scan.
    pub(super) max_skipped: usize,
    pub(super) wakeup: Wakeup,
}

/// Whether the process has woken its senders in the current call. It is no part of a state's identity.
#[derive(Default)]
pub(super) struct Wakeup(AtomicBool);

impl Wakeup {
    pub(super) fn is_set(&self) -> bool {
        self.0.load(Relaxed)
    }
}

impl Clone for Wakeup {
    fn clone(&self) -> Self {
        Self(self.is_set().into())
    }
}

impl PartialEq for Wakeup {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Wakeup {}

impl Hash for Wakeup {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Running {
    fn unique(&mut self) -> u64 {
        self.nonces += 1;
        self.incarnation << 32 | self.nonces
    }
}

impl Store {
    /// Takes one of the two steps of a sync that holds no lock.
    pub(super) fn advance_sync(&mut self) -> Outcome {
        if let Some(end) = self.running.syncing.take() {
            return self.note_synced(end);
        }
        self.running.syncing = self.unsynced();
        self.sync()
    }

    /// Lets the thread of the fold in progress end, if there is one.
    pub(super) fn finish_fold(&mut self) -> Outcome {
        let Some((fold, _)) = self.running.fold.take() else {
            return Ok(());
        };
        // A crash just before the fold's commit would need the most records, so that recovery is always tried.
        self.clone()
            .read_log()
            .map_err(|halt| halt.after("a crash at this point"))?;
        self.folded = Versions::of(&fold.entries.iter_from("").collect());
        self.commit_fold(fold.checkpoint)
    }

    pub(super) fn commit_fold(&mut self, checkpoint: Option<Checkpoint>) -> Outcome {
        self.fold(checkpoint)?;
        // Other threads append during a fold, and reuse freed space at once.
        let freed_at = self.running.freed_at.take();
        ensure!(
            RECORDS_SURVIVE,
            freed_at.is_none_or(|stored| stored == self.database.checkpoint),
            "a fold frees its records before its checkpoint is durable"
        );
        Ok(())
    }

    /// Returns the entries that a power failure could lose.
    pub(super) fn endangered(&self, entries: &Versions) -> Versions {
        let mut rest = entries.beyond(&self.database.entries);
        for appended in self.history.records[..self.history.durable].iter().rev() {
            if rest.is_empty() {
                break;
            }
            rest = rest.beyond(&appended.entries);
        }
        rest
    }

    pub(super) fn ensure_folded(&self, operation: &str) -> Outcome {
        let folded = self.database.checkpoint.map_or(0, |end| end.folded);
        ensure!(
            RECORDS_SURVIVE,
            folded >= self.history.written as u64,
            "a process {operation} after it has folded {folded} of {} records",
            self.history.written
        );
        Ok(())
    }
}

impl process::Store for Store {
    fn append(&mut self, record: Record, mode: Append) -> Outcome {
        let appended = self.append_record(record.bytes(), mode == Append::Synced)?;
        self.running.logged.join(&appended.entries);
        Ok(())
    }

    fn is_synced(&self) -> bool {
        self.unsynced().is_none()
    }

    fn sync_log(&mut self) -> Outcome {
        let Some(end) = self.unsynced() else {
            return Ok(());
        };
        self.sync()?;
        self.note_synced(end)
    }

    fn unfolded_bytes(&self) -> u64 {
        self.wal.as_ref().map_or(0, Wal::unfolded_bytes)
    }

    fn begin_checkpoint(&mut self) -> Outcome<Option<Checkpoint>> {
        let Some(end) = self.wal.as_mut().map(Wal::begin_fold) else {
            return Ok(None);
        };
        let written = self.history.written as u64;
        ensure!(
            RECORDS_APPLY_ONCE,
            end.folded == written,
            "the checkpoint of {written} records ends at {}",
            end.folded
        );
        let folding = self.running.fold.as_ref();
        if let Some(earlier) = folding.and_then(|(fold, _)| fold.checkpoint) {
            ensure!(
                RECORDS_SURVIVE,
                earlier == end,
                "a checkpoint of {written} records begins during a fold of {}, whose end will free them all",
                earlier.folded
            );
        }
        Ok(Some(end))
    }

    fn begin_fold(&mut self, fold: Fold) -> Outcome {
        // The database has one writer at a time.
        self.finish_fold()?;
        let running = &mut self.running;
        let turn = running.folds + running.incarnation as usize;
        running.fold = Some((fold, FOLD_LENGTHS[turn % FOLD_LENGTHS.len()]));
        running.folds += 1;
        Ok(())
    }

    fn await_fold(&mut self) -> Outcome {
        self.finish_fold()
    }

    fn poll_fold(&mut self) -> Outcome<bool> {
        match &mut self.running.fold {
            Some((_, remaining @ 1..)) => *remaining -= 1,
            _ => self.finish_fold()?,
        }
        Ok(self.running.fold.is_none())
    }

    fn remove_log(&mut self) -> Outcome {
        match self.wal {
            Some(_) => self.remove_folded_log(),
            None => Ok(()),
        }
    }

    fn forget_lost(&mut self) -> Outcome {
        // The pages of a transaction can reach the disk before the records that its sync also covers.
        let endangered = self.endangered(&self.running.logged);
        ensure!(
            READS_SURVIVE_DAMAGE,
            endangered.is_empty(),
            "a process ends its repair before it has synced {endangered}"
        );
        self.finish_fold()?;
        self.transaction()?.lost.clear();
        self.destroyed = Versions::default();
        Ok(())
    }

    fn issue_ticket(&mut self, generation: Generation) -> Outcome<Option<Ticket>> {
        self.ensure_folded("issues a ticket")?;
        let secret = u128::from(self.running.unique()).to_be_bytes();
        self.transaction()?.ticket = Some(Ticket { generation, secret });
        ensure!(
            SINGLE_WRITER,
            self.running.ticket.is_none(),
            "a process issues a second ticket for its generation"
        );
        self.running.ticket = self.database.ticket;
        Ok(self.running.ticket)
    }

    fn revoke_ticket(&mut self, ticket: Ticket) -> bool {
        self.running.ticket.take_if(|it| *it == ticket).is_some()
    }

    fn wake(&self) {
        self.running.wakeup.0.store(true, Relaxed);
    }
}

impl Table for Store {
    type Error = Halt;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Outcome {
        let Ok(()) = self.database.entries.0.scan(first, visit);
        Ok(())
    }

    fn scan_counter(&self, prefix: &str, visit: &mut Visitor<'_>) -> Outcome {
        let hidden = self.running.hidden_writer.as_deref();
        self.scan(prefix, &mut |key, version| match hidden {
            Some(writer) if key.ends_with(writer) => ControlFlow::Continue(()),
            _ => visit(key, version),
        })
    }

    fn max_skipped(&self) -> usize {
        self.running.max_skipped
    }
}
