//! Macros that declare strategies, which select between correct and defective behavior.
//!
//! Strategies serve the models and the replay of traces, so a crate keeps them in a module below its front page.

/// Declares public enums with the traits that every strategy needs as part of a model's state.
#[macro_export]
macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident { $($variants:tt)+ })+) => {
        $(
            $(#[$meta])*
            #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
            pub enum $name { $($variants)+ }
        )+
    };
}

/// Declares a public struct with one field for each strategy.
#[macro_export]
macro_rules! strategies {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$doc:meta])* pub $field:ident: $type:ty,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
        pub struct $name { $($(#[$doc])* pub $field: $type,)+ }
    };
}
