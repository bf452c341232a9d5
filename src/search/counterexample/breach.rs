//! Builds the lines that name the assumptions that a counterexample breaks.

use super::path::Path;
use crate::model::{Bounds, Breach, Description};
use crate::readable::sorted_by_key;

/// Returns one line for each assumption of `property` that the path breaks, the earliest first.
pub(super) fn breaches(model: &Description<'_>, path: &Path, property: &str) -> Vec<String> {
    let breaches = model.model.breaches(property, &path.states, &path.actions);
    let breaches = sorted_by_key(breaches, |breach| breach.step);
    let line = |breach| sentence(property, breach, &model.schema().bounds);
    breaches.iter().map(line).collect()
}

fn sentence(property: &str, breach: &Breach, bounds: &Bounds) -> String {
    let quoted = breach.bounds.iter().filter_map(|name| {
        let value = bounds.get(*name).filter(|value| **value != 0)?;
        Some(format!("{name}={value}"))
    });
    let quoted = Vec::from_iter(quoted).join(" and ");
    let but = if quoted.is_empty() { "" } else { ", but " };
    let place = match breach.step {
        0 => "the initial state".to_owned(),
        step => format!("step {step}"),
    };
    let statement = breach.statement;
    format!("{property} assumes that {statement}{but}{quoted} (broken in {place})")
}
