//! Memoizes the node's answers, so that each distinct step takes one round trip.

use std::fmt::{self, Debug, Display, Write as _};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::{Mutex, MutexGuard, PoisonError};

use concord_checker::checker::abort_check;
use concord_checker::cluster::letter;
use concord_checker::readable::visible;
use foldhash::HashMap;
use foldhash::fast::RandomState;
use indexmap::IndexMap;
use serde::{Serialize, Serializer};

use crate::Error;
use crate::json::{Json, stable_hash};
use crate::process::{Process, Program};
use crate::protocol::{self, Answer, Event, Input, MAX_CHOICES, Status};

/// The maximum number of inputs, and of lines of standard error, in an error message.
const MAX_LINES: usize = 20;

/// An interned state of one node: equal states share one allocation.
#[derive(Clone, Copy)]
pub(crate) struct NodeState(&'static Interned);

struct Interned {
    status: Status,
    hash: u64,
    /// The step that reached the state first.
    origin: Step,
}

/// An input to a node in a state.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Step {
    pub(crate) node: u8,
    pub(crate) nodes: u8,
    /// The node's state before the step, or `None` for a start or a restart from durable state.
    pub(crate) before: Option<NodeState>,
    pub(crate) input: Input,
}

pub(crate) struct Reaction {
    pub(crate) answer: Answer,
    /// The node's state after the step, or `None` if the handler failed or needs a random choice.
    pub(crate) after: Option<NodeState>,
}

/// The name of an invariant, and the views of all nodes.
pub(crate) type Evaluation = (&'static str, Vec<Option<Json>>);

pub(crate) struct Table {
    pub(crate) program: Program,
    memo: Mutex<Memo>,
}

pub(crate) struct Memo {
    process: Process,
    error: Option<Error>,
    /// The interned states, keyed by node index, number of nodes, status and, if the status has neither `state` nor
    /// `key`, the last step.
    states: HashMap<(u8, u8, Status, Option<Step>), NodeState>,
    pub(crate) reactions: IndexMap<Step, &'static Reaction, RandomState>,
    /// The memoized evaluations of invariants: the node's explanation of a violation, or `None` if the invariant holds.
    pub(crate) evaluations: IndexMap<Evaluation, Option<String>, RandomState>,
}

impl Table {
    pub(crate) fn new(program: Program) -> Result<Self, Error> {
        let memo = Mutex::new(Memo {
            process: program.start()?,
            error: None,
            states: HashMap::default(),
            reactions: IndexMap::default(),
            evaluations: IndexMap::default(),
        });
        Ok(Table { program, memo })
    }

    pub(crate) fn memo(&self) -> MutexGuard<'_, Memo> {
        self.memo.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the node's memoized reaction to a step, asking the node if it is new. Aborts the check on an error.
    pub(crate) fn react(&self, step: &Step) -> &'static Reaction {
        self.try_react(step)
            .unwrap_or_else(|error| abort_check(error))
    }

    pub(crate) fn try_react(&self, step: &Step) -> Result<&'static Reaction, Error> {
        let mut memo = self.memo();
        if let Some(reaction) = memo.reactions.get(step) {
            return Ok(reaction);
        }
        let answer = memo.ask(|process| {
            let answer = ask_step(process, step.request(), &step.history())?;
            if answer.choose.is_some() && step.input.choices.len() == MAX_CHOICES {
                let why = format!("one step makes more than {MAX_CHOICES} random choices");
                return Err(failure(
                    process,
                    Error::Invalid(why),
                    inputs(&step.history()),
                ));
            }
            Ok(answer)
        })?;
        let is_done = answer.choose.is_none() && answer.failure.is_none();
        let after = is_done.then(|| memo.intern(step, &answer.status));
        let reaction = Box::leak(Box::new(Reaction { answer, after }));
        memo.reactions.insert(step.clone(), reaction);
        Ok(reaction)
    }

    /// Returns the node's explanation if an invariant does not hold, or aborts the check.
    pub(crate) fn violation(&self, evaluation: Evaluation) -> Option<String> {
        let mut memo = self.memo();
        if let Some(known) = memo.evaluations.get(&evaluation) {
            return known.clone();
        }
        let result = memo.ask(|process| ask_invariant(process, &evaluation));
        let violation = result.unwrap_or_else(|error| abort_check(error));
        memo.evaluations.insert(evaluation, violation.clone());
        violation
    }

    /// Aborts the check, because the node or the scenario does not fit the model.
    pub(crate) fn abort(&self, why: impl Display) -> ! {
        let error = Error::Invalid(why.to_string());
        let first = self.memo().error.get_or_insert(error).clone();
        abort_check(first)
    }

    pub(crate) fn error(&self) -> Option<Error> {
        self.memo().error.clone()
    }

    pub(crate) fn stop(&self) -> String {
        self.memo().process.stop()
    }
}

impl Memo {
    /// Runs a request-response exchange with the process, or returns the error of an earlier one.
    fn ask<T>(
        &mut self,
        exchange: impl FnOnce(&mut Process) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.error.clone().map_or(Ok(()), Err)?;
        exchange(&mut self.process).inspect_err(|error| self.error = Some(error.clone()))
    }

    fn intern(&mut self, step: &Step, status: &Status) -> NodeState {
        let last = (!status.is_identified()).then(|| step.clone());
        let entry = self
            .states
            .entry((step.node, step.nodes, status.clone(), last));
        *entry.or_insert_with_key(|key| {
            NodeState(Box::leak(Box::new(Interned {
                status: status.clone(),
                hash: stable_hash(key),
                origin: step.clone(),
            })))
        })
    }
}

/// Sends the request for the last step of `history` to the node, and parses its answer.
pub(crate) fn ask_step(
    process: &mut Process,
    request: String,
    history: &[&Step],
) -> Result<Answer, Error> {
    let parse = |line: Vec<u8>| Answer::parse(&line, history[0].nodes).map_err(Error::Invalid);
    let answer = process.ask(request).and_then(parse);
    answer.map_err(|error| failure(process, error, inputs(history)))
}

pub(crate) fn ask_invariant(
    process: &mut Process,
    (name, views): &Evaluation,
) -> Result<Option<String>, Error> {
    let request = protocol::invariant_request(name, views);
    let parse = |line: Vec<u8>| protocol::parse_violation(&line).map_err(Error::Invalid);
    let violation = process.ask(request.clone()).and_then(parse);
    let context = || format!("  request: {}", crate::json::excerpt(&request));
    violation.map_err(|error| failure(process, error, context()))
}

/// Stops the process, and adds the context and its standard error to the message.
fn failure(process: &mut Process, error: Error, context: String) -> Error {
    let stderr = process.stop();
    let Error::Invalid(why) = error else {
        return error;
    };
    let mut message = format!("{why}\n{context}");
    let lines = Vec::from_iter(stderr.trim_end().lines());
    if !lines.is_empty() {
        message += "\n  its standard error ends with:";
    }
    for line in &lines[lines.len().saturating_sub(MAX_LINES)..] {
        let _ = write!(message, "\n    {}", visible(&line.replace('\t', "    ")));
    }
    Error::Invalid(message)
}

/// Returns the last inputs of a history as numbered lines under a heading.
pub(crate) fn inputs(history: &[&Step]) -> String {
    let (node, nodes) = (history[0].node, history[0].nodes);
    let mut text = format!("  inputs of {} (node {node} of {nodes}):", letter(node));
    let skipped = history.len().saturating_sub(MAX_LINES);
    for (number, step) in (1..).zip(history).skip(skipped) {
        let _ = write!(text, "\n{number:>6}  {}", step.input);
    }
    text
}

impl Step {
    pub(crate) fn start(node: u8, nodes: u8) -> Self {
        Step {
            node,
            nodes,
            before: None,
            input: Event::Start.into(),
        }
    }

    /// Returns the steps from the node's start up to and including this step, along the path that was found first.
    pub(crate) fn history(&self) -> Vec<&Step> {
        let earlier = |step: &&Step| Some(step.before?.origin());
        let mut steps = Vec::from_iter(std::iter::successors(Some(self), earlier));
        steps.reverse();
        steps
    }

    /// Returns the request for this step. It starts from the state's snapshot if there is one, and otherwise replays
    /// all inputs.
    pub(crate) fn request(&self) -> String {
        match self
            .before
            .and_then(|before| before.0.status.state.as_ref())
        {
            Some(state) => {
                protocol::step_request(self.node, self.nodes, Some(state), &[&self.input])
            }
            None => replay_request(&self.history()),
        }
    }
}

/// Returns the request to replay a history without a snapshot.
pub(crate) fn replay_request(history: &[&Step]) -> String {
    let inputs = Vec::from_iter(history.iter().map(|step| &step.input));
    protocol::step_request(history[0].node, history[0].nodes, None, &inputs)
}

impl Status {
    /// Returns whether the status has a `state` or a `key` that identifies the node's state. Otherwise the sequence of
    /// inputs identifies it.
    pub(crate) fn is_identified(&self) -> bool {
        self.state.is_some() || self.key.is_some()
    }
}

impl NodeState {
    pub(crate) fn origin(self) -> &'static Step {
        &self.0.origin
    }

    /// Returns the step that an event causes in this state.
    pub(crate) fn step(self, event: Event) -> Step {
        Step {
            before: Some(self),
            input: event.into(),
            ..*self.origin()
        }
    }

    /// Returns the step that follows a crash in this state.
    pub(crate) fn restart(self) -> Step {
        let durable = self.durable.clone();
        Step {
            before: durable.is_none().then_some(self),
            ..self.step(Event::Restart { durable })
        }
    }
}

impl Deref for NodeState {
    type Target = Status;

    fn deref(&self) -> &Status {
        &self.0.status
    }
}

impl PartialEq for NodeState {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.0, other.0)
    }
}

impl Eq for NodeState {}

impl Hash for NodeState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.0.hash);
    }
}

impl Debug for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.status.fmt(f)
    }
}

impl Serialize for NodeState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.status.serialize(serializer)
    }
}
