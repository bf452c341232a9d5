//! A storage for omnipaxos that outlives its server, which does not give its storage back.

use std::cell::RefCell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{Entry, NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use omnipaxos_storage::memory_storage::MemoryStorage;

use super::register::Command;

impl Entry for Command {
    type Snapshot = NoSnapshot;
}

#[derive(Clone, Default)]
pub struct SharedStorage(Rc<RefCell<MemoryStorage<Command>>>);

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

impl Storage<Command> for SharedStorage {
    forward! {
        fn write_atomically(&mut self, operations: Vec<StorageOp<Command>>);
        fn append_entry(&mut self, entry: Command);
        fn append_entries(&mut self, entries: Vec<Command>);
        fn append_on_prefix(&mut self, from: usize, entries: Vec<Command>);
        fn set_promise(&mut self, ballot: Ballot);
        fn set_decided_idx(&mut self, index: usize);
        fn set_accepted_round(&mut self, ballot: Ballot);
        fn set_stopsign(&mut self, sign: Option<StopSign>);
        fn trim(&mut self, index: usize);
        fn set_compacted_idx(&mut self, index: usize);
        fn set_snapshot(&mut self, snapshot: Option<NoSnapshot>);
    }

    forward! {
        fn get_decided_idx(&self) -> usize;
        fn get_accepted_round(&self) -> Option<Ballot>;
        fn get_entries(&self, from: usize, to: usize) -> Vec<Command>;
        fn get_log_len(&self) -> usize;
        fn get_suffix(&self, from: usize) -> Vec<Command>;
        fn get_promise(&self) -> Option<Ballot>;
        fn get_stopsign(&self) -> Option<StopSign>;
        fn get_compacted_idx(&self) -> usize;
        fn get_snapshot(&self) -> Option<NoSnapshot>;
    }
}
