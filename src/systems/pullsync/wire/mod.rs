//! The wire format: protobuf messages and their frames (spec 6).

mod epoch;
mod fields;
mod frame;
mod message;

pub use frame::{FrameError, Reader, frame};
pub use message::{InconsistentHashLength, Kind, Malformed, Message};

use super::message::Protocol;

/// Returns the protocol ID that names a kind of stream (spec 6).
pub const fn protocol_id(protocol: Protocol) -> &'static str {
    match protocol {
        Protocol::Pullsync => "/penguin/pullsync/1.0.0/pullsync",
        Protocol::Cursors => "/penguin/pullsync/1.0.0/cursors",
        Protocol::Cancel => "/penguin/pullsync/1.0.0/cancel",
    }
}
