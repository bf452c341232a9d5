//! Replays recorded traces of counters (spec section 11).
//!
//! ```
//! use std::io::Cursor;
//!
//! let trace = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"]}}
//! {"op":"start","args":{"node":"a","generation":"00000000000000000000000000000001"},"returns":null}
//! {"op":"increment","args":{"node":"a","key":"likes","block":"B1"},"returns":null}
//! {"op":"read","args":{"node":"a","key":"likes"},"returns":1}
//! "#;
//! let replayed = concord_counter::replay::replay(Cursor::new(trace))?;
//! assert_eq!(replayed.steps, 3);
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! A trace of a node is checked against a map of entries. Any other trace names blocks, and runs on [`State`].
//!
//! [`State`] is the *reference core*, which no node runs. It is the literal form of upstream's design, with one
//! Merkle-CRDT block for each change. Its [`Strategies`] choose between each defect of upstream and its remedy. With all
//! remedies it converges, provided that addresses do not collide, and that a block which a running replica holds can
//! eventually be fetched.

mod block_trace;
mod faulty;
mod message;
mod node_trace;
mod space;
mod state;
mod step;
mod strategy;

use std::io::{self, BufRead, Seek};

use concord_trace::{Args, Flaw, Reference, Replayed};

pub use message::{CallId, Failure, Input, Output, QueryEnd};
pub use space::{Small, SmallAddress, SmallKey, Space};
pub use state::State;
pub use strategy::{ClosedReads, Isolation, Lock, PublishFailure, Snapshot, Strategies};

use crate::Generation;

/// Replays a trace on the correct implementation.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    replay_against(source, Reference::Correct)
}

/// Replays a trace with in-memory disks. A trace of the profile `node` has only the correct reference.
///
/// # Errors
/// If reading `source` fails.
pub fn replay_against(
    mut source: impl BufRead + Seek,
    reference: Reference,
) -> io::Result<Replayed> {
    if concord_trace::configured(&mut source, "profile")? == Some("node".into()) {
        return node_trace::replay(source);
    }
    block_trace::replay(source, reference)
}

fn generation(args: &Args<'_>) -> Result<Generation, Flaw> {
    let text = args.string("generation")?;
    Generation::parse(text).ok_or_else(|| {
        let wanted = "32 lower-case hex digits";
        args.flaw("generation", format!("\"{text}\", expected {wanted}"))
    })
}
