//! A machine that runs the core's process on a simulated disk.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::{iter, mem};

use concord_causal::process::Parameters;
use concord_causal::process::layout::CHECKPOINT;
use concord_causal::replica::{Store, journal};
use concord_causal::{Clock, Node, Settings};
use concord_model_harness::shared::Shared;
use concord_model_harness::view::Tally;
use concord_model_harness::violation::braced;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_search::readable::parts;
use serde_json::Value;

use super::disk::Disk;
use super::expected::{Change, Expected};
use super::ledger::{Ledger, MAX_MEMBERS, Messages, ids_text};
use super::process::{Driver, Outcome, Process};
use super::properties::{BOUNDED_FILES, DETECTS_DAMAGE};
use super::recovery::{CLUSTER, check_power_loss, check_recovered, former_clock, recover};
use crate::reading::Causal;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) settings: Arc<Settings>,
    pub(super) parameters: Parameters,
    pub(super) process: Option<Shared<Process>>,
    /// The disk while no process has it.
    pub(super) idle_disk: Shared<Disk>,
    pub(super) backup: Option<Shared<Disk>>,
    pub(super) is_dead: bool,
    /// The host's answers and packets, and its acknowledged messages. Only a user's model records them.
    pub(super) tally: Tally,
    pub(super) acknowledged: Messages,
}

impl Host {
    pub(super) fn running(&mut self) -> &mut Process {
        self.process.as_mut().expect("the action needs a process")
    }

    pub(super) fn disk(&self) -> &Disk {
        match &self.process {
            Some(process) => process.driver.directory(),
            None => &self.idle_disk,
        }
    }

    pub(super) fn disk_mut(&mut self) -> &mut Disk {
        match &mut self.process {
            Some(process) => process.disk(),
            None => &mut self.idle_disk,
        }
    }

    pub(super) fn floor(&self) -> Option<&Clock> {
        self.process.as_ref()?.driver.floor()
    }

    /// Checks a step that the process has taken, and lets it do the work that a node does after each step.
    pub(super) fn commit(
        &mut self,
        ledger: &Ledger,
        outcome: &Outcome,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let process = self.running();
        process.check(ledger, outcome, witnessed)?;
        if let Some(commit) = &outcome.commit {
            let mut change = outcome.change;
            if commit.update.messages().is_empty() && !commit.update.has_snapshot() {
                // Duplicates are not journaled, so they cannot replace a damaged entry.
                change = Change {
                    report: change.report,
                    ..Change::default()
                };
            }
            process.disk().describe_entry(change);
            if let Some((_, journal)) = process.disk().journal() {
                journal.check_synced_length()?;
            }
            check_floor_without_checkpoint(ledger, process)?;
        }
        if process.has_failed {
            return Ok(());
        }
        self.confirm(ledger)?;
        let process = self.running();
        continue_repair(ledger, process, witnessed)?;
        if !process.has_failed {
            let generation = process.driver.position().generation;
            process.maintain(ledger, &|driver, environment| driver.tidy(environment))?;
            witnessed.record(
                "journal_outgrown",
                process.driver.position().generation > generation,
            );
        }
        self.check_journal_length()
    }

    fn check_journal_length(&mut self) -> Result<(), Violation> {
        let checkpoint = self.disk().file(CHECKPOINT).map_or(0, |it| it.bytes.len());
        let limit = self.parameters.spare_bytes.max(checkpoint as u64);
        let process = self.running();
        let length = process.driver.position().bytes;
        require!(
            BOUNDED_FILES,
            process.has_failed || length <= limit,
            "the journal has {length} bytes, but a checkpoint was due after {limit}"
        );
        Ok(())
    }

    /// Lets the process prepare for its shutdown, and checks that the next one could use the files as they are.
    pub(super) fn close(&mut self, ledger: &Ledger) -> Result<(), Violation> {
        let process = self.running();
        process.maintain(ledger, &|driver, environment| driver.close(environment))?;
        if !process.has_failed {
            let mut disk = self.disk().copy();
            let found = recover(ledger, &mut disk, &self.settings, self.parameters)?;
            require!(
                BOUNDED_FILES,
                found.is_clean,
                "the shutdown leaves files that the next start would have to replace"
            );
        }
        Ok(())
    }

    /// Records that clients and peers can now see the process's messages, and checks that these survive a power loss.
    fn confirm(&mut self, ledger: &Ledger) -> Result<(), Violation> {
        let process = self.running();
        let known = process.expected.delivered | process.expected.waiting;
        let disk = process.disk();
        let has_grown = known != disk.confirmed;
        disk.confirmed = known;
        if has_grown && disk.has_unsynced_data() {
            check_power_loss(ledger, self.disk(), &self.settings, u8::MAX)?;
        }
        Ok(())
    }

    /// Starts a process from the intact parts of the disk.
    pub(super) fn start(
        &mut self,
        ledger: &Ledger,
        incarnation: u64,
        ends_repair: bool,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let settings = &self.settings;
        let mut disk = Disk::clone(&self.idle_disk);
        let mut found = recover(ledger, &mut disk, settings, self.parameters)?;
        let expected = check_recovered(ledger, &disk, settings, &found, witnessed)?;
        let log = ledger.identify(expected.delivered, &mut found.store.logged())?;
        for peer in settings.group.peers(settings.me) {
            expected.check_peer(ledger, settings, &found.store, log, peer)?;
        }
        witnessed.record("clean_start", found.is_clean);
        witnessed.record("checkpoint_interrupted", disk.journals().count() > 1);

        let torn = found.torn.iter().map(|tail| tail.bytes.clone());
        let damaged = disk.file(CHECKPOINT).filter(|_| !found.damages.is_empty());
        let evidence = Vec::from_iter(torn.chain(damaged.map(|file| file.bytes.clone())));
        found.header.cluster = Some(CLUSTER.to_owned());
        if ends_repair {
            found.end_repair();
        }
        let floor = found.header.repair.clone();
        let mut process = Process {
            driver: Driver::new(disk, found, incarnation),
            expected,
            log,
            heard: 0,
            contacts: BTreeMap::new(),
            spare_snapshots: [1; MAX_MEMBERS],
            backlog: self.parameters.backlog,
            has_failed: false,
        };
        process.write(ledger, floor, &|driver, environment| {
            driver.start(environment).map(drop)
        })?;
        let has_failed = process.has_failed;
        self.process = Some(Shared::new(process));
        self.idle_disk = Shared::default();
        if has_failed {
            return Ok(());
        }
        require!(
            DETECTS_DAMAGE,
            evidence
                .iter()
                .all(|bytes| bytes.is_empty() || self.disk().has_evidence(bytes)),
            "the start keeps no copy of torn bytes or of a damaged directory"
        );
        let was_damaged = self.disk().is_damaged;
        self.disk_mut().resume();
        if was_damaged {
            // The removal of the damaged files is not synced, so they must do no harm if they return.
            check_power_loss(ledger, self.disk(), &self.settings, u8::MAX)?;
        }
        self.confirm(ledger)
    }

    /// Ends the process. Its unsynced writes stay readable until the power fails.
    pub(super) fn kill(&mut self) {
        let mut disk = mem::take(self.disk_mut());
        disk.fault = None;
        self.process = None;
        self.idle_disk = Shared::new(disk);
    }

    pub(super) fn displayed(&self, ledger: &Ledger) -> Value {
        let state = match &self.process {
            None if self.is_dead => "dead",
            None => "down",
            Some(_) if self.disk().fault.is_some() => "about to crash",
            Some(_) if self.floor().is_some() => "repairing",
            Some(_) => "running",
        };
        let mut fields = vec![("state", state.to_owned())];
        for (name, disk) in [
            ("disk", Some(self.disk())),
            ("backup", self.backup.as_deref()),
        ] {
            let disk = disk.filter(|disk| !disk.is_empty());
            fields.extend(disk.map(|disk| (name, disk.text(ledger))));
        }
        if let Some(process) = &self.process {
            let store = process.replica().store();
            let elements = Causal::elements_of(store);
            fields.push(("heads", ids_text(store.heads())));
            fields.push(("waiting", ids_text(&Vec::from_iter(store.waiting()))));
            fields.push(("log", ledger.text(process.log)));
            fields.push(("elements", braced(elements)));
        }
        parts(
            fields
                .into_iter()
                .filter(|(_, text)| text != "{}")
                .map(|(name, text)| (name, text.into())),
        )
    }
}

/// Checks that a pending repair ends exactly when the replica has reached its floor, and has the messages of all peers.
fn continue_repair(
    ledger: &Ledger,
    process: &mut Process,
    witnessed: &mut Witnessed,
) -> Result<(), Violation> {
    let heard = process.heard;
    let is_heard = |peer: Node| heard & (1 << peer.0) != 0;
    let settings = process.replica().settings();
    let mut peers = settings.group.peers(settings.me);
    let floor = process.driver.floor();
    let is_due =
        floor.is_some() && peers.all(|peer| is_heard(peer) && !process.expected.is_behind(peer));
    let counts = iter::zip(
        floor.map_or(&[][..], Clock::entries),
        ledger.clock(process.expected.delivered),
    );
    let missing: u64 = counts
        .map(|(floor, count)| floor.saturating_sub(count))
        .sum();
    let may_end = is_due && missing == 0;
    let floor = floor.filter(|_| !may_end).cloned();
    let reported = Cell::new(None);
    process.write(ledger, floor, &|driver, environment| {
        reported.set(driver.continue_repair(is_heard, environment)?);
        Ok(())
    })?;
    require!(
        DETECTS_DAMAGE,
        process.has_failed || reported.get() == is_due.then_some(missing),
        "the repair reports {:?} as the number of lost messages, expected {:?}",
        reported.get(),
        is_due.then_some(missing)
    );
    witnessed.record("repair_stuck", is_due && missing > 0);
    witnessed.record("repaired", may_end && !process.has_failed);
    Ok(())
}

/// Checks the floor that a repair would have if the checkpoint were lost now, since few repairs begin with waiting
/// messages.
fn check_floor_without_checkpoint(ledger: &Ledger, process: &Process) -> Result<(), Violation> {
    if process.expected.waiting == 0 {
        return Ok(());
    }
    let replica = process.replica();
    let settings = replica.settings();
    let former = former_clock(ledger, settings, &Expected::default(), &process.expected);
    let found = journal::clock_before_damage(settings, &Store::new(settings), replica.store());
    require!(
        DETECTS_DAMAGE,
        former.starts_with(found.entries()),
        "a repair after a lost checkpoint would end at the clock {:?}, expected {:?}",
        found.entries(),
        &former[..settings.group.names().len()]
    );
    Ok(())
}
