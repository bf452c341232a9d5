//! Faulty commits, in which choosing the timestamp, checking for conflicts, raising the last commit timestamp and
//! writing are separate steps (D2, C3, C4). They use only the `Store` trait: the check calls `latest_commit_ts`, an
//! empty batch raises the timestamp, and an unchecked write has the largest start timestamp.

use serde::Serialize;

use super::{Commit, CommitStep};
use crate::error::Error;
use crate::store::{CommitAt, Store, rules};
use crate::strategy::{ConflictCheck, Strategies, Timestamp, Watermark};

/// The progress of a multi-step commit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Stage {
    /// The commit has taken no step yet.
    Begun,
    /// The commit timestamp is fixed, but nothing is written yet (D2).
    Timed,
    /// The conflict check has passed, but nothing is written yet (C3).
    Checked,
    /// The conflict check has passed and the store's last commit timestamp is raised, but nothing is written yet (C4).
    Announced,
}

/// Returns whether `how` enables a defect that divides a commit into several steps.
pub(super) fn is_apart(how: &Strategies) -> bool {
    how.timestamp == Timestamp::BeforeWrite
        || how.conflict_check == ConflictCheck::BeforeWrite
        || how.watermark == Watermark::BeforeWrite
}

/// Takes the next step of a multi-step commit.
pub(super) fn advance<S: Store>(commit: Commit, store: &mut S, how: &Strategies) -> CommitStep {
    let is_split = how.conflict_check == ConflictCheck::BeforeWrite;
    let is_announced = how.watermark == Watermark::BeforeWrite;
    match (commit.stage, commit.at) {
        (Stage::Begun, CommitAt::After(_)) if how.timestamp == Timestamp::BeforeWrite => {
            let fixed = store
                .last_commit_ts()
                .and_then(|last| commit.at.choose(last));
            commit.go_on(Stage::Timed, fixed.map(CommitAt::Exactly))
        }
        (Stage::Begun | Stage::Timed, at) if is_split => {
            let checked = commit.check(store);
            commit.go_on(Stage::Checked, checked.map(|()| at))
        }
        (Stage::Begun | Stage::Timed, at) if is_announced => {
            let checked = commit.check(store);
            let announced = checked.and_then(|()| announce(store, at));
            commit.go_on(Stage::Announced, announced)
        }
        (Stage::Checked, at) if is_announced => {
            let announced = announce(store, at);
            commit.go_on(Stage::Announced, announced)
        }
        (Stage::Begun | Stage::Timed, at) => {
            CommitStep::Done(store.apply(&commit.mutations, commit.start_ts, at))
        }
        (Stage::Checked | Stage::Announced, at) => {
            CommitStep::Done(store.apply(&commit.mutations, u64::MAX, at))
        }
    }
}

impl Commit {
    fn go_on(self, stage: Stage, at: Result<CommitAt, Error>) -> CommitStep {
        match at {
            Ok(at) => CommitStep::Next(Self { at, stage, ..self }),
            Err(error) => CommitStep::Done(Err(error)),
        }
    }

    fn check<S: Store>(&self, store: &S) -> Result<(), Error> {
        let latest = |key: &[u8]| store.latest_commit_ts(key);
        rules::check_conflicts(&self.mutations, self.start_ts, latest)
    }
}

/// Chooses the timestamp and raises the last commit timestamp to it, with nothing written (C4).
fn announce<S: Store>(store: &mut S, at: CommitAt) -> Result<CommitAt, Error> {
    store.apply(&[], u64::MAX, at).map(CommitAt::Exactly)
}
