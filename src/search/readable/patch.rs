//! JSON merge patches (RFC 7396) between readable values. In a patch, null removes a field.

use serde_json::{Map, Value};

use super::object_of;

/// Returns the merge patch that turns `before` into `after`, except that it removes fields that become null.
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
    object_of(gone.chain(changed))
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

/// Returns the paths of the fields that `patch` removes although they are null in `after`.
pub fn nulls(patch: &Value, after: &Value) -> Vec<Vec<String>> {
    let mut paths = Vec::new();
    for (name, change) in patch.as_object().into_iter().flatten() {
        match after.get(name) {
            Some(Value::Null) => paths.push(vec![name.clone()]),
            Some(after) => {
                let inner = nulls(change, after).into_iter();
                paths.extend(inner.map(|path| [vec![name.clone()], path].concat()));
            }
            None => {}
        }
    }
    paths
}

/// Sets the field at `path` to null, if its parent is an object.
pub fn set_null(value: &mut Value, path: &[String]) {
    if let Some((name, parents)) = path.split_last()
        && let Some(Value::Object(parent)) =
            parents.iter().try_fold(value, |it, key| it.get_mut(key))
    {
        parent.insert(name.clone(), Value::Null);
    }
}
