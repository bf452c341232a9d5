//! The interface from a handler to the world: messages, connections, replies, timers, the disk, random choices and ids.

use std::any::type_name;
use std::fmt::Display;
use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use foldhash::HashMap;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::connections::{Command, Connection, ConnectionEvent};
use crate::executor::Runtime;
use crate::json::infinity::Marked;
use crate::json::round_trip::{self, Original, SavedValues, Usage, Usages};
use crate::json::{Json, stable_hash};
use crate::simulation::Moment;
use crate::step::{
    Answer, Event, Failure, Input, MAX_DURATION, MAX_OPTIONS, NEEDS_TIME, Status, Timer,
};
use crate::{Error, Node};

/// The value of each timer that any node has set, by its name.
pub(crate) type TimerValues<N> = Arc<Mutex<HashMap<Option<String>, <N as Node>::Timer>>>;

/// The means by which a handler of a [`Node`] acts.
///
/// The effects of a step happen after its handler has returned: first the [saved](Context::save) value reaches the disk,
/// and then the messages and replies leave. A crash can let any subset of them leave.
pub struct Context<N: Node> {
    node: u8,
    nodes: u8,
    runtime: Arc<dyn Runtime>,
    timers: TimerValues<N>,
    saved: SavedValues,
    input: Input,
    /// The number of the input's choices that the handler has taken.
    chosen: usize,
    is_replay: bool,
    /// The time and the seed of the current step, if it is simulated.
    pub(crate) moment: Option<Moment>,
    /// Whether the fresh ids have the second order of a search.
    pub(crate) reverses_ids: bool,
    /// The outputs of the current step, with the timers and the durable value so far.
    pub(crate) answer: Answer,
    /// The reason why the current step cannot be checked.
    pub(crate) error: Option<Error>,
}

impl<N: Node> Context<N> {
    /// Returns the index of this node, from 0.
    #[must_use]
    pub fn node(&self) -> usize {
        self.node.into()
    }

    /// Returns the number of nodes.
    #[must_use]
    pub fn nodes(&self) -> usize {
        self.nodes.into()
    }

    /// Returns the indices of the other nodes.
    pub fn peers(&self) -> impl Iterator<Item = usize> + use<N> {
        let node = self.node();
        (0..self.nodes()).filter(move |peer| *peer != node)
    }

    /// Returns the value that was given to [`Nodes::config`](crate::Nodes::config).
    ///
    /// # Panics
    ///
    /// If no value of this type was given.
    #[must_use]
    #[track_caller]
    pub fn config<T: 'static>(&self) -> &T {
        let Some(config) = self.runtime.config().downcast_ref() else {
            panic!("`Nodes::config` was given no {}", type_name::<T>());
        };
        config
    }

    /// Returns the virtual time since the node's first start. Only an erased disk resets it. The clocks of different nodes
    /// have different origins, and drift as the timers do.
    ///
    /// Only a [simulation](concord_checker::Check::simulate) has a time. In a search, this ends the check with an error.
    pub fn now(&mut self) -> Duration {
        match self.moment {
            Some(moment) => moment.time,
            None if self.input.event == Event::Start => Duration::ZERO,
            None => self.invalid(NEEDS_TIME),
        }
    }

    /// Sends a message to a node, which may be this one.
    pub fn send(&mut self, to: usize, message: N::Message) {
        let to = self.recipient(to);
        if !self.is_replay {
            let message = self.encode(&message, "message", Usage::Decoded);
            self.answer.sends.push((to, message));
        }
    }

    /// Sends a message to every other node.
    pub fn broadcast(&mut self, message: N::Message) {
        if !self.is_replay {
            let message = self.encode(&message, "message", Usage::Decoded);
            let sends = self.peers().map(|to| (to as u8, message.clone()));
            self.answer.sends.extend(sends);
        }
    }

    /// Answers the call with this id, which may have been made at another node. A reply to a call that is not open is ignored,
    /// but two different replies to one call in one step make the check inconclusive.
    pub fn reply(&mut self, id: u32, reply: N::Reply) {
        if !self.is_replay {
            let reply = self.encode(&reply, "reply", self.usages().replies);
            let replies = self.answer.replies.get_or_insert_default();
            replies.push((id, reply));
        }
    }

    /// Sets a timer that fires once. If it is already set, it starts again.
    ///
    /// With a `Duration`, it fires after that time, within the scenario's clock drift. With `None`, it can fire at any
    /// time.
    pub fn set_timer(&mut self, timer: N::Timer, after: impl Into<Option<Duration>>) {
        self.cancel_timer(timer.clone());
        self.add_timer(timer, after);
    }

    /// Like [`Context::set_timer`], but equal timers that are already set keep running, and each of them fires.
    ///
    /// This suits a library that schedules events and never cancels them. Further copies are named `Retry #2` and so on.
    pub fn add_timer(&mut self, timer: N::Timer, after: impl Into<Option<Duration>>) {
        let duration = after.into();
        if duration > Some(MAX_DURATION) {
            self.invalid(format_args!("the timer {timer:?} is longer than ten years"));
        }
        let mut name = self.register(&timer, 1);
        let mut copy = 1;
        while (self.answer.status.timers.iter()).any(|timer| timer.name == name) {
            copy += 1;
            name = self.register(&timer, copy);
        }
        if duration.is_some() {
            self.answer.resets.push(name.clone());
        }
        let timers = &mut self.answer.status.timers;
        let position = timers.partition_point(|timer| timer.name < name);
        timers.insert(position, Timer { name, duration });
    }

    /// Cancels a timer and its [copies](Context::add_timer), if it is set.
    pub fn cancel_timer(&mut self, timer: N::Timer) {
        let values = self.timers.lock().unwrap_or_else(PoisonError::into_inner);
        let timers = &mut self.answer.status.timers;
        timers.retain(|set| values.get(&set.name) != Some(&timer));
    }

    /// Replaces the value on the node's disk, which survives a crash.
    pub fn save(&mut self, value: &impl Serialize) {
        let json = self.serialize(value, "saved value");
        // A live node can load only its last value.
        if self.moment.is_some() {
            self.saved.clear();
        }
        if let Err(error) = self.saved.save(&json, Original::of(value)) {
            self.abort(error);
        }
        self.answer.status.durable = Some(json);
    }

    /// Returns the value that the node saved last, or `None` if it is new or has lost its data.
    pub fn durable<T: DeserializeOwned + 'static>(&mut self) -> Option<T> {
        let durable = self.answer.status.durable.clone()?;
        if let Err(error) = self.saved.load::<T>(&durable) {
            self.abort(error);
        }
        Some(self.decode(&durable, "saved value"))
    }

    /// Returns a number below `options`, which is at most 100. A search explores every one, and a walk draws one.
    pub fn choose(&mut self, options: usize) -> usize {
        if !(1..=MAX_OPTIONS.into()).contains(&options) {
            self.invalid(format_args!(
                "`choose` needs 1 to {MAX_OPTIONS} options, got {options}"
            ));
        }
        if let Some(moment) = self.moment {
            let choice = moment.choice(self.answer.choices.len(), options as u8);
            self.answer.choices.push(choice);
            return choice.into();
        }
        let choice = self.input.choices.get(self.chosen).copied();
        let Some(choice) = choice.map(usize::from).filter(|choice| *choice < options) else {
            self.answer.choose = Some(options as u8);
            end_step()
        };
        self.chosen += 1;
        choice
    }

    /// Returns an id that no node draws twice in an execution, even after a data loss. Use it in place of a random UUID.
    ///
    /// Unlike [`Context::choose`], it does not branch the search. A check covers one order of the ids and its reverse, and
    /// each walk has a random order. As with random ids, a later one may be smaller than an earlier one. No id is 0.
    ///
    /// # Example
    ///
    /// A counter that counts under a new generation after each start never overwrites a count that it has forgotten:
    ///
    /// ```
    /// # mod concord { pub use concord_node as node; }
    /// # use std::collections::BTreeMap;
    /// # use concord::node::{Context, Node};
    /// struct Counter {
    ///     generation: u64,
    ///     counts: BTreeMap<u64, u32>,
    /// }
    ///
    /// fn start(context: &mut Context<impl Node>) -> Counter {
    ///     Counter {
    ///         generation: context.fresh_id(),
    ///         counts: context.durable().unwrap_or_default(),
    ///     }
    /// }
    /// ```
    pub fn fresh_id(&mut self) -> u64 {
        let drawn = u64::from(self.answer.status.fresh_ids);
        self.answer.status.fresh_ids += 1;
        let node = u64::from(self.node);
        let rank = match self.moment.and_then(|moment| moment.id_seed) {
            // Three random digits decide the order, and those of the count around them keep the id unique.
            Some(seed) => {
                let random = stable_hash(&[seed.into(), node, drawn]) % 1000;
                (drawn / 1000 * 1000 + random) * 1000 + drawn % 1000
            }
            // The ids go down and up in turn, which exposes a node that takes the greater id for the newer one.
            None if !self.reverses_ids => drawn ^ 1,
            // Each thousand ids of a node are reversed, and so is the last digit, which orders the nodes.
            None => return 10 * (drawn / 1000 * 1000 + 1000 - (drawn ^ 1) % 1000) + 9 - node,
        };
        10 * (rank + 1) + node
    }

    /// Ends the step with a violation of the property `assertions`, unless the condition holds.
    pub fn assert(&mut self, condition: bool, message: impl Display) {
        if !condition {
            self.answer.failure = Some(Failure::Assertion(message.to_string()));
            end_step()
        }
    }
}

/// The methods for connections, which deliver in order and without gaps, or break, as TCP does.
///
/// They need [`Node::USES_CONNECTIONS`], and their events arrive at [`Node::connection`]. Using an end that is released
/// ends the check with an error. The rules are in `docs/spec/connections.md`.
impl<N: Node> Context<N> {
    /// Begins to open a connection to a node, which is told the `port`, and returns this node's end.
    ///
    /// The node may write at once. The first event is [`ConnectionEvent::Connected`] or [`ConnectionEvent::Reset`].
    ///
    /// # Example
    ///
    /// A node that connects again until it has a reply may have its request counted twice:
    ///
    /// ```
    /// # mod concord { pub use {concord_search::model::Verdict, concord_node as node}; }
    /// use concord::Verdict;
    /// use concord::node::{Connection, ConnectionEvent, Context, Node, Nodes, Scenario};
    ///
    /// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    /// struct Counter(u8);
    ///
    /// fn request(context: &mut Context<Counter>) {
    ///     let connection = context.connect(0, 80);
    ///     context.write(connection, ());
    /// }
    ///
    /// impl Node for Counter {
    ///     type Call = ();
    ///     type Reply = ();
    ///     type Message = ();
    ///     type Timer = ();
    ///     type View = u8;
    ///     const USES_CONNECTIONS: bool = true;
    ///
    ///     fn start(context: &mut Context<Self>) -> Self {
    ///         if context.node() == 1 {
    ///             request(context);
    ///         }
    ///         Counter(0)
    ///     }
    ///     fn connection(&mut self, end: Connection, event: ConnectionEvent<()>, context: &mut Context<Self>) {
    ///         match (context.node(), event) {
    ///             (0, ConnectionEvent::Data(())) => {
    ///                 self.0 += 1;
    ///                 context.close(end);
    ///             }
    ///             (1, ConnectionEvent::End) => context.close(end),
    ///             (1, ConnectionEvent::Reset) => request(context),
    ///             _ => {}
    ///         }
    ///     }
    ///     fn receive(&mut self, _: usize, _: (), _: &mut Context<Self>) {}
    ///     fn view(&self) -> u8 {
    ///         self.0
    ///     }
    /// }
    ///
    /// let scenario = Scenario::without_faults().calls(0).losses(1).converges(false);
    /// let checked = Nodes::<Counter>::cloned(scenario).invariant("once", |views| views[0] <= Some(1)).run();
    /// assert_eq!(checked.verdict("once"), Verdict::Violated);
    /// ```
    pub fn connect(&mut self, to: usize, port: u16) -> Connection {
        let to = self.recipient(to);
        // The lowest free number keeps a search finite if the node reconnects forever.
        let opened = &mut self.answer.status.opened;
        let used = (0..).step_by(2).map(Connection).zip(&*opened);
        let index = used.take_while(|(lowest, used)| lowest == *used).count();
        let connection = Connection(2 * index as u32);
        opened.insert(index, connection);
        self.command(Command::Connect {
            connection,
            to,
            port,
        });
        connection
    }

    /// Sends a message on a connection.
    pub fn write(&mut self, connection: Connection, message: N::Message) {
        if !self.is_replay {
            let body = self.encode(&message, "message", Usage::Decoded);
            self.command(Command::Write { connection, body });
        }
    }

    /// Ends writing. The other end gets [`ConnectionEvent::End`] after all messages, and can still answer.
    pub fn shutdown(&mut self, connection: Connection) {
        self.command(Command::Shutdown { connection });
    }

    /// Ends writing, and releases the end. A message that would still arrive at it breaks the connection.
    pub fn close(&mut self, connection: Connection) {
        self.release(connection);
        self.command(Command::Close { connection });
    }

    /// Breaks a connection, and releases the end.
    pub fn reset(&mut self, connection: Connection) {
        self.release(connection);
        self.command(Command::Reset { connection });
    }

    /// Makes an end eventually learn of a break even if it only waits, as `SO_KEEPALIVE` does.
    pub fn keepalive(&mut self, connection: Connection) {
        self.command(Command::Keepalive { connection });
    }

    fn command(&mut self, command: Command) {
        if !self.is_replay {
            self.answer.commands.push(command);
        }
    }

    fn release(&mut self, connection: Connection) {
        self.answer.status.opened.retain(|it| *it != connection);
    }
}

/// The methods for a node that forwards its steps to another process.
impl<N: Node> Context<N> {
    /// Returns the input of the current step, with its random choices.
    pub(crate) fn input(&self) -> &Input {
        &self.input
    }

    /// Returns whether the step only rebuilds the node, so that its outputs are discarded.
    pub(crate) fn is_replay(&self) -> bool {
        self.is_replay
    }

    /// Replaces all effects of the step. `value` returns the timer with a name.
    pub(crate) fn set_answer(&mut self, answer: Answer, value: fn(Option<String>) -> N::Timer) {
        let mut values = self.timers.lock().unwrap_or_else(PoisonError::into_inner);
        for Timer { name, .. } in &answer.status.timers {
            values.insert(name.clone(), value(name.clone()));
        }
        self.answer = answer;
    }

    /// Ends the step, and the check without a verdict.
    pub(crate) fn abort(&mut self, error: Error) -> ! {
        self.error = Some(error);
        end_step()
    }
}

impl<N: Node> Context<N> {
    /// Creates the context of a node that continues from `status`.
    pub(crate) fn new(
        [node, nodes]: [u8; 2],
        status: Option<&Status>,
        runtime: Arc<dyn Runtime>,
        timers: TimerValues<N>,
        saved: SavedValues,
    ) -> Self {
        let mut answer = Answer::default();
        if let Some(status) = status {
            answer.status.timers.clone_from(&status.timers);
            answer.status.durable.clone_from(&status.durable);
            answer.status.opened.clone_from(&status.opened);
            answer.status.fresh_ids = status.fresh_ids;
        }
        Context {
            node,
            nodes,
            runtime,
            timers,
            saved,
            input: Event::Start.into(),
            chosen: 0,
            is_replay: false,
            moment: None,
            reverses_ids: false,
            answer,
            error: None,
        }
    }

    /// Prepares the context for the handler of an input.
    pub(crate) fn begin(&mut self, input: &Input, is_replay: bool) {
        self.input.clone_from(input);
        self.chosen = 0;
        self.is_replay = is_replay;
        self.answer.resets.clear();
        self.answer.replies = Some(Vec::new());
        self.answer.has_ops = true;
        self.answer.has_connections = N::USES_CONNECTIONS;
        let status = &mut self.answer.status;
        status.fresh_ids = status.fresh_ids.max(input.fresh_ids);
        match &input.event {
            Event::Timer { name } => status.timers.retain(|timer| timer.name != *name),
            Event::Restart { durable } => {
                status.timers.clear();
                status.opened.clear();
                status.durable.clone_from(durable);
            }
            Event::Connection {
                connection,
                event: ConnectionEvent::Reset,
                ..
            } => self.release(*connection),
            Event::Start
            | Event::Call { .. }
            | Event::Receive { .. }
            | Event::Connection { .. } => {}
        }
    }

    pub(crate) fn timer_value(&self, name: &Option<String>) -> N::Timer {
        let values = self.timers.lock().unwrap_or_else(PoisonError::into_inner);
        N::Timer::clone(&values[name])
    }

    /// Returns the name of a timer's copy with this number, from 1, and records its value.
    fn register(&mut self, timer: &N::Timer, copy: usize) -> Option<String> {
        let text = format!("{timer:?}");
        let mut name = (text != "()").then(|| text.trim_matches('"').to_owned());
        if copy > 1 {
            name = Some(format!("{} #{copy}", name.as_deref().unwrap_or("timer")));
        }
        let mut values = self.timers.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = values.entry(name.clone());
        let is_unique = *entry.or_insert_with(|| timer.clone()) == *timer;
        drop(values);
        if !is_unique {
            self.invalid(format_args!("two timers have the `Debug` text {text}"));
        }
        name
    }

    pub(crate) fn usages(&self) -> Usages {
        self.runtime.usages()
    }

    /// Converts a value to JSON, and ends the check if that would change it.
    pub(crate) fn encode<T: Serialize + DeserializeOwned>(
        &mut self,
        value: &T,
        subject: &str,
        usage: Usage,
    ) -> Json {
        let json = self.serialize(value, subject);
        if let Err(error) = round_trip::check(value, &json, subject, usage) {
            self.abort(error);
        }
        json
    }

    /// Converts a view to JSON, and ends the check if that would change it.
    pub(crate) fn encode_view(&mut self, view: &N::View) -> Json {
        let usage = self.usages().views;
        if usage != Usage::Compared {
            return self.encode(view, "view", usage);
        }
        let json = self.serialize(&Marked(view), "view");
        if let Err(error) = round_trip::check(view, &json, "view", usage) {
            self.abort(error);
        }
        json
    }

    fn serialize(&mut self, value: &impl Serialize, subject: &str) -> Json {
        let value = serde_json::to_value(value).unwrap_or_else(|error| {
            self.invalid(format_args!(
                "the node's {subject} has no JSON form: {error}"
            ))
        });
        Json::new(value)
    }

    pub(crate) fn decode<T: DeserializeOwned + 'static>(
        &mut self,
        json: &Json,
        subject: &str,
    ) -> T {
        json.decode(subject)
            .unwrap_or_else(|error| self.abort(error))
    }

    fn recipient(&mut self, to: usize) -> u8 {
        if to >= self.nodes() {
            let last = self.nodes - 1;
            self.invalid(format_args!(
                "the node sends to the unknown recipient {to}; the nodes are 0 to {last}"
            ));
        }
        to as u8
    }

    fn invalid(&mut self, why: impl Display) -> ! {
        self.abort(Error::Invalid(why.to_string()))
    }
}

/// Leaves the handler. The context has the reason, so it is known even if the node catches the unwinding.
fn end_step() -> ! {
    resume_unwind(Box::new("the step ends early"))
}
