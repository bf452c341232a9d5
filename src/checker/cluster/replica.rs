//! Protocols of calls, messages and one timer, without all that [`Protocol`] asks for beyond these.

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::Cluster;
use super::bounds::{ClusterBounds, Faults};
use super::protocol::{Effect, Event, Protocol, Seen};

/// A node of a protocol in its plainest form. It takes calls of clients and messages of other nodes.
///
/// What a node is after a step is durable before anybody hears of the step, but a crash may come between the
/// two. [`replicas`] makes a cluster of such nodes, with every fault of [`Faults`].
pub trait Replica: Clone + Eq + Hash + Debug + Serialize + Send + Sync + 'static {
    /// What a client asks of its node. It is told when that is done.
    type Call: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// What nodes tell each other.
    type Message: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;

    /// What the timer does, as actions name it; none if there is no timer.
    const TIMER: Option<&'static str> = None;

    /// Whether nodes without a client are interchangeable, which allows symmetry reduction. Set it only if no replica
    /// or message depends on the number of such a node, and properties treat these nodes alike.
    const SYMMETRIC: bool = false;

    /// A node that was never started.
    fn new(node: usize) -> Self;

    /// A client calls.
    fn call(&mut self, call: Self::Call, outbox: &mut Outbox<Self::Message>);

    /// A message arrives.
    fn receive(&mut self, from: usize, message: Self::Message, outbox: &mut Outbox<Self::Message>);

    /// Whether the timer may fire now.
    fn awaits_timer(&self) -> bool {
        true
    }

    /// The timer fires.
    fn timer(&mut self, _outbox: &mut Outbox<Self::Message>) {}

    /// Forgets what a node does not keep on its disk, whenever it starts.
    fn restart(&mut self) {}
}

/// The messages that a node sends in one step.
#[derive(Debug)]
pub struct Outbox<M> {
    /// Each with its receiver, or for all others.
    messages: Vec<(Option<usize>, M)>,
}

impl<M> Outbox<M> {
    /// Sends to one node.
    pub fn send(&mut self, to: usize, message: M) {
        self.messages.push((Some(to), message));
    }

    /// Sends to every other node.
    pub fn broadcast(&mut self, message: M) {
        self.messages.push((None, message));
    }
}

/// The [`Protocol`] of nodes that are [`Replica`]s.
#[derive(Clone, Copy, Debug)]
pub struct Replicas<R>(PhantomData<fn() -> R>);

/// A cluster of such nodes. Its claims are those of a [`Check`](crate::check::Check).
#[must_use]
pub fn replicas<R: Replica>(bounds: ClusterBounds<Replicas<R>>) -> Cluster<Replicas<R>> {
    Cluster::new(Replicas(PhantomData), bounds, |_| Vec::new())
}

/// The one crash point: the node wrote what it is now, and sent nothing yet.
const CRASH: &str = "crash_write";

/// Makes a changed node durable.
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

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }
}
