//! A counter node on a store in memory, also as a plain value for models that compare and store their nodes.
//!
//! `tests/nodes/adapters/simulation` includes this file.

use std::sync::Arc;

use concord_base::map::SortedMap;
use concord_counter::Direction;
use concord_counter::process::{Budget, CommitMode, Incoming, MemoryStore, Options, Process};
use concord_counter::shell::Live;
use concord_counter::transfer::{
    Config, Entries, Incarnation, Message, Origin, Replica, Reply, Version,
};
use serde::Serialize;

pub(crate) const RUNS: &str = "a store in memory does not fail, and no generation has two writers";

pub(crate) type Table = SortedMap<Arc<str>, Version>;

/// The replica and the entries of a process. Its cache counts its uses and so would never repeat a state. Each call
/// therefore opens a new process on these entries.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(crate) struct Host {
    pub(crate) replica: Replica,
    pub(crate) table: Table,
    /// The seeded bug `state_overwrites`: the entries of a message are stored even if they are older.
    pub(crate) overwrites: bool,
}

pub(crate) fn open(config: Config, entries: Entries) -> Process<MemoryStore> {
    let options = Options {
        // A small cache opens sooner.
        budget: Budget::of_bytes(16 << 10),
        ..Options::new(config)
    };
    let Ok(process) = Process::open(entries.into(), options, Live::new());
    process
}

pub(crate) fn count(
    process: &mut Process<MemoryStore>,
    direction: Direction,
    key: &str,
    amount: u64,
) {
    Process::count(&mut *process, direction, key, amount).expect("the amount fits");
    process.commit(&[], CommitMode::Synced).expect(RUNS);
}

pub(crate) fn receive(
    process: &mut Process<MemoryStore>,
    origin: Origin<'_>,
    message: &Message,
) -> Reply {
    let mut incoming = Incoming::new(vec![message.clone()]);
    process.receive(origin, &mut incoming).expect(RUNS);
    incoming.reply
}

fn entries(table: &Table) -> Entries {
    table.iter().map(|(key, version)| (key, *version)).collect()
}

impl Host {
    pub(crate) fn open(config: Config, table: Table) -> Self {
        Self {
            replica: open(config, entries(&table)).replica,
            table,
            overwrites: false,
        }
    }

    /// Makes some calls on a process, and publishes their counts.
    fn call<T>(&mut self, calls: impl FnOnce(&mut Process<MemoryStore>) -> T) -> T {
        let mut process = open(self.replica.config().clone(), entries(&self.table));
        std::mem::swap(&mut process.replica, &mut self.replica);
        let result = calls(&mut process);
        self.store(&process.snapshot().expect(RUNS));
        self.replica = process.replica;
        result
    }

    fn store(&mut self, entries: &Entries) {
        for (key, version) in entries.iter() {
            self.table.insert(key.into(), version);
        }
    }

    pub(crate) fn count(&mut self, direction: Direction, key: &str, amount: u64) {
        self.call(|process| count(process, direction, key, amount));
    }

    pub(crate) fn next_message(&mut self, peer: Incarnation) -> Option<Message> {
        let Ok(message) = self.replica.next_message(peer, &self.table);
        message
    }

    pub(crate) fn receive(&mut self, origin: Origin<'_>, message: &Message) -> Reply {
        let reply = self.call(|process| receive(process, origin, message));
        if let (true, Message::Merge { entries, .. }) = (self.overwrites, message) {
            self.store(entries);
        }
        reply
    }
}
