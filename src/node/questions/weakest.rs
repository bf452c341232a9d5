//! Runs the searches and the walks with which the weakest assumptions of a user's nodes are found.

use std::num::NonZeroUsize;
use std::thread;

use concord_checker::Check;
use concord_checker::engine::Walks;
use concord_checker::questions::weakest::{self, Cluster, Tested, Trial};
use serde::{Deserialize, Serialize};

use crate::{Model, Scenario};

/// The number of walks for each combination of faults.
const WALKS: u64 = 2_000;
/// The least number of times that each fault can strike in a walk.
const WALK_FAULTS: u8 = 3;

/// A kind of fault in a [`FaultTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Fault {
    /// A node crashes, and keeps its disk: [`Scenario::crashes`].
    Crash,
    /// A node crashes, and loses its disk: [`Scenario::data_losses`].
    DiskLoss,
    /// A node comes back with any earlier disk, including the empty one: [`Scenario::backups`].
    Restore,
    /// A message is lost: [`Scenario::losses`].
    Loss,
    /// A message arrives twice: [`Scenario::duplicates`].
    Duplicate,
    /// The network splits for a while: [`Scenario::partitions`].
    Partition,
}

/// The faults that break each property of some nodes. [`Nodes::weakest`](crate::Nodes::weakest) returns it.
pub type FaultTable = weakest::FaultTable<Fault>;
/// The verdicts on one property under different faults.
pub type Tolerance = weakest::Tolerance<Fault>;
/// The verdict on a property if only some kinds of faults occur.
pub type FaultRow = weakest::FaultRow<Fault>;

struct Design<'a> {
    name: String,
    properties: Vec<&'static str>,
    scenario: &'a Scenario,
    check: &'a dyn Fn(Scenario) -> Check<Model>,
}

/// Finds the faults that break these properties. `check` returns the check of the nodes under another scenario.
pub(crate) fn weakest(
    name: String,
    properties: Vec<&'static str>,
    scenario: &Scenario,
    check: &dyn Fn(Scenario) -> Check<Model>,
    max_states: usize,
) -> FaultTable {
    let design = Design {
        name,
        properties,
        scenario,
        check,
    };
    FaultTable::new(&design, max_states)
}

impl Design<'_> {
    /// Returns the scenario with only these faults. `count` gets the number that the user's scenario has of each.
    fn with_faults(&self, faults: &[Fault], count: impl Fn(u8) -> u8) -> Scenario {
        let own = self.scenario.faults();
        let budget = |kinds: &[Fault], own| {
            if kinds.iter().any(|it| faults.contains(it)) {
                count(own)
            } else {
                0
            }
        };
        (self.scenario.clone().script::<&str>([]))
            .crashes(budget(&[Fault::Crash], own.crashes))
            .data_losses(budget(&[Fault::DiskLoss, Fault::Restore], own.data_losses))
            .backups(budget(&[Fault::Restore], self.scenario.backups))
            .losses(budget(&[Fault::Loss], own.losses))
            .duplicates(budget(&[Fault::Duplicate], own.duplicates))
            .partitions(budget(&[Fault::Partition], own.partitions))
    }

    fn check(&self, scenario: Scenario, names: &[&'static str]) -> Check<Model> {
        let check = (self.check)(scenario)
            .threads(thread::available_parallelism().map_or(1, NonZeroUsize::get));
        names.iter().fold(check, |check, name| check.only(*name))
    }
}

impl Tested for Design<'_> {
    type Fault = Fault;

    fn name(&self) -> String {
        self.name.clone()
    }

    fn properties(&self) -> Vec<&'static str> {
        self.properties.clone()
    }

    fn faults(&self) -> Vec<Fault> {
        use Fault::{Crash, DiskLoss, Duplicate, Loss, Partition, Restore};
        vec![Crash, DiskLoss, Restore, Loss, Duplicate, Partition]
    }

    fn has_free_size(&self) -> bool {
        self.scenario.has_open_nodes()
    }

    fn has_free_preemptions(&self) -> bool {
        self.scenario.preemptions.is_none()
    }

    fn search(
        &self,
        fault: Option<Fault>,
        names: &[&'static str],
        cluster: Cluster,
        max_states: usize,
    ) -> Option<Trial> {
        let mut scenario = self.with_faults(fault.as_slice(), |_| 1);
        if scenario.has_open_calls() {
            scenario = scenario.calls(self.scenario.call_count());
        }
        if let Some(nodes) = cluster.nodes {
            scenario = scenario.nodes(nodes.try_into().ok()?);
        }
        if let Some(preemptions) = cluster.preemptions {
            scenario = scenario.preemptions(preemptions.try_into().ok()?);
        }
        scenario.validate_for_rust().ok()?;
        Some(Trial::of(
            self.check(scenario, names).max_states(max_states).run(),
        ))
    }

    fn walk(&self, faults: &[Fault], names: &[&'static str]) -> Trial {
        let mut scenario = self.with_faults(faults, |own| own.max(WALK_FAULTS));
        scenario.preemptions = None;
        Trial::of(self.check(scenario, names).simulate(Walks::mixed(0, WALKS)))
    }
}
