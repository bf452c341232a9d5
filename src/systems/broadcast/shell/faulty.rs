//! The code paths of defective shells: a publication that holds the mutex (B-H6), and lost wake-ups.

use super::{Broadcaster, Guard, Inbox, Inner, PubSub};
use crate::TOPIC;
use crate::strategy::Waiting;

/// Publishes a message while holding the mutex, which blocks all incoming messages (defect B-H6).
pub(super) fn broadcast_locked<P: PubSub<M>, M>(
    broadcaster: &Broadcaster<P, M>,
    message: M,
) -> Result<(), P::Error> {
    lock_mutex(&broadcaster.inbox);
    let published = broadcaster.publisher.publish(TOPIC, message);
    unlock_mutex(&broadcaster.inbox);
    published
}

fn lock_mutex<M>(inbox: &Inbox<M>) {
    let mut inner = inbox.lock();
    while !inner.channel.try_lock() {
        inner = inbox.wait_for_mutex(inner);
    }
}

fn unlock_mutex<M>(inbox: &Inbox<M>) {
    let mut inner = inbox.lock();
    inner.channel.unlock();
    inbox.wake_all(inner);
}

/// With `Waiting::SpunUnchecked`, puts a thread to sleep after spinning, without checking for a message again.
pub(super) fn sleep_unchecked<'a, M>(inbox: &'a Inbox<M>, inner: Guard<'a, M>) -> Guard<'a, M> {
    match inner.channel.strategies().waiting {
        Waiting::SpunUnchecked => inbox.sleep(inner),
        _ => inner,
    }
}

/// Returns whether sleeping threads are wrongly left asleep because another thread is spinning.
pub(super) fn forgets_sleepers<M>(inner: &Inner<M>) -> bool {
    let forgets = inner.channel.strategies().waiting == Waiting::SpinnersOnly;
    forgets && inner.spinning.woken > 0
}
