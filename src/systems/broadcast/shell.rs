//! The broadcaster for users: threads and tasks around a [`Channel`].
//!
//! One lock guards the channel and is held for a few instructions at a time; the mutex of BRC-2 is a
//! flag under it. Calls that need no one else take all their steps at once. A Receive that finds the
//! queue full lets others in before R4 and before R5, since a Next may come in between there; what comes
//! between other steps cannot be told from what comes before or after. Whoever cannot go on waits, and everyone
//! who waits looks again whenever a case may have become ready: consumers are few, usually one.
//!
//! Memory is bounded by the capacity. Nothing is allocated per message once the queue has grown to
//! its capacity, and none for waiting unless more than two tasks wait.

use std::fmt;
use std::mem;
use std::num::NonZeroU64;
use std::task::Waker;

use smallvec::SmallVec;

use crate::broadcast::{
    Channel, Choice, Choices, Counts, Next, NextStep, Progress, Publication, Receipt, Receive,
    Stop, Strategies, TOPIC, Taken,
};
use crate::sync::{Arc, Condvar, Hint, Mutex, MutexGuard, is_awaited, let_in, lock};

// Tests that compile this file by its path find it there as well.
#[path = "shell/faulty.rs"]
mod faulty;
#[path = "shell/future.rs"]
mod future;
#[path = "shell/signal.rs"]
mod signal;

pub use future::NextMessage;
pub use signal::Signal;

/// A message that arrives while the parent is cancelled is rejected, so that consumers come to an
/// end.
const INTAKE: [Choice; 2] = [Choice::Reject, Choice::Queue];

/// What is pending is delivered first.
const OFFER: [Choice; 3] = [Choice::Data, Choice::Caller, Choice::Parent];

/// A publish/subscribe transport.
pub trait PubSub<M> {
    /// Why it failed.
    type Error;

    /// Passes every message on `topic` to `handler`, on any thread, for as long as the transport
    /// lives.
    ///
    /// # Errors
    /// If it cannot; `handler` is then never called.
    fn subscribe(
        &self,
        topic: &str,
        handler: Box<dyn Fn(M) + Send + Sync>,
    ) -> Result<(), Self::Error>;

    /// Publishes a message on `topic`. That it left does not say that it arrives.
    ///
    /// # Errors
    /// If it is known not to have left.
    fn publish(&self, topic: &str, message: M) -> Result<(), Self::Error>;
}

/// Both ways: publishes what is broadcast, keeps what arrives until it is taken.
#[derive(Debug)]
pub struct Broadcaster<P, M> {
    publisher: P,
    inbox: Inbox<M>,
}

impl<P: PubSub<M>, M: Send + 'static> Broadcaster<P, M> {
    /// Subscribes to [`TOPIC`] (BRC-3). Keeps at most `capacity` messages, with every remedy.
    ///
    /// # Errors
    /// If the transport cannot subscribe. Nothing is then received.
    pub fn subscribe(publisher: P, capacity: NonZeroU64) -> Result<Self, P::Error> {
        let inbox = Inbox::with_capacity(capacity);
        let intake = inbox.clone();
        let handler = move |message| {
            intake.receive(message);
        };
        publisher.subscribe(TOPIC, Box::new(handler))?;
        Ok(Self { publisher, inbox })
    }
}

impl<P, M> Broadcaster<P, M> {
    /// Around an inbox that somebody else fills.
    pub const fn new(publisher: P, inbox: Inbox<M>) -> Self {
        Self { publisher, inbox }
    }

    /// Where messages arrive.
    pub const fn inbox(&self) -> &Inbox<M> {
        &self.inbox
    }

    /// The transport.
    pub const fn publisher(&self) -> &P {
        &self.publisher
    }
}

impl<P: PubSub<M>, M> Broadcaster<P, M> {
    /// Publishes a message (BRC-4), after cancellation and close as well. Takes as long as the
    /// publisher does and holds up nobody else (BRC-L3).
    ///
    /// # Errors
    /// Those of the publisher.
    pub fn broadcast(&self, message: M) -> Result<(), P::Error> {
        if self.inbox.shared.publication == Publication::Locked {
            return faulty::broadcast_locked(self, message);
        }
        self.publisher.publish(TOPIC, message)
    }
}

/// Where messages arrive and are taken out. Clones share one queue.
pub struct Inbox<M> {
    shared: Arc<Shared<M>>,
}

struct Shared<M> {
    /// As in the strategies of the channel. A Broadcast must not wait even for the lock.
    publication: Publication,
    inner: Mutex<Inner<M>>,
    /// For threads that spin.
    hint: Hint,
    /// For threads that sleep.
    changed: Condvar,
}

struct Inner<M> {
    channel: Channel<M>,
    /// Somebody waits for the mutex.
    contended: bool,
    /// Threads and tasks that wait.
    waiting: usize,
    /// The threads among them that do not sleep yet.
    spinning: usize,
    /// Tasks that wait, each under its number.
    tasks: SmallVec<[(u64, Waker); 2]>,
    /// The number of the next task that waits.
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
    /// An open, empty inbox that keeps at most `capacity` messages.
    pub fn with_capacity(capacity: NonZeroU64) -> Self {
        Self::new(capacity, Strategies::CORRECT)
    }

    /// Likewise, with a choice of defects: [`Strategies::UPSTREAM`] drops messages in silence.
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

    /// Hands a message over (BRC-5). Waits for nothing but another Receive. If the queue is full the
    /// oldest message is dropped for it.
    ///
    /// # Panics
    /// With the historical strategies of closing, where the original aborts.
    #[inline]
    pub fn receive(&self, message: M) -> Receipt {
        self.receive_choosing(message, preferred(&INTAKE))
    }

    /// As [`Inbox::receive`]; if both cases of step 2 are possible, the one that `order` names first
    /// is taken.
    ///
    /// # Panics
    /// As [`Inbox::receive`].
    pub fn receive_preferring(&self, message: M, order: &[Choice]) -> Receipt {
        self.receive_choosing(message, preferred(order))
    }

    /// Nearly every call takes all its steps at once.
    #[inline(always)]
    fn receive_choosing(&self, message: M, choose: impl Fn(Choices) -> Option<Choice>) -> Receipt {
        // Dropped after the lock, as a discarded message is with its call: what dropping a message
        // does is the user's.
        let mut receive = Receive::new(message);
        let mut removed = None;
        let mut inner = self.lock();
        let is_awaited = is_awaited(&self.shared.inner);
        let channel = &mut inner.channel;
        // Asked once here, the compiler leaves out what each step would ask.
        if !channel.is_ordinary() || (!channel.has_room() && is_awaited) {
            return self.receive_stepwise(receive, inner, choose);
        }
        let Progress::Done(receipt) = receive.run_through(channel, choose, &mut removed) else {
            unreachable!("{NEVER}")
        };
        self.finish(inner, receipt.is_pending());
        drop(removed);
        receipt
    }

    /// A Receive that may have to wait, or to let others in.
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

    /// Takes the oldest message (BRC-6), waiting for one if need be, until `caller` or the parent
    /// says otherwise. `caller` is a signal of this inbox.
    ///
    /// # Errors
    /// Why no message was taken. After [`Stop::Ended`] there will be none.
    ///
    /// # Panics
    /// With the historical strategies of closing, where the original aborts.
    pub fn blocking_next(&self, caller: Option<&Signal<M>>) -> Result<Taken<M>, Stop> {
        self.blocking_next_preferring(caller, &OFFER)
    }

    /// As [`Inbox::blocking_next`]; if several cases are possible, the one that `order` names first is
    /// taken.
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
                Advanced::Returns(result) => return result,
                Advanced::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                Advanced::Waits(inner, Wait::Case) => {
                    next.wake();
                    match mem::replace(&mut has_spun, true) {
                        false => self.spin(inner),
                        true => self.wait(inner),
                    }
                }
            };
        }
    }

    /// As [`Inbox::blocking_next`], as a future. Nothing is taken if it is dropped before it is done.
    pub fn next<'a>(&'a self, caller: Option<&'a Signal<M>>) -> NextMessage<'a, M> {
        NextMessage::new(self, caller)
    }

    /// Takes the oldest message if there is one, or learns of the cancellation; nothing otherwise.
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
                Advanced::Returns(result) => return Some(result),
                Advanced::Waits(inner, Wait::Mutex) => self.wait_for_mutex(inner),
                Advanced::Waits(_, Wait::Case) => return None,
            };
        }
    }

    /// Cancels the parent (BRC-2): messages are rejected from now on, and consumers learn of it once
    /// they have taken what is pending. May be repeated.
    pub fn cancel(&self) {
        let mut inner = self.lock();
        inner.channel.cancel();
        self.finish(inner, true);
    }

    /// A signal for callers of this inbox, not yet set.
    pub fn signal(&self) -> Signal<M> {
        Signal::new(self.clone())
    }

    /// What has become of all messages so far.
    pub fn counts(&self) -> Counts {
        self.inspect(Channel::counts)
    }

    /// Looks at the channel. Everyone else waits for as long as that takes.
    pub fn inspect<T>(&self, look: impl FnOnce(&Channel<M>) -> T) -> T {
        look(&self.lock().channel)
    }

    fn lock(&self) -> MutexGuard<'_, Inner<M>> {
        lock(&self.shared.inner)
    }

    fn let_in<'a>(&'a self, inner: MutexGuard<'a, Inner<M>>) -> MutexGuard<'a, Inner<M>> {
        let_in(&self.shared.inner, inner)
    }

    /// Takes steps until the call returns or has to wait.
    fn go_on<'a>(
        &'a self,
        next: &mut Next,
        caller: Option<&Signal<M>>,
        choose: impl Fn(Choices) -> Option<Choice>,
        mut inner: MutexGuard<'a, Inner<M>>,
    ) -> Advanced<'a, M> {
        let mut stirs = false;
        loop {
            if next.at() == NextStep::Park {
                inner = self.let_in(inner);
            }
            let reason = caller.and_then(Signal::reason);
            match next.advance(&mut inner.channel, reason, &choose) {
                Progress::More => {}
                Progress::Closed => stirs = true,
                Progress::Parked => return Advanced::Waits(inner, Wait::Case),
                Progress::Blocked => return Advanced::Waits(inner, Wait::Mutex),
                Progress::Done(result) => {
                    self.finish(inner, stirs);
                    return Advanced::Returns(result);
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

    /// Waits for a moment only. A message that comes meanwhile costs neither side a wake-up, which takes
    /// longer than that. Whoever spun looks again before it sleeps.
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

    /// Gives the lock up at the end of a call. Wakes whoever waits if a case may have become ready, or
    /// if somebody waits for the mutex.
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
        // Threads that wake need the lock, and wakers run what is not ours.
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

/// What came of a Next that took its steps.
enum Advanced<'a, M> {
    Returns(Result<Taken<M>, Stop>),
    Waits(MutexGuard<'a, Inner<M>>, Wait),
}

/// What a Next waits for.
enum Wait {
    /// The mutex, in order to close.
    Mutex,
    /// A case of N1.
    Case,
}

/// Calls are asked for a case only if there is one, and each kind has its own ways to wait.
const NEVER: &str = "a call of this kind never answers so";

fn preferred(order: &[Choice]) -> impl Fn(Choices) -> Option<Choice> {
    move |cases| {
        let named = order.iter().copied().find(|choice| cases.contains(*choice));
        named.or_else(|| cases.iter().next())
    }
}
