//! The encodings of stored records: numbers (spec 3.1), routes (spec 3.2, 13.1) and deltas (spec 13.2).

mod cursor;
mod delta;
mod number;
mod route;

pub use delta::{decode_delta, encode_delta};
pub use number::{decode_delta_floor, decode_next_route_id, decode_version, encode_number};
pub use route::{decode_route, encode_route};
