//! Fields that stay terms until they are read, so that only the cases that code depends on multiply its paths.

use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::cmp::Ordering;
use std::ops::{Deref, DerefMut};

use super::int::Int;
use super::map::{encode, joined};
use super::paths::branch;
use super::term::{HashMap, IndexSet, Term};
use crate::coverage;
use crate::data::Data;
use crate::shape::{LAZY, Shape};
use crate::value::Value;

thread_local! {
    /// The leaves of the fields that were not read. A field has only their index, because it must be `Copy`.
    static LEAVES: RefCell<IndexSet<Vec<Term>>> = RefCell::default();
    /// The values that were read. `Deref` must lend them and a field has no room for one, so each is leaked once.
    static VALUES: RefCell<HashMap<(TypeId, Value), &'static dyn Any>> = RefCell::default();
}

/// A field of type `T` that branches on its tags when it is dereferenced.
#[derive(Debug)]
pub enum Lazy<T> {
    Known(T),
    Unread(usize),
}

impl<T: Data> Clone for Lazy<T> {
    fn clone(&self) -> Self {
        match self {
            // A derived `clone` needs no branch, but a handwritten one must run.
            Self::Unread(index) if !coverage::has_handwritten_clone() => Self::Unread(*index),
            Self::Unread(_) => joined(|| Self::Known(T::clone(self))),
            Self::Known(value) => Self::Known(value.clone()),
        }
    }
}

impl<T: Data + Copy> Copy for Lazy<T> {}

impl<T: Data> Deref for Lazy<T> {
    type Target = T;

    fn deref(&self) -> &T {
        if let Self::Known(value) = self {
            return value;
        }
        let value = T::shape().unflatten(&encode(self));
        let lent = VALUES.with_borrow_mut(|values| {
            let entry = values.entry((TypeId::of::<T>(), value));
            *entry.or_insert_with_key(|(_, value)| Box::leak(Box::new(T::from_value(value))))
        });
        lent.downcast_ref().expect("the key has the type")
    }
}

impl<T: Data + Copy> DerefMut for Lazy<T> {
    fn deref_mut(&mut self) -> &mut T {
        *self = Self::Known(**self);
        let Self::Known(value) = self else {
            unreachable!("it was just read")
        };
        value
    }
}

impl<T: Default> Default for Lazy<T> {
    fn default() -> Self {
        Self::Known(T::default())
    }
}

impl<T: Data> PartialEq for Lazy<T> {
    fn eq(&self, other: &Self) -> bool {
        branch(T::shape().are_equal(&encode(self), &encode(other)))
    }
}

impl<T: Data + Eq> Eq for Lazy<T> {}

impl<T: Data + PartialOrd> PartialOrd for Lazy<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        // Each case of two equal fields would otherwise be a path of its own into the next field's comparison.
        let sign = joined(|| Some(Int::<i8>::new((**self).partial_cmp(other)? as i8)));
        sign.map(|sign| sign.cmp(&Int::default()))
    }
}

impl<T: Data + Ord> Ord for Lazy<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        // A handwritten `cmp` may disagree with `partial_cmp`.
        joined(|| Int::<i8>::new((**self).cmp(other) as i8)).cmp(&Int::default())
    }
}

impl<T: Data> Data for Lazy<T> {
    const DERIVES_ORD: bool = T::DERIVES_ORD;

    fn shape() -> Shape {
        Shape::of_cases(vec![(LAZY, vec![("", T::shape())])])
    }

    fn to_value(&self) -> Value {
        match self {
            Self::Known(value) => value.to_value(),
            Self::Unread(index) => LEAVES.with_borrow(|all| Value::Leaves(all[*index][..].into())),
        }
    }

    fn from_value(value: &Value) -> Self {
        let leaves = T::shape().flatten(value);
        Self::Unread(LEAVES.with_borrow_mut(|all| all.insert_full(leaves).0))
    }
}

/// Returns a copy of a value, without running a handwritten `clone`.
pub fn copy<T: Data>(value: &T) -> T {
    T::from_value(&value.to_value())
}
