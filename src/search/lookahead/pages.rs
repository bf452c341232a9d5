//! An array that grows by pages, so that it never copies its elements or leaves freed memory behind.

use std::ops::{Index, IndexMut};

/// The number of elements in a page.
const PAGE: usize = if cfg!(test) { 1 << 6 } else { 1 << 12 };

#[derive(Default)]
pub(super) struct Pages<T>(Vec<Box<[T; PAGE]>>);

/// Allocates an array of default values, without building it on the stack.
pub(super) fn new_page<T: Default, const LEN: usize>() -> Box<[T; LEN]> {
    let page = Box::from_iter((0..LEN).map(|_| T::default()));
    page.try_into().ok().expect("the lengths agree")
}

impl<T: Default> Pages<T> {
    /// Appends pages of default values until there are at least `len` elements.
    pub(super) fn grow(&mut self, len: usize) {
        while self.0.len() * PAGE < len {
            self.0.push(new_page());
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
