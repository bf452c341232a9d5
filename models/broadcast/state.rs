//! The broadcaster's state in [`Part`]s, so that a step depends only on the calls that it touches.

use std::fmt;
use std::num::NonZeroU64;

use concord_broadcast::Channel;
use concord_broadcast::call::{Abort, Next};
use concord_broadcast::machine::{Call, CallId, StateLayout};
use concord_checker::processes::{Part, Parts};
use serde::{Serialize, Serializer};

use super::scenarios;
use super::threads::Program;

/// The broadcaster's state. It has the debug and JSON forms of [`concord_broadcast::machine::State`] and runs the same
/// code.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct State {
    channel: Part<Channel<u8>>,
    calls: Calls,
    aborted: Part<Option<Abort>>,
}

/// The call in progress of each thread.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Calls {
    slots: Vec<Part<Option<Call<u8>>>>,
    /// The number of leading threads that can call `Next`. Waking consumers reads only their calls.
    consumers: usize,
}

impl State {
    pub(super) fn new(capacity: NonZeroU64, programs: &[Program]) -> Self {
        let consumes = |program: &Program| program.calls.contains(&scenarios::Call::Next);

        State {
            channel: Part::new(Channel::with_capacity(capacity)),
            calls: Calls {
                slots: vec![Part::default(); programs.len().max(1)],
                consumers: programs
                    .iter()
                    .rposition(consumes)
                    .map_or(0, |last| last + 1),
            },
            aborted: Part::default(),
        }
    }

    pub(super) fn parts(&mut self, parts: &mut Parts<'_>) {
        parts.add(&mut self.channel).add(&mut self.aborted);
        parts.add_all(&mut self.calls.slots);
    }

    /// Returns the calls in progress.
    pub(super) fn calls(&self) -> impl Iterator<Item = (CallId, &Call<u8>)> {
        self.calls.iter()
    }

    /// Returns each call that differs in `next`, before and after. Reads no call that the step left alone.
    pub(super) fn changed_calls<'a>(
        &'a self,
        next: &'a State,
    ) -> impl Iterator<Item = (CallId, Option<&'a Call<u8>>, Option<&'a Call<u8>>)> {
        let pairs = (0..).zip(self.calls.slots.iter().zip(&next.calls.slots));
        let changed = pairs.filter(|(_, (before, after))| before != after);
        changed.map(|(call, (before, after))| (call, before.as_ref(), after.as_ref()))
    }
}

impl StateLayout<u8> for State {
    fn channel(&self) -> &Channel<u8> {
        &self.channel
    }

    fn channel_mut(&mut self) -> &mut Channel<u8> {
        &mut self.channel
    }

    fn aborted(&self) -> Option<Abort> {
        *self.aborted
    }

    fn abort(&mut self, abort: Abort) {
        self.aborted.set(Some(abort));
    }

    fn call(&self, call: CallId) -> Option<&Call<u8>> {
        self.calls.slots.get(call as usize)?.as_ref()
    }

    fn insert_call(&mut self, call: CallId, state: Call<u8>) {
        assert!((call as usize) < self.calls.consumers || !matches!(state, Call::Next(..)));
        self.calls.slots[call as usize].set(Some(state));
    }

    fn remove_call(&mut self, call: CallId) -> Option<Call<u8>> {
        self.calls.slots.get_mut(call as usize)?.take()
    }

    fn change_nexts(&mut self, mut change: impl FnMut(&mut Next)) {
        for call in &mut self.calls.slots[..self.calls.consumers] {
            if let Some(Call::Next(next, _)) = &mut **call {
                change(next);
            }
        }
    }
}

impl Calls {
    fn iter(&self) -> impl Iterator<Item = (CallId, &Call<u8>)> {
        let calls = (0..).zip(&self.slots);
        calls.filter_map(|(call, state)| Some((call, state.as_ref()?)))
    }
}

impl fmt::Debug for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl Serialize for Calls {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}
