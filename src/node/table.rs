//! Memoizes the node's answers, so that each distinct step runs once.

use std::cell::RefCell;
use std::fmt::{self, Debug, Display, Write as _};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use concord_checker::cluster::letter;
use concord_search::invalid::abort_check;
use concord_search::restriction::Restriction;
use concord_search::simulator::Activity;
use foldhash::fast::RandomState;
use foldhash::{HashMap, HashSet};
use indexmap::IndexMap;
use serde::{Serialize, Serializer};

use crate::executor::{Driver, Evaluation, Executor, Runtime};
use crate::json::{Json, excerpt, stable_hash};
use crate::step::{Answer, Event, FORGOTTEN_IDS, Input, MAX_CHOICES, Status};
use crate::timer_coverage::TimerCoverage;
use crate::{Error, Node};

/// The maximum number of inputs in an error message.
const MAX_LINES: usize = 20;

thread_local! {
    /// The steps that this thread has taken within [`Table::trace`].
    static TRACE: RefCell<Option<Vec<Step>>> = const { RefCell::new(None) };
}

/// An interned state of one node: equal states share one allocation.
#[derive(Clone)]
pub struct NodeState(Arc<Interned>);

struct Interned {
    status: Status,
    hash: u64,
    /// The step that reached the state first.
    origin: Step,
}

/// An input to a node in a state.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Step {
    pub node: u8,
    pub nodes: u8,
    /// The node's state before the step, or `None` for a start or a restart from durable state.
    pub before: Option<NodeState>,
    pub input: Input,
    /// Whether the node's fresh ids have the second order, which is the same for all steps of an execution.
    pub reverses_ids: bool,
}

/// The result of a step.
pub(crate) struct Reaction {
    pub answer: Answer,
    /// The node's state after the step, or `None` if the handler failed or needs a random choice.
    pub after: Option<NodeState>,
}

/// The steps of one type of node so far.
pub(crate) struct Table(Mutex<Memo>);

/// A node's index, the number of nodes, its status and, if that has neither `state` nor `key`, its last step.
type Identity = (u8, u8, Status, Option<Step>);

pub(crate) struct Memo {
    executor: Box<dyn Executor>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) error: Option<Error>,
    /// The step that caused `error`, if one did.
    pub(crate) failed_step: Option<Step>,
    /// The interned states, keyed by their identity and by [`Step::reverses_ids`].
    states: HashMap<(Identity, bool), NodeState>,
    /// The calls that any state offers. Most recur in every state, and would otherwise fill the memory with parsed copies.
    offers: HashSet<Json>,
    /// The distinct lists of those calls.
    offer_lists: HashSet<Arc<[Json]>>,
    pub(crate) reactions: IndexMap<Step, Arc<Reaction>, RandomState>,
    /// The memoized evaluations of predicates: the explanation of a violation, or `None` if the predicate holds.
    pub(crate) evaluations: IndexMap<Evaluation, Option<String>, RandomState>,
    /// The facts of the first `recorded_reactions` reactions, and those of other processes.
    pub(crate) activity: Activity,
    pub(crate) recorded_reactions: usize,
    /// The timers of the searched model, which checkpoints and other processes get with the facts.
    pub(crate) timer_coverage: Arc<TimerCoverage>,
    /// Whether a node of a walk has drawn a fresh id.
    pub(crate) has_live_ids: bool,
}

impl Table {
    /// Creates an empty table.
    pub(crate) fn new<N: Node>(driver: Driver<N>, runtime: Arc<dyn Runtime>) -> Arc<Self> {
        Arc::new(Table(Mutex::new(Memo {
            executor: Box::new(driver),
            runtime,
            error: None,
            failed_step: None,
            states: HashMap::default(),
            offers: HashSet::default(),
            offer_lists: HashSet::default(),
            reactions: IndexMap::default(),
            evaluations: IndexMap::default(),
            activity: Activity::default(),
            recorded_reactions: 0,
            timer_coverage: Arc::default(),
            has_live_ids: false,
        })))
    }

    pub(crate) fn memo(&self) -> MutexGuard<'_, Memo> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the node's memoized reaction to a step, running the node if it is new. Aborts the check on an error.
    pub(crate) fn react(&self, step: &Step) -> Arc<Reaction> {
        TRACE.with_borrow_mut(|trace| trace.iter_mut().for_each(|steps| steps.push(step.clone())));
        self.try_react(step)
            .unwrap_or_else(|error| abort_check(error))
    }

    /// Returns the steps for which `run` calls [`Table::react`].
    pub(crate) fn trace(run: &dyn Fn()) -> Vec<Step> {
        TRACE.set(Some(Vec::new()));
        let result = catch_unwind(AssertUnwindSafe(run));
        let steps = TRACE.take().unwrap_or_default();
        result.map_or_else(|panic| resume_unwind(panic), |()| steps)
    }

    pub(crate) fn try_react(&self, step: &Step) -> Result<Arc<Reaction>, Error> {
        let mut memo = self.memo();
        if let Some(reaction) = memo.reactions.get(step) {
            return Ok(Arc::clone(reaction));
        }
        let mut answer = memo.ask(|memo, runtime| {
            let answer = memo.take(runtime, step);
            let answer = answer.inspect_err(|_| memo.failed_step = Some(step.clone()))?;
            let why = if answer.choose.is_some() && step.input.choices.len() == MAX_CHOICES {
                format!("one step makes more than {MAX_CHOICES} random choices")
            } else if answer.is_done() && answer.status.fresh_ids < step.fresh_ids() {
                FORGOTTEN_IDS.to_owned()
            } else {
                return Ok(answer);
            };
            let context = inputs(&step.history());
            Err(failure(runtime, Error::Invalid(why), &context))
        })?;
        answer.status.ops = memo.share_offers(&answer.status.ops);
        let after = answer.is_done().then(|| memo.intern(step, &answer.status));
        // Most steps lead to a known state, whose values they can share.
        if let Some(after) = &after {
            answer.status.clone_from(after);
        }
        let reaction = Arc::new(Reaction { answer, after });
        memo.reactions.insert(step.clone(), Arc::clone(&reaction));
        Ok(reaction)
    }

    /// Returns the explanation if a predicate does not hold, or aborts the check.
    pub(crate) fn violation(&self, evaluation: Evaluation) -> Option<String> {
        let mut memo = self.memo();
        if let Some(known) = memo.evaluations.get(&evaluation) {
            return known.clone();
        }
        let result = memo.ask(|_, runtime| evaluate(runtime, &evaluation));
        let violation = result.unwrap_or_else(|error| abort_check(error));
        memo.evaluations.insert(evaluation, violation.clone());
        violation
    }

    /// Returns a copy of the node in a state. `N` is the type of the table's nodes.
    pub(crate) fn rebuild<N: Node>(&self, state: &NodeState) -> N {
        let Memo {
            executor, runtime, ..
        } = &mut *self.memo();
        let node = executor.rebuild(runtime, state).downcast();
        *node.expect("the questions are about the table's nodes")
    }

    /// Returns whether any node has set a timer with a duration.
    pub(crate) fn has_durations(&self) -> bool {
        let memo = self.memo();
        let mut timers = memo.states.values().flat_map(|state| &state.timers);
        timers.any(|timer| timer.duration.is_some())
    }

    /// Returns the restriction on the order of fresh ids, if any node has drawn one.
    pub(crate) fn id_restriction(&self) -> Option<Restriction> {
        let has_ids = self.memo().states.values().any(|state| state.fresh_ids > 0);
        has_ids.then_some(Restriction::OneIdOrder)
    }

    /// Returns the text of a message in counterexamples.
    pub(crate) fn describe(&self, message: &Json) -> String {
        let memo = self.memo();
        let text = memo
            .runtime
            .describe(message)
            .or_else(|| memo.executor.describe(message));
        text.map_or_else(|| message.step_text(), |text| excerpt(&text))
    }

    /// Aborts the check, because the node or the scenario does not fit the model.
    pub(crate) fn abort(&self, why: impl Display) -> ! {
        let error = Error::Invalid(why.to_string());
        let first = self.memo().error.get_or_insert(error).clone();
        abort_check(first)
    }

    /// Returns the first error, if there was one. No step runs after it.
    pub(crate) fn error(&self) -> Option<Error> {
        self.memo().error.clone()
    }
}

impl Memo {
    /// Runs the node or a predicate, or returns the error of an earlier run.
    fn ask<T>(
        &mut self,
        run: impl FnOnce(&mut Self, &Arc<dyn Runtime>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        self.error.clone().map_or(Ok(()), Err)?;
        let runtime = Arc::clone(&self.runtime);
        run(self, &runtime).inspect_err(|error| self.error = Some(error.clone()))
    }

    /// Takes a step as the search does: from the snapshot of its state if there is one, and otherwise after all inputs.
    pub(crate) fn take(
        &mut self,
        runtime: &Arc<dyn Runtime>,
        step: &Step,
    ) -> Result<Answer, Error> {
        match step.snapshot() {
            Some(status) => self.take_from(runtime, status, step),
            None => self.replay(runtime, &step.history()),
        }
    }

    /// Takes a step from the snapshot in a status.
    pub(crate) fn take_from(
        &mut self,
        runtime: &Arc<dyn Runtime>,
        status: &Status,
        step: &Step,
    ) -> Result<Answer, Error> {
        let answer = self.executor.run(runtime, Some(status), &[step]);
        answer.map_err(|error| failure(runtime, error, &inputs(&step.history())))
    }

    /// Takes the steps of a history on a node that is never restored, and returns the answer to the last.
    pub(crate) fn replay(
        &mut self,
        runtime: &Arc<dyn Runtime>,
        history: &[&Step],
    ) -> Result<Answer, Error> {
        let answer = self.executor.run(runtime, None, history);
        answer.map_err(|error| failure(runtime, error, &inputs(history)))
    }

    /// Returns the first copy of a list of offered calls. A new list gets the first copy of each call.
    fn share_offers(&mut self, ops: &[Json]) -> Arc<[Json]> {
        if let Some(first) = self.offer_lists.get(ops) {
            return Arc::clone(first);
        }
        let share = |op: &Json| {
            let first = self.offers.get(op).unwrap_or(op).clone();
            self.offers.insert(first.clone());
            first
        };
        let list: Arc<[Json]> = ops.iter().map(share).collect();
        self.offer_lists.insert(Arc::clone(&list));
        list
    }

    fn intern(&mut self, step: &Step, status: &Status) -> NodeState {
        let last = (!status.is_identified()).then(|| step.clone());
        let identity = (step.node, step.nodes, status.clone(), last);
        let entry = self.states.entry((identity, step.reverses_ids));
        let state = entry.or_insert_with_key(|(identity, _)| {
            NodeState(Arc::new(Interned {
                status: status.clone(),
                hash: stable_hash(identity),
                origin: step.clone(),
            }))
        });
        state.clone()
    }
}

pub(crate) fn evaluate(
    runtime: &Arc<dyn Runtime>,
    evaluation: &Evaluation,
) -> Result<Option<String>, Error> {
    let result = runtime.evaluate(evaluation);
    result.map_err(|error| failure(runtime, error, &evaluation.context()))
}

/// Stops the runtime, and adds the context and its diagnostics to the message.
fn failure(runtime: &Arc<dyn Runtime>, error: Error, context: &str) -> Error {
    let diagnostics = runtime.stop_after_error();
    match error {
        Error::Invalid(why) => Error::Invalid(format!("{why}\n{context}{diagnostics}")),
        Error::Interrupted => error,
    }
}

/// Returns the last inputs of a history as numbered lines under a heading.
#[must_use]
pub(crate) fn inputs(history: &[&Step]) -> String {
    let Step { node, nodes, .. } = *history[0];
    let mut text = format!("  inputs of {} (node {node} of {nodes}):", letter(node));
    let skipped = history.len().saturating_sub(MAX_LINES);
    for (number, step) in (1..).zip(history).skip(skipped) {
        let _ = write!(text, "\n{number:>6}  {}", step.input);
    }
    text
}

impl Step {
    /// Returns the first step of a node.
    #[must_use]
    pub fn start(node: u8, nodes: u8) -> Self {
        Step {
            node,
            nodes,
            before: None,
            input: Event::Start.into(),
            reverses_ids: false,
        }
    }

    /// Returns the steps from the node's start up to and including this step, along the path that was found first.
    #[must_use]
    pub fn history(&self) -> Vec<&Step> {
        let steps = std::iter::successors(Some(self), |step| Some(step.before.as_ref()?.origin()));
        let mut steps = Vec::from_iter(steps);
        steps.reverse();
        steps
    }

    /// Returns the number of fresh ids that the node has drawn before the step.
    fn fresh_ids(&self) -> u32 {
        let before = self.before.as_ref().map_or(0, |state| state.fresh_ids);
        before.max(self.input.fresh_ids)
    }

    /// Returns the status before the step, if it has a snapshot.
    pub(crate) fn snapshot(&self) -> Option<&Status> {
        self.before
            .as_deref()
            .filter(|status| status.state.is_some())
    }
}

impl Status {
    /// Returns whether the status has a `state` or a `key` that identifies the node's state. Otherwise the sequence of
    /// inputs identifies it.
    #[must_use]
    pub fn is_identified(&self) -> bool {
        self.state.is_some() || self.key.is_some()
    }
}

impl NodeState {
    /// Returns the step that reached the state first.
    #[must_use]
    pub fn origin(&self) -> &Step {
        &self.0.origin
    }

    /// Returns the step that an event causes in this state.
    #[must_use]
    pub fn step(&self, event: Event) -> Step {
        Step {
            before: Some(self.clone()),
            input: event.into(),
            ..*self.origin()
        }
    }

    /// Returns the step that follows a crash in this state.
    #[must_use]
    pub fn restart(&self) -> Step {
        let durable = self.durable.clone();
        Step {
            before: durable.is_none().then(|| self.clone()),
            input: Input {
                fresh_ids: self.fresh_ids,
                ..Event::Restart { durable }.into()
            },
            ..*self.origin()
        }
    }
}

/// Frees the earlier states in a loop, because a long history would overflow the stack.
impl Drop for Interned {
    fn drop(&mut self) {
        let mut before = self.origin.before.take();
        while let Some(mut earlier) = before.and_then(|state| Arc::into_inner(state.0)) {
            before = earlier.origin.before.take();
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
        Arc::ptr_eq(&self.0, &other.0)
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
