//! Macros that declare strategies, which select between correct and defective behavior.
//!
//! Strategies serve the models, so they are hidden from the documentation. They are public and exhaustive, so they
//! cannot grow: a new defect goes into a `#[non_exhaustive]` enum in the `defect.rs` beside its core.

/// Declares hidden public enums with the traits that every strategy needs as part of a model's state.
#[doc(hidden)]
#[macro_export]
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
#[doc(hidden)]
#[macro_export]
macro_rules! strategies {
    ($(#[$meta:meta])* pub struct $name:ident { $($(#[$doc:meta])* pub $field:ident: $type:ty,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
        pub struct $name { $($(#[$doc])* #[doc(hidden)] pub $field: $type,)+ }
    };
}

/// Adds a deprecated alias of an associated constant to each of the types.
#[doc(hidden)]
#[macro_export]
macro_rules! alias {
    ($old:ident = $new:ident, $note:literal, for $($type:ty),+) => {
        $(impl $type {
            #[doc = concat!("Earlier name of [`Self::", stringify!($new), "`].")]
            #[deprecated(note = $note)]
            pub const $old: Self = Self::$new;
        })+
    };
}
