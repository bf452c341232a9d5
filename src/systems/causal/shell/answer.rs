//! A blocking one-shot channel.

use std::fmt;
use std::mem;

use super::monitor::Monitor;
use crate::sync::{Arc, on_drop};

/// Creates a one-shot channel, and returns its sending and receiving halves.
pub fn answer<T>() -> (Answer<T>, Ticket<T>) {
    let slot = Arc::new(Monitor::new(Slot::Awaited));
    let answer = Answer {
        slot: Arc::clone(&slot),
        value: None,
    };
    (answer, Ticket(slot))
}

/// The sending half of a one-shot channel. Dropping it wakes the receiver.
pub struct Answer<T> {
    slot: Arc<Monitor<Slot<T>>>,
    /// The value to send on drop.
    value: Option<T>,
}

/// The receiving half of a one-shot channel.
#[must_use = "the answer is lost with it"]
pub struct Ticket<T>(Arc<Monitor<Slot<T>>>);

/// The error returned when an [`Answer`] is dropped without a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("no answer will be given")]
pub struct Abandoned;

enum Slot<T> {
    Awaited,
    /// The sender was dropped, with or without a value.
    Settled(Option<T>),
}

impl<T> Answer<T> {
    /// Sends the value without blocking. It is lost if the ticket was dropped.
    pub fn give(mut self, value: T) {
        self.value = Some(value);
    }
}

impl<T> Drop for Answer<T> {
    fn drop(&mut self) {
        let settled = Slot::Settled(self.value.take());
        on_drop(|| {
            self.slot.change(|slot| *slot = settled);
        });
    }
}

impl<T> Ticket<T> {
    /// Waits for the answer.
    ///
    /// # Errors
    /// If the [`Answer`] was dropped without a value.
    pub fn wait(self) -> Result<T, Abandoned> {
        let settled = |slot: &mut Slot<T>| match mem::replace(slot, Slot::Awaited) {
            Slot::Awaited => None,
            Slot::Settled(value) => Some(value),
        };
        self.0.wait_for(settled).ok_or(Abandoned)
    }
}

impl<T> fmt::Debug for Answer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Answer").finish_non_exhaustive()
    }
}

impl<T> fmt::Debug for Ticket<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket").finish_non_exhaustive()
    }
}
