//! The handles that tasks hold. Dropping a handle tells the shell that its task has exited.

use std::fmt;
use std::future::{Future, poll_fn};
use std::task::{Context, Poll, ready};

use super::outbox::{Outbox, Wakers};
use super::{Action, Event, Shared, Stopped};
use crate::error::Reason;
use crate::process::{Input, Store};
use crate::sync::{Arc, lock, on_drop};
use crate::wire::Kind;
use crate::{Message, Space};

/// The handle of a stream's reader task. Dropping it before the stream ends cancels the stream.
#[must_use = "a stream without its reader ends"]
pub struct Reader<S: Space, D: Store<S>>(Half<S, D>);

/// The handle of a stream's writer task. Dropping it before the last action cancels the stream.
#[must_use = "a stream without its writer ends"]
pub struct Writer<S: Space, D: Store<S>>(Half<S, D>);

/// The handle of the driver task. Events are lost once it is dropped.
#[must_use = "nothing is opened without it"]
pub struct Driver<S: Space, D: Store<S>>(Arc<Shared<S, D>>);

/// The handle of a task that is not a reader, a writer or the driver. Shutdown waits until it is dropped.
#[must_use = "a routine has ended once it is dropped"]
pub struct Member<S: Space, D: Store<S>>(Arc<Shared<S, D>>);

/// The reader and writer of a stream.
pub type Routines<S, D> = (Reader<S, D>, Writer<S, D>);

pub(super) type StreamParts<S, D> = (
    Arc<Shared<S, D>>,
    <S as Space>::Stream,
    Arc<Outbox<Action<S>>>,
);

struct Half<S: Space, D: Store<S>> {
    shared: Arc<Shared<S, D>>,
    stream: S::Stream,
    outbox: Arc<Outbox<Action<S>>>,
    /// Whether the task completed normally.
    done: bool,
}

impl<S: Space, D: Store<S>> Reader<S, D> {
    pub(super) fn new(of: StreamParts<S, D>) -> Self {
        Self(Half::new(of))
    }

    /// Returns the stream's identifier.
    pub fn stream(&self) -> S::Stream {
        self.0.stream
    }

    /// Returns the kind of the next message, for decoding. `None` means that only the end of the stream is expected.
    pub fn expects(&self) -> Option<Kind> {
        lock(&self.0.shared.core).process.expects(&self.0.stream)
    }

    /// Waits until the writer has no queued actions, then passes a message to the core. Dropping the future earlier
    /// discards the message. The step blocks for as long as the storage does.
    ///
    /// # Errors
    /// If the stream was stopped. The task should then exit.
    pub async fn message(&mut self, message: Message<S>) -> Result<(), Stopped> {
        poll_fn(|context| self.0.outbox.poll_room(context)).await?;
        let stream = self.0.stream;
        self.0.shared.tell(Input::Message { stream, message });
        Ok(())
    }

    /// Completes once the stream is stopped and the task should exit. Race it against reads from the transport.
    pub fn stopped(&mut self) -> impl Future<Output = ()> + Unpin + '_ {
        poll_fn(|context| self.0.outbox.poll_stopped(context))
    }

    /// Reports that the stream's input ended, and ends this task. The writer continues to its last action.
    pub fn ended(mut self, reason: Reason) {
        self.0.end(reason);
    }
}

impl<S: Space, D: Store<S>> Writer<S, D> {
    pub(super) fn new(of: StreamParts<S, D>) -> Self {
        Self(Half::new(of))
    }

    /// Returns the stream's identifier.
    pub fn stream(&self) -> S::Stream {
        self.0.stream
    }

    /// Waits for the next action. `None` means that there are no more, and the task should exit.
    pub fn action(&mut self) -> impl Future<Output = Option<Action<S>>> + Unpin + '_ {
        poll_fn(|context| self.poll_action(context))
    }

    fn poll_action(&mut self, context: &Context<'_>) -> Poll<Option<Action<S>>> {
        let action = ready!(self.0.outbox.poll_next(context));
        self.0.done |= matches!(action, None | Some(Action::Finish | Action::Reset));
        Poll::Ready(action)
    }

    /// Completes once the current action is obsolete. Race it against writes to the transport. The next action is a
    /// reset, or `None` if the peer disconnected.
    pub fn void(&mut self) -> impl Future<Output = ()> + Unpin + '_ {
        poll_fn(|context| self.0.outbox.poll_void(context))
    }

    /// Reports that the idle timer fired (spec 3.1).
    pub fn idle(&self) {
        let stream = self.0.stream;
        self.0.shared.tell(Input::Idle { stream });
    }

    /// Reports that the stream broke, and ends this task.
    pub fn ended(mut self, reason: Reason) {
        self.0.end(reason);
    }
}

impl<S: Space, D: Store<S>> Driver<S, D> {
    pub(super) const fn new(shared: Arc<Shared<S, D>>) -> Self {
        Self(shared)
    }

    /// Waits for the next event. `None` means that shutdown has begun and the queue is drained, so the task should
    /// exit.
    pub fn event(&mut self) -> impl Future<Output = Option<Event<S>>> + Unpin + '_ {
        poll_fn(|context| self.0.events.poll_next(context))
    }
}

impl<S: Space, D: Store<S>> Member<S, D> {
    pub(super) const fn new(shared: Arc<Shared<S, D>>) -> Self {
        Self(shared)
    }
}

impl<S: Space, D: Store<S>> Half<S, D> {
    fn new((shared, stream, outbox): StreamParts<S, D>) -> Self {
        Self {
            shared,
            stream,
            outbox,
            done: false,
        }
    }

    /// Ends the stream, unless it has already ended.
    fn end(&mut self, reason: Reason) {
        self.done = true;
        if !self.outbox.has_ended() {
            let stream = self.stream;
            self.shared.tell(Input::Ended { stream, reason });
        }
    }
}

impl<S: Space, D: Store<S>> Drop for Half<S, D> {
    fn drop(&mut self) {
        on_drop(|| {
            if !self.done {
                self.end(Reason::Canceled);
            }
            self.shared.leave(Some(&self.stream));
        });
    }
}

impl<S: Space, D: Store<S>> Drop for Driver<S, D> {
    fn drop(&mut self) {
        on_drop(|| {
            self.0.events.end(&mut Wakers::new());
            self.0.leave(None);
        });
    }
}

impl<S: Space, D: Store<S>> Drop for Member<S, D> {
    fn drop(&mut self) {
        on_drop(|| self.0.leave(None));
    }
}

macro_rules! opaque {
    ($($name:ident)+) => {
        $(impl<S: Space, D: Store<S>> fmt::Debug for $name<S, D> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct(stringify!($name)).finish_non_exhaustive()
            }
        })+
    };
}

opaque! { Reader Writer Driver Member }
