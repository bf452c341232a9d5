//! The models `counter/log` and `counter/periodic`: the write-ahead log of a store, byte by byte (CTR-34, CTR-35).
//!
//! The process can be killed before and after every write and sync of every call. A power failure may then lose or
//! tear what was not synced, and the disk may damage the log.

pub(super) mod disk;
mod properties;
mod store;

use concord_systems::counter::wal::Config;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stateright::Model;

use crate::check::Check;
use crate::checker::{self, Bound, Bounds, Checkable, Claim, Mark, MarkKind};
use crate::predicates::{possible_kinds, requested};
use crate::registry::{Budget, Precompiled};

use disk::{Damage, Survivors};
use properties::{Observed, properties, records};
use store::{DriverBug, FIRST_PAGE, SECTOR, Step, Store};

/// The maximum number of records, each of which is one bit.
const MAX_APPENDS: u8 = 6;

#[derive(Clone, Debug)]
struct Log {
    appends: u8,
    /// Whether a record can be appended without a sync.
    is_periodic: bool,
    faults: Faults,
    bug: Option<DriverBug>,
}

/// The maximum number of events of each kind.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
struct Faults {
    resizes: u8,
    crashes: u8,
    power_failures: u8,
    damages: u8,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct State {
    store: Store,
    remaining: Faults,
    observed: Observed,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Step(Step),
    /// The process is killed in a step, after this many of its writes and syncs.
    CrashIn(Step, u8),
    /// The process is killed between two steps.
    Crash,
    PowerFailure(Survivors),
    Damage(Damage),
    Open,
}

/// Returns the models of the log.
pub fn models() -> [Precompiled<impl Checkable>; 2] {
    let model = |name, build: fn(bool) -> Log, variants| {
        let check =
            move |budget| Check::precompiled(build(budget == Budget::Full)).documented(properties);
        Precompiled::new(name, check, variants)
    };
    [
        model("counter/log", synced, properties::variants()),
        model(
            "counter/periodic",
            periodic,
            properties::periodic_variants(),
        ),
    ]
}

/// Returns the model in which every record is synced.
fn synced(is_full: bool) -> Log {
    Log {
        appends: 2 + u8::from(is_full),
        is_periodic: false,
        faults: Faults {
            resizes: 1,
            crashes: 2,
            power_failures: 1,
            damages: 1,
        },
        bug: None,
    }
}

/// Returns the model in which records may be synced later, or never.
fn periodic(is_full: bool) -> Log {
    let mut model = synced(is_full);
    model.is_periodic = true;
    model.faults.resizes = u8::from(is_full);
    model.faults.crashes = 1;
    model
}

impl Log {
    fn config(&self) -> Config {
        Config {
            sector: SECTOR,
            page: 2 * SECTOR,
            growth: 2 * SECTOR,
        }
    }

    fn running_actions(&self, state: &State, actions: &mut Vec<Action>) {
        let has_records_left = state.store.appends < self.appends.min(MAX_APPENDS);
        let may_crash = state.remaining.crashes > 0;
        for step in state.store.steps() {
            let is_enabled = match step {
                Step::Announce | Step::Append => has_records_left,
                Step::Sync => self.is_periodic,
                Step::Write => has_records_left && self.is_periodic,
                // Without an append before its end, this step would only repeat `Grow`.
                Step::BeginGrow => has_records_left && state.remaining.resizes > 0,
                Step::Grow | Step::Shrink => {
                    state.store.is_resizing() || state.remaining.resizes > 0
                }
                _ => true,
            };
            actions.extend(is_enabled.then_some(Action::Step(step)));
            if is_enabled && may_crash {
                let changes = state
                    .store
                    .clone()
                    .step(step, self.config(), self.bug, u8::MAX);
                actions.extend((1..changes.unwrap_or(0)).map(|after| Action::CrashIn(step, after)));
            }
        }
        actions.extend(may_crash.then_some(Action::Crash));
    }

    fn stopped_actions(state: &State, actions: &mut Vec<Action>) {
        actions.push(Action::Open);
        let disk = &state.store.disk;
        for change in (0..disk.unsynced()).filter(|_| state.remaining.power_failures > 0) {
            let survivors = [Survivors::First, Survivors::Only, Survivors::AllBut];
            actions.extend(survivors.map(|survivors| Action::PowerFailure(survivors(change))));
        }
        if state.remaining.damages == 0 {
            return;
        }
        // Damage to the database's own pages is the subject of `counter/damage`.
        let area = state.store.database.lens[0].max(state.store.database.lens[1]);
        let sectors = (SECTOR..FIRST_PAGE).chain(area..disk.cached.len() as u64);
        for offset in sectors.step_by(SECTOR as usize).map(|offset| offset as u16) {
            let sector = disk.cached.iter().skip(offset.into()).take(SECTOR as usize);
            if sector.copied().any(|byte| byte != 0) {
                // In the first record, these are the sequence number and the payload.
                let flips = [8, 24].map(|within| Damage::FlipBit(offset + within));
                let cut = (u64::from(offset) >= area).then_some(Damage::Truncate(offset));
                let damages = flips.into_iter().chain([Damage::ZeroSector(offset)]);
                actions.extend(damages.chain(cut).map(Action::Damage));
            }
        }
    }
}

impl Model for Log {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            store: Store::new(),
            remaining: self.faults,
            observed: Observed::default(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        match &state.store.memory {
            _ if state.observed.is_final() => {}
            Some(_) => self.running_actions(state, actions),
            None => Self::stopped_actions(state, actions),
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        let State {
            store, remaining, ..
        } = &mut state;
        if let Action::Step(step) | Action::CrashIn(step, _) = action {
            let resizes = matches!(step, Step::BeginGrow | Step::Grow | Step::Shrink);
            remaining.resizes -= u8::from(resizes && !store.is_resizing());
        }
        match action {
            Action::Step(step) => drop(store.step(step, self.config(), self.bug, u8::MAX).ok()?),
            Action::CrashIn(step, changes) => {
                remaining.crashes -= 1;
                store.step(step, self.config(), self.bug, changes).err()?;
            }
            Action::Crash => {
                remaining.crashes -= 1;
                store.memory = None;
            }
            Action::PowerFailure(survivors) => {
                remaining.power_failures -= 1;
                store.disk.lose_power(survivors);
            }
            Action::Damage(damage) => {
                remaining.damages -= 1;
                store.disk.damage(damage, SECTOR as usize);
            }
            Action::Open => {
                let opened = store.open(self.config()).ok()?;
                state.observed = Observed::of(self, &state, &opened);
                state.store.written &= opened.records;
                return Some(state);
            }
        }
        state.observed = Observed::of_step(&last.store, &state.store, action);
        Some(state)
    }
}

fn step_name(step: Step) -> &'static str {
    match step {
        Step::Announce => "announce",
        Step::Create => "create",
        Step::Append => "append",
        Step::Write => "write",
        Step::Sync => "sync",
        Step::BeginFold => "begin_fold",
        Step::BeginGrow | Step::Grow => "grow",
        Step::Shrink => "shrink",
        Step::CommitFold => "commit_fold",
        Step::Remove => "remove",
        Step::Forget => "forget",
        Step::Adopt => "adopt",
    }
}

fn step_text(step: Step) -> &'static str {
    match step {
        Step::Announce => "store the first checkpoint",
        Step::Create => "create the log",
        Step::Append => "append a record",
        Step::Write => "append a record without a sync",
        Step::Sync => "sync the log",
        Step::BeginFold => "begin a fold",
        Step::BeginGrow => "begin to grow the database",
        Step::Grow => "grow the database",
        Step::Shrink => "shrink the database",
        Step::CommitFold => "commit the fold",
        Step::Remove => "remove the log",
        Step::Forget => "delete the checkpoint",
        Step::Adopt => "rewrite the anchors",
    }
}

impl Checkable for Log {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("appends", self.appends.min(MAX_APPENDS)),
            ("resizes", self.faults.resizes),
            ("crashes", self.faults.crashes),
            ("power_failures", self.faults.power_failures),
            ("damages", self.faults.damages),
        ])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let faults = &mut self.faults;
        vec![
            ("appends", Bound::number(&mut self.appends)),
            ("resizes", Bound::number(&mut faults.resizes)),
            ("crashes", Bound::number(&mut faults.crashes)),
            ("power_failures", Bound::number(&mut faults.power_failures)),
            ("damages", Bound::number(&mut faults.damages)),
        ]
    }

    fn kinds(&self) -> Vec<&'static str> {
        let faults = self.faults;
        let crashes = faults.crashes > 0;
        let mut kinds = vec!["announce", "create", "append", "begin_fold", "commit_fold"];
        kinds.extend(["remove", "forget"]);
        kinds.extend(possible_kinds(&[
            ("write", self.is_periodic),
            ("sync", self.is_periodic),
            ("grow", faults.resizes > 0),
            ("shrink", faults.resizes > 0),
            ("crash", crashes),
            ("open", crashes),
            ("adopt", crashes),
            ("power_failure", crashes && faults.power_failures > 0),
            ("damage", crashes && faults.damages > 0),
        ]));
        kinds
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[
            ("crashes", self.faults.crashes, &["crash"]),
            (
                "power_failures",
                self.faults.power_failures,
                &["power_failure"],
            ),
            ("damages", self.faults.damages, &["damage"]),
        ])
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        let restrictions = [
            "sectors of 32 bytes",
            "a power failure keeps a prefix, one, or all but one of the unsynced half sectors",
            "only the log of a stopped store is damaged",
        ];
        restrictions.map(str::to_owned).into()
    }

    fn may_terminate(&self, state: &State) -> bool {
        state.observed.is_final() || state.store.database.checkpoint.is_none()
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Step(step) => step_name(*step),
            Action::CrashIn(..) | Action::Crash => "crash",
            Action::PowerFailure(_) => "power_failure",
            Action::Damage(_) => "damage",
            Action::Open => "open",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match *action {
            Action::Step(step) => step_text(step).to_owned(),
            Action::CrashIn(step, changes) => {
                format!(
                    "{}, and crash after file operation {changes}",
                    step_text(step)
                )
            }
            Action::Crash => "crash".to_owned(),
            Action::PowerFailure(survivors) => match survivors {
                Survivors::First(0) => "lose power, and every unsynced change".to_owned(),
                Survivors::First(kept) => {
                    format!("lose power, keeping unsynced changes 1 to {kept}")
                }
                Survivors::Only(kept) => {
                    format!("lose power, keeping only unsynced change {}", kept + 1)
                }
                Survivors::AllBut(lost) => format!("lose power, and unsynced change {}", lost + 1),
            },
            Action::Damage(Damage::FlipBit(offset)) => format!("flip a bit of byte {offset}"),
            Action::Damage(Damage::ZeroSector(offset)) => {
                format!("zero the sector at byte {offset}")
            }
            Action::Damage(Damage::Truncate(len)) => format!("truncate the file to {len} bytes"),
            Action::Open => "open the store".to_owned(),
        }
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let kind = match action {
            Action::Step(Step::Append | Step::Write) => MarkKind::Write,
            Action::Step(_) | Action::Open => MarkKind::Local,
            _ => MarkKind::Fault,
        };
        Some(Mark::new(kind, "store"))
    }

    fn readable(&self, state: &State) -> Value {
        let store = &state.store;
        let process = store.memory.as_ref().map(|memory| {
            json!({
                "log": memory.wal.as_ref().map(|wal| format!("bytes {:?}", wal.area())),
                "unfolded": records(memory.unfolded),
                "folding": memory.fold.map(|(_, folding)| records(folding)),
            })
        });
        json!({
            "acknowledged": records(store.acknowledged),
            "database": {
                "records": records(store.database.records),
                "folded": store.database.checkpoint.map(|checkpoint| checkpoint.folded),
                "length": store.database.lens[0],
            },
            "file": {"length": store.disk.cached.len(), "unsynced": store.disk.unsynced()},
            "process": process,
        })
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        checker::claims(properties(self))
    }
}
