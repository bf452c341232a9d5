//! Models of causal broadcast.
//!
//! Those in `world` check the current core, which nodes run. The one in `reference` checks upstream's design.

mod calls;
mod display;
pub mod oracle;
mod records;
pub mod reference;
pub(crate) mod text;
pub mod world;

use std::sync::Arc;

use concord_systems::causal::replay::{Profile, Settings, Strategies};
use concord_systems::causal::{Clock, Group};

pub use reference::protocol::{Applies, Causal, Tick, Wire};
pub use reference::protocol::{Call, Packet};

/// Returns the settings of each replica in a group of `members`.
fn replica_settings(members: usize) -> Vec<Arc<concord_systems::causal::Settings>> {
    let settings = group(Profile::Framed, members, 0).settings;
    settings.iter().map(|it| it.of_replica().into()).collect()
}

/// Returns a correct group of `members` nodes whose clock entries all start at `preset`.
fn group(profile: Profile, members: usize, preset: u64) -> Causal {
    let names = (0..members as u8).map(|node| crate::cluster::letter(node).to_string().into());
    let group = Group::new(names).expect("letters are distinct legal names");
    let settings = group.nodes().map(|me| {
        Arc::new(Settings {
            profile,
            group: group.clone(),
            me,
            initial: Clock::from_entries(vec![preset; members]),
            strategies: Strategies::CORRECT,
        })
    });
    Causal {
        settings: settings.collect(),
        applies: Applies::AtOnce,
        fair: true,
    }
}
