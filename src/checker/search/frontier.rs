//! The interface between the search and a model: the fingerprints of a layer's successors, and predicate values.

use std::fmt::Debug;

use super::fairness::Instance;
use super::fingerprint::Fingerprint;
use super::limits::{Clock, Stop};
use super::visited::{UNKNOWN, Visited};

/// The maximum number of states in a piece, the part of a layer that is expanded at once.
pub(crate) const PIECE: usize = 256;

/// An action with its position among those that its state lists. A stuttering step may be `None`.
pub(crate) type Listed<'a, A> = Option<(&'a A, u32)>;

/// The placeholder for an action's position that is unknown or does not fit into a byte.
pub(crate) const NO_POSITION: u8 = u8::MAX;

/// A model whose states the search keeps as values.
pub(crate) trait StateSpace: Copy + Send + Sync {
    type State: Clone + Debug + Send + Sync;
    type Action;

    fn initial(self) -> Vec<Self::State>;

    /// Calls `each` with every enabled action and its successor, in order. Returns the number of transitions that the
    /// boundary cut off.
    fn steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<Self::Action>,
        each: impl FnMut(Listed<'_, Self::Action>, Self::State),
    ) -> u64;

    /// Returns the successor for the action that is [listed](Listed) at a position.
    fn successor(
        self,
        state: &Self::State,
        buffer: &mut Vec<Self::Action>,
        position: u32,
    ) -> Option<Self::State>;

    /// Returns the action's kind, and its instance if a fairness constraint applies to it.
    fn classify(
        self,
        state: &Self::State,
        action: Listed<'_, Self::Action>,
    ) -> (u16, Option<Instance>);

    /// Returns the fingerprint of the state or, under symmetry, of its representative.
    fn fingerprint(self, state: &Self::State) -> Fingerprint;

    /// Evaluates the predicates whose bits are set in `open`.
    fn evaluate(self, state: &Self::State, open: u64) -> u64;

    /// Computes the state's transitions `repeats` more times, and unwinds if they differ.
    fn audit(self, _state: &Self::State, _repeats: usize) {}
}

/// How much a frontier reports about each transition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// The targets of transitions to unvisited states.
    NewStates,
    /// The target and the fairness label of every transition.
    Graph,
}

/// The states of the current and the next layer, in a representation that suits the model.
pub(crate) trait Frontier {
    /// Returns pseudo-steps to the initial states, as if from a common parent.
    fn begin(&mut self) -> Steps;

    /// Makes the next layer the current one.
    fn next_layer(&mut self);

    /// Expands the next states of the current layer, one [`Steps`] for each piece.
    fn expand(&mut self, visited: &Visited, clock: &Clock<'_>) -> Vec<Steps>;

    /// Adds the new successors of the last [`Frontier::expand`] or [`Frontier::begin`] to the next layer, and returns
    /// their predicate values. Only the bits in `open` matter. `fresh` marks which unknown successors are new; those
    /// beyond its end are discarded.
    fn keep(&mut self, fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>>;

    /// Reports the predicates that are still open, before further states are expanded.
    fn narrow(&mut self, _open: u64) {}

    fn ahead(&self) -> LookaheadResults {
        LookaheadResults::default()
    }

    /// Returns the action instance of each fairness label.
    fn instances(&mut self) -> Vec<Option<Instance>>;
}

/// The findings of a frontier that it has not reported as steps.
#[derive(Clone, Copy, Default)]
pub(crate) struct LookaheadResults {
    pub(crate) states: usize,
    /// If no steps will follow: the greatest depth, and the bits of the `sometimes` properties that were reached.
    pub(crate) depth: usize,
    pub(crate) reached: u64,
}

/// The steps out of some states, in the order of (state, action).
#[derive(Default)]
pub(crate) struct Steps {
    /// The number of steps of each state.
    pub(crate) counts: Vec<u32>,
    /// The kind of action of each step.
    pub(crate) kinds: Vec<u16>,
    /// The number of steps per action kind; see [`Steps::tally`].
    pub(crate) tally: Vec<u64>,
    /// The fairness label of each step. Empty unless there is a liveness property.
    pub(crate) labels: Vec<u32>,
    /// The target id of each step, or [`UNKNOWN`]. Empty unless targets were requested.
    pub(crate) targets: Vec<u32>,
    /// Fingerprints of the targets that may be new.
    pub(crate) unknown: Vec<Fingerprint>,
    /// The indices of the steps that lead to the `unknown` targets.
    pub(crate) places: Vec<u32>,
    /// The [position](Listed) of each step's action, or [`NO_POSITION`]. Empty unless the frontier replays by position.
    pub(crate) positions: Vec<u8>,
    /// Whether `places` are exactly the steps to new states. The frontier has its own visited set then, and `kinds` and
    /// `unknown` are empty.
    pub(crate) are_new: bool,
    /// Transitions that the boundary cut off.
    pub(crate) cut: u64,
    /// Whether these are the pseudo-steps to the initial states.
    pub(crate) is_beginning: bool,
    /// The limit that ended the expansion, if one did.
    pub(crate) stop: Option<Stop>,
}

impl Steps {
    pub(crate) fn with_capacity(states: usize, steps: usize) -> Self {
        Steps {
            counts: Vec::with_capacity(states),
            kinds: Vec::with_capacity(steps),
            unknown: Vec::with_capacity(steps),
            places: Vec::with_capacity(steps),
            ..Steps::default()
        }
    }

    /// Creates the pseudo-steps to the initial states with these fingerprints.
    pub(crate) fn beginning(unknown: Vec<Fingerprint>) -> Self {
        Steps {
            counts: vec![unknown.len() as u32],
            kinds: vec![0; unknown.len()],
            targets: vec![UNKNOWN; unknown.len()],
            places: (0..unknown.len() as u32).collect(),
            unknown,
            is_beginning: true,
            ..Steps::default()
        }
    }

    /// Counts the steps of each kind, on the thread that made them.
    pub(crate) fn tally(mut self) -> Self {
        let kinds = self.kinds.iter().max().map_or(0, |most| *most + 1);
        self.tally = vec![0; kinds.into()];
        for kind in &self.kinds {
            self.tally[usize::from(*kind)] += 1;
        }
        self
    }
}
