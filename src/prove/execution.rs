//! The native executions of a provable type, as a model for the checker.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use concord_checker::checker::{
    self, Bounds, Checkable, Claim, Counterexample, Explanation, Lane, Mark, MarkKind,
};
use concord_checker::readable;
use concord_checker::stateright::Model;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::context::Context;
use crate::property::{self, Property};
use crate::symbolic::term::Term;
use crate::text::{Program, Rule};
use crate::value::Value;
use crate::world::{Step, World};

/// The executions of some replicas.
#[derive(Clone)]
pub(crate) struct Execution {
    pub(crate) program: Arc<Program>,
    pub(crate) ids: Vec<Value>,
    pub(crate) choices: Choices,
    /// The name under which any violation is reported.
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
    Apply {
        replica: usize,
        op: Json,
    },
    Receive {
        replica: usize,
        author: usize,
        number: usize,
    },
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

impl Execution {
    pub(crate) fn scripted(program: &Arc<Program>, ids: Vec<Value>, script: Vec<Action>) -> Self {
        Self {
            program: Arc::clone(program),
            ids,
            choices: Choices::Script(script),
            property: property::NO_PANIC,
        }
    }

    /// Returns the execution that a counterexample records, or `None` if its ids or steps have other types.
    #[cfg(feature = "registry")]
    pub(crate) fn recorded(program: &Arc<Program>, recorded: &Counterexample) -> Option<Self> {
        let ids: Vec<_> = match recorded.bounds.get("ids") {
            Some(ids) => ids
                .as_array()?
                .iter()
                .map(|id| program.id.parse(id))
                .collect::<Option<_>>()?,
            None if program.rule == Rule::StateMachine => program.small_ids(),
            None => return None,
        };
        let script: Vec<Action> = serde_json::from_value(recorded.actions().into()).ok()?;
        let is_valid = !ids.is_empty()
            && script.iter().all(|action| match action {
                Action::Apply { replica, op } => {
                    *replica < ids.len() && program.op.parse(op).is_some()
                }
                Action::Receive {
                    replica, author, ..
                } => *replica.max(author) < ids.len(),
            });
        is_valid.then(|| Self {
            property: property::intern(&recorded.property),
            ..Self::scripted(program, ids, script)
        })
    }

    pub(crate) fn start(&self) -> State {
        let mut context = Context::native(&self.program);
        let world = World::new(&mut context, &self.ids);
        State {
            world,
            position: 0,
            failure: failure(context),
        }
    }

    /// Returns the state after an action, or `None` if the action is not possible.
    pub(crate) fn take(&self, state: &State, action: &Action) -> Option<State> {
        let (replica, op, author, number) = match action {
            Action::Apply { replica, op } => (replica, Some(self.program.op.parse(op)?), 0, 0),
            Action::Receive {
                replica,
                author,
                number,
            } => (replica, None, *author, *number),
        };
        let step = Step {
            replica: Term::index(*replica),
            is_operation: Term::Bool(op.is_some()),
            op: op.unwrap_or(Value::Int(Term::ZERO)),
            author: Term::index(author),
            number: Term::index(number),
        };
        let mut context = Context::native(&self.program);
        let mut world = state.world.clone();
        world.take(&mut context, &self.ids, &step);
        let is_possible = context.assumed == Term::TRUE;
        is_possible.then(|| State {
            world,
            position: state.position,
            failure: failure(context),
        })
    }

    /// Takes the possible actions of a script until one violates a property. Returns them with the property.
    pub(crate) fn violation(&self, script: &[Action]) -> Option<(Vec<Action>, Property)> {
        let mut state = self.start();
        let mut taken = Vec::new();
        for action in script {
            if let Some(next) = state
                .failure
                .is_none()
                .then(|| self.take(&state, action))
                .flatten()
            {
                state = next;
                taken.push(action.clone());
            }
        }
        Some((taken, state.failure?.0))
    }

    /// Follows the script as far as possible, and returns the number of its steps and the violation at its end.
    pub(crate) fn last_state(&self) -> (usize, Option<(Property, String)>) {
        let mut state = self.start();
        while let Some((_, next)) = self.next_steps(&state).pop() {
            state = next;
        }
        (state.position, state.failure)
    }

    /// Returns the states and the diagram of a counterexample, with its cause.
    pub(crate) fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        let mut explanation = checker::explain_found(self, found)?;
        explanation.cause = self
            .last_state()
            .1
            .map(|(_, cause)| cause)
            .unwrap_or_default();
        property::statement(&found.property).clone_into(&mut explanation.statement);
        Some(explanation)
    }

    fn name(&self, replica: usize) -> String {
        char::from_u32(u32::from('a') + replica as u32)
            .unwrap_or('?')
            .into()
    }

    /// Names a replica with its id.
    fn title(&self, replica: usize) -> String {
        format!(
            "{} (id {:?})",
            self.name(replica),
            self.program.id.show(&self.ids[replica])
        )
    }
}

fn failure(mut context: Context<'_>) -> Option<(Property, String)> {
    context
        .failures
        .pop()
        .map(|failure| (failure.property, failure.cause))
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
                    actions.extend(ops.iter().map(|op| Action::Apply {
                        replica,
                        op: op.clone(),
                    }));
                    for (author, sender) in state
                        .world
                        .replicas
                        .iter()
                        .enumerate()
                        .filter(|(author, _)| *author != replica)
                    {
                        let numbers = 1..=sender.clock[author].int().unwrap_or(0) as usize;
                        actions.extend(numbers.map(|number| Action::Receive {
                            replica,
                            author,
                            number,
                        }));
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
        checker::bounds(is_replicated.then(|| ("ids", Json::from_iter(ids))))
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["apply", "receive"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        if matches!(action, Action::Apply { .. }) {
            "apply"
        } else {
            "receive"
        }
    }

    fn is_optional(&self, _: &str) -> bool {
        true
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Apply { replica, op } => {
                let shape = &self.program.op;
                let op = shape
                    .parse(op)
                    .map_or_else(|| op.to_string(), |op| format!("{:?}", shape.show(&op)));
                match self.program.rule {
                    Rule::StateMachine => op,
                    _ => format!("{} applies {op}", self.title(*replica)),
                }
            }
            Action::Receive {
                replica,
                author,
                number,
            } => match self.program.rule {
                Rule::OpBased => format!(
                    "{} receives operation {number} of {}",
                    self.title(*replica),
                    self.name(*author)
                ),
                _ => format!(
                    "{} merges state {number} of {}",
                    self.title(*replica),
                    self.name(*author)
                ),
            },
        }
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        vec![Claim::always(self.property, |_, state: &State| {
            state.failure.is_none()
        })]
    }

    fn readable(&self, state: &State) -> Json {
        let states = state
            .world
            .replicas
            .iter()
            .map(|replica| match &replica.value {
                Value::Leaves(_) => Json::from("panicked"),
                value => readable::of(&self.program.state.show(value)),
            });
        let mut states = states
            .enumerate()
            .map(|(replica, state)| (self.name(replica), state));
        match self.program.rule {
            Rule::StateMachine => states.next().unwrap_or_default().1,
            _ => readable::parts(states),
        }
    }

    fn lanes(&self, _: &State) -> Vec<Lane> {
        (0..self.ids.len())
            .map(|replica| Lane {
                name: self.name(replica),
                runs: true,
            })
            .collect()
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        Some(match *action {
            Action::Apply { replica, .. } => Mark::new(MarkKind::Local, self.name(replica)),
            Action::Receive {
                replica, author, ..
            } => Mark::new(MarkKind::Message, self.name(replica)).from(self.name(author)),
        })
    }
}
