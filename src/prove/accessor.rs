//! Detects at compile time whether a member of a type is an *accessor*: a function whose only parameter is `self` or `&self`.
//!
//! A probe calls `receiver` on a pair of the member and its type. A constant cannot call a trait's method, so the result is
//! the length of the returned array.

use std::marker::PhantomData;

/// The member is absent or is not an accessor.
pub const NONE: usize = 0;
/// The accessor takes `self`.
pub const OWNED: usize = 1;
/// The accessor takes `&self`.
pub const BORROWED: usize = 2;
/// Only some instances of a generic type have the accessor.
pub const PARTIAL: usize = 3;

/// Returns the result of a probe without running it.
pub const fn result_of<const RECEIVER: usize>(_probe: fn() -> [(); RECEIVER]) -> usize {
    RECEIVER
}

/// An accessor that takes `self`, and its type.
pub trait Owning: Sized {
    fn receiver(self) -> [(); OWNED] {
        [(); OWNED]
    }
}

impl<T, R, F: FnOnce(T) -> R> Owning for (F, PhantomData<&T>) {}

/// An accessor that takes `&self`, and its type.
pub trait Borrowing: Sized {
    fn receiver(self) -> [(); BORROWED] {
        [(); BORROWED]
    }
}

impl<'a, T, R, F: FnOnce(&'a T) -> R> Borrowing for (F, PhantomData<&'a T>) {}

/// Any member and its type. This method borrows, so a call prefers those of [`Owning`] and [`Borrowing`].
pub trait AnyMember {
    fn receiver(&self) -> [(); NONE] {
        []
    }
}

impl<T> AnyMember for T {}

/// A bound that enables an `impl` block only if two constants are equal.
pub trait IfEqual<const LEFT: usize, const RIGHT: usize> {}

impl<T, const N: usize> IfEqual<N, N> for T {}

/// The parameter that keeps provable code from calling the symbolic stand-in of an accessor.
pub enum HiddenByOutsideAccessor {}
