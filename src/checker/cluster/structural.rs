//! A macro that implements `Clone`, `Eq`, `Hash` and `Debug` for structs that are generic over a protocol.

/// Implements `Clone`, `Eq`, `Hash` and optionally `Debug` field by field. Deriving them would require these traits of
/// the protocol type, although the struct contains no value of it.
macro_rules! structural {
    ($name:ident { $($field:ident),+ $(,)? }) => {
        structural!($name { $($field),+ } without Debug);

        impl<P: Protocol> std::fmt::Debug for $name<P> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.debug_struct(stringify!($name))
                    $(.field(stringify!($field), &self.$field))+
                    .finish()
            }
        }
    };
    ($name:ident { $($field:ident),+ $(,)? } without Debug) => {
        impl<P: Protocol> Clone for $name<P> {
            fn clone(&self) -> Self {
                Self { $($field: self.$field.clone()),+ }
            }
        }

        impl<P: Protocol> PartialEq for $name<P> {
            fn eq(&self, other: &Self) -> bool {
                $(self.$field == other.$field)&&+
            }
        }

        impl<P: Protocol> Eq for $name<P> {}

        impl<P: Protocol> std::hash::Hash for $name<P> {
            fn hash<H: std::hash::Hasher>(&self, hasher: &mut H) {
                $(self.$field.hash(hasher);)+
            }
        }
    };
}

pub(super) use structural;
