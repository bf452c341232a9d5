//! A causal node with a minimal core and the routines of a real node, built on the test crate's copy of the shell.

use std::convert::Infallible;

use crate::causal::shell::{Answer, Owner, Shell};

/// A caller's request, with the handle for its answer.
#[derive(Debug)]
pub(crate) enum Request {
    /// Submits a message, and returns its sequence number.
    Submit(Answer<u64>),
    /// Returns the sequence number up to which messages should be sent to a peer.
    Flush(Answer<u64>),
    /// Records that a peer has all messages up to this sequence number.
    Ack(usize, u64, Answer<()>),
    /// Stores this number of messages.
    Receive(u64, Answer<()>),
    Apply(Answer<Applied>),
}

/// The result of a delivery run.
pub(crate) struct Applied {
    /// The number of undelivered messages.
    pub(crate) log: u64,
    /// The total number of delivered messages.
    pub(crate) delivered: u64,
}

/// A core that only counts messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Core {
    pub(crate) submitted: u64,
    /// The number of messages that each peer has confirmed.
    pub(crate) cursors: [u64; 2],
    /// The number of received but undelivered messages.
    pub(crate) log: u64,
    pub(crate) delivered: u64,
}

impl Core {
    /// Answers one request and wakes the affected routines.
    pub(crate) fn step(&mut self, owner: &Owner<Request>, request: Request) {
        match request {
            Request::Submit(answer) => {
                self.submitted += 1;
                answer.give(self.submitted);
                owner.senders().iter().for_each(|sender| sender.set());
            }
            Request::Flush(answer) => answer.give(self.submitted),
            Request::Ack(peer, seq, answer) => {
                assert!(seq <= self.submitted, "confirmed before it was submitted");
                self.cursors[peer] = seq.max(self.cursors[peer]);
                answer.give(());
            }
            Request::Receive(stored, answer) => {
                self.log += stored;
                answer.give(());
                owner.applier().set();
            }
            Request::Apply(answer) => {
                let delivered = self.log.min(1);
                self.log -= delivered;
                self.delivered += delivered;
                let (log, delivered) = (self.log, self.delivered);
                answer.give(Applied { log, delivered });
            }
        }
    }
}

/// Runs the owner until the node closes, and returns the final core.
pub(crate) fn own(owner: Owner<Request>) -> Core {
    let mut core = Core::default();
    let served = owner.serve(|owner, request| {
        core.step(owner, request);
        Ok::<_, Infallible>(())
    });
    let Ok(()) = served;
    core
}

/// Runs the applier until `until` messages are delivered or the node closes.
pub(crate) fn apply(shell: &Shell<Request>, until: u64) {
    while shell.applier().wait() {
        let Ok(applied) = shell.ask(Request::Apply) else {
            return;
        };
        if applied.log > 0 {
            shell.applier().set();
        }
        if applied.delivered >= until {
            return;
        }
    }
}

/// Runs the sender for a peer that confirms immediately, until `until` messages are confirmed or the node closes.
pub(crate) fn send(shell: &Shell<Request>, peer: usize, until: u64) {
    while shell.sender(peer).wait() {
        let Ok(upto) = shell.ask(Request::Flush) else {
            return;
        };
        let acked = shell.ask(|answer| Request::Ack(peer, upto, answer));
        if acked.is_err() || upto >= until {
            return;
        }
    }
}
