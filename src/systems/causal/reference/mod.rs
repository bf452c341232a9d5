//! The reference core, [`State`](state::State), which follows spec 6.1 to 6.7 and replays upstream's traces.
//!
//! Nodes do not run it: the current core is [`Replica`](super::replica::Replica).

pub mod areas;
pub mod base64;
pub(super) mod crash;
pub(super) mod delivery;
pub(super) mod log;
pub mod orset_file;
pub(super) mod record;
pub(super) mod state;
mod step;
pub mod text;
