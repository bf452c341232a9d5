//! How a broadcaster handles each input.

use std::fmt::Debug;
use std::hash::Hash;

use concord_base::machine::Machine;

use super::{Broadcast, Call, CallId, Input, Output, State, StateLayout};
use crate::call::{Next, Progress, Receive, ReceiveStep};
use crate::channel::Choices;
use crate::message::{Choice, Reason};

impl<M: Clone + Eq + Hash + Debug> Machine for State<M> {
    type Input = Input<M>;
    type Output = Output<M>;

    /// Begins a call, or advances one by an atomic step. The id of a call in progress must not be reused. An input for
    /// an unknown call is ignored.
    fn step(&mut self, input: Input<M>, outputs: &mut Vec<Output<M>>) {
        apply(self, input, outputs);
    }
}

pub(super) fn apply<M>(
    core: &mut impl StateLayout<M>,
    input: Input<M>,
    outputs: &mut Vec<Output<M>>,
) {
    if core.aborted().is_some() {
        return;
    }
    match input {
        Input::Receive { call, message } => {
            core.insert_call(call, Call::Receive(Receive::new(message)));
        }
        Input::Next { call } => core.insert_call(call, Call::Next(Next::new(), None)),
        Input::Broadcast { call, message } => {
            core.insert_call(call, Call::Broadcast(Broadcast::Ready(message)));
        }
        Input::Cancel => {
            core.channel_mut().cancel();
            core.change_nexts(Next::wake);
        }
        Input::Lost { count } => core.channel_mut().record_loss(count),
        Input::Signal { call, reason } => signal(core, call, reason),
        Input::Published { call, ok } => published(core, call, ok, outputs),
        Input::Withdraw { call } => withdraw(core, call),
        Input::Advance { call, choice } => advance(core, call, choice, outputs),
    }
}

/// Returns a function that selects `choice` if it is given, and otherwise the only ready case.
fn chosen(choice: Option<Choice>) -> impl FnOnce(Choices) -> Option<Choice> {
    move |cases| choice.or_else(|| cases.only())
}

fn signal<M>(core: &mut impl StateLayout<M>, call: CallId, reason: Reason) {
    if let Some(&Call::Next(mut next, _)) = core.call(call) {
        next.wake();
        core.insert_call(call, Call::Next(next, Some(reason)));
    }
}

fn published<M>(
    core: &mut impl StateLayout<M>,
    call: CallId,
    ok: bool,
    outputs: &mut Vec<Output<M>>,
) {
    let state = core.call(call);
    if !matches!(state, Some(Call::Broadcast(Broadcast::Publishing))) {
        return;
    }
    core.remove_call(call);
    outputs.push(Output::Broadcast(call, ok));
}

fn withdraw<M>(core: &mut impl StateLayout<M>, call: CallId) {
    let unchanged = match core.call(call) {
        Some(Call::Receive(receive)) => receive.at() == ReceiveStep::Lock,
        Some(Call::Next(next, _)) => !next.is_closing(),
        Some(Call::Broadcast(_)) | None => false,
    };
    if unchanged {
        core.remove_call(call);
    }
}

fn advance<M>(
    core: &mut impl StateLayout<M>,
    call: CallId,
    choice: Option<Choice>,
    outputs: &mut Vec<Output<M>>,
) {
    let Some(mut state) = core.remove_call(call) else {
        return;
    };
    let channel = core.channel_mut();
    let returned = match &mut state {
        Call::Receive(receive) => {
            let progress = receive.advance(channel, chosen(choice));
            tell(core, call, progress, Output::Received, outputs)
        }
        Call::Next(next, caller) => {
            let progress = next.advance(channel, *caller, chosen(choice));
            tell(core, call, progress, Output::Taken, outputs)
        }
        Call::Broadcast(broadcast) => {
            outputs.push(broadcast.advance(call));
            false
        }
    };
    if !returned {
        core.insert_call(call, state);
    }
}

/// Outputs the outcome of a step, and returns whether the call has returned.
fn tell<M, T>(
    core: &mut impl StateLayout<M>,
    call: CallId,
    progress: Progress<M, T>,
    returned: fn(CallId, T) -> Output<M>,
    outputs: &mut Vec<Output<M>>,
) -> bool {
    outputs.push(match progress {
        Progress::More => return false,
        Progress::Appended => {
            core.change_nexts(Next::wake);
            return false;
        }
        Progress::Full => Output::Full(call),
        Progress::Removed(message) => Output::Removed(call, message),
        Progress::Parked => Output::Parked(call),
        Progress::Blocked => Output::Blocked(call),
        Progress::Undecided => Output::Undecided(call),
        Progress::Aborted(abort) => {
            core.abort(abort);
            Output::Aborted(abort)
        }
        Progress::Done(result) => {
            outputs.push(returned(call, result));
            return true;
        }
    });
    false
}

impl<M> Broadcast<M> {
    /// Takes the next step of a Broadcast, which publishes its message once.
    fn advance(&mut self, call: CallId) -> Output<M> {
        match std::mem::replace(self, Self::Publishing) {
            Self::Ready(message) => Output::Publish { call, message },
            Self::Publishing => Output::Blocked(call),
        }
    }
}
