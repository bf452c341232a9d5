//! How models and their properties are declared, and the type-erased form in which the engine uses them.
//!
//! A model and its [`Definition`] become a [`DynModel`], which erases their types. The engine works on a
//! [`Description`], which adds options and compiled properties. Only the code in [`typed`] is compiled for each model.

mod action_numbers;
mod assumption;
pub mod baseline;
mod bound;
mod checkable;
pub mod declared;
mod definition;
mod description;
mod erased;
mod extension;
mod kinds;
pub mod logged;
mod mark;
mod presentation;
mod property;
mod schema;
mod stated;
mod transitions;
mod typed;

pub use assumption::Assumption;
pub use assumption::Breach;
pub use bound::Deepening;
pub use bound::{Bound, Bounds, bounds, set_bound};
pub use checkable::Checkable;
pub use checkable::NO_SYMMETRY;
pub use declared::{Declared, Restore};
pub use declared::{Tabling, Wanted};
pub use definition::{
    BELOW, Condition, Definition, NO_DEADLOCK, Parameter, Premise, Quantity, Settings, is_within,
    short_type_name,
};
pub use description::{
    BoundaryPolicy, COMPUTABLE, Description, Mode, Options, SYMMETRY_WITH_LIVENESS,
};
pub(crate) use erased::AnyValue;
pub use erased::Searchable;
pub use erased::{Action, DynModel, DynSearch, State};
pub use extension::ModelExtension;
pub use mark::{Lane, Mark, MarkKind, Scripted};
pub use presentation::RecordedAction;
pub use property::withheld;
pub use property::{COMPARISON_HINT, NO_COMPARISONS, PropertyInfo, is_comparison};
pub use property::{Claim, FairKinds, Fairness, Goal, Kind, Predicate, Property, Verdict, safety};
pub use schema::{DEPTH, PREEMPTIONS, SCRIPT, SCRIPT_HASH, Schema, UNBOUNDED};
pub use stated::{Stated, claims};
pub use typed::{SearchCode, Typed};
