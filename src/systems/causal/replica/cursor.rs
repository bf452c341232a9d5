//! The position at which the check of a waiting message's dependencies resumes.

use std::hash::{Hash, Hasher};

use concord_base::provable;

use super::history::{History, MessageId, Past};

/// The number of leading dependencies that are known to be delivered.
///
/// A history only grows, so these need no second check. A cursor saves time but changes no result. All cursors are
/// therefore equal, and a model's states do not differ by them.
#[derive(Clone, Default)]
pub(super) struct Cursor(usize);

provable!(
    mod causal_cursor {
        impl Cursor {
            /// Moves over the delivered dependencies, and returns the first undelivered one.
            #[inline]
            fn advance<T: Copy>(
                &mut self,
                past: &[T],
                is_delivered: impl Fn(T) -> bool,
            ) -> Option<T> {
                let rest = &past[self.0..];
                self.0 += rest
                    .iter()
                    .position(|cause| !is_delivered(*cause))
                    .unwrap_or(rest.len());
                past.get(self.0).copied()
            }
        }
    }
);

impl Cursor {
    /// Returns an undelivered message that must precede the message `id`, whose dependencies are `past`.
    #[inline(always)]
    pub(super) fn awaited(
        &mut self,
        id: MessageId,
        past: &Past,
        history: &History,
    ) -> Option<MessageId> {
        // The predecessor comes first, because it is the cheapest to find and to wait for.
        let last = history.last(id.origin());
        if last > 0 && id.seq > last + 1 {
            return Some(MessageId::new(id.origin(), id.seq - 1));
        }
        self.advance(past, |cause| history.contains(cause))
    }

    /// Like [`History::admits`], but does not check the dependencies before the cursor again.
    #[inline(always)]
    pub(super) fn admits(&self, id: MessageId, past: &Past, history: &History) -> bool {
        // The first message of an incarnation is also compared with its parents.
        let is_first = history.last(id.origin()) == 0;
        history.admits(id, if is_first { past } else { &past[self.0..] })
    }
}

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
        let passed = Cell::new(0);
        for delivered in 0..=10 {
            let awaited = cursor.advance(&past, |cause| {
                passed.set(passed.get() + i32::from(cause <= delivered));
                cause <= delivered
            });
            assert_eq!(awaited, (delivered < 10).then_some(delivered + 1));
            assert_eq!(passed.get(), delivered);
        }
    }
}
