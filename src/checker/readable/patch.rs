//! The difference of two readable values as a JSON merge patch (RFC 7396): parts that changed, with null
//! for those that went. Readable values have no null of their own.

use serde_json::{Map, Value};

/// What makes `after` of `before`.
#[must_use]
pub fn patch(before: &Value, after: &Value) -> Value {
    let (Value::Object(before), Value::Object(after)) = (before, after) else {
        return after.clone();
    };
    let gone = before.keys().filter(|name| !after.contains_key(*name));
    let gone = gone.map(|name| (name.clone(), Value::Null));
    let changed = after
        .iter()
        .filter_map(|(name, after)| match before.get(name) {
            Some(before) if before == after => None,
            Some(before) => Some((name.clone(), patch(before, after))),
            None => Some((name.clone(), after.clone())),
        });
    Value::Object(gone.chain(changed).collect())
}

/// Applies a merge patch.
pub fn apply(value: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else {
        value.clone_from(patch);
        return;
    };
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    let Value::Object(parts) = value else {
        return;
    };
    for (name, change) in changes {
        match change {
            Value::Null => {
                parts.remove(name);
            }
            change => apply(parts.entry(name.clone()).or_insert(Value::Null), change),
        }
    }
}
