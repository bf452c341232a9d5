//! Tests that user code runs outside the inbox's lock: dropping a message, waking a task and dropping a waker. Such
//! code could otherwise deadlock by re-entering the inbox.

use std::future::Future;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use concord_broadcast::call::Reason;
use concord_broadcast::{Inbox, Receipt, Stop};

use super::inbox::inbox_of;

/// A message that calls the inbox when it is dropped.
struct Caller {
    inbox: Inbox<Caller>,
    heard: Arc<AtomicU64>,
}

impl Drop for Caller {
    fn drop(&mut self) {
        let counts = self.inbox.counts();
        self.heard.store(counts.received, Ordering::Relaxed);
    }
}

#[test]
fn messages_are_dropped_outside_the_lock() {
    for (cancels, receipt) in [(false, Receipt::DroppedOldest), (true, Receipt::Rejected)] {
        let inbox = inbox_of(1);
        let heard = Arc::new(AtomicU64::new(0));
        let message = || Caller {
            inbox: inbox.clone(),
            heard: Arc::clone(&heard),
        };
        assert_eq!(inbox.receive(message()), Receipt::Queued);
        if cancels {
            inbox.cancel();
        }
        assert_eq!(inbox.receive(message()), receipt);
        assert_eq!(heard.load(Ordering::Relaxed), 2);
        assert_eq!(inbox.receive_batch(&mut vec![message()]).0, receipt);
        assert_eq!(heard.load(Ordering::Relaxed), 3);
        drop(inbox.try_take());

        // A closed inbox rejects a message without a choice.
        inbox.cancel();
        assert!(inbox.blocking_take().is_err());
        assert_eq!(inbox.receive(message()), Receipt::Rejected);
        assert_eq!(heard.load(Ordering::Relaxed), 4);
    }
}

/// A waker that takes a message when it is woken.
struct Taker(Inbox<u32>, Mutex<Vec<Option<u32>>>);

impl Wake for Taker {
    fn wake(self: Arc<Self>) {
        let taken = self.0.try_take().expect("it is open");
        let message = taken.map(|taken| taken.message);
        self.1.lock().expect("nobody panics").push(message);
    }
}

#[test]
fn waker_can_reenter_the_inbox() {
    let inbox = inbox_of(1);
    let taker = Arc::new(Taker(inbox.clone(), Mutex::default()));
    let waker = Waker::from(Arc::clone(&taker));
    let mut context = Context::from_waker(&waker);
    let (consumer, signal) = inbox.with_signal();
    let mut next = pin!(consumer.take());
    assert!(next.as_mut().poll(&mut context).is_pending());
    inbox.receive(7);
    assert!(
        next.as_mut().poll(&mut context).is_pending(),
        "it was taken"
    );
    signal.set(Reason::Expired);
    let given_up = Poll::Ready(Err(Stop::Caller(Reason::Expired)));
    assert_eq!(next.as_mut().poll(&mut context), given_up);
    let taken = taker.1.lock().expect("nobody panics").clone();
    assert_eq!(taken, [Some(7), None]);
}

/// A task that reads its inbox when it is dropped.
struct Task(Inbox<u32>, Arc<AtomicU64>);

#[expect(clippy::manual_noop_waker, reason = "its destructor is under test")]
impl Wake for Task {
    fn wake(self: Arc<Self>) {}
}

impl Drop for Task {
    fn drop(&mut self) {
        self.1
            .fetch_add(self.0.counts().received, Ordering::Relaxed);
    }
}

#[test]
fn wakers_are_dropped_outside_the_lock() {
    let inbox = inbox_of(1);
    let dropped = Arc::new(AtomicU64::new(0));
    let waker = || Waker::from(Arc::new(Task(inbox.clone(), Arc::clone(&dropped))));
    inbox.receive(1);
    assert!(inbox.blocking_take().is_ok());
    {
        let mut next = pin!(inbox.take());
        // Each waker replaces the previous one. The last is dropped with the future or when it is woken.
        for replaced in 0..3 {
            let waker = waker();
            assert!(
                next.as_mut()
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            );
            drop(waker);
            assert_eq!(dropped.load(Ordering::Relaxed), replaced);
        }
    }
    assert_eq!(dropped.load(Ordering::Relaxed), 3);
    let mut next = pin!(inbox.take());
    assert!(
        next.as_mut()
            .poll(&mut Context::from_waker(&waker()))
            .is_pending()
    );
    inbox.receive(2);
    assert_eq!(
        dropped.load(Ordering::Relaxed),
        5,
        "its second message was told"
    );
}
