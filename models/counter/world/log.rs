//! The models `counter/log` and `counter/periodic`: one store of the world without its process (CTR-34, CTR-35).
//!
//! Alone, a store is small enough to be killed before and after every write and sync of every call. A power failure may
//! then lose or tear what was not synced, and the disk may damage the log.

use std::fmt::{self, Display};

use concord_checker::registry::{Precompiled, Variant};
use concord_counter::process::Store as _;
use concord_counter::wal::{Checkpoint, Config, Host as _, Recovered, Resize};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Observable, Reader};
use concord_model_harness::world::preset::{Preset, Searched};
use concord_model_harness::world::{
    Condition, Requirement, Setup, Size, Violation, Witnessed, World,
};
use concord_search::model::MarkKind;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::deployment::NAMES;
use super::disk::{Damage, SECTOR, Survivors};
use super::properties::{
    CRASH_IS_NOT_DAMAGE, DATABASE_IS_SEPARATE, Halt, Outcome, RECORDS_APPLY_ONCE, RECORDS_SURVIVE,
};
use super::store::{FIRST_PAGE, Store};

const NAME: &str = NAMES[0];

/// A page holds only one whole record, so the second one grows the area.
const LAYOUT: Config = Config {
    sector: SECTOR,
    page: 2 * SECTOR,
    growth: 2 * SECTOR,
};

const ACKNOWLEDGED_BEFORE_SYNC: Variant = Variant::mutant(
    "acknowledged_before_sync",
    &[RECORDS_SURVIVE.name],
    "A record is acknowledged before it is durable.",
);
const REUSED_DURING_FOLD: Variant = Variant::mutant(
    "reused_during_fold",
    &[CRASH_IS_NOT_DAMAGE.name],
    "The space of records is reused as soon as their fold begins.",
);
const ANCHORS_LEFT_DIFFERENT: Variant = Variant::mutant(
    "anchors_left_different",
    &[DATABASE_IS_SEPARATE.name],
    "Recovery keeps the two different anchors that a crash left, so later damage exposes the other.",
);

/// Returns the presets of the log with their summaries.
pub fn presets() -> [(&'static str, Precompiled<impl Observable>); 2] {
    let synced = Preset::<Log>::new(
        "counter/log",
        "Checks the current core's write-ahead log, byte by byte, with a sync of each record.",
        &[
            ("calls", 2),
            ("resizes", 1),
            ("crashes", 2),
            ("power_failures", 1),
            ("damages", 1),
        ],
    )
    .full(&[("calls", 3)])
    .only("every record is synced when it is appended", |_, action| {
        !matches!(
            action,
            Action::Step(Step::Write) | Action::CrashIn(Step::Write, _)
        )
    })
    .variant(ACKNOWLEDGED_BEFORE_SYNC, &[("crashes", 1), ("damages", 0)])
    .variant(
        REUSED_DURING_FOLD,
        &[("crashes", 1), ("power_failures", 0), ("damages", 0)],
    )
    .variant(
        ANCHORS_LEFT_DIFFERENT,
        &[("calls", 1), ("power_failures", 0)],
    );
    let periodic = Preset::new(
        "counter/periodic",
        "Checks the current core's write-ahead log, byte by byte, with records that are synced later or never.",
        &[
            ("calls", 2),
            ("crashes", 1),
            ("power_failures", 1),
            ("damages", 1),
        ],
    )
    .full(&[("calls", 3), ("resizes", 1)]);
    [synced, periodic].map(|preset| {
        preset
            .reaches("records_recovered", &[RECORDS_SURVIVE, RECORDS_APPLY_ONCE])
            .reaches("torn_record_discarded", &[CRASH_IS_NOT_DAMAGE])
            .reaches("space_reused", &[DATABASE_IS_SEPARATE])
            .reaches("damage_reported", &[])
            .model()
    })
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Log {
    store: Store,
    phase: Phase,
    /// The number of appends that may still begin. It is also the payload of the next record.
    appends_left: u8,
    resizes_left: u8,
    /// The number of crashes that the budgets may still allow. Without one, no step is tried for its operations.
    crashes_left: u8,
    variant: Option<&'static str>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Phase {
    Running,
    Folding(Checkpoint),
    /// A fold has begun to grow the database.
    Growing(Checkpoint, Shared<Resize>),
    Stopped,
    /// The process has found a log, and takes no records until it has folded and removed that.
    Recovering(Shared<Recovered>),
    /// The store is damaged, and is left to a repair.
    Refused,
}

/// One call on the store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Append,
    Write,
    Sync,
    BeginFold,
    /// Takes only the first part of `Grow`, so that records can be appended before the rest.
    BeginGrow,
    Grow,
    Shrink,
    CommitFold,
    Remove,
    Open,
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
}

impl Step {
    fn kind_and_text(self) -> (&'static str, &'static str) {
        match self {
            Self::Append => ("append", "appends a record"),
            Self::Write => ("append", "appends a record without a sync"),
            Self::Sync => ("sync", "syncs its log"),
            Self::BeginFold => ("fold", "begins to fold its log into its database"),
            Self::BeginGrow => ("resize", "begins to grow its database"),
            Self::Grow => ("resize", "grows its database"),
            Self::Shrink => ("resize", "shrinks its database"),
            Self::CommitFold => ("fold", "commits the fold"),
            Self::Remove => ("remove", "removes its log"),
            Self::Open => ("open", "opens its store"),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Step(step) => write!(f, "{NAME} {}", step.kind_and_text().1),
            Self::CrashIn(step, operations) => {
                let (_, text) = step.kind_and_text();
                write!(
                    f,
                    "{NAME} {text}, but crashes after file operation {operations}"
                )
            }
            Self::Crash => write!(f, "{NAME} crashes"),
            Self::PowerFailure(survivors) => write!(f, "{NAME} loses power, keeping {survivors}"),
            Self::Damage(damage) => write!(f, "{NAME}'s file is damaged by {damage}"),
        }
    }
}

impl Log {
    /// Returns the enabled steps.
    fn steps(&self) -> Vec<Step> {
        let store = &self.store;
        let mut steps = match self.phase {
            Phase::Stopped => return vec![Step::Open],
            Phase::Refused => return Vec::new(),
            Phase::Running if !store.has_log() => Vec::new(),
            Phase::Running if store.unfolded_bytes() > 0 => vec![Step::BeginFold],
            Phase::Running => vec![Step::Remove],
            Phase::Growing(..) => vec![Step::Grow],
            Phase::Folding(_) | Phase::Recovering(_) => vec![Step::CommitFold],
        };
        let may_append = self.appends_left > 0 && !matches!(self.phase, Phase::Recovering(_));
        if steps == [Step::CommitFold] && store.has_log() && self.resizes_left > 0 {
            steps.push(Step::Grow);
            // Without an append before its end, this step would only repeat `Grow`.
            steps.extend(may_append.then_some(Step::BeginGrow));
            steps.extend((store.lens[0] > FIRST_PAGE + SECTOR).then_some(Step::Shrink));
        }
        if may_append {
            steps.extend([Step::Append, Step::Write]);
        }
        steps.extend(store.unsynced().map(|_| Step::Sync));
        steps
    }

    fn take(&mut self, step: Step, witnessed: &mut Witnessed) -> Outcome {
        let store = &mut self.store;
        let has = |variant: Variant| self.variant == Some(variant.name);
        let grown_len = store.lens[0] + 3 * SECTOR;
        match (step, self.phase.clone()) {
            (Step::Append | Step::Write, _) => {
                let payload = [self.appends_left];
                self.appends_left -= 1;
                let len = store.file.disk.cached.len();
                let omits_sync = has(ACKNOWLEDGED_BEFORE_SYNC);
                store.append_record(&payload, step == Step::Append && !omits_sync)?;
                if omits_sync {
                    store.history.durable = store.history.written;
                }
                if step == Step::Append {
                    story::outcome(&"and acknowledges it as durable");
                }
                witnessed.record("space_reused", store.file.disk.cached.len() == len);
            }
            (Step::Sync, _) => store.sync_log()?,
            (Step::BeginFold, _) => {
                self.phase = Phase::Folding(store.begin_checkpoint()?.expect("a log exists"));
                if has(REUSED_DURING_FOLD) {
                    store.free_records();
                }
            }
            (Step::BeginGrow, Phase::Folding(end)) => {
                self.resizes_left -= 1;
                let resize =
                    store.change_len(grown_len, |wal, file| wal.begin_resize(file, grown_len))?;
                self.phase = Phase::Growing(end, Shared::new(resize));
            }
            (Step::Grow, Phase::Growing(end, mut resize)) => {
                store.change_len(grown_len, |wal, file| {
                    resize.run(file).map(|()| wal.end_resize(&resize))
                })?;
                store.note_resized()?;
                self.phase = Phase::Folding(end);
            }
            (Step::Grow, _) => {
                self.resizes_left -= 1;
                store.resize(grown_len)?;
            }
            (Step::Shrink, _) => {
                self.resizes_left -= 1;
                store.resize(store.lens[0] - SECTOR)?;
            }
            (Step::CommitFold, Phase::Folding(end)) => {
                store.commit_fold(Some(end))?;
                self.phase = Phase::Running;
            }
            (Step::CommitFold, Phase::Recovering(recovered)) => {
                store.fold_recovered(&recovered)?;
                self.phase = Phase::Running;
            }
            (Step::Remove, _) => store.remove_log()?,
            (Step::Open, _) => self.open(witnessed)?,
            (Step::BeginGrow | Step::CommitFold, _) => unreachable!("the step needs a fold"),
        }
        Ok(())
    }

    fn open(&mut self, witnessed: &mut Witnessed) -> Outcome {
        let recovered = self.store.read_log()?;
        if recovered.as_ref().and_then(Recovered::damage).is_some() {
            witnessed.record("damage_reported", true);
            story::outcome(&"but refuses it as damaged");
            // No step follows, so the contents would only split a state.
            self.store = Store::new();
            self.phase = Phase::Refused;
            return Ok(());
        }
        if self.variant != Some(ANCHORS_LEFT_DIFFERENT.name) {
            self.store.adopt_log()?;
        }
        self.store.accept(recovered.as_ref());
        self.phase = recovered.map_or(Phase::Running, |recovered| {
            witnessed.record("records_recovered", recovered.unfolded().next().is_some());
            witnessed.record("torn_record_discarded", recovered.torn().is_some());
            Phase::Recovering(Shared::new(recovered))
        });
        Ok(())
    }

    /// Returns the number of writes and syncs in a step.
    fn operations(&self, step: Step) -> u8 {
        let mut copy = self.clone();
        copy.store.file.remaining = Some(u8::MAX);
        // The step itself reports a violation.
        _ = copy.take(step, &mut Witnessed::default());
        copy.store.file.remaining.map_or(0, |left| u8::MAX - left)
    }

    fn is_running(&self) -> bool {
        !matches!(self.phase, Phase::Stopped | Phase::Refused)
    }

    fn stop(&mut self) {
        story::event(MarkKind::Crash, &NAME);
        self.phase = Phase::Stopped;
        self.crashes_left -= 1;
        self.store.wal = None;
        self.store.file.remaining = None;
        self.store.file.is_killed = false;
    }

    fn disk_faults(&self, actions: &mut Vec<Action>) {
        let disk = &self.store.file.disk;
        for change in 0..disk.unsynced() {
            let survivors = [Survivors::First, Survivors::Only, Survivors::AllBut];
            actions.extend(survivors.map(|survivors| Action::PowerFailure(survivors(change))));
        }
        // Damage to the database's own pages is the subject of `counter/damage`.
        let area = self.store.lens[0].max(self.store.lens[1]);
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

impl World for Log {
    type Action = Action;
    type Reading = String;

    const INVARIANTS: &'static [Requirement] = &[
        RECORDS_SURVIVE,
        RECORDS_APPLY_ONCE,
        CRASH_IS_NOT_DAMAGE,
        DATABASE_IS_SEPARATE,
    ];
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[];
    const WITNESSES: &'static [(&'static str, &'static str)] = &[
        ("records_recovered", "Recovery returns unfolded records."),
        ("space_reused", "A record takes the place of a folded one."),
        (
            "torn_record_discarded",
            "Recovery discards an incomplete record.",
        ),
        ("damage_reported", "A store is refused as damaged."),
    ];
    const RESTRICTIONS: &'static [&'static str] = &[
        "the disk has sectors of only 32 bytes",
        "of the half sectors that are not synced, a power failure keeps the first few, only one, or all but one",
        "damage strikes only the log, and only while the node is down",
    ];

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Step(step) => step.kind_and_text().0,
            Action::CrashIn(..) | Action::Crash => "crash",
            Action::PowerFailure(_) => "power_failure",
            Action::Damage(_) => "damage",
        }
    }

    fn fair_group(_: &Action) -> Option<u32> {
        None
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Result<(), Violation> {
        match action {
            Action::Step(step) | Action::CrashIn(step, _) => {
                if let Action::CrashIn(_, operations) = action {
                    self.store.file.remaining = Some(operations);
                }
                let before = story::is_told().then(|| self.store.file.disk.clone());
                let outcome = self.take(step, witnessed);
                let is_killed = matches!(outcome, Err(Halt::Killed | Halt::Failed));
                if let Some(before) = before {
                    let kind = match step {
                        Step::Open if self.is_running() || is_killed => MarkKind::Start,
                        Step::Open => MarkKind::Fault,
                        _ if before.durable() == self.store.file.disk.durable() => MarkKind::Local,
                        _ => MarkKind::Write,
                    };
                    story::event(kind, &NAME);
                }
                match outcome {
                    Ok(()) => {}
                    Err(Halt::Violated(violation)) => return Err(violation),
                    Err(Halt::Killed | Halt::Failed) => self.stop(),
                }
            }
            Action::Crash => self.stop(),
            Action::PowerFailure(survivors) => self.store.lose_power(survivors),
            Action::Damage(damage) => self.store.damage(damage),
        }
        if matches!(action, Action::PowerFailure(_) | Action::Damage(_)) {
            story::event(MarkKind::Fault, &NAME);
        }
        Ok(())
    }

    fn displayed(&self) -> Value {
        let store = &self.store;
        let process = match self.phase {
            Phase::Running => "running",
            Phase::Folding(_) | Phase::Growing(..) => "folding",
            Phase::Stopped => "down",
            Phase::Recovering(_) => "recovering",
            Phase::Refused => "refused",
        };
        json!({
            "process": process,
            "log": store.log_text(),
            "area": store.wal.as_ref().map(|wal| format!("bytes {:?}", wal.area())),
            "database length": store.lens[0],
            "file": {"length": store.file.disk.cached.len(), "unsynced": store.file.disk.unsynced()},
        })
    }

    /// A store alone has no clients, so it shows its records and its length.
    fn read(&self, nodes: &mut Reader<'_, String>) {
        let store = &self.store;
        *nodes.node(0, self.is_running().then_some(0)) = format!(
            "log: {}; database: {} bytes",
            store.log_text(),
            store.lens[0]
        );
    }

    fn events(&self, _: &Action, _: &mut Events) {}
}

impl Searched for Log {
    const BOUNDS: &'static [Size] = &[Size {
        name: "resizes",
        default: 0,
        range: 0..=8,
    }];
    const PROTOCOL: &'static [&'static str] = &["sync", "fold", "resize", "remove", "open"];
    const CALLS: &'static [&'static str] = &["append"];
    const FAULTS: &'static [(&'static str, &'static [&'static str])] = &[
        ("crashes", &["crash"]),
        ("power_failures", &["power_failure"]),
        ("damages", &["damage"]),
    ];

    fn start(setup: &Setup) -> Vec<Self> {
        let total = |budgets: &[&str]| {
            let sizes = budgets.iter().map(|name| setup.size(name));
            sizes.fold(0, u8::saturating_add)
        };
        vec![Self {
            store: Store::with_layout(LAYOUT, FIRST_PAGE + 2 * SECTOR),
            phase: Phase::Running,
            // An append that is killed spends only the budget of crashes, so the log counts them too.
            appends_left: total(&["calls", "events"]),
            crashes_left: total(&["crashes", "faults", "events"]),
            resizes_left: setup.size("resizes"),
            variant: setup.variant,
        }]
    }

    fn protocol(&self, _: bool, actions: &mut Vec<Action>) {
        let steps = self.steps().into_iter();
        let steps = steps.filter(|step| !matches!(step, Step::Append | Step::Write));
        actions.extend(steps.map(Action::Step));
    }

    fn disturbances(&self, actions: &mut Vec<Action>) {
        match self.phase {
            Phase::Stopped => self.disk_faults(actions),
            Phase::Refused => {}
            _ => actions.push(Action::Crash),
        }
        for step in self.steps() {
            if matches!(step, Step::Append | Step::Write) {
                actions.push(Action::Step(step));
            }
            if self.crashes_left > 0 {
                actions
                    .extend((1..self.operations(step)).map(|after| Action::CrashIn(step, after)));
            }
        }
    }
}
