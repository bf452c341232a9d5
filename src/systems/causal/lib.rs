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
//! [`CausalBuffer`] orders any payload, with the history and the queue that nodes run. A node runs a [`Process`], which
//! keeps a [`Replica`](replica::Replica) of the OR-sets in a directory. It survives lost and restored disks and dead members.
//!
//! Guarantee: every message is delivered at every node exactly once and in causal order, and nodes that delivered the
//! same messages hold equal sets (spec 8). This holds under message loss, duplication and reordering, and under crashes
//! at any point. Assumptions: the group is fixed, synced writes survive, and only appends can be torn (spec 6.1).
//!
//! Specification: `docs/spec/causal.md`, whose sections the comments cite by number. Models: `causal/*`.

mod clock;
pub mod framed;
mod group;
pub mod orset;
pub mod process;
#[cfg(feature = "trace")]
pub mod replay;
pub mod replica;
mod request;
pub mod shell;
#[cfg(feature = "trace")]
pub mod trace;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use clock::{Clock, Node};
pub use group::{Group, GroupError, Settings};
#[doc(inline)]
pub use process::Process;
#[doc(inline)]
pub use replica::MessageId;
pub use replica::buffer::{BufferError, CausalBuffer, Gap, SavedBuffer, Stamped, UsedIncarnation};
pub use request::{FramedRequest, SubmitError, Submitted};

/// The name of a node, user, mailbox, value or tag. Short names are stored inline.
pub type Name = smol_str::SmolStr;
