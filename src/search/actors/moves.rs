//! Memoizes the steps of an actor system, and computes the successors of a state from them.
//!
//! Each interned part has a random *key*. The *sum* of a state adds up the keys of its parts, less those of the initial
//! state. A *move* knows how it changes that sum, so the search can recognize a successor without building it.

use std::ops::Range;

use foldhash::HashMap;

use super::system::{ABSENT, Class, Effect, Message, Network, Parts, Rules, System};
use crate::fingerprint::scramble;

/// The number of memoized changes of the history at which they are forgotten. A search stays near one history for
/// long, so a small table answers most lookups.
const MAX_RECORDS: usize = 1 << 16;

/// A memoized action of one node, or the loss of one message.
struct Move {
    class: Class,
    /// The part of the change of the sum that is the same in every state.
    change: u64,
    /// The actor and its next node. Both are [`ABSENT`] for a loss.
    actor: u32,
    node: u32,
    /// The message that is delivered or lost, or [`ABSENT`].
    taken: u32,
    /// The sent messages, as a range of [`Moves::sent`].
    sent: Range<u32>,
    /// The index in [`Moves::events`] of what the history records, or [`ABSENT`].
    events: u32,
}

/// The moves that a node has without a message. Each group is a range of [`Moves::moves`].
#[derive(Clone)]
struct OwnMoves {
    timeouts: Range<u32>,
    crash: Range<u32>,
    recovery: Range<u32>,
    choices: Range<u32>,
}

/// A transition out of a state.
#[derive(Clone, Copy)]
pub(crate) struct Step {
    /// The sum of the target.
    pub(super) sum: u64,
    id: u32,
    history: u32,
}

/// One thread's memoized moves.
pub(super) struct Moves<'a> {
    pub(super) system: Box<dyn System + 'a>,
    pub(super) rules: Rules,
    messages: Vec<Message>,
    moves: Vec<Move>,
    sent: Vec<u32>,
    /// The move or [`ABSENT`] for each [pair] of a node and a message. The node is [`ABSENT`] for a loss.
    receipts: HashMap<u64, u32>,
    /// For each message, the last node whose entry of `receipts` was read, and that entry. A step changes one node, so
    /// the next state mostly needs the same.
    last_receipts: Vec<(u32, u32)>,
    own: Vec<Option<OwnMoves>>,
    /// Each distinct list of a received message and the sent ones.
    events: indexmap::IndexSet<Vec<u32>, foldhash::fast::FixedState>,
    /// The next history and the change of the sum, for each [pair] of a history and an entry of `events`.
    records: HashMap<u64, (u32, u64)>,
}

#[inline(always)]
fn pair(first: u32, second: u32) -> u64 {
    u64::from(first) << 32 | u64::from(second)
}

/// Returns the key that a message has at this distance from the front of its queue.
#[inline(always)]
fn key_at(message: Message, position: usize) -> u64 {
    scramble(message.key.wrapping_add(position as u64))
}

/// Returns the key that a message has as the last one that a duplicating network has delivered.
#[inline(always)]
fn key_as_last(message: Message) -> u64 {
    scramble(message.key)
}

impl<'a> Moves<'a> {
    pub(super) fn new(system: Box<dyn System + 'a>) -> Self {
        Moves {
            rules: system.rules(),
            system,
            messages: Vec::new(),
            moves: Vec::new(),
            sent: Vec::new(),
            receipts: HashMap::default(),
            last_receipts: Vec::new(),
            own: Vec::new(),
            events: indexmap::IndexSet::default(),
            records: HashMap::default(),
        }
    }

    pub(super) fn class(&self, step: Step) -> &Class {
        &self.moves[step.id as usize].class
    }

    /// Replaces `steps` by the transitions out of a state with this sum, in the order of `ActorModel::actions`.
    pub(super) fn list(&mut self, state: Parts<'_>, sum: u64, steps: &mut Vec<Step>) {
        steps.clear();
        // Another thread may have built the state.
        let newest = state.messages.iter().max();
        for message in [newest.copied().unwrap_or(ABSENT), state.last] {
            self.meet(message);
        }
        if self.rules.is_lossy {
            self.list_receipts(state, sum, steps, |_| Some(ABSENT));
        }
        self.list_receipts(state, sum, steps, |message| {
            state.nodes.get(message.recipient as usize).copied()
        });
        let mut crashed = 0;
        let mut has_choices = false;
        for node in state.nodes {
            let own = self.own_moves(*node);
            crashed += own.recovery.len();
            has_choices |= !own.choices.is_empty();
        }
        self.list_own(state, sum, steps, |own| &own.timeouts);
        if crashed < self.rules.max_crashes {
            self.list_own(state, sum, steps, |own| &own.crash);
        }
        if crashed > 0 {
            self.list_own(state, sum, steps, |own| &own.recovery);
        }
        if has_choices {
            self.list_own(state, sum, steps, |own| &own.choices);
        }
    }

    /// Lists the moves that take the first message of each channel. `receiver` returns the node that takes it.
    #[inline(always)]
    fn list_receipts(
        &mut self,
        state: Parts<'_>,
        sum: u64,
        steps: &mut Vec<Step>,
        receiver: impl Fn(Message) -> Option<u32>,
    ) {
        let mut channel = ABSENT;
        for (at, id) in state.messages.iter().enumerate() {
            let message = self.messages[*id as usize];
            if std::mem::replace(&mut channel, message.channel) == message.channel {
                continue;
            }
            let Some(node) = receiver(message) else {
                continue;
            };
            let step = self.receipt(node, *id);
            if step != ABSENT {
                let change = self.change_of_taking(state, at, node != ABSENT);
                steps.push(self.step(state, sum.wrapping_add(change), step));
            }
        }
    }

    #[inline(always)]
    fn receipt(&mut self, node: u32, message: u32) -> u32 {
        let (last_node, last) = self.last_receipts[message as usize];
        if node == last_node && node != ABSENT {
            return last;
        }
        let known = self.receipts.get(&pair(node, message)).copied();
        let id = known.unwrap_or_else(|| self.learn_receipt(node, message));
        if node != ABSENT {
            self.last_receipts[message as usize] = (node, id);
        }
        id
    }

    #[inline(always)]
    fn list_own(
        &mut self,
        state: Parts<'_>,
        sum: u64,
        steps: &mut Vec<Step>,
        group: impl Fn(&OwnMoves) -> &Range<u32>,
    ) {
        for node in state.nodes {
            for id in group(self.own_moves(*node)).clone() {
                steps.push(self.step(state, sum, id));
            }
        }
    }

    /// Returns how the sum changes if the message at this index is delivered or lost.
    #[inline(always)]
    fn change_of_taking(&self, state: Parts<'_>, at: usize, is_delivery: bool) -> u64 {
        let taken = self.messages[state.messages[at] as usize];
        match self.rules.network {
            Network::Duplicating if is_delivery => {
                let before = self.messages.get(state.last as usize).copied();
                key_as_last(taken).wrapping_sub(before.map_or(0, key_as_last))
            }
            Network::Duplicating | Network::Unordered => taken.key.wrapping_neg(),
            Network::Ordered => {
                // The rest of the queue moves up by one place.
                let rest = state.messages[at + 1..].iter();
                let rest = rest.map(|id| self.messages[*id as usize]);
                let rest = rest.take_while(|message| message.channel == taken.channel);
                let mut change = key_at(taken, 0).wrapping_neg();
                for (position, message) in rest.enumerate() {
                    change = change
                        .wrapping_add(key_at(message, position))
                        .wrapping_sub(key_at(message, position + 1));
                }
                change
            }
        }
    }

    /// Returns the transition of a move. `sum` already reflects the message that it takes.
    #[inline(always)]
    fn step(&mut self, state: Parts<'_>, sum: u64, id: u32) -> Step {
        let step = &self.moves[id as usize];
        let mut sum = sum.wrapping_add(step.change);
        let sent = &self.sent[step.sent.start as usize..step.sent.end as usize];
        let message = |id: &u32| self.messages[*id as usize];
        match self.rules.network {
            Network::Unordered => {}
            Network::Duplicating => {
                for id in sent.iter().filter(|id| !state.messages.contains(id)) {
                    sum = sum.wrapping_add(message(id).key);
                }
            }
            Network::Ordered => {
                for (at, id) in sent.iter().enumerate() {
                    let is_ahead = |other: &&u32| message(other).channel == message(id).channel;
                    let ahead = state.messages.iter().chain(&sent[..at]).filter(is_ahead);
                    let is_shortened = step.taken != ABSENT && is_ahead(&&step.taken);
                    let position = ahead.count() - usize::from(is_shortened);
                    sum = sum.wrapping_add(key_at(message(id), position));
                }
            }
        }
        let mut history = state.history;
        if step.events != ABSENT {
            let events = step.events;
            let known = self.records.get(&pair(history, events)).copied();
            let change;
            (history, change) = known.unwrap_or_else(|| self.learn_record(history, events));
            sum = sum.wrapping_add(change);
        }
        Step { sum, id, history }
    }

    /// Returns the [joined](Parts::to_vec) parts of the state that a transition leads to.
    pub(super) fn target(&self, state: Parts<'_>, step: Step) -> Vec<u32> {
        let taken = &self.moves[step.id as usize];
        let sent = &self.sent[taken.sent.start as usize..taken.sent.end as usize];
        let duplicates = self.rules.network == Network::Duplicating;
        let stays = duplicates && taken.actor != ABSENT && taken.taken != ABSENT;
        let last = if stays { taken.taken } else { state.last };
        let first_message = state.nodes.len() + 2;
        let mut ids = Vec::with_capacity(first_message + state.messages.len() + sent.len());
        let node = |(actor, node): (u32, &u32)| {
            if actor == taken.actor {
                taken.node
            } else {
                *node
            }
        };
        ids.extend((0..).zip(state.nodes).map(node));
        ids.extend([step.history, last]);
        ids.extend_from_slice(state.messages);
        if !stays
            && taken.taken != ABSENT
            && let Some(at) = state.messages.iter().position(|id| *id == taken.taken)
        {
            ids.remove(first_message + at);
        }
        for message in sent {
            let others = &ids[first_message..];
            if !(duplicates && others.contains(message)) {
                let at = others.partition_point(|other| self.precedes(*other, *message));
                ids.insert(first_message + at, *message);
            }
        }
        ids
    }

    /// Answers like [`System::precedes`], but asks the system only about two messages of one unordered link.
    #[inline(always)]
    fn precedes(&self, earlier: u32, sent: u32) -> bool {
        let [one, other] = [earlier, sent].map(|id| self.messages[id as usize].link);
        if one == other && self.rules.network != Network::Ordered {
            return self.system.precedes(earlier, sent);
        }
        one <= other
    }

    /// Makes sure that `messages` has the entries up to this id, unless it is [`ABSENT`].
    #[inline(always)]
    fn meet(&mut self, message: u32) {
        while message != ABSENT && self.messages.len() <= message as usize {
            let next = self.system.message(self.messages.len() as u32);
            self.messages.push(next);
            self.last_receipts.push((ABSENT, ABSENT));
        }
    }

    #[inline(always)]
    fn own_moves(&mut self, node: u32) -> &OwnMoves {
        if !self.own.get(node as usize).is_some_and(Option::is_some) {
            self.learn_own_moves(node);
        }
        let own = self.own[node as usize].as_ref();
        own.expect("the moves have just been learned")
    }

    #[cold]
    fn learn_own_moves(&mut self, node: u32) {
        let effects = self.system.own_effects(node);
        let mut add = |effects: Vec<Effect>| {
            let first = self.moves.len() as u32;
            for effect in effects {
                self.add(effect, ABSENT);
            }
            first..self.moves.len() as u32
        };
        let own = OwnMoves {
            timeouts: add(effects.timeouts),
            crash: add(Vec::from_iter(effects.crash)),
            recovery: add(Vec::from_iter(effects.recovery)),
            choices: add(effects.choices),
        };
        if self.own.len() <= node as usize {
            self.own.resize(node as usize + 1, None);
        }
        self.own[node as usize] = Some(own);
    }

    #[cold]
    fn learn_receipt(&mut self, node: u32, message: u32) -> u32 {
        let effect = if node == ABSENT {
            Some(Effect {
                class: self.system.lose(message),
                actor: ABSENT,
                node: ABSENT,
                change: 0,
                sent: Vec::new(),
            })
        } else {
            self.system.deliver(node, message)
        };
        let id = effect.map_or(ABSENT, |effect| self.add(effect, message));
        self.receipts.insert(pair(node, message), id);
        id
    }

    /// Stores the move of an effect, and returns its id.
    fn add(&mut self, effect: Effect, taken: u32) -> u32 {
        let is_recorded = self.rules.has_history
            && effect.actor != ABSENT
            && (taken != ABSENT || !effect.sent.is_empty());
        let mut events = ABSENT;
        if is_recorded {
            events = self
                .events
                .insert_full([&[taken], &*effect.sent].concat())
                .0 as u32;
        }
        let first = self.sent.len();
        let mut change = effect.change;
        for message in effect.sent {
            self.meet(message);
            match self.rules.network {
                Network::Duplicating if self.sent[first..].contains(&message) => continue,
                Network::Duplicating | Network::Ordered => {}
                Network::Unordered => {
                    change = change.wrapping_add(self.messages[message as usize].key);
                }
            }
            self.sent.push(message);
        }
        self.moves.push(Move {
            class: effect.class,
            change,
            actor: effect.actor,
            node: effect.node,
            taken,
            sent: first as u32..self.sent.len() as u32,
            events,
        });
        self.moves.len() as u32 - 1
    }

    #[cold]
    fn learn_record(&mut self, history: u32, events: u32) -> (u32, u64) {
        let messages = &self.events[events as usize];
        let record = self.system.record(history, messages[0], &messages[1..]);
        if self.records.len() == MAX_RECORDS {
            self.records.clear();
        }
        self.records.insert(pair(history, events), record);
        record
    }
}
