//! A model with its types erased, so that code off the hot path is compiled once.

use std::any::Any;
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;

use stateright::Model;

use super::declared::{Declared, Diagram};
use super::logged::{Candidates, LogLine};
use super::schema::Schema;
use super::{Breach, Description, Settings};
use crate::actors::System;
use crate::disk::Reloading;
use crate::fairness::Instance;
use crate::fingerprint::{Fingerprint, hash};
use crate::frontier::Detail;
use crate::lookahead::Expander;
use crate::memo::Memoized;
use crate::pool::ThreadPool;

/// A [`Model`] that the checker can search. Implemented for every model whose types meet these bounds.
pub trait Searchable:
    Model<State: Clone + PartialEq + Hash + Debug + Send + Sync, Action: Clone + PartialEq + Debug>
    + Send
    + Sync
    + 'static
{
}

impl<M> Searchable for M
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + PartialEq + Hash + Debug + Send + Sync,
    M::Action: Clone + PartialEq + Debug,
{
}

/// The type-erased interface of a model for everything but its search: settings, explanations and log lines.
pub trait DynModel: Send + Sync {
    fn schema(&self) -> &Schema;
    fn declared(&self) -> Option<&dyn Declared>;

    /// Undoes earlier command-line settings and applies `settings`, skipping any that the model rejects. Returns the
    /// error, if any, of the symmetry setting or else of the first rejected bound.
    fn configure(&mut self, settings: &Settings) -> Result<(), String>;
    /// Returns the bits of an actor model's predicates that do not declare their reads, and zero for any other model.
    fn memoizable_predicates(&self) -> u64;
    fn format_action(&self, action: &dyn AnyValue) -> String;
    /// Returns the text of an action in the state that takes it, if the model has more to say than about the action.
    fn format_step(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<String>;
    fn label(&self, state: &dyn AnyValue) -> Option<String>;

    /// Returns a property's description of its violation at the end of a path.
    fn cause(
        &self,
        property: &str,
        states: &[&dyn AnyValue],
        actions: &[&dyn AnyValue],
    ) -> Option<String>;

    /// Returns the assumptions of a property that a path breaks.
    fn breaches(&self, property: &str, states: &[State], actions: &[Action]) -> Vec<Breach>;

    /// Returns the actions that the user's `Check::line_actions` function constructs from a log line, if any.
    fn line_actions(&self, state: &dyn AnyValue, line: &LogLine<'_>) -> Option<Candidates<Action>>;
    fn line_holds(&self, line: &LogLine<'_>, before: &dyn AnyValue, after: &dyn AnyValue) -> bool;
    /// Returns whether the check has a user function that constructs actions from log lines or constrains their steps.
    fn reads_lines(&self) -> bool;

    /// Returns the sequence diagram of a path, if the model has its own.
    fn diagram(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Option<Diagram>;

    /// Returns the interface that searches call.
    fn into_search<'a>(self: Arc<Self>) -> Arc<dyn DynSearch + 'a>
    where
        Self: 'a;
}

/// The type-erased methods of a model that a search calls for every state.
///
/// They are separate from [`DynModel`] so that another crate can compile them. See [`SearchCode`](super::SearchCode).
pub trait DynSearch: Send + Sync {
    fn initial(&self) -> Vec<State>;
    fn actions(&self, of: &Description<'_>, state: &dyn AnyValue) -> Vec<Action>;
    fn successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<State>;
    fn evaluate(&self, state: &dyn AnyValue, open: u64) -> u64;
    fn kind(&self, of: &Description<'_>, action: &dyn AnyValue) -> u16;
    fn instance(
        &self,
        of: &Description<'_>,
        state: &dyn AnyValue,
        action: &dyn AnyValue,
        position: u32,
    ) -> Option<Instance>;
    /// Evaluates the action property with this predicate bit on the `step` into `state`. Without a step, `state` is
    /// initial.
    fn allows(
        &self,
        bit: u32,
        step: Option<(&dyn AnyValue, &dyn AnyValue)>,
        state: &dyn AnyValue,
    ) -> bool;
    /// Returns the state's representative, if symmetry reduction is on.
    fn representative(&self, of: &Description<'_>, state: &dyn AnyValue) -> Option<State>;
    /// Returns the fingerprint of a state or its representative. `hash` is the state's cached hash.
    fn fingerprint(
        &self,
        of: &Description<'_>,
        state: &Arc<dyn AnyValue + Send + Sync>,
        hash: u64,
    ) -> Fingerprint;
    /// Lets the test of `Hash` see a new state.
    fn observe(&self, of: &Description<'_>, state: &dyn AnyValue);
    /// Detects whether a successor collides with its parent, whose fingerprint it has.
    fn compare_with_parent(
        &self,
        of: &Description<'_>,
        parent: &dyn AnyValue,
        successor: &dyn AnyValue,
    );
    fn line_successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<(State, bool)>;

    /// Returns the unmemoized search frontier, monomorphized for the model's state type.
    fn values<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Box<dyn Reloading + 'a>;

    /// Returns the search frontier that uses memoized transitions, if the model has a memoized form.
    fn memoized<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Option<Memoized<'a>>;

    /// Returns each thread's access to the model as an actor system, if the check has that.
    fn actors<'a>(
        &'a self,
        of: &'a Description<'a>,
        threads: usize,
    ) -> Option<Vec<Box<dyn System + 'a>>>;

    /// Returns the loop of the depth-first lookahead, or `None` if the model has small states.
    fn lookahead<'a>(&'a self, of: &'a Description<'a>) -> Option<Expander<'a>>;
}

/// A type-erased state or action of a model.
pub trait AnyValue: Any + Debug {
    fn equals(&self, other: &dyn AnyValue) -> bool;
}

impl<T: Any + Debug + PartialEq> AnyValue for T {
    fn equals(&self, other: &dyn AnyValue) -> bool {
        self == other.get::<T>()
    }
}

impl dyn AnyValue {
    /// Downcasts the value, which must come from a model with this state or action type.
    pub fn get<T: 'static>(&self) -> &T {
        let value = (self as &dyn Any).downcast_ref();
        value.expect("values go back to the model that they came from")
    }
}

/// A type-erased state of the model, or one of two pseudo-states without successors.
#[derive(Clone)]
pub enum State {
    /// A state within the model's boundary, with its cached hash.
    Within(Arc<dyn AnyValue + Send + Sync>, u64),
    /// Any state outside the model's boundary.
    Beyond,
    /// The result of a transition that panicked or was nondeterministic, with the reason.
    Failed(String),
}

impl State {
    pub(super) fn new<S: AnyValue + Hash + Send + Sync>(state: S) -> Self {
        let hash = hash(&state);
        State::Within(Arc::new(state), hash)
    }

    /// Returns the model's state, or `None` for a pseudo-state.
    pub fn value(&self) -> Option<&dyn AnyValue> {
        match self {
            State::Within(value, _) => Some(&**value),
            State::Beyond | State::Failed(_) => None,
        }
    }

    /// Returns the state's cached hash, which unequal states may share.
    pub fn cached_hash(&self) -> u64 {
        // Arbitrary constants: a hash of a small number or a word could be that of a real state.
        match self {
            State::Within(_, hash) => *hash,
            State::Beyond => 0x9d2c_5680_a3f1_7e4b,
            State::Failed(_) => 0x4f1b_bcdc_61c8_8647,
        }
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        match (self.value(), other.value()) {
            (Some(one), Some(other)) => one.equals(other),
            _ => self.cached_hash() == other.cached_hash(),
        }
    }
}

impl Eq for State {}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.cached_hash().hash(hasher);
    }
}

impl Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            State::Within(state, _) => state.fmt(f),
            State::Beyond => f.write_str("beyond the boundary"),
            State::Failed(_) => f.write_str("no state"),
        }
    }
}

/// A type-erased action of the model, or one of two pseudo-actions.
#[derive(Clone)]
pub enum Action {
    /// An action of the model, with its index in its state's action list.
    Listed(Rc<dyn AnyValue>, u32),
    Stutter,
    /// A pseudo-action for a state whose `actions` call panicked or was nondeterministic, with the reason.
    Fail(String),
}

impl Action {
    /// Creates an action of the model, with its index in its state's action list.
    pub fn listed(action: Rc<dyn AnyValue>, position: u32) -> Self {
        Action::Listed(action, position)
    }

    /// Returns the model's action, or `None` for a pseudo-action.
    pub fn value(&self) -> Option<&dyn AnyValue> {
        match self {
            Action::Listed(value, _) => Some(&**value),
            Action::Stutter | Action::Fail(_) => None,
        }
    }

    /// Returns the action's index in its state's action list, or a reserved value for a pseudo-action. Saved
    /// counterexamples use it for actions that have no JSON form.
    pub(crate) fn position(&self) -> u32 {
        match self {
            Action::Listed(_, position) => *position,
            Action::Stutter => u32::MAX,
            Action::Fail(_) => u32::MAX - 1,
        }
    }
}

impl PartialEq for Action {
    fn eq(&self, other: &Self) -> bool {
        match (self.value(), other.value()) {
            (Some(one), Some(other)) => one.equals(other),
            _ => self.position() == other.position(),
        }
    }
}
