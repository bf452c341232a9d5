//! The checker: what a model claims, and the search that judges it.
//!
//! [`check()`] covers the space breadth first and keeps, per state, a fingerprint and a parent; where
//! a claim is about liveness also every step. Safety is judged during the search, liveness afterwards
//! on the strongly connected components of the graph. Stateright supplies the `Model` trait and the
//! Explorer; its own search is a peer in tests ([`Peer`]), since it misses `eventually` violations
//! on cycles and joins, and passes what it did not finish.
//!
//! `transitions` and `depth` of a [`Run`] leave out the initial states: stateright and TLC count
//! those as generated, and print the states of a path where concord counts its steps.

pub use crate::counterexample::explanation::{Explained, Explanation, Lane, Mark, MarkKind, Saved};
pub(crate) use crate::counterexample::format::Origin;
pub use crate::counterexample::format::{Counterexample, SCHEMA, Step, digest};
pub(crate) use crate::counterexample::path::Path;
pub use crate::counterexample::rerun::{
    Reproduction, Rerun, RerunVerdict, Trial, reproduce, rerun, trial,
};
pub use crate::counterexample::sequence::Sequence;
pub use crate::counterexample::text::{Line, States, tell, tell_path};
pub use crate::counterexample::walk::{Enabled, Walk, explain_found, walk};
pub(crate) use crate::counterexample::walk::{explain, mark_of};
pub(crate) use crate::engine::baseline::{Judges, conditions};
pub use crate::engine::baseline::{Peer, explore, peer, peer_depth_first, peer_with};
pub use crate::engine::report::{
    CORRECT, FairKinds, Judgement, Kind, PropertyVerdict, Reference, Report, Run, Verdict,
};
pub(crate) use crate::engine::run::{Found, IN_MEMORY, check_with, expected, frontier_of, search};
pub use crate::engine::run::{Job, Outcome, check, check_distributed, check_on_disk};
pub use crate::engine::shape::shape;
pub use crate::engine::simulation::{Coverage, Simulated, Walks, simulate};
pub use crate::graph::drawing::{Drawing, Edge, Node, draw};
pub use crate::graph::picture::{Picture, Pictured, picture};
pub(crate) use crate::graph::reachable::reached;
pub use crate::model::bound::{Bound, set_bound};
pub(crate) use crate::model::erased::Erased;
pub(crate) use crate::model::plan::{
    NO_SYMMETRY, Plan, SYMMETRY_WITH_LIVENESS, initial, successor,
};
pub use crate::model::stated::{Stated, claims};
pub(crate) use crate::search::backend::Backend;
#[expect(deprecated, reason = "programs may still name it")]
pub use crate::search::backend::DiskError;
pub use crate::search::backend::SearchError;
pub use crate::search::disk::Disk;
pub use crate::search::distributed::Process;
pub(crate) use crate::search::limits::Clock;
pub use crate::search::limits::{Limits, Notice, Observer, Progress, Stop};
#[doc(hidden)]
pub use crate::search::memo::{Tabling, Wanted};
pub use crate::search::progress::Estimate;
pub(crate) use crate::search::visited::fingerprint;

use std::fmt::Debug;
use std::hash::Hash;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stateright::Model;

use crate::readable;

/// Bounds of a model as they are printed: name to number (or name).
pub type Bounds = serde_json::Map<String, serde_json::Value>;

/// Bounds that are all numbers.
pub fn bounds<N: Into<serde_json::Value>>(
    numbers: impl IntoIterator<Item = (&'static str, N)>,
) -> Bounds {
    let numbers = numbers.into_iter();
    numbers
        .map(|(name, number)| (name.to_owned(), number.into()))
        .collect()
}

/// A predicate on states. A plain function: what it needs to know stands in the model.
pub type Predicate<M> = fn(&M, &<M as Model>::State) -> bool;

/// A [`Model`] that declares what stateright's `Property` cannot: liveness goals under fairness,
/// the kinds of its actions, and its bounds.
///
/// An action is enabled where `next_state` gives a state within the boundary. A step to the same
/// state is a step: it is enabled, it is taken, and it can be gone round for ever. A state without
/// enabled actions is where a path ends for good. The claims of one model have at most 64 predicates.
pub trait Checkable:
    Model<
        State: Clone + Eq + Hash + Debug + Serialize + Send + Sync,
        Action: Clone + Eq + Debug + Serialize + DeserializeOwned + Send + Sync,
    > + Send
    + Sync
    + Sized
    + 'static
{
    /// Every bound of this model, under the name that reports print.
    fn bounds(&self) -> Bounds;

    /// Every kind of action that this model declares under its bounds, in the order of reports.
    fn kinds(&self) -> Vec<&'static str>;

    /// The kind of `action`, one of [`Checkable::kinds`].
    fn kind_of(&self, action: &Self::Action) -> &'static str;

    /// Whether some bounds of this model, not necessarily these, have actions of this kind. Fairness
    /// may be owed to such a kind even where it cannot occur.
    fn knows(&self, kind: &str) -> bool {
        self.kinds().contains(&kind)
    }

    /// Tells apart actions of one kind to which fairness is owed separately: delivering one
    /// message does not discharge the obligation to deliver another.
    fn instance_of(&self, action: &Self::Action) -> u64;

    /// One line for people, for example `deliver {B1} a->b`.
    fn describe(&self, action: &Self::Action) -> String;

    /// What this model claims.
    fn claims(&self) -> Vec<Claim<Self>>;

    /// A state for people, as a [`readable`] value: what steps changed is shown part by part.
    fn readable(&self, state: &Self::State) -> Value {
        readable::of(state)
    }

    /// A state as the lines of a log are compared with it. Equal states give the same.
    fn logged_state(&self, state: &Self::State) -> Value {
        self.readable(state)
    }

    /// The kind and the arguments of an action, likewise: as a rule, its JSON form without the name of its variant.
    fn logged_action(&self, action: &Self::Action) -> (String, Value) {
        (
            self.kind_of(action).to_owned(),
            crate::counterexample::walk::arguments(action),
        )
    }

    /// Whether [`Checkable::logged_action`] may give this kind.
    fn may_log(&self, kind: &str) -> bool {
        self.kinds().contains(&kind) || self.knows(kind)
    }

    /// Writes what tells an action from all others, in whatever state.
    #[doc(hidden)]
    fn write_identity(&self, action: &Self::Action, out: &mut Vec<u8>) {
        serde_json::to_writer(out, action).expect("a model's actions have a JSON form");
    }

    /// What a drawing of many states says of one; unless the model says something, how it differs from the
    /// initial state.
    fn label(&self, _state: &Self::State) -> Option<String> {
        None
    }

    /// Who takes part, in the order of a sequence diagram. Others follow as they first act.
    fn lanes(&self, _initial: &Self::State) -> Vec<Lane> {
        Vec::new()
    }

    /// What a sequence diagram shows of an action; as a rule, what its fields such as `node` or `from` say.
    fn mark(&self, action: &Self::Action) -> Option<Mark> {
        mark_of(&readable::of(action), str::to_owned)
    }

    /// What a sequence diagram shows of each action of a path, whose states are one more.
    fn marks(&self, _states: &[Self::State], actions: &[Self::Action]) -> Vec<Vec<Mark>> {
        let marks = actions.iter().map(|action| self.mark(action));
        marks.map(Vec::from_iter).collect()
    }

    /// The state that stands for this one and all that differ from it only in which of interchangeable nodes is which.
    /// The search then expands one of them. Steps and claims must treat them alike, and no claim may be about liveness.
    fn representative(&self, _state: &Self::State) -> Option<Self::State> {
        None
    }

    /// Has [`Checkable::representative`] give representatives from now on.
    ///
    /// # Errors
    ///
    /// Why it has no interchangeable nodes.
    fn use_symmetry(&mut self) -> Result<(), String> {
        Err(NO_SYMMETRY.to_owned())
    }

    /// The bounds that can be changed by their name.
    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        Vec::new()
    }

    /// Whether the goal of the `eventually` at this index has to hold for good from some time on.
    #[doc(hidden)]
    fn is_for_good(&self, _claim: usize) -> bool {
        false
    }

    /// Stands for the actions that a random walk favours or leaves out together with this one.
    #[doc(hidden)]
    fn class_of(&self, action: &Self::Action) -> u64 {
        fingerprint(&self.kind_of(action))
    }

    /// What the model has noted while it computed steps, for a checkpoint to keep.
    #[doc(hidden)]
    fn notes(&self) -> u64 {
        0
    }

    /// Notes again what it had noted when a checkpoint was made.
    #[doc(hidden)]
    fn recall(&self, _notes: u64) {}

    /// Heap bytes owned by `state`.
    #[deprecated(note = "the checker asks the system what the process has")]
    fn heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }

    /// The steps of this model as they are looked up, if its states have parts that the checker knows.
    #[doc(hidden)]
    fn tabling(&self, _wanted: Wanted<Self>) -> Option<Tabling<'_>> {
        None
    }
}

/// One named claim about a model.
pub struct Claim<M: Model> {
    /// Snake-case name, unique in the model.
    pub name: &'static str,
    /// What is claimed.
    pub goal: Goal<M>,
    /// Under which fairness; only liveness goals have any.
    pub fairness: Fairness,
}

impl<M: Model> Claim<M> {
    /// `predicate` holds in every reachable state.
    pub fn always(name: &'static str, predicate: Predicate<M>) -> Self {
        Claim {
            name,
            goal: Goal::Always(predicate),
            fairness: Fairness::default(),
        }
    }

    /// `predicate` holds in some reachable state.
    pub fn sometimes(name: &'static str, predicate: Predicate<M>) -> Self {
        Claim {
            name,
            goal: Goal::Sometimes(predicate),
            fairness: Fairness::default(),
        }
    }

    /// Whenever `from` holds, `to` holds then or later on every path that is fair in this way.
    pub fn leads_to(
        name: &'static str,
        from: Predicate<M>,
        to: Predicate<M>,
        fairness: Fairness,
    ) -> Self {
        Claim {
            name,
            goal: Goal::LeadsTo(from, to),
            fairness,
        }
    }
}

/// What a [`Claim`] says of the state space.
pub enum Goal<M: Model> {
    /// The predicate holds in every reachable state.
    Always(Predicate<M>),
    /// The predicate holds in some reachable state.
    Sometimes(Predicate<M>),
    /// On every fair path the predicate holds at some time.
    Eventually(Predicate<M>),
    /// Whenever the first holds, the second holds then or later on every fair path.
    LeadsTo(Predicate<M>, Predicate<M>),
}

impl<M: Model> Goal<M> {
    /// Its kind.
    pub fn kind(&self) -> Kind {
        match self {
            Goal::Always(_) => Kind::Always,
            Goal::Sometimes(_) => Kind::Sometimes,
            Goal::Eventually(_) => Kind::Eventually,
            Goal::LeadsTo(..) => Kind::LeadsTo,
        }
    }

    /// Whether it is about infinite paths, and is judged under fairness.
    pub fn is_liveness(&self) -> bool {
        self.kind().is_liveness()
    }
}

/// The claims that stateright's own search can judge: safety only, since its `eventually` overlooks
/// cycles.
pub fn safety<M: Model>(claims: &[Claim<M>]) -> Vec<stateright::Property<M>> {
    let of = |claim: &Claim<M>| {
        let (expectation, condition) = match claim.goal {
            Goal::Always(condition) => (stateright::Expectation::Always, condition),
            Goal::Sometimes(condition) => (stateright::Expectation::Sometimes, condition),
            Goal::Eventually(_) | Goal::LeadsTo(..) => return None,
        };
        Some(stateright::Property {
            expectation,
            name: claim.name,
            condition,
        })
    };
    claims.iter().filter_map(of).collect()
}

/// Kinds of action to which fairness is owed, per instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Fairness {
    /// Kinds whose every instance, once enabled for good, is taken.
    pub weak: &'static [&'static str],
    /// Kinds whose every instance, enabled again and again, is taken.
    pub strong: &'static [&'static str],
}
