//! Seeded bugs: serialized cursor fetches (D39), and exchanges that wrongly seal, report or cancel (D19, D27, D28, D35,
//! D43).

use super::pull::{Cause, cancel};
use super::{Host, Node, Running};
use crate::error::Reason;
use crate::exchange::Delivered;
use crate::interval::IntervalSet;
use crate::message::{Failure, Output};
use crate::puller::set_of;
use crate::space::Space;
use crate::store::Storage;
use crate::strategy::{CancelDeadline, Fetching, Hook, Partial, Sealing, Unopened};

impl<S: Space> Node<S> {
    /// Returns whether the node has crashed and ignores all input (D33).
    pub const fn halted(&self) -> bool {
        self.halted
    }
}

/// Returns the number of cursor fetches that may start. With D39, only one runs at a time.
pub(super) fn room_for_fetches<S: Space>(node: &Node<S>) -> usize {
    match node.how().fetching {
        Fetching::Concurrent => usize::MAX,
        Fetching::OneByOne => usize::from(node.asked.is_empty() && node.fetches.is_empty()),
    }
}

/// Starts the next peer's fetch after the one from `peer` has ended (D39).
pub(super) fn fetch_next<S: Space>(node: &mut Node<S>, host: &mut impl Host<S>, peer: S::Peer) {
    let is_due = node.how().fetching == Fetching::OneByOne && !node.server.is_closed();
    if is_due && room_for_fetches(node) > 0 {
        let next = node.unfetched().find(|other| *other > peer);
        node.ask(host, next);
    }
}

/// Sends a cancel for request ID 0 after a stream failed to open, if `how` selects that defect (D28).
pub(super) fn cancel_unopened<S: Space>(host: &mut impl Host<S>, peer: S::Peer, how: Unopened) {
    if how == Unopened::ZeroCanceled {
        cancel(host, peer, 0);
    }
}

/// Reads the interval set at the start of an exchange, so that its seal overwrites concurrent ones (D35).
pub(super) fn read_early<S: Space>(
    storage: &impl Storage<S>,
    peer: &S::Peer,
    bin: u8,
    how: Sealing,
) -> Result<Option<IntervalSet>, Failure> {
    match how {
        Sealing::OneStep => Ok(None),
        Sealing::ReadEarly => match set_of(storage, peer, bin) {
            Ok(set) => Ok(Some(set)),
            Err(error) => Err(Failure::Exchange(error.into())),
        },
    }
}

/// Reports a chunk as received before it is stored, if `how` selects that defect (D19).
pub(super) fn receive_early<S: Space>(
    host: &mut impl Host<S>,
    address: Option<S::Address>,
    delivered: &Delivered<S>,
    how: Hook,
) {
    if how == Hook::BeforePut && !delivered.rejected {
        let addresses = address.into_iter().collect();
        host.emit(Output::Received { addresses });
    }
}

/// Returns whether a cancel is dropped because it shares the exchange's expired deadline (D27).
pub(super) const fn is_too_late(cause: &Cause, how: CancelDeadline) -> bool {
    let has_expired = matches!(
        cause,
        Cause::Read(Reason::Timeout | Reason::Canceled) | Cause::Stopped
    );
    has_expired && matches!(how, CancelDeadline::OfExchange)
}

/// Records a partly delivered page as synced, if that defect is selected (D43). Ignores errors.
pub(super) fn seal_part<S: Space>(
    node: &Node<S>,
    host: &mut impl Host<S>,
    running: &Running<S>,
    topmost: Option<u64>,
) {
    if node.how().partial == Partial::Sealed
        && let Some(topmost) = topmost
    {
        let _ = node.seal(host, running, topmost);
    }
}
