//! [`Part`], a wrapper that records every access to a field of a state.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use concord_search::memo::{Contents, Interner};
use concord_search::reads::processes::Tag;
use serde::{Serialize, Serializer};

/// A field of a state whose accesses the checker records. It compares, hashes, prints and serializes as its value does.
///
/// Any access to the value is a read. Cloning a state to build its successor is not, nor is comparing a part with an
/// unmodified clone of it. Only accesses on the thread that the checker calls the model on are recorded.
///
/// Put a large value into an `Arc` within its part.
#[derive(Default)]
pub struct Part<T> {
    value: T,
    tag: Tag,
}

impl<T> Part<T> {
    /// Wraps a value.
    pub const fn new(value: T) -> Self {
        let tag = Tag::NONE;
        Part { value, tag }
    }

    /// Replaces the value. Unlike an assignment, this does not count as a read of the old value.
    #[inline]
    pub fn set(&mut self, value: T) {
        self.tag.account();
        *self = Part::new(value);
    }
}

impl<T> Deref for Part<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        self.tag.read();
        &self.value
    }
}

impl<T> DerefMut for Part<T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        std::mem::take(&mut self.tag).read();
        &mut self.value
    }
}

impl<T: Clone> Clone for Part<T> {
    #[inline]
    fn clone(&self) -> Self {
        self.tag.copy();
        let (value, tag) = (self.value.clone(), self.tag);
        Part { value, tag }
    }
}

impl<T: Eq> PartialEq for Part<T> {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        (self.tag != Tag::NONE && self.tag == other.tag) || **self == **other
    }
}

impl<T: Eq> Eq for Part<T> {}

impl<T: Ord> PartialOrd for Part<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T: Ord> Ord for Part<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        T::cmp(self, other)
    }
}

impl<T: Hash> Hash for Part<T> {
    #[inline]
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        T::hash(self, hasher);
    }
}

impl<T: fmt::Debug> fmt::Debug for Part<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}

impl<T: Serialize> Serialize for Part<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        T::serialize(self, serializer)
    }
}

/// A value that the checker can intern. Implemented for every type that meets these bounds.
pub trait PartValue: Clone + Eq + Hash + fmt::Debug + Send + Sync + 'static {}

impl<T: Clone + Eq + Hash + fmt::Debug + Send + Sync + 'static> PartValue for T {}

/// Collects the parts of a state in [`Processes::parts`](super::Processes::parts).
pub struct Parts<'a> {
    count: usize,
    each: &'a mut dyn FnMut(usize, &mut dyn AnyPart),
}

impl Parts<'_> {
    /// Registers one part of the state.
    pub fn add<T: PartValue>(&mut self, part: &mut Part<T>) -> &mut Self {
        (self.each)(self.count, part);
        self.count += 1;
        self
    }

    /// Registers each of several parts of the state, in order.
    pub fn add_all<'p, T: PartValue>(
        &mut self,
        parts: impl IntoIterator<Item = &'p mut Part<T>>,
    ) -> &mut Self {
        parts.into_iter().fold(self, Self::add)
    }
}

/// Calls `each` with every part that `list` registers and its index. Returns the number of parts.
pub(super) fn visit(
    list: impl FnOnce(&mut Parts<'_>),
    each: &mut dyn FnMut(usize, &mut dyn AnyPart),
) -> usize {
    let mut parts = Parts { count: 0, each };
    list(&mut parts);
    parts.count
}

/// A type-erased interner for the values of one part of the state.
pub(super) trait Values: Any + Send + Sync {
    fn contents(&self, number: u32) -> Option<&dyn Contents>;
}

impl<T: Hash + fmt::Debug + Send + Sync + 'static> Values for Interner<T> {
    fn contents(&self, number: u32) -> Option<&dyn Contents> {
        Some(self.get(number)?)
    }
}

/// A type-erased `Part`. Its methods do not record a read of the part itself.
pub(super) trait AnyPart {
    fn tag(&mut self) -> &mut Tag;
    fn new_values(&self) -> Box<dyn Values>;
    fn intern(&self, values: &mut dyn Any) -> u32;
    fn is(&self, values: &dyn Any, number: u32) -> bool;
    fn load(&mut self, values: &dyn Any, number: u32);
}

const SAME_TYPES: &str = "`Processes::parts` must add the same parts in every state";

impl<T: PartValue> AnyPart for Part<T> {
    fn tag(&mut self) -> &mut Tag {
        &mut self.tag
    }

    fn new_values(&self) -> Box<dyn Values> {
        Box::new(Interner::<T>::default())
    }

    fn intern(&self, values: &mut dyn Any) -> u32 {
        let values: &mut Interner<T> = values.downcast_mut().expect(SAME_TYPES);
        let known = values.number(&self.value);
        known.unwrap_or_else(|| values.intern(self.value.clone()))
    }

    fn is(&self, values: &dyn Any, number: u32) -> bool {
        self.value == *get(values, number)
    }

    fn load(&mut self, values: &dyn Any, number: u32) {
        self.value.clone_from(get(values, number));
        self.tag = Tag::NONE;
    }
}

fn get<T: 'static>(values: &dyn Any, number: u32) -> &T {
    let values: &Interner<T> = values.downcast_ref().expect(SAME_TYPES);
    &values[number]
}
