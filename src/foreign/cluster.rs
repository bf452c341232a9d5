//! Adapts a node program, which runs as a child process, to the cluster model.
//!
//! A step of the model is deterministic. So a node that needs a random choice, or an operation to be picked, waits in a
//! separate [`Phase`], and each option is a [`Tick`].

use std::fmt::{self, Debug};

use concord_checker::cluster::{self, Cause, Effect, Protocol, Seen, call_of};
use concord_checker::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::json::{Json, stable_hash};
use crate::operations::Operations;
use crate::protocol::{Event, Failure, Input};
use crate::table::{NodeState, Step, Table, inputs};

/// The maximum number of consecutive firings of a timer at a node that reports neither `state` nor `key`.
const MAX_FIRINGS: usize = 50;
/// The name of the only crash point within a step: after the state is saved, and before any message is sent.
const CRASH_POINT: &str = "crash_write";

pub(crate) struct Nodes {
    pub(crate) table: &'static Table,
    pub(crate) count: u8,
    pub(crate) is_fifo: bool,
    /// Whether the nodes run on the simplified network, on which earlier releases saved their counterexamples.
    pub(crate) is_simplified: bool,
    /// Whether timers never wait, so that retransmissions must be merged.
    pub(crate) has_fast_timers: bool,
    /// The number of calls that any nodes may take, unless the scenario lists each node's calls.
    pub(crate) max_calls: Option<usize>,
    /// Each of those calls.
    pub(crate) any_call: Call,
    /// Whether a property reads [`Ghost::operations`]. Recording them enlarges the state space.
    pub(crate) records_operations: bool,
    /// Whether a property also reads the session of each operation.
    pub(crate) records_sessions: bool,
    /// Whether a property reads [`Ghost::has_unknown_outcome`].
    pub(crate) records_unknown_outcomes: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Machine {
    node: u8,
    /// The node's state, or `None` until its start has finished.
    pub(crate) state: Option<NodeState>,
    disk: Disk,
    pub(crate) phase: Phase,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) enum Disk {
    Blank,
    Durable(Json),
    /// The whole state of a node that reports no `durable` part, and discards its volatile state itself at a restart.
    Whole(NodeState),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) enum Phase {
    Idle,
    /// The node waits for the checker to pick one of its `ops` as the client call with this id.
    Offering(u32),
    /// The node waits for a random choice. Holds the input being handled, the number of options, and whether the input
    /// is a repeatable message.
    Choosing(Input, u8, bool),
    Failed(Failure),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Message {
    body: Json,
    /// Whether a timer's handler sent the message. Only the simplified network reads this.
    by_timer: bool,
    /// Whether the message can be sent any number of times: by a timer, or in response to such a message, in a step
    /// that leaves the sender unchanged. It is set only where such messages are merged.
    is_repeated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    Body(Json),
    /// A call that the checker picks among the operations that the node offers in `ops`.
    Offered,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Tick {
    Timer(Option<String>),
    Operation {
        id: u32,
        body: Json,
    },
    /// Resolves a random choice: holds the pending input with the choice appended. Fairness is per input, so one
    /// handler's choice cannot stand in for another's.
    Choice(Input),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Ghost {
    pub(crate) operations: Operations,
    /// Whether a crash has abandoned a call that may or may not take effect.
    pub(crate) has_unknown_outcome: bool,
}

type Effects = Vec<Effect<Nodes>>;

impl Nodes {
    /// Applies an input to a node and returns the effects. The node's state is saved before any message is sent.
    fn handle(
        &self,
        machine: &mut Machine,
        input: Input,
        is_repeated: bool,
        effects: &mut Effects,
    ) {
        let before = match (&input.event, &machine.disk) {
            (Event::Restart { .. }, Disk::Whole(state)) => Some(*state),
            _ => machine.state,
        };
        let step = Step {
            node: machine.node,
            nodes: self.count,
            before,
            input,
        };
        let reaction = self.table.react(&step);
        let answer = &reaction.answer;
        let Some(state) = reaction.after else {
            machine.phase = match &answer.failure {
                Some(failure) => Phase::Failed(failure.clone()),
                None => Phase::Choosing(step.input, answer.choose.unwrap_or_default(), is_repeated),
            };
            return;
        };
        let by_timer = matches!(step.input.event, Event::Timer { .. });
        let merges = self.is_simplified || self.has_fast_timers;
        let is_repeated = merges && (by_timer || is_repeated) && before == Some(state);
        if by_timer && !state.is_identified() {
            self.check_timer_ends(state, &step.input.event);
        }
        (machine.state, machine.phase) = (Some(state), Phase::Idle);
        let disk = (state.durable.clone()).map_or(Disk::Whole(state), Disk::Durable);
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

    /// Aborts the check if a timer stays set forever at a node without `state` or `key`, because each firing then
    /// yields a new state.
    fn check_timer_ends(&self, mut state: NodeState, timer: &Event) {
        let first = state.origin();
        for _ in 0..MAX_FIRINGS {
            let is_set = matches!(timer, Event::Timer { name } if state.timers.contains(name));
            match is_set.then(|| self.table.react(&state.step(timer.clone())).after) {
                Some(Some(next)) if !next.is_identified() => state = next,
                _ => return,
            }
        }
        self.table.abort(format_args!(
            "the search would be endless: a timer stays set, and the node answers neither `state` nor `key`\n{}",
            inputs(&first.history())
        ))
    }

    /// Returns whether a step would have answered a call, had a crash not cut it short after its write.
    fn would_reply(&self, seen: &Seen<'_, Self>, id: u32) -> bool {
        let mut effects = Vec::new();
        if let (Cause::Event(event), Some(before)) = (seen.cause, seen.before) {
            self.step(&mut before.clone(), event.clone(), &mut effects);
        }
        (effects.iter()).any(|it| matches!(it, Effect::Reply { token, .. } if *token == id))
    }
}

/// Returns a call's body with each `"$fresh"` replaced by a letter that is unique to the call's id.
fn with_fresh(body: &Json, id: u32) -> Json {
    let (client, index) = call_of(id);
    let mut letters = ('a'..='z').chain('A'..='Z').chain('\u{100}'..);
    body.with_fresh(letters.nth(8 * index + client).expect("ids have 16 bits"))
}

impl Protocol for Nodes {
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
        let event = match disk {
            Disk::Blank => Event::Start,
            Disk::Durable(durable) => Event::Restart {
                durable: Some(durable.clone()),
            },
            Disk::Whole(_) => Event::Restart { durable: None },
        };
        let mut machine = Machine {
            node: node as u8,
            state: None,
            disk: disk.clone(),
            phase: Phase::Idle,
        };
        self.handle(&mut machine, event.into(), false, effects);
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
        let input = match event {
            cluster::Event::Call {
                token,
                call: Call::Body(body),
            } => Event::Call {
                id: token,
                body: with_fresh(&body, token),
            }
            .into(),
            cluster::Event::Call {
                token,
                call: Call::Offered,
            } => {
                match machine.state.is_some_and(|state| !state.ops.is_empty()) {
                    true => machine.phase = Phase::Offering(token),
                    false => effects.push(Effect::Reply {
                        token,
                        reply: Json::new(()),
                    }),
                }
                return;
            }
            cluster::Event::Deliver { from, message } => Event::Receive {
                from: from as u8,
                body: message.body,
            }
            .into(),
            cluster::Event::Tick(Tick::Timer(name)) => Event::Timer { name }.into(),
            cluster::Event::Tick(Tick::Operation { id, body }) => Event::Call { id, body }.into(),
            cluster::Event::Tick(Tick::Choice(input)) => input,
            _ => return,
        };
        self.handle(machine, input, is_repeated, effects);
    }

    /// Assigns each distinct message its own ordered stream, because the simplified `Order::Unordered` would merge equal
    /// messages.
    fn stream(&self, message: &Message) -> u64 {
        if self.is_fifo || !self.is_simplified {
            0
        } else {
            stable_hash(message)
        }
    }

    fn coalesces(&self, message: &Message) -> bool {
        message.is_repeated
    }

    fn delays_timers(&self, message: &Message) -> bool {
        message.by_timer
    }

    fn bounds(&self) -> Vec<(&'static str, Value)> {
        vec![("order", if self.is_fifo { "fifo" } else { "any" }.into())]
    }

    fn ready(&self, machine: &Machine, _: &Message) -> bool {
        machine.phase == Phase::Idle
    }

    fn may_call(&self, machine: &Machine, call: &Call) -> bool {
        let has_offers = machine.state.is_some_and(|state| !state.ops.is_empty());
        machine.phase == Phase::Idle && (*call != Call::Offered || has_offers || self.is_simplified)
    }

    fn max_calls(&self) -> Option<usize> {
        self.max_calls
    }

    fn has_unfinished_steps(&self) -> bool {
        !self.is_simplified
    }

    fn is_busy(&self, machine: &Machine) -> bool {
        matches!(machine.phase, Phase::Offering(_) | Phase::Choosing(..))
    }

    fn ticks(&self, machine: &Machine) -> Vec<Tick> {
        match (&machine.phase, &machine.state) {
            (Phase::Idle, Some(state)) => state.timers.iter().cloned().map(Tick::Timer).collect(),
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
        matches!(tick, Tick::Timer(_))
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn observe(&self, ghost: &mut Ghost, seen: &Seen<'_, Self>) {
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
            Tick::Operation { .. } => "operation",
            Tick::Choice(_) => "choose",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec![CRASH_POINT]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["timer", "operation", "choose"]
    }

    fn timer_names(&self) -> Vec<&'static str> {
        vec!["timer"]
    }

    fn is_optional(&self, kind: &str) -> bool {
        kind == CRASH_POINT || self.tick_names().contains(&kind)
    }

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
    }

    fn readable_disk(&self, disk: &Disk) -> Value {
        match disk {
            Disk::Durable(durable) => Value::clone(durable),
            Disk::Blank | Disk::Whole(_) => Value::Null,
        }
    }

    fn readable_memory(&self, machine: &Machine) -> Value {
        let Some(state) = &machine.state else {
            return Value::Null;
        };
        let mut snapshot = state.state.as_deref().cloned().unwrap_or_default();
        // A snapshot usually repeats the durable state and the timers, which are shown apart.
        if let Some(fields) = snapshot.as_object_mut() {
            fields.retain(|name, value| {
                name != "timers" && (name != "durable" || state.durable.as_deref() != Some(value))
            });
        }
        let timers = state
            .timers
            .iter()
            .map(|name| name.as_deref().unwrap_or("timer"));
        readable::parts([
            ("view", state.view.as_ref().map(Json::text).into()),
            ("state", snapshot),
            ("timers", timers.collect()),
        ])
    }

    fn displayed_memory(&self, machine: &Machine) -> Value {
        let mut memory = self.readable_memory(machine);
        let snapshot = machine.state.as_ref().and_then(|it| it.state.as_deref());
        // The readable form omits an empty list, which would look like null.
        if let Some(list @ Value::Array(_)) = snapshot {
            memory["state"] = list.clone();
        }
        memory
    }

    fn readable_history(&self, ghost: &Ghost) -> Value {
        readable::parts([("replies", ghost.operations.replies().collect())])
    }

    fn view(&self, _: &Disk, machine: Option<&Machine>) -> Option<String> {
        Some(machine?.state?.view.as_ref()?.to_string())
    }

    fn message_text(&self, message: &Message) -> String {
        message.body.to_string()
    }

    fn call_text(&self, call: &Call) -> String {
        match call {
            Call::Body(body) => format!("call {body}"),
            Call::Offered => "begin a call".to_owned(),
        }
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Timer(name) => Input::from(Event::Timer { name: name.clone() }).to_string(),
            Tick::Operation { body, .. } => format!("call {body}"),
            Tick::Choice(input) => format!("choose {}", input.choices.last().unwrap_or(&0)),
        }
    }
}

impl Debug for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Nodes").field(&self.count).finish()
    }
}
