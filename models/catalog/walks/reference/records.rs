//! An independent encoder of records.

use concord_catalog::Route;
use concord_catalog::delta::Delta;

/// Encodes a route in the given codec version (spec 3.2, 13.1).
pub(crate) fn route_record(route: &Route, codec: u8) -> Vec<u8> {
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
pub(crate) fn delta_record(delta: &Delta) -> Vec<u8> {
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
pub(crate) fn number_record(number: u64) -> Vec<u8> {
    [vec![1], eight(number)].concat()
}

fn eight(number: u64) -> Vec<u8> {
    number.to_be_bytes().into()
}

fn counted(bytes: &[u8]) -> Vec<u8> {
    [eight(bytes.len() as u64), bytes.to_vec()].concat()
}
