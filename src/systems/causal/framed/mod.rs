//! The framed codec: frames, protobuf messages and their transport envelopes (spec 4).

mod error;
mod frame;
mod message;
mod transport;
mod wire;

pub use error::{Error, Reason};
pub use frame::{first_frame, frame, unframe};
pub use message::{Append, Create, Delete, Expunge, Msg, Operation, Store, senders};
pub use transport::{
    decode_bulk, decode_cluster, decode_confirmation, decode_fragment, decode_greeting,
    decode_welcome, encode_bulk, encode_cluster, encode_confirmation, encode_fragment,
    encode_greeting, encode_welcome,
};
