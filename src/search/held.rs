//! A state that a search may share with the [table of kept states](crate::identifier), which then needs no copy.

use std::fmt::{self, Debug};
use std::mem::needs_drop;
use std::ops::Deref;
use std::sync::Arc;

use super::identifier::Identifier;

#[derive(Clone)]
pub(crate) enum Held<S> {
    Owned(S),
    Shared(Arc<S>),
}

impl<S> Held<S> {
    /// Wraps a state, so that `table` can keep it if it is new.
    #[inline(always)]
    pub(crate) fn new(state: S, table: &Identifier) -> Self {
        // Copying a state that owns nothing costs no more than moving it.
        if const { needs_drop::<S>() } && !table.is_sampling() {
            Held::Shared(Arc::new(state))
        } else {
            Held::Owned(state)
        }
    }
}

impl<S> Deref for Held<S> {
    type Target = S;

    #[inline(always)]
    fn deref(&self) -> &S {
        match self {
            Held::Owned(state) => state,
            Held::Shared(state) => state,
        }
    }
}

impl<S: Debug> Debug for Held<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        S::fmt(self, f)
    }
}
