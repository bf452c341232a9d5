//! Fills the tables of the memoized search from an actor system's handlers and history functions.

use std::rc::Rc;

use foldhash::HashMap;
use stateright::Model as _;
use stateright::actor::{ActorModel, ActorModelAction, Envelope, Id, LossyNetwork};

use super::parts::{Node, Parts};
use super::reaction::{react, spontaneous_actions};
use super::scratch::Scratch;
use super::{Action, HISTORY, STATES, SearchableActor, SearchableHistory};
use crate::model::{Condition, Tabling, Wanted};
use crate::search::memo::{
    Becomes, Decoder, Entry, Learner, MAX_PARTS, Machine, Missing, Move, Question, Sample, View,
};

/// The bits of a [rank](Move::rank) that order senders. The kind of action is above them.
const SENDER_BITS: u32 = 13;

/// The meaning of a question.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Query {
    /// The moves of the node in this part.
    Moves(usize),
    /// The crash of this actor, if it runs and another one may crash.
    Crash(usize),
    /// The environment with this many more crashed actors.
    Crashed(i32),
    /// The node in this part, with these envelopes added to its inbox.
    Post(usize, Rc<[u32]>),
    /// The history after a received envelope and some sent ones.
    Record(Option<u32>, Rc<[u32]>),
    /// The values of these predicates, which read the same components.
    Predicates(u64),
}

/// The effect of an action, whatever else is in flight.
struct Effect {
    kind: u16,
    label: u32,
    rank: u16,
    state: u32,
    runtime: u32,
    /// The envelopes that the actor sends to itself.
    echoes: Vec<u32>,
    /// The changes of other parts.
    changes: Vec<(u8, Becomes)>,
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
    /// By the recipient's state and runtime, and the envelope.
    deliveries: HashMap<(u32, u32, u32), Option<Rc<Effect>>>,
    /// The effects of timeouts, random choices and recovery, by actor, state and runtime.
    local: HashMap<(usize, u32, u32), Rc<[Effect]>>,
    /// By actor, state and runtime.
    crashes: HashMap<(usize, u32, u32), Option<Rc<Effect>>>,
    /// Inboxes without the envelope at an index, and with the envelopes of a [`Query::Post`]. Many nodes share one.
    taken: HashMap<(u32, u32), u32>,
    posted: HashMap<(u32, Question), u32>,
    changes: Vec<(u8, Becomes)>,
}

/// Returns the memoized form of a model, unless it has too many actors.
pub(super) fn memoize<'a, A: SearchableActor, C: 'static, H: SearchableHistory>(
    model: &'a ActorModel<A, C, H>,
    wanted: Wanted<'a, ActorModel<A, C, H>>,
    is_bounded: bool,
) -> Option<Tabling<'a>> {
    let mut parts = Parts::new(model.init_states().pop()?, wanted.boundary.is_some());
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
    let states = (0..=parts.actors() as u8).map(|part| View::Class(part, part));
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
        crashes: HashMap::default(),
        taken: HashMap::default(),
        posted: HashMap::default(),
        changes: Vec::new(),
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

    /// Returns a rank by which the actions of all nodes merge into the order of `ActorModel::actions`.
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

    /// Executes an action of an actor. Returns `None` if it is disabled.
    fn effect(
        &mut self,
        actor: usize,
        node: Node,
        action: &Action<A>,
        received: Option<u32>,
        machine: &mut Machine,
    ) -> Option<Effect> {
        // This also names the kind of a disabled action, so that reports can say that it was never taken.
        let (kind, instance) = (self.wanted.classify)(action);
        let parts = &mut self.parts;
        let reaction = react(
            &self.model.actors[actor],
            &parts.states[actor][node.state],
            parts.runtimes[actor][node.runtime].clone(),
            action,
            parts.is_ordered(),
        )?;
        let sent = reaction.sent.into_iter();
        let sent: Rc<[u32]> = sent.map(|it| parts.envelopes.intern(it)).collect();
        let sent_to = |part| {
            sent.iter()
                .copied()
                .filter(|it| parts.recipient(*it) == part)
                .collect::<Vec<_>>()
        };
        let mut inboxes = Vec::from_iter((0..=parts.actors()).map(sent_to));
        let mut effect = Effect {
            kind,
            label: machine.labels.label(instance),
            state: parts.states[actor].intern(reaction.state),
            runtime: parts.runtimes[actor].intern(reaction.runtime),
            rank: self.rank(action),
            echoes: std::mem::take(&mut inboxes[actor]),
            changes: Vec::new(),
        };
        let mut change = |part: usize, becomes| effect.changes.push((part as u8, becomes));
        for (part, inbox) in inboxes.into_iter().enumerate() {
            if !inbox.is_empty() {
                let query = Query::Post(part, inbox.into());
                change(part, Becomes::Answer(self.ask(query, machine)));
            }
        }
        if let Some(part) = self.parts.history_part
            && (received.is_some() || !sent.is_empty())
        {
            let query = Query::Record(received, sent);
            change(part, Becomes::Answer(self.ask(query, machine)));
        }
        if let Some(part) = self.parts.delivery_part.filter(|_| received.is_some()) {
            change(part, Becomes::Value(self.parts.deliveries.intern(received)));
        }
        if let ActorModelAction::Crash(_) | ActorModelAction::Recover(_) = action {
            let more = if let ActorModelAction::Crash(_) = action {
                1
            } else {
                -1
            };
            // A recovery may have posted to the environment.
            change(
                self.parts.actors(),
                Becomes::Then(self.ask(Query::Crashed(more), machine)),
            );
        }
        Some(effect)
    }

    fn delivery(
        &mut self,
        actor: usize,
        node: Node,
        envelope: u32,
        machine: &mut Machine,
    ) -> Option<Rc<Effect>> {
        let key = (node.state, node.runtime, envelope);
        if let Some(known) = self.deliveries.get(&key) {
            return known.clone();
        }
        let Envelope { src, dst, msg } = self.parts.envelopes[envelope].clone();
        let action = ActorModelAction::Deliver { src, dst, msg };
        let effect = self.effect(actor, node, &action, Some(envelope), machine);
        self.deliveries
            .entry(key)
            .or_insert(effect.map(Rc::new))
            .clone()
    }

    /// Returns the effects of an actor's timeouts and random choices, or of its recovery.
    fn local_effects(&mut self, actor: usize, node: Node, machine: &mut Machine) -> Rc<[Effect]> {
        let key = (actor, node.state, node.runtime);
        if let Some(known) = self.local.get(&key) {
            return Rc::clone(known);
        }
        let (id, runtime) = (Id::from(actor), &self.parts.runtimes[actor][node.runtime]);
        let mut actions = spontaneous_actions::<A>(id, runtime);
        actions.extend(runtime.is_crashed.then_some(ActorModelAction::Recover(id)));
        let effects = actions
            .iter()
            .filter_map(|it| self.effect(actor, node, it, None, machine));
        let effects = effects.collect();
        Rc::clone(self.local.entry(key).or_insert(effects))
    }

    /// Lists the crash of a node.
    fn crash(&mut self, actor: usize, node: Node, machine: &mut Machine) -> Option<Entry> {
        let key = (actor, node.state, node.runtime);
        if !self.crashes.contains_key(&key) {
            let runs = !self.parts.runtimes[actor][node.runtime].is_crashed;
            let action = runs.then_some(ActorModelAction::Crash(actor.into()));
            let effect = action.and_then(|action| self.effect(actor, node, &action, None, machine));
            self.crashes.insert(key, effect.map(Rc::new));
        }
        let effect = self.crashes[&key].clone()?;
        Some(self.add_move(actor, node, &effect, None, machine))
    }

    /// Adds the move of an effect on a node, whose envelope at the index `taken` leaves the network.
    fn add_move(
        &mut self,
        part: usize,
        node: Node,
        effect: &Effect,
        taken: Option<usize>,
        machine: &mut Machine,
    ) -> Entry {
        let (parts, mut inbox) = (&mut self.parts, node.inbox);
        if let Some(index) = taken {
            inbox = *self.taken.entry((inbox, index as u32)).or_insert_with(|| {
                let old = &parts.inboxes[inbox];
                parts
                    .inboxes
                    .intern([&old[..index], &old[index + 1..]].concat().into())
            });
        }
        if !effect.echoes.is_empty() {
            inbox = parts.inbox(parts.inboxes[inbox].to_vec(), &effect.echoes);
        }
        let (state, runtime) = (effect.state, effect.runtime);
        let next = parts.node(
            part,
            Node {
                state,
                runtime,
                inbox,
            },
            machine,
        );
        self.changes.clear();
        self.changes.push((part as u8, Becomes::Value(next)));
        self.changes.extend(&effect.changes);
        Entry::Move(machine.add_move(&Move {
            kind: effect.kind,
            label: effect.label,
            rank: effect.rank,
            changes: &self.changes,
            later: None,
        }))
    }

    /// Lists the moves of a node.
    fn moves(&mut self, part: usize, node: Node, machine: &mut Machine) -> Vec<Entry> {
        let (inbox, mut moves) = (self.parts.inboxes[node.inbox].clone(), Vec::new());
        let is_actor = part < self.parts.actors();
        for (index, envelope) in inbox.iter().copied().enumerate() {
            let link = |number| {
                (
                    self.parts.envelopes[number].src,
                    self.parts.envelopes[number].dst,
                )
            };
            let is_queued = |before| {
                before == envelope || self.parts.is_ordered() && link(before) == link(envelope)
            };
            if inbox[..index].last().copied().is_some_and(is_queued) {
                continue;
            }
            if self.model.lossy_network == LossyNetwork::Yes {
                let action = ActorModelAction::Drop(self.parts.envelopes[envelope].clone());
                let (kind, label) = self.wanted.kind_and_label(&action, machine);
                let effect = Effect {
                    kind,
                    label,
                    rank: self.rank(&action),
                    state: node.state,
                    runtime: node.runtime,
                    echoes: Vec::new(),
                    changes: Vec::new(),
                };
                moves.push(self.add_move(part, node, &effect, Some(index), machine));
            }
            if is_actor && let Some(effect) = self.delivery(part, node, envelope, machine) {
                let taken = self.parts.delivery_part.is_none().then_some(index);
                moves.push(self.add_move(part, node, &effect, taken, machine));
            }
        }
        if is_actor {
            for effect in self.local_effects(part, node, machine).iter() {
                moves.push(self.add_move(part, node, effect, None, machine));
            }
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

    /// Returns the views that a memoized predicate reads.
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

    /// Evaluates memoized predicates.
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
        let environment = self.parts.actors();
        let node = |learner: &Self, part: usize| learner.parts.nodes[part][row[part]];
        let (answer, part) = match self.queries[*question as usize].clone() {
            Query::Moves(part) => {
                let moves = self.moves(part, node(self, part), machine);
                (machine.add_list(&moves), part)
            }
            Query::Crash(actor) => {
                let may_crash = (node(self, environment).state as usize) < self.model.max_crashes;
                let crash = may_crash.then(|| self.crash(actor, node(self, actor), machine));
                let list = machine.add_list(crash.flatten().as_slice());
                let views = [self.parts.width + environment, actor].map(|view| view as u8);
                return (machine.tables).learn(
                    *question,
                    row,
                    &views[..1 + usize::from(may_crash)],
                    list,
                );
            }
            Query::Crashed(more) => {
                let mut next = node(self, environment);
                next.state = next.state.wrapping_add_signed(more);
                (self.parts.node(environment, next, machine), environment)
            }
            Query::Post(part, sent) => {
                let mut next = node(self, part);
                let parts = &mut self.parts;
                let post = || parts.inbox(parts.inboxes[next.inbox].to_vec(), &sent);
                next.inbox = *self
                    .posted
                    .entry((next.inbox, *question))
                    .or_insert_with(post);
                (self.parts.node(part, next, machine), part)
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
        difference.or(
            sample.step_difference(model.next_steps(state), |action, next, row| {
                (*self.scratch.load(&self.parts, row) == next)
                    .then(|| wanted.kind_and_label(action, machine))
            }),
        )
    }

    fn decoder(&self) -> &dyn Decoder {
        &self.parts
    }
}
