//! Symbolic integers with Rust's semantics. A comparison branches, and so does every check for overflow.

use std::cmp::Ordering;
use std::marker::PhantomData;
use std::ops::{
    Add, AddAssign, Div, DivAssign, Mul, MulAssign, Neg, Rem, RemAssign, Sub, SubAssign,
};

use super::paths::{branch, fail, resolved};
use super::term::{Head, Term};
use crate::data::{Data, Key};
use crate::property::{NO_OVERFLOW, NO_PANIC};
use crate::shape::Shape;
use crate::value::Value;

/// The symbolic form of the integer type `T`.
#[derive(Clone, Copy, Debug)]
pub struct Int<T>(Exact, PhantomData<T>);

/// A term with bounds that hold on the current path. They rule out most overflows of widened integers without a branch.
#[derive(Clone, Copy, Debug)]
struct Exact {
    term: Term,
    /// The least `i128` stands for an unknown lower bound, and the greatest for an unknown upper bound.
    min: i128,
    max: i128,
}

impl Exact {
    /// Returns the sum, the difference or the product.
    fn combined(self, head: Head, other: Self) -> Self {
        let term = head.of(&[self.term, other.term]);
        let [mut min, mut max] = [i128::MAX, i128::MIN];
        for left in [self.min, self.max] {
            for right in [other.min, other.max] {
                // A result beyond 128 bits is no constant.
                let corner = head.of(&[left, right].map(Term::Int)).int();
                min = min.min(corner.unwrap_or(i128::MIN));
                max = max.max(corner.unwrap_or(i128::MAX));
            }
        }
        Self { term, min, max }
    }

    fn is_below(self, min: i128) -> Term {
        let is_possible = self.min < min || self.min == i128::MIN;
        Term::Bool(is_possible).and(self.term.less(Term::Int(min)))
    }

    fn is_above(self, max: i128) -> Term {
        let is_possible = self.max > max || self.max == i128::MAX;
        Term::Bool(is_possible).and(Term::Int(max).less(self.term))
    }
}

/// A native integer type.
pub trait Primitive: Copy + Into<i128> + 'static {
    const MIN: i128;
    const MAX: i128;
}

/// A type that an integer literal can have in the symbolic form.
pub trait Literal {
    type Native;

    fn from_literal(literal: Self::Native) -> Self;
}

/// Converts a literal to the type that its context requires.
pub fn literal<T: Literal>(literal: T::Native) -> T {
    T::from_literal(literal)
}

impl<T: Primitive> Int<T> {
    /// The smallest value.
    pub const MIN: Self = Self::constant(T::MIN);
    /// The largest value.
    pub const MAX: Self = Self::constant(T::MAX);

    /// Returns the integer for a term that is within these bounds, and within the range of `T`, on the current path.
    pub(crate) const fn within(term: Term, min: i128, max: i128) -> Self {
        let min = if min < T::MIN { T::MIN } else { min };
        let max = if max > T::MAX { T::MAX } else { max };
        Self(Exact { term, min, max }, PhantomData)
    }

    const fn constant(value: i128) -> Self {
        Self::within(Term::Int(value), value, value)
    }

    fn of(term: Term) -> Self {
        Self::within(term, T::MIN, T::MAX)
    }

    pub(crate) fn term(self) -> Term {
        self.0.term
    }

    fn checked(exact: Exact) -> Option<Self> {
        let overflows = branch(exact.is_below(T::MIN).or(exact.is_above(T::MAX)));
        (!overflows).then_some(Self::within(exact.term, exact.min, exact.max))
    }

    fn strict(exact: Exact) -> Self {
        Self::checked(exact).unwrap_or_else(|| fail(NO_OVERFLOW))
    }

    /// Returns the exact result, or the replacement for the end of the range that it exceeds.
    fn unless_outside(exact: Exact, below: Term, above: Term) -> Self {
        let inner = exact.is_above(T::MAX).select(above, exact.term);
        Self::of(exact.is_below(T::MIN).select(below, inner))
    }

    fn modulus() -> Term {
        Self::MAX.term().minus(Self::MIN.term()).plus(Term::Int(1))
    }

    /// Wraps a sum or a difference, which is less than one modulus out of range.
    fn wrapped_once(exact: Exact) -> Self {
        let modulus = Self::modulus();
        Self::unless_outside(exact, exact.term.plus(modulus), exact.term.minus(modulus))
    }

    fn wrapped(exact: Exact) -> Self {
        let turns = Head::Div.of(&[exact.term.minus(Term::Int(T::MIN)), Self::modulus()]);
        Self::of(exact.term.minus(Head::Mul.of(&[turns, Self::modulus()])))
    }

    /// Returns the quotient, rounded towards zero.
    fn quotient(self, divisor: Self) -> Self {
        if divisor == Self::default() {
            fail(NO_PANIC);
        }
        let negative = |term| Term::ZERO.minus(term);
        let divided = |term| Head::Div.of(&[term, divisor.term()]);
        let mirrored = negative(divided(negative(self.term())));
        let term = self.0.is_below(0).select(mirrored, divided(self.term()));
        // Only a signed quotient can overflow, and only upwards.
        let max = if T::MIN == 0 { T::MAX } else { i128::MAX };
        let min = T::MIN;
        Self::strict(Exact { term, min, max })
    }

    /// Returns the greater value, without a branch.
    pub fn max(self, other: Self) -> Self {
        Self::of(resolved(self.term().less(other.term())).select(other.term(), self.term()))
    }

    /// Returns the lesser value, without a branch.
    pub fn min(self, other: Self) -> Self {
        Self::of(resolved(other.term().less(self.term())).select(other.term(), self.term()))
    }
}

macro_rules! methods {
    ($($head:ident: $checked:ident $saturating:ident $wrapping:ident $wrap:ident;)*) => {$(
        impl<T: Primitive> Int<T> {
            pub fn $checked(self, other: Self) -> Option<Self> {
                Self::checked(self.0.combined(Head::$head, other.0))
            }

            pub fn $saturating(self, other: Self) -> Self {
                let exact = self.0.combined(Head::$head, other.0);
                Self::unless_outside(exact, Self::MIN.term(), Self::MAX.term())
            }

            pub fn $wrapping(self, other: Self) -> Self {
                Self::$wrap(self.0.combined(Head::$head, other.0))
            }
        }
    )*};
}

methods! {
    Add: checked_add saturating_add wrapping_add wrapped_once;
    Sub: checked_sub saturating_sub wrapping_sub wrapped_once;
    Mul: checked_mul saturating_mul wrapping_mul wrapped;
}

/// The right operand of an operator: a symbolic integer, a reference to one, or a literal.
pub trait Operand<T> {
    fn get(self) -> Int<T>;
}

impl<T> Operand<T> for Int<T> {
    fn get(self) -> Self {
        self
    }
}

impl<T: Copy> Operand<T> for &Int<T> {
    fn get(self) -> Int<T> {
        *self
    }
}

macro_rules! operators {
    ($($trait:ident $method:ident $assign_trait:ident $assign:ident |$left:ident, $right:ident| $result:expr;)*) => {$(
        impl<T: Primitive, R: Operand<T>> $trait<R> for Int<T> {
            type Output = Self;

            fn $method(self, right: R) -> Self {
                let ($left, $right) = (self, right.get());
                $result
            }
        }

        impl<T: Primitive, R: Operand<T>> $trait<R> for &Int<T> {
            type Output = Int<T>;

            fn $method(self, right: R) -> Int<T> {
                (*self).$method(right)
            }
        }

        impl<T: Primitive, R: Operand<T>> $assign_trait<R> for Int<T> {
            fn $assign(&mut self, right: R) {
                *self = (*self).$method(right);
            }
        }
    )*};
}

operators! {
    Add add AddAssign add_assign |left, right| Self::strict(left.0.combined(Head::Add, right.0));
    Sub sub SubAssign sub_assign |left, right| Self::strict(left.0.combined(Head::Sub, right.0));
    Mul mul MulAssign mul_assign |left, right| Self::strict(left.0.combined(Head::Mul, right.0));
    Div div DivAssign div_assign |left, right| left.quotient(right);
    Rem rem RemAssign rem_assign |left, right| Self::of(left.term().minus(Head::Mul.of(&[left.quotient(right).term(), right.term()])));
}

impl<T: Primitive + Neg> Neg for Int<T> {
    type Output = Self;

    fn neg(self) -> Self {
        Self::default() - self
    }
}

impl<T: Primitive> Default for Int<T> {
    fn default() -> Self {
        Self::constant(0)
    }
}

impl<T: Primitive, R: Operand<T> + Copy> PartialEq<R> for Int<T> {
    fn eq(&self, other: &R) -> bool {
        branch(self.term().equals(other.get().term()))
    }
}

impl<T: Primitive> Eq for Int<T> {}

// The operators are written out, because each then takes one branch instead of two.
impl<T: Primitive, R: Operand<T> + Copy> PartialOrd<R> for Int<T> {
    fn partial_cmp(&self, other: &R) -> Option<Ordering> {
        Some(self.cmp(&other.get()))
    }

    fn lt(&self, other: &R) -> bool {
        branch(self.term().less(other.get().term()))
    }

    fn gt(&self, other: &R) -> bool {
        branch(other.get().term().less(self.term()))
    }

    fn le(&self, other: &R) -> bool {
        !self.gt(other)
    }

    fn ge(&self, other: &R) -> bool {
        !self.lt(other)
    }
}

impl<T: Primitive> Ord for Int<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        if *self < *other {
            Ordering::Less
        } else if *self > *other {
            Ordering::Greater
        } else {
            Ordering::Equal
        }
    }
}

impl<T: Primitive> From<bool> for Int<T> {
    fn from(value: bool) -> Self {
        Self::constant(value.into())
    }
}

impl<T: Primitive + Data> Data for Int<T> {
    const DERIVES_ORD: bool = true;

    fn shape() -> Shape {
        T::shape()
    }

    fn to_value(&self) -> Value {
        Value::Int(self.term())
    }

    fn from_value(value: &Value) -> Self {
        Self::of(Self::shape().flatten(value)[0])
    }
}

impl<T: Primitive + Data> Key for Int<T> {}

impl<T: Primitive> Literal for Int<T> {
    type Native = T;

    fn from_literal(literal: T) -> Self {
        Self::constant(literal.into())
    }
}

impl Literal for usize {
    type Native = Self;

    fn from_literal(literal: Self) -> Self {
        literal
    }
}

/// Declares each type, with the types that it converts from without and with a check.
macro_rules! primitives {
    ($($type:ident: [$($narrower:ident)*] [$($other:ident)*];)*) => {$(
        impl Primitive for $type {
            const MIN: i128 = $type::MIN as i128;
            const MAX: i128 = $type::MAX as i128;
        }

        impl Int<$type> {
            /// Returns a constant.
            pub const fn new(value: $type) -> Self {
                Self::constant(value as i128)
            }
        }

        impl Operand<$type> for $type {
            fn get(self) -> Int<$type> {
                literal(self)
            }
        }

        impl PartialEq<Int<$type>> for $type {
            fn eq(&self, other: &Int<$type>) -> bool {
                other == self
            }
        }

        impl PartialOrd<Int<$type>> for $type {
            fn partial_cmp(&self, other: &Int<$type>) -> Option<Ordering> {
                Some(self.get().cmp(other))
            }
        }

        primitives!(@left $type: Add add, Sub sub, Mul mul);

        $(impl From<Int<$narrower>> for Int<$type> {
            fn from(value: Int<$narrower>) -> Self {
                Self(value.0, PhantomData)
            }
        })*

        $(impl TryFrom<Int<$other>> for Int<$type> {
            type Error = ();

            fn try_from(value: Int<$other>) -> Result<Self, ()> {
                Self::checked(value.0).ok_or(())
            }
        })*
    )*};
    (@left $type:ident: $($trait:ident $method:ident),*) => {$(
        impl $trait<Int<$type>> for $type {
            type Output = Int<$type>;

            fn $method(self, right: Int<$type>) -> Int<$type> {
                self.get().$method(right)
            }
        }
    )*};
}

primitives! {
    u8: [] [u16 u32 u64 i8 i16 i32 i64 i128];
    u16: [u8] [u32 u64 i8 i16 i32 i64 i128];
    u32: [u8 u16] [u64 i8 i16 i32 i64 i128];
    u64: [u8 u16 u32] [i8 i16 i32 i64 i128];
    i8: [] [u8 u16 u32 u64 i16 i32 i64 i128];
    i16: [u8 i8] [u16 u32 u64 i32 i64 i128];
    i32: [u8 u16 i8 i16] [u32 u64 i64 i128];
    i64: [u8 u16 u32 i8 i16 i32] [u64 i128];
    i128: [u8 u16 u32 u64 i8 i16 i32 i64] [];
}
