//! The symbolic form of a provable module: its integers and maps, and the execution that turns its functions into terms.

pub(crate) mod int;
pub(crate) mod lazy;
pub(crate) mod leaves;
pub(crate) mod map;
pub(crate) mod paths;
pub(crate) mod term;
