//! The sequential specification that a history is checked against.

use std::hash::Hash;

use super::Operation;

/// The sequential specification of an object: its behavior when operations run one at a time.
///
/// Operations with different keys act on independent objects. The provided methods are hints that make the search
/// faster and violations shorter. Their defaults are always correct; a hint that breaks its contract can change the
/// verdict.
pub trait Sequential {
    /// The state of one object.
    type State: Clone + Eq + Hash;
    /// An operation together with its result, if that is known. Equal calls are interchangeable.
    type Call: Eq + Hash;

    /// Returns the specification's name in reports.
    fn name(&self) -> &str {
        "custom"
    }

    /// Returns the object's state before the first operation.
    fn initial(&self) -> Self::State;

    /// Converts an operation that succeeded or whose outcome is unknown to a call. For an unknown outcome, the call
    /// must allow every result. Returns `None` if the operation neither changes nor reveals the state, such as a read
    /// without a result.
    ///
    /// # Errors
    ///
    /// If the function is unknown or a value has the wrong type.
    fn call(&self, operation: &Operation) -> Result<Option<Self::Call>, String>;

    /// Returns the state after a call, or `None` if the call cannot have its result in this state.
    fn apply(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;

    /// Returns a hint that summarizes how [`Sequential::apply`] treats this call in every state.
    fn effect(&self, _call: &Self::Call) -> Effect<Self::State> {
        Effect::Any
    }

    /// Returns whether the call `goal` may become possible from `state` without an [`Effect::Overwrite`]. This is a
    /// pruning hint: return `false` only if it certainly cannot.
    fn is_reachable(&self, _state: &Self::State, _goal: &Self::Call) -> bool {
        true
    }

    /// Returns whether applying `update` next may be necessary to get from `state` to applying `goal`. This is a
    /// pruning hint: return `false` only if `update` can be postponed until after `goal`, or another update can always
    /// go first.
    fn leads_to(&self, _state: &Self::State, _update: &Self::Call, _goal: &Self::Call) -> bool {
        true
    }

    /// Returns whether `update` may contribute to a state in which `goal` is possible; return `false` only if it
    /// cannot. A reported violation omits the updates that neither cause it nor contribute to one of its calls.
    fn contributes(&self, _update: &Self::Call, _goal: &Self::Call) -> bool {
        true
    }
}

/// The precondition and the resulting state of a call, as a hint for the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Effect<State> {
    /// No hint: the call may require and change any state.
    Any,
    /// The call never changes the state.
    ReadOnly,
    /// The call is possible in every state.
    Total,
    /// The call is possible only in this state, and does not change it.
    Read(State),
    /// The call is possible in every state, and always results in this one.
    Overwrite(State),
    /// The call is possible only in the first state, and results in the second.
    Swap(State, State),
}

impl<State> Effect<State> {
    pub(super) fn map<T>(self, mut convert: impl FnMut(State) -> T) -> Effect<T> {
        match self {
            Effect::Any => Effect::Any,
            Effect::ReadOnly => Effect::ReadOnly,
            Effect::Total => Effect::Total,
            Effect::Read(state) => Effect::Read(convert(state)),
            Effect::Overwrite(state) => Effect::Overwrite(convert(state)),
            Effect::Swap(old, new) => Effect::Swap(convert(old), convert(new)),
        }
    }

    pub(super) fn is_read_only(&self) -> bool {
        matches!(self, Effect::ReadOnly | Effect::Read(_))
    }

    pub(super) fn is_total(&self) -> bool {
        matches!(self, Effect::Total | Effect::Overwrite(_))
    }

    pub(super) fn is_overwrite(&self) -> bool {
        matches!(self, Effect::Overwrite(_))
    }

    /// Returns the only state in which the call is possible, if there is exactly one.
    pub(super) fn required(self) -> Option<State> {
        match self {
            Effect::Read(state) | Effect::Swap(state, _) => Some(state),
            _ => None,
        }
    }

    /// Returns the state that an overwrite or a swap results in, or `None` for any other call.
    pub(super) fn produced(self) -> Option<State> {
        match self {
            Effect::Overwrite(state) | Effect::Swap(_, state) => Some(state),
            _ => None,
        }
    }
}
