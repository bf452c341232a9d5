//! Runs the handlers of a node. Only this part of the engine is compiled for each type of node.

use std::any::{Any, TypeId};
use std::sync::Arc;

use concord_search::panics::catch_panic;
use foldhash::HashSet;

use crate::context::TimerValues;
use crate::json::round_trip::{SavedValues, Usages};
use crate::json::{Json, excerpt};
use crate::operations::Operations;
use crate::simulation::Wanted;
use crate::snapshots::Snapshots;
use crate::step::{Answer, Event, Failure, MAX_OUTPUTS, Status};
use crate::table::{NodeState, Step};
use crate::{Context, Error, Node};

/// The start of the error for a step that had succeeded, and fails or makes another choice when a node is rebuilt.
pub(crate) const UNREPEATABLE: &str = "no verdict: the node is not deterministic: a step that had succeeded ended early when it was replayed";

/// The arguments of a property's predicate.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Evaluation {
    pub name: &'static str,
    /// The view of each node, or `None` if it is down.
    pub views: Vec<Option<Json>>,
    /// The calls so far, if the predicate reads them.
    pub operations: Option<Operations>,
}

impl Evaluation {
    /// Returns a line that names the predicate and its arguments, for an error message.
    #[must_use]
    pub(crate) fn context(&self) -> String {
        let views = Json::new(serde_json::json!(self.views));
        let name = excerpt(self.name);
        format!("  in the invariant `{name}`, for the views {views}")
    }
}

/// The place in which nodes and predicates run: this process, or a child.
pub(crate) trait Runtime: Send + Sync {
    /// Returns the value of [`Context::config`].
    fn config(&self) -> &dyn Any;

    /// Returns an explanation, which may be empty, if a predicate does not hold.
    ///
    /// # Errors
    ///
    /// If the predicate cannot be evaluated.
    fn evaluate(&self, evaluation: &Evaluation) -> Result<Option<String>, Error>;

    /// Returns how the check uses the values that the node converts to JSON.
    fn usages(&self) -> Usages {
        Usages::default()
    }

    /// Returns this runtime such that it keeps the order of keys in snapshots, if they have one.
    fn ordered(&self) -> Option<Arc<dyn Runtime>> {
        None
    }

    /// Returns the text of a message, if the runtime has one.
    fn describe(&self, _message: &Json) -> Option<String> {
        None
    }

    /// Stops after an error, and returns further lines for its message.
    fn stop_after_error(&self) -> String {
        String::new()
    }
}

/// A [`Driver`] of any type of node.
pub(crate) trait Executor: Send {
    /// Takes `steps` from the snapshot in `from`, or else from a start, and returns the answer to the last.
    fn run(
        &mut self,
        runtime: &Arc<dyn Runtime>,
        from: Option<&Status>,
        steps: &[&Step],
    ) -> Result<Answer, Error>;

    /// Returns a copy of the node in a state, of the driver's type.
    fn rebuild(&mut self, runtime: &Arc<dyn Runtime>, state: &NodeState) -> Box<dyn Any>;

    /// Returns the text of a message, unless that is its JSON.
    fn describe(&self, message: &Json) -> Option<String>;
}

/// Passes inputs to nodes of one type.
pub(crate) struct Driver<N: Node> {
    /// The store of the nodes' states. Without one, each node is rebuilt from its inputs.
    snapshots: Option<Box<dyn Snapshots<N>>>,
    timers: TimerValues<N>,
    saved: SavedValues,
}

impl<N: Node> Driver<N> {
    /// Creates a driver that continues from `snapshots`, if there are any.
    #[must_use]
    pub(crate) fn new(snapshots: Option<Box<dyn Snapshots<N>>>) -> Self {
        Driver {
            snapshots,
            timers: Arc::default(),
            saved: SavedValues::default(),
        }
    }

    fn context(
        &self,
        runtime: &Arc<dyn Runtime>,
        from: Option<&Status>,
        first: &Step,
    ) -> Context<N> {
        let mut context = Context::new(
            [first.node, first.nodes],
            from,
            Arc::clone(runtime),
            Arc::clone(&self.timers),
            self.saved.clone(),
        );
        context.reverses_ids = first.reverses_ids;
        context
    }

    /// Records the node's status in the context's answer.
    fn observe(&mut self, node: N, steps: &[&Step], context: &mut Context<N>) {
        let wanted = Wanted {
            view: true,
            ops: true,
            state: false,
        };
        observe(&node, wanted, context);
        let status = &mut context.answer.status;
        // The steps of a node with snapshots are not its whole history.
        let inputs = || self.snapshots.is_none().then(|| distinct_inputs(steps));
        status.key = node.key().and_then(|key| key.0.or_else(inputs));
        if let Some(snapshots) = &mut self.snapshots {
            snapshots.save(node, status);
        }
    }
}

impl<N: Node> Executor for Driver<N> {
    fn run(
        &mut self,
        runtime: &Arc<dyn Runtime>,
        from: Option<&Status>,
        steps: &[&Step],
    ) -> Result<Answer, Error> {
        let mut context = self.context(runtime, from, steps[0]);
        let result = catch_panic(|| {
            let snapshot = self.snapshots.as_ref().zip(from);
            let mut node = snapshot.map(|(snapshots, status)| snapshots.restore(status));
            for (number, step) in (1..).zip(steps) {
                context.begin(&step.input, number < steps.len());
                node = Some(handle(node, &step.input.event, &mut context));
                if context.error.is_some() || !context.answer.is_done() {
                    return;
                }
            }
            self.observe(node.expect("there is a step"), steps, &mut context);
        });
        let is_replay = context.is_replay();
        conclude(context.answer, context.error, result.err(), is_replay)
    }

    fn rebuild(&mut self, runtime: &Arc<dyn Runtime>, state: &NodeState) -> Box<dyn Any> {
        if let Some(snapshots) = &self.snapshots {
            return Box::new(snapshots.restore(state));
        }
        let steps = state.origin().history();
        let mut context = self.context(runtime, None, steps[0]);
        let node = steps.iter().fold(None, |node, step| {
            context.begin(&step.input, true);
            Some(handle(node, &step.input.event, &mut context))
        });
        Box::new(node.expect("a history has a step"))
    }

    fn describe(&self, message: &Json) -> Option<String> {
        let message = message.decode("message").ok()?;
        catch_panic(|| N::describe(&message)).ok()?
    }
}

/// Returns the value of [`Key::inputs`](crate::Key::inputs) after a history.
fn distinct_inputs(history: &[&Step]) -> Json {
    let mut received = HashSet::default();
    let mut inputs = Vec::new();
    for Step { input, .. } in history {
        if !matches!(input.event, Event::Receive { .. }) {
            received.clear();
        }
        // Omitting a repeated message turns an endless exchange of equal messages into a cycle.
        if received.insert(input) {
            inputs.push(input);
        }
    }
    Json::new(format!("{inputs:?}"))
}

/// Records a node's view and its offered calls in the context's answer.
pub(crate) fn observe<N: Node>(node: &N, wanted: Wanted, context: &mut Context<N>) {
    if wanted.view && TypeId::of::<N::View>() != TypeId::of::<()>() {
        let view = context.encode_view(&node.view());
        context.answer.status.view = Some(view.into_view());
    }
    if wanted.ops {
        let ops = node.ops();
        let mut ops: Vec<_> = ops
            .iter()
            .map(|call| context.encode(call, "call", context.usages().offered_calls))
            .collect();
        // The offered calls are part of the node's state, and their order must not tell two states apart.
        ops.sort();
        ops.dedup();
        context.answer.status.ops = ops.into();
    }
}

/// Passes an event to a node and returns the node. Without a node, starts a new one instead.
pub(crate) fn handle<N: Node>(node: Option<N>, event: &Event, context: &mut Context<N>) -> N {
    let Some(mut node) = node else {
        return N::start(context);
    };
    match event {
        Event::Start | Event::Restart { .. } => return node.restart(context),
        Event::Call { id, body } => node.call(*id, context.decode(body, "call"), context),
        Event::Receive { from, body } => {
            node.receive(usize::from(*from), context.decode(body, "message"), context);
        }
        Event::Timer { name } => node.timer(context.timer_value(name), context),
        Event::Connection {
            connection, event, ..
        } => {
            let event = event.map(|body| context.decode(body, "message"));
            node.connection(*connection, event, context);
        }
    }
    node
}

/// Turns the end of a run into its result. `is_replay` says that the run ended in a step that only rebuilds the node.
pub(crate) fn conclude(
    mut answer: Answer,
    error: Option<Error>,
    panic: Option<String>,
    is_replay: bool,
) -> Result<Answer, Error> {
    if let Some(error) = error {
        return Err(error);
    }
    // A random choice also ends a handler by unwinding, and that is not a failure.
    if answer.is_done() {
        answer.failure = panic.map(Failure::Error);
    }
    // A replayed step has run to its end before, so a deterministic node cannot stop in it.
    if is_replay {
        return Err(Error::Invalid(format!(
            "{UNREPEATABLE}\n  look for a `HashMap` iteration, a random generator other than `Context::choose`, a clock or a `static`"
        )));
    }
    // The outputs of an unfinished step are dropped. After a choice, the step is repeated from its beginning.
    if !answer.is_done() {
        return Ok(Answer {
            choose: answer.choose,
            failure: answer.failure,
            ..Answer::default()
        });
    }
    let outputs = answer.output_count();
    if outputs > MAX_OUTPUTS {
        return Err(Error::Invalid(format!(
            "one step may have {MAX_OUTPUTS} sends and replies, got {outputs}"
        )));
    }
    answer.resets.sort();
    answer.resets.dedup();
    Ok(answer)
}
