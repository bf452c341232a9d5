//! Two-phase commit after Gray and Lamport, "Consensus on Transaction Commit": resource managers
//! prepare or abort, and a coordinator commits once it has heard that all are prepared.
//!
//! A state is one machine word, so that the model costs almost nothing and the search dominates.

use concord_search::model::{self, Bound, Bounds, Checkable, Claim, safety};
use serde::{Deserialize, Serialize};
use stateright::{Model, Property, Representative};

#[derive(Clone, Debug)]
pub struct TwoPhase {
    managers: u32,
    uses_symmetry: bool,
}

/// A packed state with four bits per manager, from the lowest bit: its phase, `SAID` and `HEARD`. The top bits hold the
/// coordinator's decision, which doubles as the decision message and stays deliverable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct State(u64);

const BITS: u32 = 4;
const PHASE: u64 = 0b0011;
const WORKING: u64 = 0;
const PREPARED: u64 = 1;
const COMMITTED: u64 = 2;
const ABORTED: u64 = 3;
/// Set once the manager has sent its "prepared" message.
const SAID: u64 = 0b0100;
/// Set once the coordinator has received the manager's "prepared" message.
const HEARD: u64 = 0b1000;

const COMMIT: u64 = 1 << 60;
const ABORT: u64 = 1 << 61;

/// The maximum number of managers that fit below the decision bits.
const MOST_MANAGERS: u32 = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Commit,
    Abort,
    HearPrepared(u32),
    Prepare(u32),
    ChooseAbort(u32),
    HearCommit(u32),
    HearAbort(u32),
}

impl TwoPhase {
    pub fn new(managers: u32) -> Self {
        assert!((1..=MOST_MANAGERS).contains(&managers));
        TwoPhase {
            managers,
            uses_symmetry: false,
        }
    }

    /// Returns a mask with `bits` set for every manager.
    fn each(&self, bits: u64) -> u64 {
        let ones = 0x0111_1111_1111_1111 & ((1 << (BITS * self.managers)) - 1);
        ones * bits
    }

    /// Returns whether every manager has committed.
    pub fn all_commit(&self, state: &State) -> bool {
        self.all_are(state, COMMITTED)
    }

    /// Returns whether every manager has aborted.
    pub fn all_abort(&self, state: &State) -> bool {
        self.all_are(state, ABORTED)
    }

    fn all_are(&self, state: &State, phase: u64) -> bool {
        state.0 & self.each(PHASE) == self.each(phase)
    }

    /// Returns whether no manager has committed while another has aborted.
    pub fn is_consistent(&self, state: &State) -> bool {
        let over = state.0 >> 1 & self.each(1);
        let aborted = over & state.0;
        aborted == 0 || aborted == over
    }
}

impl State {
    fn of(self, manager: u32) -> u64 {
        self.0 >> (BITS * manager)
    }

    fn with(self, manager: u32, phase: u64) -> Self {
        let at = BITS * manager;
        State(self.0 & !(PHASE << at) | phase << at)
    }

    fn and(self, manager: u32, flag: u64) -> Self {
        State(self.0 | flag << (BITS * manager))
    }
}

/// Managers are interchangeable. Sorting in descending order keeps the unused slots last.
impl Representative for State {
    fn representative(&self) -> Self {
        let mut managers: [u64; MOST_MANAGERS as usize] =
            std::array::from_fn(|at| self.of(at as u32) & (PHASE | SAID | HEARD));
        managers.sort_unstable();
        let sorted = managers.iter().fold(0, |sorted, own| sorted << BITS | own);
        State(self.0 & (COMMIT | ABORT) | sorted)
    }
}

impl Model for TwoPhase {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State(0)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let is_undecided = state.0 & (COMMIT | ABORT) == 0;
        if is_undecided {
            if state.0 & self.each(HEARD) == self.each(HEARD) {
                actions.push(Action::Commit);
            }
            actions.push(Action::Abort);
        }
        for manager in 0..self.managers {
            let own = state.of(manager);
            if is_undecided && own & SAID != 0 {
                actions.push(Action::HearPrepared(manager));
            }
            if own & PHASE == WORKING {
                actions.push(Action::Prepare(manager));
                actions.push(Action::ChooseAbort(manager));
            }
            if state.0 & COMMIT != 0 {
                actions.push(Action::HearCommit(manager));
            }
            if state.0 & ABORT != 0 {
                actions.push(Action::HearAbort(manager));
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        Some(match action {
            Action::Commit => State(state.0 | COMMIT),
            Action::Abort => State(state.0 | ABORT),
            Action::HearPrepared(manager) => state.and(manager, HEARD),
            Action::Prepare(manager) => state.with(manager, PREPARED).and(manager, SAID),
            Action::HearCommit(manager) => state.with(manager, COMMITTED),
            Action::ChooseAbort(manager) | Action::HearAbort(manager) => {
                state.with(manager, ABORTED)
            }
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        safety(&self.claims())
    }
}

impl Checkable for TwoPhase {
    fn bounds(&self) -> Bounds {
        model::bounds([("managers", self.managers)])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let set = |managers| match u32::try_from(managers) {
            Ok(managers @ 1..=MOST_MANAGERS) => {
                self.managers = managers;
                Ok(())
            }
            _ => Err(format!("1 to {MOST_MANAGERS}")),
        };
        vec![("managers", Bound::by(set))]
    }

    fn use_symmetry(&mut self) -> Result<(), String> {
        self.uses_symmetry = true;
        Ok(())
    }

    fn representative(&self, state: &State) -> Option<State> {
        self.uses_symmetry.then(|| state.representative())
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["decide", "hear", "prepare", "choose_abort"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Commit | Action::Abort => "decide",
            Action::HearPrepared(_) | Action::HearCommit(_) | Action::HearAbort(_) => "hear",
            Action::Prepare(_) => "prepare",
            Action::ChooseAbort(_) => "choose_abort",
        }
    }

    fn instance_of(&self, _: &Action) -> u64 {
        0
    }

    fn describe(&self, action: &Action) -> String {
        format!("{action:?}")
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        vec![
            Claim::always("consistent", TwoPhase::is_consistent),
            Claim::sometimes("all_commit", TwoPhase::all_commit),
            Claim::sometimes("all_abort", TwoPhase::all_abort),
        ]
    }
}
