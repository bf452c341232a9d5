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
//! [`Inbox`] is the channel for threads and tasks, and [`Channel`] is the plain value inside it. A [`Broadcaster`] puts
//! an inbox on a transport.
//!
//! Every received message is returned once and in order, or counted as dropped or
//! rejected. The newest message is kept, and one is dropped only while the queue is full. No other call waits for a
//! publication, and consumers learn of the shutdown after the last message (BRC-S1 to S11, BRC-L1 to L4). This assumes
//! fair scheduling. Spec: `docs/spec/broadcast.md`. Models: `broadcast/*`. Loom checks the shell.

pub mod call;
mod channel;
pub mod machine;
mod message;
#[cfg(feature = "trace")]
pub mod replay;
pub mod shell;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use channel::Channel;
pub use message::{CAPACITY, Counts, Dequeued, Receipt, Stop, TOPIC};
#[doc(inline)]
pub use shell::{Broadcaster, Inbox, PubSub};
