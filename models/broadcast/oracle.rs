//! The oracle for the queue: recomputes its contents, counts and order from the fate of every message, independently of
//! the queue itself.

use std::fmt;

use serde::Serialize;

/// A record that a message reached a [`Fate`]. All messages of a run are distinct.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Event {
    pub(super) message: u8,
    pub(super) fate: Fate,
}

/// A stage that a message reaches in the broadcaster.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) enum Fate {
    /// The `Receive` call that carries the message acquired the mutex.
    Held,
    /// A `Next` call returned the message to a consumer.
    Taken,
    /// The message was dropped because the queue was full.
    Dropped,
    /// The message was discarded because the broadcaster is cancelled or closed.
    Rejected,
}

/// The expected message counts and queue contents while no `Receive` call is in progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Account {
    pub(super) received: u64,
    pub(super) returned: u64,
    pub(super) dropped: u64,
    pub(super) rejected: u64,
    /// The queued messages, in ascending order.
    pub(super) pending: Vec<u8>,
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            received,
            returned,
            dropped,
            rejected,
            pending,
        } = self;
        write!(
            f,
            "{received} received, {returned} taken, {dropped} dropped, {rejected} rejected and the queue {pending:?}"
        )
    }
}

/// Returns the messages that reached the stage `fate`, in order.
pub(super) fn all(events: &[Event], fate: Fate) -> Vec<u8> {
    let events = events.iter().filter(|event| event.fate == fate);
    events.map(|event| event.message).collect()
}

/// Returns whether a Next returned this message.
pub(super) fn was_taken(events: &[Event], message: u8) -> bool {
    let fate = Fate::Taken;
    events.contains(&Event { message, fate })
}

/// Returns whether the Receive of this message has taken the mutex.
pub(super) fn was_held(events: &[Event], message: u8) -> bool {
    let fate = Fate::Held;
    events.contains(&Event { message, fate })
}

/// Returns whether messages were returned in the order in which their Receives held the mutex. Gaps are allowed.
pub(super) fn in_order(events: &[Event]) -> bool {
    let held = all(events, Fate::Held);
    let position = |message: &u8| held.iter().position(|other| other == message);
    let taken = all(events, Fate::Taken);
    let mut pairs = taken.windows(2);
    pairs.all(|pair| position(&pair[0]) <= position(&pair[1]))
}

/// Returns whether every returned message was received, and was returned only once.
pub(super) fn once(events: &[Event]) -> bool {
    let times = |event| events.iter().filter(|other| *other == event).count();
    let mut taken = events.iter().filter(|event| event.fate == Fate::Taken);
    taken.all(|event| was_held(events, event.message) && times(event) == 1)
}

/// Returns the number of messages dropped since a message was last returned.
pub(super) fn missed(events: &[Event]) -> u64 {
    let is_taken = |event: &Event| event.fate == Fate::Taken;
    let since = events.rsplit(is_taken).next().unwrap_or_default();
    all(since, Fate::Dropped).len() as u64
}

/// Returns the expected counts and queue after `events`.
pub(super) fn account(events: &[Event]) -> Account {
    let gone = [Fate::Taken, Fate::Dropped, Fate::Rejected].map(|fate| all(events, fate));
    let is_gone = |message: &u8| gone.iter().any(|gone| gone.contains(message));
    let mut pending = all(events, Fate::Held);
    let received = pending.len() as u64;
    pending.retain(|message| !is_gone(message));
    pending.sort_unstable();
    let [returned, dropped, rejected] = gone.map(|gone| gone.len() as u64);
    Account {
        received,
        returned,
        dropped,
        rejected,
        pending,
    }
}
