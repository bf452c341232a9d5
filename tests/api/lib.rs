//! Compiles only while the public API of the last release is intact.
//!
//! An error in this crate is a breaking change. See `docs/internals/compatibility.md`.

#![allow(warnings, clippy::all, reason = "generated code that never runs")]
#![deny(ambiguous_glob_imports)]

use std::fmt::Debug;
use std::hash::Hash;
use std::panic::{RefUnwindSafe, UnwindSafe};

/// Asserts the type behind a reference. The tuple prevents coercion.
macro_rules! is {
    ($reference:ident: $type:ty) => {{
        let tuple = ($reference,);
        let _: (&$type,) = tuple;
    }};
}

/// Asserts that two modules export the same items: otherwise the glob imports are ambiguous.
macro_rules! same {
    ($($left:ident)::+ = $($right:ident)::+; $($name:ident $(= $original:ident)?),+) => {
        const _: () = {
            mod pair {
                mod left { pub use ::$($left)::+::{$($name),+}; }
                mod right { pub use ::$($right)::+::{$($($original as)? $name),+}; }
                use self::{left::*, right::*};
                use self::{$($name as _),+};
            }
        };
    };
}

/// Appears in public signatures, but has no public path.
type Routing = <concord::systems::catalog::shell::Seen<'static> as Parameter>::Type;

/// Appears in `concord::node::Model`, but has no public path.
type Adapter = <concord::node::Model as Parameter>::Type;

trait Parameter {
    type Type;
}

impl<T> Parameter for concord::systems::catalog::shell::Found<&T> {
    type Type = T;
}

impl<P: concord::models::cluster::Protocol> Parameter for concord::models::cluster::Cluster<P> {
    type Type = P;
}

// `cargo clippy` checks these two, so the build of the tests need not.
#[cfg(not(test))]
// The baseline was recorded on Linux, and names items that other systems lack.
#[cfg(target_os = "linux")]
#[rustfmt::skip]
#[path = "baseline/library.rs"]
mod library;
#[cfg(not(test))]
mod provable;
#[cfg(test)]
mod written;

const _: () = {
    use concord::cli::exit::*;
    assert!(HOLDS == 0 && VIOLATED == 1 && USAGE == 2 && INCONCLUSIVE == 3);
    assert!(INTERNAL == 70 && INTERRUPTED == 130);
};
