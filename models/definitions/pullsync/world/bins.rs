//! `pullsync/bins`: a search of two nodes of the walks. The server fills two bins, and loses or restores its store.

use std::fmt::{self, Debug};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Cluster;
use super::action::{Action, Call, Fault, Operation, Pick, Restart};
use crate::checker::Checkable;
use crate::lockstep::{self, Comparison, Pair, SeededBug};
use crate::registry::Precompiled;
use crate::world::{Witnessed, World};

/// Returns the model `pullsync/bins`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Bins>()
}

/// The maximum number of fair actions until two nodes are quiet.
const MAX_FAIR_STEPS: usize = 200;

/// Uploads three chunks into one bin of the server, and one into another.
const UPLOAD: Action = Action::Call(0, Call::Upload(4));
const EVENTS: [Action; 8] = [
    UPLOAD,
    Action::Call(0, Call::Delete(Pick::Oldest)),
    Action::Restart(0, Restart::Restore),
    Action::Restart(0, Restart::LoseStore),
    Action::Call(1, Call::Evict),
    Action::Restart(1, Restart::PowerLoss),
    Action::Inject(Fault {
        operation: Operation::RemoveSet,
        after: 1,
        crashes: true,
    }),
    Action::Inject(Fault {
        operation: Operation::Seal,
        after: 0,
        crashes: true,
    }),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    Event(Action),
    Converge,
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
struct Bins {
    /// The steps so far, which determine the cluster.
    history: String,
    #[serde(skip)]
    cluster: Cluster,
    is_quiet: bool,
    /// The result of the setup, which the first step reports.
    setup: Comparison,
}

impl Debug for Bins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.history)
    }
}

impl Bins {
    fn fair_action(&self) -> Option<Action> {
        let mut actions = Vec::new();
        self.cluster.list_actions(&mut actions);
        actions
            .into_iter()
            .find(|action| Cluster::fair_group(action).is_some())
    }

    fn take(&mut self, action: Action) -> Comparison {
        self.cluster
            .step(action, &mut Witnessed::default())
            .map_err(|violation| violation.text)
    }

    fn converge(&mut self) -> Comparison {
        for _ in 0..MAX_FAIR_STEPS {
            match self.fair_action() {
                Some(action) => self.take(action)?,
                None => return self.cluster.is_replicated().and(self.cluster.streams_end()),
            }
        }
        Err("the nodes never become quiet".to_owned())
    }
}

impl Pair for Bins {
    /// Whether a copy of a running store is trusted.
    type Strategies = bool;
    type Action = Step;

    const NAME: &'static str = "pullsync/bins";
    const STATEMENT: &'static str = "Both nodes meet the invariants of `pullsync/walks`, and its \
        goals whenever they are quiet.";
    const WITNESS: (&'static str, &'static str) = (
        "converged_after_loss",
        "Replication completed after a store was lost or restored.",
    );
    const VARIANTS: &'static [SeededBug<bool>] = &[SeededBug {
        name: "snapshot_trusted",
        statement: super::SNAPSHOT_TRUSTED,
        seed: |trusts| *trusts = true,
    }];
    const SETUPS: &'static [&'static str] = &["hot"];
    const KINDS: &'static [&'static str] = &["event", "converge"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &'static [&'static str] = &["packets arrive in one fixed order"];

    fn new(_: &str, trusts_snapshots: bool) -> Self {
        let cluster = Cluster::new(2, 40, 2, trusts_snapshots.then_some("snapshot_trusted"));
        let mut bins = Bins {
            history: String::new(),
            cluster,
            is_quiet: false,
            setup: Ok(()),
        };
        bins.setup = bins
            .take(UPLOAD)
            .and(bins.take(Action::Call(0, Call::Snapshot)));
        bins
    }

    fn actions(&self) -> Vec<Step> {
        let events = EVENTS.into_iter().filter(|event| match *event {
            Action::Call(node, Call::Delete(_) | Call::Evict) => {
                !self.cluster.host(node).store.contents.chunks.is_empty()
            }
            _ => true,
        });
        events
            .map(Step::Event)
            .chain((!self.is_quiet).then_some(Step::Converge))
            .collect()
    }

    fn kind(step: &Step) -> &'static str {
        match step {
            Step::Event(_) => "event",
            Step::Converge => "converge",
        }
    }

    fn step(&mut self, step: Step) -> Comparison {
        self.setup.clone()?;
        self.history += &format!("{step:?} ");
        self.is_quiet = step == Step::Converge;
        match step {
            Step::Event(action) => self.take(action),
            Step::Converge => self.converge(),
        }
    }

    fn is_witness(&self) -> bool {
        self.is_quiet && self.cluster.host(0).was_replaced
    }

    fn describe_setup(_: &str) -> String {
        "a uploads 4 chunks, and is backed up while it runs".to_owned()
    }

    fn describe(step: &Step) -> String {
        match step {
            Step::Event(action) => action.to_string(),
            Step::Converge => "the nodes connect, and run until they are quiet".to_owned(),
        }
    }

    fn displayed(&self) -> Value {
        self.cluster.displayed()
    }
}
