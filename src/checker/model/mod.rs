//! The description of a model.

pub(crate) mod bound;
pub(crate) mod erased;
pub(crate) mod plan;
pub(crate) mod stated;
