//! Cached data that is derived from the rest of a value.

use std::hash::{Hash, Hasher};

/// A cache field that equality and hashing ignore.
#[derive(Clone, Debug)]
pub(super) struct Derived<T>(pub(super) Option<Box<T>>);

impl<T> Derived<T> {
    pub(super) const NONE: Self = Self(None);

    pub(super) fn of(value: T) -> Self {
        Self(Some(Box::new(value)))
    }
}

impl<T> PartialEq for Derived<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Derived<T> {}

impl<T> Hash for Derived<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
