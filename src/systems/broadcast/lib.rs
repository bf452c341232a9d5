//! The gossip broadcaster between network and replicated store: a mutex and a drop-oldest channel.
//!
//! ```
//! use concord_broadcast::Inbox;
//!
//! let inbox = Inbox::with_capacity(2.try_into()?);
//! for message in ["a", "b", "c"] {
//!     inbox.receive(message);
//! }
//! // The full queue dropped "a" instead of making the network wait.
//! let taken = inbox.blocking_take()?;
//! assert_eq!((taken.message, taken.missed), ("b", 1));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`Inbox`] is the channel for threads and tasks, and [`Channel`] is the plain value inside it.
//!
//! With [`Strategies::CORRECT`], every received message is returned once and in order, or counted as dropped or
//! rejected. The newest message is kept, and one is dropped only while the queue is full. No other call waits for a
//! publication, and consumers learn of the shutdown (BRC-S1 to S10, BRC-L1 to L4). This assumes fair scheduling. Spec:
//! `docs/spec/broadcast.md`. Models: `broadcast/*`; `tests/` explores every interleaving of the shell.

mod call;
mod channel;
mod compat;
mod faulty;
mod layout;
mod message;
pub mod shell;
mod state;
mod step;
mod strategy;
#[cfg(feature = "trace")]
pub mod trace;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use call::{Next, NextStep, Progress, Receive, ReceiveStep};
pub use channel::{Channel, Choices};
pub use layout::StateLayout;
pub use message::{
    Abort, CAPACITY, CallId, Choice, Counts, Dequeued, Input, Output, Reason, Receipt, Stop, TOPIC,
    Taken,
};
pub use shell::{Broadcaster, Inbox, NextMessage, PubSub, Signal};
pub use state::{Broadcast, Call, State};
pub use strategy::{
    Close, Drained, Losses, Mutation, Overflow, Publication, Shutdown, Strategies, Waiting,
};
