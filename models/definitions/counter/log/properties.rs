//! The properties and the variants of the model `counter/log`.

use concord_systems::counter::wal::Recovered;
use serde::Serialize;

use super::store::{DriverBug, Opened, Step, Store, is_empty};
use super::{Action, Log, State};
use crate::checker::{Claim, Stated};
use crate::predicates::invariant;
use crate::registry::VariantOf;
use crate::violation::joined;

/// The outcome of the last step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Observed {
    /// The acknowledged records that are neither folded nor recovered, although no damage was reported.
    missing: u8,
    /// The recovered records that were never appended, are already folded, or are out of order.
    wrong: u8,
    /// The unsynced records that are lost without a reason or a report, or although a later record has survived.
    #[serde(skip_serializing_if = "is_empty")]
    skipped: u8,
    /// Whether the store was refused as damaged, and is left to a repair.
    is_refused: bool,
    is_false_alarm: bool,
    /// The length that the database found, if it never set it.
    wrong_len: Option<u64>,
    has_stale_bytes: bool,
    /// Whether damage and a second fault have cost the log its end or its anchors, which cannot be detected.
    is_excused: bool,
    has_discarded: bool,
    has_reused_space: bool,
}

impl Observed {
    pub(super) fn of(model: &Log, state: &State, opened: &Opened) -> Self {
        let store = &state.store;
        let recovered = opened.recovered.as_ref();
        let damages = model.faults.damages - state.remaining.damages;
        let power_failures = model.faults.power_failures - state.remaining.power_failures;
        let is_damaged = damages > 0;
        let has_two_faults = is_damaged && damages + power_failures > 1;
        let is_refused = recovered.is_some_and(|recovered| recovered.damage().is_some());
        let found = opened.records;
        let missing = store.acknowledged & !found;
        let is_end = missing & missing.wrapping_neg() > found;
        let has_wrong_len = !store.database.lens.contains(&opened.database_len);
        let is_excused = has_two_faults && (is_end || has_wrong_len);
        let is_checked = !is_refused && !is_excused;
        let lost = store.written & !found;
        let is_reported = recovered.is_some_and(|recovered| recovered.discarded() > 0);
        let may_lose = (power_failures > 0 || (is_damaged && is_reported) || has_two_faults)
            && lost & lost.wrapping_neg() > found;
        Self {
            skipped: if is_checked && !may_lose { lost } else { 0 },
            missing: if is_checked { missing } else { 0 },
            wrong: recovered.map_or(0, |recovered| wrong_records(store, recovered)),
            is_refused,
            is_false_alarm: is_refused && !is_damaged,
            wrong_len: (is_checked && has_wrong_len).then_some(opened.database_len),
            is_excused,
            has_discarded: recovered.is_some_and(|recovered| recovered.torn().is_some()),
            ..Self::default()
        }
    }

    pub(super) fn of_step(before: &Store, after: &Store, action: Action) -> Self {
        let mut observed = Self::default();
        let is_same_size = before.disk.cached.len() == after.disk.cached.len();
        match action {
            Action::Step(Step::Append) => observed.has_reused_space = is_same_size,
            Action::Step(Step::Grow) => {
                let added = before.database.lens[0] as usize..after.database.lens[0] as usize;
                let bytes = after.disk.cached.get(added);
                observed.has_stale_bytes =
                    bytes.is_none_or(|bytes| bytes.iter().any(|byte| *byte != 0));
            }
            _ => {}
        }
        observed
    }

    /// Returns whether the store cannot be used any further.
    pub(super) fn is_final(&self) -> bool {
        self.is_refused
            || self.is_excused
            || self.missing != 0
            || self.skipped != 0
            || self.wrong != 0
            || self.wrong_len.is_some()
    }
}

/// Returns the recovered records that were never appended, are already folded, or are out of order.
fn wrong_records(store: &Store, recovered: &Recovered) -> u8 {
    let mut earlier = store.database.records;
    let mut wrong = 0;
    for record in recovered.unfolded().flatten() {
        let is_appended = record.is_power_of_two() && *record < 1 << store.appends;
        if !is_appended || *record <= earlier {
            wrong |= record;
        }
        earlier |= record;
    }
    wrong
}

/// Returns the numbers of a set of records.
pub(super) fn records(set: u8) -> String {
    let numbers = (1..=u8::BITS).filter(|number| set >> (number - 1) & 1 == 1);
    format!("{{{}}}", joined(numbers, ", "))
}

fn missing(_: &Log, state: &State) -> Option<String> {
    let missing = state.observed.missing;
    (missing != 0).then(|| {
        format!(
            "the store opens without the acknowledged records {}",
            records(missing)
        )
    })
}

fn skipped(_: &Log, state: &State) -> Option<String> {
    let skipped = state.observed.skipped;
    (skipped != 0).then(|| {
        format!(
            "the store opens without the unsynced records {}",
            records(skipped)
        )
    })
}

fn wrong(_: &Log, state: &State) -> Option<String> {
    let wrong = state.observed.wrong;
    (wrong != 0)
        .then(|| format!("recovery returns the payload {wrong}, which is not a later record"))
}

fn false_alarm(_: &Log, state: &State) -> Option<String> {
    let cause = "the store is refused as damaged, although the disk has damaged nothing";
    state.observed.is_false_alarm.then(|| cause.to_owned())
}

fn misplaced(_: &Log, state: &State) -> Option<String> {
    if state.observed.has_stale_bytes {
        return Some("the database has grown by bytes other than zeros".to_owned());
    }
    let len = state.observed.wrong_len?;
    Some(format!(
        "the database finds a length of {len} bytes, which it never set"
    ))
}

pub(super) fn properties(model: &Log) -> Vec<Stated<Log>> {
    let faults = model.faults;
    vec![
        invariant!(
            "acknowledged_records_survive",
            missing,
            "A store that opens has every acknowledged \
            record. Only damage together with a power failure or further damage can remove the last ones unnoticed."
        )
        .id("CTR-S22")
        .witness("recovered_after_every_fault"),
        invariant!(
            "records_apply_once",
            wrong,
            "Recovery returns only appended records that the database \
            lacks, unchanged and in order."
        )
        .id("CTR-S23")
        .witness("recovered_after_every_fault"),
        invariant!(
            "crash_is_not_damage",
            false_alarm,
            "A store is refused only if its disk has damaged it."
        )
        .id("CTR-S24")
        .witness("recovered_after_every_fault"),
        invariant!(
            "database_is_separate",
            misplaced,
            "The database finds the length that it set, and \
            grows by zeros. Assumes that one anchor survives damage."
        )
        .id("CTR-S25")
        .witness("recovered_after_every_fault"),
        invariant!(
            "unsynced_records_end_the_log",
            skipped,
            "A record without a sync survives a crash of the process. A power failure or damage \
            can remove it, but only together with all later records. A loss by damage alone is reported."
        )
        .id("CTR-S27")
        .witness("recovered_after_every_fault")
        .when(model.is_periodic),
        Claim::sometimes(
            "recovered_after_every_fault",
            |model: &Log, state: &State| {
                let remaining = state.remaining;
                let is_closed = state.store.database.checkpoint.is_none();
                let has_all = state.store.database.records.count_ones() == u32::from(model.appends);
                is_closed && has_all && remaining.crashes == 0 && remaining.resizes == 0
            },
        )
        .stated(
            "Every crash and resize has occurred, all records are folded, and the log is removed.",
        ),
        Claim::sometimes("space_reused", |_, state: &State| {
            state.observed.has_reused_space
        })
        .stated("A record takes the place of a folded one.")
        .when(model.appends > 1),
        Claim::sometimes("torn_record_discarded", |_, state: &State| {
            state.observed.has_discarded
        })
        .stated("Recovery discards an incomplete record.")
        .when(faults.crashes > 0 && faults.power_failures > 0),
        Claim::sometimes("damage_reported", |_, state: &State| {
            state.observed.is_refused
        })
        .stated("A store is refused as damaged.")
        .when(faults.crashes > 0 && faults.damages > 0),
    ]
}

fn acknowledged_before_sync() -> VariantOf<Log> {
    VariantOf::mutant(
        "acknowledged_before_sync",
        &["acknowledged_records_survive"],
        "A record is acknowledged before it is durable.",
        |model: &mut Log| {
            model.bug = Some(DriverBug::AcknowledgedBeforeSync);
            model.faults.crashes = 1;
            model.faults.damages = 0;
        },
    )
}

pub(super) fn periodic_variants() -> Vec<VariantOf<Log>> {
    vec![acknowledged_before_sync()]
}

pub(super) fn variants() -> Vec<VariantOf<Log>> {
    vec![
        acknowledged_before_sync(),
        VariantOf::mutant(
            "reused_during_fold",
            &["crash_is_not_damage"],
            "The space of records is reused as soon as their fold begins.",
            |model: &mut Log| {
                model.bug = Some(DriverBug::ReusedDuringFold);
                model.faults.crashes = 1;
                model.faults.power_failures = 0;
                model.faults.damages = 0;
            },
        ),
        VariantOf::mutant(
            "anchors_left_different",
            &["database_is_separate"],
            "Recovery keeps the two different anchors that a crash left, so later damage exposes the other.",
            |model: &mut Log| {
                model.bug = Some(DriverBug::AnchorsLeftDifferent);
                model.appends = 1;
                model.faults.power_failures = 0;
            },
        ),
    ]
}
