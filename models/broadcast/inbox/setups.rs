//! The starting forms of `broadcast/inbox`.
//!
//! The queue's contents and the waiting tasks hardly affect each other, so a setup offers only the calls of its topic.

use std::iter;

use super::action::Action::{self, *};

pub(super) struct Setup {
    name: &'static str,
    pub(super) text: &'static str,
    pub(super) capacity: u64,
    pub(super) tasks: usize,
    /// The number of tasks that wait at the start.
    waiting: usize,
    /// Whether the caller and two of every three tasks share one signal, and the others have none. Otherwise each
    /// task has its own.
    pub(super) shares_signal: bool,
    /// The tasks whose wakers panic.
    pub(super) broken: &'static [usize],
    /// The calls before the search, each sequence with its number of repetitions.
    script: &'static [(&'static [Action], usize)],
    pub(super) actions: &'static [&'static [Action]],
}

impl Setup {
    pub(super) fn script(&self) -> impl Iterator<Item = Action> {
        let sequences = self.script.iter();
        let sequences = sequences.flat_map(|(calls, times)| iter::repeat_n(*calls, *times));
        (0..self.waiting)
            .map(Poll)
            .chain(sequences.flatten().copied())
    }

    /// Returns the number of a task's signal.
    pub(super) fn signal_of(&self, task: usize) -> Option<usize> {
        if self.shares_signal {
            (task % 3 != 2).then_some(0)
        } else {
            Some(task)
        }
    }
}

const POLLS: &[Action] = &[Poll(0), Poll(1), Poll(2)];
const DROPS: &[Action] = &[Drop(0), Drop(1), Drop(2)];
const TAKES: &[Action] = &[TryTake, BlockingTake, TimedTake];
const ALL: Action = TakeBatch(usize::MAX);

const EMPTY: Setup = Setup {
    name: "empty",
    text: "queue starts empty",
    capacity: 2,
    tasks: 2,
    waiting: 0,
    shares_signal: false,
    broken: &[],
    script: &[],
    actions: &[
        &[Receive, ReceiveBatch(2), Lose, ALL, Cancel, Inspect],
        &[Poll(0), Poll(1), Drop(0), Drop(1), Signal(0)],
        TAKES,
    ],
};

pub(super) static SETUPS: [Setup; 11] = [
    EMPTY,
    // Three tasks give the list of waiting ones a first, a middle and a last entry.
    Setup {
        name: "waiting",
        text: "queue starts empty, and three tasks wait for a message",
        tasks: 3,
        waiting: 3,
        actions: &[
            &[Receive, ReceiveBatch(2), TryTake, Cancel],
            POLLS,
            DROPS,
            &[Signal(0), Signal(1), Signal(2)],
        ],
        ..EMPTY
    },
    Setup {
        name: "lossy",
        text: "queue starts full, and one message was lost before each queued one",
        tasks: 0,
        script: &[(&[Lose, Receive], 2)],
        actions: &[
            &[ReceiveDirectly, ReceiveDisplacing, Cancel, Inspect],
            &[ReceiveBatch(1), ReceiveBatch(5), Lose, LoseMany(u64::MAX)],
            &[TryTake, TakeBatch(1), TakeBatch(2)],
        ],
        ..EMPTY
    },
    Setup {
        name: "woken",
        text: "three tasks began to wait in the order 1, 2, 0, and a message has woken task 1",
        tasks: 3,
        waiting: 3,
        script: &[(&[Poll(0), Receive], 1)],
        actions: &[
            &[Receive, ReceiveBatch(2), Lose, TryTake, ALL, Cancel],
            POLLS,
            DROPS,
            &[Signal(1), Signal(2)],
        ],
        ..EMPTY
    },
    Setup {
        name: "single",
        text: "queue of capacity 1 starts empty, and two tasks wait for a message",
        capacity: 1,
        waiting: 2,
        actions: &[
            &[ReceiveDisplacing, ReceiveBatch(0), ReceiveBatch(2), Lose],
            &[TimedTake, ALL, Poll(0), Poll(1), Drop(0), Cancel],
        ],
        ..EMPTY
    },
    Setup {
        name: "gaps",
        text: "queue of capacity 4 holds three messages, with losses behind the first and the last",
        capacity: 4,
        tasks: 0,
        script: &[
            (&[ReceiveBatch(5), TakeBatch(3), Lose, ReceiveBatch(2)], 1),
            (&[LoseMany(3)], 1),
        ],
        actions: &[
            &[Receive, ReceiveBatch(0), ReceiveBatch(3), LoseMany(0)],
            &[LoseMany(7), TryTake, TakeBatch(0), TakeBatch(2), ALL],
        ],
        ..EMPTY
    },
    Setup {
        name: "shared_signal",
        text: "four tasks wait for a message, and all but task 2 share the caller's signal",
        capacity: 3,
        tasks: 4,
        waiting: 4,
        shares_signal: true,
        actions: &[
            &[Receive, ReceiveBatch(3), ALL, Cancel, Inspect],
            &[Poll(0), Poll(2), Drop(0), Signal(0), Signal(1)],
            TAKES,
        ],
        ..EMPTY
    },
    Setup {
        name: "panicking",
        text: "four tasks wait for a message, and the wakers of tasks 1 and 2 panic",
        tasks: 4,
        waiting: 4,
        shares_signal: true,
        broken: &[1, 2],
        actions: &[&[
            Receive,
            ReceiveBatch(3),
            Poll(1),
            Drop(0),
            Signal(0),
            Cancel,
        ]],
        ..EMPTY
    },
    // The code has no limit on a batch or on the number of wakers. The remaining setups would show one.
    Setup {
        name: "crowd",
        text: "100 tasks wait on a queue of capacity 100, and two of every three share a signal",
        capacity: 100,
        tasks: 100,
        waiting: 100,
        shares_signal: true,
        actions: &[&[ReceiveBatch(70), Drop(65), Signal(0), Cancel]],
        ..EMPTY
    },
    Setup {
        name: "large",
        text: "queue of capacity 300 starts full, with 70 losses among its messages",
        capacity: 300,
        tasks: 0,
        script: &[(&[ReceiveBatch(300)], 1), (&[Lose, ReceiveBatch(3)], 70)],
        actions: &[&[
            ReceiveBatch(70),
            ReceiveBatch(700),
            Lose,
            TakeBatch(130),
            ALL,
        ]],
        ..EMPTY
    },
    Setup {
        name: "unbounded",
        text: "queue of capacity 2^63 + 1 starts empty",
        capacity: (1 << 63) + 1,
        tasks: 0,
        actions: &[&[ReceiveDirectly, ReceiveBatch(1_100), ALL]],
        ..EMPTY
    },
];

pub(super) const NAMES: [&str; SETUPS.len()] = {
    let mut names = [""; SETUPS.len()];
    let mut index = 0;
    while index < names.len() {
        names[index] = SETUPS[index].name;
        index += 1;
    }
    names
};

pub(super) fn index(name: &str) -> usize {
    let index = NAMES.iter().position(|other| *other == name);
    index.expect("the model offers only these names")
}
