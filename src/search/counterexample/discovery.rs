//! The random walks that have found a counterexample, as its bounds record them.

use super::format::Counterexample;
use crate::model::Bounds;
use crate::simulator;

const SEED: &str = "walk_seed";
const COUNT: &str = "walk_count";
const DEPTH: &str = "walk_depth";

/// The walks of a simulation, up to the first one that has violated a property.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Discovery {
    pub seed: u64,
    pub count: u64,
    /// The maximum number of steps of a walk, unless each has drawn its own.
    pub depth: Option<usize>,
}

impl Discovery {
    /// Returns the walks of a counterexample, or `None` if a search or an earlier release has found it.
    pub fn of(found: &Counterexample) -> Option<Self> {
        let number = |name| found.bounds.get(name)?.as_u64();
        Some(Discovery {
            seed: number(SEED)?,
            count: number(COUNT)?,
            depth: number(DEPTH).and_then(|depth| depth.try_into().ok()),
        })
    }

    /// Adds the walks to the bounds of their counterexample.
    pub fn record(self, found: &mut Counterexample) {
        found.bounds.insert(SEED.to_owned(), self.seed.into());
        found.bounds.insert(COUNT.to_owned(), self.count.into());
        if let Some(depth) = self.depth {
            found.bounds.insert(DEPTH.to_owned(), depth.into());
        }
    }
}

impl Counterexample {
    /// Returns the bounds without the record of the walks.
    #[must_use]
    pub fn shown_bounds(&self) -> Bounds {
        self.bounds_without(&[SEED, COUNT, DEPTH])
    }

    /// Returns whether one search or simulation could have found both counterexamples.
    #[must_use]
    pub fn shares_run_with(&self, other: &Self) -> bool {
        let own = [COUNT, simulator::SEED];
        self.variant == other.variant
            && self.is_simulated() == other.is_simulated()
            && self.bounds_without(&own) == other.bounds_without(&own)
    }

    fn bounds_without(&self, names: &[&str]) -> Bounds {
        let mut bounds = self.bounds.clone();
        bounds.retain(|name, _| !names.contains(&name.as_str()));
        bounds
    }
}
