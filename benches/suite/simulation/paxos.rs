//! A log with one instance of single-decree Paxos for each slot (Lamport, 2001).
//!
//! Invariant: all nodes decide the same value for a slot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, MAJORITY, Protocol, Step, Timer, next_ballot};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    Prepare,
    /// The ballot and the value that the acceptor has accepted last.
    Promise(Option<(usize, u32)>),
    Accept(u32),
    Accepted,
    Decide(u32),
}

#[derive(Default)]
struct Acceptor {
    promised: usize,
    accepted: Option<(usize, u32)>,
}

/// An attempt to decide a slot with the proposer's current ballot.
struct Round {
    slot: usize,
    /// The highest ballot among the promises, and its value.
    proposal: (usize, u32),
    promises: BTreeSet<usize>,
    acceptances: BTreeSet<usize>,
}

#[derive(Default)]
pub(crate) struct Paxos {
    acceptors: BTreeMap<usize, Acceptor>,
    decided: BTreeMap<usize, u32>,
    ballot: usize,
    round: Option<Round>,
}

impl Paxos {
    fn propose(&mut self, value: u32, step: &mut Step<Self>) {
        let known = (0..).take_while(|slot| self.decided.contains_key(slot));
        let slot = known.count();
        let promised = self.acceptors.entry(slot).or_default().promised;
        self.ballot = next_ballot(self.ballot.max(promised), step.node);
        self.round = Some(Round {
            slot,
            proposal: (0, value),
            promises: BTreeSet::new(),
            acceptances: BTreeSet::new(),
        });
        step.resets_timeout = true;
        step.send_to_all(&(slot, self.ballot, Body::Prepare));
    }
}

impl Protocol for Paxos {
    const NAME: &str = "Paxos";

    /// A slot, a ballot and the body.
    type Message = (usize, usize, Body);
    type View = BTreeMap<usize, u32>;

    fn call(&mut self, value: u32, step: &mut Step<Self>) {
        if self.round.is_none() {
            self.propose(value, step);
        }
        step.reply(None);
    }

    fn receive(&mut self, from: usize, (slot, ballot, body): Self::Message, step: &mut Step<Self>) {
        let acceptor = self.acceptors.entry(slot).or_default();
        let round =
            (self.round.as_mut()).filter(|round| (round.slot, self.ballot) == (slot, ballot));
        match (body, round) {
            (Body::Prepare, _) if ballot > acceptor.promised => {
                acceptor.promised = ballot;
                step.send(from, (slot, ballot, Body::Promise(acceptor.accepted)));
            }
            (Body::Promise(accepted), Some(round)) if round.promises.len() < MAJORITY => {
                round.proposal = round.proposal.max(accepted.unwrap_or_default());
                round.promises.insert(from);
                if round.promises.len() == MAJORITY {
                    step.send_to_all(&(slot, ballot, Body::Accept(round.proposal.1)));
                }
            }
            (Body::Accept(value), _) if ballot >= acceptor.promised => {
                if !step.has(Bug::AcceptDoesNotPromise) {
                    acceptor.promised = ballot;
                }
                acceptor.accepted = Some((ballot, value));
                step.send(from, (slot, ballot, Body::Accepted));
            }
            (Body::Accepted, Some(round)) => {
                round.acceptances.insert(from);
                if round.acceptances.len() == MAJORITY {
                    step.send_to_peers(&(slot, ballot, Body::Decide(round.proposal.1)));
                    self.decided.insert(slot, round.proposal.1);
                    self.round = None;
                }
            }
            (Body::Decide(value), _) => {
                self.decided.insert(slot, value);
                self.round.take_if(|round| round.slot == slot);
            }
            _ => {}
        }
    }

    fn fire(&mut self, _: Timer, step: &mut Step<Self>) {
        if let Some(round) = self.round.take() {
            self.propose(round.proposal.1, step);
        }
    }

    fn restart(&mut self, _: &mut Step<Self>) {
        self.round = None;
    }

    fn is_set(&self, timer: Timer) -> bool {
        timer == Timer::Timeout && self.round.is_some()
    }

    fn wants_call(&self) -> bool {
        self.round.is_none()
    }

    fn view(&self) -> Self::View {
        self.decided.clone()
    }

    fn agree(one: &Self::View, other: &Self::View) -> bool {
        (one.iter()).all(|(slot, value)| other.get(slot).is_none_or(|other| other == value))
    }
}
