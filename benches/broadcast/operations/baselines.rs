//! The inbox, and straightforward baseline channels that also drop the oldest message when full, count dropped and rejected messages, and
//! can be closed.

use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::sync;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering, fence};

use concord_broadcast::Inbox;
use crossbeam_queue::ArrayQueue;

pub(crate) const STD: &str = "std::sync::Mutex<VecDeque>";
pub(crate) const PARKING_LOT: &str = "parking_lot::Mutex<VecDeque>";
pub(crate) const LOCK_FREE: &str = "crossbeam-queue 0.3.14 ArrayQueue, counted";

/// A message that is as large as a `Vec` but does not allocate.
pub(crate) type Message = [u64; 3];

/// The interface of a benchmarked channel.
pub(crate) trait Channel: Send + Sync + 'static {
    /// Returns a channel that keeps at most `capacity` messages.
    fn of(capacity: usize) -> Self;

    /// Queues a message, dropping the oldest one if the channel is full. Rejects the message if the channel is closed.
    fn receive(&self, message: Message);

    fn try_next(&self) -> Option<Message>;

    /// Waits for a message. Returns `None` once the channel is closed and empty.
    fn next(&self) -> Option<Message>;

    fn len(&self) -> usize;

    fn close(&self);

    /// Returns the numbers of received, returned, dropped and rejected messages.
    fn counts(&self) -> [u64; 4];
}

/// Checks a channel's behavior: overflow by one message, close, rejection after close, draining, and end of stream.
pub(crate) fn answers<C: Channel>() {
    const CAPACITY: usize = 8;
    let channel = C::of(CAPACITY);
    (0..=CAPACITY as u64).for_each(|number| channel.receive(message(number)));
    assert_eq!(channel.len(), CAPACITY);
    assert_eq!(channel.try_next(), Some(message(1)));
    channel.close();
    channel.receive(message(0));
    assert_eq!(channel.counts(), [CAPACITY as u64 + 2, 1, 1, 1]);
    for number in 2..=CAPACITY as u64 {
        assert_eq!(channel.next(), Some(message(number)));
    }
    assert_eq!(channel.try_next(), None);
    assert_eq!(channel.next(), None);
}

pub(crate) struct Concord(pub(crate) Inbox<Message>);

impl Channel for Concord {
    fn of(capacity: usize) -> Self {
        let capacity = NonZeroU64::new(capacity as u64).expect("not 0");
        Self(Inbox::with_capacity(capacity))
    }

    fn receive(&self, message: Message) {
        self.0.receive(message);
    }

    fn try_next(&self) -> Option<Message> {
        Some(self.0.try_take().ok()??.message)
    }

    fn next(&self) -> Option<Message> {
        Some(self.0.blocking_take().ok()?.message)
    }

    fn len(&self) -> usize {
        self.0.len()
    }

    fn close(&self) {
        self.0.cancel();
    }

    fn counts(&self) -> [u64; 4] {
        let counts = self.0.counts();
        [
            counts.received,
            counts.returned,
            counts.dropped,
            counts.rejected,
        ]
    }
}

pub(crate) fn message(number: u64) -> Message {
    [number; 3]
}

/// A mutex with a condition variable.
pub(crate) trait Monitor: Default + Send + Sync + 'static {
    /// Calls `visit` under the lock.
    fn visit<T>(&self, visit: impl FnOnce(&mut Inner) -> T) -> T;

    /// Calls `visit` under the lock until it returns a value, and waits for a notification between calls.
    fn wait<T>(&self, visit: impl FnMut(&mut Inner) -> Option<T>) -> T;

    fn notify_one(&self);

    fn notify_all(&self);
}

/// A queue behind a lock.
pub(crate) struct Locked<M>(M);

/// The queue and counters that the lock guards.
#[derive(Default)]
pub(crate) struct Inner {
    pending: VecDeque<Message>,
    capacity: usize,
    closed: bool,
    received: u64,
    returned: u64,
    dropped: u64,
    rejected: u64,
    /// The number of waiting consumers. Senders skip the notification if it is zero.
    waiting: usize,
}

impl<M: Monitor> Channel for Locked<M> {
    fn of(capacity: usize) -> Self {
        let monitor = M::default();
        monitor.visit(|inner| inner.capacity = capacity);
        Self(monitor)
    }

    fn receive(&self, message: Message) {
        let notify = self.0.visit(|inner| {
            inner.received += 1;
            if inner.closed {
                inner.rejected += 1;
                return false;
            }
            if inner.pending.len() == inner.capacity {
                inner.pending.pop_front();
                inner.dropped += 1;
            }
            inner.pending.push_back(message);
            inner.waiting > 0
        });
        if notify {
            self.0.notify_one();
        }
    }

    fn try_next(&self) -> Option<Message> {
        self.0.visit(Inner::take)
    }

    fn next(&self) -> Option<Message> {
        let take = |inner: &mut Inner| match inner.take() {
            None if !inner.closed => None,
            message => Some(message),
        };
        self.0.wait(take)
    }

    fn len(&self) -> usize {
        self.0.visit(|inner| inner.pending.len())
    }

    fn close(&self) {
        self.0.visit(|inner| inner.closed = true);
        self.0.notify_all();
    }

    fn counts(&self) -> [u64; 4] {
        self.0.visit(|inner| {
            [
                inner.received,
                inner.returned,
                inner.dropped,
                inner.rejected,
            ]
        })
    }
}

impl Inner {
    fn take(&mut self) -> Option<Message> {
        let message = self.pending.pop_front()?;
        self.returned += 1;
        Some(message)
    }
}

#[derive(Default)]
pub(crate) struct Std(sync::Mutex<Inner>, sync::Condvar);

const NO_PANIC: &str = "no one panics under the lock";

impl Monitor for Std {
    fn visit<T>(&self, visit: impl FnOnce(&mut Inner) -> T) -> T {
        visit(&mut self.0.lock().expect(NO_PANIC))
    }

    fn wait<T>(&self, mut visit: impl FnMut(&mut Inner) -> Option<T>) -> T {
        let mut inner = self.0.lock().expect(NO_PANIC);
        loop {
            if let Some(answer) = visit(&mut inner) {
                return answer;
            }
            inner.waiting += 1;
            inner = self.1.wait(inner).expect(NO_PANIC);
            inner.waiting -= 1;
        }
    }

    fn notify_one(&self) {
        self.1.notify_one();
    }

    fn notify_all(&self) {
        self.1.notify_all();
    }
}

#[derive(Default)]
pub(crate) struct ParkingLot(parking_lot::Mutex<Inner>, parking_lot::Condvar);

impl Monitor for ParkingLot {
    fn visit<T>(&self, visit: impl FnOnce(&mut Inner) -> T) -> T {
        visit(&mut self.0.lock())
    }

    fn wait<T>(&self, mut visit: impl FnMut(&mut Inner) -> Option<T>) -> T {
        let mut inner = self.0.lock();
        loop {
            if let Some(answer) = visit(&mut inner) {
                return answer;
            }
            inner.waiting += 1;
            self.1.wait(&mut inner);
            inner.waiting -= 1;
        }
    }

    fn notify_one(&self) {
        self.1.notify_one();
    }

    fn notify_all(&self) {
        self.1.notify_all();
    }
}

/// A lock-free queue. Its mutex is used only for waiting.
pub(crate) struct LockFree {
    pending: ArrayQueue<Message>,
    closed: AtomicBool,
    received: AtomicU64,
    returned: AtomicU64,
    dropped: AtomicU64,
    rejected: AtomicU64,
    waiting: AtomicUsize,
    lock: sync::Mutex<()>,
    changed: sync::Condvar,
}

impl LockFree {
    fn notify(&self) {
        // Without the fence, the message could become visible only after this thread found no waiter.
        fence(Ordering::SeqCst);
        if self.waiting.load(Ordering::SeqCst) > 0 {
            // Once the lock is acquired, each consumer has either seen the change or is already waiting.
            drop(self.lock.lock());
            self.changed.notify_all();
        }
    }

    fn answer(&self) -> Option<Option<Message>> {
        // Read the flag first: if it is set and the queue is then empty, the stream has ended.
        let closed = self.closed.load(Ordering::SeqCst);
        match self.try_next() {
            None if !closed => None,
            message => Some(message),
        }
    }
}

impl Channel for LockFree {
    fn of(capacity: usize) -> Self {
        Self {
            pending: ArrayQueue::new(capacity),
            closed: AtomicBool::default(),
            received: AtomicU64::default(),
            returned: AtomicU64::default(),
            dropped: AtomicU64::default(),
            rejected: AtomicU64::default(),
            waiting: AtomicUsize::default(),
            lock: sync::Mutex::default(),
            changed: sync::Condvar::default(),
        }
    }

    fn receive(&self, message: Message) {
        self.received.fetch_add(1, Ordering::Relaxed);
        if self.closed.load(Ordering::SeqCst) {
            self.rejected.fetch_add(1, Ordering::Relaxed);
            return;
        }
        if self.pending.force_push(message).is_some() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
        self.notify();
    }

    fn try_next(&self) -> Option<Message> {
        let message = self.pending.pop()?;
        self.returned.fetch_add(1, Ordering::Relaxed);
        Some(message)
    }

    fn next(&self) -> Option<Message> {
        if let Some(answer) = self.answer() {
            return answer;
        }
        let mut guard = self.lock.lock().expect(NO_PANIC);
        self.waiting.fetch_add(1, Ordering::SeqCst);
        let answer = loop {
            if let Some(answer) = self.answer() {
                break answer;
            }
            guard = self.changed.wait(guard).expect(NO_PANIC);
        };
        self.waiting.fetch_sub(1, Ordering::SeqCst);
        answer
    }

    fn len(&self) -> usize {
        self.pending.len()
    }

    fn close(&self) {
        self.closed.store(true, Ordering::SeqCst);
        self.notify();
    }

    fn counts(&self) -> [u64; 4] {
        let counts = [
            &self.received,
            &self.returned,
            &self.dropped,
            &self.rejected,
        ];
        counts.map(|count| count.load(Ordering::Relaxed))
    }
}
