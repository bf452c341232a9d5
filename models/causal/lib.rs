//! Models of causal broadcast.
//!
//! Those in `world` check the current core, which nodes run, and `buffer` checks the plain type. The one in `reference` checks upstream's design.

#![cfg_attr(
    not(feature = "all"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        unused_macros,
        reason = "the other models share these helpers"
    )
)]

#[cfg(feature = "all")]
pub mod buffer;
#[cfg(feature = "all")]
pub mod entry;
#[cfg(feature = "all")]
pub mod oracle;
pub mod questions;
pub mod reading;
#[cfg(feature = "all")]
pub mod reference;
mod text;
pub mod world;

use concord_causal::replay::{Profile, Settings, Strategies};
use concord_causal::{Clock, Group, Node};

/// Returns the settings of each correct node in a group of `members`, whose clock entries all start at `initial`.
fn settings(members: usize, initial: u64) -> impl Iterator<Item = Settings> {
    let names =
        (0..members as u8).map(|node| concord_checker::cluster::letter(node).to_string().into());
    let group = Group::new(names).expect("letters are distinct legal names");
    (0..members as u16).map(move |me| Settings {
        profile: Profile::Framed,
        group: group.clone(),
        me: Node(me),
        initial: Clock::from_entries(vec![initial; members]),
        strategies: Strategies::CORRECT,
    })
}
