//! Reads the steps and states in counterexample files that earlier releases saved.

use serde_json::Value;

use super::format::Counterexample;
use super::walk::with_path;
use crate::model::{Action, Description};
use crate::readable;

/// The former text of a stuttering step.
const STUTTER_TEXT: &str = "nothing happens any more";

/// Returns whether an earlier release would have saved an action, whose text is now `text`, as `saved`.
pub(super) fn is_former_text(action: &Action, text: &str, saved: &str) -> bool {
    if matches!(action, Action::Stutter) && saved == STUTTER_TEXT {
        return true;
    }
    // Long messages were truncated.
    saved.split_once('…').is_some_and(|(head, tail)| {
        head.contains(['{', '['])
            && !text.contains('…')
            && text.starts_with(head)
            && text.ends_with(tail)
    })
}

/// Returns the differences between a saved state and the current one, except for empty and unset fields, which were
/// not saved.
pub(super) fn changes(saved: Value, now: Value) -> Vec<String> {
    readable::changes(&readable::flagged(saved), &readable::flagged(now))
}

/// Returns why a counterexample may be no execution of the real system. Such paths are no longer saved.
pub fn doubt(model: &Description<'_>, found: &Counterexample) -> Option<String> {
    with_path(model, found, |matcher, path| {
        let model = matcher.model;
        let property = &model.properties[found.property_in(model)?];
        model.spurious(property, &path.states, &path.actions, found.cycle_start)
    })
}
