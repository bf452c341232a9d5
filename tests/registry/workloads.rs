//! Tests that generations fix defects T-3 and T-4: their workloads violate no property of the counter.

#![expect(deprecated, reason = "`check` takes a borrowed model")]

use concord::systems::counter::Commit;

use concord::models::checker::{self, Job, Limits, Verdict};
use concord::models::cluster::{ClientProgram, ClusterBounds, Faults, Publications, Timers};
use concord::models::counter::{self, Call, Counter};

/// Models the three likes of T-3 as three increments across two incarnations of one node.
#[test]
#[ignore = "long"]
fn counter_holds_under_the_total_loss_workload() {
    let faults = Faults {
        crashes: 1,
        data_losses: 1,
        ..Faults::default()
    };
    counter_holds(&[3], faults, Publications::AtOnce);
}

/// Models the two likes of T-4 as two concurrent increments.
#[test]
#[ignore = "long"]
fn counter_keeps_the_order_of_concurrent_writes() {
    counter_holds(&[1, 1], Faults::default(), Publications::Awaited);
}

/// Checks the correct counter with one client of node a for each number of increments.
fn counter_holds(increments: &[usize], faults: Faults, publications: Publications) {
    let clients = increments.iter().map(|calls| ClientProgram {
        node: 0,
        calls: vec![Call::Increment(0); *calls],
    });
    let bounds = ClusterBounds::<Counter> {
        timers: Timers::AfterDelivery,
        publications,
        clients: clients.collect(),
        faults,
        ..ClusterBounds::default()
    };
    let job = Job {
        model: "counter/workload",
        variant: None,
    };
    let model = counter::cluster(Commit::EachBump, bounds);
    let run = checker::check(&model, job, &Limits::default(), &()).run;
    assert!(run.complete);
    for property in run.properties {
        assert_ne!(property.verdict, Verdict::Violated, "{}", property.name);
    }
}
