//! Selects parts of a state by their paths, for `--show` and `--hide`.

use serde_json::Value;

use super::changes::FieldPath;
use super::{NAME, object_of};

/// The placeholder for an omitted list element, so that the other elements keep their indices.
const OMITTED: &str = "…";

/// A filter for the parts of a state, by paths such as `a.log[2].term`. The whole state has the empty path. For
/// `concord-cli`; not public API.
#[derive(Clone, Copy)]
pub struct Selection<'a> {
    /// Returns whether to keep the part at a path.
    pub show: &'a dyn Fn(&str) -> bool,
    /// Returns whether to omit the part at a path, even inside a part that `show` keeps.
    pub hide: &'a dyn Fn(&str) -> bool,
}

impl Selection<'_> {
    /// Returns the selected parts of a state, or `None` if there are none.
    #[must_use]
    pub fn apply(&self, state: &Value) -> Option<Value> {
        self.select(&FieldPath::default(), state, false)
    }

    fn select(&self, path: &FieldPath, value: &Value, is_shown: bool) -> Option<Value> {
        if (self.hide)(&path.0) {
            return None;
        }
        let is_shown = is_shown || (self.show)(&path.0);
        let mut is_kept = is_shown;
        let mut select = |path: FieldPath, part| {
            let selected = self.select(&path, part, is_shown);
            is_kept |= selected.is_some();
            selected
        };
        let selected = match value {
            Value::Object(fields) => {
                let fields = fields.iter().filter_map(|(name, field)| match &**name {
                    NAME => Some((name, field.clone())),
                    _ => Some((name, select(path.field(name), field)?)),
                });
                object_of(fields)
            }
            Value::Array(elements) => {
                let elements = elements.iter().enumerate();
                let elements = elements.map(|(index, it)| select(path.index(index), it));
                elements.map(|it| it.unwrap_or(OMITTED.into())).collect()
            }
            scalar => scalar.clone(),
        };
        is_kept.then_some(selected)
    }
}
