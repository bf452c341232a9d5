//! Answers questions about a list of routes by a linear scan.

use concord_catalog::engine::EngineRoute;
use concord_catalog::{Route, RouteState};

/// Returns whether a half-open range contains the key.
pub(super) fn contains(start: &[u8], end: Option<&[u8]>, key: &[u8]) -> bool {
    start <= key && end.is_none_or(|end| key < end)
}

/// Returns the last route that starts at or before the key, if it contains the key.
pub(super) fn owner<'a>(routes: &'a [EngineRoute], key: &[u8]) -> Option<&'a EngineRoute> {
    let started = routes.iter().rfind(|route| &route.start[..] <= key)?;
    contains(&started.start, started.end.as_deref(), key).then_some(started)
}

/// Returns the group and state of a key in a table without overlaps.
pub(super) fn owner_in(table: &[Route], key: &[u8]) -> Option<(u64, RouteState)> {
    let owner = table
        .iter()
        .rfind(|route| contains(&route.start, route.end.as_deref(), key))?;
    Some((owner.group, owner.state))
}

/// Returns whether each route ends at or before the start of the next.
pub(super) fn is_disjoint(routes: &[Route]) -> bool {
    routes.is_sorted_by(|left, right| ends_by(left.end.as_deref(), &right.start))
}

/// Like [`is_disjoint`], for the routes of an engine.
pub(super) fn is_engine_disjoint(routes: &[EngineRoute]) -> bool {
    routes.is_sorted_by(|left, right| ends_by(left.end.as_deref(), &right.start))
}

fn ends_by(end: Option<&[u8]>, key: &[u8]) -> bool {
    end.is_some_and(|end| end <= key)
}
