//! A replicated counter. Each replica counts its own updates, and sends all counts that it knows.

use std::collections::BTreeMap;
use std::process::ExitCode;

use concord::crdt::{Convergence, Delivery, Replicated, Report, spec};

/// The totals that each replica has added and removed.
type Counts = BTreeMap<usize, [i64; 2]>;

struct Counter {
    me: usize,
    counts: Counts,
}

impl Counter {
    fn new(me: usize) -> Self {
        let counts = Counts::new();
        Self { me, counts }
    }

    /// Returns the replica after a crash. A real one would serialize and parse its state here.
    fn reload(self) -> Self {
        let mut loaded = Self::new(self.me);
        loaded.receive(&self.counts);
        loaded
    }
}

impl Replicated for Counter {
    type Op = i64;
    type Message = Counts;
    type Value = i64;

    fn ops(&self, _fresh: char) -> Vec<i64> {
        vec![1, -1]
    }

    /// Returns no message, because the counter replicates by merging whole states.
    fn apply(&mut self, delta: &i64) -> Option<Counts> {
        let [added, removed] = self.counts.entry(self.me).or_default();
        *(if *delta > 0 { added } else { removed }) += delta.abs();
        None
    }

    fn receive(&mut self, counts: &Counts) {
        for (replica, theirs) in counts {
            let ours = self.counts.entry(*replica).or_default();
            for (known, count) in ours.iter_mut().zip(theirs) {
                // For a first counterexample, change `(*known).max(*count)` to `*count` in the next line.
                *known = (*known).max(*count);
            }
        }
    }

    fn value(&self) -> i64 {
        let totals = self.counts.values();
        totals.map(|[added, removed]| added - removed).sum()
    }
}

fn check() -> Report {
    Convergence::new(Counter::new)
        .replicas(3)
        .operations(2)
        .delivery(Delivery::Never)
        .merges(2, |counter| counter.counts.clone())
        .reloads(1, Counter::reload)
        .satisfies(spec::counter())
        .run()
}

fn main() -> ExitCode {
    let report = check();
    println!("{report}");
    ExitCode::from(u8::from(!report.holds()))
}

#[test]
fn the_counter_reads_the_sum_of_its_updates() {
    check().assert_holds();
}
