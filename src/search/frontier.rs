//! The interface between the breadth-first search and a model. A frontier stores the states; the search sees only
//! fingerprints, action kinds and predicate values.

use std::fmt::Debug;

use super::fairness::Instance;
use super::fingerprint::Fingerprint;
use super::limits::{Clock, Stop};
use super::visited::{UNKNOWN, Visited};

/// The maximum number of states in a *piece*: a chunk of a breadth-first layer that one thread expands at once.
pub(crate) const PIECE: usize = 256;

/// An action with its index in its state's action list. A stuttering step may be `None`.
pub(crate) type Listed<'a, A> = Option<(&'a A, u32)>;

/// The placeholder for an action's index in its state's action list, if it is unknown or does not fit into a byte.
pub(crate) const NO_POSITION: u8 = u8::MAX;

/// A model as the unmemoized search uses it: initial states, transitions, fingerprints and predicates on whole states.
pub trait StateSpace: Copy + Send + Sync {
    type State: Clone + Debug + Send + Sync;
    type Action;

    fn initial(self) -> Vec<Self::State>;

    /// Calls `each` with every enabled action and its successor, in order. Returns the number of transitions that left
    /// the model's boundary and were dropped.
    fn steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<Self::Action>,
        each: impl FnMut(Listed<'_, Self::Action>, Self::State),
    ) -> u64;

    /// Audits and expands a state like [`StateSpace::audit`] and [`StateSpace::steps`], for a caller that needs only
    /// the kind of each action.
    fn audited_steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<Self::Action>,
        repeats: usize,
        mut each: impl FnMut(u16, Self::State),
    ) -> u64 {
        if repeats > 0 {
            self.audit(state, repeats);
        }
        self.steps(state, buffer, |action, next| {
            each(self.classify(state, action).0, next);
        })
    }

    /// Returns the successor by the action at index `position` of the state's [action list](Listed).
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

    /// Returns a 64-bit fingerprint for a search that neither saves nor sends it. One search must not mix it with
    /// [`StateSpace::fingerprint`].
    fn transient_fingerprint(self, state: &Self::State) -> u64 {
        self.fingerprint(state).low
    }

    /// Returns whether a step has changed nothing, if that can be cheaper to see than the successor's fingerprint.
    fn is_unchanged(self, _parent: &Self::State, _successor: &Self::State) -> bool {
        false
    }

    /// Lets the [test of `Hash`](crate::evidence) see a state. A search must call this for each new one.
    fn observe(self, state: &Self::State);

    /// Returns whether [`StateSpace::compare_with_parent`] has anything to do for the latest successor. If not, a search
    /// need not compute the fingerprint of its parent.
    fn needs_parents(self) -> bool;

    /// Detects whether a successor collides with its parent. A search must call this if their fingerprints match.
    fn compare_with_parent(self, parent: &Self::State, successor: &Self::State);

    /// Evaluates the predicates whose bits are set in `open`, and returns their values as a bit mask.
    fn evaluate(self, state: &Self::State, open: u64) -> u64;

    /// Checks determinism: computes the state's transitions `repeats` more times, and unwinds if they differ.
    fn audit(self, _state: &Self::State, _repeats: usize) {}
}

/// How much a frontier reports about each transition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// Report only the transitions whose targets may be unvisited. This suffices for safety properties.
    NewStates,
    /// Report the target and the fairness label of every transition, as liveness checking requires.
    Graph,
}

/// The breadth-first search's queue: the states of the current and the next layer, stored in a form that suits the
/// model.
pub trait Frontier {
    /// Returns the initial states as pseudo-transitions from a virtual common parent.
    fn begin(&mut self) -> Steps;

    /// Makes the next layer the current one.
    fn next_layer(&mut self);

    /// Expands the next batch of states of the current layer. Returns their transitions, one [`Steps`] per chunk of
    /// states.
    fn expand(&mut self, visited: &Visited, clock: &Clock<'_>) -> Vec<Steps>;

    /// Adds the new successors of the last [`Frontier::expand`] or [`Frontier::begin`] to the next layer, and returns
    /// their predicate values. Only the bits in `open` matter. `fresh` marks which possibly new successors are new;
    /// those beyond its end are discarded.
    fn keep(&mut self, fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>>;

    /// Restricts later predicate evaluation to the bits in `open`, whose properties are still undecided.
    fn narrow(&mut self, _open: u64) {}

    /// Expands only the states that the breadth-first search needs from now on.
    fn end_lookahead(&mut self) {}

    fn ahead(&self) -> LookaheadResults {
        LookaheadResults::default()
    }

    /// Returns the action instance of each fairness label.
    fn instances(&mut self) -> Vec<Option<Instance>>;
}

/// The progress of the depth-first lookahead beyond the breadth-first search, such as the number of extra states found.
#[derive(Clone, Copy, Default)]
pub struct LookaheadResults {
    /// Whether the frontier is the lookahead.
    pub is_used: bool,
    pub states: usize,
    /// The number of states that are found but not expanded.
    pub(crate) unexpanded: usize,
    /// Whether the search cannot go on without the graph that it has discarded.
    pub(crate) needs_second_pass: bool,
}

/// The transitions out of a chunk of states, as parallel arrays ordered by source state and then by action.
#[derive(Default)]
pub struct Steps {
    /// The number of transitions out of each source state.
    pub(crate) counts: Vec<u32>,
    /// The action kind of each transition.
    pub kinds: Vec<u16>,
    /// The number of transitions per action kind; see [`Steps::tally`].
    pub(crate) tally: Vec<u64>,
    /// The fairness label of each transition. Empty unless there is a liveness property.
    pub(crate) labels: Vec<u32>,
    /// The target state id of each transition, or [`UNKNOWN`]. Empty unless targets were requested.
    pub targets: Vec<u32>,
    /// The fingerprints of the successors that may be new.
    pub(crate) unknown: Vec<Fingerprint>,
    /// For each fingerprint in `unknown`, the index of the transition that leads to it.
    pub(crate) places: Vec<u32>,
    /// For each transition, its action's index in the [action list](Listed), or [`NO_POSITION`]. Empty unless the
    /// frontier recomputes states from these indices.
    pub(crate) positions: Vec<u8>,
    /// Whether the frontier has deduplicated the successors with its own visited set. If so, `places` lists exactly the
    /// transitions to new states, `unknown` is empty, and `kinds` may be.
    pub(crate) are_new: bool,
    /// The number of transitions that left the model's boundary and were dropped.
    pub(crate) cut: u64,
    /// Whether these are the pseudo-transitions to the initial states.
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

    /// Creates the pseudo-transitions to the initial states, which have these fingerprints.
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

    /// Fills `tally` with the number of transitions per action kind. Called on the expanding thread, to spare the
    /// leader.
    pub(crate) fn tally(mut self) -> Self {
        let kinds = self.kinds.iter().max().map_or(0, |most| *most + 1);
        self.tally = vec![0; kinds.into()];
        for kind in &self.kinds {
            self.tally[usize::from(*kind)] += 1;
        }
        self
    }
}
