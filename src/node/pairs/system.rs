//! The facts of a cluster, and the moves of single nodes between them.
//!
//! A *fact* is a local state of a node, or a message in flight. A *move* is a whole step of the cluster model's
//! [`Adapter`], with its random choices. A crash and the restart after it are one move.

use std::sync::Arc;

use concord_checker::cluster::{
    self, ClusterBounds, Effect, Links, Protocol as _, call_of, letter,
};
use concord_checker::extension::ProtocolExtension as _;
use fixedbitset::FixedBitSet;
use foldhash::HashMap;
use foldhash::fast::RandomState;
use indexmap::IndexSet;

use super::Unproved;
use super::defects::{self, Defect};
use crate::cluster::{Adapter, Call, Disk, Machine, Message, Phase, Tick};
use crate::json::Json;
use crate::step::{self, Timer};

/// The maximum number of new states to which repetitions of one input lead, before they count as endless.
const MAX_REPETITIONS: usize = 64;
/// The maximum number of inputs on the first path to a local state.
const MAX_DEPTH: usize = 512;
const MAX_FACTS: usize = 100_000;
const MAX_MOVES: usize = 2_000_000;

/// The index of a fact.
pub(super) type Fact = usize;

/// A node between two steps.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Local {
    pub(super) node: usize,
    machine: Machine,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum Meaning {
    Local(Local),
    Message { from: usize, to: usize, body: Json },
}

/// The cause of a move.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Input {
    /// Makes the call with this token.
    Call(u32),
    /// Fires the timer with this index among those that can fire in the local state.
    Timer(usize),
    Receive(Fact),
    Crash,
    DataLoss,
}

/// One outcome of an input.
#[derive(Default)]
pub(super) struct Move {
    pub(super) after: Fact,
    pub(super) sends: Vec<Fact>,
    /// The tokens of the calls that get a reply.
    pub(super) replies: Vec<u32>,
    /// The input of the handler with all its choices, and the number of options of each, if it has made any.
    pub(super) choices: Option<Box<(step::Input, Vec<u8>)>>,
    /// The timers whose durations start again.
    pub(super) resets: Vec<Option<String>>,
}

/// A step that may still need choices.
#[derive(Clone)]
struct Partial {
    local: Local,
    effects: Vec<Effect<Adapter>>,
    options: Vec<u8>,
    /// The last input to the node, with the machine that got it.
    last: Option<(Machine, step::Input)>,
}

pub(super) struct System {
    pub(super) adapter: Adapter,
    pub(super) bounds: ClusterBounds<Adapter>,
    facts: IndexSet<Meaning, RandomState>,
    /// The local states of each node.
    pub(super) states: Vec<FixedBitSet>,
    /// The messages to each node.
    pub(super) inboxes: Vec<FixedBitSet>,
    moves: HashMap<(Fact, Input), Arc<[Move]>>,
}

impl Local {
    pub(super) fn view(&self) -> Option<&Json> {
        self.machine.state.as_ref()?.view.as_ref()
    }

    pub(super) fn timers(&self) -> &[Timer] {
        self.machine.state.as_ref().map_or(&[], |it| &it.timers)
    }
}

impl System {
    pub(super) fn new(adapter: Adapter, bounds: ClusterBounds<Adapter>) -> Result<Self, Unproved> {
        if adapter.scenario.clients_per_node > 1 {
            return Err("it does not support `clients_per_node`".to_owned());
        }
        let nodes = Vec::from_iter(bounds.clients.iter().map(|client| client.node));
        let is_ordinary = bounds.started
            && bounds.links == Links::Concurrent
            && bounds.replicas == usize::from(adapter.count)
            && nodes.is_sorted_by(|first, second| first < second);
        if !is_ordinary {
            return Err("it supports only the cluster of a scenario".to_owned());
        }
        Ok(System {
            states: vec![FixedBitSet::new(); bounds.replicas],
            inboxes: vec![FixedBitSet::new(); bounds.replicas],
            adapter,
            bounds,
            facts: IndexSet::default(),
            moves: HashMap::default(),
        })
    }

    pub(super) fn nodes(&self) -> usize {
        self.states.len()
    }

    pub(super) fn fact_count(&self) -> usize {
        self.facts.len()
    }

    pub(super) fn local(&self, fact: Fact) -> &Local {
        match &self.facts[fact] {
            Meaning::Local(local) => local,
            Meaning::Message { .. } => unreachable!("the fact is a local state"),
        }
    }

    /// Returns the sender and the recipient of a message.
    pub(super) fn link(&self, fact: Fact) -> (usize, usize) {
        match &self.facts[fact] {
            Meaning::Message { from, to, .. } => (*from, *to),
            Meaning::Local(_) => unreachable!("the fact is a message"),
        }
    }

    /// Returns the timers that can fire in a local state.
    pub(super) fn ticks(&self, fact: Fact) -> Vec<Tick> {
        self.adapter.ticks(&self.local(fact).machine)
    }

    pub(super) fn is_faulty(&self, node: usize) -> bool {
        self.adapter.faulty_nodes() >> node & 1 == 1
    }

    /// Returns whether the call with this token exists, and a node in a local state takes it.
    pub(super) fn may_call(&self, fact: Fact, token: u32) -> bool {
        let machine = &self.local(fact).machine;
        (self.call(token)).is_some_and(|call| self.adapter.may_call(machine, call))
    }

    /// Returns the possible results of a node's first start.
    pub(super) fn starts(&mut self, node: usize) -> Result<Vec<Move>, Unproved> {
        let mut effects = Vec::new();
        let machine = self.adapter.start(node, 0, &Disk::Blank, &mut effects);
        let local = Local { node, machine };
        let partials = self.finish(Partial::new(local, effects))?.into_iter();
        partials.map(|partial| self.intern(partial)).collect()
    }

    /// Returns the moves of an input, if they have been computed.
    pub(super) fn known_moves(&self, fact: Fact, input: Input) -> Option<&Arc<[Move]>> {
        self.moves.get(&(fact, input))
    }

    /// Returns the moves of an input that is enabled in a local state. Fails if the handler does.
    pub(super) fn moves(&mut self, fact: Fact, input: Input) -> Result<Arc<[Move]>, Unproved> {
        if let Some(known) = self.known_moves(fact, input) {
            return Ok(Arc::clone(known));
        }
        let known_facts = self.facts.len();
        let moves = self.compute_moves(fact, input)?;
        if moves[0].after >= known_facts {
            self.check_repetitions(fact, input)?;
        }
        Ok(moves)
    }

    /// Fails if repetitions of an input keep leading to new states. The invariant would then grow until its time ends.
    fn check_repetitions(&mut self, first: Fact, input: Input) -> Result<(), Unproved> {
        let tick = match input {
            Input::Timer(index) => Some(self.ticks(first).swap_remove(index)),
            Input::Receive(_) => None,
            Input::Call(_) | Input::Crash | Input::DataLoss => return Ok(()),
        };
        let mut fact = self.moves[&(first, input)][0].after;
        for _ in 0..MAX_REPETITIONS {
            let index = |tick| self.ticks(fact).iter().position(|other| other == tick);
            let again = tick
                .as_ref()
                .map_or(Some(input), |it| index(it).map(Input::Timer));
            let known_facts = self.facts.len();
            match again
                .map(|again| self.compute_moves(fact, again))
                .transpose()?
            {
                Some(moves) if moves[0].after >= known_facts => fact = moves[0].after,
                _ => return Ok(()),
            }
        }
        let node = letter(self.local(first).node as u8);
        Err(match (tick, self.event(first, input)) {
            (_, Some(cluster::Event::Deliver { message, .. })) => {
                let message = self.adapter.message_text(&message);
                format!("every duplicate of {message} changes {node}")
            }
            (tick, _) => {
                let timer = tick.map(|tick| self.adapter.tick_text(&tick));
                format!("every {} changes {node}", timer.unwrap_or_default())
            }
        })
    }

    fn compute_moves(&mut self, fact: Fact, input: Input) -> Result<Arc<[Move]>, Unproved> {
        if self.facts.len() > MAX_FACTS || self.moves.len() > MAX_MOVES {
            return Err("the nodes have too many states and messages".to_owned());
        }
        let mut partial = Partial::new(self.local(fact).clone(), Vec::new());
        let Local { node, machine } = &mut partial.local;
        match self.event(fact, input) {
            Some(event) => self.step(&mut partial, event),
            None if input == Input::Crash && defects::has(Defect::CrashKeepsMemory) => {}
            None => {
                let old = self.adapter.disk(machine);
                let disk = match input {
                    Input::Crash => old,
                    _ => &self.adapter.replace_disk(old, Disk::Blank),
                };
                *machine = self.adapter.start(*node, 1, disk, &mut partial.effects);
            }
        }
        let partials = self.finish(partial)?.into_iter();
        let moves = partials.map(|partial| self.intern(partial));
        let moves = moves.collect::<Result<_, _>>()?;
        let moves = self.moves.entry((fact, input)).or_insert(moves);
        Ok(Arc::clone(moves))
    }

    fn call(&self, token: u32) -> Option<&Call> {
        let (client, index) = call_of(token);
        self.bounds.clients[client].calls.get(index)
    }

    /// Returns the event of an input, or `None` for a fault.
    fn event(&self, fact: Fact, input: Input) -> Option<cluster::Event<Adapter>> {
        match input {
            Input::Call(token) => {
                let call = self.call(token).expect("the call exists").clone();
                Some(cluster::Event::Call { token, call })
            }
            Input::Timer(index) => Some(cluster::Event::Tick(self.ticks(fact).swap_remove(index))),
            Input::Receive(message) => match &self.facts[message] {
                Meaning::Message { from, body, .. } => Some(cluster::Event::Deliver {
                    from: *from,
                    message: Message::new(body.clone()),
                }),
                Meaning::Local(_) => unreachable!("the fact is a message"),
            },
            Input::Crash | Input::DataLoss => None,
        }
    }

    fn step(&self, partial: &mut Partial, event: cluster::Event<Adapter>) {
        let machine = &mut partial.local.machine;
        let input = crate::cluster::input(event.clone());
        partial.last = input.map(|input| (machine.clone(), input));
        self.adapter.step(machine, event, &mut partial.effects);
    }

    /// Completes a step with every offered operation and every result of its choices.
    fn finish(&self, partial: Partial) -> Result<Vec<Partial>, Unproved> {
        let mut finished = Vec::new();
        let mut unfinished = vec![partial];
        while let Some(mut partial) = unfinished.pop() {
            match &partial.local.machine.phase {
                Phase::Idle => {
                    finished.push(partial);
                    continue;
                }
                Phase::Failed(_) => {
                    let node = letter(partial.local.node as u8);
                    let input = partial.last.map(|(_, input)| input.to_string());
                    let input = input.unwrap_or_else(|| "start".to_owned());
                    return Err(format!("{node} may fail on `{input}`"));
                }
                Phase::Choosing(_, options, _) => partial.options.push(*options),
                Phase::Starting | Phase::Offering(_) => {}
            }
            if finished.len() > MAX_FACTS {
                return Err("a step has too many outcomes".to_owned());
            }
            for tick in self.adapter.ticks(&partial.local.machine).into_iter().rev() {
                let mut next = partial.clone();
                self.step(&mut next, cluster::Event::Tick(tick));
                unfinished.push(next);
            }
        }
        Ok(finished)
    }

    /// Applies the effects of a finished step, and numbers its facts.
    fn intern(&mut self, partial: Partial) -> Result<Move, Unproved> {
        let node = partial.local.node;
        let mut result = Move::default();
        for effect in partial.effects {
            match effect {
                Effect::Send { to, message } => {
                    let body = message.body;
                    let from = node;
                    let (fact, _) = self.facts.insert_full(Meaning::Message { from, to, body });
                    self.inboxes[to].grow_and_insert(fact);
                    result.sends.push(fact);
                }
                Effect::Reply { token, .. } => result.replies.push(token),
                Effect::Broadcast(_) => unreachable!("the adapter sends each message by itself"),
                Effect::Write(_) | Effect::Sync => {}
            }
        }
        if let Some((machine, input)) = partial.last {
            if partial
                .local
                .timers()
                .iter()
                .any(|it| it.duration.is_some())
            {
                let step = self.adapter.step_of(&machine, input.clone());
                result.resets = self.adapter.table.react(&step).answer.resets.clone();
            }
            result.choices = (!partial.options.is_empty()).then(|| (input, partial.options).into());
        }
        let (fact, is_new) = self.facts.insert_full(Meaning::Local(partial.local));
        if is_new {
            self.states[node].grow_and_insert(fact);
            check_finite(self.local(fact))?;
        }
        result.after = fact;
        Ok(result)
    }
}

/// Fails if a new local state is a sign of infinitely many.
fn check_finite(local: &Local) -> Result<(), Unproved> {
    let state = local
        .machine
        .state
        .as_ref()
        .expect("the start has finished");
    if !state.is_identified() {
        return Err("the node has neither a snapshot nor a key".to_owned());
    }
    if state.origin().history().len() > MAX_DEPTH {
        return Err(format!(
            "the state of {} keeps growing",
            letter(local.node as u8)
        ));
    }
    Ok(())
}

impl Partial {
    fn new(local: Local, effects: Vec<Effect<Adapter>>) -> Self {
        Partial {
            local,
            effects,
            options: Vec::new(),
            last: None,
        }
    }
}
