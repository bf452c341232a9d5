//! Tests that no wake-up is lost, and that a routine may wake itself (D13).

use loom::thread;

use crate::explore::{explore, fails};
use crate::process::own_process;
use crate::sync::{Arc, Mutex, lock, waking_spuriously};

use super::shell::{Strategies, Waking};
use super::small_node::{Request, apply, own, send};
use super::{DEADLOCK, joined, node, routine};

const CORRECT: Strategies = Strategies::CORRECT;

const CHECK_THEN_SEND: Strategies = Strategies {
    waking: Waking::CheckThenSend,
    ..CORRECT
};

/// Two routines hand work to a third, which checks for work only when it is woken.
fn two_wake_one(strategies: Strategies) {
    let (shell, _owner) = node(1, strategies);
    let work = Arc::new(Mutex::new(0));
    let wakers = [(); 2].map(|()| {
        let work = Arc::clone(&work);
        routine(&shell, move |shell| {
            *lock(&work) += 1;
            shell.applier().set();
        })
    });
    let mut done = 0;
    while done < 2 {
        assert!(shell.applier().wait(), "closed");
        done = *lock(&work);
    }
    wakers.into_iter().for_each(joined);
}

#[test]
fn no_wake_up_is_lost() {
    own_process!();
    explore("causal: two wake one", 32_900, None, || {
        two_wake_one(CORRECT)
    });
}

/// The applier has more work than one run allows and wakes itself, while a receiver also wakes it.
fn waking_oneself(strategies: Strategies) {
    let (shell, _owner) = node(1, strategies);
    let log = Arc::new(Mutex::new(2));
    shell.applier().set();
    let receiver = {
        let log = Arc::clone(&log);
        routine(&shell, move |shell| {
            *lock(&log) += 1;
            shell.applier().set();
        })
    };
    let mut delivered = 0;
    while delivered < 3 {
        assert!(shell.applier().wait(), "closed");
        let mut log = lock(&log);
        if *log > 0 {
            *log -= 1;
            delivered += 1;
        }
        let more = *log > 0;
        drop(log);
        if more {
            shell.applier().set();
        }
    }
    joined(receiver);
}

#[test]
fn routine_can_wake_itself_without_deadlock() {
    explore("causal: waking oneself", 170, None, || {
        waking_oneself(CORRECT)
    });
}

#[test]
fn spurious_wake_up_ends_no_wait() {
    explore("causal: spurious wake-ups", 170, None, || {
        waking_spuriously(|| waking_oneself(CORRECT));
    });
}

/// Reproduces defect D13 (`self_signal`).
#[test]
fn self_signal_through_a_full_channel_deadlocks() {
    let found = fails(|| waking_oneself(CHECK_THEN_SEND));
    assert!(found.contains(DEADLOCK), "{found}");
}

/// Runs a receiver, an applier that delivers one message per run, and the owner, with the production strategies.
#[test]
fn all_stored_messages_are_delivered() {
    explore("causal: receive and apply", 6_500, Some(2), || {
        let (shell, owner) = node(1, CORRECT);
        let receive = |answer| Request::Receive(2, answer);
        let receiver = routine(&shell, move |shell| shell.ask(receive));
        let applier = routine(&shell, |shell| apply(shell, 2));
        drop(shell);
        let core = own(owner);
        assert_eq!((core.log, core.delivered), (0, 2));
        assert_eq!(joined(receiver), Ok(()));
        joined(applier);
    });
}

/// Runs a caller, a peer's sender and the owner, with the production strategies.
#[test]
fn all_submitted_messages_are_confirmed() {
    explore("causal: submit and send", 6_500, Some(2), || {
        let (shell, owner) = node(1, CORRECT);
        let caller = routine(&shell, |shell| shell.submit(Request::Submit));
        let sender = routine(&shell, |shell| send(shell, 0, 1));
        drop(shell);
        let core = own(owner);
        assert_eq!((core.submitted, core.cursors), (1, [1, 0]));
        assert_eq!(joined(caller), Ok(1));
        joined(sender);
    });
}

/// The routine ends regardless of other wake-ups.
#[test]
fn close_terminates_a_routine_waiting_for_a_wakeup() {
    explore("causal: a wake-up and the close", 270, None, || {
        let (shell, owner) = node(1, CORRECT);
        let waiting = routine(&shell, |shell| {
            while shell.sender(0).wait() {}
            shell.sender(0).is_closed()
        });
        let waker = thread::spawn(move || {
            owner.senders()[0].set();
            owner
        });
        shell.close();
        assert!(joined(waiting));
        drop(joined(waker));
    });
}
