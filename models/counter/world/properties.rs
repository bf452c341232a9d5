//! The properties of the counter's world, and the ways in which a step ends early.

use concord_counter::process;
use concord_model_harness::comparisons::comparison;
use concord_model_harness::world::{Requirement, Violation};

pub(super) enum Halt {
    /// A process was killed between two file operations.
    Killed,
    /// The same, in a call on the process, which may just as well have seen a failed write and lived on (CTR-33).
    Failed,
    Violated(Violation),
}

impl Halt {
    /// Names the fault that was tried on a copy of the state, and is therefore no step of the counterexample.
    pub(super) fn after(mut self, fault: &str) -> Self {
        if let Self::Violated(violation) = &mut self {
            violation.text = format!("after {fault}, {}", violation.text);
        }
        self
    }
}

impl From<process::Error<Self>> for Halt {
    /// Passes on a halt that the simulated store has caused. Any other error that reaches this point is a violation.
    fn from(error: process::Error<Self>) -> Self {
        let (invariant, text) = match error {
            process::Error::Store(_, Self::Killed) => return Self::Failed,
            process::Error::Store(_, halt) => return halt,
            process::Error::Outdated => (SINGLE_WRITER, "a process finds a fork of its generation"),
            process::Error::Stopped => (COUNTED_EXACTLY_ONCE, "a process stops without a failure"),
            process::Error::Overflow => {
                (COUNTED_EXACTLY_ONCE, "a process refuses an admitted count")
            }
            process::Error::Key(_) => (COUNTED_EXACTLY_ONCE, "a process refuses a valid key"),
        };
        Self::Violated(Violation::new(&invariant, text))
    }
}

pub(super) type Outcome<T = ()> = Result<T, Halt>;

/// Like [`require`](concord_model_harness::world::require), in a function that returns an [`Outcome`].
macro_rules! ensure {
    ($invariant:ident, $condition:expr, $($text:tt)+) => {{
        let holds: bool = $condition;
        if !holds && !super::properties::$invariant.is_ignored() {
            let violation = concord_model_harness::world::Violation::new(&super::properties::$invariant, format_args!($($text)+));
            return Err(super::properties::Halt::Violated(violation));
        }
    }};
}
pub(super) use ensure;

pub(super) const INVARIANTS: &[Requirement] = &[
    COUNTED_EXACTLY_ONCE,
    READS_ARE_EXACT,
    ACTIONS_COUNT_ONCE,
    PUBLISHES_IN_TIME,
    SINGLE_WRITER,
    COMPARISONS_ARE_EXACT,
    DIGESTS_ARE_BOUNDED,
    COMPLETE_HAS_ALL,
    SENDS_EVERY_CHANGE,
    SENT_ONCE,
    READS_SURVIVE_DAMAGE,
    JOINS_ARE_DURABLE,
    RECORDS_SURVIVE,
    RECORDS_APPLY_ONCE,
    CRASH_IS_NOT_DAMAGE,
    DATABASE_IS_SEPARATE,
];

pub(super) const COUNTED_EXACTLY_ONCE: Requirement = Requirement {
    name: "counted_exactly_once",
    ids: "CTR-S1 CTR-S2 CTR-S3 CTR-S5 CTR-S6 CTR-S14 CTR-S15 CTR-S17 CTR-S18",
    statement: "A node's entries, its messages and its log records match a map to which each commit adds once, and \
                in which each merge keeps the greater version. No commit replaces counts that a peer has.",
};
pub(super) const READS_ARE_EXACT: Requirement = Requirement {
    name: "reads_are_exact",
    ids: "CTR-S7 CTR-S8 CTR-S9 CTR-S10 CTR-S11",
    statement: "Reads and listings return what a `PnCounters` returns after the same counts and merges.",
};
pub(super) const ACTIONS_COUNT_ONCE: Requirement = Requirement {
    name: "actions_count_once",
    ids: "CTR-S28",
    statement: "An action counts at most once, besides the counts of earlier releases. A node that has all its tags \
                counts it exactly if some addition was seen by no removal.",
};
pub(super) const PUBLISHES_IN_TIME: Requirement = Requirement {
    name: "publishes_in_time",
    ids: "CTR-36 CTR-38",
    statement: comparison!(
        "A commit is published by the end of its sweep, and before a peer's copy of it is merged. An eviction \
                makes room, and each change wakes the senders."
    ),
};
pub(super) const SINGLE_WRITER: Requirement = Requirement {
    name: "single_writer",
    ids: "CTR-S4",
    statement: "A generation is resumed at most once per close, and only with all entries of that close.",
};
pub(super) const COMPARISONS_ARE_EXACT: Requirement = Requirement {
    name: "comparisons_are_exact",
    ids: "CTR-23 CTR-37 CTR-39",
    statement: comparison!("A root digest or a range differs exactly if its entries do."),
};
pub(super) const DIGESTS_ARE_BOUNDED: Requirement = Requirement {
    name: "digests_are_bounded",
    ids: "CTR-39",
    statement: "The keys of the digests that a node keeps fit into the memory that it has for them.",
};
pub(super) const COMPLETE_HAS_ALL: Requirement = Requirement {
    name: "complete_has_all",
    ids: "CTR-S19",
    statement: "A sender reports its true depth, and only once the receiver has its earlier entries. A node is \
                complete exactly at the maximum depth.",
};
pub(super) const SENDS_EVERY_CHANGE: Requirement = Requirement {
    name: "sends_every_change",
    ids: "CTR-24 CTR-40 CTR-43 CTR-44",
    statement: comparison!(
        "A sender falls silent, and by then its receiver has its depth, its sources, and every entry that is \
                not left to a source."
    ),
};
pub(super) const SENT_ONCE: Requirement = Requirement {
    name: "sent_once",
    ids: "CTR-S26",
    statement: "Until a connection ends or lags, or a queue overflows, a full mesh that has caught up sends each \
                change of a count only from its writer, and once.",
};
pub(super) const READS_SURVIVE_DAMAGE: Requirement = Requirement {
    name: "reads_survive_damage",
    ids: "CTR-S21",
    statement: "A node refuses every read that lacks a damaged entry, until it is complete and has a configured \
                peer.",
};
pub(super) const JOINS_ARE_DURABLE: Requirement = Requirement {
    name: "joins_are_durable",
    ids: "CTR-22",
    statement: "A node stores a join before a client can read it or a peer can receive it. If the node syncs each \
                count, the join is then durable too.",
};
pub(super) const RECORDS_SURVIVE: Requirement = Requirement {
    name: "records_survive",
    ids: "CTR-S22 CTR-S27",
    statement: "Recovery returns every record that the faults do not excuse, and a checkpoint covers only records \
                that the database has.",
};
pub(super) const RECORDS_APPLY_ONCE: Requirement = Requirement {
    name: "records_apply_once",
    ids: "CTR-S23",
    statement: "Recovery returns only appended records that the database lacks, unchanged, in order and without a \
                gap.",
};
pub(super) const CRASH_IS_NOT_DAMAGE: Requirement = Requirement {
    name: "crash_is_not_damage",
    ids: "CTR-S24",
    statement: "A store is refused only if its disk has damaged it, and a crash of the process discards nothing.",
};
pub(super) const DATABASE_IS_SEPARATE: Requirement = Requirement {
    name: "database_is_separate",
    ids: "CTR-S25",
    statement: "The database finds the length that it set, and grows by zeros.",
};
pub(super) const CONVERGENCE: Requirement = Requirement {
    name: "convergence",
    ids: "CTR-L1 CTR-L2 CTR-L3",
    statement: "Eventually each node has and reads the entries of every peer that can send to it.",
};
pub(super) const REPAIR_ENDS: Requirement = Requirement {
    name: "repair_ends",
    ids: "CTR-L5",
    statement: "Unless a link stays cut, eventually all nodes are complete, and none with a \
                configured peer is repairing.",
};

pub(super) const WITNESSES: &[(&str, &str)] = &[
    ("merged", "A node merged a newer entry."),
    ("completed", "A message made a node with entries complete."),
    ("repaired", "A message ended a repair."),
    ("commit_during_fold", "A node committed during a fold."),
    (
        "partial_fold",
        "A node folded its memtable without a checkpoint.",
    ),
    (
        "checkpoint",
        "A fold ended a checkpoint while its node kept running.",
    ),
    (
        "killed_in_step",
        "A process died between two file operations.",
    ),
    ("resumed", "A resumed generation committed."),
    ("read_refused", "A repairing node refused a read."),
    ("serves_during_repair", "A repairing node answered a read."),
    (
        "commit_returned",
        "A peer had a commit before its writer published it.",
    ),
    ("steady_mesh", "A node of a caught-up mesh committed."),
    (
        "concurrent_additions",
        "Two nodes added an action concurrently.",
    ),
    (
        "concurrent_removal",
        "A removal was concurrent with an addition.",
    ),
    (
        "recorded_action_removed",
        "An action of an earlier release was removed.",
    ),
];
