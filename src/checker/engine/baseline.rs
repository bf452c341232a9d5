//! Stateright's own search and Explorer over the same model.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::io;
use std::net::TcpListener;

use stateright::{Checker, Model, Property};

use crate::checker::{Checkable, Claim, Goal, Predicate, Verdict};
use crate::model::erased::Erased;

/// What stateright's own search found of a model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Unique states.
    pub states: usize,
    /// Generated states, the initial ones included.
    pub generated: usize,
    /// States on the longest of the shortest paths, the initial one included.
    pub depth: usize,
    /// The verdict on each `always` and `sometimes`. Stateright's `eventually` misses violations on
    /// cycles and joins, so liveness is not asked for.
    pub verdicts: BTreeMap<&'static str, Verdict>,
}

/// Searches `model` breadth first with stateright, on one thread: only then does it count the same at every run.
pub fn peer<M: Checkable>(model: M) -> Peer {
    peer_with(model, 1)
}

/// Likewise on so many threads. With more than one [`Peer::generated`] and [`Peer::depth`] can differ from
/// run to run.
pub fn peer_with<M: Checkable>(model: M, threads: usize) -> Peer {
    let model = Stateright::new(model);
    let claims = model.claims();
    found(model.checker().threads(threads).spawn_bfs().join(), claims)
}

/// Searches `model` depth first: [`Peer::depth`] is then that of the deepest path it happened upon.
pub fn peer_depth_first<M: Checkable>(model: M) -> Peer {
    let model = Erased::new(model);
    let claims = model.claims();
    found(model.checker().threads(1).spawn_dfs().join(), claims)
}

fn found<M>(checker: impl Checker<M>, claims: Vec<(&'static str, bool)>) -> Peer
where
    M: Model<State: Clone + PartialEq + Hash, Action: Clone + PartialEq>,
{
    let discoveries = checker.discoveries();
    let verdict = |(name, wanted)| {
        let verdict = match (wanted, discoveries.contains_key(name)) {
            (true, true) => Verdict::Reached,
            (true, false) => Verdict::Unreached,
            (false, true) => Verdict::Violated,
            (false, false) => Verdict::Holds,
        };
        (name, verdict)
    };
    Peer {
        states: checker.unique_state_count(),
        generated: checker.state_count(),
        depth: checker.max_depth(),
        verdicts: claims.into_iter().map(verdict).collect(),
    }
}

/// Serves stateright's Explorer of `model` at `address`, for as long as the process lives.
pub fn explore<M: Checkable>(model: M, address: &str) -> io::Result<()> {
    // The Explorer panics where it cannot listen; trying first turns that into an error.
    drop(TcpListener::bind(address)?);
    Erased::new(model).checker().serve(address);
    Ok(())
}

/// A model with predicates that are known by number.
pub(crate) trait Judges: Model {
    /// Whether a predicate holds.
    fn holds(&self, predicate: usize, state: &Self::State) -> bool;
}

/// A model with claims that stateright is to judge. It stops when nothing is left to find, so one more
/// property always holds.
pub(crate) trait Judged: Judges {
    /// The name of each claim, and whether it is to be reached; else it is to hold.
    fn claims(&self) -> Vec<(&'static str, bool)>;
}

/// The condition of a property is a plain function of the model and a state, so the number of the
/// predicate that it stands for has to be part of its type.
fn condition<M: Judges, const PREDICATE: usize>(model: &M, state: &M::State) -> bool {
    model.holds(PREDICATE, state)
}

macro_rules! numbered {
    ($($predicate:literal)*) => { [$(condition::<M, $predicate> as Predicate<M>),*] };
}

/// The predicates of a model as plain functions; as many as a model may have.
pub(crate) fn conditions<M: Judges>() -> [Predicate<M>; 64] {
    numbered!(
        0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
        32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60
        61 62 63
    )
}

/// The claims as stateright has them.
pub(crate) fn properties<M: Judged>(model: &M) -> Vec<Property<M>> {
    let mut properties = vec![Property::always("every state is within reach", |_, _| true)];
    for ((name, is_wanted), condition) in model.claims().into_iter().zip(conditions()) {
        properties.push(match is_wanted {
            true => Property::sometimes(name, condition),
            false => Property::always(name, condition),
        });
    }
    properties
}

/// A model with its own types and its claims, those of safety first.
pub(crate) struct Stateright<M: Checkable> {
    pub(crate) model: M,
    claims: Vec<Claim<M>>,
}

impl<M: Checkable> Stateright<M> {
    pub(crate) fn new(model: M) -> Self {
        let mut claims = model.claims();
        claims.sort_by_key(|claim| claim.goal.is_liveness());
        Stateright { model, claims }
    }

    /// Of every claim.
    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.claims.iter().map(|claim| claim.name).collect()
    }
}

/// Its `always` and `sometimes` claims.
impl<M: Checkable> Judged for Stateright<M> {
    fn claims(&self) -> Vec<(&'static str, bool)> {
        let claims = self.claims.iter();
        let safety = claims.take_while(|claim| !claim.goal.is_liveness());
        safety
            .map(|claim| (claim.name, matches!(claim.goal, Goal::Sometimes(_))))
            .collect()
    }
}

impl<M: Checkable> Judges for Stateright<M> {
    /// Of a claim of liveness every predicate is asked.
    fn holds(&self, claim: usize, state: &M::State) -> bool {
        match self.claims[claim].goal {
            Goal::Always(p) | Goal::Sometimes(p) | Goal::Eventually(p) => p(&self.model, state),
            Goal::LeadsTo(p, q) => p(&self.model, state) | q(&self.model, state),
        }
    }
}

impl<M: Checkable> Model for Stateright<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.model.within_boundary(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties(self)
    }
}
