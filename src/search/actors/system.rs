//! The interface between the search of an actor system, which sees only numbers, and the system's own types.

use std::fmt::Debug;

use stateright::Model;

use crate::fairness::Instance;
use crate::fingerprint::Fingerprint;
use crate::identifier::Identifier;
use crate::model::{Condition, Options};

/// The id that stands for the absence of a part.
pub const ABSENT: u32 = u32::MAX;

/// A state of an actor system, as the ids of its interned parts.
#[derive(Clone, Copy)]
pub struct Parts<'a> {
    /// The *node* of each actor: its state, timers, random choices, storage and crash flag.
    pub nodes: &'a [u32],
    pub history: u32,
    /// The message that a duplicating network has delivered last, or [`ABSENT`].
    pub last: u32,
    /// The messages in flight, in the order of [`System::precedes`].
    pub messages: &'a [u32],
}

impl<'a> Parts<'a> {
    /// Splits the ids that [`Parts::to_vec`] has joined.
    #[inline]
    pub fn of(ids: &'a [u32], actors: usize) -> Self {
        let (nodes, rest) = ids.split_at(actors);
        Parts {
            nodes,
            history: rest[0],
            last: rest[1],
            messages: &rest[2..],
        }
    }

    /// Returns all ids in one list.
    pub fn to_vec(self) -> Vec<u32> {
        [self.nodes, &[self.history, self.last], self.messages].concat()
    }
}

/// The kinds of network that stateright has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Network {
    /// A set, from which only a loss removes a message.
    Duplicating,
    /// A multiset.
    Unordered,
    /// A queue for each pair of actors.
    Ordered,
}

/// The settings of an actor system that decide which steps exist.
#[derive(Clone, Copy)]
pub struct Rules {
    pub actors: usize,
    pub network: Network,
    pub is_lossy: bool,
    pub max_crashes: usize,
    pub has_history: bool,
    /// Whether a state can be outside the model's boundary.
    pub is_bounded: bool,
}

/// The facts about an interned message that the search reads in each state.
#[derive(Clone, Copy)]
pub struct Message {
    /// A hash that no other message has.
    pub key: u64,
    /// The index of the recipient, or [`ABSENT`] if it is no actor of the model.
    pub recipient: u32,
    /// The sender and the recipient, by which messages are sorted first.
    pub link: (usize, usize),
    /// A number for the messages of which only the first can be delivered: the link if the network is ordered, and
    /// otherwise the message's own id.
    pub channel: u32,
}

/// The kind of an action, and its instance if a fairness constraint applies to it.
#[derive(Clone)]
pub struct Class {
    pub kind: u16,
    pub instance: Option<Box<Instance>>,
}

/// The result of running a handler on a node.
pub struct Effect {
    pub class: Class,
    pub actor: u32,
    /// The actor's next node.
    pub node: u32,
    /// The key of the next node minus that of the node before.
    pub change: u64,
    pub sent: Vec<u32>,
}

/// The steps that a node can take without a message, in the groups in which stateright lists them.
#[derive(Default)]
pub struct OwnEffects {
    pub timeouts: Vec<Effect>,
    /// Present if the actor runs, and the model has crashes.
    pub crash: Option<Effect>,
    /// Present if the actor has crashed.
    pub recovery: Option<Effect>,
    pub choices: Vec<Effect>,
}

/// One thread's access to an actor system. All threads give a part the same id.
pub trait System: Send {
    fn rules(&self) -> Rules;

    /// Returns the [joined](Parts::to_vec) parts of the initial state, even if it is outside the boundary.
    fn initial(&mut self) -> Vec<u32>;

    fn message(&mut self, message: u32) -> Message;

    /// Returns whether a message in flight stays before one that is sent. This is the order of stateright's actions.
    fn precedes(&self, earlier: u32, sent: u32) -> bool;

    /// Runs the recipient's handler, and returns `None` if the delivery is disabled.
    fn deliver(&mut self, node: u32, message: u32) -> Option<Effect>;

    fn lose(&mut self, message: u32) -> Class;

    fn own_effects(&mut self, node: u32) -> OwnEffects;

    /// Records a received message, which may be [`ABSENT`], and the sent ones. Returns the next history, and its key
    /// minus that of `history`.
    fn record(&mut self, history: u32, received: u32, sent: &[u32]) -> (u32, u64);

    fn is_within_boundary(&mut self, state: Parts<'_>) -> bool;

    /// Evaluates the predicates whose bits are set in `open`, and returns their values as a bit mask.
    fn evaluate(&mut self, state: Parts<'_>, open: u64) -> u64;

    /// Returns a fingerprint of all parts of a state or, under symmetry, of its representative, and ids that identify it.
    fn canonical(&mut self, state: Parts<'_>) -> (Fingerprint, Vec<u32>);

    /// Runs the model on a state, and describes the first difference from these kinds and targets of its transitions.
    fn difference(&mut self, state: Parts<'_>, steps: &[(u16, Vec<u32>)]) -> Option<String>;
}

/// A model with the properties, fairness and options of one search, as a [`System`] needs them.
pub trait Configured<M: Model>: Send + Sync {
    fn model(&self) -> &M;

    fn options(&self) -> &Options;

    /// Returns the predicates, in the order of their bits.
    fn conditions(&self) -> &[Condition<M>];

    /// Returns the predicate that overrides [`Model::within_boundary`].
    fn boundary(&self) -> Option<&Condition<M>>;

    /// Evaluates the predicates whose bits are set in `open`, and returns their values as a bit mask.
    fn predicates(&self, state: &M::State, open: u64) -> u64;

    fn kind_of(&self, action: &M::Action) -> u16;

    /// Returns the action's fairness. `number` enters the action into a table that all threads share.
    fn instance_of(
        &self,
        action: &M::Action,
        number: &dyn Fn(&Identifier) -> u64,
    ) -> Option<Instance>;

    /// Returns the state's representative, if symmetry reduction is on.
    fn representative_of(&self, state: &M::State) -> Option<M::State>;

    /// Reports two unequal parts with one hash. That ends a search whose fingerprints other processes rely on.
    fn collide(&self, one: &dyn Debug, other: &dyn Debug);

    /// Starts the search again with whole states, because `Ord` finds these unequal messages or actions equal. Paths
    /// name actions by their position in a sorted list, which only the model itself can then compute.
    fn tie(&self, one: &dyn Debug, other: &dyn Debug) -> !;
}
