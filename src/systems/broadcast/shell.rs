//! The thread-safe broadcaster: blocking and asynchronous calls on a [`Channel`].
//!
//! One lock guards the channel and is held for a few instructions at a time; the specification's mutex (BRC-2) is a
//! flag under it. A call that need not wait takes all its steps at once. A Receive that finds the queue full yields the
//! lock before it removes the oldest message (R4) and before it appends (R5), the only points where an interleaved Next
//! is observable. All waiters are woken whenever a case may have become ready, since there are few consumers, usually
//! one.
//!
//! Memory is bounded by the capacity. Nothing is allocated per message once the queue has grown to its capacity, nor
//! for waiting unless more than two tasks wait.

use std::fmt;
use std::mem;
use std::num::NonZeroU64;
use std::task::Waker;

use smallvec::SmallVec;

use crate::call::{Choice, Choices, Next, NextStep, Progress, Receive, Taken};
use crate::strategy::{Publication, Strategies};
use crate::sync::{Arc, Condvar, Hint, Mutex, MutexGuard, is_awaited, let_in, lock};
use crate::{Channel, Counts, Dequeued, Receipt, Stop, TOPIC};

// Explicit paths let tests that include this file by `#[path]` find the submodules.
#[path = "shell/faulty.rs"]
mod faulty;
#[path = "shell/future.rs"]
mod future;
#[path = "shell/signal.rs"]
mod signal;

pub use future::NextMessage;
pub use signal::Signal;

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
    /// Subscribes to [`TOPIC`] (BRC-3), with the correct strategies and a queue of `capacity` messages.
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
        if self.inbox.shared.publication == Publication::Locked {
            return faulty::broadcast_locked(self, message);
        }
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
pub struct Inbox<M> {
    shared: Arc<Shared<M>>,
}

struct Shared<M> {
    /// A copy of the channel's publication strategy, so that publishing need not take the lock to read it.
    publication: Publication,
    inner: Mutex<Inner<M>>,
    /// Notifies spinning threads.
    hint: Hint,
    /// Notifies sleeping threads.
    changed: Condvar,
}

struct Inner<M> {
    channel: Channel<M>,
    /// Whether any call waits for the mutex.
    contended: bool,
    /// The number of waiting threads and tasks.
    waiting: usize,
    /// The number of waiting threads that are still spinning.
    spinning: usize,
    /// The wakers of the waiting async tasks, each with the task's ID.
    tasks: SmallVec<[(u64, Waker); 2]>,
    /// The ID to assign to the next async task that waits.
    numbers: u64,
}

impl<M> Clone for Inbox<M> {
    fn clone(&self) -> Self {
        let shared = Arc::clone(&self.shared);
        Self { shared }
    }
}

impl<M> fmt::Debug for Inbox<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Inbox");
        self.inspect(|channel| {
            fields.field("pending", &channel.pending().len());
            fields.field("cancelled", &channel.is_cancelled());
            fields.field("counts", &channel.counts());
        });
        fields.finish_non_exhaustive()
    }
}

impl<M> Inbox<M> {
    /// Creates an open, empty inbox that keeps at most `capacity` messages.
    pub fn with_capacity(capacity: NonZeroU64) -> Self {
        Self::new(capacity, Strategies::CORRECT)
    }

    /// Creates an inbox like [`Inbox::with_capacity`], with the defects that `strategies` selects. For example,
    /// [`Strategies::UPSTREAM`] drops messages silently.
    pub fn new(capacity: NonZeroU64, strategies: Strategies) -> Self {
        let inner = Mutex::new(Inner {
            channel: Channel::new(capacity, strategies),
            contended: false,
            waiting: 0,
            spinning: 0,
            tasks: SmallVec::new(),
            numbers: 0,
        });
        Self {
            shared: Arc::new(Shared {
                publication: strategies.publication,
                inner,
                hint: Hint::default(),
                changed: Condvar::new(),
            }),
        }
    }

    /// Queues an incoming message (BRC-5), dropping the oldest if the queue is full. Waits only for other Receive
    /// calls.
    ///
    /// # Panics
    /// If a defective closing strategy lets it append to a closed queue, on which upstream aborts.
    #[inline]
    pub fn receive(&self, message: M) -> Receipt {
        self.receive_choosing(message, preferred(&INTAKE))
    }

    /// Queues a message like [`Inbox::receive`]. If both queueing and rejecting are possible, takes the case that comes
    /// first in `order`.
    ///
    /// # Panics
    /// As [`Inbox::receive`].
    pub fn receive_preferring(&self, message: M, order: &[Choice]) -> Receipt {
        self.receive_choosing(message, preferred(order))
    }

    /// Queues or rejects an incoming message, on the fast path if possible.
    #[inline(always)]
    fn receive_choosing(&self, message: M, choose: impl Fn(Choices) -> Option<Choice>) -> Receipt {
        // Declared before the lock guard, so that message destructors, which are user code, run after it is released.
        let mut receive = Receive::new(message);
        let mut removed = None;
        let mut inner = self.lock();
        let channel = &mut inner.channel;
        // Checking once here lets the compiler remove the checks of each step.
        if !channel.is_ordinary() || (!channel.has_room() && is_awaited(&self.shared.inner)) {
            return self.receive_stepwise(receive, inner, choose);
        }
        let Progress::Done(receipt) = receive.run_through(channel, choose, &mut removed) else {
            unreachable!("{NEVER}")
        };
        self.finish(inner, receipt.is_pending());
        drop(removed);
        receipt
    }

    /// Queues or rejects an incoming message step by step, for a call that may have to wait or to yield the lock.
    #[cold]
    #[inline(never)]
    fn receive_stepwise<'a>(
        &'a self,
        mut receive: Receive<M>,
        mut inner: MutexGuard<'a, Inner<M>>,
        choose: impl Fn(Choices) -> Option<Choice>,
    ) -> Receipt {
        let mut removed = None;
        loop {
            match receive.advance(&mut inner.channel, &choose) {
                Progress::More | Progress::Appended => {}
                Progress::Full => inner = self.let_in(inner),
                Progress::Removed(message) => {
                    removed = message;
                    inner = self.let_in(inner);
                }
                Progress::Blocked => inner = self.wait_for_mutex(inner),
                Progress::Done(receipt) => {
                    self.finish(inner, receipt.is_pending());
                    drop(removed);
                    return receipt;
                }
                Progress::Aborted(abort) => panic!("{abort}"),
                Progress::Closed | Progress::Parked | Progress::Undecided => {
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

    /// Takes the oldest message, and waits for one if there is none. Cancel-safe: dropping the future takes none.
    ///
    /// # Errors
    /// [`Stop::Ended`] if the inbox is cancelled and has no message left.
    pub async fn take(&self) -> Result<Dequeued<M>, Stop> {
        self.next(None).await?.dequeued()
    }

    /// Like [`Inbox::take`], but blocks the thread.
    ///
    /// # Errors
    /// As [`Inbox::take`].
    pub fn blocking_take(&self) -> Result<Dequeued<M>, Stop> {
        self.blocking_next(None)?.dequeued()
    }

    /// Like [`Inbox::take`], but returns `None` instead of waiting for a message.
    ///
    /// # Errors
    /// As [`Inbox::take`].
    pub fn try_take(&self) -> Result<Option<Dequeued<M>>, Stop> {
        self.try_next().map(|taken| taken?.dequeued()).transpose()
    }

    /// Takes the oldest message (BRC-6), waiting until one arrives, `caller` is set or the inbox is cancelled. `caller`
    /// must be a signal of this inbox.
    ///
    /// # Errors
    /// The reason why no message was taken. After [`Stop::Ended`], no more will come.
    ///
    /// # Panics
    /// If a defective closing strategy lets it close the queue twice, on which upstream aborts.
    pub fn blocking_next(&self, caller: Option<&Signal<M>>) -> Result<Taken<M>, Stop> {
        self.blocking_next_preferring(caller, &OFFER)
    }

    /// Takes a message like [`Inbox::blocking_next`]. Of several ready cases, selects the first in `order`.
    ///
    /// # Errors
    /// As [`Inbox::blocking_next`].
    ///
    /// # Panics
    /// As [`Inbox::blocking_next`].
    pub fn blocking_next_preferring(
        &self,
        caller: Option<&Signal<M>>,
        order: &[Choice],
    ) -> Result<Taken<M>, Stop> {
        let mut next = Next::new();
        let mut inner = self.lock();
        // Nearly every call ends here.
        if let Progress::Done(result) = next.begin(
            &mut inner.channel,
            caller.and_then(Signal::reason),
            preferred(order),
        ) {
            self.finish(inner, false);
            return result;
        }
        let mut has_spun = false;
        loop {
            inner = match self.go_on(&mut next, caller, preferred(order), inner) {
                NextOutcome::Returns(result) => return result,
                NextOutcome::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                NextOutcome::Waits(inner, Wait::Case) => {
                    next.wake();
                    match mem::replace(&mut has_spun, true) {
                        false => self.spin(inner),
                        true => self.wait(inner),
                    }
                }
            };
        }
    }

    /// Returns a future that takes a message like [`Inbox::blocking_next`]. Cancel-safe: dropping it early takes none.
    pub fn next<'a>(&'a self, caller: Option<&'a Signal<M>>) -> NextMessage<'a, M> {
        NextMessage::new(self, caller)
    }

    /// Takes the oldest message or reports the cancellation, without waiting for a message. Returns `None` if there is
    /// neither.
    pub fn try_next(&self) -> Option<Result<Taken<M>, Stop>> {
        let mut next = Next::new();
        let mut inner = self.lock();
        match next.begin(&mut inner.channel, None, preferred(&OFFER)) {
            Progress::Done(result) => {
                self.finish(inner, false);
                return Some(result);
            }
            Progress::Parked => return None,
            _ => {}
        }
        loop {
            inner = match self.go_on(&mut next, None, preferred(&OFFER), inner) {
                NextOutcome::Returns(result) => return Some(result),
                NextOutcome::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                NextOutcome::Waits(_, Wait::Case) => return None,
            };
        }
    }

    /// Cancels the inbox's parent context (BRC-2). Further messages are rejected, and consumers see the cancellation
    /// after taking the pending ones. Idempotent.
    pub fn cancel(&self) {
        let mut inner = self.lock();
        inner.channel.cancel();
        self.finish(inner, true);
    }

    /// Creates an unset signal, with which a caller can stop waiting on this inbox.
    pub fn signal(&self) -> Signal<M> {
        Signal::new(self.clone())
    }

    /// Returns the message counts so far.
    pub fn counts(&self) -> Counts {
        self.inspect(Channel::counts)
    }

    /// Calls `look` with the channel under the lock, which blocks all other calls.
    pub fn inspect<T>(&self, look: impl FnOnce(&Channel<M>) -> T) -> T {
        look(&self.lock().channel)
    }

    fn lock(&self) -> MutexGuard<'_, Inner<M>> {
        lock(&self.shared.inner)
    }

    fn let_in<'a>(&'a self, inner: MutexGuard<'a, Inner<M>>) -> MutexGuard<'a, Inner<M>> {
        let_in(&self.shared.inner, inner)
    }

    /// Advances a Next call until it returns or has to wait.
    fn go_on<'a>(
        &'a self,
        next: &mut Next,
        caller: Option<&Signal<M>>,
        choose: impl Fn(Choices) -> Option<Choice>,
        mut inner: MutexGuard<'a, Inner<M>>,
    ) -> NextOutcome<'a, M> {
        let mut stirs = false;
        loop {
            if next.at() == NextStep::Park {
                inner = self.let_in(inner);
            }
            let reason = caller.and_then(Signal::reason);
            match next.advance(&mut inner.channel, reason, &choose) {
                Progress::More => {}
                Progress::Closed => stirs = true,
                Progress::Parked => return NextOutcome::Waits(inner, Wait::Case),
                Progress::Blocked => return NextOutcome::Waits(inner, Wait::Mutex),
                Progress::Done(result) => {
                    self.finish(inner, stirs);
                    return NextOutcome::Returns(result);
                }
                Progress::Aborted(abort) => panic!("{abort}"),
                Progress::Full
                | Progress::Removed(_)
                | Progress::Appended
                | Progress::Undecided => unreachable!("{NEVER}"),
            }
        }
    }

    fn wait_for_mutex<'a>(
        &'a self,
        mut inner: MutexGuard<'a, Inner<M>>,
    ) -> MutexGuard<'a, Inner<M>> {
        inner.contended = true;
        self.wait(inner)
    }

    /// Spins briefly, so that a message that arrives meanwhile needs no wake-up, which is slower. The caller must check
    /// again before sleeping.
    fn spin<'a>(&'a self, mut inner: MutexGuard<'a, Inner<M>>) -> MutexGuard<'a, Inner<M>> {
        inner.waiting += 1;
        inner.spinning += 1;
        let mut inner = self.shared.hint.wait(&self.shared.inner, inner);
        inner.waiting -= 1;
        inner.spinning -= 1;
        faulty::sleep_unchecked(self, inner)
    }

    fn wait<'a>(&'a self, mut inner: MutexGuard<'a, Inner<M>>) -> MutexGuard<'a, Inner<M>> {
        inner.waiting += 1;
        let mut inner = self.shared.changed.wait(inner);
        inner.waiting -= 1;
        inner
    }

    /// Releases the lock at the end of a call. Wakes the waiters if a case may have become ready or the mutex is
    /// contended.
    #[inline]
    fn finish(&self, inner: MutexGuard<'_, Inner<M>>, stirs: bool) {
        if inner.waiting > 0 && (stirs || inner.contended) {
            self.wake(inner);
        }
    }

    #[cold]
    fn wake(&self, mut inner: MutexGuard<'_, Inner<M>>) {
        inner.contended = false;
        let tasks = mem::take(&mut inner.tasks);
        inner.waiting -= tasks.len();
        let spins = inner.spinning > 0;
        let sleeps = inner.waiting > inner.spinning && !faulty::forgets_sleepers(&inner);
        // Woken threads need the lock, and wakers run arbitrary user code.
        drop(inner);
        if spins {
            self.shared.hint.give();
        }
        if sleeps {
            self.shared.changed.notify_all();
        }
        tasks.into_iter().for_each(|(_, waker)| waker.wake());
    }
}

/// The outcome of running a Next call until it returns or must wait.
enum NextOutcome<'a, M> {
    Returns(Result<Taken<M>, Stop>),
    Waits(MutexGuard<'a, Inner<M>>, Wait),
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
