//! The [`Node`] that forwards each step to a child process.

use std::any::Any;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use concord_search::readable::visible;
use foldhash::HashMap;

use crate::executor::{Evaluation, Runtime};
use crate::foreign::process::Process;
use crate::foreign::protocol::{self, KnownAnswers, StepRequest};
use crate::json::Json;
use crate::snapshots::Snapshots;
use crate::step::{Answer, Input, Status};
use crate::{ConnectionEvent, Context, Error, Key, Node};

/// The maximum number of lines of standard error in an error message.
const MAX_LINES: usize = 20;

/// A node in a child process, which keeps nothing from one request to the next.
#[derive(Default)]
pub(crate) struct Child {
    /// The node as the process last described it.
    status: Status,
    /// The inputs since then. Replayed ones are only collected, so that a step takes one round trip.
    inputs: Vec<Input>,
}

impl Child {
    fn forward(&mut self, context: &mut Context<Self>) {
        self.inputs.push(context.input().clone());
        if context.is_replay() {
            return;
        }
        let node = context.node() as u8;
        let nodes = context.nodes() as u8;
        let inputs = self.inputs.iter().map(|input| (input, None));
        let request = StepRequest::new([node, nodes], Some(&self.status), inputs)
            .reversing_ids(context.reverses_ids)
            .to_line();
        match context.config::<Connection>().step(request, nodes) {
            Ok(answer) => {
                self.status.clone_from(&answer.status);
                context.set_answer(answer, |name| name);
            }
            Err(error) => context.abort(error),
        }
    }
}

impl Node for Child {
    type Call = Json;
    type Reply = Json;
    type Message = Json;
    type Timer = Option<String>;
    type View = Option<Json>;

    fn start(context: &mut Context<Self>) -> Self {
        Child::default().restart(context)
    }

    fn restart(mut self, context: &mut Context<Self>) -> Self {
        self.forward(context);
        self
    }

    fn call(&mut self, _: u32, _: Json, context: &mut Context<Self>) {
        self.forward(context);
    }

    fn receive(&mut self, _: usize, _: Json, context: &mut Context<Self>) {
        self.forward(context);
    }

    fn connection(
        &mut self,
        _: crate::Connection,
        _: ConnectionEvent<Json>,
        context: &mut Context<Self>,
    ) {
        self.forward(context);
    }

    fn timer(&mut self, _: Option<String>, context: &mut Context<Self>) {
        self.forward(context);
    }

    fn view(&self) -> Option<Json> {
        self.status.view.clone()
    }

    fn key(&self) -> Option<Key> {
        self.status.key.clone().map(|key| Key(Some(key)))
    }
}

/// Restores a [`Child`] from the `state` in its answer.
pub(crate) struct JsonSnapshots;

impl Snapshots<Child> for JsonSnapshots {
    fn save(&mut self, child: Child, status: &mut Status) {
        status.state = child.status.state;
        // Unlike a node in Rust, a process can have no view in some states and null in others.
        status.view = child.status.view;
        // `Node::ops` would encode each call again.
        status.ops = child.status.ops;
    }

    fn restore(&self, status: &Status) -> Child {
        Child {
            status: status.clone(),
            inputs: Vec::new(),
        }
    }
}

/// The text of each message, or `None` if that is its JSON.
type Descriptions = HashMap<Json, Option<String>>;

/// A handle of a running process.
#[derive(Clone)]
pub(crate) struct Connection {
    process: Arc<Mutex<Process>>,
    /// Whether every answer counts as `ordered`.
    keeps_order: bool,
    answers: Arc<Mutex<KnownAnswers>>,
    /// The texts of the messages so far, once the program has said that it describes them.
    descriptions: Arc<OnceLock<Mutex<Descriptions>>>,
}

impl Connection {
    pub(crate) fn new(process: Process) -> Self {
        Connection {
            process: Arc::new(Mutex::new(process)),
            keeps_order: false,
            answers: Arc::default(),
            descriptions: Arc::default(),
        }
    }

    pub(crate) fn process(&self) -> MutexGuard<'_, Process> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn step(&self, request: String, nodes: u8) -> Result<Answer, Error> {
        let line = self.process().ask(request)?;
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = answers
            .parse(line, nodes, self.keeps_order)
            .map_err(Error::Invalid)?;
        if answer.describes {
            self.descriptions.get_or_init(Mutex::default);
        }
        Ok(answer)
    }

    /// Stops the process, and returns the last part of its standard error.
    pub(crate) fn stop(&self) -> String {
        self.process().stop()
    }
}

impl Runtime for Connection {
    fn config(&self) -> &dyn Any {
        self
    }

    fn evaluate(&self, evaluation: &Evaluation) -> Result<Option<String>, Error> {
        let line = self
            .process()
            .ask(protocol::invariant_request(evaluation))?;
        protocol::parse_violation(&line).map_err(Error::Invalid)
    }

    fn ordered(&self) -> Option<Arc<dyn Runtime>> {
        Some(Arc::new(Connection {
            keeps_order: true,
            ..self.clone()
        }))
    }

    fn describe(&self, message: &Json) -> Option<String> {
        let mut known = self
            .descriptions
            .get()?
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let ask = || {
            let mut process = self.process();
            // A report must not lose its finding over a text. A late answer would be taken for the next one.
            let line = process
                .ask(protocol::describe_request(message))
                .inspect_err(|_| _ = process.stop());
            protocol::parse_description(&line.ok()?)
        };
        known.entry(message.clone()).or_insert_with(ask).clone()
    }

    fn stop_after_error(&self) -> String {
        stderr_lines(&self.stop())
    }
}

/// Returns the end of a program's standard error, as further lines of an error message.
pub(crate) fn stderr_lines(stderr: &str) -> String {
    let lines = Vec::from_iter(stderr.trim_end().lines());
    let mut text = String::new();
    if !lines.is_empty() {
        text += "\n  its standard error ends with:";
    }
    for line in &lines[lines.len().saturating_sub(MAX_LINES)..] {
        let _ = write!(text, "\n    {}", visible(&line.replace('\t', "    ")));
    }
    text
}
