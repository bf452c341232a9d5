//! Seeded bugs: one handler table for all peers (D24), and all-or-nothing deliveries (D29).

use super::Ending;
use crate::space::Space;
use crate::strategy::Collected;

/// Drops all deliveries if any wanted chunk is missing (D29).
pub(super) fn withhold<S: Space>(ending: &mut Ending<S>, how: Collected) {
    if how == Collected::NothingDelivered && !ending.missing.is_empty() {
        ending.deliveries.clear();
    }
}

/// Returns the first registry key with this request ID, regardless of its peer (D24).
pub(super) fn shared_key<'a, P: Copy + 'a>(
    mut keys: impl Iterator<Item = &'a (P, u32)>,
    ruid: u32,
) -> Option<(P, u32)> {
    keys.find(|key| key.1 == ruid).copied()
}
