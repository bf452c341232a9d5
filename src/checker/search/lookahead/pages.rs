//! An array that grows by pages, so that it never copies its elements or leaves freed memory behind.

use std::ops::{Index, IndexMut};

/// The number of elements in a page.
pub(super) const PAGE: usize = if cfg!(test) { 1 << 6 } else { 1 << 12 };

#[derive(Default)]
pub(super) struct Pages<T>(Vec<Box<[T; PAGE]>>);

impl<T: Default> Pages<T> {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.0.len() * PAGE
    }

    /// Appends pages of default values until there are at least `len` elements.
    pub(super) fn grow(&mut self, len: usize) {
        while self.len() < len {
            let page = Box::from_iter((0..PAGE).map(|_| T::default()));
            self.0.extend(page.try_into().ok());
        }
    }

    /// Sets every element to its default value.
    pub(super) fn reset(&mut self) {
        for page in &mut self.0 {
            page.fill_with(T::default);
        }
    }
}

impl<T> Index<usize> for Pages<T> {
    type Output = T;

    #[inline]
    fn index(&self, index: usize) -> &T {
        &self.0[index / PAGE][index % PAGE]
    }
}

impl<T> IndexMut<usize> for Pages<T> {
    #[inline]
    fn index_mut(&mut self, index: usize) -> &mut T {
        &mut self.0[index / PAGE][index % PAGE]
    }
}
