//! The interface between a system and the cluster model.

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

use concord_search::model::short_type_name;
use concord_search::omission::Omission;
use concord_search::readable;
use concord_search::restriction::Restriction;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::bounds::Faults;
use super::exchange::Exchange;
use super::extension::ProtocolExtension;
use super::state::Host;

/// A system that runs on a cluster: its state machine, its disk image, and the events that it handles.
///
/// An implementation is only an adapter. It passes events to the system's state machine and returns the effects, and
/// defines no message, state or transition of its own.
///
/// Most protocols need only the much smaller trait `concord::node::Node`. Use this one for several writes in a step,
/// writes that are not synced, queries that any peer may answer, or history variables. This example implements every
/// required method, for nodes that keep the highest number that they receive:
///
/// ```
/// # mod concord { pub use concord_checker::*; pub mod advanced { pub use concord_checker::cluster; pub use concord_search::model::*; } }
/// use concord::Check;
/// use concord::advanced::{Claim, Fairness};
/// use concord::advanced::cluster::{
///     ClientProgram, Cluster, ClusterBounds, Effect, Event, Faults, Protocol, Seen, State,
/// };
///
/// #[derive(Debug)]
/// struct Highest;
///
/// type Effects = Vec<Effect<Highest>>;
///
/// /// Persists the number before any message or reply is sent.
/// fn raise(highest: &mut u8, number: u8, effects: &mut Effects) {
///     if number > *highest {
///         *highest = number;
///         effects.extend([Effect::Write(number), Effect::Sync]);
///     }
/// }
///
/// impl Protocol for Highest {
///     type Machine = u8;
///     type Disk = u8;
///     type Write = u8;
///     type Message = u8;
///     type Call = u8;
///     type Reply = ();
///     type Query = ();
///     type Answer = ();
///     type Tick = ();
///     type Ghost = ();
///
///     fn blank(&self, _node: usize) -> u8 {
///         0
///     }
///
///     fn start(&self, _node: usize, _life: u8, disk: &u8, _effects: &mut Effects) -> u8 {
///         *disk
///     }
///
///     fn disk<'a>(&self, highest: &'a u8) -> &'a u8 {
///         highest
///     }
///
///     fn apply(&self, disk: &mut u8, number: &u8) {
///         *disk = *number;
///     }
///
///     fn step(&self, highest: &mut u8, event: Event<Self>, effects: &mut Effects) {
///         match event {
///             Event::Call { token, call } => {
///                 raise(highest, call, effects);
///                 effects.push(Effect::Reply { token, reply: () });
///             }
///             Event::Deliver { message, .. } => raise(highest, message, effects),
///             // The timer.
///             Event::Tick(()) => effects.push(Effect::Broadcast(*highest)),
///             _ => {}
///         }
///     }
///
///     fn ticks(&self, highest: &u8) -> Vec<()> {
///         Vec::from_iter((*highest > 0).then_some(()))
///     }
///
///     fn observe(&self, _: &mut (), _: &Seen<'_, Self>) {}
///
///     fn write_name(&self, _: &u8) -> &'static str {
///         "crash_write"
///     }
///
///     fn call_name(&self, _: &u8) -> &'static str {
///         "set"
///     }
///
///     fn tick_name(&self, _: &()) -> &'static str {
///         "announce"
///     }
///
///     fn crash_points(&self) -> Vec<&'static str> {
///         vec!["crash_write"]
///     }
///
///     fn tick_names(&self) -> Vec<&'static str> {
///         vec!["announce"]
///     }
/// }
///
/// fn agree(cluster: &Cluster<Highest>, state: &State<Highest>) -> bool {
///     let mut images = cluster.images(state);
///     let first = images.next();
///     cluster.all_running(state) && images.all(|image| Some(image) == first)
/// }
///
/// fn claims(_: &Cluster<Highest>) -> Vec<Claim<Cluster<Highest>>> {
///     let fairness = Fairness {
///         weak: &["start", "announce"],
///         strong: &["deliver"],
///     };
///     vec![Claim::leads_to(
///         "convergence",
///         Cluster::clients_done,
///         agree,
///         fairness,
///     )]
/// }
///
/// fn main() {
///     let bounds: ClusterBounds<Highest> = ClusterBounds {
///         started: true,
///         clients: ClientProgram::of(&[(0, &[1]), (1, &[2])]),
///         faults: Faults {
///             crashes: 1,
///             losses: 1,
///             ..Faults::default()
///         },
///         ..ClusterBounds::default()
///     };
///     let cluster = Cluster::new(Highest, bounds, claims);
///     Check::cluster(cluster).run().assert_holds();
/// }
/// ```
pub trait Protocol: Debug + Send + Sync + Sized + 'static {
    /// The state machine of a running node.
    type Machine: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// The contents of a node's disk.
    type Disk: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// One atomic write to the disk.
    type Write: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// A message between nodes.
    type Message: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// A client's request to its node.
    type Call: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// A node's reply to its client.
    type Reply: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// A request that any peer with the data may answer, such as a fetch by content address. Without an [`Exchange`], use
    /// `()` here and for the answer.
    type Query: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// The answer to a query.
    type Answer: Clone + Debug;
    /// A timer that may fire.
    type Tick: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// The history variables: ghost state that properties need and no node stores.
    type Ghost: Clone + Eq + Hash + Debug + Default + Serialize + Send + Sync;

    /// Returns the disk of a node that was never started.
    fn blank(&self, node: usize) -> Self::Disk;

    /// Starts a node from its disk. `life` is the number of times that it was started before.
    fn start(
        &self,
        node: usize,
        life: u8,
        disk: &Self::Disk,
        effects: &mut Vec<Effect<Self>>,
    ) -> Self::Machine;

    /// Returns the machine's own image of its disk, with all its writes applied, synced or not.
    ///
    /// The image must equal the disk after every write that the machine emitted. Builds with debug assertions check
    /// this at each step.
    fn disk<'a>(&self, machine: &'a Self::Machine) -> &'a Self::Disk;

    /// Returns whether a lost disk is restored to its contents at the node's last start, instead of being wiped. After
    /// the first start, these contents are empty. [`Cluster::with_backups`](super::Cluster::with_backups) takes backups
    /// at any instant instead.
    fn has_backups(&self) -> bool {
        false
    }

    /// Applies one write to a disk image.
    fn apply(&self, disk: &mut Self::Disk, write: &Self::Write);

    /// Passes one event to a running machine. The effects are executed in order.
    fn step(
        &self,
        machine: &mut Self::Machine,
        event: Event<Self>,
        effects: &mut Vec<Effect<Self>>,
    );

    /// Returns whether the node has hit a fatal error. It then stops after the step, with all its writes on disk, and
    /// restarts only if [`Cluster::with_restarts`](super::Cluster::with_restarts) allows it.
    fn has_failed(&self, _machine: &Self::Machine) -> bool {
        false
    }

    /// Returns the call that follows `call` in repetition `round` (from 1) of its client's program, when
    /// `--bound calls` extends the workload. Override it if an identical call would not be a new write.
    fn repeated_call(&self, call: &Self::Call, _round: usize) -> Self::Call {
        call.clone()
    }

    /// Returns whether the machine can receive `message` now. If not, the message stays in flight.
    fn ready(&self, _machine: &Self::Machine, _message: &Self::Message) -> bool {
        true
    }

    /// Returns the number of the stream on which a message travels within its link. An ordered network keeps order only
    /// within a stream.
    fn stream(&self, _message: &Self::Message) -> u64 {
        0
    }

    /// Returns whether `message` is dropped if an equal one is in flight on its link, even under
    /// [`Order::Fifo`](super::Order::Fifo). That keeps the state space of retransmissions finite. On the real network it
    /// applies only if [timers never wait](super::Cluster::with_timer_messages).
    fn coalesces(&self, _message: &Self::Message) -> bool {
        false
    }

    /// Returns the ways in which the protocol is smaller than the real system, which are printed with the verdict.
    fn restrictions(&self) -> Vec<Restriction> {
        Vec::new()
    }

    /// Returns the omissions of a complete search that only the protocol can know.
    fn omissions(&self) -> Vec<Omission> {
        Vec::new()
    }

    /// Returns whether the sender's timers wait for `message` under
    /// [`Timers::AfterOwnDelivery`](super::Timers::AfterOwnDelivery). If they wait for replies, a steady stream of
    /// requests can starve them.
    fn delays_timers(&self, _message: &Self::Message) -> bool {
        true
    }

    /// Returns the damaged messages that may arrive instead of `message`, given a budget for damages.
    fn damages(&self, _message: &Self::Message) -> Vec<Self::Message> {
        Vec::new()
    }

    /// Returns the kind of the action that delivers `damaged`, for example `cut`.
    fn damage_name(&self, _damaged: &Self::Message) -> &'static str {
        "damage"
    }

    /// Returns every name that [`Protocol::damage_name`] can return.
    fn damage_names(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns whether a client may make this call now.
    fn may_call(&self, _machine: &Self::Machine, _call: &Self::Call) -> bool {
        true
    }

    /// Returns the timers that may fire now.
    fn ticks(&self, machine: &Self::Machine) -> Vec<Self::Tick>;

    /// Returns whether a tick is a timer, which [`super::Timers`] restricts, rather than an internal step that the node
    /// may take at any time.
    fn is_timer(&self, _tick: &Self::Tick) -> bool {
        true
    }

    /// Returns whether properties read the history variables, clients and faults only through accessors such as
    /// [`State::ghost`](super::State::ghost), and never through fields.
    ///
    /// If so, a property is re-evaluated only when a part that it read differs. Otherwise it is also re-evaluated
    /// whenever the history variables, clients or faults differ.
    fn claims_note_reads(&self) -> bool {
        false
    }

    /// Returns whether the protocol supports any number of listeners (nodes without a client), and treats them as
    /// interchangeable under these faults. No message, disk, history variable or other node may name a listener, and
    /// steps and properties must treat all listeners alike.
    fn has_anonymous_listeners(&self, _faults: &Faults) -> bool {
        false
    }

    /// Returns whether `--bound replicas=N` may change the number of nodes.
    fn is_resizable(&self) -> bool {
        self.has_anonymous_listeners(&Faults::default())
    }

    /// Sets the node number that a machine stores, if it stores one. Symmetry reduction calls this to permute nodes.
    fn rename(&self, _machine: &mut Self::Machine, _node: usize) {}

    /// Updates the history variables. Called once for each transition of a node.
    fn observe(&self, ghost: &mut Self::Ghost, seen: &Seen<'_, Self>);

    /// Returns whether to call [`Protocol::survey`] after a node's transition, given its cause, whether the node
    /// crashed, and the executed effects.
    fn surveys(&self, _cause: &Cause<Self>, _crashed: bool, _effects: &[Effect<Self>]) -> bool {
        false
    }

    /// Updates the history variables that depend only on the nodes' current states. Called after [`Protocol::observe`]
    /// if [`Protocol::surveys`] returns `true`. Unlike `observe`, it is memoized across all transitions that lead to
    /// the same node states.
    fn survey(&self, _ghost: &mut Self::Ghost, _hosts: &[Arc<Host<Self>>]) {}

    /// Returns the name of the crash point after this write, for example `crash_merge`.
    fn write_name(&self, write: &Self::Write) -> &'static str;

    /// Returns the action kind of a client's call, for example `increment`.
    fn call_name(&self, call: &Self::Call) -> &'static str;

    /// Returns the action kind of a timer, for example `reannounce`.
    fn tick_name(&self, tick: &Self::Tick) -> &'static str;

    /// Returns every name that [`Protocol::write_name`] can return, at most 31.
    fn crash_points(&self) -> Vec<&'static str>;

    /// Returns every name that [`Protocol::tick_name`] can return.
    fn tick_names(&self) -> Vec<&'static str>;

    /// Returns whether it is acceptable that a kind of action never occurs. Reports then leave it out.
    fn is_optional(&self, _kind: &str) -> bool {
        false
    }

    /// Returns the protocol's additional bounds, each with its name in reports.
    fn bounds(&self) -> Vec<(&'static str, Value)> {
        Vec::new()
    }

    /// Returns a disk's contents as a [`readable`] value.
    fn readable_disk(&self, disk: &Self::Disk) -> Value {
        default_readable(disk, &[])
    }

    /// Returns a running machine's volatile state as a [`readable`] value.
    fn readable_memory(&self, machine: &Self::Machine) -> Value {
        default_readable(machine, &["disk"])
    }

    /// Returns the history variables as a [`readable`] value.
    fn readable_history(&self, history: &Self::Ghost) -> Value {
        default_readable(history, &[])
    }

    /// Returns a disk as counterexamples display it. Unlike [`Protocol::readable_disk`], logs never refer to it.
    fn displayed_disk(&self, disk: &Self::Disk) -> Value {
        readable::lossless(|| self.readable_disk(disk))
    }

    /// Returns a running machine's volatile state as counterexamples display it.
    fn displayed_memory(&self, machine: &Self::Machine) -> Value {
        readable::lossless(|| self.readable_memory(machine))
    }

    /// Returns the history variables as counterexamples display them.
    fn displayed_history(&self, history: &Self::Ghost) -> Value {
        readable::lossless(|| self.readable_history(history))
    }

    /// Formats a message for counterexamples and diagrams. Unlike [`Protocol::message_text`], logs never refer to it.
    fn displayed_message(&self, message: &Self::Message) -> String {
        self.message_text(message)
    }

    /// Returns a write as counterexamples display it until it is synced. The default is derived from its `Debug` text.
    fn displayed_write(&self, write: &Self::Write) -> String {
        readable::compact(&readable::lossless(|| readable::of(write)))
    }

    /// Returns the value that a node's clients see, which the HTML page compares across nodes. `machine` is `None`
    /// while the node is stopped.
    fn view(&self, _disk: &Self::Disk, _machine: Option<&Self::Machine>) -> Option<String> {
        None
    }

    /// Returns a node's state as logs and test cases represent it, given its disk with all writes applied. `None`
    /// selects [`Protocol::readable_disk`] and [`Protocol::readable_memory`].
    fn logged(&self, _disk: &Self::Disk) -> Option<Value> {
        None
    }

    /// Returns the names of the maps in a node's logged state whose missing keys have the value 0.
    fn logged_counters(&self) -> &'static [&'static str] {
        &[]
    }

    /// Formats a message for display.
    fn message_text(&self, message: &Self::Message) -> String {
        format!("{message:?}")
    }

    /// Returns the words for a write that follow `crashes after`, such as `storing the block`.
    fn write_text(&self, _write: &Self::Write) -> String {
        "its write".to_owned()
    }

    /// Formats a call for display.
    fn call_text(&self, call: &Self::Call) -> String {
        format!("{call:?}")
    }

    /// Formats a timer for display.
    fn tick_text(&self, tick: &Self::Tick) -> String {
        self.tick_name(tick).to_owned()
    }

    /// Returns the protocol's queries and publications. By default, it has none.
    fn exchange(&self) -> &impl Exchange<Self> {
        &()
    }

    /// Returns the further methods that only the checker's own protocols have.
    #[doc(hidden)]
    fn extension(&self) -> &impl ProtocolExtension<Self> {
        &()
    }
}

/// Returns the default readable form of a node's memory or history. Omits the fields `disk`, `settings`,
/// `strategies`, `how`, `overlay`, `profile` and `layout`, which repeat the disk or never change.
pub fn changing(value: &impl Debug) -> Value {
    const FIXED: [&str; 7] = [
        "disk",
        "settings",
        "strategies",
        "how",
        "overlay",
        "profile",
        "layout",
    ];
    let mut changing = readable::without(readable::of(value), &FIXED);
    if !readable::is_lossless() {
        changing = readable::flagged(changing);
    }
    // The value's position already identifies its type.
    if let Some(parts) = changing.as_object_mut() {
        parts.remove("is");
    }
    readable::unnamed(changing)
}

/// Returns a value's default readable form. For logs, that is [`changing`]; for display, only the `repeated` fields and
/// the struct's name are omitted.
fn default_readable<T: Debug>(value: &T, repeated: &[&str]) -> Value {
    if !readable::is_lossless() {
        return changing(value);
    }
    let mut shown = readable::without(readable::of(value), repeated);
    if let Some(fields) = shown.as_object_mut()
        && fields.get(readable::NAME).and_then(Value::as_str) == Some(&short_type_name::<T>())
    {
        fields.remove(readable::NAME);
    }
    readable::unnamed(shown)
}

/// An input to a running node.
pub enum Event<P: Protocol> {
    /// A client makes a call. The node's reply must carry the same token.
    Call {
        /// The identifier of the client and the call; see [`token`].
        token: u32,
        /// The client's request.
        call: P::Call,
    },
    /// A message from another node arrives.
    Deliver { from: usize, message: P::Message },
    /// An outstanding query is answered or fails.
    Answered {
        query: P::Query,
        /// The answer, or `None` if the query failed.
        answer: Option<P::Answer>,
    },
    /// A pending publication completes or fails.
    Published {
        ticket: u32,
        /// Whether the publication was handed to the network.
        ok: bool,
    },
    /// A timer fires.
    Tick(P::Tick),
    /// The node is asked to shut down gracefully, and is stopped after this step.
    Close,
}

/// An output of a node's step: a disk operation, a message or a reply.
pub enum Effect<P: Protocol> {
    /// Writes to the disk atomically. A crash may lose the write until the next [`Effect::Sync`].
    Write(P::Write),
    /// Makes every write so far durable.
    Sync,
    /// Sends a message to one node.
    Send { to: usize, message: P::Message },
    /// Sends a message to every other node.
    Broadcast(P::Message),
    /// Replies to a client.
    Reply {
        /// The token of the call that this reply answers.
        token: u32,
        reply: P::Reply,
    },
}

/// The cause of a node's transition.
pub enum Cause<P: Protocol> {
    /// The node was started.
    Start,
    /// The node handled an event.
    Event(Event<P>),
    /// The node crashed between steps.
    Crash,
    /// The stopped node's disk was wiped or restored from a backup.
    DataLoss,
}

/// One transition of one node, as passed to [`Protocol::observe`].
pub struct Seen<'a, P: Protocol> {
    pub node: usize,
    /// The node's incarnation, counted from 0, as passed to [`Protocol::start`].
    pub life: u8,
    /// The cause of the transition.
    pub cause: &'a Cause<P>,
    /// Whether the node crashed, between steps or while handling `cause`.
    pub crashed: bool,
    /// The machine before the transition, or `None` if the node was stopped.
    pub before: Option<&'a P::Machine>,
    /// The machine after the transition, or `None` if the node is now stopped.
    pub after: Option<&'a P::Machine>,
    /// The effects that were executed, up to the crash if there was one. A crash may still lose a write among them;
    /// `disk` shows which writes survived.
    pub effects: &'a [Effect<P>],
    /// The durable disk contents before the transition.
    pub disk_before: &'a P::Disk,
    /// The durable disk contents after the transition.
    pub disk: &'a P::Disk,
    /// The tokens of the calls that clients abandon because the node stopped.
    pub abandoned: &'a [u32],
    /// All nodes after the transition.
    pub hosts: &'a [Arc<Host<P>>],
    /// The fault budgets of a whole execution.
    pub faults: Faults,
}

/// Returns the token of call number `index` of client number `client`.
#[must_use]
pub const fn token(client: usize, index: usize) -> u32 {
    ((client << 8) | index) as u32
}

/// Returns the client and the call index that a [`token`] encodes.
#[must_use]
pub const fn call_of(token: u32) -> (usize, usize) {
    ((token >> 8) as usize, (token & 0xff) as usize)
}

impl<P: Protocol> Clone for Event<P> {
    fn clone(&self) -> Self {
        match self {
            Self::Call { token, call } => Self::Call {
                token: *token,
                call: call.clone(),
            },
            Self::Deliver { from, message } => Self::Deliver {
                from: *from,
                message: message.clone(),
            },
            Self::Answered { query, answer } => Self::Answered {
                query: query.clone(),
                answer: answer.clone(),
            },
            Self::Published { ticket, ok } => Self::Published {
                ticket: *ticket,
                ok: *ok,
            },
            Self::Tick(tick) => Self::Tick(tick.clone()),
            Self::Close => Self::Close,
        }
    }
}

impl<P: Protocol> Debug for Event<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call { token, call } => write!(f, "Call({token:#x}, {call:?})"),
            Self::Deliver { from, message } => write!(f, "Deliver({from}, {message:?})"),
            Self::Answered { query, answer } => write!(f, "Answered({query:?}, {answer:?})"),
            Self::Published { ticket, ok } => write!(f, "Published({ticket}, {ok})"),
            Self::Tick(tick) => write!(f, "Tick({tick:?})"),
            Self::Close => write!(f, "Close"),
        }
    }
}

impl<P: Protocol> Clone for Effect<P> {
    fn clone(&self) -> Self {
        match self {
            Self::Write(write) => Self::Write(write.clone()),
            Self::Sync => Self::Sync,
            Self::Send { to, message } => Self::Send {
                to: *to,
                message: message.clone(),
            },
            Self::Broadcast(message) => Self::Broadcast(message.clone()),
            Self::Reply { token, reply } => Self::Reply {
                token: *token,
                reply: reply.clone(),
            },
        }
    }
}

impl<P: Protocol> Debug for Effect<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write(write) => write!(f, "Write({write:?})"),
            Self::Sync => write!(f, "Sync"),
            Self::Send { to, message } => write!(f, "Send({to}, {message:?})"),
            Self::Broadcast(message) => write!(f, "Broadcast({message:?})"),
            Self::Reply { token, reply } => write!(f, "Reply({token:#x}, {reply:?})"),
        }
    }
}

impl<P: Protocol> Debug for Cause<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Start => write!(f, "Start"),
            Self::Event(event) => event.fmt(f),
            Self::Crash => write!(f, "Crash"),
            Self::DataLoss => write!(f, "DataLoss"),
        }
    }
}
