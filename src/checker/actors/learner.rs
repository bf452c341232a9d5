//! Fills the tables of the memoized search from an actor system's handlers and history functions.

use std::rc::Rc;

use concord_search::memo::{
    Decoder, Entry, Learner, MAX_PARTS, Machine, Missing, Move, NewValue, Question, Sample, View,
};
use concord_search::model::{Condition, Tabling, Wanted};
use foldhash::HashMap;
use stateright::Model as _;
use stateright::actor::{ActorModel, ActorModelAction, Envelope, Id, LossyNetwork};

use super::parts::{Node, Parts};
use super::reaction::{react, spontaneous_actions};
use super::scratch::Scratch;
use super::{Action, HISTORY, STATES, SearchableActor, SearchableHistory};

/// The number of low bits of an action's [sort key](Move::rank) that hold its sender. The action's kind is above them.
const SENDER_BITS: u32 = 13;

/// The computation whose result a memoization table caches.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Query {
    /// The enabled deliveries and drops from the inbox with this index, and its actor's local actions.
    Moves(usize),
    /// The crash action of this actor, if it is running and the crash limit is not reached.
    Crash(usize),
    /// The number of crashed actors after adding this delta.
    Crashed(i32),
    /// The contents of the inbox with this index after removing a delivered or dropped envelope and adding the sent
    /// ones.
    Post(usize, Option<u32>, Rc<[u32]>),
    /// The history after recording a received envelope and the sent ones.
    Record(Option<u32>, Rc<[u32]>),
    /// The values of the predicates in this bit mask, which all read the same components of the state.
    Predicates(u64),
}

struct ActorLearner<'a, A: SearchableActor, C, H: SearchableHistory> {
    model: &'a ActorModel<A, C, H>,
    wanted: Wanted<'a, ActorModel<A, C, H>>,
    parts: Parts<A, H>,
    scratch: Scratch<A, H>,
    /// Every id that can be the source of a message, in order.
    senders: Vec<Id>,
    queries: Vec<Query>,
    questions: HashMap<Query, Question>,
    /// The memoized message deliveries, by the ids of the recipient's local state and of the envelope.
    deliveries: HashMap<(u32, u32), Option<Entry>>,
    /// The memoized message drops, by envelope.
    drops: HashMap<u32, Entry>,
    /// The memoized timeouts, random choices and recovery, by actor index and id of its local state.
    local: HashMap<(usize, u32), Rc<[Entry]>>,
}

/// Returns the memoized form of a model, unless it has too many actors.
pub(super) fn memoize<'a, A: SearchableActor, C: 'static, H: SearchableHistory>(
    model: &'a ActorModel<A, C, H>,
    wanted: Wanted<'a, ActorModel<A, C, H>>,
    is_bounded: bool,
) -> Option<Tabling<'a>> {
    let mut parts = Parts::new(
        model.init_states().pop()?,
        model.max_crashes > 0,
        wanted.boundary.is_some(),
    );
    let sources = parts.initial.network.iter_deliverable().map(|it| it.src);
    let mut senders = Vec::from_iter(sources.chain((0..parts.actors()).map(Id::from)));
    senders.sort();
    senders.dedup();
    if parts.width > MAX_PARTS || senders.len() > 1 << SENDER_BITS {
        return None;
    }
    let mut machine = Machine::default();
    machine.is_bounded = is_bounded;
    for (bit, condition) in wanted.conditions.iter().enumerate() {
        machine.opaque |= u64::from(!matches!(condition, Condition::Partial(..))) << bit;
    }
    // The view of a node's state alone has the number `width + part`.
    let states = (0..parts.actors() as u8).map(|part| View::Class(part, part));
    machine.tables.views = (0..parts.width as u8)
        .map(View::Part)
        .chain(states)
        .collect();
    machine.tables.classes = vec![Vec::new(); parts.nodes.len()];
    parts.intern_initial(&mut machine);
    let mut learner = ActorLearner {
        scratch: Scratch::new(&parts),
        model,
        wanted,
        parts,
        senders,
        queries: Vec::new(),
        questions: HashMap::default(),
        deliveries: HashMap::default(),
        local: HashMap::default(),
        drops: HashMap::default(),
    };
    let is_lossy = model.lossy_network == LossyNetwork::Yes;
    let actors = learner.parts.actors();
    let moves = (0..actors + usize::from(is_lossy)).map(Query::Moves);
    let crashes = (0..actors)
        .filter(|_| model.max_crashes > 0)
        .map(Query::Crash);
    for query in moves.chain(crashes) {
        let question = learner.ask(query, &mut machine);
        machine.first.push(question);
    }
    Some(Tabling(Box::new(learner), machine))
}

impl<A: SearchableActor, C, H: SearchableHistory> ActorLearner<'_, A, C, H> {
    fn ask(&mut self, query: Query, machine: &mut Machine) -> Question {
        *self.questions.entry(query).or_insert_with_key(|query| {
            self.queries.push(query.clone());
            machine.tables.question()
        })
    }

    /// Returns the sort key that puts the actions of all actors into the order of `ActorModel::actions`.
    fn rank(&self, action: &Action<A>) -> u16 {
        let (kind, sender) = match action {
            ActorModelAction::Drop(Envelope { src, .. }) => (0, Some(src)),
            ActorModelAction::Deliver { src, .. } => (1, Some(src)),
            ActorModelAction::Timeout(..) => (2, None),
            ActorModelAction::Crash(_) => (3, None),
            ActorModelAction::Recover(_) => (4, None),
            ActorModelAction::SelectRandom { .. } => (5, None),
        };
        let sender = sender.map_or(0, |id| self.senders.partition_point(|other| other < id));
        kind << SENDER_BITS | sender as u16
    }

    /// Runs an actor's handler for an action, and memoizes the action's effects. Returns `None` if it is disabled.
    fn execute(
        &mut self,
        actor: usize,
        node: Node,
        action: &Action<A>,
        received: Option<u32>,
        machine: &mut Machine,
    ) -> Option<Entry> {
        // This also names the kind of a disabled action, so that reports can say that it was never taken.
        let (kind, instance) = (self.wanted.classify)(None, action);
        let parts = &mut self.parts;
        let reaction = react(
            &self.model.actors[actor],
            &parts.states[actor][node.state],
            parts.runtimes[actor][node.runtime].clone(),
            action,
            parts.is_ordered(),
        )?;
        let (next, sent) = parts.intern_reaction(actor, reaction);
        let sent_to = |part| {
            sent.iter()
                .copied()
                .filter(|it| parts.recipient(*it) == part)
                .collect::<Vec<_>>()
        };
        let inboxes = Vec::from_iter((0..=parts.actors()).map(sent_to));
        let mut changes = vec![(
            actor as u8,
            NewValue::Value(parts.node(actor, next, machine)),
        )];
        let mut change = |part: usize, becomes| changes.push((part as u8, becomes));
        for (owner, inbox) in inboxes.into_iter().enumerate() {
            let taken = received.filter(|_| owner == actor && self.parts.delivery_part.is_none());
            if taken.is_some() || !inbox.is_empty() {
                let query = Query::Post(owner, taken, inbox.into());
                change(
                    self.parts.actors() + owner,
                    NewValue::Answer(self.ask(query, machine)),
                );
            }
        }
        if let Some(part) = self.parts.history_part
            && (received.is_some() || !sent.is_empty())
        {
            let query = Query::Record(received, sent);
            change(part, NewValue::Answer(self.ask(query, machine)));
        }
        if let Some(part) = self.parts.delivery_part.filter(|_| received.is_some()) {
            change(
                part,
                NewValue::Value(self.parts.deliveries.intern(received)),
            );
        }
        let more = match action {
            ActorModelAction::Crash(_) => Some(1),
            ActorModelAction::Recover(_) => Some(-1),
            _ => None,
        };
        if let Some((part, more)) = self.parts.crashes_part.zip(more) {
            change(
                part,
                NewValue::Answer(self.ask(Query::Crashed(more), machine)),
            );
        }
        let label = machine.labels.label(instance);
        Some(self.add_move(action, (kind, label), &changes, machine))
    }

    fn add_move(
        &self,
        action: &Action<A>,
        (kind, label): (u16, u32),
        changes: &[(u8, NewValue)],
        machine: &mut Machine,
    ) -> Entry {
        let rank = self.rank(action);
        Entry::Move(machine.add_move(&Move {
            kind,
            label,
            rank,
            changes,
            later: None,
        }))
    }

    fn delivery(
        &mut self,
        actor: usize,
        node: u32,
        envelope: u32,
        machine: &mut Machine,
    ) -> Option<Entry> {
        if let Some(known) = self.deliveries.get(&(node, envelope)) {
            return *known;
        }
        let Envelope { src, dst, msg } = self.parts.envelopes[envelope].clone();
        let action = ActorModelAction::Deliver { src, dst, msg };
        let entry = self.execute(
            actor,
            self.parts.nodes[actor][node],
            &action,
            Some(envelope),
            machine,
        );
        *self.deliveries.entry((node, envelope)).or_insert(entry)
    }

    fn loss(&mut self, owner: usize, envelope: u32, machine: &mut Machine) -> Entry {
        if let Some(known) = self.drops.get(&envelope) {
            return *known;
        }
        let action = ActorModelAction::Drop(self.parts.envelopes[envelope].clone());
        let question = self.ask(Query::Post(owner, Some(envelope), Rc::new([])), machine);
        let change = (
            (self.parts.actors() + owner) as u8,
            NewValue::Answer(question),
        );
        let class = self.wanted.kind_and_label(None, &action, machine);
        let entry = self.add_move(&action, class, &[change], machine);
        *self.drops.entry(envelope).or_insert(entry)
    }

    /// Returns an actor's memoized timeouts and random choices, or its recovery if it has crashed.
    fn local_moves(&mut self, actor: usize, number: u32, machine: &mut Machine) -> Rc<[Entry]> {
        if let Some(known) = self.local.get(&(actor, number)) {
            return Rc::clone(known);
        }
        let node = self.parts.nodes[actor][number];
        let (id, runtime) = (Id::from(actor), &self.parts.runtimes[actor][node.runtime]);
        let mut actions = spontaneous_actions::<A>(id, runtime);
        actions.extend(runtime.is_crashed.then_some(ActorModelAction::Recover(id)));
        let moves = actions
            .iter()
            .filter_map(|it| self.execute(actor, node, it, None, machine));
        let moves = moves.collect();
        Rc::clone(self.local.entry((actor, number)).or_insert(moves))
    }

    /// Returns an actor's memoized crash action, or `None` if it has already crashed.
    fn crash(&mut self, actor: usize, number: u32, machine: &mut Machine) -> Option<Entry> {
        let node = self.parts.nodes[actor][number];
        let runs = !self.parts.runtimes[actor][node.runtime].is_crashed;
        let action = runs.then_some(ActorModelAction::Crash(actor.into()))?;
        self.execute(actor, node, &action, None, machine)
    }

    /// Returns the memoized deliveries and drops from one inbox, followed by the local actions of its actor, if it has
    /// one.
    fn moves(&mut self, owner: usize, row: &[u32], machine: &mut Machine) -> Vec<Entry> {
        let (number, mut moves) = (row[self.parts.actors() + owner], Vec::new());
        let (is_actor, mut last) = (owner < self.parts.actors(), None);
        for index in 0..self.parts.inboxes[owner][number].len() {
            let envelope = self.parts.inboxes[owner][number][index];
            let link = |it| (self.parts.envelopes[it].src, self.parts.envelopes[it].dst);
            let is_queued = |before| {
                before == envelope || self.parts.is_ordered() && link(before) == link(envelope)
            };
            if last.replace(envelope).is_some_and(is_queued) {
                continue;
            }
            if self.model.lossy_network == LossyNetwork::Yes {
                moves.push(self.loss(owner, envelope, machine));
            }
            if is_actor {
                moves.extend(self.delivery(owner, row[owner], envelope, machine));
            }
        }
        if is_actor {
            moves.extend(&*self.local_moves(owner, row[owner], machine));
        }
        moves
    }

    fn record(&mut self, history: u32, received: Option<u32>, sent: &[u32]) -> u32 {
        let (model, mut next) = (self.model, None);
        let received = received.iter().map(|number| (model.record_msg_in, number));
        for (record, number) in received.chain(sent.iter().map(|it| (model.record_msg_out, it))) {
            let &Envelope { src, dst, ref msg } = &self.parts.envelopes[*number];
            let last = next.as_ref().unwrap_or(&self.parts.histories[history]);
            next = record(&model.cfg, last, Envelope { src, dst, msg }).or(next);
        }
        next.map_or(history, |next| self.parts.histories.intern(next))
    }

    /// Returns the indices of the state values (the history and the actors' states) that key a memoized predicate's
    /// result.
    fn views(
        &self,
        condition: &Condition<ActorModel<A, C, H>>,
    ) -> impl Iterator<Item = usize> + use<A, C, H> {
        let reads = if let Condition::Partial(_, reads) = condition {
            *reads
        } else {
            0
        };
        let history = self.parts.history_part.filter(|_| reads & HISTORY != 0);
        let actors = if reads & STATES != 0 {
            self.parts.actors()
        } else {
            0
        };
        history
            .into_iter()
            .chain(self.parts.width..self.parts.width + actors)
    }

    /// Decodes the state `row`, and returns the values of the predicates in `bits` as a bit mask.
    fn evaluate(&mut self, row: &[u32], bits: u64) -> u64 {
        let state = self.scratch.load_states_and_history(&self.parts, row);
        let conditions = self.wanted.conditions.iter().zip(0..);
        let conditions = conditions.filter(|(_, bit)| bits >> bit & 1 == 1);
        conditions
            .map(|(it, bit)| u64::from(it.holds(self.model, state)) << bit)
            .sum()
    }
}

impl<A: SearchableActor, C, H: SearchableHistory> Learner for ActorLearner<'_, A, C, H> {
    fn width(&self) -> usize {
        self.parts.width
    }

    fn initial(&mut self, _: &mut Machine) -> Vec<u32> {
        vec![0; self.parts.width]
    }

    fn learn(&mut self, Missing { question, row }: &Missing, machine: &mut Machine) {
        let actors = self.parts.actors();
        let crashes = || self.parts.crashes_part.expect("actors may crash");
        let (answer, part) = match self.queries[*question as usize].clone() {
            Query::Moves(owner) => {
                let moves = self.moves(owner, row, machine);
                let (list, views) = (
                    machine.add_list(&moves),
                    [owner as u8, (actors + owner) as u8],
                );
                return machine.tables.learn(
                    *question,
                    row,
                    &views[usize::from(owner == actors)..],
                    list,
                );
            }
            Query::Crash(actor) => {
                let views = [crashes() as u8, actor as u8];
                let may_crash = (row[crashes()] as usize) < self.model.max_crashes;
                let crash = may_crash.then(|| self.crash(actor, row[actor], machine));
                let list = machine.add_list(crash.flatten().as_slice());
                return machine.tables.learn(
                    *question,
                    row,
                    &views[..1 + usize::from(may_crash)],
                    list,
                );
            }
            Query::Crashed(more) => (row[crashes()].wrapping_add_signed(more), crashes()),
            Query::Post(owner, taken, sent) => {
                let mut inbox = self.parts.inboxes[owner][row[actors + owner]].to_vec();
                if let Some(index) = inbox.iter().position(|it| Some(*it) == taken) {
                    inbox.remove(index);
                }
                (self.parts.inbox(owner, inbox, &sent), actors + owner)
            }
            Query::Record(received, sent) => {
                let part = self.parts.history_part.expect("only a history is recorded");
                (self.record(row[part], received, &sent), part)
            }
            Query::Predicates(bits) => {
                let views = self.views(&self.wanted.conditions[bits.trailing_zeros() as usize]);
                let views = Vec::from_iter(views.map(|view| view as u8));
                let values = machine.add_values(self.evaluate(row, bits));
                return machine.tables.learn(*question, row, &views, values);
            }
        };
        machine.tables.learn(*question, row, &[part as u8], answer);
    }

    fn narrow(&mut self, open: u64, machine: &mut Machine) {
        let parts = |it| {
            self.views(it)
                .map(|view| 1 << (view % self.parts.width))
                .sum()
        };
        let parts = Vec::from_iter(self.wanted.conditions.iter().map(parts));
        for (bits, question) in machine.group(&parts, open) {
            let is_new = question as usize == self.queries.len();
            self.queries
                .extend(is_new.then_some(Query::Predicates(bits)));
        }
    }

    fn difference(
        &mut self,
        sample: &Sample<'_>,
        open: u64,
        machine: &mut Machine,
    ) -> Option<String> {
        let (model, wanted) = (self.model, &self.wanted);
        let state = self.scratch.load(&self.parts, sample.row);
        let difference =
            sample.predicate_difference(wanted.conditions, open, |it| it.holds(model, state));
        if difference.is_some() {
            return difference;
        }
        sample.step_difference(model.next_steps(state), |action, next, row| {
            (*self.scratch.load(&self.parts, row) == next)
                .then(|| wanted.kind_and_label(None, action, machine))
        })
    }

    fn decoder(&self) -> &dyn Decoder {
        &self.parts
    }
}
