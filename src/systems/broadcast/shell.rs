//! The thread-safe broadcaster: blocking and asynchronous calls on a [`Channel`].
//!
//! One lock guards the channel and is held for a few instructions at a time; the specification's mutex (BRC-2) is a
//! flag under it. A call that need not wait takes all its steps at once. A Receive that finds the queue full may yield
//! the lock before it removes the oldest message (R4) and before it appends (R5), the only points where an interleaved Next
//! is observable.
//!
//! Memory is bounded by the capacity and the greatest number of tasks that have waited together. Once it has grown that
//! far, neither a message nor a wait allocates.

use std::num::NonZeroU64;
use std::time::Duration;
use std::{fmt, mem, vec};

use crate::call::{Choice, Choices, Next, Progress, Reason, Receive};
use crate::sync::{
    Arc, AtomicU8, AtomicU64, Condvar, Hint, Mutex, MutexGuard, Ordering, is_awaited, let_in, lock,
};
use crate::{Channel, Counts, Dequeued, Receipt, Stop, TOPIC};

// Explicit paths let tests that include this file by `#[path]` find the submodules.
#[path = "shell/future.rs"]
mod future;
#[path = "shell/signal.rs"]
mod signal;
#[path = "shell/tasks.rs"]
mod tasks;
#[path = "shell/waiting.rs"]
mod waiting;

use future::NextMessage;
pub use signal::Signal;
use tasks::Tasks;
use waiting::Threads;

/// The priority of cases for an incoming message. Rejecting wins after cancellation, so consumers can drain the queue.
const INTAKE: [Choice; 2] = [Choice::Reject, Choice::Queue];

/// The priority of cases for a consumer. Pending messages are delivered before any cancellation is reported.
const OFFER: [Choice; 3] = [Choice::Data, Choice::Caller, Choice::Parent];

/// A publish/subscribe transport.
pub trait PubSub<M> {
    /// A transport error.
    type Error;

    /// Passes every message on `topic` to `handler`, on any thread, for as long as the transport lives.
    ///
    /// # Errors
    /// If subscribing fails. `handler` is then never called.
    fn subscribe(
        &self,
        topic: &str,
        handler: Box<dyn Fn(M) + Send + Sync>,
    ) -> Result<(), Self::Error>;

    /// Subscribes like [`PubSub::subscribe`], and passes the number of messages that the transport has lost to
    /// `on_loss`, before it passes on a later message of their publisher. By default, no loss is reported.
    ///
    /// # Errors
    /// If subscribing fails. Neither function is then ever called.
    fn subscribe_with_losses(
        &self,
        topic: &str,
        handler: Box<dyn Fn(M) + Send + Sync>,
        on_loss: Box<dyn Fn(u64) + Send + Sync>,
    ) -> Result<(), Self::Error> {
        drop(on_loss);
        self.subscribe(topic, handler)
    }

    /// Publishes a message on `topic`. Success does not guarantee delivery.
    ///
    /// # Errors
    /// If the message is known not to have been sent.
    fn publish(&self, topic: &str, message: M) -> Result<(), Self::Error>;
}

/// Publishes messages through a transport, and queues incoming ones in an [`Inbox`].
#[derive(Debug)]
pub struct Broadcaster<P, M> {
    publisher: P,
    inbox: Inbox<M>,
}

impl<P: PubSub<M>, M: Send + 'static> Broadcaster<P, M> {
    /// Subscribes to [`TOPIC`] (BRC-3), with a queue of `capacity` messages.
    ///
    /// # Errors
    /// If the transport cannot subscribe. Nothing is then received.
    pub fn subscribe(publisher: P, capacity: NonZeroU64) -> Result<Self, P::Error> {
        let inbox = Inbox::with_capacity(capacity);
        let intake = inbox.clone();
        let handler = move |message| {
            intake.receive(message);
        };
        let losses = inbox.clone();
        let on_loss = move |count| losses.record_loss(count);
        publisher.subscribe_with_losses(TOPIC, Box::new(handler), Box::new(on_loss))?;
        Ok(Self { publisher, inbox })
    }
}

impl<P, M> Broadcaster<P, M> {
    /// Creates a broadcaster around an inbox that the caller fills.
    pub const fn new(publisher: P, inbox: Inbox<M>) -> Self {
        Self { publisher, inbox }
    }

    /// Returns the queue of incoming messages.
    pub const fn inbox(&self) -> &Inbox<M> {
        &self.inbox
    }

    /// Returns the transport.
    pub const fn publisher(&self) -> &P {
        &self.publisher
    }
}

impl<P: PubSub<M>, M> Broadcaster<P, M> {
    /// Publishes a message (BRC-4), even after cancellation or close. Blocks as long as the publisher does, but blocks
    /// no other call (BRC-L3).
    ///
    /// # Errors
    /// The errors of the publisher.
    pub fn broadcast(&self, message: M) -> Result<(), P::Error> {
        self.publisher.publish(TOPIC, message)
    }
}

/// A bounded queue of incoming messages that drops the oldest when full. Clones share one queue.
///
/// ```
/// use concord_broadcast::{Inbox, Stop};
///
/// let inbox = Inbox::with_capacity(100.try_into()?);
/// // Any thread can queue a message that it has received from the network.
/// let producer = inbox.clone();
/// producer.receive("hello");
/// producer.cancel();
///
/// // Pending messages come before the end.
/// assert_eq!(inbox.blocking_take()?.message, "hello");
/// assert_eq!(inbox.try_take(), Err(Stop::Ended));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// Unlike in `tokio::sync::broadcast`, each message goes to one consumer, the capacity is exact, and the number of
/// dropped messages comes with the next message instead of as an error. Dropping the producers' clones does not end
/// the queue, so call [`Inbox::cancel`].
///
/// # Consumers
///
/// [`Inbox::try_take`] does not wait for a message, [`Inbox::blocking_take`] blocks the thread, and [`Inbox::take`] is
/// awaited. Any number of threads and tasks can wait together. A message wakes one of them, in constant time: a thread
/// if any waits, and otherwise the task that has waited longest since its last poll. Another consumer may take the
/// message first, and the woken one then waits again.
///
/// If a task's waker panics, the other consumers are woken, and the panic continues in the call that woke it.
pub struct Inbox<M> {
    shared: Arc<Shared<M>>,
    /// The state of this clone's [`Signal`], if it has one.
    signal: Option<Arc<AtomicU8>>,
}

struct Shared<M> {
    inner: Mutex<Inner<M>>,
    /// The number of pending messages at the end of the latest call. It is written under the lock.
    length: AtomicU64,
    /// Notifies spinning threads.
    hint: Hint,
    /// Notifies the threads that sleep until a message, a signal or the cancellation.
    ready: Condvar,
    /// Notifies the threads that wait for the mutex.
    unlocked: Condvar,
}

pub(crate) struct Inner<M> {
    channel: Channel<M>,
    /// Whether any thread waits for the mutex.
    contended: bool,
    /// The number of messages that had been taken when a Receive call last chose to yield the lock.
    yielded_at: Option<u64>,
    spinning: Threads,
    sleeping: Threads,
    tasks: Tasks,
}

type Guard<'a, M> = MutexGuard<'a, Inner<M>>;

impl<M> Clone for Inbox<M> {
    fn clone(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            signal: self.signal.clone(),
        }
    }
}

impl<M> fmt::Debug for Inbox<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Inbox");
        self.inspect(|channel| {
            fields.field("pending", &channel.len());
            fields.field("cancelled", &channel.is_cancelled());
            fields.field("counts", &channel.counts());
        });
        fields.finish_non_exhaustive()
    }
}

impl<M> Inbox<M> {
    /// Creates an open, empty inbox that keeps at most `capacity` messages.
    pub fn with_capacity(capacity: NonZeroU64) -> Self {
        let inner = Mutex::new(Inner {
            channel: Channel::with_capacity(capacity),
            contended: false,
            yielded_at: None,
            spinning: Threads::default(),
            sleeping: Threads::default(),
            tasks: Tasks::default(),
        });
        Self {
            shared: Arc::new(Shared {
                inner,
                length: AtomicU64::new(0),
                hint: Hint::default(),
                ready: Condvar::new(),
                unlocked: Condvar::new(),
            }),
            signal: None,
        }
    }

    /// Queues an incoming message (BRC-5), dropping the oldest if the queue is full. Waits only for other Receive
    /// calls.
    #[inline]
    pub fn receive(&self, message: M) -> Receipt {
        self.receive_displacing(message).0
    }

    /// Like [`Inbox::receive`], and at the same cost, but hands back the oldest message instead of dropping it. That
    /// message still counts as dropped, and as missed. A rejected message is dropped.
    #[inline]
    pub fn receive_displacing(&self, message: M) -> (Receipt, Option<M>) {
        self.receive_preferring(message, &INTAKE)
    }

    /// Like [`Inbox::receive_displacing`] for each message of `batch`, but takes the lock once, so that no other call
    /// comes between them. Wakes a consumer for each message. O(batch).
    ///
    /// Returns the receipt of the last message, and the displaced messages, oldest first. They include the first ones
    /// of a batch that exceeds the capacity. Once they are dropped, `batch` is empty and can be filled again. A
    /// cancelled inbox rejects and drops the whole batch.
    ///
    /// ```
    /// let inbox = concord_broadcast::Inbox::with_capacity(2.try_into()?);
    /// let mut batch = vec!["a", "b", "c"];
    /// let (_, displaced) = inbox.receive_batch(&mut batch);
    /// assert_eq!(displaced.as_slice(), ["a"]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn receive_batch<'a>(&self, batch: &'a mut Vec<M>) -> (Receipt, vec::Drain<'a, M>) {
        // The batch is a vector, because an iterator is user code, which must not run under the lock.
        let count = batch.len();
        let mut inner = self.lock();
        let receipt = loop {
            match inner.channel.receive_batch(batch) {
                Some(receipt) => break receipt,
                None => inner = self.wait_for_mutex(inner),
            }
        };
        // If a waker panics, this empties the batch, so that its displaced messages are not queued again.
        let mut displaced = batch.drain(..);
        if receipt == Receipt::Rejected {
            self.release(inner);
            displaced.by_ref().for_each(drop);
        } else {
            self.wake_up_to(count, inner);
        }
        (receipt, displaced)
    }

    /// Runs a Receive call, on the fast path if possible. Of several ready cases, selects the first in `order`.
    #[inline(always)]
    pub(crate) fn receive_preferring(&self, message: M, order: &[Choice]) -> (Receipt, Option<M>) {
        let choose = preferred(order);
        // Declared before the lock guard, so that message destructors, which are user code, run after it is released.
        let mut receive = Receive::new(message);
        let mut removed = None;
        let mut inner = self.lock();
        // Checking once here lets the compiler remove the checks of each step.
        if !inner.channel.is_ordinary()
            || (!inner.channel.has_room() && self.starts_to_yield(&mut inner))
        {
            return self.receive_stepwise(receive, inner, choose);
        }
        let channel = &mut inner.channel;
        let Progress::Done(receipt) = receive.run_through(channel, choose, &mut removed) else {
            unreachable!("{NEVER}")
        };
        self.wake_one(inner);
        (receipt, removed)
    }

    /// Returns whether a Receive call on a full queue yields the lock, so that a consumer can make room. It does if a
    /// thread waits for the lock, but only once until the next message is taken: that thread may have no core.
    #[inline(always)]
    fn starts_to_yield(&self, inner: &mut Inner<M>) -> bool {
        let returned = inner.channel.counts().returned;
        is_awaited(&self.shared.inner) && inner.yielded_at.replace(returned) != Some(returned)
    }

    /// Queues or rejects an incoming message step by step, for a call that may have to wait or to yield the lock.
    #[cold]
    #[inline(never)]
    fn receive_stepwise<'a>(
        &'a self,
        mut receive: Receive<M>,
        mut inner: Guard<'a, M>,
        choose: impl Fn(Choices) -> Option<Choice>,
    ) -> (Receipt, Option<M>) {
        let mut removed = None;
        loop {
            match receive.advance(&mut inner.channel, &choose) {
                Progress::More | Progress::Appended => {}
                Progress::Full => inner = self.let_in(inner),
                Progress::Removed(message) => {
                    removed = Some(message);
                    inner = self.let_in(inner);
                }
                Progress::Blocked => inner = self.wait_for_mutex(inner),
                Progress::Done(receipt) => {
                    if inner.channel.is_cancelled() {
                        // Tasks may be waiting for the mutex, in order to close the queue.
                        self.wake_all(inner);
                    } else {
                        self.wake_one(inner);
                    }
                    return (receipt, removed);
                }
                Progress::Aborted(abort) => panic!("{abort}"),
                Progress::Parked | Progress::Undecided => {
                    unreachable!("{NEVER}")
                }
            }
        }
    }

    /// Records that the transport has lost `count` messages (BRC-10). They count as `missed` before the next message
    /// that is queued, and not before those that are already pending.
    pub fn record_loss(&self, count: u64) {
        self.lock().channel.record_loss(count);
    }

    /// Takes the oldest message (BRC-6), and waits for one if there is none.
    ///
    /// This is cancel-safe: a dropped future has taken no message, and hands its wake-up to another consumer. A future
    /// that is kept but no longer polled can hold up one message, so drop it.
    ///
    /// # Errors
    /// If no message is pending: [`Stop::Caller`] if this clone's [`Signal`] is set, or else [`Stop::Ended`] if the inbox
    /// is cancelled.
    pub async fn take(&self) -> Result<Dequeued<M>, Stop> {
        if let Some(taken) = self.take_or_else(Some, |_| None) {
            return Ok(taken);
        }
        NextMessage::new(self).await
    }

    /// Like [`Inbox::take`], but blocks the thread.
    ///
    /// # Errors
    /// As [`Inbox::take`].
    #[inline]
    pub fn blocking_take(&self) -> Result<Dequeued<M>, Stop> {
        self.take_or_else(Ok, |inner| self.blocking_next(&OFFER, inner))
    }

    /// Like [`Inbox::blocking_take`], but waits for a message at most for `timeout`. A message that is pending when the
    /// time runs out is still taken.
    ///
    /// # Errors
    /// As [`Inbox::take`], or else [`Stop::Caller`] with [`Reason::Expired`] after the timeout.
    pub fn blocking_take_timeout(&self, timeout: Duration) -> Result<Dequeued<M>, Stop> {
        if let Some(taken) = self.take_or_else(Some, |_| None) {
            return Ok(taken);
        }
        // This thread may have been woken just as its time ran out, so it always looks for a message afterwards.
        let taken = self.try_next(self.sleep_at_most(timeout))?;
        taken.ok_or(Stop::Caller(Reason::Expired))
    }

    /// Appends up to `limit` pending messages to `batch`, oldest first, and returns their number. Takes the lock once,
    /// for a time linear in that number.
    ///
    /// This neither waits nor reports the end. For that, take the first message of a batch in another way:
    ///
    /// ```
    /// let inbox = concord_broadcast::Inbox::with_capacity(100.try_into()?);
    /// inbox.receive_batch(&mut vec!["a", "b", "c"]);
    ///
    /// let mut batch = vec![inbox.blocking_take()?];
    /// assert_eq!(inbox.try_take_batch(&mut batch, 31), 2);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn try_take_batch(&self, batch: &mut Vec<Dequeued<M>>, limit: usize) -> usize {
        let mut inner = self.lock();
        let count = inner.channel.take_batch(batch, limit);
        self.release(inner);
        count
    }

    /// Like [`Inbox::take`], but returns `None` instead of waiting for a message.
    ///
    /// # Errors
    /// As [`Inbox::take`].
    #[inline]
    pub fn try_take(&self) -> Result<Option<Dequeued<M>>, Stop> {
        self.take_or_else(
            |taken| Ok(Some(taken)),
            |inner| {
                let ready = Next::new().choices(&inner.channel, self.reason());
                if ready.is_empty() {
                    Ok(None)
                } else {
                    self.try_next(inner)
                }
            },
        )
    }

    /// Takes a message if one is pending, as a Next call does in its first step (N1), or else passes the lock on.
    ///
    /// Nearly every call ends here. The steps would copy the message through several enums, at the cost of a second lock.
    #[inline(always)]
    fn take_or_else<'a, T>(
        &'a self,
        on_message: impl FnOnce(Dequeued<M>) -> T,
        otherwise: impl FnOnce(Guard<'a, M>) -> T,
    ) -> T {
        let mut inner = self.lock();
        let Some(taken) = inner.channel.take() else {
            return otherwise(inner);
        };
        self.release(inner);
        on_message(taken)
    }

    /// Runs a Next call that does not wait for a message.
    #[cold]
    fn try_next<'a>(&'a self, mut inner: Guard<'a, M>) -> Result<Option<Dequeued<M>>, Stop> {
        let mut next = Next::new();
        loop {
            inner = match self.go_on(&mut next, preferred(&OFFER), inner) {
                NextOutcome::Returns(result) => return result.map(Some),
                NextOutcome::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                NextOutcome::Waits(_, Wait::Case) => return Ok(None),
            };
        }
    }

    /// Runs the Next call of a thread. Of several ready cases, selects the first in `order`.
    #[cold]
    pub(crate) fn blocking_next<'a>(
        &'a self,
        order: &[Choice],
        mut inner: Guard<'a, M>,
    ) -> Result<Dequeued<M>, Stop> {
        let mut next = Next::new();
        let mut has_spun = false;
        loop {
            inner = match self.go_on(&mut next, preferred(order), inner) {
                NextOutcome::Returns(result) => return result,
                NextOutcome::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                NextOutcome::Waits(inner, Wait::Case) => {
                    next.wake();
                    match mem::replace(&mut has_spun, true) {
                        false => self.spin(inner),
                        true => self.sleep(inner),
                    }
                }
            };
        }
    }

    /// Cancels the inbox's parent context (BRC-2), and wakes all consumers. Further messages are rejected, and consumers
    /// see the end only after the last queued message, even if an [`Inbox::receive`] is in progress. Idempotent.
    pub fn cancel(&self) {
        let mut inner = self.lock();
        inner.channel.cancel();
        self.wake_all(inner);
    }

    /// Returns the number of pending messages. It takes no lock, and other threads may change the number at any time.
    ///
    /// ```
    /// let inbox = concord_broadcast::Inbox::with_capacity(2.try_into()?);
    /// for message in ["a", "b", "c"] {
    ///     inbox.receive(message);
    /// }
    /// assert_eq!(inbox.len(), 2);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn len(&self) -> usize {
        self.shared.length.load(Ordering::Relaxed) as usize
    }

    /// Returns whether no message is pending.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the message counts so far.
    pub fn counts(&self) -> Counts {
        self.inspect(Channel::counts)
    }

    /// Calls `look` with the channel under the lock, which blocks all other calls.
    pub fn inspect<T>(&self, look: impl FnOnce(&Channel<M>) -> T) -> T {
        look(&self.lock().channel)
    }

    pub(crate) fn lock(&self) -> Guard<'_, M> {
        lock(&self.shared.inner)
    }

    fn let_in<'a>(&'a self, inner: Guard<'a, M>) -> Guard<'a, M> {
        let_in(&self.shared.inner, inner)
    }

    /// Advances a Next call until it returns or has to wait.
    fn go_on<'a>(
        &'a self,
        next: &mut Next,
        choose: impl Fn(Choices) -> Option<Choice>,
        mut inner: Guard<'a, M>,
    ) -> NextOutcome<'a, M> {
        loop {
            match next.advance(&mut inner.channel, self.reason(), &choose) {
                Progress::More => {}
                Progress::Parked => return NextOutcome::Waits(inner, Wait::Case),
                Progress::Blocked => return NextOutcome::Waits(inner, Wait::Mutex),
                Progress::Done(result) => {
                    match result {
                        Ok(_) => self.release(inner),
                        Err(Stop::Caller(_)) => self.hand_on(inner),
                        Err(Stop::Ended) => self.wake_all(inner),
                    }
                    return NextOutcome::Returns(result);
                }
                Progress::Aborted(_)
                | Progress::Full
                | Progress::Removed(_)
                | Progress::Appended
                | Progress::Undecided => unreachable!("{NEVER}"),
            }
        }
    }
}

/// The outcome of running a Next call until it returns or must wait.
enum NextOutcome<'a, M> {
    Returns(Result<Dequeued<M>, Stop>),
    Waits(Guard<'a, M>, Wait),
}

/// The event that a blocked Next call waits for.
enum Wait {
    /// The call waits for the mutex, in order to close the queue.
    Mutex,
    /// The call waits for a message, its caller's signal or cancellation (N1).
    Case,
}

/// The panic message for a step result that is impossible for the kind of call.
const NEVER: &str = "a call of this kind never answers so";

fn preferred(order: &[Choice]) -> impl Fn(Choices) -> Option<Choice> {
    move |cases| {
        let named = order.iter().copied().find(|choice| cases.contains(*choice));
        named.or_else(|| cases.iter().next())
    }
}
