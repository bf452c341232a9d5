//! Finds the steps of a saved counterexample in a model that may have changed since.
//!
//! No part of a saved step identifies it: positions and client numbers shift, texts get reworded or leave out fields,
//! and state digests change with every new field. So every *reading*, a path whose actions plausibly match the saved
//! steps, is tried. A counterexample counts as repaired only if no reading violates the property.

use std::collections::HashSet;

use serde_json::Value;

use super::earlier_releases::is_former_text;
use super::format::Counterexample;
use super::path::Path;
use super::rerun::EXPLAINED;
use crate::model::{Action, Description, RecordedAction, State};
use crate::readable;

/// The maximum number of steps that are tried beyond the length of the counterexample.
const MAX_DETOURS: usize = 20_000;

/// The kind of evidence that a model's action matches a saved step, strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    TextAndIdentity,
    Text,
    /// The action has the saved JSON form or, if it has no JSON form, leads to the saved state.
    Identity,
    /// No evidence: the states have changed too, so any action may be the saved one under a new name.
    Guess,
}

pub(super) enum Reading {
    /// A path that violates the property.
    Violating(Path),
    /// No matching path violates the property. Holds the most plausible path, up to a step that is not enabled.
    Harmless(Path),
    /// Too many paths match the saved steps to try them all.
    Ambiguous,
}

pub(super) struct Matcher<'a> {
    pub(super) model: &'a Description<'a>,
    pub(super) recorded: &'a Counterexample,
    pub(super) actions: &'a [RecordedAction],
}

impl Matcher<'_> {
    /// Searches for a path that matches the saved steps, preferring one that `violates` accepts. Returns `None` if the
    /// model has no initial state.
    pub(super) fn read(&self, violates: &dyn Fn(&Path) -> bool) -> Option<Reading> {
        let mut initial = self.model.initial();
        let is_saved = |state: &State| self.model.has_digest(state, &self.recorded.init);
        if initial.iter().any(is_saved) {
            initial.retain(is_saved);
        }
        let search = |weakest| {
            let readings = initial
                .iter()
                .map(|first| self.search(first, weakest, violates));
            readings.min_by_key(|reading| match reading {
                Reading::Violating(_) => 0,
                Reading::Ambiguous => 1,
                Reading::Harmless(path) => usize::MAX - path.actions.len(),
            })
        };
        let reading = search(Evidence::Identity)?;
        let is_stuck = matches!(&reading, Reading::Harmless(path) if !self.is_whole(path));
        let guessed = is_stuck.then(|| search(Evidence::Guess)).flatten();
        guessed
            .filter(|it| matches!(it, Reading::Violating(_)))
            .or(Some(reading))
    }

    /// Searches depth-first from one initial state for a path that matches the saved steps, most plausible step first.
    fn search(
        &self,
        initial: &State,
        weakest: Evidence,
        violates: &dyn Fn(&Path) -> bool,
    ) -> Reading {
        let mut path = Path::new(initial.clone());
        let mut longest = path.clone();
        let mut pending = Vec::new();
        let mut seen = HashSet::new();
        for _ in 0..self.actions.len() + MAX_DETOURS {
            let at = path.actions.len();
            let before = pending.len();
            // Only a liveness violation depends on how a state was reached.
            let is_new = self.recorded.kind.is_liveness() || seen.insert((at, path.last().clone()));
            if at < self.actions.len() && is_new {
                let steps = self.candidates(&path, weakest).into_iter();
                pending.extend(steps.rev().map(|step| (at, step)));
            }
            if pending.len() == before {
                if violates(&path) {
                    return Reading::Violating(path);
                }
                if at > longest.actions.len() {
                    longest = path.clone();
                }
            }
            let Some((at, (action, next))) = pending.pop() else {
                return Reading::Harmless(longest);
            };
            path.actions.truncate(at);
            path.states.truncate(at + 1);
            path.push(action, next);
        }
        Reading::Ambiguous
    }

    /// Returns the transitions that may be the next saved step after a path, most plausible first.
    fn candidates(&self, path: &Path, weakest: Evidence) -> Vec<(Action, State)> {
        let state = path.last();
        let at = path.actions.len();
        let model = self.model;
        let saved = &self.actions[at];
        let steps = &self.recorded.steps;
        let listed = model.listed_with(state, saved);
        let texts: Vec<_> = listed
            .iter()
            .map(|it| self.new_text(state, it, at).is_none())
            .collect();
        let is_position = matches!(saved, RecordedAction::Position(_));
        // An action that the path has taken under the saved text still has that text, and is merely disabled here.
        let was_taken = |earlier: usize| {
            steps[earlier].text == steps[at].text
                && self
                    .new_text(&path.states[earlier], &path.actions[earlier], earlier)
                    .is_none()
        };
        let may_be_renamed = is_position && !texts.contains(&true) && !(0..at).any(was_taken);
        let source = at
            .checked_sub(1)
            .map_or(&self.recorded.init, |at| &steps[at].state);
        let may_guess =
            may_be_renamed && weakest == Evidence::Guess && !model.has_digest(state, source);
        let mut candidates = Vec::new();
        for (action, has_text) in listed.into_iter().zip(texts) {
            let has_value = !is_position && saved.matches(&action);
            let has_text = has_text
                && (is_position
                    || has_value
                    || is_renumbered(&model.encode(&action, false), &steps[at].action));
            let next =
                (has_text || has_value || may_be_renamed).then(|| model.successor(state, &action));
            let Some(next) = next.flatten() else {
                continue;
            };
            // Digests would take most of the time of guessing, and only change the order of the guesses.
            let has_identity =
                has_value || is_position && !may_guess && model.has_digest(&next, &steps[at].state);
            let evidence = match (has_text, has_identity) {
                (true, true) => Evidence::TextAndIdentity,
                (true, false) => Evidence::Text,
                (false, true) => Evidence::Identity,
                (false, false) if may_guess => Evidence::Guess,
                (false, false) => continue,
            };
            candidates.push((evidence, (action, next)));
        }
        // The prefix of a log may have steps that its lines constructed.
        if let RecordedAction::Value(saved) = saved
            && self.recorded.property == EXPLAINED
            && candidates
                .iter()
                .all(|(evidence, _)| *evidence == Evidence::Text)
        {
            let step = model.reconstruct(state, &**saved);
            candidates.extend(step.map(|step| (Evidence::TextAndIdentity, step)));
        }
        let candidates = readable::sorted_by_key(candidates, |(evidence, (action, _))| {
            (*evidence, !saved.matches(action))
        });
        candidates.into_iter().map(|(_, step)| step).collect()
    }

    /// Returns whether a path has all the saved steps.
    pub(super) fn is_whole(&self, path: &Path) -> bool {
        path.actions.len() == self.actions.len()
    }

    /// Returns the index of the first state of a path that lacks its saved digest.
    pub(super) fn first_difference(&self, path: &Path) -> Option<usize> {
        let digests = self.recorded.steps.iter().map(|step| &step.state);
        let digests = [&self.recorded.init].into_iter().chain(digests);
        let mut states = path.states.iter().zip(digests);
        states.position(|(state, saved)| !self.model.has_digest(state, saved))
    }

    /// Returns the text of an action in a state, unless it is that of the saved step with this index.
    pub(super) fn new_text(&self, state: &State, action: &Action, at: usize) -> Option<String> {
        // Earlier releases escaped fewer characters.
        let saved = &readable::visible(&self.recorded.steps[at].text);
        let is_saved = |text: &str| {
            // The last step to a failure has the reason after its text.
            let has_reason = self.recorded.is_failure() && saved.starts_with(&format!("{text} ("));
            let is_reordered =
                || text.len() == saved.len() && text.contains('{') && items(text) == items(saved);
            text == saved || has_reason || is_former_text(action, text, saved) || is_reordered()
        };
        // The text of the action alone costs less, and earlier releases saved no other.
        if is_saved(&readable::visible(&self.model.describe(action))) {
            return None;
        }
        let text = readable::visible(&self.model.describe_step(state, action));
        (!is_saved(&text)).then_some(text)
    }
}

/// Returns the parts of a text in sorted order, because hash sets and maps print theirs in any order.
fn items(text: &str) -> Vec<&str> {
    let mut items: Vec<_> = text.split(['{', ',', '}']).map(str::trim).collect();
    items.sort_unstable();
    items
}

/// Returns whether two actions in JSON form differ only in numbers, which may be positions in some list.
fn is_renumbered(one: &Value, other: &Value) -> bool {
    let shape = |action: &Value| action.to_string().replace(|c: char| c.is_ascii_digit(), "");
    shape(one) == shape(other)
}
