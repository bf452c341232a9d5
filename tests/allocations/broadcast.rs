//! Checks that the broadcaster's inbox does not allocate once its queue has grown to its capacity.

use std::num::NonZeroU64;
use std::task::{Context, Waker};

use concord::systems::broadcast::{Inbox, Receipt};

use crate::allocates_nothing;

const CAPACITY: NonZeroU64 = NonZeroU64::new(4).expect("it is not 0");

fn full() -> Inbox<u64> {
    let inbox = Inbox::with_capacity(CAPACITY);
    (0..CAPACITY.get()).for_each(|message| assert_eq!(inbox.receive(message), Receipt::Queued));
    inbox
}

#[test]
fn receiving_and_taking_messages_does_not_allocate() {
    let inbox = full();
    allocates_nothing("receive into a full inbox", || {
        assert_eq!(inbox.receive(9), Receipt::DroppedOldest);
    });
    allocates_nothing("a message that is taken, and one in its place", || {
        assert!(inbox.blocking_take().is_ok());
        assert_eq!(inbox.receive(9), Receipt::Queued);
    });
}

#[test]
fn waiting_and_waking_a_task_does_not_allocate() {
    let inbox = full();
    while let Ok(Some(_)) = inbox.try_take() {}
    allocates_nothing("a task that waits and is woken", || {
        let mut take = std::pin::pin!(inbox.take());
        let mut context = Context::from_waker(Waker::noop());
        assert!(take.as_mut().poll(&mut context).is_pending());
        assert_eq!(inbox.receive(9), Receipt::Queued);
        assert!(take.as_mut().poll(&mut context).is_ready());
    });
}
