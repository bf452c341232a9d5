//! The `scan` of a history's rule, which translates a read of a range of keys to a read of each key.

use concord_search::readable::short;
use serde_json::{Map, Value};

use super::{field, text};

const REQUIRED: [&str; 4] = ["start", "entries", "key", "value"];
const OPTIONAL: [&str; 2] = ["end", "limit"];

/// A key of a type that has an order. Strings are ordered by their bytes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OrderedKey {
    Integer(i128),
    Text(String),
}

impl OrderedKey {
    /// Converts a string or an integer, and returns `None` for any other value.
    pub(crate) fn of(key: &Value) -> Option<Self> {
        match key {
            Value::String(text) => Some(Self::Text(text.clone())),
            _ => key.as_number()?.as_i128().map(Self::Integer),
        }
    }

    fn parse(key: &Value) -> Result<Self, String> {
        Self::of(key).ok_or_else(|| invalid("key or bound", key, "a string or an integer"))
    }
}

/// The keys of which a scan shows whether they exist.
pub(crate) struct ScannedRange {
    pub(crate) start: OrderedKey,
    /// The exclusive upper bound, if there is one.
    pub(crate) end: Option<OrderedKey>,
    /// The keys for which the scan has a read, in ascending order. The other keys of the range are absent.
    pub(crate) keys: Vec<OrderedKey>,
}

fn invalid(name: &str, found: &Value, expected: &str) -> String {
    format!(
        "invalid {name} of a scan: {}, expected {expected}",
        short(found)
    )
}

/// Validates the keys of a rule's `scan`.
pub(super) fn check(scan: &Value) -> Result<(), String> {
    let mut names = scan.as_object().into_iter().flat_map(Map::keys);
    if names.all(|name| REQUIRED.contains(&&**name) || OPTIONAL.contains(&&**name))
        && REQUIRED.iter().all(|name| scan.get(name).is_some())
    {
        return Ok(());
    }
    Err("`scan` needs `start`, `entries`, `key` and `value`, and can only have `end` and `limit` besides".to_owned())
}

/// Returns the key and the result of each read of a scan, and the range that it covers.
pub(super) fn reads(scan: &Value) -> Result<(Vec<[Value; 2]>, ScannedRange), String> {
    let start = OrderedKey::parse(&scan["start"])?;
    let mut end = match &scan["end"] {
        Value::Null => None,
        end => Some(OrderedKey::parse(end)?),
    };
    let limit = match &scan["limit"] {
        Value::Null => 0,
        limit => limit
            .as_u64()
            .ok_or_else(|| invalid("limit", limit, "a number of entries"))?,
    };
    let entries = match &scan["entries"] {
        Value::Null => &[][..],
        Value::Array(entries) => entries,
        other => return Err(invalid("entries", other, "a list")),
    };
    if limit > 0 && entries.len() as u64 > limit {
        let expected = format!("at most its limit of {limit}");
        return Err(invalid(
            "number of entries",
            &entries.len().into(),
            &expected,
        ));
    }
    let is_in_range = |key: &OrderedKey| start <= *key && end.as_ref().is_none_or(|end| key < end);
    let mut reads = Vec::new();
    let mut keys: Vec<OrderedKey> = Vec::new();
    for entry in entries {
        let part = |name: &str| {
            let path = text(&scan[name]);
            let missing = || invalid("entry", entry, &format!("the field `{path}`"));
            field(entry, &path).ok_or_else(missing)
        };
        let key = part("key")?;
        let ordered = OrderedKey::parse(key)?;
        if !is_in_range(&ordered) || keys.last() >= Some(&ordered) {
            return Err(invalid("key", key, "ascending keys within its range"));
        }
        keys.push(ordered);
        reads.push([key.clone(), part("value")?.clone()]);
    }
    if entries.is_empty() && is_in_range(&start) {
        // The reads of absent keys copy their process and times from another read, so there must be one.
        keys.push(start.clone());
        reads.push([scan["start"].clone(), Value::Null]);
    } else if limit > 0 && entries.len() as u64 == limit {
        // A full page says nothing about the keys after its last one.
        end = keys.last().cloned();
    }
    Ok((reads, ScannedRange { start, end, keys }))
}
