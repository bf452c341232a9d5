//! Tests which resources a caller holds while it hands over a local operation (D14, D15).

use crate::explore::{explore, fails};
use crate::process::own_process;

use super::shell::{Handover, Strategies, answer};
use super::small_node::{Core, Request, own};
use super::{DEADLOCK, joined, node, routine};

const fn handing(handover: Handover) -> Strategies {
    Strategies {
        handover,
        ..Strategies::CORRECT
    }
}

/// Runs the schedule of defect D14: a submit, a delivery, and another submit while the request queue is full.
fn operations_and_a_delivery(handover: Handover) {
    let (shell, owner) = node(1, handing(handover));
    let (first, first_ticket) = answer();
    shell.post(Request::Submit(first)).expect("it is open");
    let applier = routine(&shell, |shell| shell.ask(Request::Apply));
    let caller = routine(&shell, |shell| shell.submit(Request::Submit));
    drop(shell);
    assert_eq!(own(owner).submitted, 2);
    assert_eq!(first_ticket.wait(), Ok(1));
    assert_eq!(joined(caller), Ok(2));
    assert!(joined(applier).is_ok());
}

#[test]
fn concurrent_operations_and_delivery_terminate() {
    explore("causal: handing over", 6_300, Some(2), || {
        operations_and_a_delivery(Handover::Queued);
    });
}

/// Reproduces defect D14 (`lock_cycle`).
#[test]
fn handover_under_the_state_lock_deadlocks() {
    own_process!();
    let found = fails(|| operations_and_a_delivery(Handover::UnderLock));
    assert!(found.contains(DEADLOCK), "{found}");
}

/// A client that sends the content of its operation only once it has seen a delivery.
fn a_slow_client(handover: Handover) {
    let (shell, owner) = node(2, handing(handover));
    let (content, awaited) = answer();
    let session = routine(&shell, |shell| {
        shell.submit(|answer| {
            awaited.wait().expect("the client sends it");
            Request::Submit(answer)
        })
    });
    let client = routine(&shell, |shell| {
        let stored = shell.ask(|answer| Request::Receive(1, answer));
        let applied = shell.ask(Request::Apply);
        content.give(());
        (stored, applied.map(|applied| applied.delivered))
    });
    drop(shell);
    let core = own(owner);
    let expected = Core {
        submitted: 1,
        delivered: 1,
        ..Core::default()
    };
    assert_eq!(core, expected);
    assert_eq!(joined(session), Ok(1));
    assert_eq!(joined(client), (Ok(()), Ok(1)));
}

#[test]
fn slow_client_does_not_block_others() {
    for handover in [Handover::Queued, Handover::UnderLock] {
        explore("causal: a slow client", 3_400, Some(2), move || {
            a_slow_client(handover);
        });
    }
}

/// Reproduces defect D15.
#[test]
fn silent_client_under_the_state_lock_deadlocks() {
    let found = fails(|| a_slow_client(Handover::LockedWhileBuilt));
    assert!(found.contains(DEADLOCK), "{found}");
}
