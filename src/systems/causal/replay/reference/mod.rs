//! The reference core, [`State`](state::State), which follows spec 6.1 to 6.8.

pub mod areas;
pub mod base64;
pub mod clock_file;
pub(super) mod crash;
pub(super) mod deliverability;
mod delivery;
pub(super) mod error;
pub(super) mod holdings;
pub(super) mod local;
pub(super) mod log;
pub(super) mod message;
pub mod orset_file;
pub(super) mod record;
pub(super) mod sets;
pub(super) mod settings;
pub(super) mod state;
pub(super) mod step;
pub mod strategy;
pub mod text;
