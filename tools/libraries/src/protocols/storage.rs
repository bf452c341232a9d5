//! A storage for omnipaxos that outlives its server, which does not give its storage back.

use std::cell::RefCell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, Snapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

use super::register::Command;

/// An entry of the log. Its type tells omnipaxos whether to use snapshots.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Item<const SNAPSHOTS: bool>(pub Command);

/// A snapshot that keeps every command, so that logs stay comparable.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Prefix(pub Vec<Command>);

impl<const SNAPSHOTS: bool> Entry for Item<SNAPSHOTS> {
    type Snapshot = Prefix;
}

impl<const SNAPSHOTS: bool> Snapshot<Item<SNAPSHOTS>> for Prefix {
    fn create(entries: &[Item<SNAPSHOTS>]) -> Self {
        Prefix(entries.iter().map(|item| item.0).collect())
    }

    fn merge(&mut self, delta: Self) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        SNAPSHOTS
    }
}

#[derive(Clone, Default)]
pub struct SharedStorage<const SNAPSHOTS: bool>(Rc<RefCell<MemoryStorage<Item<SNAPSHOTS>>>>);

macro_rules! forward {
    ($(fn $name:ident(&mut self $(, $argument:ident: $type:ty)*);)*) => {
        $(fn $name(&mut self $(, $argument: $type)*) -> StorageResult<()> {
            self.0.borrow_mut().$name($($argument),*)
        })*
    };
    ($(fn $name:ident(&self $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {
        $(fn $name(&self $(, $argument: $type)*) -> StorageResult<$result> {
            self.0.borrow().$name($($argument),*)
        })*
    };
}

impl<const SNAPSHOTS: bool> Storage<Item<SNAPSHOTS>> for SharedStorage<SNAPSHOTS> {
    forward! {
        fn write_atomically(&mut self, operations: Vec<StorageOp<Item<SNAPSHOTS>>>);
        fn append_entry(&mut self, entry: Item<SNAPSHOTS>);
        fn append_entries(&mut self, entries: Vec<Item<SNAPSHOTS>>);
        fn append_on_prefix(&mut self, from: usize, entries: Vec<Item<SNAPSHOTS>>);
        fn set_promise(&mut self, ballot: Ballot);
        fn set_decided_idx(&mut self, index: usize);
        fn set_accepted_round(&mut self, ballot: Ballot);
        fn set_stopsign(&mut self, sign: Option<StopSign>);
        fn trim(&mut self, index: usize);
        fn set_compacted_idx(&mut self, index: usize);
        fn set_snapshot(&mut self, snapshot: Option<Prefix>);
    }

    forward! {
        fn get_decided_idx(&self) -> usize;
        fn get_accepted_round(&self) -> Option<Ballot>;
        fn get_entries(&self, from: usize, to: usize) -> Vec<Item<SNAPSHOTS>>;
        fn get_log_len(&self) -> usize;
        fn get_suffix(&self, from: usize) -> Vec<Item<SNAPSHOTS>>;
        fn get_promise(&self) -> Option<Ballot>;
        fn get_stopsign(&self) -> Option<StopSign>;
        fn get_compacted_idx(&self) -> usize;
        fn get_snapshot(&self) -> Option<Prefix>;
    }
}
