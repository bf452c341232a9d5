//! Two-phase commit after Gray and Lamport, with its state in ordinary collections.
//!
//! It has as many states as the hand-packed `classics::two_phase`.

use std::collections::BTreeSet;

use stateright::{Model, Property};

pub(crate) struct Commit {
    pub(crate) managers: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Decision {
    Commit,
    Abort,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Phase {
    Working,
    Prepared,
    Done(Decision),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Message {
    Prepared(usize),
    Decided(Decision),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    phases: Vec<Phase>,
    decision: Option<Decision>,
    /// The managers that the coordinator knows to be prepared.
    prepared: BTreeSet<usize>,
    /// Every message ever sent, since each may be received any number of times.
    messages: BTreeSet<Message>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Decide(Decision),
    ReceivePrepared(usize),
    Prepare(usize),
    ChooseAbort(usize),
    ReceiveDecision(usize, Decision),
}

impl State {
    fn all(&self, decision: Decision) -> bool {
        self.phases.iter().all(|it| *it == Phase::Done(decision))
    }

    fn any(&self, decision: Decision) -> bool {
        self.phases.contains(&Phase::Done(decision))
    }
}

impl Model for Commit {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            phases: vec![Phase::Working; self.managers],
            decision: None,
            prepared: BTreeSet::new(),
            messages: BTreeSet::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.decision.is_none() {
            if state.prepared.len() == self.managers {
                actions.push(Action::Decide(Decision::Commit));
            }
            actions.push(Action::Decide(Decision::Abort));
        }
        for (manager, phase) in state.phases.iter().enumerate() {
            if *phase == Phase::Working {
                actions.extend([Action::Prepare(manager), Action::ChooseAbort(manager)]);
            }
        }
        for message in &state.messages {
            match *message {
                Message::Prepared(manager) if state.decision.is_none() => {
                    actions.push(Action::ReceivePrepared(manager));
                }
                Message::Prepared(_) => {}
                Message::Decided(decision) => {
                    let receive = |manager| Action::ReceiveDecision(manager, decision);
                    actions.extend((0..self.managers).map(receive));
                }
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Decide(decision) => {
                next.decision = Some(decision);
                next.messages.insert(Message::Decided(decision));
            }
            Action::ReceivePrepared(manager) => {
                next.prepared.insert(manager);
            }
            Action::Prepare(manager) => {
                next.phases[manager] = Phase::Prepared;
                next.messages.insert(Message::Prepared(manager));
            }
            Action::ChooseAbort(manager) => next.phases[manager] = Phase::Done(Decision::Abort),
            Action::ReceiveDecision(manager, decision) => {
                next.phases[manager] = Phase::Done(decision);
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("consistent", |_, state: &State| {
                !(state.any(Decision::Commit) && state.any(Decision::Abort))
            }),
            Property::sometimes("all_commit", |_, state: &State| state.all(Decision::Commit)),
            Property::sometimes("all_abort", |_, state: &State| state.all(Decision::Abort)),
        ]
    }
}
