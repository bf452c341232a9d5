//! A macro that declares strategies: enums that select between correct and defective behaviour.

/// Declares public enums with the traits that every strategy needs as part of a model's state.
macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident { $($variants:tt)+ })+) => {
        $(
            $(#[$meta])*
            #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
            pub enum $name { $($variants)+ }
        )+
    };
}

pub(crate) use choices;
