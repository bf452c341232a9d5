//! Runs the scenarios of spec 5 on the shell. Every interleaving satisfies the properties, the required outcomes
//! occur, and the set of outcomes equals the model's.
//!
//! The model's outcomes come from a snapshot, so that these tests do not build the checker. `tests/registry` compares
//! that snapshot with the model.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use crate::broadcast::scenarios::{
    Case, Outcome, Returned, TWO_WAIT, W1, W2, W3, W4, W5, W6, W7, W8A, W8B, W8C, W8D, W9,
};
use fuzzer::sized;

use crate::broadcast::{Receipt, Stop};
use crate::explore::{explore, scaled};
use crate::process::own_process;

use super::checks::assert_properties;
use super::run::{Look, Ran, run};
use super::setting::{Drive, Setting, choices, options};

/// A named condition that must hold in some interleaving.
type Sight = (&'static str, fn(&Ran) -> bool);

/// The settings for exploring a case.
#[derive(Clone, Copy)]
struct Exploration {
    case: Case,
    drive: Drive,
    /// The number of concurrent observations of the channel.
    looks: usize,
    preemption_bound: Option<usize>,
    /// The minimum number of interleavings.
    minimum: u64,
}

impl Exploration {
    /// Explores every interleaving, with blocking threads.
    const fn of(case: Case, minimum: u64) -> Self {
        Self {
            case,
            drive: Drive::Thread,
            looks: 0,
            preemption_bound: None,
            minimum,
        }
    }

    /// Adds concurrent observations of the channel.
    const fn watched(self) -> Self {
        Self { looks: 2, ..self }
    }

    /// Bounds preemptions, because with the observer there are too many threads for a full search.
    const fn bounded(self) -> Self {
        Self {
            preemption_bound: Some(3),
            ..self
        }
    }

    /// Bounds preemptions except at full size, for a case whose whole search takes nearly a minute.
    fn long(self) -> Self {
        let bounded = Self {
            preemption_bound: Some(5),
            minimum: 2_000,
            ..self
        };
        sized(bounded, self)
    }

    const fn of_tasks(self) -> Self {
        Self {
            drive: Drive::Task,
            ..self
        }
    }

    /// Asserts the properties, and that all `sights` occur.
    fn holds(mut self, sights: &[Sight]) {
        (self.minimum, self.preemption_bound) = scaled(self.minimum, self.preemption_bound);
        let found = Arc::new(Mutex::new(Found::default()));
        let choices = choices(&options(&self.case, self.drive));
        let start = Instant::now();
        let iterations = choices.into_iter().map(|choices| {
            let setting = Setting {
                case: self.case,
                drive: self.drive,
                choices,
                looks: self.looks,
            };
            self.explore(setting, sights.to_vec(), &found)
        });
        let iterations: u64 = iterations.sum();
        let seconds = start.elapsed().as_secs_f64();
        let name = self.case.name;
        println!(
            "{name} {:?} looks {}: {iterations} {seconds:.2}",
            self.drive, self.looks
        );
        assert!(iterations >= self.minimum, "{name}: only {iterations}");

        let found = found.lock().expect("no interleaving failed");
        for (sight, _) in sights {
            assert!(found.sights.contains(sight), "{name}: never {sight}");
        }
        self.agrees(&found.ends);
    }

    fn explore(&self, setting: Setting, sights: Vec<Sight>, found: &Arc<Mutex<Found>>) -> u64 {
        let found = Arc::clone(found);
        let name = format!("{} {:?}", self.case.name, setting.choices);
        explore(&name, 1, self.preemption_bound, move || {
            let ran = run(&setting);
            assert_properties(&setting.case, &ran);
            let mut found = found
                .lock()
                .expect("an interleaving that fails is the last");
            let seen = sights.iter().filter(|(_, sees)| sees(&ran));
            found.sights.extend(seen.map(|(sight, _)| *sight));
            found.ends.insert(ran.outcome());
        })
    }

    /// Asserts that the outcomes match the model's. Some may be missing in a bounded search.
    fn agrees(&self, found: &BTreeSet<Outcome>) {
        let name = self.case.name;
        let expected = outcomes_of_model(name, self.drive);
        let found: BTreeSet<String> = found.iter().map(ToString::to_string).collect();
        let surplus = listed(found.difference(&expected));
        let missing = listed(expected.difference(&found));
        let is_complete = missing.is_empty() || self.preemption_bound.is_some();
        assert!(
            surplus.is_empty() && is_complete,
            "{name}: only the shell ends in\n{surplus}only the model ends in\n{missing}"
        );
    }
}

#[derive(Default)]
struct Found {
    sights: BTreeSet<&'static str>,
    ends: BTreeSet<Outcome>,
}

/// Returns the outcomes in which the model of a case can end.
fn outcomes_of_model(case: &str, drive: Drive) -> BTreeSet<String> {
    let snapshot = include_str!("../../registry/snapshots/broadcast_outcomes.snap");
    let heading = format!("{case} {drive:?}");
    let section = snapshot.lines().skip_while(|line| *line != heading).skip(1);
    let outcomes = section.map_while(|line| line.strip_prefix("  "));
    let outcomes: BTreeSet<String> = outcomes.map(str::to_owned).collect();
    assert!(!outcomes.is_empty(), "the snapshot lacks {heading}");
    outcomes
}

fn listed<'a>(ends: impl Iterator<Item = &'a String>) -> String {
    ends.flat_map(|end| ["  ", end, "\n"]).collect()
}

fn took(ran: &Ran, message: u8) -> bool {
    let mut returned = ran.returned();
    returned
        .any(|returned| matches!(returned, Returned::Taken(Ok(taken)) if taken.message == message))
}

/// Returns the message that a thread's only call took.
fn taken_by(ran: &Ran, thread: usize) -> Option<u8> {
    match ran.threads[thread][0].returned {
        Returned::Taken(Ok(taken)) => Some(taken.message),
        _ => None,
    }
}

fn received(ran: &Ran, wanted: Receipt) -> bool {
    let mut returned = ran.returned();
    returned.any(|returned| returned == Returned::Received(wanted))
}

/// Returns the number of Next calls that reported the end.
fn ended(ran: &Ran) -> usize {
    let is_end = |returned: &Returned| *returned == Returned::Taken(Err(Stop::Ended));
    ran.returned().filter(is_end).count()
}

fn dropped(ran: &Ran) -> u64 {
    ran.end().counts.dropped
}

/// Returns whether an observation saw `pending` messages between steps R3 and R4 of a Receive that found the queue
/// full.
fn left_before_removal(ran: &Ran, pending: usize) -> bool {
    let full = |look: &Look| look.locked && look.counts.dropped == 0;
    let mut looks = ran.looks.iter();
    looks.any(|look| full(look) && look.pending.len() == pending)
}

/// Covers scenario W1 of the specification.
#[test]
fn next_takes_the_old_message_or_the_new_one() {
    let sights: [Sight; 2] = [
        ("the old one", |ran| took(ran, 1) && dropped(ran) == 0),
        ("the new one", |ran| took(ran, 2) && dropped(ran) == 1),
    ];
    Exploration::of(W1, 2_000).watched().holds(&sights);
}

/// Covers scenario W2 of the specification.
#[test]
fn receive_can_drop_a_concurrently_received_message() {
    own_process!();
    let sights: [Sight; 3] = [
        ("two dropped", |ran| dropped(ran) == 2),
        ("one dropped", |ran| dropped(ran) == 1),
        ("the old one taken", |ran| took(ran, 1)),
    ];
    Exploration::of(W2, 44_000).holds(&sights);
}

/// Covers scenario W2 of the specification.
#[test]
fn queue_is_always_bounded() {
    own_process!();
    let sights: [Sight; 1] = [("removed, not yet appended", |ran| {
        let mut looks = ran.looks.iter();
        looks.any(|look| look.locked && look.pending.is_empty())
    })];
    let watched = Exploration::of(W2, 5_100).watched().bounded();
    watched.holds(&sights);
}

/// Covers scenario W3 of the specification.
#[test]
fn queue_drained_under_the_mutex_takes_the_message_and_drops_none() {
    let sights: [Sight; 1] = [("drained under the mutex", |ran| {
        left_before_removal(ran, 0) && received(ran, Receipt::Queued) && dropped(ran) == 0
    })];
    Exploration::of(W3, 3_500).watched().holds(&sights);
}

/// Covers scenario W4 of the specification.
#[test]
fn receive_that_finds_room_again_drops_none() {
    let watched = Exploration::of(W4, 1_100).watched();
    watched.holds(&[("appended by the second try", |ran| {
        left_before_removal(ran, 1) && took(ran, 1) && ran.end().pending == [2, 3]
    })]);
}

/// Covers scenario W5 of the specification.
#[test]
fn receive_precedes_close_or_is_rejected() {
    own_process!();
    let sights: [Sight; 4] = [
        ("rejected, and closed", |ran| {
            received(ran, Receipt::Rejected) && ran.end().closed
        }),
        ("rejected, and not closed", |ran| {
            received(ran, Receipt::Rejected) && !ran.end().closed
        }),
        ("dropped the oldest, and closed", |ran| {
            received(ran, Receipt::DroppedOldest) && ran.end().closed
        }),
        ("taken", |ran| took(ran, 2)),
    ];
    Exploration::of(W5, 86_000).long().holds(&sights);
}

/// Covers scenario W5 of the specification.
#[test]
fn close_waits_for_a_receive() {
    own_process!();
    let sights: [Sight; 2] = [
        ("cancelled between R3 and R4, closed after R6", |ran| {
            let mut looks = ran.looks.iter();
            looks.any(|look| look.locked && look.cancelled && !look.closed) && ran.end().closed
        }),
        ("closed before R1", |ran| {
            let mut looks = ran.looks.iter();
            looks.any(|look| look.closed && look.counts.received == 1)
        }),
    ];
    let watched = Exploration::of(W5, 11_900).watched().bounded();
    watched.holds(&sights);
}

/// Covers scenario W5 of the specification.
#[test]
fn task_waits_for_a_receive_to_close() {
    own_process!();
    let tasks = Exploration::of(W5, 193_000).of_tasks().long();
    tasks.holds(
        &[("closed after waiting, and took the last message", |ran| {
            ran.waited && ran.end().closed && took(ran, 2)
        })],
    );
}

/// Covers scenario W6 of the specification.
#[test]
fn message_is_queued_or_rejected() {
    own_process!();
    let sights: [Sight; 4] = [
        ("queued", |ran| received(ran, Receipt::Queued)),
        ("rejected", |ran| received(ran, Receipt::Rejected)),
        ("taken", |ran| took(ran, 1)),
        ("closed", |ran| ran.end().closed),
    ];
    Exploration::of(W6, 17_000).holds(&sights);
}

/// Covers scenario W7 of the specification.
#[test]
fn two_concurrent_next_calls_close_once() {
    let watched = Exploration::of(W7, 1_180).watched();
    let both: Sight = ("both close", |ran| ended(ran) == 2);
    watched.holds(&[both]);
}

/// Covers scenario W8 of the specification.
#[test]
fn waiting_next_is_woken_by_a_message() {
    let threads = Exploration::of(W8A, 870).watched();
    let tasks = Exploration::of(W8A, 1_880).watched().of_tasks();
    threads.holds(&[("taken", |ran| took(ran, 1))]);
    tasks.holds(&[("taken after waiting", |ran| ran.waited && took(ran, 1))]);
}

/// Covers scenario W8 of the specification.
#[test]
fn waiting_next_is_woken_by_cancelling() {
    let threads = Exploration::of(W8B, 1_740).watched();
    let tasks = Exploration::of(W8B, 1_880).watched().of_tasks();
    threads.holds(&[("closed", |ran| ended(ran) == 1)]);
    tasks.holds(&[("closed after waiting", |ran| ran.waited && ended(ran) == 1)]);
}

/// Covers scenario W8 of the specification.
#[test]
fn waiting_next_is_woken_by_its_caller() {
    fn gave_up(ran: &Ran) -> bool {
        let mut returned = ran.returned();
        returned.any(|returned| matches!(returned, Returned::Taken(Err(Stop::Caller(_)))))
    }
    let threads = Exploration::of(W8C, 1_790).watched();
    let tasks = Exploration::of(W8C, 1_900).watched().of_tasks();
    threads.holds(&[("given up", gave_up)]);
    tasks.holds(&[("given up after waiting", |ran| ran.waited && gave_up(ran))]);
}

/// Covers scenario W8 of the specification.
#[test]
fn waiting_next_is_woken_while_another_closes() {
    own_process!();
    let both: Sight = ("both close", |ran| ended(ran) == 2);
    let threads = Exploration::of(W8D, 11_700).watched();
    let tasks = Exploration::of(W8D, 8_700).watched().of_tasks();
    threads.holds(&[both]);
    tasks.holds(&[both, ("a task waits", |ran| ran.waited)]);
}

#[test]
fn each_message_reaches_one_of_two_waiting_consumers() {
    let sights: [Sight; 2] = [
        ("the first takes 1", |ran| taken_by(ran, 0) == Some(1)),
        ("the second takes 1", |ran| taken_by(ran, 1) == Some(1)),
    ];
    let waits = Exploration::of(TWO_WAIT, 3_700).bounded();
    waits.holds(&sights);
}

/// Covers scenario W9 of the specification.
#[test]
fn blocked_publication_blocks_no_other_call() {
    own_process!();
    let sights: [Sight; 3] = [
        ("closed meanwhile", |ran| ran.publishing && ran.end().closed),
        ("received meanwhile", |ran| {
            ran.publishing && received(ran, Receipt::DroppedOldest)
        }),
        ("taken meanwhile", |ran| ran.publishing && took(ran, 2)),
    ];
    Exploration::of(W9, 15_000).holds(&sights);
}
