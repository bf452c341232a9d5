//! Describes the steps of a node's calls, and reports their exchanges with the store to the [`story`].

use std::fmt::{Debug, Display};

use concord_catalog::task::Returned;
use concord_catalog::{Call, Error, Task};
use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_search::model::MarkKind;

use super::display::{key, short_table};

/// The lane of the store that all nodes share.
pub(super) const STORE: &str = "store";

/// The next atomic step of a task.
#[derive(Clone, Copy, PartialEq)]
enum Step {
    Begin,
    ReadVersion,
    ReadRoutes,
    FindUnwritten,
    Commit,
    Install,
    ApplyDelta,
    SplitHotRoute,
}

impl Step {
    fn of(task: &Task) -> Self {
        // The stages are private, but their `Debug` text begins like `Syncing(Reading(`.
        let of_stage = |task: &dyn Debug| match format!("{task:?}").split(['(', ')', ' ']).nth(1) {
            Some("Begun" | "Late") => Step::ReadVersion,
            Some("Reading" | "LateReading") => Step::ReadRoutes,
            Some("Saving") => Step::Commit,
            Some("Advancing") => Step::ApplyDelta,
            _ => Step::Install,
        };
        match task {
            Task::Begun(_) => Step::Begin,
            Task::Reading(_) => Step::ReadRoutes,
            Task::Saving(_) | Task::Splitting(_) => Step::Commit,
            Task::Accessing { .. } => Step::SplitHotRoute,
            Task::Adopting(_, adopting) => of_stage(adopting),
            Task::Syncing(syncing) => of_stage(syncing),
            Task::Bootstrapping(bootstrap) => match bootstrap.found() {
                Some(found) if found.version == 0 && found.routes.is_empty() => Step::FindUnwritten,
                _ => of_stage(bootstrap),
            },
        }
    }
}

/// Returns the version that a task has read or will commit, unless the task hides it.
fn version(task: &Task) -> Option<u64> {
    match task {
        Task::Reading(reading) => Some(reading.version),
        Task::Saving(plan) => Some(plan.next_version()),
        Task::Splitting(plan) => Some(plan.next_version()),
        Task::Adopting(split, _) => Some(split.version),
        Task::Bootstrapping(bootstrap) => Some(bootstrap.found()?.version),
        Task::Syncing(syncing) => Some(syncing.read()?.0),
        Task::Begun(_) | Task::Accessing { .. } => None,
    }
}

/// Names the table that a task commits.
pub(super) fn change_name(task: &Task) -> &'static str {
    match task {
        Task::Saving(_) => "save",
        Task::Splitting(_) => "split",
        _ => "first table",
    }
}

/// Formats a call as an infinitive, such as `split #1 at m on version 3`.
pub(super) fn call_text(call: &Call) -> String {
    match call {
        Call::Save { expected, routes } => {
            format!("save {} on version {expected}", short_table(routes))
        }
        Call::Split {
            expected,
            route_id,
            key: at,
        } => format!("split #{route_id} at {} on version {expected}", key(at)),
        Call::Sync { batch: ..=0 } => "sync".to_owned(),
        Call::Sync { batch } => format!("sync with batch size {batch}"),
        Call::Access { key: accessed } => format!("access key {}", key(accessed)),
        Call::Bootstrap => "bootstrap".to_owned(),
        Call::Snapshot => "read a snapshot".to_owned(),
    }
}

/// Describes the next step of a task as a predicate, such as `reads the routes of version 2`.
pub(super) fn next_step(task: &Task) -> String {
    match (task, Step::of(task), version(task)) {
        (Task::Begun(call @ (Call::Save { .. } | Call::Split { .. })), ..) => {
            format!("prepares to {}", call_text(call))
        }
        (Task::Begun(call), ..) => format!("begins to {}", call_text(call)),
        (_, Step::Begin | Step::ReadVersion, Some(version)) => format!("reads version {version}"),
        (_, Step::Begin | Step::ReadVersion, None) => "reads the version".to_owned(),
        (_, Step::ReadRoutes, Some(version)) => format!("reads the routes of version {version}"),
        (_, Step::ReadRoutes, None) => "reads the routes".to_owned(),
        (_, Step::FindUnwritten, _) => "has found the catalog unwritten".to_owned(),
        (_, Step::Commit, _) => format!("submits its {}", change_name(task)),
        (_, Step::Install, Some(version)) => format!("passes version {version} to the engine"),
        (_, Step::Install, None) => "passes its table to the engine".to_owned(),
        (_, Step::ApplyDelta, _) => "passes a delta to the engine".to_owned(),
        (_, Step::SplitHotRoute, _) => "splits the accessed route if it is still hot".to_owned(),
    }
}

/// Reports the step that has taken a task from `before` to `after`, or to its `result`.
pub(super) fn tell_step(
    node: u8,
    before: &Task,
    after: Option<&Task>,
    result: Option<&Result<Returned, Error>>,
) {
    let step = Step::of(before);
    let read_version = || match after.and_then(version) {
        Some(version) => format!("version {version}"),
        None => "the version".to_owned(),
    };
    match (step, after, result) {
        (Step::Commit, ..) => {
            tell_submission(node, &change_name(before));
            match (after, result) {
                (Some(Task::Adopting(split, _)), _) => tell_commit(split.version, split.commit_ts),
                (Some(Task::Bootstrapping(bootstrap)), _) if bootstrap.is_late() => {
                    tell_read(node, &"refused");
                    story::outcome(&"but another one was first");
                }
                (Some(_), _) => {
                    story::event(MarkKind::Write, &STORE);
                    story::outcome(&"and the store commits version 1");
                }
                (_, Some(Ok(Returned::Saved(saved)))) => {
                    tell_commit(saved.version, saved.commit_ts)
                }
                // The caller reports a fault of the store.
                (_, Some(Err(Error::Backend { .. }))) => {}
                _ => tell_read(node, &"refused"),
            }
        }
        (_, _, Some(Err(_))) => story::event(MarkKind::Local, &letter(node)),
        (Step::Begin, ..) if matches!(before, Task::Begun(Call::Access { .. })) => {
            story::event(MarkKind::Local, &letter(node));
        }
        (Step::Begin, Some(Task::Saving(plan)), _) => tell_plan(node, plan.read_ts()),
        (Step::Begin, Some(Task::Splitting(plan)), _) => tell_plan(node, plan.read_ts()),
        (Step::Begin, None, _) => tell_read(node, &"nothing new"),
        (Step::Begin | Step::ReadVersion, ..) => tell_read(node, &read_version()),
        (Step::ReadRoutes, _, Some(Ok(Returned::Snapshot(snapshot)))) => {
            tell_read(node, &short_table(&snapshot.routes));
        }
        (Step::ReadRoutes, ..) => tell_read(node, &"the routes"),
        (Step::FindUnwritten, ..) => {
            story::event(MarkKind::Local, &letter(node));
            story::outcome(&match after {
                Some(Task::Bootstrapping(it)) if it.is_late() => "but it was written since",
                Some(_) => "and prepares the first table",
                None => "but has no routes to save",
            });
        }
        _ => story::event(MarkKind::Local, &letter(node)),
    }
    if let Some(Err(error)) = result {
        tell_error(error, matches!(step, Step::Begin | Step::Commit));
    }
}

fn tell_plan(node: u8, read_ts: u64) {
    tell_read(node, &format_args!("the catalog as of timestamp {read_ts}"));
}

pub(super) fn tell_read(node: u8, label: &dyn Display) {
    story::at_once(MarkKind::Answer, &STORE, &letter(node), label);
}

pub(super) fn tell_submission(node: u8, label: &dyn Display) {
    story::at_once(MarkKind::Message, &letter(node), &STORE, label);
}

pub(super) fn tell_commit(version: u64, ts: u64) {
    story::event(MarkKind::Write, &STORE);
    story::outcome(&format_args!(
        "and the store commits version {version} at timestamp {ts}"
    ));
}

/// Reports the error that ends a call. Only a call that is known to have changed nothing counts as refused.
pub(super) fn tell_error(error: &Error, is_before_commit: bool) {
    if is_before_commit && !matches!(error, Error::Backend { .. }) {
        story::outcome(&format_args!("but the call is refused: {error}"));
    } else {
        story::outcome(&format_args!("but the call fails: {error}"));
    }
}
