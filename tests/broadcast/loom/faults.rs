//! Tests that each seeded bug of the broadcaster is caught by its designated scenario.

use crate::broadcast::call::{Bug, Choice};
use crate::broadcast::scenarios::{Case, W2, W3, W4, W5, W8A, W8B, W8C, W8D, W9};
use crate::explore::{explore, fails};

use super::checks::assert_properties;
use super::run::run;
use super::setting::{Drive, Setting, options};

const DEADLOCK: &str = "deadlock";

/// Asserts that some interleaving of `case` fails with `message`. Each call takes `choice` where it can.
#[track_caller]
fn assert_caught(bug: Bug, drive: Drive, case: Case, choice: Choice, message: &str) {
    let found = bug.seeded(|| fails(asserting(drive, case, choice)));
    println!("{} {found}", case.name);
    assert!(found.contains(message), "{}: {found}", case.name);
}

/// Returns a closure that runs a case and asserts all properties.
fn asserting(drive: Drive, case: Case, choice: Choice) -> impl Fn() + Send + Sync {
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
        drive,
        choices: choices.collect(),
        looks: if case.threads.len() < 3 { 2 } else { 0 },
    };
    move || assert_properties(&setting.case, &run(&setting))
}

#[test]
fn dropping_the_new_message_is_found_by_w2() {
    let message = "BRC-S3 newest-kept";
    assert_caught(
        Bug::DiscardsNewest,
        Drive::Thread,
        W2,
        Choice::Data,
        message,
    );
}

/// Only the two producers run, because the consumer would take the surplus message before the end.
#[test]
fn dropping_without_the_mutex_is_found_by_w2() {
    let message = "BRC-S2 bounded";
    let threads = &W2.threads[..2];
    let case = Case { threads, ..W2 };
    assert_caught(
        Bug::UnlocksEarly,
        Drive::Thread,
        case,
        Choice::Data,
        message,
    );
}

#[test]
fn waiting_for_the_oldest_under_the_mutex_is_found_by_w3() {
    assert_caught(
        Bug::RemovalBlocks,
        Drive::Thread,
        W3,
        Choice::Data,
        DEADLOCK,
    );
}

/// Observing both before and after the removal needs more preemptions than most failures.
#[test]
#[should_panic(expected = "BRC-S7 drop-only-when-full")]
fn dropping_despite_free_capacity_is_found_by_w4() {
    let case = asserting(Drive::Thread, W4, Choice::Data);
    Bug::DropsWithRoom.seeded(|| explore("W4 that drops with room", 1, None, case));
}

#[test]
fn closing_without_the_mutex_is_found_by_w5() {
    let message = "append to a closed queue";
    assert_caught(
        Bug::ClosesUnlocked,
        Drive::Thread,
        W5,
        Choice::Parent,
        message,
    );
}

/// The consumer makes only public calls, which prefer a message. It finds the queue empty between R4 and R5.
#[test]
fn ending_before_the_last_message_is_found_by_w5() {
    for drive in [Drive::Thread, Drive::Task] {
        let message = "BRC-S11 end-comes-last";
        assert_caught(Bug::EndsEarly, drive, W5, Choice::Data, message);
    }
}

#[test]
fn waiting_without_a_recheck_is_found_by_w8() {
    for case in [W8A, W8B, W8C, W8D] {
        for drive in [Drive::Thread, Drive::Task] {
            assert_caught(Bug::WaitsUnchecked, drive, case, Choice::Data, DEADLOCK);
        }
    }
}

#[test]
fn publishing_under_the_lock_is_found_by_w9() {
    assert_caught(
        Bug::PublishesLocked,
        Drive::Thread,
        W9,
        Choice::Data,
        DEADLOCK,
    );
}
