//! Tests that the destructors of messages and wakers run outside the lock. Loom reports a deadlock if one does not.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use crate::broadcast::Inbox;
use crate::explore::explore;
use crate::sync::on_drop;

/// A message or a waker that takes the inbox's lock when it is dropped.
struct Reenters(Inbox<Reenters>);

impl Drop for Reenters {
    fn drop(&mut self) {
        on_drop(|| _ = self.0.counts());
    }
}

#[expect(clippy::manual_noop_waker, reason = "its destructor is under test")]
impl Wake for Reenters {
    fn wake(self: Arc<Self>) {}
}

#[test]
fn dropped_and_rejected_messages_can_call_the_inbox() {
    explore("messages that call", 2, None, || {
        let inbox = Inbox::with_capacity(NonZeroU64::MIN);
        let message = || Reenters(inbox.clone());
        let send = || {
            inbox.receive(message());
            inbox.receive_batch(&mut vec![message(), message()]);
        };
        send();
        send();
        inbox.cancel();
        send();
        while inbox.try_take().is_ok() {}
        send();
    });
}

#[test]
fn replaced_abandoned_and_woken_wakers_can_call_the_inbox() {
    explore("wakers that call", 1, None, || {
        let inbox = Inbox::with_capacity(NonZeroU64::MIN);
        let mut futures = [(); 3].map(|()| Box::pin(inbox.take()));
        for task in [0, 0, 1, 2] {
            let waker = Waker::from(Arc::new(Reenters(inbox.clone())));
            let poll = futures[task]
                .as_mut()
                .poll(&mut Context::from_waker(&waker));
            assert!(poll.is_pending());
        }
        let [abandoned, _woken, _cancelled] = futures;
        drop(abandoned);
        inbox.receive(Reenters(inbox.clone()));
        inbox.cancel();
        assert!(inbox.blocking_take().is_ok());
    });
}
