//! The state of a running node, and its disk image (spec 6.1).

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use concord_base::map::SortedSet;
use serde::{Serialize, Serializer};

use super::delivery::{Pending, Scan};
use super::log::{Log, LogName};
use super::record::Record;
use super::step::faulty::{self, Obstacles};
use crate::Clock;
use crate::replay::{Entry, Profile, Settings, Write};

/// The contents of a node's disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub struct Disk {
    /// The clock, OR-sets and ack cursors.
    pub record: Record,
    /// The node's own messages that some peer has not confirmed.
    pub send_log: Log,
    /// Received messages that are not yet delivered.
    pub receive_log: Log,
    /// The contents of the separate clock file, once written. Used only by the seeded bug D10.
    pub clock_file: Option<Bytes>,
    /// The numbers of the processed records that stay in the receive log. Used only by the seeded bug D17.
    pub areas: SortedSet<u64>,
}

/// Why a node has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Halt {
    /// The node shut down gracefully.
    Stopped,
    /// The node crashed on received or stored data. Only seeded bugs cause this (D6, D8, D10, D29).
    Died,
    /// The node loops forever on one entry of its receive log. Only the seeded bug D16 causes this.
    Spins,
}

/// The result of recovery (spec 6.6).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recovered {
    pub clock: Clock,
    /// The number of entries in the receive log.
    pub log: usize,
    /// The number of entries in the send log.
    pub send_log: usize,
    /// The number of torn bytes removed from both logs.
    pub discarded: usize,
}

/// A running node of the reference core. Equality, hashing and serialization cover its view of the disk and its halt. All other
/// fields are derived from these and the settings.
#[derive(Clone, Debug)]
pub struct State {
    pub(super) settings: Arc<Settings>,
    pub(super) disk: Disk,
    /// The records of the receive log, decoded.
    pub(super) pending: Pending,
    /// The records of the send log, decoded.
    pub(crate) sent: VecDeque<Entry>,
    pub(crate) halt: Option<Halt>,
    /// The records of the receive log at which a node with a seeded bug crashes or hangs.
    pub(super) obstacles: Obstacles,
}

impl Settings {
    /// Returns the profile's scan order for the receive log (spec 6.4).
    pub(super) const fn scan(&self) -> Scan {
        match self.profile {
            Profile::Text => Scan::Restart,
            Profile::Framed => Scan::Sweep,
        }
    }

    pub(super) fn no_entries(&self) -> Pending {
        Pending::new(self.scan(), self.strategies.duplicates)
    }
}

impl Disk {
    /// Returns the disk of a node that was never started.
    pub fn new(settings: &Settings) -> Self {
        Self::read(settings, None, Bytes::new(), Bytes::new())
    }

    /// Builds a disk from the saved state record, if any, and the bytes of both logs.
    pub fn read(
        settings: &Settings,
        record: Option<Record>,
        send_log: Bytes,
        receive_log: Bytes,
    ) -> Self {
        let fresh = || Record::new(settings.initial.clone(), settings.me);
        Self {
            record: record.unwrap_or_else(fresh),
            send_log: Log::read(settings.profile, send_log),
            receive_log: Log::read(settings.profile, receive_log),
            clock_file: None,
            areas: SortedSet::new(),
        }
    }

    /// Applies one write of a node with these settings.
    pub fn apply(&mut self, write: &Write, settings: &Settings) {
        match write {
            Write::Append { log, bytes } => {
                self.log_mut(*log).append(bytes);
            }
            Write::Purge { id } => self.receive_log.remove(*id),
            Write::Truncate { count } => self.send_log.truncate_front(*count),
            Write::Change(change) => {
                self.record.change(change, &settings.strategies);
                faulty::save_clock_file(self, settings);
            }
            Write::Cut { log } => {
                self.log_mut(*log).cut();
            }
            Write::Overwrite { .. } | Write::ClockFile(_) | Write::Areas { .. } => {
                faulty::write(self, write, settings);
            }
        }
    }

    /// Returns the send log or the receive log.
    pub const fn log(&self, log: LogName) -> &Log {
        match log {
            LogName::Send => &self.send_log,
            LogName::Receive => &self.receive_log,
        }
    }

    pub(super) const fn log_mut(&mut self, log: LogName) -> &mut Log {
        match log {
            LogName::Send => &mut self.send_log,
            LogName::Receive => &mut self.receive_log,
        }
    }
}

impl State {
    /// Returns the node's configuration.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Returns a shared handle to the node's configuration.
    pub(crate) fn shared_settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings)
    }

    /// Returns the disk with all of the node's writes applied.
    pub const fn disk(&self) -> &Disk {
        &self.disk
    }

    /// Returns the state record: clock, OR-sets and ack cursors.
    pub const fn record(&self) -> &Record {
        &self.disk.record
    }

    /// Returns why the node has stopped, or `None` if it is running.
    pub const fn halted(&self) -> Option<Halt> {
        self.halt
    }

    /// Returns the entries of the receive log in arrival order.
    pub fn received(&self) -> impl Iterator<Item = &Entry> {
        self.pending.iter().map(|(_, entry)| entry)
    }

    /// Returns the entries of the send log, oldest first.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &Entry> {
        self.sent.iter()
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.disk == other.disk && self.halt == other.halt
    }
}

impl Eq for State {}

impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.disk.hash(state);
        self.halt.hash(state);
    }
}

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.disk, self.halt).serialize(serializer)
    }
}
