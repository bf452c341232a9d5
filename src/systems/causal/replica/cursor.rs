//! The position at which the check of a waiting message's dependencies resumes.

use std::hash::{Hash, Hasher};

use concord_base::provable;

/// The number of leading dependencies that are known to be delivered, or `None` until the message has had to wait.
///
/// A history only grows, so these need no second check. A cursor saves time but changes no result. All cursors are
/// therefore equal, and a model's states do not differ by them.
#[derive(Clone, Default)]
pub(super) struct Cursor(Option<usize>);

provable!(
    mod causal_cursor {
        impl Cursor {
            /// Records that the message has to wait.
            pub(super) fn start(&mut self) {
                self.0.get_or_insert(0);
            }

            /// Moves a started cursor over the delivered dependencies, and returns whether it stopped at an undelivered one.
            pub(super) fn advance<T>(
                &mut self,
                past: &[T],
                is_delivered: impl Fn(&T) -> bool,
            ) -> bool {
                let Some(next) = &mut self.0 else {
                    return false;
                };
                while past.get(*next).is_some_and(&is_delivered) {
                    *next += 1;
                }
                *next < past.len()
            }
        }
    }
);

impl PartialEq for Cursor {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Cursor {}

impl Hash for Cursor {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn cursor_checks_each_delivered_dependency_once() {
        let past = Vec::from_iter(1..=10);
        let mut cursor = Cursor::default();
        assert!(!cursor.advance(&past, |_| false));
        let passed = Cell::new(0);
        for delivered in 0..=10 {
            cursor.start();
            let waits = cursor.advance(&past, |cause| {
                passed.set(passed.get() + i32::from(*cause <= delivered));
                *cause <= delivered
            });
            assert_eq!((waits, passed.get()), (delivered < 10, delivered));
        }
    }
}
