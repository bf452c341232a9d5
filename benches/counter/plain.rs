//! The plain type `PnCounters`, which nodes do not run.

use std::hint::black_box;
use std::time::Duration;

use concord_counter::{CounterDelta, Generation, PnCounters};
use concord_goals::Bound::AtLeast;
use crdt_kit::Crdt as _;
use support::Goals;
use support::rounds::timed;

use super::baselines::{CounterMap, counter};
use super::layers::{COUNTER_MAP, name};
use super::node::entries;
use super::workload::{BATCH, Counters, Operation, Timed, Workload, compare};

pub(crate) fn replica(generation: u64) -> PnCounters {
    PnCounters::new("a", Generation(u128::from(generation).to_be_bytes()))
}

impl Counters for PnCounters {
    fn increment(&mut self, key: &str) {
        black_box(self.increment(key, 1).expect("it is small"));
    }

    fn value(&mut self, key: &str) -> u64 {
        Self::value(self, key)
    }

    fn commit(&mut self) {
        black_box(self.take_changes());
    }

    fn merge(&mut self, keys: &[String], total: u64) -> Duration {
        let delta = CounterDelta::try_from(&entries(keys, total)).expect("they are sub-counters");
        timed(|| self.merge(&delta))
    }
}

/// Measures counters that many earlier generations have each incremented once.
pub(crate) fn dead_generations(goals: &mut Goals) {
    const GENERATIONS: u64 = 1_000;
    const PLAIN: &str = "concord";
    let mut ours = Workload::new(replica(0), BATCH);
    let mut theirs = Workload::new(CounterMap::<true>::default(), BATCH);
    // The writers 0 and 1 are alive.
    for writer in 2..2 + GENERATIONS {
        ours.counters
            .merge(&Workload::new(replica(writer), BATCH).counters.snapshot());
        for known in theirs.counters.0.values_mut() {
            known.merge(&counter(writer, 1));
        }
    }
    ours.increments += GENERATIONS;
    theirs.increments += GENERATIONS;
    for operation in [Operation::Read, Operation::Increment, Operation::Merge] {
        // One read of the baseline takes as long as a batch of ours, so a sample is a single batch.
        let sides: [(_, &mut dyn Timed); 2] = [(PLAIN, &mut ours), (COUNTER_MAP.name, &mut theirs)];
        let measured = compare(operation, 1, sides);
        let what = format!(
            "{}, {BATCH} keys, {GENERATIONS} dead generations, `PnCounters`",
            name(operation)
        );
        goals.record(
            "C23",
            &what,
            AtLeast(1.0),
            [PLAIN, COUNTER_MAP.name],
            &measured,
        );
    }
}
