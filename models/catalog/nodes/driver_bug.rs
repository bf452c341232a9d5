//! The bugs that variants seed between the catalog and its store.

use std::sync::Arc;

use concord_catalog::durable::{Adopting, Saved, Split};
use concord_catalog::machine::{Input, Output, StateLayout as _};
use concord_catalog::store::{CommitAt, Memory, Mutation, rules};
use concord_catalog::task::Returned;
use concord_catalog::{Store as _, Task, keys};
use concord_model_harness::story;
use serde::Serialize;

use super::{CLIENTS, Cluster, feed};
use crate::steps::{tell_read, tell_submission};

/// A wrong way to commit a client's save or split.
#[derive(Clone, Copy, Debug)]
pub(super) enum DriverBug {
    /// A commit takes two steps, of which the first does this. It needs level 1, where a plan has its whole batch.
    Early(Phase),
    /// The delta of a split is not stored.
    DeltaLost,
}

/// A part of a commit that belongs in one step with the write.
#[derive(Clone, Copy, Debug)]
pub(super) enum Phase {
    /// Choosing the timestamp (D2).
    Timestamp,
    /// Checking for conflicts (C3).
    ConflictCheck,
    /// Checking for conflicts, and raising the last commit timestamp (C4).
    Watermark,
}

/// The arguments of a write whose first step has been taken.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct PendingWrite {
    start_ts: u64,
    at: CommitAt,
}

impl PendingWrite {
    pub(super) const fn text(self) -> &'static str {
        match (self.start_ts, self.at) {
            (u64::MAX, CommitAt::Exactly(_)) => "timestamp announced",
            (u64::MAX, CommitAt::After(_)) => "conflicts checked",
            _ => "timestamp chosen",
        }
    }

    /// Reports the first step, which writes no record.
    pub(super) fn tell(self, node: u8) {
        match (self.start_ts, self.at) {
            (u64::MAX, CommitAt::Exactly(ts)) => {
                tell_submission(node, &format_args!("timestamp {ts}"));
                story::outcome(&format_args!(
                    "finds none, and raises the store's timestamp to {ts}"
                ));
            }
            (_, CommitAt::Exactly(ts)) => tell_read(node, &format_args!("next timestamp {ts}")),
            _ => {
                tell_read(node, &"no conflict");
                story::outcome(&"and finds none");
            }
        }
    }
}

impl Phase {
    /// Takes the first step of a commit. Returns `None` if it finds a conflict.
    fn run(
        self,
        store: &mut Arc<Memory>,
        batch: &[Mutation],
        read_ts: u64,
    ) -> Option<PendingWrite> {
        if let Self::Timestamp = self {
            let at = CommitAt::Exactly(store.last_commit_ts().ok()? + 1);
            let start_ts = read_ts;
            return Some(PendingWrite { start_ts, at });
        }
        rules::check_conflicts(batch, read_ts, |key| store.latest_commit_ts(key)).ok()?;
        // No version is later than this start, so the write checks nothing.
        let start_ts = u64::MAX;
        let mut at = CommitAt::After(0);
        if let Self::Watermark = self {
            at = CommitAt::Exactly(store.apply(&[], start_ts, at).ok()?);
        }
        Some(PendingWrite { start_ts, at })
    }
}

impl DriverBug {
    /// Takes the next step of the task with the number `id`, which is at `task`.
    pub(super) fn advance(
        self,
        next: &mut Cluster,
        node: u8,
        id: u8,
        task: &Task,
    ) -> Option<Output> {
        let advance = Input::Advance { node, task: id };
        let (batch, read_ts) = match task {
            Task::Saving(plan) => (plan.mutations(), plan.read_ts()),
            Task::Splitting(plan) => (plan.mutations(), plan.read_ts()),
            _ => return feed(next, advance),
        };
        let Self::Early(phase) = self else {
            let output = feed(next, advance);
            if let Some(Task::Adopting(split, _)) = next.core.node(node)?.tasks.get(&id) {
                let key = keys::delta(split.version);
                let commit_ts = split.commit_ts;
                next.core.store_mut().delete_at(key, commit_ts).ok()?;
            }
            return output;
        };

        // After a conflict, the real commit meets it too, and reports it.
        let pending = &mut next.clients[usize::from(id - CLIENTS)].pending;
        let store = next.core.store_mut();
        let Some(PendingWrite { start_ts, at }) = pending.take() else {
            *pending = phase.run(store, batch, read_ts);
            return if pending.is_some() {
                None
            } else {
                feed(next, advance)
            };
        };
        let Ok(commit_ts) = store.apply(batch, start_ts, at) else {
            return feed(next, advance);
        };

        let tasks = &mut Arc::make_mut(next.core.node_mut(node)?.as_mut()?).tasks;
        match tasks.remove(&id)? {
            Task::Saving(plan) => Some(Output::Done {
                node,
                task: id,
                result: Ok(Returned::Saved(Saved {
                    version: plan.next_version(),
                    routes: plan.routes().to_vec(),
                    commit_ts,
                })),
            }),
            Task::Splitting(plan) => {
                let (left, right) = plan.children();
                let split = Box::new(Split {
                    commit_ts,
                    left: left.clone(),
                    right: right.clone(),
                    version: plan.next_version(),
                });
                tasks.insert(id, Task::Adopting(split, Adopting::begin(commit_ts)));
                None
            }
            _ => unreachable!("the task has a batch"),
        }
    }
}
