//! The types that a proof can range over.

use crate::shape::Shape;
use crate::symbolic::term::Term;
use crate::value::Value;

/// A type that a proof can range over: an integer of up to 64 bits, `bool`, `Option`, a tuple, a collection of the
/// prelude, or a struct or enum of a provable module that derives `PartialEq`.
#[diagnostic::on_unimplemented(
    message = "a proof cannot range over `{Self}`",
    note = "use integers of up to 64 bits, `bool`, `Option`, tuples, `Map`, `Set` and `List`",
    note = "a struct or enum must be in a #[provable] module, and derive `PartialEq`"
)]
pub trait Data: Clone + PartialEq + 'static {
    /// Whether this type and all types within it derive `Ord`.
    #[doc(hidden)]
    const DERIVES_ORD: bool = false;

    #[doc(hidden)]
    fn shape() -> Shape;
    #[doc(hidden)]
    fn to_value(&self) -> Value;
    #[doc(hidden)]
    fn from_value(value: &Value) -> Self;
}

/// A type that can be the key of a map or the id of a replica: [`Data`] that derives `Copy`, `PartialOrd` and `Ord`.
///
/// A type with a handwritten order implements this trait in its provable module. A proof then shows that the order is
/// total and agrees with `==` on the keys that maps are given.
pub trait Key: Data + Copy + Ord {}

macro_rules! integers {
    ($($type:ident)*) => {$(
        impl Data for $type {
            const DERIVES_ORD: bool = true;

            fn shape() -> Shape {
                Shape::Int { min: $type::MIN.into(), max: $type::MAX.into() }
            }

            fn to_value(&self) -> Value {
                Value::Int(Term::Int((*self).into()))
            }

            fn from_value(value: &Value) -> Self {
                value.int().and_then(|int| int.try_into().ok()).expect("a value has its type's shape")
            }
        }

        impl Key for $type {}
    )*};
}

integers!(u8 u16 u32 u64 i8 i16 i32 i64);

impl Data for bool {
    const DERIVES_ORD: bool = true;

    fn shape() -> Shape {
        Shape::of_cases(vec![("false", Vec::new()), ("true", Vec::new())])
    }

    fn to_value(&self) -> Value {
        Value::Case(usize::from(*self), Default::default())
    }

    fn from_value(value: &Value) -> Self {
        value.case().0 == 1
    }
}

impl Key for bool {}

impl<T: Data> Data for Option<T> {
    const DERIVES_ORD: bool = T::DERIVES_ORD;

    fn shape() -> Shape {
        Shape::of_cases(vec![("None", Vec::new()), ("Some", vec![("", T::shape())])])
    }

    fn to_value(&self) -> Value {
        let fields = self.iter().map(T::to_value).collect();
        Value::Case(usize::from(self.is_some()), fields)
    }

    fn from_value(value: &Value) -> Self {
        value.case().1.first().map(T::from_value)
    }
}

impl<T: Key> Key for Option<T> {}

macro_rules! tuples {
    ($(($($item:ident $index:tt),*))*) => {$(
        impl<$($item: Data),*> Data for ($($item,)*) {
            const DERIVES_ORD: bool = $($item::DERIVES_ORD &&)* true;

            fn shape() -> Shape {
                Shape::of_cases(vec![("", vec![$(("", $item::shape())),*])])
            }

            fn to_value(&self) -> Value {
                Value::Case(0, [$(self.$index.to_value()),*].into())
            }

            #[allow(clippy::unused_unit, reason = "the empty tuple")]
            fn from_value(_value: &Value) -> Self {
                ($($item::from_value(&_value.case().1[$index]),)*)
            }
        }

        impl<$($item: Key),*> Key for ($($item,)*) {}
    )*};
}

tuples!(() (A 0, B 1) (A 0, B 1, C 2) (A 0, B 1, C 2, D 3));
