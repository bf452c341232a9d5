//! Adapts the memoized steps of a node to the cluster model.
//!
//! A step of the model is deterministic. So a node that needs a random choice, or an operation to be picked, waits in a
//! separate [`Phase`], and each option is a [`Tick`].

use std::fmt::{self, Debug};
use std::sync::Arc;
use std::time::Duration;

use concord_checker::cluster::{
    self, Action, Cause, Effect, Packet, Protocol, Seen, State, call_of, letter,
};
use concord_checker::extension::ProtocolExtension;
use concord_logs::history::Model as DataType;
use concord_search::model::{Deepening, Mark, MarkKind};
use concord_search::omission::Omission;
use concord_search::readable;
use concord_search::restriction::Restriction;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::clocks::{Clock, Clocks, MILLION};
use crate::connections::{Move, MoveKind, Traffic, UNDECLARED};
use crate::json::{Json, stable_hash};
use crate::operations::Operations;
use crate::properties::{CLOCK_DRIFT, UNMERGED};
use crate::questions::{Asked, LastStep};
use crate::scenario::stem;
use crate::sightings::Sightings;
use crate::step::{Event, Failure, Input, Status, Timer};
use crate::table::{NodeState, Step, Table, inputs};
use crate::timer_coverage::TimerCoverage;
use crate::{Model, Scenario, paths};

/// The maximum number of consecutive firings of a timer at a node that reports neither `state` nor `key`.
const MAX_FIRINGS: usize = 50;
/// The maximum number of states of a search with drift or without merges that follows the first one.
const MAX_PARTIAL_STATES: usize = 200_000;
/// The maximum number of states of the search without merges, if a property reads the messages in flight. It is small
/// because the copies of a heartbeat make each state larger than the last. Walks continue that search.
const MAX_COPYING_STATES: usize = 500;
/// The name of the only crash point within a step: after the state is saved, and before any message is sent.
const CRASH_POINT: &str = "crash_write";

/// The protocol of a cluster of [`Node`](crate::Node)s.
#[derive(Clone)]
pub struct Adapter {
    pub(crate) table: Arc<Table>,
    pub(crate) scenario: Scenario,
    pub(crate) count: u8,
    /// Whether the nodes run on the simplified network, on which earlier releases saved their counterexamples.
    pub(crate) is_simplified: bool,
    /// The number of calls that any nodes may take, unless the scenario lists each node's calls.
    pub(crate) max_calls: Option<usize>,
    /// Each of those calls.
    pub(crate) any_call: Call,
    /// Whether a property reads [`Ghost::operations`]. Recording them enlarges the state space.
    pub(crate) records_operations: bool,
    /// Whether a property also reads the session of each operation.
    pub(crate) records_sessions: bool,
    /// The data type of the views, if a property reads [`Ghost::sightings`].
    pub(crate) sighted_type: Option<DataType>,
    /// Whether a property reads [`Ghost::has_unknown_outcome`].
    pub(crate) records_unknown_outcomes: bool,
    /// Whether retransmissions are merged.
    pub(crate) merges: bool,
    /// See [`Step::reverses_ids`].
    pub(crate) reverses_ids: bool,
    pub(crate) has_connections: bool,
    pub(crate) timer_coverage: Arc<TimerCoverage>,
    /// The questions about nodes in Rust.
    pub(crate) questions: Option<Arc<dyn Asked>>,
    /// Whether a question reads [`Ghost::last_step`].
    pub(crate) records_steps: bool,
}

/// A running node.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub struct Machine {
    node: u8,
    /// The node's state, or `None` until its start has finished.
    pub(crate) state: Option<NodeState>,
    pub(crate) disk: Disk,
    pub(crate) phase: Phase,
    /// The stem of each bounded timer that has fired since the start, once for each firing, sorted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    firings: Vec<String>,
}

/// The part of a node that survives a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub enum Disk {
    Blank,
    Durable(Json),
    /// The whole state of a node that reports no `durable` part, and discards its volatile state itself at a restart.
    Whole(NodeState),
    /// One of the other disks, and the positive number of fresh ids that the node has drawn. No fault erases that number.
    WithIds(Box<Disk>, u32),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) enum Phase {
    Idle,
    /// The node is about to take its first start, as a step that a crash can cut short.
    Starting,
    /// The node waits for the checker to pick one of its `ops` as the client call with this id.
    Offering(u32),
    /// The node waits for a random choice. Holds the input being handled, the number of options, and whether the input
    /// is a repeatable message.
    Choosing(Input, u8, bool),
    Failed(Failure),
}

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Message {
    pub(crate) body: Json,
    /// Whether a timer's handler sent the message. Only the simplified network reads this.
    by_timer: bool,
    /// Whether the message can be sent any number of times: by a timer, or in response to such a message, in a step
    /// that leaves the sender unchanged. It is set only where such messages are merged.
    pub(crate) is_repeated: bool,
}

impl Message {
    pub(crate) fn new(body: Json) -> Self {
        Message {
            body,
            by_timer: false,
            is_repeated: false,
        }
    }
}

/// A call of a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    Body(Json),
    /// A call that the checker picks among the operations that the node offers in `ops`.
    Offered,
}

/// A step that a node takes on its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tick {
    /// A timer without a duration fires.
    Timer(Option<String>),
    /// A timer with a duration fires.
    Timeout(Option<String>),
    Operation {
        id: u32,
        body: Json,
    },
    /// Resolves a random choice: holds the pending input with the choice appended. Fairness is per input, so one
    /// handler's choice cannot stand in for another's. An input without choices ends [`Phase::Starting`].
    Choice(Input),
    /// A step of a connection.
    Connection(Move),
}

impl Tick {
    /// Returns whether a fair execution takes the tick if it is possible infinitely often.
    pub(crate) fn is_fair(&self) -> bool {
        match self {
            Tick::Connection(taken) => taken.kind.is_fair(),
            // A timer with a duration need not fire if it is restarted or cancelled instead.
            Tick::Timeout(_) => false,
            _ => true,
        }
    }
}

/// The state that belongs to no node.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize)]
pub struct Ghost {
    pub(crate) operations: Operations,
    /// The digests of saved states omit this field and the next, which follow from the steps.
    #[serde(skip)]
    pub(crate) sightings: Sightings,
    /// The number of data losses so far, if sightings are recorded.
    #[serde(skip)]
    data_losses: u8,
    /// Whether a crash has abandoned a call that may or may not take effect.
    pub(crate) has_unknown_outcome: bool,
    /// Whether a handler has failed, if `quiesces` is checked. A predicate that reads both the network and the nodes would
    /// need a table of all their combinations.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_failed: bool,
    #[serde(skip_serializing_if = "Clocks::is_empty")]
    pub(crate) clocks: Clocks,
    #[serde(skip_serializing_if = "Traffic::is_empty")]
    pub(crate) traffic: Traffic,
    #[serde(skip)]
    pub(crate) last_step: LastStep,
}

type Effects = Vec<Effect<Adapter>>;

impl Adapter {
    pub(crate) fn step_of(&self, machine: &Machine, input: Input) -> Step {
        let before = match (&input.event, machine.disk.contents()) {
            (Event::Restart { .. }, Disk::Whole(state)) => Some(state.clone()),
            _ => machine.state.clone(),
        };
        Step {
            node: machine.node,
            nodes: self.count,
            before,
            input,
            reverses_ids: self.reverses_ids,
        }
    }

    /// Returns the handler's step within a transition, if it has one.
    pub(crate) fn step_seen(&self, seen: &Seen<'_, Self>) -> Option<Step> {
        match seen.cause {
            Cause::Start => {
                let machine = Machine::starting(seen.node, seen.disk_before.clone());
                Some(self.step_of(&machine, seen.disk_before.start()))
            }
            Cause::Event(event) => Some(self.step_of(seen.before?, input(event.clone())?)),
            _ => None,
        }
    }

    /// Applies an input to a node and returns the effects. The node's state is saved before any message is sent.
    fn handle(
        &self,
        machine: &mut Machine,
        input: Input,
        is_repeated: bool,
        effects: &mut Effects,
    ) {
        let step = self.step_of(machine, input);
        let reaction = self.table.react(&step);
        let answer = &reaction.answer;
        let Some(state) = &reaction.after else {
            machine.phase = match &answer.failure {
                Some(failure) => Phase::Failed(failure.clone()),
                None => Phase::Choosing(step.input, answer.choose.unwrap_or_default(), is_repeated),
            };
            return;
        };
        if !self.has_connections && !answer.commands.is_empty() {
            self.table.abort(UNDECLARED);
        }
        let by_timer = matches!(step.input.event, Event::Timer { .. });
        let is_repeated =
            (is_repeated || self.repeats(&step)) && step.before.as_ref() == Some(state);
        if !state.is_identified() {
            self.check_timer_ends(state, &step.input.event);
        }
        machine.state = Some(state.clone());
        machine.phase = Phase::Idle;
        let disk =
            (state.durable.clone()).map_or_else(|| Disk::Whole(state.clone()), Disk::Durable);
        let disk = disk.with_ids(state.fresh_ids);
        if disk != machine.disk {
            machine.disk = disk.clone();
            effects.extend([Effect::Write(disk), Effect::Sync]);
        }
        effects.extend(answer.sends.iter().map(|(to, body)| Effect::Send {
            to: usize::from(*to),
            message: Message {
                body: body.clone(),
                by_timer: by_timer && self.is_simplified,
                is_repeated,
            },
        }));
        let replies = match (&answer.replies, &step.input.event) {
            (None, Event::Call { id, .. }) => vec![(*id, Json::new(()))],
            (replies, _) => replies.clone().unwrap_or_default(),
        };
        effects.extend(
            replies
                .into_iter()
                .map(|(token, reply)| Effect::Reply { token, reply }),
        );
    }

    /// Returns whether a step is the firing of a timer that nothing bounds, so that its retransmissions must be merged.
    fn repeats(&self, step: &Step) -> bool {
        let (Event::Timer { name }, Some(before)) = (&step.input.event, &step.before) else {
            return false;
        };
        let scenario = &self.scenario;
        let has_duration = |timer: &Timer| timer.name == *name && timer.duration.is_some();
        self.is_simplified
            || scenario.fast_timers
            || before.timers.iter().any(has_duration)
                && !scenario.delays_timeouts()
                && scenario.timing().max_delay.is_none()
                && scenario.max_firings(step.node, name).is_none()
    }

    /// Returns whether any step so far has sent a retransmission, which the search may have merged.
    fn has_retransmitted(&self) -> bool {
        let memo = self.table.memo();
        memo.reactions.iter().any(|(step, reaction)| {
            self.repeats(step) && reaction.after == step.before && !reaction.answer.sends.is_empty()
        })
    }

    /// Returns whether a timer has fired as often as the scenario allows.
    pub(crate) fn is_exhausted(&self, machine: &Machine, timer: &Timer) -> bool {
        let max = self.scenario.max_firings(machine.node, &timer.name);
        max.is_some_and(|max| {
            let firings = machine.firings.iter();
            firings.filter(|fired| *fired == stem(&timer.name)).count() >= max.into()
        })
    }

    /// Updates the clocks after a transition of a node.
    fn advance(&self, ghost: &mut Ghost, seen: &Seen<'_, Self>) {
        let clocks = &mut ghost.clocks;
        let timing = self.scenario.timing();
        let node = seen.node as u8;
        let running = seen.after.filter(|after| !after.has_failed());
        let state = running.and_then(|after| after.state.as_ref());
        let timers = state.map_or(&[][..], |state| &state.timers);
        let has_durations = timers.iter().any(|timer| timer.duration.is_some());
        if clocks.is_empty() && !has_durations && timing.max_delay.is_none() {
            return;
        }
        if let Cause::Event(cluster::Event::Tick(Tick::Timeout(name))) = seen.cause {
            clocks.fire(timing, node, name);
        }
        let segments: Vec<_> = ghost.traffic.clocks().collect();
        clocks.retain_segments(&segments);
        if running.is_some_and(|after| self.is_busy(after)) {
            return;
        }
        let step = self.step_seen(seen);
        let is_start = step
            .as_ref()
            .is_some_and(|step| step.input.event == Event::Start);
        let reaction = step
            .filter(|_| has_durations)
            .and_then(|step| self.table.try_react(&step).ok());
        let resets = reaction
            .as_ref()
            .map_or(&[][..], |reaction| &reaction.answer.resets);
        let messages = seen.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } if timing.max_delay.is_some() => {
                Some(Clock::message(node, *to as u8, message))
            }
            _ => None,
        });
        let new_segments = segments.into_iter().filter(|it| !clocks.all().contains(it));
        let sends = messages.chain(new_segments.cloned()).collect();
        clocks.update(node, timers, resets, sends, is_start && seen.life == 0);
        clocks.elapse(timing);
    }

    /// Updates the sightings after a transition of a node, whose calls and replies are already recorded.
    fn observe_view(&self, ghost: &mut Ghost, seen: &Seen<'_, Self>, data_type: DataType) {
        let node = seen.node as u8;
        if let Cause::DataLoss = seen.cause {
            ghost.data_losses += 1;
            ghost.sightings.forget(node);
        }
        let before = seen.before.and_then(Machine::view);
        let after = seen.after.and_then(Machine::view);
        let operations = &ghost.operations;
        (ghost.sightings).record(data_type, operations, node, before, after);
        let has_budget = ghost.data_losses < seen.faults.data_losses;
        let may_lose_data = |node| has_budget && self.faulty_nodes() >> node & 1 == 1;
        ghost.sightings.prune(data_type, operations, may_lose_data);
    }

    fn cover_timers(&self, seen: &Seen<'_, Self>) {
        if let Cause::Event(cluster::Event::Tick(Tick::Timer(name) | Tick::Timeout(name))) =
            seen.cause
        {
            self.timer_coverage.fire(name);
        }
        // A node that has failed takes no more steps, whatever the bounds are.
        if let Some(machine) = seen.after.filter(|after| after.phase == Phase::Idle) {
            for timer in machine.state.iter().flat_map(|state| &state.timers) {
                self.timer_coverage
                    .set(timer, self.is_exhausted(machine, timer));
            }
        }
    }

    /// Aborts the check if a timer stays set forever at a node without `state` or `key`, because each firing then
    /// yields a new state.
    fn check_timer_ends(&self, first: &NodeState, event: &Event) {
        let Event::Timer { name } = event else {
            return;
        };
        let first_step = first.origin();
        if self.scenario.max_firings(first_step.node, name).is_some() {
            return;
        }
        let mut state = first.clone();
        for _ in 0..MAX_FIRINGS {
            let is_set = state.timers.iter().any(|timer| timer.name == *name);
            match is_set.then(|| self.table.react(&state.step(event.clone())).after.clone()) {
                Some(Some(next)) if !next.is_identified() => state = next,
                _ => return,
            }
        }
        self.table.abort(format_args!(
            "the search would be endless: a timer stays set, and the node has neither a snapshot nor a key\n{}\n  give it one of them, or bound the timer with `timer_firings`",
            inputs(&first_step.history())
        ))
    }
}

/// Returns a call's body with each `"$fresh"` replaced by a letter that is unique to the call's id.
pub(crate) fn with_fresh(body: &Json, id: u32) -> Json {
    let (client, index) = call_of(id);
    let mut letters = ('a'..='z').chain('A'..='Z').chain('\u{100}'..);
    // Each group of eight clients has letters for all of its 256 calls.
    let position = 8 * (client / 8 * 256 + index) + client % 8;
    body.with_fresh(letters.nth(position).expect("ids have 16 bits"))
}

/// Returns the input that an event passes to the node. A call that is yet to be picked passes none.
pub(crate) fn input(event: cluster::Event<Adapter>) -> Option<Input> {
    let event = match event {
        cluster::Event::Call {
            token,
            call: Call::Body(body),
        } => Event::Call {
            id: token,
            body: with_fresh(&body, token),
        },
        cluster::Event::Deliver { from, message } => Event::Receive {
            from: from as u8,
            body: message.body,
        },
        cluster::Event::Tick(Tick::Timer(name) | Tick::Timeout(name)) => Event::Timer { name },
        cluster::Event::Tick(Tick::Operation { id, body }) => Event::Call { id, body },
        cluster::Event::Tick(Tick::Choice(input)) => return Some(input),
        cluster::Event::Tick(Tick::Connection(taken)) => taken.input()?,
        _ => return None,
    };
    Some(event.into())
}

fn readable_status(state: &Status) -> Value {
    let mut snapshot = state.state.as_deref().cloned().unwrap_or_default();
    // A snapshot usually repeats the durable state and the timers, which are shown apart.
    if let Some(fields) = snapshot.as_object_mut() {
        fields.retain(|name, value| {
            name != "timers" && (name != "durable" || state.durable.as_deref() != Some(value))
        });
    }
    let timers = state.timers.iter().map(|timer| {
        let name = timer.name.as_deref().unwrap_or("timer");
        match timer.duration {
            Some(duration) => format!("{name} ({duration:?})"),
            None => name.to_owned(),
        }
    });
    readable::parts([
        ("view", state.view.as_ref().map(Json::text).into()),
        ("state", snapshot),
        ("timers", timers.collect()),
    ])
}

/// Returns a node's view, snapshot and timers, as reports show them.
pub(crate) fn displayed_status(status: &Status) -> Value {
    let mut memory = readable_status(status);
    // The readable form omits an empty list, which would look like null.
    if let Some(list @ Value::Array(_)) = status.state.as_deref() {
        memory["state"] = list.clone();
    }
    memory
}

impl Disk {
    /// Returns the input that starts a node from this disk.
    fn start(&self) -> Input {
        let event = match self {
            Disk::Blank => Event::Start,
            Disk::Durable(durable) => Event::Restart {
                durable: Some(durable.clone()),
            },
            Disk::Whole(_) => Event::Restart { durable: None },
            Disk::WithIds(contents, _) => contents.start().event,
        };
        Input {
            fresh_ids: self.fresh_ids(),
            ..event.into()
        }
    }

    /// Returns the disk without the number of fresh ids.
    fn contents(&self) -> &Disk {
        match self {
            Disk::WithIds(contents, _) => contents,
            _ => self,
        }
    }

    /// Returns the value that the node has saved.
    pub(crate) fn saved(&self) -> Option<&Json> {
        match self.contents() {
            Disk::Durable(durable) => Some(durable),
            _ => None,
        }
    }

    fn fresh_ids(&self) -> u32 {
        match self {
            Disk::WithIds(_, count) => *count,
            _ => 0,
        }
    }

    fn with_ids(self, count: u32) -> Disk {
        match self {
            Disk::WithIds(contents, _) => contents.with_ids(count),
            _ if count == 0 => self,
            _ => Disk::WithIds(Box::new(self), count),
        }
    }
}

impl Machine {
    fn starting(node: usize, disk: Disk) -> Self {
        Machine {
            node: node as u8,
            state: None,
            disk,
            phase: Phase::Starting,
            firings: Vec::new(),
        }
    }

    pub(crate) fn view(&self) -> Option<&Json> {
        self.state.as_ref()?.view.as_ref()
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.phase, Phase::Failed(_))
    }

    fn has_offers(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|state| !state.ops.is_empty())
    }
}

impl Protocol for Adapter {
    type Machine = Machine;
    type Disk = Disk;
    type Write = Disk;
    type Message = Message;
    type Call = Call;
    type Reply = Json;
    type Query = ();
    type Answer = ();
    type Tick = Tick;
    type Ghost = Ghost;

    fn blank(&self, _: usize) -> Disk {
        Disk::Blank
    }

    fn start(&self, node: usize, _: u8, disk: &Disk, effects: &mut Effects) -> Machine {
        let mut machine = Machine::starting(node, disk.clone());
        self.handle(&mut machine, disk.start(), false, effects);
        machine
    }

    fn disk<'a>(&self, machine: &'a Machine) -> &'a Disk {
        &machine.disk
    }

    fn apply(&self, disk: &mut Disk, write: &Disk) {
        disk.clone_from(write);
    }

    fn step(&self, machine: &mut Machine, event: cluster::Event<Self>, effects: &mut Effects) {
        let is_repeated = match &event {
            cluster::Event::Deliver { message, .. } => message.is_repeated,
            _ => matches!(machine.phase, Phase::Choosing(_, _, true)),
        };
        match &event {
            &cluster::Event::Call {
                token,
                call: Call::Offered,
            } => {
                if machine.has_offers() {
                    machine.phase = Phase::Offering(token);
                } else {
                    let reply = Json::new(());
                    effects.push(Effect::Reply { token, reply });
                }
            }
            cluster::Event::Tick(Tick::Timer(name) | Tick::Timeout(name))
                if self.scenario.max_firings(machine.node, name).is_some() =>
            {
                machine.firings.push(stem(name).to_owned());
                machine.firings.sort_unstable();
            }
            _ => {}
        }
        if let Some(input) = input(event) {
            self.handle(machine, input, is_repeated, effects);
        }
    }

    /// Assigns each distinct message its own ordered stream, because the simplified `Order::Unordered` would merge equal
    /// messages.
    fn stream(&self, message: &Message) -> u64 {
        if self.scenario.is_fifo() || !self.is_simplified {
            0
        } else {
            stable_hash(message)
        }
    }

    fn coalesces(&self, message: &Message) -> bool {
        self.merges && message.is_repeated
    }

    fn delays_timers(&self, message: &Message) -> bool {
        message.by_timer
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        self.scenario.bounds()
    }

    fn restrictions(&self) -> Vec<Restriction> {
        self.scenario.restrictions(self.table.has_durations())
    }

    fn omissions(&self) -> Vec<Omission> {
        self.timer_coverage.omissions(&self.scenario)
    }

    fn ready(&self, machine: &Machine, _: &Message) -> bool {
        machine.phase == Phase::Idle
    }

    fn may_call(&self, machine: &Machine, call: &Call) -> bool {
        machine.phase == Phase::Idle
            && (*call != Call::Offered || machine.has_offers() || self.is_simplified)
    }

    fn ticks(&self, machine: &Machine) -> Vec<Tick> {
        match (&machine.phase, &machine.state) {
            (Phase::Idle, Some(state)) => {
                let tick = |timer: &Timer| match timer.duration {
                    Some(_) => Tick::Timeout(timer.name.clone()),
                    None => Tick::Timer(timer.name.clone()),
                };
                let timers = state.timers.iter();
                timers
                    .filter(|timer| !self.is_exhausted(machine, timer))
                    .map(tick)
                    .collect()
            }
            (Phase::Starting, _) => vec![Tick::Choice(Event::Start.into())],
            (&Phase::Offering(id), Some(state)) => {
                let bodies = state.ops.iter().map(|body| with_fresh(body, id));
                bodies.map(|body| Tick::Operation { id, body }).collect()
            }
            (Phase::Choosing(input, options, _), _) => {
                let extended = |choice| {
                    let mut input = input.clone();
                    input.choices.push(choice);
                    Tick::Choice(input)
                };
                (0..*options).map(extended).collect()
            }
            _ => Vec::new(),
        }
    }

    fn is_timer(&self, tick: &Tick) -> bool {
        match tick {
            Tick::Timer(_) => true,
            // Time stops while a timer with a duration waits, so that would bound the delay of its messages.
            Tick::Timeout(_) => self.scenario.delays_timeouts(),
            Tick::Operation { .. } | Tick::Choice(_) | Tick::Connection(_) => false,
        }
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn observe(&self, ghost: &mut Ghost, seen: &Seen<'_, Self>) {
        if self.has_connections {
            self.carry(&mut ghost.traffic, &ghost.clocks, seen);
        }
        self.advance(ghost, seen);
        self.cover_timers(seen);
        ghost.has_failed |= self.scenario.quiesces && seen.after.is_some_and(Machine::has_failed);
        if self.records_unknown_outcomes {
            let is_unknown = |id: &u32| !(self.is_simplified && self.would_reply(seen, *id));
            ghost.has_unknown_outcome |= seen.abandoned.iter().any(is_unknown);
        }
        if !self.records_operations {
            return;
        }
        let operations = &mut ghost.operations;
        let session = self.records_sessions.then_some(seen.node as u8);
        match seen.cause {
            Cause::Event(cluster::Event::Call {
                token,
                call: Call::Body(body),
            }) => {
                operations.invoke(*token, with_fresh(body, *token), session);
            }
            Cause::Event(cluster::Event::Tick(Tick::Operation { id, body })) => {
                operations.invoke(*id, body.clone(), session);
            }
            Cause::DataLoss => operations.end_session(seen.node as u8),
            _ => {}
        }
        for effect in seen.effects {
            if let Effect::Reply { token, reply } = effect {
                operations.complete(*token, reply);
            }
        }
        operations.abandon(seen.abandoned);
        if let Some(data_type) = self.sighted_type {
            self.observe_view(ghost, seen, data_type);
        }
    }

    fn write_name(&self, _: &Disk) -> &'static str {
        CRASH_POINT
    }

    fn call_name(&self, _: &Call) -> &'static str {
        "call"
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Timer(_) => "timer",
            Tick::Timeout(_) => "timeout",
            Tick::Operation { .. } => "operation",
            Tick::Choice(input) if input.choices.is_empty() => "start",
            Tick::Choice(_) => "choose",
            Tick::Connection(taken) => taken.kind.name(),
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec![CRASH_POINT]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        let mut names = vec!["timer", "timeout", "operation", "choose"];
        if self.has_connections {
            // The other moves have the kinds of the steps of messages.
            names.extend([MoveKind::Break, MoveKind::Reset, MoveKind::Hangup].map(MoveKind::name));
        }
        names
    }

    fn is_optional(&self, kind: &str) -> bool {
        // The user has not asked for the default faults, and those of messages cannot strike a connection.
        let is_default = self.scenario.has_default_faults && ["duplicate", "lose"].contains(&kind);
        // Nodes that need not converge, such as generators of ids, need not exchange messages.
        let is_independent = kind == "deliver" && !self.scenario.converges;
        is_default || is_independent || kind == CRASH_POINT || self.tick_names().contains(&kind)
    }

    fn readable_disk(&self, disk: &Disk) -> Value {
        disk.saved()
            .map_or(Value::Null, |saved| Value::clone(saved))
    }

    fn readable_memory(&self, machine: &Machine) -> Value {
        machine
            .state
            .as_deref()
            .map_or(Value::Null, readable_status)
    }

    fn displayed_memory(&self, machine: &Machine) -> Value {
        machine
            .state
            .as_deref()
            .map_or(Value::Null, displayed_status)
    }

    fn readable_history(&self, ghost: &Ghost) -> Value {
        readable::parts([("replies", ghost.operations.replies().collect())])
    }

    fn view(&self, _: &Disk, machine: Option<&Machine>) -> Option<String> {
        Some(machine?.view()?.to_string())
    }

    fn message_text(&self, message: &Message) -> String {
        self.table.describe(&message.body)
    }

    fn call_text(&self, call: &Call) -> String {
        match call {
            Call::Body(body) => format!("call {}", body.step_text()),
            Call::Offered => "begin a call".to_owned(),
        }
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Timer(name) | Tick::Timeout(name) => {
                Input::from(Event::Timer { name: name.clone() }).to_string()
            }
            Tick::Operation { body, .. } => format!("call {}", body.step_text()),
            Tick::Choice(input) => match input.choices.last() {
                Some(choice) => format!("choose {choice}"),
                None => "first start".to_owned(),
            },
            Tick::Connection(taken) => taken.text(&|body| self.table.describe(body)),
        }
    }

    fn extension(&self) -> &impl ProtocolExtension<Self> {
        self
    }
}

impl ProtocolExtension<Self> for Adapter {
    fn replace_disk(&self, old: &Disk, new: Disk) -> Disk {
        new.with_ids(old.fresh_ids())
    }

    fn has_unfinished_steps(&self) -> bool {
        !self.is_simplified
    }

    fn is_busy(&self, machine: &Machine) -> bool {
        matches!(
            machine.phase,
            Phase::Starting | Phase::Offering(_) | Phase::Choosing(..)
        )
    }

    fn before_first_start(&self, node: usize) -> Option<Machine> {
        // A start without messages has the outcomes of a crash right after it, and one with choices is a step already.
        let machine = Machine::starting(node, Disk::Blank);
        let start = self.step_of(&machine, Event::Start.into());
        (!self.table.react(&start).answer.sends.is_empty()).then_some(machine)
    }

    fn max_calls(&self) -> Option<usize> {
        self.max_calls
    }

    fn faulty_nodes(&self) -> u8 {
        self.scenario.faulty_mask()
    }

    fn timer_names(&self, _: &Self) -> Vec<&'static str> {
        let timeout = self.scenario.delays_timeouts().then_some("timeout");
        ["timer"].into_iter().chain(timeout).collect()
    }

    fn always_coalesces(&self) -> bool {
        true
    }

    fn is_due(&self, state: &State<Self>, node: u8, tick: &Tick) -> bool {
        if self.scenario.slow_timers && self.is_timer(tick) && self.segment_count(state) > 0 {
            return false;
        }
        match tick {
            Tick::Timeout(name) => {
                (state.ghost().clocks).is_due(self.scenario.timing(), node, name)
            }
            _ => true,
        }
    }

    fn connection_ticks(
        &self,
        state: &State<Self>,
        node: u8,
        may_lose: &dyn Fn() -> bool,
        is_cut: &dyn Fn(u8, u8) -> bool,
    ) -> Vec<Tick> {
        if !self.has_connections {
            return Vec::new();
        }
        let moves = self.moves(state, node, may_lose(), is_cut);
        moves.into_iter().map(Tick::Connection).collect()
    }

    fn has_default_order(&self) -> bool {
        !self.is_simplified
    }

    fn is_connection_tick(&self, tick: &Tick) -> bool {
        matches!(tick, Tick::Connection(_))
    }

    fn segment_sender(&self, tick: &Tick) -> Option<u8> {
        match tick {
            Tick::Connection(taken) if matches!(taken.kind, MoveKind::Deliver | MoveKind::Lose) => {
                Some(taken.from)
            }
            _ => None,
        }
    }

    fn is_fair(&self, tick: &Tick) -> bool {
        tick.is_fair()
    }

    fn has_ended(&self, state: &State<Self>) -> bool {
        state.machines().any(|(_, machine)| machine.has_failed())
    }

    fn observes_transitions(&self) -> bool {
        self.records_steps
    }

    fn observe_transition(&self, last: Option<&State<Self>>, next: &mut State<Self>) {
        if let Some(questions) = self.questions.as_ref().filter(|_| self.records_steps) {
            let observed = questions.observe(self, last, next);
            if observed != next.ghost.last_step {
                Arc::make_mut(&mut next.ghost).last_step = observed;
            }
        }
    }

    fn is_loss(&self, tick: &Tick) -> bool {
        matches!(tick, Tick::Connection(taken) if taken.kind.is_loss())
    }

    fn connections_throttle(&self, state: &State<Self>, node: u8, tick: &Tick, max: u8) -> bool {
        let (Tick::Timer(name) | Tick::Timeout(name)) = tick else {
            return false;
        };
        self.has_connections && state.ghost().traffic.throttles(&(node, name.clone()), max)
    }

    fn connection_messages(&self, ghost: &Ghost) -> Vec<String> {
        ghost
            .traffic
            .streams
            .in_flight(&|body| self.table.describe(body))
    }

    fn connection_message(&self, tick: &Tick) -> Option<String> {
        let Tick::Connection(taken) = tick else {
            return None;
        };
        taken.in_flight_text(&|body| self.table.describe(body))
    }

    fn connection_step(&self, tick: &Tick) -> Option<(String, Mark)> {
        let Tick::Connection(taken) = tick else {
            return None;
        };
        let describe = |body: &Json| self.table.describe(body);
        let kind = match taken.kind {
            MoveKind::Deliver => MarkKind::Message,
            MoveKind::Lose | MoveKind::Drop => MarkKind::Lost,
            _ => MarkKind::Fault,
        };
        let mut mark = Mark::new(kind, letter(taken.to));
        if let Some(segment) = taken.segment_text(&describe) {
            mark = mark.from(letter(taken.from)).saying(segment);
        }
        Some((taken.text(&describe), mark))
    }

    fn observes_removals(&self) -> bool {
        self.scenario.timing().max_delay.is_some()
    }

    fn observe_removal(
        &self,
        ghost: &mut Ghost,
        packet: &Packet<Message>,
        copy: u8,
        is_delivery: bool,
    ) {
        let clock = Clock::message(packet.from, packet.to, &packet.message);
        ghost.clocks.remove_message(&clock, copy);
        if !is_delivery {
            ghost.clocks.elapse(self.scenario.timing());
        }
    }

    fn deepenings(&self) -> Vec<Deepening> {
        if self.is_simplified {
            return Vec::new();
        }
        // A merge hides a copy from a property that reads the messages, so its pass must be repeated too.
        let counts_copies =
            self.questions.iter().any(|it| it.reads_messages()) && self.has_retransmitted();
        // Without merges, the messages of a periodic timer can pile up forever.
        let unmerged = Deepening {
            bound: UNMERGED,
            to: 1,
            max_states: if counts_copies {
                MAX_COPYING_STATES
            } else {
                MAX_PARTIAL_STATES
            },
            kinds: vec!["timer", "timeout"],
            is_refinement: !counts_copies,
        };
        // Drift multiplies the zones of periodic timers.
        let drift = Deepening {
            bound: CLOCK_DRIFT,
            to: MILLION / 100,
            max_states: MAX_PARTIAL_STATES,
            kinds: vec!["timeout"],
            is_refinement: false,
        };
        let mut deepenings = Vec::new();
        if self.merges && self.scenario.may_merge() {
            deepenings.push(unmerged);
        }
        if self.scenario.clock_drift.is_none() {
            deepenings.push(drift);
        }
        deepenings
    }

    fn times(
        &self,
        model: &Model,
        states: &[State<Self>],
        actions: &[Action<Self>],
    ) -> Vec<Duration> {
        paths::times(model, states, actions)
    }

    fn spurious(
        &self,
        model: &Model,
        property: &str,
        states: &[State<Self>],
        actions: &[Action<Self>],
        cycle_start: Option<usize>,
    ) -> Option<String> {
        paths::spurious(model, property, states, actions, cycle_start)
    }
}

impl Debug for Adapter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Nodes").field(&self.count).finish()
    }
}

// Saved counterexamples identify a state by its JSON or its `Debug` text, so these omit empty fields that earlier
// releases lacked.

impl Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Machine");
        fields.field("node", &self.node).field("state", &self.state);
        fields.field("disk", &self.disk).field("phase", &self.phase);
        if !self.firings.is_empty() {
            fields.field("firings", &self.firings);
        }
        fields.finish()
    }
}

impl Debug for Ghost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Ghost");
        fields.field("operations", &self.operations);
        fields.field("has_unknown_outcome", &self.has_unknown_outcome);
        if self.has_failed {
            fields.field("has_failed", &true);
        }
        if !self.clocks.is_empty() {
            fields.field("clocks", &self.clocks);
        }
        if !self.traffic.is_empty() {
            fields.field("traffic", &self.traffic);
        }
        fields.finish()
    }
}
