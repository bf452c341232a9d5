//! Model-based testing: schedules generated from the model of a counter node drive another implementation, two
//! `PnCounters`.
//!
//! `cargo run -p concord-examples --example driven` shows that the replicas follow every schedule, and prints the schedule
//! that catches replicas with a seeded bug.

mod schedule;

use std::collections::HashMap;

use anyhow::{Context, Result, bail};
use concord::systems::counter::{CounterDelta, Generation, PnCounters};

use schedule::{Action, MessageName, Schedule, schedules};

const CASES: &str = "concord cases counter/crdt --cover pairs";
const KEY: &str = "likes";
const NAMES: [&str; 2] = ["a", "b"];

/// The implementation under test.
struct Replicas {
    counters: [PnCounters; 2],
    messages: HashMap<MessageName, CounterDelta>,
    /// The seeded bug: a replica that reloads keeps its generation, but not its totals.
    reloads_nothing: bool,
}

impl Replicas {
    fn correct() -> Self {
        Self {
            counters: NAMES.map(empty),
            messages: HashMap::new(),
            reloads_nothing: false,
        }
    }

    fn buggy() -> Self {
        Self {
            reloads_nothing: true,
            ..Self::correct()
        }
    }

    fn take(&mut self, action: &Action) -> Result<()> {
        match *action {
            Action::Apply {
                replica,
                ref op,
                sends,
            } => {
                let counters = &mut self.counters[replica];
                // The model's message has only the total that this operation changes.
                let _earlier = counters.take_changes();
                match op.1.parse::<i64>()? {
                    amount @ 0.. => counters.increment(KEY, amount.unsigned_abs())?,
                    amount => counters.decrement(KEY, amount.unsigned_abs())?,
                };
                self.messages.insert(sends, counters.take_changes());
            }
            Action::Receive { replica, receives } | Action::Duplicate { replica, receives } => {
                let message = self.messages.get(&receives).context("an unsent message")?;
                self.counters[replica].merge(message);
            }
            Action::Session => {
                let [a, b] = &mut self.counters;
                a.merge(&b.snapshot());
                b.merge(&a.snapshot());
            }
            Action::Reload { replica } => {
                let saved = self.counters[replica].snapshot();
                self.counters[replica] = empty(NAMES[replica]);
                if !self.reloads_nothing {
                    self.counters[replica].merge(&saved);
                }
            }
        }
        Ok(())
    }
}

fn empty(name: &str) -> PnCounters {
    PnCounters::new(name, Generation([1; 16]))
}

/// Runs a schedule. If the replicas diverge from the model, returns the steps so far and the difference.
fn drive(mut replicas: Replicas, schedule: &Schedule) -> Result<Option<String>> {
    let mut report = format!("schedule {}:", schedule.case);
    for step in &schedule.steps {
        report += &format!("\n  {}", step.text);
        replicas.take(&step.args)?;
        for (name, counters) in NAMES.into_iter().zip(&replicas.counters) {
            let (found, expected) = (counters.difference(KEY), step.after[name]);
            if found != i128::from(expected) {
                report += &format!("\n{name} reads {found}, expected {expected}");
                return Ok(Some(report));
            }
        }
    }
    Ok(None)
}

/// Runs each schedule on new replicas, and returns the report of the first one that fails.
fn first_failure(new: fn() -> Replicas, schedules: &[Schedule]) -> Result<Option<String>> {
    for schedule in schedules {
        let driven = drive(new(), schedule);
        if let Some(report) = driven.with_context(|| format!("schedule {}", schedule.case))? {
            return Ok(Some(report));
        }
    }
    Ok(None)
}

fn main() -> Result<()> {
    let schedules = schedules(CASES)?;
    if let Some(report) = first_failure(Replicas::correct, &schedules)? {
        bail!("the replicas fail {report}");
    }
    println!("the replicas follow all {} schedules", schedules.len());
    let report = first_failure(Replicas::buggy, &schedules)?.context("the bug escapes")?;
    println!("the seeded bug is caught by {report}");
    Ok(())
}

#[test]
fn correct_replicas_conform_and_buggy_ones_are_caught() -> Result<()> {
    main()
}
