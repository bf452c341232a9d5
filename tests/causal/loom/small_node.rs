//! A causal node with a minimal core and the routines of a real node, built on the test crate's copy of the shell.

use std::convert::Infallible;

use crate::causal::shell::{Answer, Owner, Shell};

/// A caller's request, with the handle for its answer.
#[derive(Debug)]
pub(crate) enum Request {
    /// Submits a message, and returns its sequence number.
    Submit(Answer<u64>),
    /// Returns the sequence number up to which messages should be sent to a peer.
    Offer(Answer<u64>),
    /// Records that a peer has all messages up to this sequence number.
    Report(usize, u64, Answer<()>),
    /// Delivers a peer's message, and returns the number of delivered ones.
    Receive(Answer<u64>),
}

/// A core that only counts messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Core {
    pub(crate) submitted: u64,
    /// The number of messages that each peer has confirmed.
    pub(crate) confirmed: [u64; 2],
    pub(crate) delivered: u64,
}

/// Runs the owner until the node closes, and returns the final core. `after_submit` is where a node wakes its senders.
pub(crate) fn own_and_wake(owner: Owner<Request>, after_submit: impl Fn()) -> Core {
    let mut core = Core::default();
    let served = owner.serve(|request| {
        match request {
            Request::Submit(answer) => {
                core.submitted += 1;
                after_submit();
                answer.give(core.submitted);
            }
            Request::Offer(answer) => answer.give(core.submitted),
            Request::Report(peer, seq, answer) => {
                assert!(seq <= core.submitted, "confirmed before it was submitted");
                core.confirmed[peer] = seq.max(core.confirmed[peer]);
                answer.give(());
            }
            Request::Receive(answer) => {
                core.delivered += 1;
                answer.give(core.delivered);
            }
        }
        Ok::<_, Infallible>(())
    });
    let Ok(()) = served;
    core
}

/// Runs the owner of a node whose senders need no wake-up.
pub(crate) fn own(owner: Owner<Request>) -> Core {
    own_and_wake(owner, || {})
}

/// Runs the sender for a peer that confirms immediately, until `until` messages are confirmed or the node closes.
pub(crate) fn send(shell: &Shell<Request>, peer: usize, until: u64) {
    while shell.sender(peer).wait() {
        let Ok(upto) = shell.ask(Request::Offer) else {
            return;
        };
        let reported = shell.ask(|answer| Request::Report(peer, upto, answer));
        if reported.is_err() || upto >= until {
            return;
        }
    }
}
