//! Worlds: the code that nodes run, on a simulated disk and network, with oracles that check each step.
//!
//! A world is explored in two ways. Its [`walks`] have realistic sizes, and enable every call and every fault at once.
//! Each *preset* has a small workload and budgets of faults, and is searched exhaustively.

mod model;
pub mod preset;
mod script;
pub mod sequences;
mod step;
pub mod walks;

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::RangeInclusive;

use concord_search::model::Bound;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::comparisons::{self, Comparisons};
use crate::view::{Events, Reader, Reading};

/// The state of a system with its environment and its oracles.
///
/// Each step clones and hashes the world, so its large parts should be [`Shared`](crate::shared::Shared).
pub trait World: Clone + Eq + Hash + Send + Sync + 'static {
    /// A step, which should keep its meaning when the shrinker removes earlier ones.
    type Action: Clone + Eq + Debug + Display + Serialize + DeserializeOwned + Send + Sync;
    type Reading: Reading;

    /// The invariants that [`World::step`] checks.
    const INVARIANTS: &'static [Requirement];
    /// The conditions that must hold forever, some time after the last call or fault.
    const GOALS: &'static [(Requirement, Condition<Self>)];
    /// The name and the statement of each situation that [`World::step`] records. The walks must reach them all.
    const WITNESSES: &'static [(&'static str, &'static str)];
    /// The simplifications of the environment, which are printed with the verdict.
    const RESTRICTIONS: &'static [&'static str];

    fn kind(action: &Self::Action) -> &'static str;

    /// Returns the weakly fair group of an action within its kind, such as its link. Calls and faults have none.
    fn fair_group(action: &Self::Action) -> Option<u32>;

    /// Returns whether an action only chooses the arguments or the node of later ones. Such choices keep the list of a
    /// walk's actions short, and counterexamples do not show them.
    fn is_choice(_action: &Self::Action) -> bool {
        false
    }

    /// Takes an enabled action, checks the invariants that it can affect, and reports its events to the
    /// [`story`](crate::story).
    fn step(&mut self, action: Self::Action, witnessed: &mut Witnessed) -> Result<(), Violation>;

    /// Returns the object that counterexamples display. It must tell the initial states apart.
    fn displayed(&self) -> Value;

    /// Describes an action with the arguments that this state gives it. The step adds its [outcomes](crate::story::outcome).
    fn describe(&self, _action: &Self::Action) -> Option<String> {
        None
    }

    /// Implements [`Observable::read`](crate::view::Observable::read).
    fn read(&self, nodes: &mut Reader<'_, Self::Reading>);

    /// Implements [`Observable::events`](crate::view::Observable::events).
    fn events(&self, action: &Self::Action, events: &mut Events);
}

/// A condition on a world, whose error describes the values that violate it.
pub type Condition<W> = fn(&W) -> Result<(), String>;

/// A size that `--bound` can change.
#[derive(Clone)]
pub struct Size {
    pub name: &'static str,
    pub default: u64,
    pub range: RangeInclusive<u64>,
}

/// The documentation of an invariant or a goal.
pub struct Requirement {
    pub name: &'static str,
    /// The ids of the specification's requirements that it checks, separated by spaces.
    pub ids: &'static str,
    /// The statement, which [`comparison!`](comparisons::comparison) marks if a valid protocol could violate it.
    pub statement: &'static str,
}

impl Requirement {
    /// Returns whether the running step goes on although this requirement has just failed.
    pub fn is_ignored(&self) -> bool {
        comparisons::is_ignored(self.statement)
    }
}

/// Values of sizes and budgets, by name.
type Values = &'static [(&'static str, u64)];

/// The size by which a user's walks also take extreme values and unusual settings.
const EXTREMES: &str = "extremes";

/// The differences of a model for users' questions from a built-in one, which has neither flag.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Audience {
    /// Whether the world records what its view needs, and offers each fault without another one before it.
    pub is_observed: bool,
    /// Whether the calls have only small, ordinary arguments.
    pub is_ordinary: bool,
}

/// The sizes and the variant of one run.
pub struct Setup {
    sizes: Vec<(Size, u64)>,
    is_observed: bool,
    pub variant: Option<&'static str>,
    pub comparisons: Comparisons,
}

impl Setup {
    fn new(sizes: impl IntoIterator<Item = Size>) -> Self {
        let sizes = sizes.into_iter().map(|size| (size.clone(), size.default));
        Setup {
            sizes: sizes.collect(),
            is_observed: false,
            variant: None,
            comparisons: Comparisons::default(),
        }
    }

    /// Returns the value of a declared size.
    pub fn size<N: TryFrom<u64, Error: Debug>>(&self, name: &str) -> N {
        let (_, value) = self
            .sizes
            .iter()
            .find(|(size, _)| size.name == name)
            .expect("the size is declared");
        N::try_from(*value).expect("the range of the size fits its type")
    }

    fn set(&mut self, values: Values) {
        for (name, to) in values {
            let size = self.sizes.iter_mut().find(|(size, _)| size.name == *name);
            size.unwrap_or_else(|| panic!("`{name}` is not declared")).1 = *to;
        }
    }

    /// Returns whom this world serves, which decides the calls and values that it offers.
    pub fn audience(&self) -> Audience {
        let mut sizes = self.sizes.iter();
        let has_extremes = sizes.any(|(size, value)| size.name == EXTREMES && *value > 0);
        Audience {
            is_observed: self.is_observed,
            is_ordinary: self.is_observed && !has_extremes,
        }
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let mut bounds = Vec::new();
        for (Size { name, range, .. }, value) in &mut self.sizes {
            let set = move |to| {
                *value = within(to, range.clone())?;
                Ok(())
            };
            bounds.push((*name, Bound::by(set)));
        }
        bounds.push(self.comparisons.bound());
        bounds
    }
}

/// Returns the new value of a bound, or the error that it is outside its range.
pub fn within(value: u64, range: RangeInclusive<u64>) -> Result<u64, String> {
    if range.contains(&value) {
        Ok(value)
    } else {
        Err(format!("expected {} to {}", range.start(), range.end()))
    }
}

/// The [witnesses](World::WITNESSES) that one step has reached.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Witnessed(Vec<&'static str>);

impl Witnessed {
    /// Records a witness, if the step has reached it.
    pub fn record(&mut self, witness: &'static str, is_reached: bool) {
        if is_reached {
            self.0.push(witness);
        }
    }
}

/// The violation of one of [`World::INVARIANTS`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    invariant: &'static str,
    pub text: String,
}

impl Violation {
    /// Creates the violation that ends a step. Prefer [`require!`], after which a walk can ignore a comparison.
    #[cold]
    pub fn new(invariant: &Requirement, text: impl Display) -> Self {
        comparisons::record_violation(invariant.statement);
        Violation {
            invariant: invariant.name,
            text: text.to_string(),
        }
    }
}

/// Returns a [`Violation`] of the invariant unless the condition holds. The format arguments describe it.
///
/// Under `--no-comparisons`, it does not return for a comparison, so the bound of a loop must name another invariant.
#[macro_export]
macro_rules! require {
    ($invariant:expr, $condition:expr, $($text:tt)+) => {{
        let holds: bool = $condition;
        if !holds && !$invariant.is_ignored() {
            return Err($crate::world::Violation::new(&$invariant, format_args!($($text)+)));
        }
    }};
}
pub use require;
