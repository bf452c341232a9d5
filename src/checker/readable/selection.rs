//! Selects parts of a state by their paths, for `--show` and `--hide`.

use serde_json::Value;

use super::NAME;
use super::changes::FieldPath;

/// Replaces an omitted list element, so that the others keep their indices.
const OMITTED: &str = "…";

/// Patterns for paths such as `a.log[2].term`, in which `*` matches any text. For `concord-cli`; not public API.
#[derive(Clone, Copy, Debug, Default)]
pub struct Selection<'a> {
    /// The parts to keep. Empty means all.
    pub show: &'a [String],
    /// The parts to omit, even within those of `show`.
    pub hide: &'a [String],
}

impl Selection<'_> {
    /// Returns the selected parts of a state.
    pub(crate) fn apply(&self, state: &Value) -> Value {
        let selected = self.select(&FieldPath::default(), state, self.show.is_empty());
        selected.unwrap_or_else(|| Value::Object(serde_json::Map::new()))
    }

    /// Returns whether `pattern` matches the path of any part of `state`.
    #[must_use]
    pub fn occurs(pattern: &str, state: &Value) -> bool {
        let show = &[pattern.to_owned()];
        let selection = Selection { show, hide: &[] };
        selection
            .select(&FieldPath::default(), state, false)
            .is_some()
    }

    fn select(&self, path: &FieldPath, value: &Value, is_shown: bool) -> Option<Value> {
        let matches = |patterns: &[String]| patterns.iter().any(|it| is_match(it, &path.0));
        if matches(self.hide) {
            return None;
        }
        let is_shown = is_shown || matches(self.show);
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
                fields.collect()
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

fn is_match(pattern: &str, path: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('*') else {
        return pattern == path;
    };
    let (middle, suffix) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let rest = path
        .strip_prefix(prefix)
        .and_then(|it| it.strip_suffix(suffix));
    let mut pieces = middle.split('*');
    rest.and_then(|rest| pieces.try_fold(rest, |rest, piece| Some(rest.split_once(piece)?.1)))
        .is_some()
}
