//! The broadcaster's state behind accessors, so that a model can store each field separately.

use super::{Broadcast, Call, CallId, Input, Output, step};
use crate::call::Next;
use crate::channel::{Channel, Choices};
use crate::message::Abort;

/// Holds the fields of a [`State`](super::State). The provided methods are the broadcaster's behavior.
pub trait StateLayout<M>: Sized {
    /// Returns the channel that the calls share.
    fn channel(&self) -> &Channel<M>;

    /// Returns a mutable reference to the channel that the calls share.
    fn channel_mut(&mut self) -> &mut Channel<M>;

    /// Returns why the process aborted, if it did.
    fn aborted(&self) -> Option<Abort>;

    /// Records that the process aborted.
    fn abort(&mut self, abort: Abort);

    /// Returns a call in progress.
    fn call(&self, call: CallId) -> Option<&Call<M>>;

    /// Adds or replaces a call in progress.
    fn insert_call(&mut self, call: CallId, state: Call<M>);

    /// Removes and returns a call in progress.
    fn remove_call(&mut self, call: CallId) -> Option<Call<M>>;

    /// Applies `change` to every Next call in progress.
    fn change_nexts(&mut self, change: impl FnMut(&mut Next));

    /// Returns the ready cases of a call's next step, as [`State::choices`](super::State::choices) does.
    fn choices(&self, call: CallId) -> Choices {
        match self.call(call) {
            Some(Call::Receive(receive)) => receive.choices(self.channel()),
            Some(Call::Next(next, caller)) => next.choices(self.channel(), *caller),
            Some(Call::Broadcast(_)) | None => Choices::default(),
        }
    }

    /// Returns whether a call can take a step, as [`State::can_advance`](super::State::can_advance) does.
    fn can_advance(&self, call: CallId) -> bool {
        let free = match self.call(call) {
            Some(Call::Receive(receive)) => !receive.is_blocked(self.channel()),
            Some(Call::Next(next, _)) => !next.is_blocked(self.channel()),
            Some(Call::Broadcast(Broadcast::Ready(_))) => true,
            Some(Call::Broadcast(Broadcast::Publishing)) | None => false,
        };
        free && self.aborted().is_none()
    }

    /// Handles an input, as [`Machine::step`](concord_base::machine::Machine::step) does for a `State`.
    fn apply(&mut self, input: Input<M>, outputs: &mut Vec<Output<M>>) {
        step::apply(self, input, outputs);
    }
}
