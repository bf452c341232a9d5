//! The one real `ActorModelState` that a thread keeps for the properties and the boundary.
//!
//! To show another state, the view undoes and does only what distinguishes the two. A value that leaves the state is
//! put aside, so that coming back neither allocates nor touches a reference count that other threads share.

use std::collections::VecDeque;
use std::hash::Hash;
use std::mem::{replace, swap};
use std::sync::Arc;

use concord_search::actors::{ABSENT, Parts};
use stateright::actor::{ActorModelState, Envelope, Id, Network};

use super::catalog::{Catalog, Interner};
use super::reaction::RuntimeOf;
use super::{SearchableActor, SearchableHistory};

/// The maximum number of values of one kind that are put aside.
const SPARES: usize = 4096;
const SHOWN: &str = "the network has the messages that it is known to show";

/// A direct-mapped cache of copies of interned values.
struct Spares<T>(Vec<Option<(u32, T)>>);

impl<T: Clone> Spares<T> {
    /// Returns a copy of the interned value with this id.
    #[inline]
    fn take<'a>(&'a mut self, id: u32, interned: impl FnOnce() -> &'a T) -> T {
        let slot = self.0.get_mut(id as usize % SPARES);
        let spare = slot.and_then(|slot| slot.take_if(|(known, _)| *known == id));
        spare.map_or_else(|| interned().clone(), |(_, copy)| copy)
    }

    #[inline]
    fn put(&mut self, id: u32, copy: T) {
        let slot = id as usize % SPARES;
        if self.0.len() <= slot {
            self.0.resize_with(slot + 1, || None);
        }
        self.0[slot] = Some((id, copy));
    }
}

pub(super) struct View<A: SearchableActor, H> {
    state: ActorModelState<A, H>,
    /// For each actor, the node whose state is shown, and the one whose other half is.
    nodes: Vec<[u32; 2]>,
    history: u32,
    states: Spares<Arc<A::State>>,
    runtimes: Spares<Box<RuntimeOf<A>>>,
    histories: Spares<H>,
    network: NetworkView<A::Msg>,
}

impl<A: SearchableActor, H: SearchableHistory> View<A, H> {
    /// Creates a view that shows `state`, which has these parts.
    pub(super) fn new(state: ActorModelState<A, H>, parts: Parts<'_>) -> Self {
        View {
            state,
            nodes: parts.nodes.iter().map(|id| [*id; 2]).collect(),
            history: parts.history,
            states: Spares(Vec::new()),
            runtimes: Spares(Vec::new()),
            histories: Spares(Vec::new()),
            network: NetworkView {
                messages: parts.messages.to_vec(),
                last: parts.last,
                changes: Vec::new(),
                links: Vec::new(),
                spares: Spares(Vec::new()),
                queues: Vec::new(),
            },
        }
    }

    /// Returns the state with these parts.
    pub(super) fn show<C>(
        &mut self,
        catalog: &Catalog<'_, A, C, H>,
        parts: Parts<'_>,
    ) -> &ActorModelState<A, H> {
        self.network
            .update(&mut self.state.network, &catalog.messages, parts);
        for (actor, ([_, shown], id)) in self.nodes.iter_mut().zip(parts.nodes).enumerate() {
            if shown == id {
                continue;
            }
            let before = catalog.nodes[replace(shown, *id)].runtime;
            let wanted = catalog.nodes[*id].runtime;
            if before != wanted {
                let mut runtime = self.runtimes.take(wanted, || &catalog.runtimes[wanted].1);
                let state = &mut self.state;
                swap(&mut runtime.timers, &mut state.timers_set[actor]);
                swap(&mut runtime.is_crashed, &mut state.crashed[actor]);
                swap(&mut runtime.choices, &mut state.random_choices[actor]);
                swap(&mut runtime.storage, &mut state.actor_storages[actor]);
                self.runtimes.put(before, runtime);
            }
        }
        self.show_states_and_history(catalog, parts)
    }

    /// Returns a state with the actors' states and the history of these parts. Its other fields may be stale.
    pub(super) fn show_states_and_history<C>(
        &mut self,
        catalog: &Catalog<'_, A, C, H>,
        parts: Parts<'_>,
    ) -> &ActorModelState<A, H> {
        let places = self.nodes.iter_mut().zip(&mut self.state.actor_states);
        for (([shown, _], place), id) in places.zip(parts.nodes) {
            if shown == id {
                continue;
            }
            let before = catalog.nodes[replace(shown, *id)].state;
            let wanted = catalog.nodes[*id].state;
            if before != wanted {
                let state = self.states.take(wanted, || &catalog.states[wanted].1);
                self.states.put(before, replace(place, state));
            }
        }
        if self.history != parts.history {
            let wanted = parts.history;
            let history = self.histories.take(wanted, || &catalog.histories[wanted]);
            let history = replace(&mut self.state.history, history);
            self.histories
                .put(replace(&mut self.history, wanted), history);
        }
        &self.state
    }
}

/// The ids of the messages that a real network has.
struct NetworkView<M> {
    messages: Vec<u32>,
    last: u32,
    /// For each message, the copies to add during an update. All are zero between updates.
    changes: Vec<isize>,
    /// The sender and the recipient of each message, which are faster to read here than in the catalog.
    links: Vec<(Id, Id)>,
    spares: Spares<M>,
    /// Empty queues that keep their memory.
    queues: Vec<VecDeque<M>>,
}

impl<M: Clone + Eq + Hash> NetworkView<M> {
    fn update(
        &mut self,
        network: &mut Network<M>,
        interned: &Interner<Envelope<M>>,
        parts: Parts<'_>,
    ) {
        if let Network::UnorderedDuplicating(_, last) = network
            && self.last != parts.last
        {
            let wanted = (parts.last != ABSENT).then(|| self.envelope(parts.last, interned));
            if let Some(before) = replace(last, wanted) {
                self.spares.put(self.last, before.msg);
            }
            self.last = parts.last;
        }
        if self.messages == parts.messages {
            return;
        }
        let mut shown = std::mem::take(&mut self.messages);
        if matches!(network, Network::Ordered(_)) {
            self.update_queues(network, interned, &shown, parts.messages);
        } else {
            self.update_unordered(network, interned, &shown, parts.messages);
        }
        parts.messages.clone_into(&mut shown);
        self.messages = shown;
    }

    fn envelope(&mut self, id: u32, interned: &Interner<Envelope<M>>) -> Envelope<M> {
        let &Envelope { src, dst, ref msg } = &interned[id];
        let msg = self.spares.take(id, || msg);
        Envelope { src, dst, msg }
    }

    fn update_unordered(
        &mut self,
        network: &mut Network<M>,
        interned: &Interner<Envelope<M>>,
        shown: &[u32],
        wanted: &[u32],
    ) {
        // Neighboring states differ in a few places.
        let front = common_prefix(shown, wanted);
        let [shown, wanted] = [shown, wanted].map(|ids| &ids[front..]);
        let pairs = shown.iter().rev().zip(wanted.iter().rev());
        let back = pairs.take_while(|(a, b)| a == b).count();
        let [shown, wanted] = [shown, wanted].map(|ids| &ids[..ids.len() - back]);
        for (ids, change) in [(shown, -1), (wanted, 1)] {
            for id in ids.iter().map(|id| *id as usize) {
                if self.changes.len() <= id {
                    self.changes.resize(id + 1, 0);
                }
                self.changes[id] += change;
            }
        }
        for &id in shown.iter().chain(wanted) {
            let change = std::mem::take(&mut self.changes[id as usize]);
            let removed = match &mut *network {
                _ if change == 0 => None,
                Network::UnorderedDuplicating(set, _) if change > 0 => {
                    set.replace(self.envelope(id, interned))
                }
                Network::UnorderedDuplicating(set, _) => set.take(&interned[id]),
                Network::UnorderedNonDuplicating(bag) if change > 0 => {
                    *bag.entry(self.envelope(id, interned)).or_default() += change.unsigned_abs();
                    None
                }
                Network::UnorderedNonDuplicating(bag) => {
                    let entry = bag.remove_entry(&interned[id]);
                    let (envelope, copies) = entry.expect(SHOWN);
                    if copies > change.unsigned_abs() {
                        bag.insert(envelope, copies - change.unsigned_abs());
                        None
                    } else {
                        Some(envelope)
                    }
                }
                Network::Ordered(_) => unreachable!("queues have their own update"),
            };
            if let Some(envelope) = removed {
                self.spares.put(id, envelope.msg);
            }
        }
    }

    fn update_queues(
        &mut self,
        network: &mut Network<M>,
        interned: &Interner<Envelope<M>>,
        mut shown: &[u32],
        mut wanted: &[u32],
    ) {
        let Network::Ordered(links) = network else {
            unreachable!("other networks have their own update");
        };
        let unknown = (self.links.len()..interned.len()).map(|id| &interned[id as u32]);
        self.links.extend(unknown.map(|it| (it.src, it.dst)));
        let link_of = |id: &u32| self.links[*id as usize];
        // Both lists are sorted by link, so each round takes the queue of the next link off them.
        loop {
            let link = match (shown.first(), wanted.first()) {
                (Some(one), Some(other)) => link_of(one).min(link_of(other)),
                (Some(id), None) | (None, Some(id)) => link_of(id),
                (None, None) => return,
            };
            let len = |ids: &[u32]| ids.iter().take_while(|id| link_of(id) == link).count();
            let before;
            let after;
            (before, shown) = shown.split_at(len(shown));
            (after, wanted) = wanted.split_at(len(wanted));
            if before.len() == after.len() && common_prefix(before, after) == after.len() {
                continue;
            }
            let queue = links.entry(link);
            let queue = queue.or_insert_with(|| self.queues.pop().unwrap_or_default());
            update_queue(queue, &mut self.spares, interned, before, after);
            if after.is_empty() {
                self.queues.extend(links.remove(&link));
            }
        }
    }
}

#[inline]
fn common_prefix(one: &[u32], other: &[u32]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

/// Changes a queue from the messages `before` to those `after`, at its two ends.
fn update_queue<M: Clone>(
    queue: &mut VecDeque<M>,
    spares: &mut Spares<M>,
    interned: &Interner<Envelope<M>>,
    before: &[u32],
    after: &[u32],
) {
    // Any alignment gives the right queue. This one keeps most messages after a delivery or its undoing.
    let find = |ids: &[u32], other: &[u32]| ids.iter().position(|id| Some(id) == other.first());
    let (delivered, restored) = match (find(before, after), find(after, before)) {
        (Some(delivered), _) => (delivered, 0),
        (None, restored) => (0, restored.unwrap_or(0)),
    };
    let kept = common_prefix(&before[delivered..], &after[restored..]);
    for id in &before[..delivered] {
        spares.put(*id, queue.pop_front().expect(SHOWN));
    }
    for id in before[delivered + kept..].iter().rev() {
        spares.put(*id, queue.pop_back().expect(SHOWN));
    }
    for id in after[..restored].iter().rev() {
        queue.push_front(spares.take(*id, || &interned[*id].msg));
    }
    for id in &after[restored + kept..] {
        queue.push_back(spares.take(*id, || &interned[*id].msg));
    }
}
