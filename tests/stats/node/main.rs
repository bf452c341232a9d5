//! The tweet statistics on their database.

mod reopening;
#[path = "../../nodes/adapters/simulated.rs"]
#[allow(dead_code, reason = "each subject uses only a part")]
mod simulated;
mod storage;
