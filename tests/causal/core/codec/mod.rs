//! The codec of the text profile (spec 3).

mod errors;
