//! A copy-on-write part of a large state.

use std::hash::{BuildHasher as _, Hash, Hasher};
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use foldhash::quality::FixedState;

/// A value that is copied and hashed only by the steps that borrow it mutably.
#[derive(Clone, Debug, Default)]
pub struct Shared<T>(Arc<Hashed<T>>);

#[derive(Clone, Debug, Default)]
struct Hashed<T> {
    value: T,
    hash: OnceLock<u64>,
}

impl<T> Shared<T> {
    /// Wraps a value, which clones then share.
    pub fn new(value: T) -> Self {
        Shared(Arc::new(Hashed {
            value,
            hash: OnceLock::new(),
        }))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        let own = Arc::make_mut(&mut self.0);
        own.hash.take();
        &mut own.value
    }
}

impl<T: PartialEq> PartialEq for Shared<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}

impl<T: Eq> Eq for Shared<T> {}

impl<T: Hash> Hash for Shared<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(
            *self
                .0
                .hash
                .get_or_init(|| FixedState::default().hash_one(&**self)),
        );
    }
}
