//! Turns terms into quantifier-free queries, and has a solver decide them.

mod expansion;
mod instantiation;
mod lifting;
mod process;
mod script;
mod solver;
mod triggers;

pub(crate) use expansion::expand;
pub(crate) use instantiation::instantiate;
pub(crate) use solver::{Answer, Solver};
