//! The rules for routes and for lists of them, as plain code.

use concord_catalog::engine::EngineRoute;
use concord_catalog::{Route, RouteState};

/// Returns whether a half-open range contains the key.
pub(super) fn contains(start: &[u8], end: Option<&[u8]>, key: &[u8]) -> bool {
    is_at_most(start, key) && end.is_none_or(|end| !is_at_most(end, key))
}

/// Keeps the frequent empty key from `memcmp`, which is very slow for it on some processors.
fn is_at_most(low: &[u8], high: &[u8]) -> bool {
    low.is_empty() || !high.is_empty() && low <= high
}

/// Returns the error code of the first rule that a route breaks (spec 4).
pub(super) fn route_flaw(route: &Route) -> Option<&'static str> {
    let is_empty = route.end.as_ref().is_some_and(|end| *end <= route.start);
    match (route.id, route.group, u8::from(route.state), is_empty) {
        (0, ..) => Some("catalog_route_id_required"),
        (_, 0, ..) => Some("catalog_group_id_required"),
        (_, _, 4.., _) => Some("catalog_invalid_route_state"),
        (_, _, _, true) => Some("catalog_invalid_route_range"),
        _ => None,
    }
}

/// Returns the last route that starts at or before the key, if it contains the key.
pub(super) fn owner<'a>(routes: &'a [EngineRoute], key: &[u8]) -> Option<&'a EngineRoute> {
    let started = routes.iter().rfind(|route| is_at_most(&route.start, key))?;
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

/// Sorts routes into catalog order (spec 4).
pub(super) fn sort(routes: &mut [Route]) {
    routes.sort_unstable_by(|a, b| {
        (&a.start, a.end.is_none(), &a.end, a.id).cmp(&(&b.start, b.end.is_none(), &b.end, b.id))
    });
}

fn ends_by(end: Option<&[u8]>, key: &[u8]) -> bool {
    end.is_some_and(|end| end <= key)
}
