//! Interns the parts of an actor system's states by `==`, for all threads of a search.

use std::fmt::Debug;
use std::hash::Hash;
use std::ops::Index;
use std::sync::{Arc, Mutex, PoisonError};

use concord_search::actors::{ABSENT, Configured, Parts};
use concord_search::fingerprint::Fingerprint;
use foldhash::HashMap;
use stateright::actor::{ActorModel, ActorModelState, Envelope, Network};

use super::reaction::{RuntimeOf, runtime_of};
use super::{SearchableActor, SearchableHistory};

/// An actor's local state, as the ids of its `Actor::State` and of its timers, choices, storage and crash flag.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Node {
    pub(super) actor: usize,
    pub(super) state: u32,
    pub(super) runtime: u32,
}

/// A set of distinct values, each with an id and with a *key*: a hash that no other of them has.
pub(super) struct Interner<T> {
    ids: Mutex<HashMap<u64, u32>>,
    entries: boxcar::Vec<(Fingerprint, T)>,
}

impl<T> Interner<T> {
    fn new() -> Self {
        Interner {
            ids: Mutex::default(),
            entries: boxcar::Vec::new(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.count()
    }

    pub(super) fn key(&self, id: u32) -> Fingerprint {
        self.entries[id as usize].0
    }

    /// Returns how a sum of keys changes if one value replaces another.
    pub(super) fn change(&self, from: u32, to: u32) -> u64 {
        self.key(to).low.wrapping_sub(self.key(from).low)
    }
}

impl<T> Index<u32> for Interner<T> {
    type Output = T;

    #[inline]
    fn index(&self, id: u32) -> &T {
        &self.entries[id as usize].1
    }
}

pub(super) struct Catalog<'a, A: SearchableActor, C, H: SearchableHistory> {
    pub(super) check: Arc<dyn Configured<ActorModel<A, C, H>> + 'a>,
    pub(super) nodes: Interner<Node>,
    /// Each actor has its own values, because `==` may ignore fields that are constant for an actor.
    pub(super) states: Interner<(usize, Arc<A::State>)>,
    pub(super) runtimes: Interner<(usize, Box<RuntimeOf<A>>)>,
    pub(super) messages: Interner<Envelope<A::Msg>>,
    pub(super) histories: Interner<H>,
    pub(super) is_ordered: bool,
}

impl<'a, A: SearchableActor, C, H: SearchableHistory> Catalog<'a, A, C, H> {
    pub(super) fn new(check: Arc<dyn Configured<ActorModel<A, C, H>> + 'a>) -> Self {
        Catalog {
            is_ordered: matches!(check.model().init_network, Network::Ordered(_)),
            check,
            nodes: Interner::new(),
            states: Interner::new(),
            runtimes: Interner::new(),
            messages: Interner::new(),
            histories: Interner::new(),
        }
    }

    /// Hashes a value. The `role` keeps a message and a history that write the same from having the same key.
    fn hash(&self, role: u8, value: &impl Hash) -> Fingerprint {
        self.check.options().hashing.fingerprint(&(role, value))
    }

    /// Returns the id of a value with this hash. The hash becomes its key, which other processes can thus compute too.
    fn intern<T: Debug + PartialEq>(
        &self,
        interner: &Interner<T>,
        mut key: Fingerprint,
        value: T,
    ) -> u32 {
        let mut ids = interner.ids.lock().unwrap_or_else(PoisonError::into_inner);
        while let Some(id) = ids.get(&key.low) {
            if interner[*id] == value {
                return *id;
            }
            self.check.collide(&interner[*id], &value);
            // Keys that differed by a constant would give different states one sum.
            key = self.hash(0, &key);
        }
        let id = u32::try_from(interner.entries.push((key, value))).ok();
        let id = id.filter(|id| *id != ABSENT);
        *ids.entry(key.low)
            .or_insert(id.expect("a search has fewer than 2^32 parts"))
    }

    pub(super) fn state(&self, actor: usize, state: Arc<A::State>) -> u32 {
        let value = (actor, state);
        self.intern(&self.states, self.hash(1, &value), value)
    }

    pub(super) fn node(&self, actor: usize, state: u32, runtime: RuntimeOf<A>) -> u32 {
        let runtime = (actor, Box::new(runtime));
        let runtime = self.intern(&self.runtimes, self.hash(2, &runtime), runtime);
        let key = self.hash(3, &(self.states.key(state), self.runtimes.key(runtime)));
        let node = Node {
            actor,
            state,
            runtime,
        };
        self.intern(&self.nodes, key, node)
    }

    pub(super) fn message(&self, envelope: Envelope<A::Msg>) -> u32 {
        self.intern(&self.messages, self.hash(4, &envelope), envelope)
    }

    pub(super) fn history(&self, history: H) -> u32 {
        self.intern(&self.histories, self.hash(5, &history), history)
    }

    /// Returns whether a message in flight stays before one that is sent.
    pub(super) fn precedes(&self, earlier: u32, sent: u32) -> bool {
        let [one, other] = [earlier, sent].map(|id| &self.messages[id]);
        if self.is_ordered {
            return (one.src, one.dst) <= (other.src, other.dst);
        }
        let order = one.cmp(other);
        if order.is_eq() && earlier != sent {
            self.check.tie(one, other);
        }
        order.is_le()
    }

    /// Interns all parts of a state, and returns their [joined](Parts::to_vec) ids.
    pub(super) fn split(&self, state: ActorModelState<A, H>) -> Vec<u32> {
        let node = |(actor, own): (usize, &Arc<A::State>)| {
            let own = self.state(actor, Arc::clone(own));
            self.node(actor, own, runtime_of(&state, actor))
        };
        let nodes = Vec::from_iter(state.actor_states.iter().enumerate().map(node));
        let mut messages = Vec::new();
        for envelope in envelopes(&state.network) {
            let message = self.message(envelope);
            let at = messages.partition_point(|earlier| self.precedes(*earlier, message));
            messages.insert(at, message);
        }
        let last = match state.network {
            Network::UnorderedDuplicating(_, Some(last)) => self.message(last),
            _ => ABSENT,
        };
        let parts = Parts {
            nodes: &nodes,
            history: self.history(state.history),
            last,
            messages: &messages,
        };
        parts.to_vec()
    }

    /// Returns a hash of the keys of all parts of a state.
    pub(super) fn fingerprint(&self, state: Parts<'_>) -> Fingerprint {
        let nodes = state.nodes.iter().map(|id| self.nodes.key(*id));
        let messages = state.messages.iter().map(|id| self.messages.key(*id));
        let last = (state.last != ABSENT).then(|| self.messages.key(state.last));
        let keys = Vec::from_iter(nodes.chain(messages));
        self.hash(6, &(keys, last, self.histories.key(state.history)))
    }
}

/// Returns every message in flight, those of an ordered link oldest first.
///
/// `Network::iter_all` miscounts repeated messages, and does not end on an ordered network.
pub(super) fn envelopes<M: Clone + Eq + Hash>(network: &Network<M>) -> Vec<Envelope<M>> {
    let mut all = Vec::new();
    match network {
        Network::UnorderedDuplicating(set, _) => all.extend(set.iter().cloned()),
        Network::UnorderedNonDuplicating(bag) => {
            for (envelope, count) in bag.iter() {
                all.extend(std::iter::repeat_n(envelope.clone(), *count));
            }
        }
        Network::Ordered(links) => {
            for (&(src, dst), queue) in links {
                all.extend(queue.iter().cloned().map(|msg| Envelope { src, dst, msg }));
            }
        }
    }
    all
}
