//! Two-phase commit with recovery and cooperative termination (Bernstein, Hadzilacos and Goodman, 1987, section 7.4).
//! Each node coordinates one transaction at a time, in which all nodes take part.
//!
//! Invariant: no transaction commits at one node and aborts at another.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, NODES, Protocol, Step, Timer};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    Prepare,
    Yes,
    /// Asks for the outcome.
    Inquire,
    /// Whether the transaction has committed.
    Outcome(bool),
}

#[derive(Default)]
pub(crate) struct TwoPhase {
    outcomes: BTreeMap<u32, bool>,
    /// The transactions for which this node has voted, and whose outcome it does not know.
    uncertain: BTreeSet<u32>,
    /// The aborted transactions that a restart forgets.
    unlogged: Vec<u32>,
    /// The transaction that this node coordinates, and its votes.
    own: Option<(u32, BTreeSet<usize>)>,
}

impl TwoPhase {
    fn learn(&mut self, transaction: u32, has_committed: bool) {
        self.outcomes.entry(transaction).or_insert(has_committed);
        self.uncertain.remove(&transaction);
        self.own.take_if(|(own, _)| *own == transaction);
    }

    /// Ends the transaction that this node coordinates, if there is one.
    fn decide(&mut self, commits: bool, step: &mut Step<Self>) {
        if let Some((transaction, _)) = self.own {
            self.learn(transaction, commits);
            step.send_to_peers(&(transaction, Body::Outcome(commits)));
        }
    }
}

impl Protocol for TwoPhase {
    const NAME: &str = "two-phase commit";

    /// A transaction and the body.
    type Message = (u32, Body);
    type View = BTreeMap<u32, bool>;

    fn call(&mut self, transaction: u32, step: &mut Step<Self>) {
        if self.own.is_none() {
            self.own = Some((transaction, [step.node].into()));
            self.uncertain.insert(transaction);
            step.send_to_peers(&(transaction, Body::Prepare));
        }
        step.reply(None);
    }

    fn receive(&mut self, from: usize, (transaction, body): (u32, Body), step: &mut Step<Self>) {
        match (body, self.outcomes.get(&transaction)) {
            (Body::Outcome(has_committed), _) => self.learn(transaction, has_committed),
            (Body::Prepare | Body::Inquire, Some(has_committed)) => {
                step.send(from, (transaction, Body::Outcome(*has_committed)));
            }
            (Body::Prepare, None) => {
                self.uncertain.insert(transaction);
                step.send(from, (transaction, Body::Yes));
            }
            // A node that has not voted may abort on its own.
            (Body::Inquire, None) if !self.uncertain.contains(&transaction) => {
                self.learn(transaction, false);
                self.unlogged
                    .extend(step.has(Bug::AbortNotLogged).then_some(transaction));
                step.send(from, (transaction, Body::Outcome(false)));
            }
            (Body::Inquire, None) => {}
            (Body::Yes, _) => {
                if let Some((_, votes)) = self.own.as_mut().filter(|(own, _)| *own == transaction)
                    && votes.insert(from)
                    && votes.len() == NODES
                {
                    self.decide(true, step);
                }
            }
        }
    }

    fn fire(&mut self, _: Timer, step: &mut Step<Self>) {
        self.decide(false, step);
        for transaction in &self.uncertain {
            step.send_to_peers(&(*transaction, Body::Inquire));
        }
    }

    fn restart(&mut self, step: &mut Step<Self>) {
        for transaction in self.unlogged.drain(..) {
            self.outcomes.remove(&transaction);
        }
        self.fire(Timer::Timeout, step);
    }

    fn is_set(&self, timer: Timer) -> bool {
        timer == Timer::Timeout && !self.uncertain.is_empty()
    }

    fn wants_call(&self) -> bool {
        self.own.is_none()
    }

    fn view(&self) -> Self::View {
        self.outcomes.clone()
    }

    fn agree(one: &Self::View, other: &Self::View) -> bool {
        (one.iter()).all(|(id, outcome)| other.get(id).is_none_or(|other| other == outcome))
    }
}
