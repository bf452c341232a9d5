//! Decodes interned actor system states into a reusable `ActorModelState`, replacing only the components that changed.

use std::any::Any;
use std::hash::Hash;
use std::sync::Arc;

use concord_search::memo::Interner;
use stateright::actor::{ActorModelState, Envelope, Network, Timers};

use super::parts::Parts;
use super::{SearchableActor, SearchableHistory};

/// The maximum number of cached copies of the values of one state component.
const COPIES: usize = 4096;

/// One thread's reusable decoded state, with the ids of the interned values that it currently holds.
pub(super) struct Scratch<A: SearchableActor, H> {
    state: ActorModelState<A, H>,
    /// The component ids that `state` currently represents. Those of the initial state are all zero.
    row: Vec<u32>,
    states: Vec<Copies<Arc<A::State>>>,
    timers: Vec<Copies<Timers<A::Timer>>>,
    storages: Vec<Copies<Option<A::Storage>>>,
    histories: Copies<H>,
}

/// A direct-mapped cache of values that were swapped out of a state. Swapping neither allocates nor touches a reference
/// count that other threads share.
struct Copies<T> {
    current: u32,
    spare: Vec<Option<(u32, T)>>,
}

impl<T: Clone> Copies<T> {
    fn new() -> Self {
        Copies {
            current: 0,
            spare: Vec::new(),
        }
    }

    /// Sets `place` to the interned `value` with the id `number`, using a cached copy if possible, and caches the old
    /// value.
    #[inline]
    fn assign(&mut self, place: &mut T, number: u32, value: &T) {
        if number == self.current {
            return;
        }
        let slots = [number, self.current].map(|number| number as usize % COPIES);
        let len = self.spare.len().max(slots[0].max(slots[1]) + 1);
        self.spare.resize_with(len, || None);
        let copy = self.spare[slots[0]].take_if(|(known, _)| *known == number);
        let copy = copy.map_or_else(|| value.clone(), |(_, copy)| copy);
        self.spare[slots[1]] = Some((self.current, std::mem::replace(place, copy)));
        self.current = number;
    }
}

impl<A: SearchableActor, H: SearchableHistory> Scratch<A, H> {
    /// Creates a decoding buffer that holds the initial state, which must already be interned.
    pub(super) fn new(parts: &Parts<A, H>) -> Self {
        Scratch {
            state: parts.initial.clone(),
            row: vec![0; parts.width],
            states: parts.states.iter().map(|_| Copies::new()).collect(),
            timers: parts.states.iter().map(|_| Copies::new()).collect(),
            storages: parts.states.iter().map(|_| Copies::new()).collect(),
            histories: Copies::new(),
        }
    }

    pub(super) fn of(scratch: &mut dyn Any) -> &mut Self {
        scratch
            .downcast_mut()
            .expect("it comes from `Decoder::scratch`")
    }

    /// Decodes the state with the component ids `row` into the buffer, and returns it.
    pub(super) fn load(&mut self, parts: &Parts<A, H>, row: &[u32]) -> &ActorModelState<A, H> {
        for (part, nodes) in parts.nodes.iter().enumerate() {
            let [old, new] =
                [std::mem::replace(&mut self.row[part], row[part]), row[part]].map(|it| nodes[it]);
            if old.runtime != new.runtime {
                let (state, runtime) = (&mut self.state, &parts.runtimes[part][new.runtime]);
                self.timers[part].assign(&mut state.timers_set[part], new.runtime, &runtime.timers);
                state.crashed[part] = runtime.is_crashed;
                state.random_choices[part].clone_from(&runtime.choices);
                self.storages[part].assign(
                    &mut state.actor_storages[part],
                    new.runtime,
                    &runtime.storage,
                );
            }
        }
        for (part, inboxes) in (parts.actors()..).zip(&parts.inboxes) {
            let (old, new) = (std::mem::replace(&mut self.row[part], row[part]), row[part]);
            if old != new {
                patch(
                    &mut self.state.network,
                    &inboxes[old],
                    &inboxes[new],
                    &parts.envelopes,
                );
            }
        }
        if let (Network::UnorderedDuplicating(_, last), Some(part)) =
            (&mut self.state.network, parts.delivery_part)
            && std::mem::replace(&mut self.row[part], row[part]) != row[part]
        {
            *last = parts.deliveries[row[part]].map(|last| parts.envelopes[last].clone());
        }
        self.load_states_and_history(parts, row)
    }

    /// Decodes only the actors' states and the history of `row`. The returned state's other fields may be stale.
    pub(super) fn load_states_and_history(
        &mut self,
        parts: &Parts<A, H>,
        row: &[u32],
    ) -> &ActorModelState<A, H> {
        let actors = self.states.iter_mut().zip(&mut self.state.actor_states);
        for (part, (copies, place)) in actors.enumerate() {
            let number = parts.nodes[part][row[part]].state;
            copies.assign(place, number, &parts.states[part][number]);
        }
        if let Some(part) = parts.history_part {
            let history = &parts.histories[row[part]];
            (self.histories).assign(&mut self.state.history, row[part], history);
        }
        &self.state
    }
}

/// Updates `network` by replacing one inbox's envelopes `old` with `new`.
fn patch<M: Clone + Eq + Hash>(
    network: &mut Network<M>,
    old: &[u32],
    new: &[u32],
    envelopes: &Interner<Envelope<M>>,
) {
    let count = |inbox: &[u32], number| inbox.iter().filter(|other| **other == number).count();
    match network {
        Network::UnorderedDuplicating(set, _) => {
            for number in old.iter().filter(|number| !new.contains(number)) {
                set.remove(&envelopes[*number]);
            }
            for number in new.iter().filter(|number| !old.contains(number)) {
                set.insert(envelopes[*number].clone());
            }
        }
        Network::UnorderedNonDuplicating(bag) => {
            for number in old.iter().filter(|number| !new.contains(number)) {
                bag.remove(&envelopes[*number]);
            }
            for run in new.chunk_by(PartialEq::eq) {
                if count(old, run[0]) != run.len() {
                    bag.insert(envelopes[run[0]].clone(), run.len());
                }
            }
        }
        Network::Ordered(links) => {
            let link = |number: &u32| (envelopes[*number].src, envelopes[*number].dst);
            let queues = |inbox| <[u32]>::chunk_by(inbox, move |a, b| link(a) == link(b));
            let mut old = queues(old).peekable();
            for queue in queues(new) {
                let own = link(&queue[0]);
                while let Some(gone) = old.next_if(|it| link(&it[0]) < own) {
                    links.remove(&link(&gone[0]));
                }
                let before = old.next_if(|it| link(&it[0]) == own).unwrap_or_default();
                let kept = before.iter().zip(queue).take_while(|(a, b)| a == b).count();
                if kept < before.len().max(queue.len()) {
                    let messages = links.entry(own).or_default();
                    messages.truncate(kept);
                    messages.extend(queue[kept..].iter().map(|it| envelopes[*it].msg.clone()));
                }
            }
            old.for_each(|gone| _ = links.remove(&link(&gone[0])));
        }
    }
}
