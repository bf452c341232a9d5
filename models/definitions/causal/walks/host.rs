//! A machine that persists, recovers and repairs its replica as `adapters::causal::DurableReplica` does.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_systems::causal::replica::journal::{self, Format};
use concord_systems::causal::replica::{Defect, Replica, Store};
use concord_systems::causal::{Clock, Settings, clock_file};
use serde_json::Value;

use super::expected::{Change, Expected, Trim};
use super::journal::Journal;
use super::ledger::{Ledger, ids_text};
use super::process::{Outcome, Process};
use super::properties::{CODEC_ROUND_TRIP, DETECTS_DAMAGE};
use crate::readable::parts;
use crate::sampled::{Violation, Witnessed, require};
use crate::shared::Shared;
use crate::violation::braced;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Host {
    pub(super) settings: Arc<Settings>,
    pub(super) backlog: usize,
    /// Whether the host writes the journals of storage format 3.
    pub(super) has_plain_journal: bool,
    pub(super) process: Option<Shared<Process>>,
    pub(super) disk: Option<Shared<Disk>>,
    pub(super) backup: Option<Shared<Disk>>,
    /// Whether the process crashes after its next append, before the sync and the answer.
    pub(super) is_failing: bool,
    pub(super) is_dead: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Disk {
    /// The store as decoded from the checkpoint file, and its expected state.
    checkpoint: Arc<(Store, Expected)>,
    pub(super) is_checkpoint_lost: bool,
    pub(super) journal: Journal,
    /// The clock that a pending repair must reach.
    pub(super) floor: Option<Clock>,
    generation: u64,
}

// Hashing the files would take most of a step's time.
impl Hash for Disk {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let journal = &self.journal;
        (self.generation, self.is_checkpoint_lost, &self.floor).hash(hasher);
        (
            journal.format,
            journal.len(),
            journal.is_intact(),
            &journal.damages,
        )
            .hash(hasher);
    }
}

impl Host {
    pub(super) fn running(&mut self) -> &mut Process {
        self.process.as_mut().expect("the action needs a process")
    }

    pub(super) fn files(&mut self) -> &mut Disk {
        self.disk.as_mut().expect("the action needs a disk")
    }

    pub(super) fn floor(&self) -> Option<&Clock> {
        self.disk.as_ref()?.floor.as_ref()
    }

    /// Checks a step, and journals its change.
    pub(super) fn commit(
        &mut self,
        ledger: &Ledger,
        outcome: &Outcome,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let backlog = self.backlog;
        self.running().check(ledger, outcome, backlog, witnessed)?;
        let Some(commit) = &outcome.commit else {
            return Ok(());
        };
        if let Some(process) = &self.process
            && process.expected.waiting != 0
        {
            // Few repairs begin with waiting messages, so the floor is also checked for a checkpoint that is lost now.
            let empty = (Store::new(&self.settings), Expected::default());
            checked_floor(
                ledger,
                &self.settings,
                &empty,
                process.replica.store(),
                &process.expected,
            )?;
        }
        let mut change = outcome.change;
        if !commit.needs_sync {
            // Duplicates are not journaled, so they cannot replace a damaged entry.
            change = Change {
                report: change.report,
                ..Change::default()
            };
        }
        self.files()
            .journal
            .append(&commit.update.to_bytes(), Some(change));
        if commit.needs_sync && !self.is_failing {
            self.files().journal.sync();
        }
        Ok(())
    }

    /// Replaces the files by a checkpoint and an empty journal.
    pub(super) fn checkpoint(
        &mut self,
        ledger: &Ledger,
        floor: Option<Clock>,
    ) -> Result<(), Violation> {
        let Process {
            replica,
            expected,
            log,
            ..
        } = &**self.process.as_ref().expect("only a process writes");
        let store = Store::from_bytes(
            &self.settings,
            &replica.store().to_bytes(&self.settings).into(),
        );
        let store = store
            .map_err(|error| Violation::new(&CODEC_ROUND_TRIP, error))?
            .with_backlog(self.backlog);
        let after = ledger.identify(*log, &mut store.logged())?;
        if after == *log {
            require!(
                CODEC_ROUND_TRIP,
                store == *replica.store(),
                "{:?} is read as {store:?}",
                replica.store()
            );
        } else {
            // Reading trims the log again, which drops the messages that an overflow has made useless.
            expected.check_log(
                ledger,
                &self.settings,
                &Trim {
                    before: *log,
                    after,
                    backlog: usize::MAX,
                    late: &[],
                },
            )?;
        }
        let generation = self.disk.as_ref().map_or(1, |disk| disk.generation + 1);
        // Like a random id, this one has no run of zeros.
        let id = !((replica.incarnation() << 32) + generation);
        self.disk = Some(Shared::new(Disk {
            checkpoint: Arc::new((store, *expected)),
            is_checkpoint_lost: false,
            journal: Journal::new(if self.has_plain_journal {
                Format::Plain
            } else {
                Format::Sealed(id)
            }),
            floor,
            generation,
        }));
        Ok(())
    }

    /// Starts a process from the intact parts of the disk.
    pub(super) fn start(
        &mut self,
        ledger: &Ledger,
        incarnation: u64,
        defect: Option<Defect>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let settings = &self.settings;
        let empty = (
            Store::new(settings).with_backlog(self.backlog),
            Expected::default(),
        );
        let readable = self.disk.as_ref().filter(|disk| !disk.is_checkpoint_lost);
        let base = readable.map_or(&empty, |disk| &disk.checkpoint);
        let (mut store, mut expected) = base.clone();
        let mut floor = self.floor().cloned();
        let mut is_clean = false;
        if let Some(disk) = &self.disk {
            let file = disk.journal.read();
            let format = if disk.is_checkpoint_lost {
                Format::detect(&file)
            } else {
                disk.journal.format
            };
            let contents = format.replay(&file, &mut store, settings, defect);
            for change in disk.journal.check_updates(&contents)? {
                expected.apply(ledger, &change);
            }
            expected.check_messages(ledger, &store)?;
            if disk.is_checkpoint_lost {
                check_clock_file(settings, disk.checkpoint.0.clock())?;
                raise(&mut floor, disk.checkpoint.0.clock())?;
            } else {
                disk.journal.check_gaps(&contents)?;
                is_clean = contents.bodies.is_empty() && disk.journal.is_intact();
            }
            let damage = contents.gaps.iter().find(|gap| !gap.is_torn);
            if disk.is_checkpoint_lost || damage.is_some() {
                let found = checked_floor(ledger, settings, base, &store, &expected)?;
                raise(&mut floor, &found)?;
            }
            witnessed.record("torn_write", contents.gaps.iter().any(|gap| gap.is_torn));
            witnessed.record(
                "entry_salvaged",
                damage.is_some_and(|gap| gap.preceding < contents.bodies.len()),
            );
        }
        let log = ledger.identify(expected.delivered, &mut store.logged())?;
        for peer in settings.group.peers(settings.me) {
            expected.check_peer(ledger, settings, &store, log, peer)?;
        }
        let replica = Replica::new(Arc::clone(settings), store, incarnation).with_defect(defect);
        self.process = Some(Shared::new(Process {
            replica,
            expected,
            log,
            heard: 0,
        }));
        if is_clean {
            Ok(())
        } else {
            self.checkpoint(ledger, floor)
        }
    }

    /// Ends a pending repair once the replica has reached its floor, and has the messages of all peers.
    pub(super) fn continue_repair(
        &mut self,
        ledger: &Ledger,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let (Some(floor), Some(process)) = (self.floor(), &self.process) else {
            return Ok(());
        };
        let store = process.replica.store();
        let counts = floor
            .entries()
            .iter()
            .zip(ledger.clock(process.expected.delivered));
        let missing: u64 = counts
            .map(|(floor, count)| floor.saturating_sub(count))
            .sum();
        let found = journal::shortfall(store, floor);
        require!(
            DETECTS_DAMAGE,
            found == missing,
            "the repair waits for {found} messages, expected {missing}"
        );
        let mut peers = self.settings.group.peers(self.settings.me);
        if missing == 0
            && peers.all(|peer| process.heard & (1 << peer.0) != 0 && !store.is_behind(peer))
        {
            witnessed.record("repaired", true);
            self.checkpoint(ledger, None)?;
        }
        Ok(())
    }

    pub(super) fn displayed(&self, ledger: &Ledger) -> Value {
        let state = match &self.process {
            None if self.is_dead => "dead",
            None => "down",
            Some(_) if self.is_failing => "about to crash",
            Some(_) if self.floor().is_some() => "repairing",
            Some(_) => "running",
        };
        let mut fields = vec![("state", state.to_owned())];
        for (name, disk) in [("disk", &self.disk), ("backup", &self.backup)] {
            fields.extend(disk.as_ref().map(|disk| (name, disk.text(ledger))));
        }
        if let Some(process) = &self.process {
            let store = process.replica.store();
            let mut elements = Vec::new();
            for (user, set) in store.sets().iter() {
                elements.extend(
                    set.iter()
                        .map(|(pair, _)| format!("{user}/{}#{}", pair.value, pair.tag)),
                );
            }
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

impl Disk {
    fn text(&self, ledger: &Ledger) -> String {
        let checkpoint = if self.is_checkpoint_lost {
            "lost".to_owned()
        } else {
            ledger.text(self.checkpoint.1.delivered)
        };
        let fault = if self.journal.is_intact() {
            ""
        } else {
            ", torn or damaged"
        };
        format!(
            "checkpoint {checkpoint}, journal of {}{fault}",
            self.journal.len()
        )
    }
}

/// Returns the clock that a repair must reach, if `store` was salvaged from the checkpoint `base` and its journal.
fn checked_floor(
    ledger: &Ledger,
    settings: &Settings,
    base: &(Store, Expected),
    store: &Store,
    expected: &Expected,
) -> Result<Clock, Violation> {
    let me = settings.me.index();
    let mut former = ledger.clock(expected.delivered);
    for own in ledger.each(expected.waiting & !base.1.waiting & ledger.by_member[me]) {
        former[me] = former[me].max(own.id.seq);
    }
    let found = journal::clock_before_damage(settings, &base.0, store);
    require!(
        DETECTS_DAMAGE,
        former.starts_with(found.entries()),
        "the floor is {found:?}, expected {former:?}"
    );
    Ok(found)
}

/// Raises the floor of a repair, or begins one.
fn raise(floor: &mut Option<Clock>, other: &Clock) -> Result<(), Violation> {
    let floor = floor.get_or_insert_with(|| other.clone());
    let maximum = Vec::from_iter(
        floor
            .entries()
            .iter()
            .zip(other.entries())
            .map(|(one, other)| *one.max(other)),
    );
    floor.merge(other);
    require!(
        DETECTS_DAMAGE,
        floor.entries() == maximum,
        "the merged floor is {floor:?}, expected {maximum:?}"
    );
    Ok(())
}

fn check_clock_file(settings: &Settings, clock: &Clock) -> Result<(), Violation> {
    let mut entries = BTreeMap::new();
    for (name, count) in settings.group.names().iter().zip(clock.entries()) {
        entries.insert(name.clone(), *count as i64);
    }
    let read = clock_file::format(&entries)
        .and_then(|file| clock_file::parse(file.as_bytes(), settings.profile));
    require!(
        CODEC_ROUND_TRIP,
        read == Ok(entries),
        "the file of {clock:?} is read as {read:?}"
    );
    Ok(())
}
