//! Tests that each seeded bug of the broadcaster is caught by its designated scenario.

use std::sync::Arc;

use crate::broadcast::scenarios::{Case, TWO_WAIT, W2, W3, W4, W5, W6, W7, W8A, W8B, W8C, W8D, W9};

use loom::thread;

use crate::broadcast::Receipt;
use crate::broadcast::call::Choice;
use crate::broadcast::strategy::{Close, Drained, Overflow, Publication, Strategies, Waiting};
use crate::explore::{explore, fails};

use super::checks::{assert_reference, assert_remedied};
use super::run::{prepared, run};
use super::setting::{Drive, Setting, options};

const CORRECT: Strategies = Strategies::CORRECT;

const LOCKED: Strategies = Strategies {
    publication: Publication::Locked,
    ..CORRECT
};

const DEADLOCK: &str = "deadlock";
const APPEND: &str = "append to a closed queue";
const CLOSE: &str = "close of a closed queue";

/// Asserts that some interleaving of `case` fails with `message`. Each call takes `choice` where it
/// can.
#[track_caller]
fn assert_killed(strategies: Strategies, case: Case, choice: Choice, message: &str) {
    assert_killed_as(Drive::Thread, strategies, case, choice, message);
}

#[track_caller]
fn assert_killed_as(
    drive: Drive,
    strategies: Strategies,
    case: Case,
    choice: Choice,
    message: &str,
) {
    let found = fails(asserting(drive, strategies, case, choice));
    println!("{} {found}", case.name);
    assert!(found.contains(message), "{}: {found}", case.name);
}

/// Returns a closure that runs a case and asserts all properties of the fixed broadcaster.
fn asserting(
    drive: Drive,
    strategies: Strategies,
    case: Case,
    choice: Choice,
) -> impl Fn() + Send + Sync {
    let choose = |options: &&'static [Choice]| match options.contains(&choice) {
        true => choice,
        false => options[0],
    };
    let choices = options(&case, drive);
    let choices = choices
        .iter()
        .map(|calls| calls.iter().map(choose).collect());
    let setting = Setting {
        case,
        strategies,
        drive,
        choices: choices.collect(),
        looks: if case.threads.len() < 3 { 2 } else { 0 },
    };
    move || {
        let ran = run(&setting);
        assert_reference(&setting.case, &ran);
        assert_remedied(&setting.case, &ran);
    }
}

fn overflow(overflow: Overflow) -> Strategies {
    Strategies {
        overflow,
        ..CORRECT
    }
}

fn close(close: Close) -> Strategies {
    Strategies { close, ..CORRECT }
}

/// Seeded bug B-H2.
#[test]
fn dropping_the_new_message_is_found_by_w2() {
    let newest = overflow(Overflow::Newest);
    assert_killed(newest, W2, Choice::Data, "BRC-S3 newest-kept");
}

/// Seeded bug B-H3.
#[test]
fn unsynchronized_close_is_found_by_w7_and_w6() {
    let bare = close(Close::Bare);
    assert_killed(bare, W7, Choice::Parent, CLOSE);
    assert_killed(bare, W6, Choice::Parent, APPEND);
}

/// Seeded bug B-H4.
#[test]
fn waiting_for_the_oldest_under_the_mutex_is_found_by_w3() {
    assert_killed(
        overflow(Overflow::OldestBlocking),
        W3,
        Choice::Data,
        DEADLOCK,
    );
}

/// Seeded bug B-H5.
#[test]
fn closing_once_without_a_flag_is_found_by_w5_and_w6() {
    let once = close(Close::Once);
    assert_killed(once, W5, Choice::Parent, APPEND);
    assert_killed(once, W6, Choice::Parent, APPEND);
}

/// Seeded bug B-H6.
#[test]
fn publishing_under_the_mutex_is_found_by_w9() {
    assert_killed(LOCKED, W9, Choice::Data, DEADLOCK);
}

/// Shows that the deadlock in W9 is caused by the publication that never ends.
#[test]
fn publication_under_the_mutex_releases_it() {
    explore("publication that ends", 12, None, || {
        let broadcaster = Arc::new(prepared(&W9, LOCKED));
        broadcaster.publisher().open();
        let other = Arc::clone(&broadcaster);
        let publisher = thread::spawn(move || other.broadcast(9));
        assert_eq!(broadcaster.inbox().receive(2), Receipt::DroppedOldest);
        let Ok(()) = publisher.join().expect("it ends");
    });
}

#[test]
fn closing_without_the_mutex_is_found_by_w5() {
    assert_killed(close(Close::Unlocked), W5, Choice::Parent, APPEND);
}

#[test]
fn closing_twice_is_found_by_w7() {
    assert_killed(close(Close::Repeated), W7, Choice::Parent, CLOSE);
}

#[test]
fn dropping_without_the_mutex_is_found_by_w2() {
    let unlocked = overflow(Overflow::OldestUnlocked);
    assert_killed(unlocked, W2, Choice::Data, "BRC-S2 bounded");
}

#[test]
fn waiting_without_a_recheck_is_found_by_w8() {
    let unchecked = Strategies {
        waiting: Waiting::Unchecked,
        ..CORRECT
    };
    for case in [W8A, W8B, W8C, W8D] {
        for drive in [Drive::Thread, Drive::Task] {
            assert_killed_as(drive, unchecked, case, Choice::Data, DEADLOCK);
        }
    }
}

#[test]
fn sleeping_after_a_spin_without_a_recheck_is_found_by_w8() {
    let unchecked = Strategies {
        waiting: Waiting::SpunUnchecked,
        ..CORRECT
    };
    for case in [W8A, W8B, W8C, W8D] {
        assert_killed(unchecked, case, Choice::Data, DEADLOCK);
    }
}

#[test]
fn waking_only_spinning_threads_deadlocks_two_waiters() {
    let spinners = Strategies {
        waiting: Waiting::SpinnersOnly,
        ..CORRECT
    };
    assert_killed(spinners, TWO_WAIT, Choice::Data, DEADLOCK);
}

/// Upstream defect B-1.
#[test]
fn empty_message_after_close_is_found_by_w7() {
    let silent = Strategies {
        drained: Drained::NoMessage,
        ..CORRECT
    };
    assert_killed(silent, W7, Choice::Data, "BRC-S9 no-phantom");
}

/// Upstream defect B-3. Observing both before and after the removal needs more preemptions than most failures.
#[test]
#[should_panic(expected = "BRC-S7 drop-only-when-full")]
fn dropping_despite_free_capacity_is_found_by_w4() {
    let oldest = overflow(Overflow::Oldest);
    let case = asserting(Drive::Thread, oldest, W4, Choice::Data);
    explore("W4 that drops with room", 1, None, case);
}
