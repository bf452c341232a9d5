//! Runs an actor system's handlers, history functions and predicates on interned parts.

use std::sync::Arc;

use concord_search::actors::{
    self, ABSENT, Class, Configured, Effect, Message, OwnEffects, Parts, Rules, System,
};
use concord_search::fingerprint::Fingerprint;
use concord_search::model::{Condition, is_within};
use foldhash::HashMap;
use stateright::Model as _;
use stateright::actor::{ActorModel, ActorModelAction, Envelope, Id, LossyNetwork, Network};

use super::catalog::Catalog;
use super::reaction::{react, spontaneous_actions};
use super::view::View;
use super::{Action, HISTORY, STATES, SearchableActor, SearchableHistory};

/// The number of memoized values of predicates at which they are forgotten, so that they do not outgrow the visited set.
const MAX_MEMOIZED: usize = 1 << 18;

struct ActorSystem<'a, A: SearchableActor, C, H: SearchableHistory> {
    catalog: Arc<Catalog<'a, A, C, H>>,
    /// The parts of representatives, which may have moved to an actor whose handlers must not see them.
    representatives: Arc<Catalog<'a, A, C, H>>,
    initial: Vec<u32>,
    is_bounded: bool,
    view: View<A, H>,
    /// The number of each link of an ordered network.
    links: HashMap<(Id, Id), u32>,
    /// The flags of what some predicates have declared to read, with the bit mask of those predicates.
    groups: Vec<(u8, u64)>,
    /// The bit masks of the evaluated and of the true predicates, for a group's flags and the ids of what it reads.
    memoized: HashMap<Vec<u32>, (u64, u64)>,
    reads: Vec<u32>,
}

/// Returns one system for each thread. `is_bounded` says whether a state can be outside the model's boundary.
pub(super) fn systems<'a, A: SearchableActor, C: 'static, H: SearchableHistory>(
    check: Arc<dyn Configured<ActorModel<A, C, H>> + 'a>,
    threads: usize,
    is_bounded: bool,
) -> Vec<Box<dyn System + 'a>> {
    let catalog = Arc::new(Catalog::new(Arc::clone(&check)));
    let representatives = Arc::new(Catalog::new(Arc::clone(&check)));
    let state = check.model().init_states().pop();
    let state = state.expect("an actor system has one initial state");
    let initial = catalog.split(state.clone());
    let mut groups = Vec::from([HISTORY, STATES, STATES | HISTORY].map(|reads| (reads, 0)));
    for (reads, bits) in &mut groups {
        for (bit, condition) in (0..u64::BITS).zip(check.conditions()) {
            *bits |=
                u64::from(matches!(condition, Condition::Partial(_, own) if own == reads)) << bit;
        }
    }
    groups.retain(|(_, bits)| *bits != 0);
    let system = |_| {
        let parts = Parts::of(&initial, state.actor_states.len());
        Box::new(ActorSystem {
            view: View::new(state.clone(), parts),
            catalog: Arc::clone(&catalog),
            representatives: Arc::clone(&representatives),
            initial: initial.clone(),
            is_bounded,
            links: HashMap::default(),
            groups: groups.clone(),
            memoized: HashMap::default(),
            reads: Vec::new(),
        }) as _
    };
    (0..threads).map(system).collect()
}

impl<A: SearchableActor, C, H: SearchableHistory> ActorSystem<'_, A, C, H> {
    fn class(&self, action: &Action<A>) -> Class {
        let check = &*self.catalog.check;
        let instance = check.instance_of(action, &|keys| keys.number(action));
        Class {
            kind: check.kind_of(action),
            instance: instance.map(Box::new),
        }
    }

    /// Runs an action's handler on a node, and interns the results. Returns `None` if the action is disabled.
    fn execute(&self, id: u32, action: &Action<A>) -> Option<Effect> {
        let catalog = &*self.catalog;
        let node = catalog.nodes[id];
        let state = &catalog.states[node.state].1;
        let Some(reaction) = react(
            &catalog.check.model().actors[node.actor],
            state,
            (*catalog.runtimes[node.runtime].1).clone(),
            action,
            catalog.is_ordered,
        ) else {
            // This names the kind, so that reports can say that it was never taken.
            catalog.check.kind_of(action);
            return None;
        };
        let state = if Arc::ptr_eq(state, &reaction.state) {
            node.state
        } else {
            catalog.state(node.actor, reaction.state)
        };
        let next = catalog.node(node.actor, state, reaction.runtime);
        let sent = reaction.sent.into_iter();
        Some(Effect {
            class: self.class(action),
            actor: node.actor as u32,
            node: next,
            change: catalog.nodes.change(id, next),
            sent: sent.map(|envelope| catalog.message(envelope)).collect(),
        })
    }

    /// Returns the values of the predicates in `open`, which all read only what the flags `reads` name.
    fn evaluate_memoized(&mut self, state: Parts<'_>, reads: u8, open: u64) -> u64 {
        let catalog = &*self.catalog;
        self.reads.clear();
        self.reads.push(reads.into());
        self.reads
            .extend((reads & HISTORY != 0).then_some(state.history));
        if reads & STATES != 0 {
            let states = state.nodes.iter().map(|id| catalog.nodes[*id].state);
            self.reads.extend(states);
        }
        if let Some((known, values)) = self.memoized.get(&self.reads)
            && open & !known == 0
        {
            return values & open;
        }
        let state = self.view.show_states_and_history(catalog, state);
        let values = catalog.check.predicates(state, open);
        if self.memoized.len() == MAX_MEMOIZED {
            self.memoized.clear();
        }
        self.memoized.insert(self.reads.clone(), (open, values));
        values
    }
}

impl<A: SearchableActor, C, H: SearchableHistory> System for ActorSystem<'_, A, C, H> {
    fn rules(&self) -> Rules {
        let model = self.catalog.check.model();
        Rules {
            actors: model.actors.len(),
            network: match model.init_network {
                Network::UnorderedDuplicating(..) => actors::Network::Duplicating,
                Network::UnorderedNonDuplicating(_) => actors::Network::Unordered,
                Network::Ordered(_) => actors::Network::Ordered,
            },
            is_lossy: model.lossy_network == LossyNetwork::Yes,
            max_crashes: model.max_crashes,
            has_history: size_of::<H>() > 0,
            is_bounded: self.is_bounded,
        }
    }

    fn initial(&mut self) -> Vec<u32> {
        self.initial.clone()
    }

    fn message(&mut self, id: u32) -> Message {
        let Envelope { src, dst, .. } = self.catalog.messages[id];
        let is_known = usize::from(dst) < self.catalog.check.model().actors.len();
        let links = self.links.len() as u32;
        Message {
            key: self.catalog.messages.key(id).low,
            recipient: if is_known {
                usize::from(dst) as u32
            } else {
                ABSENT
            },
            link: (src.into(), dst.into()),
            channel: if self.catalog.is_ordered {
                *self.links.entry((src, dst)).or_insert(links)
            } else {
                id
            },
        }
    }

    fn precedes(&self, earlier: u32, sent: u32) -> bool {
        self.catalog.precedes(earlier, sent)
    }

    fn deliver(&mut self, node: u32, message: u32) -> Option<Effect> {
        let Envelope { src, dst, msg } = self.catalog.messages[message].clone();
        self.execute(node, &ActorModelAction::Deliver { src, dst, msg })
    }

    fn lose(&mut self, message: u32) -> Class {
        let envelope = self.catalog.messages[message].clone();
        self.class(&ActorModelAction::Drop(envelope))
    }

    fn own_effects(&mut self, id: u32) -> OwnEffects {
        let node = self.catalog.nodes[id];
        let runtime = &self.catalog.runtimes[node.runtime].1;
        let actor = Id::from(node.actor);
        let mut effects = OwnEffects::default();
        let actions = spontaneous_actions::<A>(actor, runtime);
        for [one, other] in actions.array_windows() {
            if one.cmp(other).is_eq() && one != other {
                self.catalog.check.tie(one, other);
            }
        }
        for action in actions {
            let group = match action {
                ActorModelAction::Timeout(..) => &mut effects.timeouts,
                _ => &mut effects.choices,
            };
            group.extend(self.execute(id, &action));
        }
        if runtime.is_crashed {
            effects.recovery = self.execute(id, &ActorModelAction::Recover(actor));
        } else if self.catalog.check.model().max_crashes > 0 {
            effects.crash = self.execute(id, &ActorModelAction::Crash(actor));
        }
        effects
    }

    fn record(&mut self, history: u32, received: u32, sent: &[u32]) -> (u32, u64) {
        let catalog = &*self.catalog;
        let model = catalog.check.model();
        let received = (received != ABSENT).then_some((model.record_msg_in, received));
        let sent = sent.iter().map(|id| (model.record_msg_out, *id));
        let mut next = None;
        for (record, id) in received.into_iter().chain(sent) {
            let &Envelope { src, dst, ref msg } = &catalog.messages[id];
            let last = next.as_ref().unwrap_or(&catalog.histories[history]);
            next = record(&model.cfg, last, Envelope { src, dst, msg }).or(next);
        }
        let next = next.map_or(history, |next| catalog.history(next));
        (next, catalog.histories.change(history, next))
    }

    fn is_within_boundary(&mut self, state: Parts<'_>) -> bool {
        let check = &*self.catalog.check;
        let state = match check.boundary() {
            Some(Condition::Partial(..)) => self.view.show_states_and_history(&self.catalog, state),
            _ => self.view.show(&self.catalog, state),
        };
        is_within(check.boundary(), check.model(), state)
    }

    fn evaluate(&mut self, state: Parts<'_>, mut open: u64) -> u64 {
        let mut values = 0;
        for at in 0..self.groups.len() {
            let (reads, bits) = self.groups[at];
            if open & bits != 0 {
                values |= self.evaluate_memoized(state, reads, open & bits);
            }
            open &= !bits;
        }
        if open != 0 {
            let state = self.view.show(&self.catalog, state);
            values |= self.catalog.check.predicates(state, open);
        }
        values
    }

    fn canonical(&mut self, state: Parts<'_>) -> (Fingerprint, Vec<u32>) {
        let check = &*self.catalog.check;
        if check.options().symmetry
            && let Some(representative) =
                check.representative_of(self.view.show(&self.catalog, state))
        {
            let actors = representative.actor_states.len();
            let ids = self.representatives.split(representative);
            return (
                self.representatives.fingerprint(Parts::of(&ids, actors)),
                ids,
            );
        }
        (self.catalog.fingerprint(state), state.to_vec())
    }

    fn difference(&mut self, state: Parts<'_>, steps: &[(u16, Vec<u32>)]) -> Option<String> {
        let catalog = &*self.catalog;
        let model = catalog.check.model();
        let mut steps = steps.iter();
        let mut is_next = |view: &mut View<A, H>, action: &Action<A>, next: &_| {
            steps.next().is_some_and(|(kind, target)| {
                *kind == catalog.check.kind_of(action)
                    && view.show(catalog, Parts::of(target, state.nodes.len())) == next
            })
        };
        let real = model.next_steps(self.view.show(catalog, state));
        let mut real = real.iter();
        let why = match real.find(|(action, next)| !is_next(&mut self.view, action, next)) {
            Some((action, _)) => format!("`{action:?}` has another result than before"),
            None => steps
                .next()
                .map(|_| "an action is no longer enabled".to_owned())?,
        };
        Some(format!("{why} in {:?}", self.view.show(catalog, state)))
    }
}
