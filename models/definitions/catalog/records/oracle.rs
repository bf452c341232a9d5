//! An independent encoder of records. It classifies bytes by encoding every candidate value.

use concord_systems::catalog::Route;
use concord_systems::catalog::delta::{Change, Delta};

type Code = &'static str;

/// Encodes a route in the given codec version (spec 3.2, 13.1).
pub(in crate::catalog) fn route_record(route: &Route, codec: u8) -> Vec<u8> {
    let mut fields: Vec<Vec<u8>> = vec![
        vec![codec],
        eight(route.id),
        eight(route.group),
        vec![route.state.into()],
        eight(route.parent.unwrap_or(0)),
        counted(&route.start),
    ];
    match &route.end {
        None => fields.push(vec![0]),
        Some(end) => fields.extend([vec![1], counted(end)]),
    }
    if codec > 1 {
        fields.push(eight(route.split_at.unwrap_or(0)));
    }
    fields.concat()
}

/// Encodes a delta of level 2 (spec 13.2).
pub(in crate::catalog) fn delta_record(delta: &Delta) -> Vec<u8> {
    let mut fields: Vec<Vec<u8>> = vec![
        vec![1],
        eight(delta.previous),
        eight(delta.version),
        eight(delta.changes.len() as u64),
    ];
    for change in &delta.changes {
        let (code, payload) = match &change.route {
            Some(route) => (1, route_record(route, 2)),
            None => (2, Vec::new()),
        };
        fields.extend([vec![code], eight(change.route_id), counted(&payload)]);
    }
    fields.concat()
}

/// Encodes a number (spec 3.1).
pub(in crate::catalog) fn number_record(number: u64) -> Vec<u8> {
    [vec![1], eight(number)].concat()
}

/// Returns the error code of the first rule that a route breaks (spec 4).
pub(in crate::catalog) fn route_flaw(route: &Route) -> Option<Code> {
    let is_empty = route.end.as_ref().is_some_and(|end| *end <= route.start);
    match (route.id, route.group, u8::from(route.state), is_empty) {
        (0, ..) => Some("catalog_route_id_required"),
        (_, 0, ..) => Some("catalog_group_id_required"),
        (_, _, 4.., _) => Some("catalog_invalid_route_state"),
        (_, _, _, true) => Some("catalog_invalid_route_range"),
        _ => None,
    }
}

/// Returns the error code of the first rule that a delta breaks (spec 13.2). Assumes that each upsert has its route's
/// id.
pub(super) fn delta_flaw(delta: &Delta) -> Option<Code> {
    if delta.previous + 1 != delta.version {
        return Some("catalog_delta_version_gap");
    }
    let mut changes = delta.changes.iter().enumerate();
    changes.find_map(|(place, change)| {
        let before = &delta.changes[..place];
        let is_repeated = before.iter().any(|other| other.route_id == change.route_id);
        match change {
            Change { route_id: 0, .. } => Some("catalog_invalid_delta_mutation"),
            _ if is_repeated => Some("catalog_invalid_delta_mutation"),
            Change { route: None, .. } => None,
            Change {
                route: Some(route), ..
            } => route_flaw(route),
        }
    })
}

/// Returns whether a reader of this level must decode `raw` as `route`.
pub(super) fn stands_for(raw: &[u8], route: &Route, level: u8) -> bool {
    match raw.first() {
        Some(1) => route.split_at.is_none() && raw == route_record(route, 1),
        Some(2) if level == 2 => raw == route_record(route, 2),
        Some(codec @ 3..) if level == 2 => raw.starts_with(&route_record(route, *codec)),
        _ => false,
    }
}

/// Returns the expected error code for decoding `raw`, or `None` if it encodes a valid route of `universe`.
pub(super) fn route_code(raw: &[u8], universe: &[Route], level: u8) -> Option<Code> {
    match universe.iter().find(|route| stands_for(raw, route, level)) {
        Some(route) => route_flaw(route),
        None => Some("catalog_invalid_route_record"),
    }
}

/// Returns the expected error code for decoding `raw`, or `None` if it encodes a valid delta of `universe`.
pub(super) fn delta_code(raw: &[u8], universe: &[Delta]) -> Option<Code> {
    match universe.iter().find(|delta| raw == delta_record(delta)) {
        Some(delta) => delta_flaw(delta),
        None => Some("catalog_invalid_delta_record"),
    }
}

fn eight(number: u64) -> Vec<u8> {
    (0..8)
        .rev()
        .map(|place| (number >> (8 * place)) as u8)
        .collect()
}

fn counted(bytes: &[u8]) -> Vec<u8> {
    [eight(bytes.len() as u64), bytes.to_vec()].concat()
}
