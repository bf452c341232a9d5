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
use super::{Description, Settings};
use crate::search::disk::Reloading;
use crate::search::fairness::Instance;
use crate::search::fingerprint::{Fingerprint, hash};
use crate::search::frontier::{Detail, Frontier};
use crate::search::lookahead::Speculation;
use crate::search::memo::Memoized;
use crate::search::pool::ThreadPool;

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

/// Any model with its definition.
pub(crate) trait DynModel: Send + Sync {
    fn schema(&self) -> &Schema;
    fn declared(&self) -> Option<&dyn Declared>;

    /// Undoes earlier settings and applies these, skipping any that the model refuses. Returns the last one's result.
    fn configure(&mut self, settings: &Settings) -> Result<(), String>;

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
    /// Evaluates a transition property on the step into `state` or, without one, on an initial state.
    fn allows(
        &self,
        bit: u32,
        step: Option<(&dyn AnyValue, &dyn AnyValue)>,
        state: &dyn AnyValue,
    ) -> bool;
    /// Returns the state's representative, if symmetry reduction is on.
    fn representative(&self, of: &Description<'_>, state: &dyn AnyValue) -> Option<State>;
    fn fingerprint(&self, of: &Description<'_>, state: &dyn AnyValue) -> Fingerprint;
    fn format_action(&self, action: &dyn AnyValue) -> String;
    fn label(&self, state: &dyn AnyValue) -> Option<String>;

    /// Returns a property's description of its violation at the end of a path.
    fn cause(
        &self,
        property: &str,
        states: &[&dyn AnyValue],
        actions: &[&dyn AnyValue],
    ) -> Option<String>;

    /// Returns the actions that the user constructs from a log line.
    fn line_actions(&self, state: &dyn AnyValue, line: &LogLine<'_>) -> Option<Candidates<Action>>;
    fn line_successor(&self, state: &dyn AnyValue, action: &dyn AnyValue) -> Option<(State, bool)>;
    fn line_holds(&self, line: &LogLine<'_>, before: &dyn AnyValue, after: &dyn AnyValue) -> bool;
    /// Returns whether the user's code looks at log lines.
    fn reads_lines(&self) -> bool;

    /// Returns the sequence diagram of a path, if the model has its own.
    fn diagram(&self, states: &[&dyn AnyValue], actions: &[&dyn AnyValue]) -> Option<Diagram>;

    /// Returns a frontier that works on the model's own types.
    fn values<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Box<dyn Reloading + 'a>;

    /// Returns a frontier of rows, if the model has a memoized form.
    fn memoized<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        detail: Detail,
    ) -> Option<Memoized<'a>>;

    /// Returns a depth-first frontier for safety, unless the model is symmetric or has small states.
    fn lookahead<'a>(
        &'a self,
        of: &'a Description<'a>,
        pool: ThreadPool,
        speculation: &'a Speculation,
    ) -> Option<Box<dyn Frontier + 'a>>;

    /// Runs a search of stateright on the model's own types.
    #[cfg(all(feature = "baseline", not(debug_assertions)))]
    fn baseline(&self, traversal: super::baseline::Traversal) -> super::baseline::Peer;
}

/// A state or an action of any model.
pub(crate) trait AnyValue: Any + Debug {
    fn equals(&self, other: &dyn AnyValue) -> bool;
}

impl<T: Any + Debug + PartialEq> AnyValue for T {
    fn equals(&self, other: &dyn AnyValue) -> bool {
        self == other.get::<T>()
    }
}

impl dyn AnyValue {
    pub(crate) fn get<T: 'static>(&self) -> &T {
        let value = (self as &dyn Any).downcast_ref();
        value.expect("values go back to the model that they came from")
    }
}

/// A state of the model, or one of two pseudo-states without successors.
#[derive(Clone)]
pub(crate) enum State {
    /// A state with its hash.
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

    pub(crate) fn value(&self) -> Option<&dyn AnyValue> {
        match self {
            State::Within(value, _) => Some(&**value),
            State::Beyond | State::Failed(_) => None,
        }
    }

    /// Returns a hash, which unequal states may share.
    pub(crate) fn cached_hash(&self) -> u64 {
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

/// An action of the model, or one of two pseudo-actions.
#[derive(Clone)]
pub(crate) enum Action {
    /// An action with its position among those that its state lists.
    Listed(Rc<dyn AnyValue>, u32),
    Stutter,
    /// Stands for actions that could not be listed, with the reason.
    Fail(String),
}

impl Action {
    pub(crate) fn value(&self) -> Option<&dyn AnyValue> {
        match self {
            Action::Listed(value, _) => Some(&**value),
            Action::Stutter | Action::Fail(_) => None,
        }
    }

    /// Returns the number by which saved counterexamples name an action that has no JSON form.
    pub(super) fn position(&self) -> u32 {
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
