//! Finds the owner of a key by a linear scan of the routes.

use concord_systems::catalog::engine::EngineRoute;
use concord_systems::catalog::{Route, RouteState};

/// Returns whether a half-open range contains the key.
pub(in crate::catalog) fn contains(start: &[u8], end: Option<&[u8]>, key: &[u8]) -> bool {
    start <= key && end.is_none_or(|end| key < end)
}

/// Returns the last route that starts at or before the key, if it contains the key.
pub(in crate::catalog) fn owner<'a>(
    routes: &'a [EngineRoute],
    key: &[u8],
) -> Option<&'a EngineRoute> {
    let started = routes.iter().rfind(|route| &route.start[..] <= key)?;
    contains(&started.start, started.end.as_deref(), key).then_some(started)
}

/// Returns all routes that contain the key, in list order.
pub(super) fn covering<'a>(routes: &'a [EngineRoute], key: &[u8]) -> Vec<&'a EngineRoute> {
    let has = |route: &&EngineRoute| contains(&route.start, route.end.as_deref(), key);
    routes.iter().filter(has).collect()
}

/// Returns the group and state of a key in a table without overlaps.
pub(in crate::catalog) fn owner_in(table: &[Route], key: &[u8]) -> Option<(u64, RouteState)> {
    let owner = table
        .iter()
        .rfind(|route| contains(&route.start, route.end.as_deref(), key))?;
    Some((owner.group, owner.state))
}

/// Returns whether the routes have strictly ascending starts and do not overlap.
pub(super) fn is_disjoint_and_ordered(routes: &[EngineRoute]) -> bool {
    for (at, left) in routes.iter().enumerate() {
        for right in &routes[at + 1..] {
            let has_ended = left.end.as_ref().is_some_and(|end| *end <= right.start);
            if left.start >= right.start || !has_ended {
                return false;
            }
        }
    }
    true
}
