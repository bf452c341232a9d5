//! The gossip broadcaster between network and replicated store: a mutex and a drop-oldest channel.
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

// The shell imports `crate::sync`, so that loom and shuttle can compile it with their own primitives.
use concord_base::sync;

pub use call::{Next, NextStep, Progress, Receive, ReceiveStep};
pub use channel::{Channel, Choices};
pub use layout::StateLayout;
pub use message::{
    Abort, CAPACITY, CallId, Choice, Counts, Input, Output, Reason, Receipt, Stop, TOPIC, Taken,
};
pub use shell::{Broadcaster, Inbox, NextMessage, PubSub, Signal};
pub use state::{Broadcast, Call, State};
pub use strategy::{
    Close, Drained, Losses, Mutation, Overflow, Publication, Shutdown, Strategies, Waiting,
};
