//! Opens a store after a stop, and compares the recovered records with those that were appended.

use concord_counter::transfer::{KeyRange, Rebuild, Replay};
use concord_counter::wal::{Host as _, Recovered, Wal};
use concord_search::readable::counted;

use super::disk::{Damage, Process, Survivors};
use super::properties::{Outcome, ensure};
use super::reference::Versions;
use super::store::{DATABASE_LENS, History, POWER_FAILURES, Store};

impl History {
    /// Returns whether damage and a second fault may have removed the end of the log or its anchors unnoticed.
    fn has_two_faults(&self) -> bool {
        self.damages + usize::from(self.has_lost_power) > 1
    }

    fn check(&self, recovered: &Recovered, folded: usize) -> Outcome {
        let is_refused = recovered.damage().is_some();
        let has_discarded = recovered.discarded() > 0;
        let is_alarmed = is_refused || (recovered.torn().is_some() && !self.has_lost_power);
        ensure!(
            CRASH_IS_NOT_DAMAGE,
            !is_alarmed || self.damages > 0,
            "the log was never damaged and should open, but recovery reports damage (records lost: {}, discarded: {})",
            recovered.lost(),
            recovered.discarded()
        );
        let payload = |index: usize| self.records.get(index).map(|appended| &*appended.payload);
        let is_intact = |index: usize| recovered.all().any(|found| Some(found) == payload(index));
        let broken = (folded..self.durable)
            .filter(|index| !is_intact(*index))
            .count();
        ensure!(
            RECORDS_SURVIVE,
            broken <= self.breakable,
            "recovery should find every durable record, but misses {broken}, of which damage explains {}",
            self.breakable
        );
        if is_refused && recovered.lost() > 0 {
            return Ok(());
        }
        let mut end = folded;
        for found in recovered.unfolded() {
            ensure!(
                RECORDS_APPLY_ONCE,
                Some(found) == payload(end),
                "recovery should return record {} next, but returns another",
                end + 1
            );
            end += 1;
        }
        ensure!(
            RECORDS_APPLY_ONCE,
            recovered.checkpoint().folded == end as u64,
            "the checkpoint after the recovery ends at record {}, expected {end}",
            recovered.checkpoint().folded
        );
        let required = match self.damages {
            0 if self.has_lost_power => self.durable,
            0 => self.written,
            _ if self.has_two_faults() => 0,
            _ if has_discarded => self.synced,
            _ => self.written,
        };
        ensure!(
            RECORDS_SURVIVE,
            end >= required,
            "the store opens with {}, expected at least {required}",
            counted(end, "record")
        );
        for index in (end..self.records.len()).filter(|index| is_intact(*index)) {
            let is_excused = index > end && has_discarded && !self.records[index].follows_synced;
            ensure!(
                RECORDS_SURVIVE,
                is_excused,
                "the store opens with {end} records, although record {} is intact",
                index + 1
            );
        }
        Ok(())
    }

    /// Decodes payloads in small batches, and compares the result with the contents that they were appended with.
    fn replay(&self, payloads: &[&[u8]]) -> Outcome<Versions> {
        let mut expected = Versions::default();
        for appended in self
            .records
            .iter()
            .filter(|appended| payloads.contains(&&*appended.payload))
        {
            expected.join(&appended.entries);
        }
        let mut entries = Versions::default();
        let mut rest = payloads.iter().copied();
        // Each batch takes at least one record.
        for _ in payloads {
            let batch = Replay::decode_sorting(&mut rest, 6, 2).unwrap_or_default();
            for (key, version) in batch.entries.iter() {
                entries.0.insert(key.into(), version);
            }
        }
        ensure!(
            COUNTED_EXACTLY_ONCE,
            entries == expected,
            "the log replays {entries:#}, expected {expected:#}"
        );
        Ok(entries)
    }
}

impl Store {
    /// Opens the log, and returns its checked records.
    pub(super) fn read_log(&mut self) -> Outcome<Option<Recovered>> {
        self.wal = self.file.run(|file| Wal::open(file, self.layout))?;
        let len = self.found_len();
        ensure!(
            DATABASE_IS_SEPARATE,
            self.lens.contains(&len) || self.history.has_two_faults(),
            "the database finds that it has {len} bytes, expected the {} that it has set",
            self.lens[0]
        );
        let Some(checkpoint) = self.database.checkpoint else {
            ensure!(
                DATABASE_IS_SEPARATE,
                self.wal.is_none(),
                "the log was removed, but the file still points to it"
            );
            return Ok(None);
        };
        let recovered = self
            .file
            .run(|file| Recovered::read(file, self.layout, self.wal.as_ref(), checkpoint))?;
        self.history.check(&recovered, checkpoint.folded as usize)?;
        let is_exposed = self.wal.is_none() && recovered.unfolded().next().is_some();
        ensure!(
            DATABASE_IS_SEPARATE,
            !is_exposed || recovered.damage().is_some(),
            "the file no longer points to its log, so the database could overwrite its records, but recovery reports no damage"
        );
        Ok(Some(recovered))
    }

    /// Checks the recovery of copies of this store, each with further faults. A step itself can take only one choice.
    pub(super) fn try_faults(&self) -> Outcome {
        if self.database.checkpoint.is_none() {
            return Ok(());
        }
        for kept in POWER_FAILURES {
            let mut copy = self.clone();
            copy.lose_power(Survivors::Mask(kept));
            copy.read_log()?;
        }
        for offset in self.log_offsets() {
            let mut copy = self.clone();
            copy.damage_log(offset);
            copy.read_log()?;
        }
        self.clone().try_garbled_recoveries(2)
    }

    /// Interrupts each durable write of this many successive recoveries. A power failure can garble the range that is
    /// being written, even if the write would not have changed it.
    fn try_garbled_recoveries(mut self, failures: u8) -> Outcome {
        self.read_log()?;
        let Some(wal) = self.wal.as_ref().filter(|_| failures > 0) else {
            return Ok(());
        };
        for remaining in 0..u8::MAX {
            let mut copy = self.clone();
            let mut process = Process {
                disk: &mut copy.file.disk,
                remaining,
                interrupted: None,
            };
            if wal.clone().adopt(&mut process).is_ok() {
                break;
            }
            if let Some(offset) = process.interrupted {
                process.disk.damage(Damage::FlipBit(offset as u16));
                copy.lose_power(Survivors::Mask(u16::MAX));
                copy.try_garbled_recoveries(failures - 1)?;
            }
        }
        Ok(())
    }

    fn found_len(&self) -> u64 {
        self.wal
            .as_ref()
            .map_or(self.file.disk.cached.len() as u64, Wal::database_len)
    }

    /// Folds and removes the log that a crash left, or rebuilds a damaged store.
    pub(super) fn recover(&mut self) -> Outcome {
        let recovered = self.read_log()?;
        let has_damaged_log = recovered.as_ref().and_then(Recovered::damage).is_some();
        if has_damaged_log || self.database.has_damaged_ranges || !self.database.gaps.is_empty() {
            return self.rebuild(recovered.as_ref());
        }
        self.adopt_log()?;
        self.accept(recovered.as_ref());
        if let Some(recovered) = recovered {
            let entries = self.history.replay(&Vec::from_iter(recovered.unfolded()))?;
            let end = recovered.checkpoint().folded as usize;
            self.resize(DATABASE_LENS[end % DATABASE_LENS.len()])?;
            self.folded = entries.beyond(&self.database.entries);
            self.fold_recovered(&recovered)?;
        }
        Ok(())
    }

    pub(super) fn adopt_log(&mut self) -> Outcome {
        match &mut self.wal {
            Some(wal) => self.file.run(|file| wal.adopt(file)),
            None => Ok(()),
        }
    }

    /// Lets the oracle go on from the length and the records that a recovery has found.
    pub(super) fn accept(&mut self, recovered: Option<&Recovered>) {
        self.lens = [self.found_len(); 2];
        // The loss of any later record was excused, and must not count against the next recovery.
        let end = recovered.map_or(0, |recovered| recovered.checkpoint().folded as usize);
        let History {
            written,
            durable,
            synced,
            ..
        } = &mut self.history;
        for count in [written, durable, synced] {
            *count = end.min(*count);
        }
    }

    fn rebuild(&mut self, recovered: Option<&Recovered>) -> Outcome {
        let Self {
            mut database,
            mut destroyed,
            history,
            ..
        } = std::mem::replace(self, Self::new());
        if let Some(recovered) = recovered {
            database
                .entries
                .join(&history.replay(&Vec::from_iter(recovered.all()))?);
            if recovered.lost() + recovered.discarded() > 0 {
                database.gaps.push(KeyRange::default());
                for appended in &history.records {
                    destroyed.join(&appended.entries);
                }
            }
        }
        let pending = (!database.has_damaged_ranges).then_some(database.lost);
        let plan = Rebuild::plan(pending.clone(), database.gaps.clone());
        for range in pending.iter().flatten().chain(&database.gaps) {
            let covers = |lost: &KeyRange| {
                let ends_later =
                    lost.before.is_none() || range.before.is_some() && lost.before >= range.before;
                lost.after <= range.after && ends_later
            };
            ensure!(
                READS_SURVIVE_DAMAGE,
                plan.lost.iter().any(covers),
                "the rebuild of a damaged store should mark all lost keys for repair, but omits some"
            );
        }
        self.destroyed = destroyed.beyond(&database.entries);
        self.database.entries = database.entries;
        self.database.needs_migration = true;
        self.database.has_recorded_action = database.has_recorded_action;
        self.database.lost = plan.lost;
        self.database.ticket = database.ticket.filter(|_| plan.keeps_ticket);
        Ok(())
    }
}
