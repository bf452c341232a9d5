//! The framed codec: frames, protobuf messages and their transport envelopes (spec 4).

mod error;
mod frame;
mod message;
mod transport;
mod wire;

pub use error::{Error, Reason};
pub use frame::{first_frame, frame, unframe};
pub use message::{Append, Create, Delete, Expunge, Msg, Operation, Store};
pub use transport::{
    Fragment, decode_cluster, decode_confirmation, encode_cluster, encode_confirmation,
};
