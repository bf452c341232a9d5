//! What a system tells the cluster model about itself.

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::bounds::Faults;
use super::state::Host;
use crate::readable;

/// A system that runs on a cluster: its core, its durable image, and what its drivers may do to it.
///
/// An implementation only translates. It hands events to the core and effects back, and defines no
/// message, state or transition of its own.
///
/// [`Replica`](super::Replica) is enough for a protocol of calls, messages and one timer. Here is one that keeps
/// the highest number that it hears of, with everything that this trait asks for:
///
/// ```
/// use concord_checker::Check;
/// use concord_checker::checker::{Claim, Fairness};
/// use concord_checker::cluster::{
///     ClientProgram, Cluster, ClusterBounds, Effect, Event, Faults, Protocol, Seen, State,
/// };
///
/// #[derive(Debug)]
/// struct Highest;
///
/// type Effects = Vec<Effect<Highest>>;
///
/// /// Durable before anybody hears of it.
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
///
///     fn has_queries(&self) -> bool {
///         false
///     }
///
///     fn has_publications(&self) -> bool {
///         false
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
///     Check::new(cluster).run().assert_holds();
/// }
/// ```
pub trait Protocol: Debug + Send + Sync + Sized + 'static {
    /// The running core itself.
    type Machine: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// The durable image.
    type Disk: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// One atomic write to the durable image.
    type Write: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// A message between nodes.
    type Message: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// What a client asks of its node.
    type Call: Clone + Eq + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// What a node answers its client.
    type Reply: Clone + Eq + Hash + Debug + Serialize + Send + Sync;
    /// A request that any peer may answer who can, such as a fetch by content address.
    type Query: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// What answers a query.
    type Answer: Clone + Debug;
    /// A timer that may fire.
    type Tick: Clone + Ord + Hash + Debug + Serialize + DeserializeOwned + Send + Sync;
    /// History that properties need and no node has.
    type Ghost: Clone + Eq + Hash + Debug + Default + Serialize + Send + Sync;

    /// The image of a node that was never started.
    fn blank(&self, node: usize) -> Self::Disk;

    /// Starts a node on what its disk holds. `life` says how often it was started before.
    fn start(
        &self,
        node: usize,
        life: u8,
        disk: &Self::Disk,
        effects: &mut Vec<Effect<Self>>,
    ) -> Self::Machine;

    /// The durable image as the machine believes it: with all its writes applied, synced or not.
    ///
    /// It must equal the image on disk with every write applied that the machine emitted; builds
    /// with debug assertions check this at each step.
    fn disk<'a>(&self, machine: &'a Self::Machine) -> &'a Self::Disk;

    /// Whether a lost disk comes back from a backup: as what it held when its node was last started, which is
    /// nothing if that was for the first time. Otherwise it comes back empty.
    /// [`Cluster::with_backups`](super::Cluster::with_backups) takes backups at any instant instead.
    fn has_backups(&self) -> bool {
        false
    }

    /// Applies one write to an image.
    fn apply(&self, disk: &mut Self::Disk, write: &Self::Write);

    /// Hands one event to a running core. Effects are carried out in their order.
    fn step(
        &self,
        machine: &mut Self::Machine,
        event: Event<Self>,
        effects: &mut Vec<Effect<Self>>,
    );

    /// Returns whether the node has hit a fatal error. It then stops after the step, with all its writes on disk, and
    /// starts again only within [`Cluster::with_restarts`](super::Cluster::with_restarts).
    fn has_failed(&self, _machine: &Self::Machine) -> bool {
        false
    }

    /// Returns the call that follows `call` in repetition `round` (from 1) of its client's program, when
    /// `--bound calls` extends the workload. Override it if an identical call would not be a new write.
    fn repeated_call(&self, call: &Self::Call, _round: usize) -> Self::Call {
        call.clone()
    }

    /// Whether the machine takes in `message` now; if not, it stays in flight.
    fn ready(&self, _machine: &Self::Machine, _message: &Self::Message) -> bool {
        true
    }

    /// Which stream of its link a message travels on, if order is kept: streams overtake each other.
    fn stream(&self, message: &Self::Message) -> u64 {
        #[expect(
            deprecated,
            reason = "protocols written against the earlier name have only that"
        )]
        self.lane(message)
    }

    /// Earlier name of [`Protocol::stream`].
    #[deprecated(note = "use `stream`")]
    fn lane(&self, _message: &Self::Message) -> u64 {
        0
    }

    /// Whether `message` may get lost, if losses are among the faults.
    fn may_lose(&self, _message: &Self::Message) -> bool {
        true
    }

    /// What may arrive in place of `message`, if damages are among the faults.
    fn damages(&self, _message: &Self::Message) -> Vec<Self::Message> {
        Vec::new()
    }

    /// Name of the kind of action by which `damaged` arrives, for example `cut`.
    fn damage_name(&self, _damaged: &Self::Message) -> &'static str {
        "damage"
    }

    /// Every name that [`Protocol::damage_name`] gives.
    fn damage_names(&self) -> Vec<&'static str> {
        Vec::new()
    }

    /// Whether a client may make this call now.
    fn may_call(&self, _machine: &Self::Machine, _call: &Self::Call) -> bool {
        true
    }

    /// Timers that may fire now.
    fn ticks(&self, machine: &Self::Machine) -> Vec<Self::Tick>;

    /// Whether a tick is a timer, which [`super::Timers`] bounds, and not a step that the node takes
    /// of itself at any time.
    fn is_timer(&self, _tick: &Self::Tick) -> bool {
        true
    }

    /// Outstanding requests. Defaults to none.
    fn queries(&self, _machine: &Self::Machine) -> Vec<Self::Query> {
        Vec::new()
    }

    /// Whether an outstanding request ever times out.
    fn may_give_up(&self, _machine: &Self::Machine, _query: &Self::Query) -> bool {
        true
    }

    /// Broadcasts whose outcome the machine awaits, each with its ticket. Defaults to none.
    fn publications(&self, _machine: &Self::Machine) -> Vec<(u32, Self::Message)> {
        Vec::new()
    }

    /// What this running machine answers when a peer asks it. Defaults to no answer.
    fn answer(&self, _machine: &Self::Machine, _query: &Self::Query) -> Option<Self::Answer> {
        None
    }

    /// A damaged form of `answer`, if damage is to be considered.
    fn corrupt(&self, _answer: Self::Answer) -> Option<Self::Answer> {
        None
    }

    /// Whether claims read history, clients and faults by the methods of a state alone, such as
    /// [`State::ghost`](super::State::ghost), and never by its fields.
    ///
    /// A claim is then judged anew only where something differs that it read; without this promise,
    /// also wherever any of these differs.
    fn claims_note_reads(&self) -> bool {
        false
    }

    /// Whether there may be any number of nodes without a client, which under these faults are interchangeable: no
    /// message, disk, history or other node names one, and steps and claims treat them alike.
    fn has_anonymous_listeners(&self, _faults: &Faults) -> bool {
        false
    }

    /// Returns whether `--bound replicas=N` may change the number of nodes.
    fn is_resizable(&self) -> bool {
        self.has_anonymous_listeners(&Faults::default())
    }

    /// Gives the machine of an interchangeable node the name of another, if it knows its name.
    fn rename(&self, _machine: &mut Self::Machine, _node: usize) {}

    /// Notes history: called once for each transition of a node.
    fn observe(&self, ghost: &mut Self::Ghost, seen: &Seen<'_, Self>);

    /// Whether history is to look at all nodes after a transition, judged by what one of them did: its
    /// cause, whether it crashed, and the effects that were carried out.
    fn surveys(&self, _cause: &Cause<Self>, _crashed: bool, _effects: &[Effect<Self>]) -> bool {
        false
    }

    /// Notes history that follows from the nodes as they are, whatever happened: called after
    /// [`Protocol::observe`] where [`Protocol::surveys`] says so. What stands here and not in `observe`
    /// is looked up for all transitions that lead to the same nodes.
    fn survey(&self, _ghost: &mut Self::Ghost, _hosts: &[Arc<Host<Self>>]) {}

    /// Names the crash point after this write, for example `crash_merge`.
    fn write_name(&self, write: &Self::Write) -> &'static str;

    /// Name of the kind of action by which a client calls, for example `increment`.
    fn call_name(&self, call: &Self::Call) -> &'static str;

    /// Name of the kind of action by which this timer fires, for example `reannounce`.
    fn tick_name(&self, tick: &Self::Tick) -> &'static str;

    /// Every name that [`Protocol::write_name`] gives, at most 31.
    fn crash_points(&self) -> Vec<&'static str>;

    /// Every name that [`Protocol::tick_name`] gives.
    fn tick_names(&self) -> Vec<&'static str>;

    /// Returns whether a kind of action may never occur, without a warning. Reports then omit it.
    fn is_optional(&self, _kind: &str) -> bool {
        false
    }

    /// Whether any machine ever asks a query; decides which kinds of action are declared.
    fn has_queries(&self) -> bool {
        true
    }

    /// Whether any machine ever awaits a publication; decides which kinds of action are declared.
    fn has_publications(&self) -> bool {
        true
    }

    /// What else bounds a model of this protocol, by the names that are printed.
    fn bounds(&self) -> Vec<(&'static str, Value)> {
        Vec::new()
    }

    /// Heap bytes of a machine.
    #[deprecated(note = "the checker asks the system what the process has")]
    fn heap_bytes(&self, _machine: &Self::Machine) -> usize {
        0
    }

    /// What a disk holds, for people, as a [`readable`] value.
    fn readable_disk(&self, disk: &Self::Disk) -> Value {
        default_readable(disk, &[])
    }

    /// What a running machine knows beside its disk, likewise.
    fn readable_memory(&self, machine: &Self::Machine) -> Value {
        default_readable(machine, &["disk"])
    }

    /// History, likewise.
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

    /// Returns a message as steps and diagrams display it. Unlike [`Protocol::message_text`], logs never refer to it.
    fn displayed_message(&self, message: &Self::Message) -> String {
        self.message_text(message)
    }

    /// Returns the value that a node's clients see. The page compares these views side by side. `machine` is `None` while
    /// the node is stopped.
    fn view(&self, _disk: &Self::Disk, _machine: Option<&Self::Machine>) -> Option<String> {
        None
    }

    /// What logs and test cases have of a node, by all that it has written. If none, they have what people are shown.
    fn logged(&self, _disk: &Self::Disk) -> Option<Value> {
        None
    }

    /// Returns the names of the maps in a node's logged state whose missing keys have the value 0.
    fn logged_counters(&self) -> &'static [&'static str] {
        &[]
    }

    /// A message for people.
    fn message_text(&self, message: &Self::Message) -> String {
        format!("{message:?}")
    }

    /// A query for people.
    fn query_text(&self, query: &Self::Query) -> String {
        format!("{query:?}")
    }

    /// A ticket for people.
    fn ticket_text(&self, ticket: u32) -> String {
        format!("#{ticket}")
    }

    /// A call for people.
    fn call_text(&self, call: &Self::Call) -> String {
        format!("{call:?}")
    }

    /// A timer for people.
    fn tick_text(&self, tick: &Self::Tick) -> String {
        self.tick_name(tick).to_owned()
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
    // Where it stands says what it is.
    if let Some(parts) = changing.as_object_mut() {
        parts.remove("is");
    }
    readable::unnamed(changing)
}

/// Returns [`changing`] for logs. For display, omits only the `repeated` fields and the name of a struct.
fn default_readable<T: Debug>(value: &T, repeated: &[&str]) -> Value {
    if !readable::is_lossless() {
        return changing(value);
    }
    let mut shown = readable::without(readable::of(value), repeated);
    let type_name = std::any::type_name::<T>().split('<').next();
    if let Some(fields) = shown.as_object_mut()
        && fields.get(readable::NAME).and_then(Value::as_str)
            == type_name.and_then(|it| it.rsplit("::").next())
    {
        fields.remove(readable::NAME);
    }
    readable::unnamed(shown)
}

/// What happens to a running node.
pub enum Event<P: Protocol> {
    /// A client calls; the reply carries the same token.
    Call {
        /// Identifies client and call, see [`token`].
        token: u32,
        /// What is asked.
        call: P::Call,
    },
    /// A message arrives.
    Deliver { from: usize, message: P::Message },
    /// An outstanding query ends.
    Answered {
        query: P::Query,
        /// Its answer, none if it failed.
        answer: Option<P::Answer>,
    },
    /// An awaited publication ends.
    Published {
        ticket: u32,
        /// Whether it was handed to the network.
        ok: bool,
    },
    /// A timer fires.
    Tick(P::Tick),
    /// The node is asked to stop in order; afterwards it does not run.
    Close,
}

/// What a step of a node does outside the node.
pub enum Effect<P: Protocol> {
    /// Writes, atomically; a crash may lose it until the next [`Effect::Sync`].
    Write(P::Write),
    /// Makes every write so far durable.
    Sync,
    /// Sends to one node.
    Send { to: usize, message: P::Message },
    /// Sends to every other node.
    Broadcast(P::Message),
    /// Answers a client.
    Reply {
        /// Token of the call.
        token: u32,
        reply: P::Reply,
    },
}

/// Why a node changed.
pub enum Cause<P: Protocol> {
    /// It was started.
    Start,
    /// An event reached it.
    Event(Event<P>),
    /// It crashed at rest.
    Crash,
    /// Its disk was wiped, or set back, while it was stopped.
    DataLoss,
}

/// One transition of one node, as the ghost sees it.
pub struct Seen<'a, P: Protocol> {
    pub node: usize,
    /// Which of its lives this is, counted from 0 (the number that [`Protocol::start`] was given).
    pub life: u8,
    /// Why it changed.
    pub cause: &'a Cause<P>,
    /// Whether it crashed, at rest or in the midst of handling `cause`.
    pub crashed: bool,
    /// The machine before, none if the node was stopped.
    pub before: Option<&'a P::Machine>,
    /// The machine after, none if the node is stopped now.
    pub after: Option<&'a P::Machine>,
    /// The effects that were carried out: after a crash those before it. A write among them may
    /// have been lost all the same; `disk` tells.
    pub effects: &'a [Effect<P>],
    /// What was durable on its disk before.
    pub disk_before: &'a P::Disk,
    /// What is durable on its disk now.
    pub disk: &'a P::Disk,
    /// Tokens of the calls whose clients give up because the node stopped.
    pub abandoned: &'a [u32],
    /// All nodes after the transition.
    pub hosts: &'a [Arc<Host<P>>],
}

/// The token of call number `index` of client number `client`.
#[must_use]
pub const fn token(client: usize, index: usize) -> u32 {
    ((client << 8) | index) as u32
}

/// Client and index of a token.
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
