//! Evaluates the questions that a user asks of nodes in Rust.
//!
//! A question's function may read any part of a [`View`], and how it is evaluated depends on what it has read so far:
//!
//! - Only the views: every method can evaluate it, also the pair invariant and walks on live nodes.
//! - More of the state: only the search and walks through its states can.
//! - The last step: each transition evaluates it, and stores the result in its target. A search must know that in advance,
//!   so each question is first tried on an initial state.

mod view;
mod weakest;

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use concord_checker::cluster::State;
use concord_checker::questions::{Operator, Part, Question};
use concord_search::panics::catch_panic;

pub(crate) use self::view::Reach;
pub use self::view::{InFlight, View};
pub(crate) use self::weakest::weakest;
pub use self::weakest::{Fault, FaultRow, FaultTable, Tolerance};
use crate::cluster::Adapter;
use crate::json::Json;
use crate::table::NodeState;
use crate::{Error, Node};

const PARTS: [Part; 2] = [Part::Trigger, Part::Measure];

/// The result of one of a question's functions, or the message of its panic.
pub(crate) type Value = Result<u64, String>;

/// Returns an explanation, which may be empty, if a predicate with this value does not hold.
pub(crate) fn violation(value: Value) -> Option<String> {
    value.map_or_else(Some, |value| (value == 0).then(String::new))
}

/// The history variables of the questions that read the last step.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct LastStep {
    /// The results of each question's [`PARTS`], or 0 for those that do not read the step.
    values: Vec<[Value; 2]>,
    /// The last state of each node that has none now.
    stopped: Vec<Option<NodeState>>,
}

/// The questions about any type of node.
pub(crate) trait Asked: Send + Sync {
    /// Returns the name and the operator of each question.
    fn list(&self) -> Vec<(&'static str, Operator)>;

    /// Returns how much the question with this name has read so far. Any other property reads only views.
    fn reach(&self, name: &str) -> Reach;

    /// Returns whether any question has read the messages in flight.
    fn reads_messages(&self) -> bool;

    /// Evaluates each question in an initial state, to learn what it reads.
    fn probe(&self, nodes: &Adapter, state: &State<Adapter>);

    fn value(&self, nodes: &Adapter, name: &str, part: Part, state: &State<Adapter>) -> Value;

    /// Returns the user's sentence about the end of a path, if the question has one.
    fn explain(&self, nodes: &Adapter, name: &str, states: &[State<Adapter>]) -> Option<String>;

    /// Returns the history variables of an initial state, or of the successor of `last`.
    fn observe(
        &self,
        nodes: &Adapter,
        last: Option<&State<Adapter>>,
        next: &State<Adapter>,
    ) -> LastStep;
}

/// The questions about nodes of the type `N`, with what each has read.
pub(crate) struct Questions<N: Node>(Vec<Tracked<N>>);

struct Tracked<N: Node> {
    question: Question<View<N>>,
    reads_state: AtomicBool,
    reads_messages: AtomicBool,
    reads_step: AtomicBool,
}

impl<N: Node> Tracked<N> {
    fn evaluate(&self, part: Part, view: &View<N>) -> Value {
        let value = catch_panic(|| self.question.value(part, view));
        if view.reach() > Reach::Views && !self.reads_state.load(Relaxed) {
            self.reads_state.store(true, Relaxed);
        }
        if view.has_read_messages() && !self.reads_messages.load(Relaxed) {
            self.reads_messages.store(true, Relaxed);
        }
        value
    }

    fn stores(&self, part: Part) -> bool {
        self.reads_step.load(Relaxed) && !self.question.operator.is_goal(part)
    }
}

impl<N: Node> Questions<N> {
    pub(crate) fn new(questions: &[Question<View<N>>]) -> Self {
        let tracked = questions.iter().map(|question| Tracked {
            question: question.clone(),
            reads_state: AtomicBool::new(false),
            reads_messages: AtomicBool::new(false),
            reads_step: AtomicBool::new(false),
        });
        Questions(tracked.collect())
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.0.iter().position(|it| it.question.name == name)
    }

    /// Evaluates a predicate on the views alone. If it reads more, it fails as after a panic.
    pub(crate) fn value_of_views(
        &self,
        name: &str,
        views: &[Option<Json>],
    ) -> Result<Value, Error> {
        let position = self
            .position(name)
            .expect("the check has only these predicates");
        Ok(self.0[position].evaluate(Part::Measure, &View::of_views(views)?))
    }

    /// Returns the user's sentence about a violation, if it has one that needs only the views.
    pub(crate) fn explain_views(&self, name: &str, views: &[Option<Json>]) -> Option<String> {
        let explain = self.0[self.position(name)?].question.explainer.as_ref()?;
        let view = View::of_views(views).ok()?;
        catch_panic(|| explain(&view)).ok()
    }
}

impl<N: Node> Asked for Questions<N> {
    fn list(&self) -> Vec<(&'static str, Operator)> {
        self.0
            .iter()
            .map(|it| (it.question.name, it.question.operator))
            .collect()
    }

    fn reach(&self, name: &str) -> Reach {
        match self.position(name).map(|position| &self.0[position]) {
            Some(tracked) if tracked.reads_step.load(Relaxed) => Reach::LastStep,
            Some(tracked) if tracked.reads_state.load(Relaxed) => Reach::State,
            _ => Reach::Views,
        }
    }

    fn reads_messages(&self) -> bool {
        self.0.iter().any(|it| it.reads_messages.load(Relaxed))
    }

    fn probe(&self, nodes: &Adapter, state: &State<Adapter>) {
        for tracked in &self.0 {
            let view = View::of_state(&nodes.table, state, None);
            for part in PARTS {
                // The search reports a panic.
                let _ = tracked.evaluate(part, &view);
            }
            tracked
                .reads_step
                .store(view.reach() == Reach::LastStep, Relaxed);
        }
    }

    fn value(&self, nodes: &Adapter, name: &str, part: Part, state: &State<Adapter>) -> Value {
        let position = self
            .position(name)
            .expect("the check has only these questions");
        let tracked = &self.0[position];
        if tracked.stores(part) {
            return state.ghost().last_step.values[position][part as usize].clone();
        }
        let view = View::of_state(&nodes.table, state, None);
        let value = tracked.evaluate(part, &view);
        if view.reach() == Reach::LastStep {
            let why = if tracked.question.operator.is_goal(part) {
                "the goal of a liveness property cannot read the previous view"
            } else {
                "it reads the previous view only in some states; call `previous` or `before_and_after` first"
            };
            nodes
                .table
                .abort(format_args!("in the property `{name}`: {why}"));
        }
        value
    }

    fn explain(&self, nodes: &Adapter, name: &str, states: &[State<Adapter>]) -> Option<String> {
        let explain = self.0[self.position(name)?].question.explainer.as_ref()?;
        let (state, earlier) = states.split_last()?;
        Some(explain(&View::of_state(
            &nodes.table,
            state,
            earlier.last(),
        )))
    }

    fn observe(
        &self,
        nodes: &Adapter,
        last: Option<&State<Adapter>>,
        next: &State<Adapter>,
    ) -> LastStep {
        let view = View::of_state(&nodes.table, next, last);
        let values = self.0.iter().map(|tracked| {
            PARTS.map(|part| {
                if tracked.stores(part) {
                    tracked.evaluate(part, &view)
                } else {
                    Ok(0)
                }
            })
        });
        let node = |state: &State<Adapter>, index| state.machine(index)?.state.clone();
        let stopped = (0..next.hosts.len()).map(|index| {
            let last = last.filter(|_| node(next, index).is_none())?;
            node(last, index).or_else(|| last.ghost().last_step.stopped.get(index)?.clone())
        });
        LastStep {
            values: values.collect(),
            stopped: stopped.collect(),
        }
    }
}
