//! Adapts [`Checkable`] for code that only knows `M: Model`.

use std::rc::Rc;
use std::time::Duration;

use crate::omission::Omission;
use crate::restriction::Restriction;
use serde::Deserialize as _;
use serde_json::Value;
use stateright::Model;

use super::erased::AnyValue;
use super::logged::{self, Candidates, Request};
use super::{
    Action, Bound, Bounds, Checkable, Claim, Condition, Deepening, Lane, Mark, ModelExtension as _,
    Predicate, Scripted,
};
use crate::digest::{Sets, digest_erased, to_json};
use crate::fairness::Instance;
use crate::identifier::Identifier;
use crate::memo::{Learner, Machine};

/// A function that resets a model's bounds to saved values.
pub type Restore<M> = Box<dyn Fn(&mut M) + Send + Sync>;

/// The predicates and the action classifier with which a model's memoized form is built.
pub struct Wanted<'a, M: Model> {
    pub conditions: &'a [Condition<M>],
    pub classify: Classifier<'a, M::State, M::Action>,
}

impl<M: Model> Wanted<'_, M> {
    /// Returns an action's kind, and its fairness label as interned in the memoization tables.
    pub fn kind_and_label(
        &self,
        source: Option<&M::State>,
        action: &M::Action,
        machine: &mut Machine,
    ) -> (u16, u32) {
        let (kind, instance) = (self.classify)(source, action);
        (kind, machine.labels.label(instance))
    }
}

type Classifier<'a, S, A> = Box<dyn Fn(Option<&S>, &A) -> (u16, Option<Instance>) + 'a>;

/// The memoized form of a model: its memoization tables, and the adapter that fills them.
pub struct Tabling<'a>(pub Box<dyn Learner + 'a>, pub Machine);

type Premises<M> = fn(&M) -> Vec<(Omission, Predicate<M>)>;
type Step<M, S = <M as Model>::State> = fn(&M, &S, <M as Model>::Action) -> Option<S>;

/// Function pointers to the [`Checkable`] methods that a search calls, for code that knows only `M: Model`.
pub(super) struct SearchHooks<M: Model> {
    pub(super) claims: fn(&M) -> Vec<Claim<M>>,
    pub(super) premises: Premises<M>,
    pub(super) kind_of: fn(&M, &M::Action) -> &'static str,
    pub(super) instance_of: fn(&M, &M::Action, &Identifier) -> u64,
    pub(super) unreduced_actions: fn(&M, &M::State, &mut Vec<M::Action>),
    pub(super) logged_step: Step<M>,
    pub(super) may_terminate: fn(&M, &M::State) -> bool,
    pub(super) representative: fn(&M, &M::State) -> Option<M::State>,
    pub(super) tabling: for<'a> fn(&'a M, Wanted<'a, M>) -> Option<Tabling<'a>>,
}

impl<M: Checkable> SearchHooks<M> {
    // Not inlined, so that crates share the instance for a model type that they have in common.
    #[inline(never)]
    pub(super) fn new() -> Self {
        SearchHooks {
            claims: M::claims,
            premises: |model| model.extension().premises(),
            kind_of: M::kind_of,
            instance_of: |model, action, keys| {
                model.extension().exact_instance_of(model, action, keys)
            },
            unreduced_actions: M::unreduced_actions,
            logged_step: |model, state, action| model.extension().logged_step(model, state, action),
            may_terminate: M::may_terminate,
            representative: M::representative,
            tabling: |model, wanted| model.extension().tabling(wanted),
        }
    }
}

/// Function pointers to the remaining [`Checkable`] methods, which configure a model and explain its results.
pub(super) struct SetupHooks<M: Model> {
    pub(super) use_symmetry: fn(&mut M) -> Result<(), String>,
    pub(super) changeable: fn(&mut M) -> Vec<(&'static str, Bound<'_>)>,
    pub(super) snapshot_bounds: fn(&M) -> Option<Restore<M>>,
    pub(super) declared: fn(&M) -> &dyn Declared,
}

impl<M: Checkable> SetupHooks<M> {
    // Not inlined, for the reason given at `SearchHooks::new`.
    #[inline(never)]
    pub(super) fn new() -> Self {
        SetupHooks {
            use_symmetry: M::use_symmetry,
            changeable: M::changeable,
            snapshot_bounds: |model| model.extension().snapshot_bounds(),
            declared: |model| model,
        }
    }
}

/// An object-safe form of the [`Checkable`] methods outside the search loop, on type-erased states and actions.
pub trait Declared {
    fn bounds(&self) -> Bounds;
    fn kinds(&self) -> Vec<&'static str>;
    fn kind_of(&self, action: &dyn AnyValue) -> &'static str;
    fn knows(&self, kind: &str) -> bool;
    fn may_log(&self, kind: &str) -> bool;
    fn describe(&self, action: &dyn AnyValue) -> String;
    fn describe_step(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<String>;
    fn encode(&self, action: &dyn AnyValue) -> serde_json::Result<Value>;
    fn decode(&self, action: &Value) -> serde_json::Result<Rc<dyn AnyValue>>;
    fn write_identity(&self, action: &dyn AnyValue, out: &mut Vec<u8>);
    /// Returns a copy of an action that can move to another thread.
    fn detach(&self, action: &dyn AnyValue) -> Box<dyn AnyValue + Send>;
    fn digest(&self, state: &dyn AnyValue, sets: Sets) -> String;
    fn readable(&self, state: &dyn AnyValue) -> Value;
    fn views(&self, state: &dyn AnyValue) -> Vec<(String, String)>;
    fn label(&self, state: &dyn AnyValue) -> Option<String>;
    fn logged_state(&self, state: &dyn AnyValue) -> Value;
    fn logged_action(&self, action: &dyn AnyValue) -> (String, Value);
    fn logged_actions(
        &self,
        state: &dyn AnyValue,
        request: &Request<'_>,
    ) -> Option<Candidates<Action>>;
    fn lifts(&self, bound: &str) -> bool;
    fn hash_doubt(&self) -> Option<&'static str>;
    fn is_optional(&self, kind: &str) -> bool;
    fn logged_counters(&self) -> &'static [&'static str];
    fn diagram(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Diagram;
    fn conclusion(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Vec<String>;
    fn renumbered(&self, action: &dyn AnyValue, removed: &[&dyn AnyValue]) -> Rc<dyn AnyValue>;
    fn confirm(&self, last: &dyn AnyValue, actions: &[&dyn AnyValue]) -> Result<(), String>;
    fn split(&self, action: &dyn AnyValue) -> Vec<Rc<dyn AnyValue>>;
    fn join(&self, first: &dyn AnyValue, second: &dyn AnyValue) -> Option<Rc<dyn AnyValue>>;
    fn restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction>;
    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)>;
    fn deepening(&self) -> Vec<Deepening>;
    fn omissions(&self) -> Vec<Omission>;
    fn times(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Vec<Duration>;
    fn script(&self, initial: &dyn AnyValue) -> Vec<Scripted>;
    fn inner_steps(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Vec<String>;
    fn spurious(
        &self,
        property: &str,
        states: &[&dyn AnyValue],
        actions: &[&dyn AnyValue],
        cycle_start: Option<usize>,
    ) -> Option<String>;
}

/// A sequence diagram: its participants, and the events of each step.
pub type Diagram = (Vec<Lane>, Vec<Vec<Mark>>);

impl<M: Checkable> Declared for M {
    fn bounds(&self) -> Bounds {
        Checkable::bounds(self)
    }

    fn kinds(&self) -> Vec<&'static str> {
        Checkable::kinds(self)
    }

    fn kind_of(&self, action: &dyn AnyValue) -> &'static str {
        Checkable::kind_of(self, action.get())
    }

    fn knows(&self, kind: &str) -> bool {
        Checkable::knows(self, kind)
    }

    fn may_log(&self, kind: &str) -> bool {
        Checkable::may_log(self, kind)
    }

    fn describe(&self, action: &dyn AnyValue) -> String {
        Checkable::describe(self, action.get())
    }

    fn describe_step(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<String> {
        Checkable::describe_step(self, state.get(), action.get())
    }

    fn encode(&self, action: &dyn AnyValue) -> serde_json::Result<Value> {
        to_json(action.get::<M::Action>())
    }

    fn decode(&self, action: &Value) -> serde_json::Result<Rc<dyn AnyValue>> {
        Ok(Rc::new(M::Action::deserialize(action)?))
    }

    fn write_identity(&self, action: &dyn AnyValue, out: &mut Vec<u8>) {
        serde_json::to_writer(out, action.get::<M::Action>()).expect(SERIALIZABLE);
    }

    fn detach(&self, action: &dyn AnyValue) -> Box<dyn AnyValue + Send> {
        Box::new(action.get::<M::Action>().clone())
    }

    fn digest(&self, state: &dyn AnyValue, sets: Sets) -> String {
        let state = state.get::<M::State>();
        digest_erased(state, state, sets)
    }

    fn readable(&self, state: &dyn AnyValue) -> Value {
        Checkable::displayed(self, state.get())
    }

    fn views(&self, state: &dyn AnyValue) -> Vec<(String, String)> {
        Checkable::views(self, state.get())
    }

    fn label(&self, state: &dyn AnyValue) -> Option<String> {
        Checkable::label(self, state.get())
    }

    fn logged_state(&self, state: &dyn AnyValue) -> Value {
        Checkable::logged_state(self, state.get())
    }

    fn logged_action(&self, action: &dyn AnyValue) -> (String, Value) {
        Checkable::logged_action(self, action.get())
    }

    fn logged_actions(
        &self,
        state: &dyn AnyValue,
        request: &Request<'_>,
    ) -> Option<Candidates<Action>> {
        Some(logged::erase(
            self.extension().logged_actions(state.get(), request)?,
            0,
        ))
    }

    fn is_optional(&self, kind: &str) -> bool {
        Checkable::is_optional(self, kind)
    }

    fn lifts(&self, bound: &str) -> bool {
        self.extension().lifts(bound)
    }

    fn hash_doubt(&self) -> Option<&'static str> {
        self.extension().hash_doubt()
    }

    fn logged_counters(&self) -> &'static [&'static str] {
        Checkable::logged_counters(self)
    }

    fn diagram(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Diagram {
        let (states, actions) = (cloned(states), cloned(actions));
        (self.lanes(&states[0]), self.marks(&states, &actions))
    }

    fn conclusion(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Vec<String> {
        Checkable::conclusion(self, &cloned(states), &cloned(actions))
    }

    fn renumbered(&self, action: &dyn AnyValue, removed: &[&dyn AnyValue]) -> Rc<dyn AnyValue> {
        Rc::new(self.extension().renumbered(action.get(), &cloned(removed)))
    }

    fn confirm(&self, last: &dyn AnyValue, actions: &[&dyn AnyValue]) -> Result<(), String> {
        self.extension().confirm(last.get(), &cloned(actions))
    }

    fn split(&self, action: &dyn AnyValue) -> Vec<Rc<dyn AnyValue>> {
        let parts = self.extension().split(action.get()).into_iter();
        parts.map(|part| Rc::new(part) as _).collect()
    }

    fn join(&self, first: &dyn AnyValue, second: &dyn AnyValue) -> Option<Rc<dyn AnyValue>> {
        Some(Rc::new(self.extension().join(first.get(), second.get())?))
    }

    fn restrictions(&self, occurred: &dyn Fn(&str) -> bool) -> Vec<Restriction> {
        Checkable::restrictions(self, occurred)
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        Checkable::requested_faults(self)
    }

    fn deepening(&self) -> Vec<Deepening> {
        self.extension().deepening()
    }

    fn omissions(&self) -> Vec<Omission> {
        Checkable::omissions(self)
    }

    fn times(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Vec<Duration> {
        self.extension().times(&cloned(states), &cloned(actions))
    }

    fn script(&self, initial: &dyn AnyValue) -> Vec<Scripted> {
        self.extension().script(initial.get())
    }

    fn inner_steps(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Vec<String> {
        self.extension().inner_steps(state.get(), action.get())
    }

    fn spurious(
        &self,
        property: &str,
        states: &[&dyn AnyValue],
        actions: &[&dyn AnyValue],
        cycle_start: Option<usize>,
    ) -> Option<String> {
        self.extension()
            .spurious(property, &cloned(states), &cloned(actions), cycle_start)
    }
}

pub(super) fn cloned<T: Clone + 'static>(values: &[&dyn AnyValue]) -> Vec<T> {
    values.iter().map(|any| any.get::<T>().clone()).collect()
}

pub(super) const SERIALIZABLE: &str = "a model's actions have a JSON form";
