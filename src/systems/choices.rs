//! Macros that declare strategies, which select between correct and defective behavior.
//!
//! Strategies serve the models, so they are hidden from the documentation. They are public and exhaustive, so they
//! cannot grow: a new defect goes into a `#[non_exhaustive]` enum in the `defect.rs` beside its core.

/// Declares hidden public enums with the traits that every strategy needs as part of a model's state.
macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident { $($variants:tt)+ })+) => {
        $(
            $(#[$meta])*
            #[doc(hidden)]
            #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
            pub enum $name { $($variants)+ }
        )+
    };
}

/// Declares a struct of strategies with hidden fields. Users only need its constants.
macro_rules! strategies {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$doc:meta])* pub $field:ident: $type:ty,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
        pub struct $name { $($(#[$doc])* #[doc(hidden)] pub $field: $type,)+ }
    };
}

pub(crate) use {choices, strategies};
