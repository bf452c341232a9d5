//! How models and their properties are declared, and the type-erased form in which the engine uses them.
//!
//! A model and its [`Definition`] become a [`DynModel`], which erases their types. The engine works on a
//! [`Description`], which adds options and compiled properties. Only the code in [`typed`] is compiled for each model.

mod action_numbers;
mod assumption;
pub(crate) mod baseline;
mod bound;
mod checkable;
pub(crate) mod declared;
mod definition;
mod description;
mod erased;
mod kinds;
pub(crate) mod logged;
mod mark;
mod presentation;
pub(crate) mod probe;
mod property;
mod schema;
mod stated;
mod transitions;
mod typed;

pub use assumption::Assumption;
pub(crate) use assumption::Breach;
pub(crate) use bound::Deepening;
pub use bound::{Bound, Bounds, bounds, set_bound};
pub use checkable::Checkable;
pub(crate) use checkable::NO_SYMMETRY;
pub(crate) use declared::{Declared, Restore};
pub use declared::{Tabling, Wanted};
pub(crate) use definition::{
    Condition, Definition, NO_DEADLOCK, Parameter, Premise, Settings, is_within, short_type_name,
};
pub(crate) use description::{
    BoundaryPolicy, COMPUTABLE, Description, Mode, Options, SYMMETRY_WITH_LIVENESS,
};
pub use erased::Searchable;
pub(crate) use erased::{Action, DynModel, State};
pub use mark::{Lane, Mark, MarkKind};
pub(crate) use presentation::RecordedAction;
pub(crate) use property::PropertyInfo;
pub use property::{Claim, FairKinds, Fairness, Goal, Kind, Predicate, Property, Verdict, safety};
pub use stated::{Stated, claims};
pub(crate) use typed::{Frontiers, Typed};
