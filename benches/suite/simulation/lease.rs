//! A lease that a majority grants (after PaxosLease; Trencseni, Gazso and Reinhardt, 2012). The holder answers calls
//! alone, with its ballot as a fencing token.
//!
//! Invariant: leases do not overlap, so the tokens of successive calls never decrease.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::protocol::{Bug, MAJORITY, Protocol, Step, Timer, next_ballot};

const LEASE_MILLIS: f64 = 200.0;
/// The factor by which a grant outlasts its lease. It covers the drift of both clocks.
const MARGIN: f64 = 1.05;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Body {
    Request,
    Grant,
}

#[derive(Default)]
pub(crate) struct Lease {
    /// The highest ballot that this node has seen in a request.
    promised: usize,
    /// The node that has this node's grant, and the time of its end.
    granted: (usize, f64),
    ballot: usize,
    /// The time of the request with `ballot`, and the nodes that have granted it.
    request: Option<(f64, BTreeSet<usize>)>,
    /// The token of this node's lease, and the time of its end.
    lease: Option<(usize, f64)>,
}

impl Protocol for Lease {
    const NAME: &str = "lease";
    const HAS_VERSIONS: bool = true;
    const READS_CLOCK: bool = true;

    /// A ballot and the body.
    type Message = (usize, Body);
    type View = Option<usize>;

    fn call(&mut self, _: u32, step: &mut Step<Self>) {
        self.lease.take_if(|(_, end)| step.now >= *end);
        step.reply(self.view());
    }

    fn receive(&mut self, from: usize, (ballot, body): (usize, Body), step: &mut Step<Self>) {
        match (body, &mut self.request) {
            (Body::Request, _) if ballot > self.promised => {
                self.promised = ballot;
                let (holder, end) = self.granted;
                if holder == from || step.now >= end {
                    self.granted = (from, step.now + MARGIN * LEASE_MILLIS);
                    step.send(from, (ballot, Body::Grant));
                }
            }
            (Body::Grant, Some((requested, grants))) if ballot == self.ballot => {
                let is_new = grants.insert(from);
                if is_new && grants.len() == MAJORITY {
                    let is_late = step.has(Bug::LeaseStartsAtGrant);
                    let start = if is_late { step.now } else { *requested };
                    self.lease = Some((ballot, start + LEASE_MILLIS));
                }
            }
            _ => {}
        }
    }

    fn fire(&mut self, _: Timer, step: &mut Step<Self>) {
        self.ballot = next_ballot(self.ballot.max(self.promised), step.node);
        self.request = Some((step.now, BTreeSet::new()));
        step.send_to_all(&(self.ballot, Body::Request));
    }

    fn restart(&mut self, _: &mut Step<Self>) {
        self.request = None;
        self.lease = None;
    }

    fn is_set(&self, timer: Timer) -> bool {
        timer == Timer::Timeout
    }

    fn wants_call(&self) -> bool {
        self.lease.is_some()
    }

    fn view(&self) -> Option<usize> {
        self.lease.map(|(token, _)| token)
    }
}
