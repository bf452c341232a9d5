//! A broadcaster with its calls in progress, as one state machine, in which a model or a trace chooses every interleaving.

mod layout;
mod message;
mod step;

use std::num::NonZeroU64;

use concord_base::map::SortedMap;
pub use layout::StateLayout;
pub use message::{CallId, Input, Output};
use serde::Serialize;

use crate::call::{Next, Receive};
use crate::channel::{Channel, Choices};
use crate::message::{Abort, Reason};

/// A broadcaster and the calls in progress on it, of which any may take the next step.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct State<M> {
    channel: Channel<M>,
    calls: SortedMap<CallId, Call<M>>,
    aborted: Option<Abort>,
}

/// A call in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Call<M> {
    /// A call that queues an arriving message (BRC-5).
    Receive(Receive<M>),
    /// A call that takes a message (BRC-6), with the reason of the caller's signal once that is set.
    Next(Next, Option<Reason>),
    /// A call that publishes a message (BRC-4).
    Broadcast(Broadcast<M>),
}

/// The progress of a call that publishes a message.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Broadcast<M> {
    /// The call is about to publish.
    Ready(M),
    /// The call waits for the transport to finish publishing.
    Publishing,
}

impl<M> State<M> {
    /// Creates a broadcaster without calls.
    pub const fn with_capacity(capacity: NonZeroU64) -> Self {
        Self {
            channel: Channel::with_capacity(capacity),
            calls: SortedMap::new(),
            aborted: None,
        }
    }

    /// Returns the channel that the calls share.
    pub const fn channel(&self) -> &Channel<M> {
        &self.channel
    }

    /// Returns why the process aborted, if it did.
    pub const fn aborted(&self) -> Option<Abort> {
        self.aborted
    }

    /// Returns the calls in progress.
    pub fn calls(&self) -> impl Iterator<Item = (CallId, &Call<M>)> {
        self.calls.iter().map(|(call, state)| (*call, state))
    }

    /// Returns the call with this id, if it is in progress.
    pub fn call(&self, call: CallId) -> Option<&Call<M>> {
        self.calls.get(&call)
    }

    /// Returns the ready `select` cases among which a call's next step chooses; empty if it makes no choice.
    pub fn choices(&self, call: CallId) -> Choices {
        StateLayout::choices(self, call)
    }

    /// Returns whether [`Input::Advance`] is enabled: the call is not blocked, parked or waiting for its
    /// publication.
    pub fn can_advance(&self, call: CallId) -> bool {
        StateLayout::can_advance(self, call)
    }
}

impl<M> StateLayout<M> for State<M> {
    fn channel(&self) -> &Channel<M> {
        &self.channel
    }

    fn channel_mut(&mut self) -> &mut Channel<M> {
        &mut self.channel
    }

    fn aborted(&self) -> Option<Abort> {
        self.aborted
    }

    fn abort(&mut self, abort: Abort) {
        self.aborted = Some(abort);
    }

    fn call(&self, call: CallId) -> Option<&Call<M>> {
        self.calls.get(&call)
    }

    fn insert_call(&mut self, call: CallId, state: Call<M>) {
        self.calls.insert(call, state);
    }

    fn remove_call(&mut self, call: CallId) -> Option<Call<M>> {
        self.calls.remove(&call)
    }

    fn change_nexts(&mut self, mut change: impl FnMut(&mut Next)) {
        self.calls.change_each(|call| {
            if let Call::Next(next, _) = call {
                change(next);
            }
        });
    }
}
