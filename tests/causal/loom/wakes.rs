//! Tests that no wake-up of a sender thread is lost.

use crate::explore::{explore, fails};
use crate::process::own_process;
use crate::sync::{Arc, Mutex, lock, waking_spuriously};

use super::shell::Wake;
use super::small_node::{Request, own_and_wake, send};
use super::{DEADLOCK, joined, node, routine};

/// Some routines each `hand_over` work to a sender, which checks for work only when it is woken.
fn wake_sender(wakers: usize, hand_over: fn(&Mutex<usize>, &Wake)) {
    let (shell, _owner) = node(1);
    let work = Arc::new(Mutex::new(0));
    let routines = Vec::from_iter((0..wakers).map(|_| {
        let work = Arc::clone(&work);
        routine(&shell, move |shell| hand_over(&work, shell.sender(0)))
    }));
    let mut done = 0;
    while done < wakers {
        assert!(shell.sender(0).wait(), "closed");
        done = *lock(&work);
    }
    routines.into_iter().for_each(joined);
}

fn add_then_wake(work: &Mutex<usize>, sender: &Wake) {
    *lock(work) += 1;
    sender.set();
}

#[test]
fn no_wake_up_is_lost() {
    own_process!();
    explore("causal: two wake one", 32_900, None, || {
        wake_sender(2, add_then_wake)
    });
}

#[test]
fn spurious_wake_up_ends_no_wait() {
    explore("causal: spurious wake-ups", 5, None, || {
        waking_spuriously(|| wake_sender(1, add_then_wake));
    });
}

/// A seeded bug: the sender can look before the work is there, and then sleeps forever.
#[test]
fn wake_up_before_the_work_deadlocks() {
    let found = fails(|| {
        wake_sender(1, |work, sender| {
            sender.set();
            *lock(work) += 1;
        });
    });
    assert!(found.contains(DEADLOCK), "{found}");
}

/// Runs a caller, a peer's sender and the owner.
#[test]
fn all_submitted_messages_are_confirmed() {
    explore("causal: submit and send", 6_100, Some(2), || {
        let (shell, owner) = node(1);
        let caller = routine(&shell, |shell| shell.ask(Request::Submit));
        let sender = routine(&shell, |shell| {
            send(shell, 0, 1);
            shell.close();
        });
        let core = own_and_wake(owner, || shell.sender(0).set());
        assert_eq!((core.submitted, core.confirmed), (1, [1, 0]));
        assert_eq!(joined(caller), Ok(1));
        joined(sender);
    });
}

/// The routine ends regardless of other wake-ups.
#[test]
fn close_terminates_a_routine_waiting_for_a_wakeup() {
    explore("causal: a wake-up and the close", 800, None, || {
        let (shell, _owner) = node(1);
        let waiting = routine(&shell, |shell| {
            while shell.sender(0).wait() {}
            shell.sender(0).is_closed()
        });
        let waker = routine(&shell, |shell| shell.sender(0).set());
        shell.close();
        assert!(joined(waiting));
        joined(waker);
    });
}
