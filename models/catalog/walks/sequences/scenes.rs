//! The scripted starts of the sequences, each with the menus of its calls.

use concord_catalog::{Admission, Level};

use super::super::action::{Action, Edit, Event, Fault};
use super::super::cluster::Hazards;
use super::op::Key::{Inside, Later, Start};
use super::op::Op::{self, Backup, Compact, Fill, Finish, Pause, Register, Repeat, Restore, Run};
use super::op::Request::{
    self, Access, Alter, Bootstrap, Divide, Fence, Merge, Move, Remove, Snapshot, Split, Sync,
};
use super::op::{Field, Key, LAST, Number};

pub(super) struct Scene {
    pub(super) text: &'static str,
    pub(super) levels: &'static [Level],
    pub(super) admission: Admission,
    pub(super) hazards: Hazards,
    /// The scripts that lead to the scene. They run once, and each sequence copies their result.
    pub(super) set_up: &'static [&'static [Op]],
    /// The script that each sequence repeats, for what a copy loses: the table ids of engines, and the shared engine.
    pub(super) warm_up: &'static [Op],
    /// The choices for each call of a sequence.
    pub(super) menus: &'static [fn() -> Vec<Op>],
    pub(super) audit: Audit,
    /// Whether the scene belongs to `catalog/large_tables`.
    pub(super) is_large: bool,
}

/// The checks after each call.
pub(super) enum Audit {
    /// Queries of the store and of both engines, which then sync until they rest.
    Cluster,
    /// Probes and queries of the first engine. They are faster, which allows longer sequences.
    Engine,
}

const A: u8 = 0;
const B: u8 = 1;

const fn start(node: u8, default_route: bool, threshold: u8) -> Op {
    Op::Start {
        node,
        default_route,
        threshold,
    }
}

const UNWRITTEN: &[Op] = &[start(A, true, 2), start(B, false, 2)];

/// Gives both engines three routes, which differ in their groups and states.
const THREE_ROUTES: &[Op] = &[
    start(A, true, 2),
    start(B, true, 0),
    Run(A, Bootstrap),
    Repeat(A, Split(LAST), 2),
    Run(A, Move(1)),
    Run(A, Fence(LAST)),
    Run(A, Sync(0)),
    Run(B, Sync(0)),
];

/// Gives the first engine a version that a restore will lose.
const LOST_VERSION: &[Op] = &[Backup, Run(A, Move(0)), Run(A, Sync(0))];

/// Lets both engines learn the id of their table, so that their next splits go by the store's summary.
const KNOWN_TABLES: &[Op] = &[Run(B, Split(LAST)), Run(A, Split(0))];

/// Makes the writer that wins a race remove a route, which the store's summary cannot take for a split.
const RIVAL_REMOVES: Op = Op::Walk(Action::Edit(Edit::Remove), 0);

const SMALL: Scene = Scene {
    text: "three routes",
    levels: &[Level::One, Level::Two],
    admission: Admission::Strict,
    hazards: Hazards::None,
    set_up: &[THREE_ROUTES],
    warm_up: &[],
    menus: &[edits, edits],
    audit: Audit::Cluster,
    is_large: false,
};

const MOVING_KEYS: Scene = Scene {
    text: "three routes, for commits while keys move",
    levels: &[Level::Two],
    hazards: Hazards::Registrations,
    menus: &[moves, moves, moves, moves],
    audit: Audit::Engine,
    ..SMALL
};

const SUMMARIZED: Scene = Scene {
    text: "a store with a summary",
    set_up: &[THREE_ROUTES, &[Fill]],
    warm_up: KNOWN_TABLES,
    menus: &[edits, edits, installs],
    is_large: true,
    ..SMALL
};

/// A saved counterexample names its scene by its index, so a new scene comes last.
pub(super) const SCENES: &[Scene] = &[
    SMALL,
    Scene {
        text: "three routes, for generated arguments",
        menus: &[arguments],
        ..SMALL
    },
    Scene {
        text: "three routes, for overlapping calls",
        set_up: &[THREE_ROUTES, &[Run(B, Move(0)), Run(B, Fence(0))]],
        menus: &[pauses, edits, installs],
        ..SMALL
    },
    Scene {
        text: "an unwritten catalog",
        hazards: Hazards::All,
        set_up: &[UNWRITTEN, &[Backup]],
        menus: &[bootstraps, bootstraps, bootstraps],
        ..SMALL
    },
    Scene {
        text: "a version since the backup",
        hazards: Hazards::Restores,
        set_up: &[THREE_ROUTES, LOST_VERSION],
        menus: &[before_restore, restore, after_restore, after_restore],
        ..SMALL
    },
    Scene {
        text: "a restore that has lost the version of an engine",
        hazards: Hazards::Restores,
        set_up: &[THREE_ROUTES, LOST_VERSION, &[Restore, Run(B, Move(LAST))]],
        menus: &[after_restore, after_restore, after_restore],
        ..SMALL
    },
    Scene {
        text: "three routes, for local changes",
        hazards: Hazards::Registrations,
        menus: &[local_changes, local_changes, local_changes],
        ..SMALL
    },
    Scene {
        text: "an engine that is behind, for threads that access a route one access below its threshold",
        levels: &[Level::One],
        set_up: &[
            THREE_ROUTES,
            &[Run(B, Move(LAST)), Run(A, Access(Start(LAST)))],
        ],
        menus: &[threads, threads, threads, threads, threads],
        ..MOVING_KEYS
    },
    Scene {
        text: "an engine that is behind and has loads, for registrations",
        levels: &[Level::One, Level::Two],
        set_up: &[
            THREE_ROUTES,
            &[
                Run(B, Move(0)),
                Run(A, Access(Start(0))),
                Run(A, Access(Start(LAST))),
            ],
        ],
        menus: &[registrations, registrations],
        ..MOVING_KEYS
    },
    MOVING_KEYS,
    Scene {
        text: "an engine that has only its default route, for commits while keys move",
        set_up: &[&[start(A, true, 0), start(B, true, 0), Run(B, Bootstrap)]],
        ..MOVING_KEYS
    },
    Scene {
        text: "a route one access below the threshold 32",
        levels: &[Level::One],
        set_up: &[
            THREE_ROUTES,
            &[
                start(A, true, 32),
                Run(A, Sync(0)),
                Repeat(A, Access(Start(1)), 31),
            ],
        ],
        menus: &[accesses, accesses, accesses, accesses],
        ..SMALL
    },
    Scene {
        text: "an engine that is behind, for faults of the store",
        set_up: &[THREE_ROUTES, &[Run(B, Move(0))]],
        menus: &[faults, each_call],
        ..SMALL
    },
    Scene {
        text: "an unwritten catalog, for faults of the store",
        set_up: &[UNWRITTEN],
        menus: &[faults, || vec![Run(A, Bootstrap)]],
        ..SMALL
    },
    Scene {
        text: "an engine that is behind, for foreign writes",
        hazards: Hazards::All,
        set_up: &[THREE_ROUTES, &[Run(B, Move(0))]],
        menus: &[foreign_writes, after_damage],
        ..SMALL
    },
    Scene {
        text: "an engine that is behind, for foreign writes during a call",
        hazards: Hazards::All,
        set_up: &[THREE_ROUTES, &[Run(B, Move(0))]],
        menus: &[pauses, damage],
        ..SMALL
    },
    Scene {
        text: "an unwritten catalog, for foreign writes during a bootstrap",
        hazards: Hazards::All,
        set_up: &[UNWRITTEN],
        menus: &[
            || Vec::from_iter((1..=4).map(|steps| Pause(A, Bootstrap, steps))),
            damage,
            || vec![Run(A, Bootstrap)],
        ],
        ..SMALL
    },
    Scene {
        text: "an unwritten catalog, for other keys of the store",
        levels: &[Level::One],
        set_up: &[UNWRITTEN],
        menus: &[writes, writes, || vec![Op::Read, Compact]],
        ..SMALL
    },
    Scene {
        text: "a shared engine",
        hazards: Hazards::All,
        set_up: &[THREE_ROUTES, &[Backup, Run(A, Move(0))]],
        warm_up: &[Op::StartWatcher(2), Op::Watch],
        menus: &[shared, shared, shared],
        ..SMALL
    },
    Scene {
        text: "a shared engine with a route three accesses below the threshold 64",
        levels: &[Level::One],
        warm_up: &[
            Op::StartWatcher(64),
            Op::Watch,
            Op::SharedAccess(Start(1), 61),
        ],
        menus: &[shared_accesses, shared_accesses, shared_accesses],
        ..SMALL
    },
    SUMMARIZED,
    Scene {
        text: "a store with a summary, for generated arguments",
        menus: &[arguments, || vec![Run(B, Split(LAST))]],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for overlapping calls",
        menus: &[pauses, edits, || vec![Run(A, Split(LAST)), Run(A, Sync(0))]],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for local changes",
        hazards: Hazards::Registrations,
        menus: &[local_changes, local_changes, installs],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for commits while keys move",
        set_up: SUMMARIZED.set_up,
        warm_up: KNOWN_TABLES,
        menus: &[moves, moves, moves],
        is_large: true,
        ..MOVING_KEYS
    },
    Scene {
        text: "a store with a summary, and a version since its backup",
        hazards: Hazards::Restores,
        set_up: &[THREE_ROUTES, &[Fill, Backup]],
        menus: &[restore, after_restore, after_restore, installs],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for faults",
        menus: &[faults, each_call],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for foreign writes",
        hazards: Hazards::All,
        menus: &[foreign_writes, || vec![Run(A, Split(LAST)), Op::Repair]],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, and an unwritten catalog",
        hazards: Hazards::All,
        set_up: &[UNWRITTEN, &[Fill, Backup]],
        warm_up: &[],
        menus: &[bootstraps, bootstraps],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, and a shared engine that has confirmed its table",
        hazards: Hazards::All,
        set_up: &[THREE_ROUTES, &[Fill, Backup]],
        warm_up: &[Run(A, Move(0)), Op::StartWatcher(2), Op::Watch, Op::Watch],
        menus: &[shared, shared],
        ..SUMMARIZED
    },
    Scene {
        text: "a summary that is about to drop the oldest of its 64 splits",
        menus: &[
            || Vec::from_iter((62..=65).map(|times| Repeat(B, Split(LAST), times))),
            || vec![Run(A, Split(LAST))],
        ],
        ..SUMMARIZED
    },
    Scene {
        text: "a history that is about to drop the oldest of its 32 tables",
        levels: &[Level::Two],
        set_up: &[
            THREE_ROUTES,
            &[
                Fill,
                Repeat(A, Split(LAST), 12),
                Run(A, Move(0)),
                Run(A, Sync(0)),
                Repeat(A, Split(LAST), 10),
            ],
        ],
        menus: &[history, history, history],
        ..SUMMARIZED
    },
    Scene {
        text: "a delta log that is about to drop the oldest of its 1,024 deltas",
        levels: &[Level::Two],
        set_up: &[
            UNWRITTEN,
            &[Run(A, Bootstrap), Run(B, Sync(0)), Repeat(A, Move(0), 1023)],
        ],
        menus: &[|| vec![Run(A, Move(0))], || vec![Run(A, Split(LAST))]],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "three routes, for versions without a delta",
        levels: &[Level::Two],
        hazards: Hazards::All,
        menus: &[
            || [1, 1018, 1019, 2100].map(Op::Skip).into(),
            installs,
            installs,
        ],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "a shared engine, for tables with similar keys",
        levels: &[Level::One],
        warm_up: &[Op::StartWatcher(2)],
        menus: &[tables, || vec![Run(B, Split(9))]],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "three routes, for malformed records and batches",
        menus: &[|| {
            vec![
                Op::Decode(0),
                Op::Decode(1),
                Op::Decode(LAST),
                Op::WriteUnknown,
            ]
        }],
        ..SMALL
    },
    Scene {
        text: "three routes, for the last versions, ids and timestamps",
        hazards: Hazards::All,
        menus: &[last_numbers, || {
            vec![
                Run(A, Move(0)),
                Run(A, Split(0)),
                Run(B, Divide(1)),
                Op::Read,
            ]
        }],
        ..SMALL
    },
    Scene {
        text: "a backup, for a lost version that differs little from the one that replaces it",
        hazards: Hazards::Restores,
        set_up: &[THREE_ROUTES, &[Backup]],
        menus: &[
            small_changes,
            || vec![Run(A, Sync(0))],
            || vec![Repeat(A, Access(Inside(LAST)), 2), Run(B, Sync(0))],
            restore,
            small_changes,
            || vec![Run(B, Move(0))],
            || vec![Compact],
        ],
        ..SMALL
    },
    Scene {
        text: "a store with a summary, for another writer that removes a route during a call",
        set_up: &[THREE_ROUTES, &[Fill, Run(B, Move(0)), RIVAL_REMOVES]],
        warm_up: &[],
        menus: &[faults, each_call],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, for faults in the later steps of a call",
        set_up: &[THREE_ROUTES, &[Fill, Run(B, Move(0)), RIVAL_REMOVES]],
        warm_up: &[],
        menus: &[pauses, faults],
        ..SUMMARIZED
    },
    Scene {
        text: "a store with a summary, and a shared engine whose syncs overlap other calls",
        hazards: Hazards::All,
        set_up: &[THREE_ROUTES, &[Fill, Backup]],
        warm_up: &[Run(A, Move(0)), Op::StartWatcher(2), Op::Watch],
        menus: &[
            || {
                let access = Op::SharedAccess(Inside(1), 1);
                vec![
                    access,
                    Repeat(B, Move(1), 2),
                    Op::SharedRegister(0),
                    Restore,
                ]
            },
            || [0, 1, 2].map(Op::PauseWatch).into(),
            shared,
            shared,
        ],
        ..SUMMARIZED
    },
    Scene {
        text: "a shared engine with loads, for registrations",
        levels: &[Level::One],
        warm_up: &[Op::StartWatcher(6), Op::Watch, Op::SharedRound],
        menus: &[shared_ranges, || vec![Op::SharedRound], shared_ranges],
        ..SMALL
    },
    Scene {
        text: "a shared engine with only its default route, for many hot routes",
        levels: &[Level::One],
        warm_up: &[Op::StartWatcher(3)],
        menus: &[
            || Vec::from_iter([8, 9, 17].map(|routes| Run(A, Request::Table { routes, seed: 0 }))),
            shared_rounds,
            shared_rounds,
            shared_rounds,
        ],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "a shared engine with the threshold 240, whose threads compare it only at intervals",
        levels: &[Level::One],
        warm_up: &[
            Op::StartWatcher(240),
            Op::Watch,
            Op::ThreadAccess(1, Inside(1), 1),
            Op::ThreadAccess(2, Inside(1), 1),
            Op::SharedAccess(Inside(1), 230),
        ],
        menus: &[bursts, bursts, bursts],
        ..SMALL
    },
    Scene {
        text: "a shared engine, for syncs that see only its version",
        hazards: Hazards::All,
        warm_up: &[Op::StartWatcher(2), Op::Watch],
        menus: &[
            || vec![Op::Skip(1), Op::Skip(1030), Op::SharedRegister(0)],
            || vec![Run(B, Move(0))],
            || vec![Op::WatchVersion],
        ],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "three routes, for indexes of similar keys",
        levels: &[Level::One],
        menus: &[|| Vec::from_iter((0..200).map(|seed| Op::Walk(Action::Index, seed)))],
        is_large: true,
        ..SMALL
    },
    Scene {
        text: "an engine that is three versions behind, for generated calls and compactions",
        hazards: Hazards::Registrations,
        set_up: &[THREE_ROUTES, &[Repeat(B, Move(0), 3)]],
        menus: &[generated_steps, || {
            vec![Op::Walk(Action::Compact, 0), Op::Read, Run(A, Split(0))]
        }],
        ..SMALL
    },
    Scene {
        text: "three routes, for saves that may overlap routes and reuse ids",
        admission: Admission::Permissive,
        hazards: Hazards::All,
        menus: &[|| saves(&[Edit::Overlap, Edit::Invalidate]), installs],
        ..SMALL
    },
    Scene {
        text: "a restore to an unwritten catalog, which leaves the only table with an engine",
        hazards: Hazards::All,
        set_up: &[&[Backup], THREE_ROUTES, &[Restore]],
        menus: &[bootstraps, bootstraps],
        ..SMALL
    },
    Scene {
        text: "a store with a summary, for foreign writes that may be dated before a move",
        hazards: Hazards::All,
        warm_up: &[Run(B, Split(LAST)), Run(B, Move(0))],
        menus: &[foreign_writes],
        ..SUMMARIZED
    },
];

fn edits() -> Vec<Op> {
    vec![
        Run(A, Split(0)),
        Run(B, Split(LAST)),
        Run(A, Move(0)),
        Run(B, Fence(LAST)),
        Run(B, Remove(1)),
        Run(B, Merge(0)),
        Run(B, Divide(1)),
        Run(A, Sync(0)),
        Run(B, Sync(1)),
        Compact,
    ]
}

/// The calls that give the first engine a table.
fn installs() -> Vec<Op> {
    vec![Run(A, Split(LAST)), Run(A, Sync(1)), Run(A, Bootstrap)]
}

fn each_call() -> Vec<Op> {
    let requests = [Move(0), Split(0), Sync(0), Bootstrap, Snapshot];
    requests.map(|request| Run(A, request)).into()
}

/// The first node stops between any two steps of a call.
fn pauses() -> Vec<Op> {
    let requests = [
        (Move(1), 1),
        (Split(1), 4),
        (Sync(0), 2),
        (Bootstrap, 2),
        (Snapshot, 1),
    ];
    let pauses = |(request, most)| (1..=most).map(move |steps| Pause(A, request, steps));
    requests.into_iter().flat_map(pauses).collect()
}

fn arguments() -> Vec<Op> {
    use Edit::{Change, Divide, Invalidate, Merge, Overlap, Remove, Resize};
    let mut ops = Vec::from_iter((0..24).map(|seed| Run(A, Request::AnySplit(seed))));
    ops.extend(saves(&[
        Change, Divide, Merge, Resize, Remove, Overlap, Invalidate,
    ]));
    ops
}

fn saves(edits: &[Edit]) -> Vec<Op> {
    let of_edit = |edit| (0..24).map(move |seed| Run(A, Request::Generated(edit, seed)));
    edits.iter().copied().flat_map(of_edit).collect()
}

fn generated_steps() -> Vec<Op> {
    let calls = [Event::Sync, Event::Access, Event::Register].map(|event| Action::Node(A, event));
    let actions = calls.into_iter().chain([Action::Compact]);
    let of_action = |action| (0..16).map(move |seed| Op::Walk(action, seed));
    actions.flat_map(of_action).collect()
}

fn bootstraps() -> Vec<Op> {
    vec![
        Run(A, Bootstrap),
        Run(B, Bootstrap),
        Pause(A, Bootstrap, 2),
        Pause(A, Bootstrap, 3),
        Register(B, 0),
        Run(B, Sync(0)),
        Restore,
    ]
}

fn before_restore() -> Vec<Op> {
    vec![
        Run(A, Split(0)),
        Run(B, Sync(0)),
        Pause(A, Move(1), 1),
        Pause(A, Split(1), 1),
        Pause(A, Split(1), 4),
        Pause(B, Sync(0), 1),
        Pause(B, Sync(0), 2),
        Pause(B, Bootstrap, 2),
    ]
}

fn restore() -> Vec<Op> {
    vec![Restore]
}

fn after_restore() -> Vec<Op> {
    vec![
        Run(B, Move(0)),
        Run(B, Split(LAST)),
        Run(A, Split(0)),
        Run(A, Bootstrap),
        Run(A, Sync(0)),
        Pause(A, Sync(0), 1),
        Compact,
    ]
}

fn local_changes() -> Vec<Op> {
    vec![
        Repeat(A, Access(Inside(LAST)), 2),
        Run(A, Access(Start(LAST))),
        Run(A, Access(Start(0))),
        Pause(A, Access(Inside(LAST)), 1),
        Register(A, LAST),
        Register(A, 0),
        Run(A, Sync(0)),
        Run(B, Split(0)),
    ]
}

fn accesses() -> Vec<Op> {
    vec![
        Run(A, Access(Start(1))),
        Run(A, Access(Inside(1))),
        Pause(A, Access(Start(1)), 1),
        Finish,
    ]
}

/// Any call can come between the two phases of an access.
fn threads() -> Vec<Op> {
    vec![
        Pause(A, Access(Start(LAST)), 1),
        Pause(A, Access(Inside(LAST)), 1),
        Run(A, Access(Later(LAST))),
        Finish,
        Run(A, Sync(0)),
        Register(A, LAST),
    ]
}

/// Ranges that begin and end both at boundaries and inside routes. Some span several routes, and some are empty.
fn ranges(register: fn(Key, Option<Key>) -> Op) -> Vec<Op> {
    let starts = [Start(0), Inside(0), Start(1), Inside(LAST)];
    let ends = [Some(Start(1)), Some(Inside(1)), Some(Later(LAST)), None];
    let from = |start| ends.map(|end| register(start, end));
    starts.into_iter().flat_map(from).collect()
}

fn registrations() -> Vec<Op> {
    ranges(|start, end| Op::RegisterRange(A, start, end))
}

fn shared_ranges() -> Vec<Op> {
    ranges(Op::SharedRegisterRange)
}

fn shared_rounds() -> Vec<Op> {
    let register = Op::SharedRegisterRange(Inside(1), Some(Inside(6)));
    vec![Op::Watch, Op::SharedRound, register]
}

fn bursts() -> Vec<Op> {
    let of_thread = |thread| [7, 28].map(|times| Op::ThreadAccess(thread, Inside(1), times));
    (0..3).flat_map(of_thread).collect()
}

/// Each of these saves differs from the first in one respect.
fn small_changes() -> Vec<Op> {
    let changes = [
        Alter(0, None),
        Alter(1, Some(Field::Id)),
        Alter(1, Some(Field::Start)),
        Alter(1, Some(Field::End)),
        Alter(LAST, Some(Field::End)),
        Move(LAST),
        Fence(1),
        Remove(LAST),
        Split(LAST),
    ];
    changes.map(|request| Run(B, request)).into()
}

fn last_numbers() -> Vec<Op> {
    let numbers = [Number::Version, Number::NextId, Number::Timestamp];
    let with_left = |left| numbers.map(|number| Op::Exhaust(number, left));
    let floor = Op::Exhaust(Number::Floor, 0);
    (0..=2).flat_map(with_left).chain([floor]).collect()
}

/// The first engine follows the moves by single deltas, by a snapshot, or after a restart.
fn moves() -> Vec<Op> {
    vec![
        Run(B, Move(0)),
        Run(B, Move(LAST)),
        Run(A, Sync(1)),
        Run(A, Split(LAST)),
        Run(A, Bootstrap),
        start(A, true, 0),
        Register(A, LAST),
    ]
}

fn faults() -> Vec<Op> {
    let mut ops = vec![Op::Fault(Fault::AmbiguousCommit, 0)];
    for reads in 0..10 {
        ops.extend([Fault::Failure, Fault::Race].map(|fault| Op::Fault(fault, reads)));
    }
    ops
}

fn foreign_writes() -> Vec<Op> {
    (0..96)
        .map(Op::Damage)
        .chain((0..8).map(Op::Write))
        .chain([Op::Expire(0)])
        .chain([false, true].map(|is_backdated| Op::ImitateSplit { is_backdated }))
        .collect()
}

fn damage() -> Vec<Op> {
    (0..24).map(Op::Damage).chain([Op::CompactAhead]).collect()
}

fn writes() -> Vec<Op> {
    (0..12).map(Op::Write).collect()
}

fn after_damage() -> Vec<Op> {
    vec![
        Run(A, Move(0)),
        Run(A, Split(LAST)),
        Run(A, Bootstrap),
        Compact,
    ]
}

fn shared() -> Vec<Op> {
    vec![
        Op::SharedAccess(Inside(1), 2),
        Op::SharedAccess(Start(LAST), 3),
        Op::SharedRegister(0),
        Op::Watch,
        Run(B, Move(LAST)),
        Restore,
    ]
}

fn shared_accesses() -> Vec<Op> {
    let accesses = [
        (Start(1), 2),
        (Start(1), 3),
        (Inside(1), 1),
        (Inside(1), 64),
    ];
    accesses
        .map(|(key, times)| Op::SharedAccess(key, times))
        .into()
}

fn history() -> Vec<Op> {
    vec![
        Run(A, Split(LAST)),
        Run(B, Split(LAST)),
        Run(B, Move(0)),
        Run(A, Sync(0)),
    ]
}

/// Tables of the sizes at which the index and the plain table gain a level.
fn tables() -> Vec<Op> {
    let sizes = [(9, 8), (17, 8), (64, 6), (65, 6), (150, 4), (600, 1)];
    let of_size =
        |(routes, count)| (0..count).map(move |seed| Run(A, Request::Table { routes, seed }));
    sizes.into_iter().flat_map(of_size).collect()
}
