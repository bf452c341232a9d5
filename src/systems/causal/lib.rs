//! Reliable causal broadcast with vector clocks, and the OR-set that it replicates.
//!
//! ```
//! use concord_causal::{CausalBuffer, Node};
//!
//! let [mut a, mut b, mut c] = [0, 1, 2].map(|me| CausalBuffer::new(Node(me), 3, 1));
//! let question = a.send("lunch?");
//! b.receive(question.clone())?;
//! let answer = b.send("yes");
//!
//! // The answer overtakes the question, and waits for it.
//! assert!(c.receive(answer)?.is_empty());
//! assert_eq!(c.receive(question)?, ["lunch?", "yes"]);
//! # Ok::<(), concord_causal::BufferError<&str>>(())
//! ```
//!
//! [`CausalBuffer`] orders any payload, with the history and the queue that nodes run.
//!
//! The current core is [`replica::Replica`]: nodes run it, and it survives lost and restored disks and dead members
//! (spec 6.9). [`State`] is the reference core, which replays upstream's traces. [`incarnation`] is compatibility code.
//!
//! Guarantee: every message is delivered at every node exactly once and in causal order, and nodes that delivered the
//! same messages hold equal sets (spec 8). This holds under message loss, duplication and reordering, and under crashes
//! at any point. Assumptions: the group is fixed, synced writes survive, and only appends can be torn (spec 6.1).
//!
//! Specification: `docs/spec/causal.md`. Comments cite its sections by number, and the upstream defects in its section
//! 9 as D1, D2 and so on. Models: `causal/*`.
//!
//! The cores work on encoded messages and log records, because the spec's crash points are byte offsets. Models
//! therefore run the codecs too. Nodes are identified by their index in the group.

mod clock;
pub mod clock_file;
mod compat;
mod error;
pub mod framed;
mod group;
mod local;
mod message;
mod orset;
#[doc(hidden)]
pub mod process;
mod reference;
pub mod replica;
mod settings;
pub mod shell;
#[doc(hidden)]
pub mod strategy;
#[cfg(feature = "trace")]
pub mod trace;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use clock::{Clock, Deliverability, Node};
pub use compat::incarnation;
pub use error::{AckError, FlushError, ReceiveError, RecoverError, Refusal, SubmitError};
pub use group::{Group, GroupError, Profile};
pub use local::{FramedRequest, Request, TextRequest};
pub use message::{
    Applied, Change, Delivery, Entry, Flushed, Input, Message, Operation, Output, Received,
    Stopped, Submitted, Write,
};
pub use orset::{AnyDot, Contents, Dot, Pair, Set, Sets, UserSets};
#[doc(hidden)]
pub use process::Process;
pub use reference::crash::CrashPoint;
pub use reference::delivery::{Found, Pending, Scan};
pub use reference::log::{Log, LogName};
pub use reference::record::Record;
pub use reference::state::{Disk, Halt, Recovered, State};
pub use reference::{areas, base64, orset_file, text};
pub use replica::MessageId;
pub use replica::buffer::{BufferError, CausalBuffer, Stamped};
pub use settings::Settings;
pub use strategy::{Dependencies, Duplicates, Strategies};

/// The name of a node, user, mailbox, value or tag. Short names are stored inline.
pub type Name = smol_str::SmolStr;

/// The maximum total size, in bytes, of the messages that a node keeps for its peers. A peer that lacks more gets the
/// whole state.
pub const BACKLOG: usize = 64 << 20;
