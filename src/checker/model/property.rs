//! Properties and fairness.

use serde::{Deserialize, Serialize};
use stateright::{Expectation, Model};

use super::probe;

/// A predicate on states. A plain function: what it needs to know stands in the model.
pub type Predicate<M> = fn(&M, &<M as Model>::State) -> bool;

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
            Goal::Eventually(_) | Goal::LeadsTo(..) => {
                probe::omit(PropertyInfo::new(claim.name, claim.goal.kind()));
                return None;
            }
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

/// The kind of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Holds in every reachable state.
    Always,
    /// Holds in some reachable state.
    Sometimes,
    /// Holds at some time on every fair path.
    Eventually,
    /// One predicate is followed by another on every fair path.
    LeadsTo,
}

impl Kind {
    /// Returns the number of predicates of such a property.
    pub(super) fn predicates(self) -> u32 {
        if self == Kind::LeadsTo { 2 } else { 1 }
    }

    /// As in reports: `leads_to`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Always => "always",
            Kind::Sometimes => "sometimes",
            Kind::Eventually => "eventually",
            Kind::LeadsTo => "leads_to",
        }
    }

    /// Whether it is about infinite paths, and is judged under fairness.
    pub fn is_liveness(self) -> bool {
        matches!(self, Kind::Eventually | Kind::LeadsTo)
    }
}

/// The kinds of action to which a claim owes fairness, as reports print them.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FairKinds {
    /// Weakly fair.
    pub weak: Vec<String>,
    /// Strongly fair.
    pub strong: Vec<String>,
}

/// The documentation of one property.
#[derive(Clone, Copy, Debug)]
pub struct Property {
    /// Name of the claim.
    pub name: &'static str,
    /// Id of the invariant in the spec, if it has one: `CTR-S3`.
    pub id: Option<&'static str>,
    /// One sentence.
    pub statement: &'static str,
    /// The `sometimes` that shows its interesting case is reached.
    pub witness: Option<&'static str>,
}

/// A property without its predicates.
#[derive(Clone, Copy)]
pub(crate) struct PropertyInfo {
    pub(crate) doc: Property,
    pub(crate) kind: Kind,
    /// Whether an `eventually` must hold forever from some point on.
    pub(crate) is_stable: bool,
    /// Whether an `always` is about transitions. Its predicate is false in the source of a violating one.
    pub(crate) is_transition: bool,
    /// The fairness that the model declares for it; `None` if the model declares no action kinds for it.
    pub(crate) fairness: Option<Fairness>,
}

impl PropertyInfo {
    pub(crate) fn of_stateright(name: &'static str, expectation: &Expectation) -> Self {
        let kind = match expectation {
            Expectation::Always => Kind::Always,
            Expectation::Sometimes => Kind::Sometimes,
            Expectation::Eventually => Kind::Eventually,
        };
        Self::new(name, kind)
    }

    pub(crate) fn new(name: &'static str, kind: Kind) -> Self {
        let doc = Property {
            name,
            id: None,
            statement: "",
            witness: None,
        };
        PropertyInfo {
            doc,
            kind,
            is_stable: false,
            is_transition: false,
            fairness: None,
        }
    }
}

/// What is known of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Proved within the bounds.
    Holds,
    /// A path shows that it does not hold.
    Violated,
    /// A state with it was found.
    Reached,
    /// The whole space has no such state.
    Unreached,
    /// The run ended before it was settled.
    Unknown,
}
