//! The encoding of route records, in codec versions 1 and 2 (spec 3.2, 13.1).

use bytes::Bytes;

use super::cursor::{Cursor, FieldError};
use crate::error::Error;
use crate::route::{Route, unless_zero};
use crate::settings::{Level, Settings};

const UNBOUNDED: u8 = 0;
const BOUNDED: u8 = 1;

/// The record layout that a codec byte selects.
enum Layout {
    /// Codec version 1 (spec 3.2).
    First,
    /// Codec version 2, which adds the split timestamp (spec 13.1).
    Second,
    /// A codec version above 2: the fields of version 2, followed by unknown data.
    Later,
}

/// Encodes a route: in codec version 1 (without the split timestamp) at level 1, and in version 2 at level 2. Fails if
/// [`Route::validate`] does.
pub fn encode_route(route: &Route, settings: &Settings) -> Result<Bytes, Error> {
    route.validate()?;
    let mut out = Vec::with_capacity(encoded_len(route, settings.level));
    append(&mut out, route, settings.level);
    Ok(out.into())
}

/// Decodes and validates a route (spec 3.2), copying its start and end. A malformed record is an `InvalidRouteRecord`;
/// [`Route::validate`] runs last. Level 1 accepts only codec version 1. Level 2 also accepts version 2, and reads the
/// known fields of later versions.
pub fn decode_route(raw: &[u8], settings: &Settings) -> Result<Route, Error> {
    let route = parse(raw, settings).map_err(refused)?;
    route.validate()?;
    Ok(route)
}

/// Returns the size of a route's record, in bytes.
pub(super) fn encoded_len(route: &Route, level: Level) -> usize {
    let end = route.end.as_ref().map_or(0, |end| 8 + end.len());
    let split_at = match level {
        Level::One => 0,
        Level::Two => 8,
    };
    35 + route.start.len() + end + split_at
}

/// Appends a route's record, without validating the route.
pub(super) fn append(out: &mut Vec<u8>, route: &Route, level: Level) {
    out.push(match level {
        Level::One => 1,
        Level::Two => 2,
    });
    out.extend(route.id.to_be_bytes());
    out.extend(route.group.to_be_bytes());
    out.push(route.state.into());
    out.extend(route.parent.unwrap_or(0).to_be_bytes());
    append_bytes(out, &route.start);
    match &route.end {
        None => out.push(UNBOUNDED),
        Some(end) => {
            out.push(BOUNDED);
            append_bytes(out, end);
        }
    }
    match level {
        Level::One => {}
        Level::Two => out.extend(route.split_at.unwrap_or(0).to_be_bytes()),
    }
}

fn append_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend((bytes.len() as u64).to_be_bytes());
    out.extend(bytes);
}

fn parse(raw: &[u8], settings: &Settings) -> Result<Route, FieldError> {
    let mut cursor = Cursor::new(raw);
    let layout = layout(&mut cursor, settings.level)?;
    let id = cursor.number("a route id of 8 bytes")?;
    let group = cursor.number("a group id of 8 bytes")?;
    let state = cursor.byte("a state")?.into();
    let parent = cursor.number("the id of the parent, 8 bytes")?;
    let start = cursor.bytes("the length of start, at most that of the rest")?;
    let end = end(&mut cursor)?;
    let split_at = match layout {
        Layout::First => 0,
        Layout::Second | Layout::Later => cursor.number("the timestamp of the split, 8 bytes")?,
    };
    match layout {
        Layout::First | Layout::Second => cursor.end()?,
        Layout::Later => {}
    }
    Ok(Route {
        id,
        start: Bytes::copy_from_slice(start),
        end: end.map(Bytes::copy_from_slice),
        group,
        state,
        parent: unless_zero(parent),
        split_at: unless_zero(split_at),
    })
}

fn layout(cursor: &mut Cursor<'_>, level: Level) -> Result<Layout, FieldError> {
    let expected = match level {
        Level::One => "codec version 1",
        Level::Two => "a codec version above 0",
    };
    let flaw = cursor.flaw(expected);
    let codec = cursor.byte(expected)?;
    match (level, codec) {
        (Level::One | Level::Two, 1) => Ok(Layout::First),
        (Level::Two, 2) => Ok(Layout::Second),
        (Level::Two, 3..) => Ok(Layout::Later),
        (Level::Two, 0) | (Level::One, _) => Err(flaw),
    }
}

fn end<'a>(cursor: &mut Cursor<'a>) -> Result<Option<&'a [u8]>, FieldError> {
    let expected = "an end flag, 0 or 1";
    let flaw = cursor.flaw(expected);
    match cursor.byte(expected)? {
        UNBOUNDED => Ok(None),
        BOUNDED => cursor
            .bytes("the length of end, at most that of the rest")
            .map(Some),
        _ => Err(flaw),
    }
}

const fn refused(flaw: FieldError) -> Error {
    Error::InvalidRouteRecord {
        at: flaw.at,
        expected: flaw.expected,
    }
}
