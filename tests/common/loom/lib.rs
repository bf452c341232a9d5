//! Helpers for testing the thread-safe shells under loom, in every interleaving of small cases.
//!
//! Each system has a package below this one, which compiles the shell's real source files again, with [`sync`] in place
//! of the usual primitives.

pub mod explore;
pub mod process;
mod seq_cst;
#[allow(clippy::new_without_default, reason = "no shell needs one")]
pub mod sync;
pub mod tasks;

mod primitives {
    pub use loom::sync::*;

    pub(crate) use crate::explore::either;
    pub(crate) use crate::seq_cst;
}
