//! Tests closing the node, or the exit of its owner, while routines wait (D24).

use crate::explore::{explore, fails};

use super::shell::{Closing, Strategies, Unanswered};
use super::small_node::{Request, apply, own, send};
use super::{DEADLOCK, joined, node, routine};

/// Closes the node while every routine is blocked, including a caller that waits for queue space.
fn close_among_waiting(closing: Closing) {
    let strategies = Strategies {
        closing,
        ..Strategies::CORRECT
    };
    let (shell, owner) = node(1, strategies);
    let applier = routine(&shell, |shell| apply(shell, u64::MAX));
    let sender = routine(&shell, |shell| send(shell, 0, u64::MAX));
    let closer = routine(&shell, |shell| shell.close());
    own(owner);
    joined(closer);
    joined(applier);
    joined(sender);
    assert_eq!(shell.submit(Request::Submit), Err(Unanswered::Refused));
}

#[test]
fn close_terminates_all_routines() {
    explore("causal: a close among waiting", 6_600, Some(2), || {
        close_among_waiting(Closing::Wakes);
    });
}

/// Reproduces defect D24.
#[test]
fn close_without_wakeups_deadlocks() {
    let found = fails(|| close_among_waiting(Closing::Silent));
    assert!(found.contains(DEADLOCK), "{found}");
}

#[test]
fn dropping_the_owner_terminates_all_routines() {
    explore("causal: an end among waiting", 6_500, Some(3), || {
        let (shell, owner) = node(1, Strategies::CORRECT);
        let applier = routine(&shell, |shell| apply(shell, u64::MAX));
        let sender = routine(&shell, |shell| send(shell, 0, u64::MAX));
        let caller = routine(&shell, |shell| shell.submit(Request::Submit));
        drop(owner);
        assert!(joined(caller).is_err());
        joined(applier);
        joined(sender);
    });
}
