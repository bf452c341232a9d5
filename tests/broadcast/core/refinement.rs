//! Tests that the thread-safe shell matches the core: the same sequence of operations gives the same results, counts
//! and pending messages.

use std::num::NonZeroU64;

use common::cases;
use concord_base::machine::Machine;
use concord_broadcast::call::{Choice, Reason};
use concord_broadcast::machine::{CallId, Input, Output, State};
use concord_broadcast::{Broadcaster, Dequeued, Inbox, PubSub, Receipt, Stop};
use proptest::prelude::*;

use super::wakes::Task;

type Message = u16;
type Result = std::result::Result<Dequeued<Message>, Stop>;
type Published = std::result::Result<(), Message>;

/// A non-blocking operation on the shell.
#[derive(Clone, Debug)]
enum Op {
    Receive(Message),
    /// Calls `blocking_take`, with an optional signal, unless it would block.
    BlockingTake(Option<Reason>),
    TryTake,
    /// Polls a future, creating it if necessary.
    Poll(usize),
    /// Drops a future.
    Drop(usize),
    /// Sets the signal of a future, which may not have been polled yet.
    Set(usize, Reason),
    Cancel,
    Broadcast(Message),
}

/// The maximum number of concurrent futures.
const TASKS: usize = 3;

fn op() -> impl Strategy<Value = Op> {
    let reason = || prop::sample::select(&[Reason::Cancelled, Reason::Expired][..]);
    let future = || 0..TASKS;
    prop_oneof![
        40 => any::<Message>().prop_map(Op::Receive),
        15 => prop::option::weighted(0.3, reason()).prop_map(Op::BlockingTake),
        5 => Just(Op::TryTake),
        20 => future().prop_map(Op::Poll),
        5 => future().prop_map(Op::Drop),
        2 => (future(), reason()).prop_map(|(future, reason)| Op::Set(future, reason)),
        1 => Just(Op::Cancel),
        3 => any::<Message>().prop_map(Op::Broadcast),
    ]
}

/// The shell's documented order of preference among select cases.
const INTAKE: [Choice; 2] = [Choice::Reject, Choice::Queue];
const OFFER: [Choice; 3] = [Choice::Data, Choice::Caller, Choice::Parent];

/// The core, driven by its inputs.
struct Core(State<Message>);

/// The call id of an operation that completes immediately.
const NOW: CallId = TASKS as CallId;

/// Returns a task's call id.
fn call(at: usize) -> CallId {
    at as CallId
}

impl Core {
    fn input(&mut self, input: Input<Message>) -> Option<Output<Message>> {
        let mut outputs = Vec::new();
        self.0.step(input, &mut outputs);
        assert!(outputs.len() < 2, "{outputs:?}");
        outputs.pop()
    }

    /// Advances a call until it has an output, always choosing the first enabled case in `order`.
    fn run(&mut self, call: CallId, order: &[Choice]) -> Output<Message> {
        loop {
            let cases = self.0.choices(call);
            let preferred = order.iter().copied().find(|choice| cases.contains(*choice));
            let choice = preferred.or_else(|| cases.iter().next());
            if let Some(output) = self.input(Input::Advance { call, choice }) {
                return output;
            }
        }
    }

    fn receive(&mut self, message: Message) -> Receipt {
        let call = NOW;
        self.input(Input::Receive { call, message });
        loop {
            match self.run(call, &INTAKE) {
                Output::Received(_, receipt) => return receipt,
                output => assert!(matches!(output, Output::Full(_) | Output::Removed(..))),
            }
        }
    }

    /// Makes one attempt at a Next. Returns `None` if it would block.
    fn look(&mut self, call: CallId, caller: Option<Reason>) -> Option<Result> {
        if self.0.call(call).is_none() {
            self.input(Input::Next { call });
        }
        if let Some(reason) = caller {
            self.input(Input::Signal { call, reason });
        }
        match self.run(call, &OFFER) {
            Output::Taken(_, result) => Some(result),
            output => {
                assert_eq!(output, Output::Parked(call));
                None
            }
        }
    }

    /// Like [`Core::look`], but withdraws the call afterwards.
    fn try_look(&mut self, caller: Option<Reason>) -> Option<Result> {
        let result = self.look(NOW, caller);
        self.input(Input::Withdraw { call: NOW });
        result
    }

    fn broadcast(&mut self, message: Message, ok: bool) -> Option<Output<Message>> {
        let call = NOW;
        self.input(Input::Broadcast { call, message });
        let output = self.run(call, &[]);
        assert_eq!(output, Output::Publish { call, message });
        self.input(Input::Published { call, ok })
    }
}

/// A publisher that accepts only even messages.
struct Publisher;

impl PubSub<Message> for Publisher {
    type Error = Message;

    fn subscribe(&self, _: &str, _: Box<dyn Fn(Message) + Send + Sync>) -> Published {
        Ok(())
    }

    fn publish(&self, _: &str, message: Message) -> Published {
        if message.is_multiple_of(2) {
            Ok(())
        } else {
            Err(message)
        }
    }
}

/// The shell and the core, run in lockstep.
struct Both {
    broadcaster: Broadcaster<Publisher, Message>,
    /// The futures of the shell, each of which is also a call of the core.
    tasks: [Option<Task<Message>>; TASKS],
    core: Core,
}

impl Both {
    /// Returns the task in slot `at`, creating it if necessary.
    fn task(&mut self, at: usize) -> &mut Task<Message> {
        self.tasks[at].get_or_insert_with(|| {
            self.core.input(Input::Next { call: call(at) });
            Task::new(self.broadcaster.inbox())
        })
    }

    fn perform(&mut self, op: &Op) {
        let inbox = self.broadcaster.inbox();
        match op {
            Op::Receive(message) => {
                assert_eq!(inbox.receive(*message), self.core.receive(*message));
            }
            Op::BlockingTake(reason) => {
                let (consumer, signal) = inbox.with_signal();
                if let Some(reason) = reason {
                    signal.set(*reason);
                }
                if let Some(expected) = self.core.try_look(*reason) {
                    assert_eq!(consumer.blocking_take(), expected);
                }
            }
            Op::TryTake => assert_eq!(inbox.try_take().transpose(), self.core.try_look(None)),
            Op::Poll(at) => {
                let result = self.task(*at).poll();
                assert_eq!(result, self.core.look(call(*at), None));
                if result.is_some() {
                    self.tasks[*at] = None;
                }
            }
            Op::Drop(at) => {
                self.tasks[*at] = None;
                self.core.input(Input::Withdraw { call: call(*at) });
            }
            Op::Set(at, reason) => {
                let signal = &self.task(*at).signal;
                let reason = signal.reason().unwrap_or(*reason);
                signal.set(reason);
                let call = call(*at);
                self.core.input(Input::Signal { call, reason });
            }
            Op::Cancel => {
                inbox.cancel();
                self.core.input(Input::Cancel);
            }
            Op::Broadcast(message) => {
                let published = self.broadcaster.broadcast(*message);
                assert_eq!(published, Publisher.publish("", *message));
                let output = self.core.broadcast(*message, published.is_ok());
                assert_eq!(output, Some(Output::Broadcast(NOW, published.is_ok())));
            }
        }
    }

    fn compare(&self) {
        let core = self.core.0.channel();
        self.broadcaster.inbox().inspect(|shell| {
            assert!(shell.pending().eq(core.pending()));
            assert_eq!(shell.counts(), core.counts());
            assert_eq!(shell.is_cancelled(), core.is_cancelled());
            assert_eq!(shell.is_closed(), core.is_closed());
        });
    }
}

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn shell_refines_the_core(
        capacity in 1..4_u64,
        ops in prop::collection::vec(op(), 1..120),
    ) {
        let capacity = NonZeroU64::new(capacity).expect("it is at least one");
        let inbox = Inbox::with_capacity(capacity);
        let mut both = Both {
            broadcaster: Broadcaster::new(Publisher, inbox),
            tasks: Default::default(),
            core: Core(State::with_capacity(capacity)),
        };
        for op in &ops {
            both.perform(op);
            both.compare();
        }
    }
}
