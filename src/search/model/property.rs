//! Properties and fairness.

use serde::{Deserialize, Serialize};
use stateright::{Expectation, Model};

/// A state predicate. It is a plain function, so it reads any parameters from the model.
pub type Predicate<M> = fn(&M, &<M as Model>::State) -> bool;

/// A named property of a model.
pub struct Claim<M: Model> {
    /// The property's name, in snake case and unique within the model.
    pub name: &'static str,
    /// The property's temporal operator and predicates.
    pub goal: Goal<M>,
    /// The fairness assumptions. Only liveness properties have any.
    pub fairness: Fairness,
}

impl<M: Model> Claim<M> {
    /// Creates an invariant: `predicate` holds in every reachable state.
    pub fn always(name: &'static str, predicate: Predicate<M>) -> Self {
        Claim {
            name,
            goal: Goal::Always(predicate),
            fairness: Fairness::default(),
        }
    }

    /// Creates a reachability property: `predicate` holds in some reachable state.
    pub fn sometimes(name: &'static str, predicate: Predicate<M>) -> Self {
        Claim {
            name,
            goal: Goal::Sometimes(predicate),
            fairness: Fairness::default(),
        }
    }

    /// Creates a liveness property: on every path that satisfies `fairness`, whenever `from` holds, `to` holds then or
    /// later.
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

/// The temporal operator of a [`Claim`], with its predicates.
pub enum Goal<M: Model> {
    /// The predicate holds in every reachable state.
    Always(Predicate<M>),
    /// The predicate holds in some reachable state.
    Sometimes(Predicate<M>),
    /// On every fair path, the predicate eventually holds.
    Eventually(Predicate<M>),
    /// On every fair path, whenever the first predicate holds, the second holds then or later.
    LeadsTo(Predicate<M>, Predicate<M>),
}

impl<M: Model> Goal<M> {
    /// Returns the property's kind.
    pub fn kind(&self) -> Kind {
        match self {
            Goal::Always(_) => Kind::Always,
            Goal::Sometimes(_) => Kind::Sometimes,
            Goal::Eventually(_) => Kind::Eventually,
            Goal::LeadsTo(..) => Kind::LeadsTo,
        }
    }

    /// Returns whether this is a liveness property, which is checked under fairness.
    pub fn is_liveness(&self) -> bool {
        self.kind().is_liveness()
    }
}

/// The name of the property by which [`safety`] says that it has omitted liveness properties.
pub(super) const OMITS_LIVENESS: &str = "liveness properties";
/// The name of the property by which [`withheld`] says that `Check::new` must refuse a model.
pub(super) const NEEDS_OWN_CHECK: &str = "needs its own check";

/// Returns a property that always holds. Only its name matters, which tells `Check::new` what a generic `M: Model` hides.
fn marker<M: Model>(name: &'static str) -> stateright::Property<M> {
    stateright::Property::always(name, |_, _| true)
}

/// Returns the [`safety`] properties of a model that `Check::new` refuses, because a plain check would lose its
/// liveness, bounds and restrictions. Stateright's own checkers accept it.
///
/// The compiler cannot refuse it: `Check::new` takes any [`Model`], and a generic function cannot ask for a further trait.
pub fn withheld<M: Model>(claims: &[Claim<M>]) -> Vec<stateright::Property<M>> {
    let mut properties = safety(claims);
    properties.insert(0, marker(NEEDS_OWN_CHECK));
    properties
}

/// Converts the safety properties to stateright's. Liveness properties are omitted, because stateright's `eventually`
/// misses cycles. One property that always holds takes their place, and `Check::new` reports it as unknown.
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
    let has_liveness = claims.iter().any(|claim| claim.goal.is_liveness());
    let omitted = has_liveness.then(|| marker(OMITS_LIVENESS));
    omitted
        .into_iter()
        .chain(claims.iter().filter_map(of))
        .collect()
}

/// The action kinds for which fairness is assumed. Each instance of a kind, such as the delivery of one message, has
/// its own constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Fairness {
    /// The weakly fair kinds: an instance that stays enabled forever is eventually taken.
    pub weak: &'static [&'static str],
    /// The strongly fair kinds: an instance that is enabled infinitely often is eventually taken.
    pub strong: &'static [&'static str],
}

/// The temporal operator of a property, without its predicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The predicate holds in every reachable state.
    Always,
    /// The predicate holds in some reachable state.
    Sometimes,
    /// On every fair path, the predicate eventually holds.
    Eventually,
    /// On every fair path, whenever the first predicate holds, the second holds then or later.
    LeadsTo,
    /// On every fair path, the predicate eventually holds forever.
    EventuallyAlways,
    /// On every fair path, the predicate holds infinitely often.
    AlwaysEventually,
}

impl Kind {
    /// Returns the number of predicates that a property of this kind has.
    pub(super) fn predicates(self) -> u32 {
        match self {
            Kind::LeadsTo | Kind::AlwaysEventually => 2,
            _ => 1,
        }
    }

    /// Returns the kind's name in reports, such as `leads_to`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Always => "always",
            Kind::Sometimes => "sometimes",
            Kind::Eventually => "eventually",
            Kind::LeadsTo => "leads_to",
            Kind::EventuallyAlways => "eventually_always",
            Kind::AlwaysEventually => "always_eventually",
        }
    }

    /// Returns whether this is a kind of liveness property, which is checked under fairness.
    pub fn is_liveness(self) -> bool {
        !matches!(self, Kind::Always | Kind::Sometimes)
    }
}

/// The fairness assumptions of a property, as reports list them.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FairKinds {
    /// The names of the weakly fair action kinds.
    pub weak: Vec<String>,
    /// The names of the strongly fair action kinds.
    pub strong: Vec<String>,
}

/// The documentation of one property.
#[derive(Clone, Copy, Debug)]
pub struct Property {
    /// The property's name.
    pub name: &'static str,
    /// The property's id in the specification, if any, such as `CTR-S3`.
    pub id: Option<&'static str>,
    /// A one-sentence description of the property.
    pub statement: &'static str,
    /// The `sometimes` property that shows that this property does not hold vacuously.
    pub witness: Option<&'static str>,
}

/// The bound by which a model that has comparisons ignores them. A model lists it only if it is set.
pub const NO_COMPARISONS: &str = "no_comparisons";

/// The advice after the violation of a comparison.
pub const COMPARISON_HINT: &str = "this is a difference from a second implementation, which a valid change can cause too; \
    --no-comparisons checks only invariants and convergence";

/// Returns whether a property's statement says that it only compares the code with a second implementation.
#[must_use]
pub fn is_comparison(statement: &str) -> bool {
    statement.starts_with("Comparison with a reference: ")
}

/// A property's metadata, without its predicates.
#[derive(Clone, Copy)]
pub struct PropertyInfo {
    pub doc: Property,
    pub kind: Kind,
    /// Whether this `always` is an action property. Its predicate is then false in the source state of a violating
    /// transition.
    pub is_transition: bool,
    /// Whether the property is checked whenever any other is.
    pub is_required: bool,
    /// The action kinds that the property assumes to be fair, or `None` if it was not declared through `Checkable`.
    pub fairness: Option<Fairness>,
}

impl PropertyInfo {
    /// Converts a property of a stateright model.
    pub fn of_stateright(name: &'static str, expectation: &Expectation) -> Self {
        let kind = match expectation {
            Expectation::Always => Kind::Always,
            Expectation::Sometimes => Kind::Sometimes,
            Expectation::Eventually => Kind::Eventually,
        };
        Self::new(name, kind)
    }

    /// Creates a property without documentation or fairness.
    pub fn new(name: &'static str, kind: Kind) -> Self {
        let doc = Property {
            name,
            id: None,
            statement: "",
            witness: None,
        };
        PropertyInfo {
            doc,
            kind,
            is_transition: false,
            is_required: false,
            fairness: None,
        }
    }
}

/// The result of checking one property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// The property holds within the bounds.
    Holds,
    /// The property has a counterexample.
    Violated,
    /// A state that satisfies the `sometimes` property was found.
    Reached,
    /// No reachable state satisfies the `sometimes` property.
    Unreached,
    /// The run ended before the property was decided.
    Unknown,
}
