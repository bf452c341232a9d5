//! Replays traces (spec 11), and has the reference core that the traces of upstream and of early nodes need.
//!
//! [`replay()`] checks one trace, and [`together`] checks the traces of a group against each other.
//!
//! ```
//! let trace = concat!(
//!     r#"{"trace":"concord/1","system":"causal","config":{"profile":"framed","nodes":["a","b"]}}"#, "\n",
//!     r#"{"op":"clock","args":{"node":"a"},"returns":{"a":0,"b":0}}"#, "\n",
//! );
//! let replayed = concord_causal::replay::replay(std::io::Cursor::new(trace))?;
//! assert_eq!(replayed.verdict(), "conforms");
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! The reference core, [`State`], is the literal form of upstream's design, and [`strategy`] selects upstream's defects.
//! No node runs it. It works on encoded messages and log records, because the specification's crash points are byte
//! offsets. Comments cite the defects of the specification's section 9 as D1, D2 and so on.

mod interpreter;
mod reference;

pub use interpreter::{held, replay, together};
pub use reference::deliverability::Deliverability;
pub use reference::error::{
    AckError, FlushError, ReceiveError, RecoverError, Refusal, SubmitError,
};
pub use reference::holdings::{Element, Holdings, Unreadable};
pub use reference::local::{Request, TextRequest};
pub use reference::log::{Log, LogName};
pub use reference::message::{
    Applied, Change, Entry, Flushed, Input, Message, Operation, Output, Received, Stopped, Write,
};
pub use reference::record::Record;
pub use reference::sets::{Dot, Set, Sets, UserSets};
pub use reference::settings::{Profile, Settings};
pub use reference::state::{Disk, Halt, Recovered, State};
pub use reference::step::take_over::{Rejoin, TakeOverError};
pub use reference::strategy::{Duplicates, Strategies};
pub use reference::{areas, base64, clock_file, orset_file, strategy, text};
