//! Seeded bugs: non-atomic disk updates (D9, D10), processed entries that stay in the log (D17), and logs with invalid
//! records.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use crate::Clock;
use crate::replay::reference::log::{Log, LogName};
use crate::replay::reference::state::{Disk, Halt, State};
use crate::replay::strategy::{ClockSave, Malformed, Overflow, Removal, TornTail};
use crate::replay::{Change, Entry, Message, Output, Settings, Write, clock_file};

/// Applies a kind of write that only seeded bugs make.
pub(crate) fn write(disk: &mut Disk, write: &Write, settings: &Settings) {
    match write {
        Write::Overwrite { log, bytes } => {
            *disk.log_mut(*log) = Log::read(settings.profile, bytes.clone());
        }
        Write::ClockFile(bytes) => disk.clock_file = Some(bytes.clone()),
        Write::Areas { done } => {
            for id in done {
                disk.areas.insert(*id, ());
            }
        }
        _ => {}
    }
}

/// Removes the oldest records of the send log non-atomically (defect D9).
pub(in super::super) fn truncate_in_place(
    state: &mut State,
    count: usize,
    outputs: &mut Vec<Output>,
) {
    remove_in_place(
        state,
        LogName::Send,
        |log| log.truncate_front(count),
        outputs,
    );
}

/// Removes a record of the receive log non-atomically (defect D9).
pub(in super::super) fn purge_in_place(state: &mut State, id: u64, outputs: &mut Vec<Output>) {
    remove_in_place(state, LogName::Receive, |log| log.remove(id), outputs);
}

/// Marks the entries in `kept` as processed, because they stay in the receive log (defect D17).
pub(in super::super) fn note_kept(
    state: &mut State,
    kept: &mut Vec<u64>,
    outputs: &mut Vec<Output>,
) {
    if !kept.is_empty() {
        let done = std::mem::take(kept);
        state.write(Write::Areas { done }, outputs);
    }
}

/// Removes records in two writes: copies the rest of the log to its front, then truncates it (D9).
fn remove_in_place(
    state: &mut State,
    log: LogName,
    remove: impl FnOnce(&mut Log),
    outputs: &mut Vec<Output>,
) {
    let before = state.disk.log(log).bytes();
    remove(state.disk.log_mut(log));
    let rest = state.disk.log(log).bytes();
    let copied = [&rest, &before[rest.len()..]].concat().into();
    for bytes in [copied, rest] {
        outputs.push(Output::Write(Write::Overwrite { log, bytes }));
    }
}

/// Overwrites the clock file in place before the state record gets a new clock. A crash leaves the file without its
/// last entry or last digit (D10).
pub(in super::super) fn tear_clock_file(
    disk: &Disk,
    settings: &Settings,
    change: &Change,
    outputs: &mut Vec<Output>,
) {
    if settings.strategies.clock_save == ClockSave::Atomic {
        return;
    }
    let mut after = disk.record.clone();
    if !after.change(change, &settings.strategies) || after.clock == disk.record.clock {
        return;
    }
    let file = settings.clock_file(&after.clock);
    let last_entry = file.iter().rposition(|byte| *byte == b';').unwrap_or(0);
    for kept in [last_entry, file.len().saturating_sub(1)] {
        let torn = Write::ClockFile(file.slice(..kept));
        outputs.push(Output::Write(torn));
    }
}

/// Writes the state record's current clock to the clock file (D10).
pub(crate) fn save_clock_file(disk: &mut Disk, settings: &Settings) {
    if settings.strategies.clock_save == ClockSave::InPlace {
        disk.clock_file = Some(settings.clock_file(&disk.record.clock));
    }
}

/// Loads the clock from its file. Missing entries are 0, and a parse error crashes the node (D10).
pub(in super::super) fn read_clock_file(state: &mut State, outputs: &mut Vec<Output>) {
    if state.settings.strategies.clock_save == ClockSave::Atomic {
        return;
    }
    let Some(file) = state.disk.clock_file.clone() else {
        return;
    };
    let Ok(entries) = clock_file::parse(&file, state.settings.profile) else {
        state.halt = Some(Halt::Died);
        return;
    };
    for node in state.settings.group.nodes() {
        let entry = entries.get(state.settings.group.name(node));
        let value = entry.map_or(0, |entry| u64::try_from(*entry).unwrap_or(0));
        if state.disk.record.clock.get(node) != value {
            state.write(Write::Change(Change::Clock { node, value }), outputs);
        }
    }
}

/// Decodes a send log that may contain invalid records.
pub(in super::super) fn sent(settings: &Settings, disk: &Disk) -> VecDeque<Entry> {
    let mut sent: VecDeque<Entry> = VecDeque::new();
    for (_, record) in disk.send_log.iter() {
        let last = sent.back().map(|entry| &*entry.message);
        let garbage = |_| settings.garbage(last, &disk.record.clock);
        let message = Arc::new(settings.own_message(&record).unwrap_or_else(garbage));
        sent.push_back(Entry { record, message });
    }
    sent
}

impl Settings {
    /// Returns whether the strategies can leave complete but invalid records in the node's logs.
    pub(in super::super) fn has_foreign_records(&self) -> bool {
        let strategies = &self.strategies;
        strategies.malformed == Malformed::Fatal
            || strategies.torn_tail == TornTail::Kept
            || strategies.removal == Removal::InPlace
            || strategies.overflow == Overflow::Wraps
    }

    /// Formats a clock as a clock file (spec 5).
    fn clock_file(&self, clock: &Clock) -> Bytes {
        let file = clock_file::format(&self.named(clock, u64::cast_signed));
        file.expect("members of a group have legal names").into()
    }

    /// Returns a placeholder message for an invalid record of the send log. It has the previous message's vector clock,
    /// so that both are sent together.
    fn garbage(&self, last: Option<&Message>, clock: &Clock) -> Message {
        let stamp = last.map_or(clock, |message| &message.stamp).clone();
        Message {
            sender: self.me,
            stamp,
            operation: None,
        }
    }
}
