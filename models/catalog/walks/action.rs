//! The steps of `catalog/walks`. Their keys, routes and numbers come from the [generator](super::generator).

use std::fmt::{self, Display};

use concord_checker::cluster::letter;
use serde::{Deserialize, Serialize};

/// The action kinds with their weights. Damage disables the catalog, so its repair follows soon.
pub(super) const KINDS: &[(&str, u32)] = &[
    ("step", 500),
    ("reseed", 200),
    ("start", 200),
    ("repair", 120),
    ("edit", 80),
    ("spoil", 20),
    ("save", 80),
    ("split", 80),
    ("sync", 70),
    ("access", 70),
    ("bootstrap", 12),
    ("snapshot", 8),
    ("tick", 15),
    ("burst", 10),
    ("query", 40),
    ("offer", 15),
    ("read", 20),
    ("index", 3),
    ("register", 5),
    ("crash", 6),
    ("store_fault", 30),
    ("write", 15),
    ("compact", 6),
    ("checkpoint", 6),
    ("roll_back", 5),
    ("skip_versions", 5),
    ("damage", 35),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// Shifts an octal digit into the generator's seed.
    Reseed(u8),
    /// Adds an edit to the draft that the next save applies to the newest table.
    Edit(Edit),
    Node(u8, Event),
    Fault(Fault),
    Read,
    Index,
    Write,
    Compact,
    Checkpoint,
    RollBack,
    SkipVersions,
    Damage,
    Repair,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    Start,
    Crash,
    Step(u8),
    Save,
    Split,
    Sync,
    Access,
    Bootstrap,
    Snapshot,
    Tick,
    Burst,
    Query,
    Offer,
    Register,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Edit {
    Change,
    Divide,
    Merge,
    Resize,
    Remove,
    Overlap,
    Invalidate,
}

/// An event at one of the next store calls of any task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Fault {
    Failure,
    AmbiguousCommit,
    Race,
}

impl Action {
    /// Returns the kind and the description, without the node. The kind also selects the generated arguments.
    pub(super) fn labels(self) -> (&'static str, &'static str) {
        match self {
            Action::Reseed(_) => ("reseed", "later calls get other arguments"),
            Action::Edit(edit) => match edit {
                Edit::Change => ("edit", "client changes a field of a route in its draft"),
                Edit::Divide => ("edit", "client divides a route in its draft"),
                Edit::Merge => ("edit", "client merges routes in its draft"),
                Edit::Resize => ("edit", "client moves a boundary in its draft"),
                Edit::Remove => ("edit", "client removes routes from its draft"),
                Edit::Overlap => ("spoil", "client extends or copies a route in its draft"),
                Edit::Invalidate => ("spoil", "client makes a field of its draft invalid"),
            },
            Action::Node(_, event) => match event {
                Event::Start => ("start", "starts"),
                Event::Crash => ("crash", "crashes"),
                Event::Step(_) => ("step", "continues its task"),
                Event::Save => ("save", "prepares a save of the draft"),
                Event::Split => ("split", "prepares a split"),
                Event::Sync => ("sync", "begins a sync"),
                Event::Access => ("access", "counts an access"),
                Event::Bootstrap => ("bootstrap", "begins a bootstrap"),
                Event::Snapshot => ("snapshot", "begins to read a snapshot"),
                Event::Tick => ("tick", "syncs"),
                Event::Burst => (
                    "burst",
                    "splits routes before and after a series of commits",
                ),
                Event::Query => ("query", "queries its table and its history"),
                Event::Offer => (
                    "offer",
                    "tries snapshots and deltas on a copy of its engine",
                ),
                Event::Register => ("register", "registers a route with its engine only"),
            },
            Action::Fault(Fault::Failure) => ("store_fault", "store is set to fail a coming call"),
            Action::Fault(Fault::AmbiguousCommit) => (
                "store_fault",
                "store is set to report an error after its next commit",
            ),
            Action::Fault(Fault::Race) => (
                "store_fault",
                "store is set to let another writer commit before a coming call",
            ),
            Action::Read => (
                "read",
                "client reads the store, the catalog and the delta log",
            ),
            Action::Index => ("index", "client searches an index of keys"),
            Action::Write => ("write", "client writes keys outside the catalog"),
            Action::Compact => ("compact", "store is compacted"),
            Action::Checkpoint => ("checkpoint", "store is backed up"),
            Action::RollBack => ("roll_back", "store is restored from its backup"),
            Action::SkipVersions => (
                "skip_versions",
                "store gets a foreign write that raises the version without a delta",
            ),
            Action::Damage => (
                "damage",
                "store gets a foreign write that changes a record of the catalog",
            ),
            Action::Repair => (
                "repair",
                "store gets the original of the changed record back",
            ),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, text) = self.labels();
        match *self {
            Action::Node(node, Event::Step(task)) => write!(f, "{} {text} {task}", letter(node)),
            Action::Node(node, _) => write!(f, "{} {text}", letter(node)),
            Action::Reseed(digit) => write!(f, "{text} (choice {digit})"),
            _ => f.write_str(text),
        }
    }
}
