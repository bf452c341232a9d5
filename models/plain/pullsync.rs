//! Pullsync's intervals: a record of the chunks that need not be requested again.
//!
//! A server numbers its chunks. A puller fetches a range of these numbers, and then *seals* the range by adding it to a
//! set of intervals. From then on, it requests only the gaps of that set, also after a crash.
//!
//! A sealed range is never requested again. Its chunks must therefore reach the disk before its interval does.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::ops::RangeInclusive;

use concord_pullsync::IntervalSet;
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of chunks that the model supports.
pub const SIZES: RangeInclusive<usize> = 2..=15;
/// The size of a check that names none.
pub const DEFAULT_SIZE: usize = 3;

/// The numbers of consecutive chunks. The first chunk has the number 1.
type Range = RangeInclusive<u64>;

/// The model, with its size and its seeded bug, if any.
#[derive(Clone)]
pub struct Pullsync {
    chunks: u64,
    /// The seeded bug: the disk performs the newest write first.
    has_bug: bool,
}

/// The state of the whole system.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct State {
    /// The code under check: the sealed ranges, in the puller's memory.
    sealed: IntervalSet,
    /// The writes that have not yet reached the disk, oldest first.
    writes: VecDeque<Write>,
    disk: Disk,
}

/// All that survives a crash.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct Disk {
    chunks: BTreeSet<u64>,
    sealed: IntervalSet,
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum Write {
    Store(Range),
    Seal(Range),
}

/// One step of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Fetch(Range),
    Write,
    Crash,
}

impl Model for Pullsync {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        // A real puller fetches old and new chunks at the same time, so any part of any gap can come next.
        for gap in state.sealed.gaps(1..=self.chunks) {
            for first in gap.clone() {
                actions.extend((first..=*gap.end()).map(|last| Action::Fetch(first..=last)));
            }
        }
        if !state.writes.is_empty() {
            // A crash loses nothing unless a write is pending.
            actions.extend([Action::Write, Action::Crash]);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Fetch(range) => {
                next.sealed.extend([range.clone()]);
                // The chunks come first, because a crash can happen between the two writes.
                next.writes.push_back(Write::Store(range.clone()));
                next.writes.push_back(Write::Seal(range));
            }
            Action::Write => match next.writes.remove(self.next_write(state))? {
                Write::Store(range) => next.disk.chunks.extend(range),
                Write::Seal(range) => next.disk.sealed.extend([range]),
            },
            Action::Crash => {
                next.writes.clear();
                next.sealed = state.disk.sealed.clone();
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("sealed_chunks_are_stored", |_, state| {
                state.disk.skipped_chunk().is_none()
            }),
            // This shows that the search seals ranges out of order.
            Property::<Self>::sometimes("seals_around_a_gap", |_, state| {
                state.disk.sealed.iter().count() > 1
            }),
        ]
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        Some(match action {
            Action::Fetch(range) => format!("puller: fetches the chunks {range:?}"),
            Action::Write => match &state.writes[self.next_write(state)] {
                Write::Store(range) => format!("disk: stores the chunks {range:?}"),
                Write::Seal(range) => format!("disk: seals {range:?}"),
            },
            Action::Crash => "puller: crashes and restarts".into(),
        })
    }
}

impl Pullsync {
    pub fn new(chunks: usize, has_bug: bool) -> Self {
        let chunks = chunks as u64;
        Self { chunks, has_bug }
    }

    /// Returns the position of the pending write that the disk performs next.
    fn next_write(&self, state: &State) -> usize {
        if self.has_bug {
            // The seeded bug: the newest write goes first, so a seal overtakes its chunks.
            state.writes.len() - 1
        } else {
            0
        }
    }
}

impl Disk {
    /// Returns a chunk that is sealed, but not stored.
    fn skipped_chunk(&self) -> Option<u64> {
        let mut sealed = self.sealed.iter().flatten();
        sealed.find(|chunk| !self.chunks.contains(chunk))
    }
}

impl fmt::Display for Pullsync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} chunks, 1 puller, any number of crashes", self.chunks)
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sealed = Vec::from_iter(&self.disk.sealed);
        let chunks = &self.disk.chunks;
        writeln!(f, "the disk has sealed {sealed:?}, and stored {chunks:?}")?;
        if let Some(chunk) = self.disk.skipped_chunk() {
            writeln!(f, "after a crash, chunk {chunk} would never be requested")?;
        }
        Ok(())
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Pullsync::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Pullsync) -> usize {
    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.spawn_bfs().join();
    // Violations come first, because a search that has stopped can leave `sometimes` properties unreached.
    for property in checker.model().properties() {
        match property.expectation {
            Expectation::Always => checker.assert_no_discovery(property.name),
            Expectation::Eventually => panic!("stateright misses violations on cycles"),
            Expectation::Sometimes => {}
        }
    }
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn puller_seals_only_stored_chunks() {
    assert_eq!(check(Pullsync::new(DEFAULT_SIZE, false)), 371);
}

#[test]
#[should_panic(expected = r#"Unexpected "sealed_chunks_are_stored" counterexample"#)]
fn reordered_writes_seal_a_missing_chunk() {
    check(Pullsync::new(DEFAULT_SIZE, true));
}
