//! Lamport's bakery algorithm for mutual exclusion, with one shared read or write in each step.

use stateright::{Model, Property};

pub(crate) struct Bakery {
    pub(crate) processes: usize,
    /// The maximum ticket. Tickets grow without limit, so the model needs this bound.
    pub(crate) max_ticket: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    Idle,
    ReadTicket { other: usize, highest: u32 },
    EndChoice,
    AwaitChoice { other: usize },
    AwaitTurn { other: usize },
    Critical,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    steps: Vec<Step>,
    choosing: Vec<bool>,
    /// The ticket of each process, or zero if it has none.
    tickets: Vec<u32>,
}

impl Model for Bakery {
    type State = State;
    /// The process that takes its next step.
    type Action = usize;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            steps: vec![Step::Idle; self.processes],
            choosing: vec![false; self.processes],
            tickets: vec![0; self.processes],
        }]
    }

    fn actions(&self, _: &State, processes: &mut Vec<usize>) {
        processes.extend(0..self.processes);
    }

    fn next_state(&self, state: &State, process: usize) -> Option<State> {
        let first_other = |from| (from..self.processes).find(|other| *other != process);
        let wait =
            |from| first_other(from).map_or(Step::Critical, |other| Step::AwaitChoice { other });
        let place = |process: usize| (state.tickets[process], process);
        let mut next = state.clone();
        next.steps[process] = match state.steps[process] {
            Step::Idle => {
                next.choosing[process] = true;
                let other = first_other(0)?;
                Step::ReadTicket { other, highest: 0 }
            }
            Step::ReadTicket { other, highest } if other < self.processes => Step::ReadTicket {
                other: first_other(other + 1).unwrap_or(self.processes),
                highest: highest.max(state.tickets[other]),
            },
            Step::ReadTicket { highest, .. } => {
                next.tickets[process] = highest + 1;
                Step::EndChoice
            }
            Step::EndChoice => {
                next.choosing[process] = false;
                wait(0)
            }
            Step::AwaitChoice { other } if !state.choosing[other] => Step::AwaitTurn { other },
            Step::AwaitTurn { other }
                if state.tickets[other] == 0 || place(process) < place(other) =>
            {
                wait(other + 1)
            }
            Step::AwaitChoice { .. } | Step::AwaitTurn { .. } => return None,
            Step::Critical => {
                next.tickets[process] = 0;
                Step::Idle
            }
        };
        Some(next)
    }

    fn within_boundary(&self, state: &State) -> bool {
        state.tickets.iter().all(|it| *it <= self.max_ticket)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("mutual_exclusion", |_, state: &State| {
                let critical = state.steps.iter().filter(|it| **it == Step::Critical);
                critical.count() <= 1
            }),
            Property::sometimes("entered", |_, state: &State| {
                state.steps.contains(&Step::Critical)
            }),
        ]
    }
}
