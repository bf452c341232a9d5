//! The store as one step of a task sees it when a call fails, or when another writer commits between two calls.

use std::cell::{Cell, Ref, RefCell};

use bytes::Bytes;
use concord_catalog::store::summary::{TableId, TableInfo};
use concord_catalog::store::{CommitAt, KeyRange, Memory, Mutation, Pair};
use concord_catalog::{Error, Level, Store};

use super::action::Fault;

/// A fault that waits for its store call.
#[derive(Clone, Copy)]
pub(super) struct PendingFault {
    pub(super) fault: Fault,
    /// The number of reads that pass first. A commit does not wait for them.
    pub(super) reads: usize,
}

/// The effect that a fault must have on its step.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Effect {
    Failed,
    FailedAfterCommit,
    RivalFirst,
    /// The step had chosen its read timestamp, so it must not see the rival's commit.
    RivalSecond,
}

pub(super) struct FaultyStore<'a> {
    store: RefCell<&'a mut Memory>,
    /// The batch that wins a race.
    rival: Vec<Mutation>,
    has_read: Cell<bool>,
    pub(super) pending: Cell<Option<PendingFault>>,
    pub(super) effect: Cell<Option<Effect>>,
}

impl<'a> FaultyStore<'a> {
    pub(super) fn new(
        store: &'a mut Memory,
        pending: Option<PendingFault>,
        rival: Vec<Mutation>,
    ) -> Self {
        FaultyStore {
            store: store.into(),
            rival,
            has_read: false.into(),
            pending: pending.into(),
            effect: None.into(),
        }
    }

    fn read(&self) -> Result<Ref<'_, &'a mut Memory>, Error> {
        let has_read = self.has_read.replace(true);
        match self.pending.get() {
            Some(PendingFault {
                fault,
                reads: reads @ 1..,
            }) => self.pending.set(Some(PendingFault {
                fault,
                reads: reads - 1,
            })),
            _ => {
                self.inject(Fault::Failure, Effect::Failed)?;
                self.inject(
                    Fault::Race,
                    if has_read {
                        Effect::RivalSecond
                    } else {
                        Effect::RivalFirst
                    },
                )?;
            }
        }
        Ok(self.store.borrow())
    }

    /// Lets this fault happen now, if it is the pending one.
    fn inject(&self, fault: Fault, effect: Effect) -> Result<(), Error> {
        if self
            .pending
            .get()
            .is_none_or(|pending| pending.fault != fault)
        {
            return Ok(());
        }
        self.pending.set(None);
        self.effect.set(Some(effect));
        match fault {
            Fault::Race => self
                .store
                .borrow_mut()
                .apply(&self.rival, u64::MAX, CommitAt::After(0))
                .map(drop),
            _ => Err(Error::Backend {
                reason: "injected".into(),
            }),
        }
    }
}

/// Forwards reads, which can meet a fault, and the writes that no task makes.
macro_rules! forward {
    (read: $($name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> Result<$result, Error> {
            self.read()?.$name($($argument),*)
        })*
    };
    (write: $($name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&mut self, $($argument: $type),*) -> Result<$result, Error> {
            self.store.get_mut().$name($($argument),*)
        })*
    };
}

impl Store for FaultyStore<'_> {
    type Checkpoint = Memory;

    forward! { read:
        get_at(key: &[u8], ts: u64) -> Bytes;
        exists_at(key: &[u8], ts: u64) -> bool;
        scan_at(range: KeyRange<'_>, limit: usize, ts: u64) -> Vec<Pair>;
        reverse_scan_at(range: KeyRange<'_>, limit: usize, ts: u64) -> Vec<Pair>;
        latest_commit_ts(key: &[u8]) -> Option<u64>;
        last_commit_ts() -> u64;
        min_retained_ts() -> u64;
    }

    forward! { write:
        put_at(key: Bytes, value: Bytes, commit_ts: u64, expire_at: u64) -> ();
        delete_at(key: Bytes, commit_ts: u64) -> ();
        compact(min_ts: u64) -> ();
        set_min_retained_ts(ts: u64) -> ();
        checkpoint() -> Memory;
        rollback(to: &Memory) -> ();
    }

    fn table_info(
        &self,
        level: Level,
        ts: u64,
        from: Option<&TableId>,
    ) -> Result<Option<TableInfo>, Error> {
        // The summary is optional, so the specification does not say whether its failure ends a task.
        self.store.borrow().table_info(level, ts, from)
    }

    fn apply(&mut self, mutations: &[Mutation], start_ts: u64, at: CommitAt) -> Result<u64, Error> {
        self.inject(Fault::Race, Effect::RivalFirst)?;
        self.inject(Fault::Failure, Effect::Failed)?;
        let commit_ts = self.store.get_mut().apply(mutations, start_ts, at)?;
        self.inject(Fault::AmbiguousCommit, Effect::FailedAfterCommit)?;
        Ok(commit_ts)
    }

    fn apply_built(
        &mut self,
        start_ts: u64,
        at: CommitAt,
        build: impl FnOnce(&Self, u64) -> Result<Vec<Mutation>, Error>,
    ) -> Result<u64, Error> {
        // The rest is one transaction, which no rival can enter.
        self.inject(Fault::Race, Effect::RivalFirst)?;
        let commit_ts = at.choose(self.store.get_mut().last_commit_ts()?)?;
        let mutations = build(self, commit_ts)?;
        self.apply(&mutations, start_ts, CommitAt::Exactly(commit_ts))
    }
}
