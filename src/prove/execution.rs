//! The native executions of a provable type, as a model for the checker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use concord_checker::stateright::Model;
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::walk::explain_found;
use concord_search::model::{self, Bounds, Checkable, Claim, Description, Lane, Mark, MarkKind};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::context::Context;
use crate::property::{self, Property};
use crate::symbolic::term::Term;
use crate::text::{Program, Rule, find};
use crate::value::Value;
use crate::world::{Step, World};

/// The executions of some replicas.
#[derive(Clone)]
pub(crate) struct Execution {
    pub(crate) program: Arc<Program>,
    pub(crate) ids: Vec<Value>,
    pub(crate) choices: Choices,
    /// The name under which any violation is reported. Until one is found, it stands for all properties.
    pub(crate) property: Property,
}

/// The actions that executions take.
#[derive(Clone)]
pub(crate) enum Choices {
    /// Any of these operations, and any delivery that changes a replica, until the flag tells the proof to stop.
    Operations(Vec<Json>, Arc<AtomicBool>),
    /// Exactly these actions, in order.
    Script(Vec<Action>),
}

/// A step, as counterexamples save it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    Apply { replica: usize, op: Json },
    Receive(Delivery),
}

/// The arrival at a replica of the message of `author` with this `number`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Delivery {
    pub(crate) replica: usize,
    pub(crate) author: usize,
    pub(crate) number: usize,
}

impl Action {
    pub(crate) fn receive(replica: usize, author: usize, number: usize) -> Self {
        Self::Receive(Delivery {
            replica,
            author,
            number,
        })
    }

    /// Returns the action of a native step.
    pub(crate) fn of(program: &Program, step: &Step) -> Self {
        let replica = step.replica.to_index();
        if step.is_operation == Term::FALSE {
            return Self::receive(replica, step.author.to_index(), step.number.to_index());
        }
        let op = program.op.to_json(&step.op);
        Self::Apply { replica, op }
    }

    /// Returns the native step, unless the operation has another type or a replica is not among the first `replicas`.
    fn step(&self, program: &Program, replicas: usize) -> Option<Step> {
        let (replica, op, author, number) = match self {
            Self::Apply { replica, op } => (*replica, Some(program.op.parse(op)?), 0, 0),
            Self::Receive(it) => (it.replica, None, it.author, it.number),
        };
        (replica.max(author) < replicas).then(|| Step {
            replica: Term::index(replica),
            is_operation: Term::Bool(op.is_some()),
            op: op.unwrap_or(Value::Int(Term::ZERO)),
            author: Term::index(author),
            number: Term::index(number),
        })
    }
}

/// A native world, and its violation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct State {
    pub(crate) world: World,
    /// The number of steps of a script that were taken.
    position: usize,
    /// The violated property and its cause. An execution ends here.
    pub(crate) failure: Option<(Property, String)>,
}

impl State {
    fn new(world: World, position: usize, mut context: Context<'_>) -> Self {
        let failure = context.failures.pop().map(|it| (it.property, it.cause));
        Self {
            world,
            position,
            failure,
        }
    }

    /// Returns the number of messages of `author` that a replica has counted.
    pub(crate) fn count(&self, replica: usize, author: usize) -> usize {
        self.world.replicas[replica].clock[author].to_index()
    }
}

impl Execution {
    pub(crate) fn scripted(program: &Arc<Program>, ids: Vec<Value>, script: Vec<Action>) -> Self {
        Self {
            program: Arc::clone(program),
            ids,
            choices: Choices::Script(script),
            property: "no_violation",
        }
    }

    /// Returns the execution that a counterexample records, or `None` if its ids or steps have other types.
    #[cfg(feature = "registry")]
    pub(crate) fn recorded(mut program: Program, recorded: &Counterexample) -> Option<Self> {
        let calls = recorded.bounds.get("calls").and_then(Json::as_object);
        for (query, arguments) in calls.into_iter().flatten() {
            let function = program.native.iter().find(|it| it.name == query)?;
            let mut arguments = arguments.as_array()?.iter();
            let shapes = function.shapes().skip(1);
            let parsed = shapes.map(|shape| shape.parse(arguments.next()?));
            let parsed = parsed.collect::<Option<_>>()?;
            program.add_call(query, parsed);
        }
        let program = &Arc::new(program);
        let ids = match recorded.bounds.get("ids") {
            Some(ids) => {
                let ids = ids.as_array()?.iter().map(|id| program.id.parse(id));
                ids.collect::<Option<_>>()?
            }
            None if program.rule == Rule::StateMachine => program.small_ids(),
            None => return None,
        };
        let script: Vec<Action> = serde_json::from_value(recorded.actions().into()).ok()?;
        let is_valid = |action: &Action| action.step(program, ids.len()).is_some();
        (!ids.is_empty() && script.iter().all(is_valid)).then(|| Self {
            property: property::intern(&recorded.property),
            ..Self::scripted(program, ids, script)
        })
    }

    /// Returns the actions of a scripted execution.
    pub(crate) fn script(&self) -> &[Action] {
        match &self.choices {
            Choices::Script(script) => script,
            Choices::Operations(..) => &[],
        }
    }

    pub(crate) fn start(&self) -> State {
        let mut context = Context::native(&self.program);
        State::new(World::new(&mut context, &self.ids), 0, context)
    }

    /// Returns the state after an action, or `None` if the action is not possible.
    pub(crate) fn take(&self, state: &State, action: &Action) -> Option<State> {
        let step = action.step(&self.program, self.ids.len())?;
        let mut context = Context::native(&self.program);
        let mut world = state.world.clone();
        world.take(&mut context, &self.ids, &step);
        (context.assumed == Term::TRUE).then(|| State::new(world, state.position, context))
    }

    /// Takes the possible actions of a script until one violates a property. Returns that execution, and the cause.
    pub(crate) fn violation(&self, script: &[Action]) -> Option<(Self, String)> {
        let mut state = self.start();
        let mut taken = Vec::new();
        for action in script {
            if state.failure.is_none()
                && let Some(next) = self.take(&state, action)
            {
                state = next;
                taken.push(action.clone());
            }
        }
        let (property, cause) = state.failure?;
        let found = Self::scripted(&self.program, self.ids.clone(), taken);
        Some((Self { property, ..found }, cause))
    }

    /// Returns the states and the diagram of a counterexample, with its cause.
    pub(crate) fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        let mut explanation = explain_found(&Description::of(self), found)?;
        let violation = self.violation(self.script());
        explanation.cause = violation.map(|(_, cause)| cause).unwrap_or_default();
        property::statement(&found.property).clone_into(&mut explanation.statement);
        Some(explanation)
    }

    /// Names a replica with its id.
    fn title(&self, replica: usize) -> String {
        let id = self.program.id.text(&self.ids[replica]);
        format!("{} (id {id})", name(replica))
    }
}

fn name(replica: usize) -> String {
    let letter = char::from_u32(u32::from('a') + replica as u32);
    letter.unwrap_or('?').into()
}

impl Model for Execution {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.start()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        match &self.choices {
            _ if state.failure.is_some() => {}
            Choices::Script(script) => actions.extend(script.get(state.position).cloned()),
            Choices::Operations(_, should_stop) if should_stop.load(Ordering::Relaxed) => {}
            Choices::Operations(ops, _) => {
                for replica in 0..self.ids.len() {
                    let apply = |op| Action::Apply { replica, op };
                    actions.extend(ops.iter().cloned().map(apply));
                    for author in (0..self.ids.len()).filter(|author| *author != replica) {
                        let numbers = 1..=state.count(author, author);
                        actions.extend(numbers.map(|it| Action::receive(replica, author, it)));
                    }
                }
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = self.take(state, &action)?;
        if matches!(self.choices, Choices::Script(_)) {
            next.position += 1;
            return Some(next);
        }
        // Only an operation-based replica makes progress without changing its state.
        let mut replicas = state.world.replicas.iter().zip(&next.world.replicas);
        let is_idle =
            self.program.rule != Rule::OpBased && replicas.all(|(old, new)| old.value == new.value);
        (!is_idle || next.failure.is_some()).then_some(next)
    }
}

impl Checkable for Execution {
    fn bounds(&self) -> Bounds {
        let ids = self.ids.iter().map(|id| self.program.id.to_json(id));
        let is_replicated = self.program.rule != Rule::StateMachine;
        let mut bounds = model::bounds(is_replicated.then(|| ("ids", Json::from_iter(ids))));
        for (query, arguments) in &self.program.solved_calls {
            let shapes = find(&self.program.native, query).shapes().skip(1);
            let arguments = shapes.zip(arguments).map(|(shape, it)| shape.to_json(it));
            let calls = bounds.entry("calls".to_owned()).or_insert(Json::Null);
            calls[*query] = arguments.collect();
        }
        bounds
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["apply", "receive"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Apply { .. } => "apply",
            Action::Receive(_) => "receive",
        }
    }

    fn is_optional(&self, _: &str) -> bool {
        true
    }

    fn describe(&self, action: &Action) -> String {
        let rule = self.program.rule;
        let shape = &self.program.op;
        match action {
            Action::Apply { replica, op } => {
                let op = shape.parse(op).map_or(op.to_string(), |op| shape.text(&op));
                match rule {
                    Rule::StateMachine => op,
                    _ => format!("{} applies {op}", self.title(*replica)),
                }
            }
            Action::Receive(it) => {
                let verb = match rule {
                    Rule::OpBased => "receives operation",
                    _ => "merges state",
                };
                let replica = self.title(it.replica);
                format!("{replica} {verb} {} of {}", it.number, name(it.author))
            }
        }
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        let holds = |_: &Self, state: &State| state.failure.is_none();
        vec![Claim::always(self.property, holds)]
    }

    fn readable(&self, state: &State) -> Json {
        let of = |replica: usize| match &state.world.replicas[replica].value {
            Value::Leaves(_) => Json::from("panicked"),
            value => readable::of(&self.program.state.show(value)),
        };
        match self.program.rule {
            Rule::StateMachine => of(0),
            _ => readable::parts((0..self.ids.len()).map(|replica| (name(replica), of(replica)))),
        }
    }

    fn lanes(&self, _: &State) -> Vec<Lane> {
        let names = (0..self.ids.len()).map(name);
        names.map(|name| Lane { name, runs: true }).collect()
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        Some(match *action {
            Action::Apply { replica, .. } => Mark::new(MarkKind::Local, name(replica)),
            Action::Receive(it) => {
                Mark::new(MarkKind::Message, name(it.replica)).from(name(it.author))
            }
        })
    }
}
