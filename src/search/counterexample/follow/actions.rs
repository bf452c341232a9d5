//! Follows the saved actions of a model.

use super::{Guesses, MAX_INSERTED};
use crate::counterexample::format::Counterexample;
use crate::counterexample::path::Path;
use crate::limits::Clock;
use crate::model::{Action, Description, State};
use crate::readable::visible;
use crate::simulator::similarity;

/// An enabled action with its text and its target.
struct Transition {
    text: String,
    action: Action,
    next: State,
}

/// Returns a path that resembles the saved one, or `None` if the model has no initial state.
pub fn follow(
    model: &Description<'_>,
    recorded: &Counterexample,
    guesses: &mut Guesses<'_>,
    clock: &Clock<'_>,
) -> Option<Path> {
    let is_saved_start = |state: &State| model.has_digest(state, &recorded.init).into();
    let mut path = Path::new(guesses.best(&mut model.initial(), &is_saved_start)?);
    let is_saved = |text: &str| recorded.steps.iter().any(|step| step.text == text);
    for step in recorded.steps.iter().take_while(|_| clock.stop().is_none()) {
        let saved = model.decode(&step.action, recorded.is_failure());
        for _ in 0..MAX_INSERTED {
            let listed = match &saved {
                Ok(saved) => model.listed_with(path.last(), saved),
                Err(_) => model.listed(path.last()),
            };
            let mut options = transitions(model, path.last(), listed);
            let is_enabled = options.iter().any(|it| it.text == step.text);
            // An action with the text of another saved step is neither new nor renamed.
            options.retain(|it| it.text == step.text || !is_saved(&it.text));
            if !is_enabled && guesses.departs(8) {
                break;
            }
            // Every other attempt inserts nothing, which suits a long path whose steps are all renamed.
            let inserts = !is_enabled && guesses.attempt % 2 == 1 && guesses.departs(2);
            let chosen = if inserts {
                guesses.any(&mut options)
            } else {
                guesses.best(&mut options, &|it| {
                    let is_same = model.encode(&it.action, false) == step.action;
                    2 * similarity(&it.text, &step.text) + u64::from(is_same)
                })
            };
            if let Some(chosen) = chosen {
                path.push(chosen.action, chosen.next);
            }
            if !inserts {
                break;
            }
        }
    }
    // The violation may now come a few steps later.
    for _ in 0..guesses.attempt.min(MAX_INSERTED as u64) {
        let mut options = transitions(model, path.last(), model.listed(path.last()));
        if let Some(chosen) = guesses.any(&mut options) {
            path.push(chosen.action, chosen.next);
        }
    }
    Some(path)
}

/// Returns those of the listed actions that are enabled.
fn transitions(model: &Description<'_>, state: &State, listed: Vec<Action>) -> Vec<Transition> {
    let transition = |action| {
        Some(Transition {
            next: model.successor(state, &action)?,
            text: visible(&model.describe_step(state, &action)),
            action,
        })
    };
    listed.into_iter().filter_map(transition).collect()
}
