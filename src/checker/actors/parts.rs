//! Splits the state of an actor system into interned components (*parts*).
//!
//! A state's row of ids has one [`Node`] for each actor, and then one inbox for each. A last inbox has the messages to
//! unknown actors. The number of crashed actors, the history and the last delivery follow if they can change.

use std::any::Any;
use std::hash::Hash;
use std::rc::Rc;
use std::sync::Arc;

use concord_search::memo::{Contents, Decoder, Interner, Machine};
use stateright::actor::{ActorModelState, Envelope, Network};

use super::reaction::{Reaction, RuntimeOf, runtime_of};
use super::scratch::Scratch;
use super::{SearchableActor, SearchableHistory};

/// An actor's local state, without its inbox: the ids of its `Actor::State` and of its timers, storage and crash flag.
#[derive(Clone, Copy, PartialEq, Hash)]
pub(super) struct Node {
    pub(super) state: u32,
    pub(super) runtime: u32,
}

pub(super) struct Parts<A: SearchableActor, H> {
    pub(super) initial: ActorModelState<A, H>,
    pub(super) nodes: Vec<Interner<Node>>,
    /// The actors' states, with one interner per actor, since `==` may ignore fields that are constant for an actor.
    pub(super) states: Vec<Interner<Arc<A::State>>>,
    pub(super) runtimes: Vec<Interner<RuntimeOf<A>>>,
    pub(super) envelopes: Interner<Envelope<A::Msg>>,
    /// The interned inboxes of each actor, as envelope ids. They are sorted by link, and within a link by message or,
    /// on an ordered network, by age.
    pub(super) inboxes: Vec<Interner<Box<[u32]>>>,
    pub(super) histories: Interner<H>,
    /// The interned values of the last delivered envelope, which a duplicating network keeps in its state.
    pub(super) deliveries: Interner<Option<u32>>,
    pub(super) crashes_part: Option<usize>,
    pub(super) history_part: Option<usize>,
    pub(super) delivery_part: Option<usize>,
    pub(super) width: usize,
    /// Whether the boundary reads only the actors' states and the history.
    has_partial_boundary: bool,
}

impl<A: SearchableActor, H: SearchableHistory> Parts<A, H> {
    pub(super) fn new(
        initial: ActorModelState<A, H>,
        may_crash: bool,
        has_partial_boundary: bool,
    ) -> Self {
        let actors = initial.actor_states.len();
        let mut width = 2 * actors + 1;
        let mut add_part = |is_needed: bool| {
            width += usize::from(is_needed);
            is_needed.then_some(width - 1)
        };
        Parts {
            crashes_part: add_part(may_crash),
            history_part: add_part(size_of::<H>() > 0),
            delivery_part: add_part(matches!(initial.network, Network::UnorderedDuplicating(..))),
            width,
            has_partial_boundary,
            initial,
            nodes: (0..actors).map(|_| Interner::default()).collect(),
            states: (0..actors).map(|_| Interner::default()).collect(),
            runtimes: (0..actors).map(|_| Interner::default()).collect(),
            envelopes: Interner::default(),
            inboxes: (0..=actors).map(|_| Interner::default()).collect(),
            histories: Interner::default(),
            deliveries: Interner::default(),
        }
    }

    /// Returns the number of actors.
    pub(super) fn actors(&self) -> usize {
        self.states.len()
    }

    pub(super) fn is_ordered(&self) -> bool {
        matches!(self.initial.network, Network::Ordered(_))
    }

    /// Returns the index of the inbox for an envelope: its destination actor's, or the last one for an unknown
    /// destination.
    pub(super) fn recipient(&self, envelope: u32) -> usize {
        usize::from(self.envelopes[envelope].dst).min(self.actors())
    }

    /// Interns an actor's local state, and returns its id. Also records its [`Node::state`], by which predicates are
    /// memoized.
    pub(super) fn node(&mut self, part: usize, node: Node, machine: &mut Machine) -> u32 {
        let (number, is_new) = self.nodes[part].insert(node);
        machine.tables.classes[part].extend(is_new.then_some(node.state));
        number
    }

    /// Interns the result of a handler, and returns the actor's local state and the ids of the sent envelopes.
    pub(super) fn intern_reaction(
        &mut self,
        actor: usize,
        reaction: Reaction<A>,
    ) -> (Node, Rc<[u32]>) {
        let state = self.states[actor].intern(reaction.state);
        let runtime = self.runtimes[actor].intern(reaction.runtime);
        let sent = reaction.sent.into_iter();
        let sent = sent.map(|envelope| self.envelopes.intern(envelope));
        (Node { state, runtime }, sent.collect())
    }

    /// Inserts the `sent` envelopes into an inbox in sorted order, and returns the id of the resulting inbox.
    pub(super) fn inbox(&mut self, owner: usize, mut inbox: Vec<u32>, sent: &[u32]) -> u32 {
        for number in sent {
            if self.delivery_part.is_some() && inbox.contains(number) {
                continue;
            }
            let new = &self.envelopes[*number];
            let place = inbox.partition_point(|other| {
                let old = &self.envelopes[*other];
                match self.is_ordered() {
                    true => (old.src, old.dst) <= (new.src, new.dst),
                    false => (old, other) <= (new, number),
                }
            });
            inbox.insert(place, *number);
        }
        self.inboxes[owner].intern(inbox.into())
    }

    /// Interns the initial state. Must be called before anything else is interned, so that all its component ids are
    /// zero.
    pub(super) fn intern_initial(&mut self, machine: &mut Machine) {
        let state = self.initial.clone();
        let mut add = |envelope| self.envelopes.intern(envelope);
        let envelopes = Vec::from_iter(envelopes(&state.network).into_iter().map(&mut add));
        let last = match &state.network {
            Network::UnorderedDuplicating(_, last) => last.clone().map(add),
            _ => None,
        };
        for part in 0..=self.actors() {
            let mut own = envelopes.clone();
            own.retain(|envelope| self.recipient(*envelope) == part);
            self.inbox(part, Vec::new(), &own);
            if let Some(actor) = state.actor_states.get(part) {
                let node = Node {
                    state: self.states[part].intern(Arc::clone(actor)),
                    runtime: self.runtimes[part].intern(runtime_of(&state, part)),
                };
                self.node(part, node, machine);
            }
        }
        self.histories.intern(state.history);
        self.deliveries.intern(last);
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

impl<A: SearchableActor, H: SearchableHistory> Decoder for Parts<A, H> {
    fn scratch(&self) -> Box<dyn Any + Send> {
        Box::new(Scratch::new(self))
    }

    fn decode<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any {
        Scratch::of(scratch).load(self, row)
    }

    fn decode_for_boundary<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any {
        match self.has_partial_boundary {
            true => Scratch::of(scratch).load_states_and_history(self, row),
            false => self.decode(row, scratch),
        }
    }

    fn visit(&self, part: usize, value: u32, visit: &mut dyn FnMut(&dyn Contents)) {
        let envelope = |number: &u32| &self.envelopes[*number];
        if let Some(nodes) = self.nodes.get(part) {
            if let Some(node) = nodes.get(value) {
                visit(&(
                    &self.states[part][node.state],
                    &self.runtimes[part][node.runtime],
                ));
            }
        } else if let Some(inboxes) = self.inboxes.get(part - self.actors()) {
            if let Some(inbox) = inboxes.get(value) {
                visit(&Vec::from_iter(inbox.iter().map(envelope)));
            }
        } else if Some(part) == self.crashes_part && value as usize <= self.actors() {
            visit(&value);
        } else if Some(part) == self.history_part {
            self.histories.get(value).iter().for_each(|it| visit(it));
        } else if Some(part) == self.delivery_part
            && let Some(last) = self.deliveries.get(value)
        {
            visit(&last.as_ref().map(envelope));
        }
    }
}
