//! A simpler alternative to [`Protocol`], for protocols with only calls, messages and one timer.

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Cluster;
use super::bounds::{ClusterBounds, Faults};
use super::extension::ProtocolExtension;
use super::protocol::{Cause, Effect, Event, Protocol, Seen};

/// A node that handles client calls, messages from other nodes, and one timer.
///
/// For new code, prefer `concord::node::Node`, which has replies, named timers, time and ready-made properties. Use this
/// trait if you need [symmetry reduction](Replica::SYMMETRIC).
///
/// Its state is persisted before its messages and replies are sent, and a crash may occur between the two. [`replicas`]
/// builds a cluster of such nodes, which supports every fault in [`Faults`].
pub trait Replica: Clone + Eq + Hash + Debug + Serialize + Send + Sync + 'static {
    /// A client's request to its node. The client is notified when the call completes.
    type Call: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// A message between nodes.
    type Message: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;

    /// The name of the timer's action, or `None` if there is no timer.
    const TIMER: Option<&'static str> = None;

    /// Whether nodes without a client are interchangeable, which allows symmetry reduction. Set it only if no replica
    /// or message depends on the number of such a node, and properties treat these nodes alike.
    const SYMMETRIC: bool = false;

    /// Creates the initial state of a node.
    fn new(node: usize) -> Self;

    /// Handles a client's call.
    fn call(&mut self, call: Self::Call, outbox: &mut Outbox<Self::Message>);

    /// Handles a message from another node.
    fn receive(&mut self, from: usize, message: Self::Message, outbox: &mut Outbox<Self::Message>);

    /// Returns whether the timer may fire now.
    fn awaits_timer(&self) -> bool {
        true
    }

    /// Handles the timer's expiry. It never runs unless [`Replica::TIMER`] is set.
    fn timer(&mut self, _outbox: &mut Outbox<Self::Message>) {}

    /// Clears the node's volatile state. Called whenever the node starts.
    fn restart(&mut self) {}
}

/// The messages that a node sends in one step.
#[derive(Debug)]
pub struct Outbox<M> {
    /// Each message with its receiver, or with `None` for a broadcast.
    messages: Vec<(Option<usize>, M)>,
}

impl<M> Outbox<M> {
    /// Sends a message to one node.
    pub fn send(&mut self, to: usize, message: M) {
        self.messages.push((Some(to), message));
    }

    /// Sends a message to every other node.
    pub fn broadcast(&mut self, message: M) {
        self.messages.push((None, message));
    }
}

/// The [`Protocol`] of nodes that are [`Replica`]s.
#[derive(Clone, Copy, Debug)]
pub struct Replicas<R>(PhantomData<fn() -> R>);

/// Creates a cluster of [`Replica`]s. Add its properties with a [`Check`](crate::Check).
#[must_use]
pub fn replicas<R: Replica>(bounds: ClusterBounds<Replicas<R>>) -> Cluster<Replicas<R>> {
    Cluster::new(Replicas(PhantomData), bounds, |_| Vec::new())
}

/// The only crash point: the node has persisted its new state, but has sent nothing yet.
const CRASH: &str = "crash_write";

/// Emits a write and a sync of the replica's state, if the step changed it.
fn save<R: Replica>(before: &R, replica: &R, effects: &mut Vec<Effect<Replicas<R>>>) {
    if before != replica {
        effects.extend([Effect::Write(replica.clone()), Effect::Sync]);
    }
}

impl<R: Replica> Protocol for Replicas<R> {
    type Machine = R;
    type Disk = R;
    type Write = R;
    type Message = R::Message;
    type Call = R::Call;
    type Reply = ();
    type Query = ();
    type Answer = ();
    type Tick = ();
    type Ghost = ();

    fn blank(&self, node: usize) -> R {
        R::new(node)
    }

    fn start(&self, _: usize, _: u8, disk: &R, effects: &mut Vec<Effect<Self>>) -> R {
        let mut replica = disk.clone();
        replica.restart();
        save(disk, &replica, effects);
        replica
    }

    fn disk<'a>(&self, replica: &'a R) -> &'a R {
        replica
    }

    fn apply(&self, disk: &mut R, replica: &R) {
        disk.clone_from(replica);
    }

    fn step(&self, replica: &mut R, event: Event<Self>, effects: &mut Vec<Effect<Self>>) {
        let before = replica.clone();
        let mut outbox = Outbox {
            messages: Vec::new(),
        };
        let mut caller = None;
        match event {
            Event::Call { token, call } => {
                replica.call(call, &mut outbox);
                caller = Some(token);
            }
            Event::Deliver { from, message } => replica.receive(from, message, &mut outbox),
            Event::Tick(()) => replica.timer(&mut outbox),
            Event::Answered { .. } | Event::Published { .. } | Event::Close => {}
        }
        save(&before, replica, effects);
        let sent = outbox.messages.into_iter();
        effects.extend(sent.map(|(to, message)| match to {
            Some(to) => Effect::Send { to, message },
            None => Effect::Broadcast(message),
        }));
        effects.extend(caller.map(|token| Effect::Reply { token, reply: () }));
    }

    fn ticks(&self, replica: &R) -> Vec<()> {
        Vec::from_iter((R::TIMER.is_some() && replica.awaits_timer()).then_some(()))
    }

    fn observe(&self, (): &mut (), _: &Seen<'_, Self>) {}

    fn write_name(&self, _: &R) -> &'static str {
        CRASH
    }

    fn call_name(&self, _: &R::Call) -> &'static str {
        "call"
    }

    fn tick_name(&self, (): &()) -> &'static str {
        R::TIMER.unwrap_or("timer")
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec![CRASH]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        Vec::from_iter(R::TIMER)
    }

    fn has_anonymous_listeners(&self, _: &Faults) -> bool {
        R::SYMMETRIC
    }

    fn is_resizable(&self) -> bool {
        true
    }

    fn extension(&self) -> &impl ProtocolExtension<Self> {
        self
    }
}

impl<R: Replica> ProtocolExtension<Self> for Replicas<R> {
    fn retransmissions(&self) -> Option<fn(&Cause<Self>, &R, &[Effect<Self>]) -> bool> {
        Some(|cause, replica, effects| {
            let is_unchanged = !matches!(effects.first(), Some(Effect::Write(_)));
            match cause {
                // A timer that does not stay set sends something new, such as a batch.
                Cause::Event(Event::Tick(())) => replica.awaits_timer(),
                Cause::Event(Event::Deliver { .. }) => is_unchanged && R::TIMER.is_some(),
                _ => false,
            }
        })
    }
}
