//! Model-based testing: schedules generated from a model drive real `causal` nodes, with real files and TLS.
//!
//! `cargo run -p concord-examples --example driven` shows that the nodes follow every schedule, and prints the schedule that catches a node
//! with a seeded bug.

mod observed;
mod pair;
mod schedule;

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use concord::models::causal::{Call, Packet};
use concord::systems::causal::{Request, framed};

use pair::{NAMES, Pair};
use schedule::{Action, Schedule, schedules};

const CASES: &str = "concord cases causal/framed_operations --cover pairs --bound calls=3";

#[derive(Clone, Copy)]
enum Subject {
    Node,
    /// A node with a seeded bug: it reads only the first message of a transfer, but confirms all of them.
    Twin,
}

impl Subject {
    fn reads(self, bulk: &[u8]) -> Result<&[u8]> {
        Ok(match self {
            Self::Node => bulk,
            Self::Twin => &bulk[..framed::first_frame(bulk)?.1],
        })
    }
}

/// Runs a schedule. If the nodes diverge from the model, returns the steps so far and the difference.
fn drive(subject: Subject, pair: &mut Pair, schedule: &Schedule) -> Result<Option<String>> {
    let mut report = format!("schedule {}:", schedule.case);
    // The model has at most one transfer in flight.
    let mut sent = Bytes::new();
    for step in &schedule.steps {
        report += &format!("\n  {}", step.text);
        match step.action.clone() {
            Action::Submit { client, call } => match call {
                Call::Submit(Request::Framed(request)) => pair.submit(client, request)?,
                other => bail!("{other:?} is no call of this model"),
            },
            Action::Flush { node } => sent = pair.flush(node)?,
            Action::Deliver { to, message } => match message {
                Packet::Transfer { wire, .. } if wire.0 != sent => {
                    return Ok(Some(format!("{report}\nthe node sent {sent:?}")));
                }
                Packet::Transfer { .. } => pair.deliver(to, subject.reads(&sent)?)?,
                Packet::Stored { .. } => pair.confirm(to)?,
            },
        }
        for (at, name) in NAMES.iter().enumerate() {
            let found = observed::of_node(pair, at)?;
            let expected = observed::of_model(&step.after[name]);
            if found != expected {
                report += &format!("\n{name} shows  {found}\nexpected {expected}");
                return Ok(Some(report));
            }
        }
    }
    Ok(None)
}

/// Runs each schedule on new nodes, and returns the report of the first one that fails.
fn first_failure(subject: Subject, schedules: &[Schedule]) -> Result<Option<String>> {
    for schedule in schedules {
        let mut pair = Pair::start()?;
        let driven = drive(subject, &mut pair, schedule);
        pair.stop()?;
        if let Some(report) = driven.with_context(|| format!("schedule {}", schedule.case))? {
            return Ok(Some(report));
        }
    }
    Ok(None)
}

fn main() -> Result<()> {
    let schedules = schedules(CASES)?;
    if let Some(report) = first_failure(Subject::Node, &schedules)? {
        bail!("the node fails {report}");
    }
    println!("the node follows all {} schedules", schedules.len());
    let report = first_failure(Subject::Twin, &schedules)?.context("the twin escapes")?;
    println!("the twin is caught by {report}");
    Ok(())
}

#[test]
fn correct_node_conforms_and_buggy_node_is_caught() -> Result<()> {
    main()
}
