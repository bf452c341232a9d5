//! The names that a [`provable`](crate::provable) module imports.

pub use crate::collections::{List, Map, Set, joined};
pub use crate::data::{Data, Key};
pub use crate::property::ensure;
pub use crate::traits::{OpBased, StateBased, StateMachine};

/// The names that generated code uses.
#[doc(hidden)]
pub mod __prove {
    pub use crate::coverage::{
        Absent, Member, Module, Probe, Unsupported, is_inherent, record_handwritten_clone,
    };
    pub use crate::data::{Data, Key};
    pub use crate::shape::Shape;
    pub use crate::symbolic::int::literal;
    pub use crate::symbolic::lazy::{Lazy, copy};
    pub use crate::symbolic::map::joined;
    pub use crate::symbolic::paths::iterate;
    pub use crate::text::*;
    pub use crate::value::Value;
    pub use concord_prove_macros::Unlinted;
}

/// The summary of the prelude, which has no declarations to append.
#[doc(hidden)]
pub mod __summary {
    pub use concord_prove_macros::collect as append;

    pub mod macros {
        pub use concord_prove_macros::{Unlinted, collect};
    }
}

/// The prelude of the symbolic form.
#[doc(hidden)]
#[expect(non_camel_case_types, reason = "they shadow primitive types")]
pub mod symbolic {
    pub use super::{__prove, Data, Key, List, OpBased, StateBased, StateMachine, ensure};
    pub use crate::symbolic::map::{Map, Set, joined};

    macro_rules! shadow {
        ($($type:ident)*) => {$(pub type $type = crate::symbolic::int::Int<std::primitive::$type>;)*};
    }

    shadow!(u8 u16 u32 u64 i8 i16 i32 i64 i128);
}
