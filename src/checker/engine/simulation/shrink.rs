//! Delta debugging of a walk that violates an `always`.

use std::iter::successors;
use std::ops::Range;

use crate::checker::Checkable;
use crate::counterexample::path::Path;
use crate::model::plan::{Plan, successor};
use crate::search::limits::Clock;

/// Up to so many steps in a row are left out at every place, more of them block by block.
const FEW: usize = 6;

/// A path that violates the claim as these [choices](super::RandomWalk::choices) do, and that does so no longer without any
/// one of its steps.
pub(super) fn shrink<M: Checkable>(
    plan: &Plan<'_, M>,
    claim: usize,
    choices: &[u32],
    clock: &Clock<'_>,
) -> Path<M> {
    let path = chosen(plan, choices);
    let mut path = path.expect("actions and next_state give the same steps at every call");
    loop {
        let before = path.actions.len();
        let halves = successors(Some(before / 2), |size| Some(size / 2));
        for size in halves.take_while(|size| *size > FEW).chain((1..=FEW).rev()) {
            let mut first = 0;
            while first + size <= path.actions.len() && clock.stop().is_none() {
                match without(plan, claim, &path, first..first + size) {
                    Some(shorter) => path = shorter,
                    None => first += if size > FEW { size } else { 1 },
                }
            }
        }
        if path.actions.len() == before {
            return path;
        }
    }
}

fn chosen<M: Checkable>(plan: &Plan<'_, M>, choices: &[u32]) -> Option<Path<M>> {
    let (initial, choices) = choices.split_first()?;
    let mut path = Path::from(plan.initial().nth(*initial as usize)?);
    for choice in choices {
        let action = actions(plan, &path).into_iter().nth(*choice as usize)?;
        let next = successor(plan.model, path.last(), &action)?;
        path.push(action, next);
    }
    Some(path)
}

/// The path up to its first violation if these steps are left out, and those that they made possible.
fn without<M: Checkable>(
    plan: &Plan<'_, M>,
    claim: usize,
    path: &Path<M>,
    gap: Range<usize>,
) -> Option<Path<M>> {
    let model = plan.model;
    let mut shorter = Path {
        states: path.states[..=gap.start].to_vec(),
        actions: path.actions[..gap.start].to_vec(),
    };
    for wanted in &path.actions[gap.end..] {
        // An action may be known by its place among the others, which is another one now. Its text is the same.
        let text = model.describe(wanted);
        let alike = actions(plan, &shorter).into_iter();
        let alike = alike.filter(|action| {
            model.class_of(action) == model.class_of(wanted) && model.describe(action) == text
        });
        if let Some(action) = alike.min_by_key(|action| action != wanted)
            && let Some(next) = successor(model, shorter.last(), &action)
        {
            shorter.push(action, next);
            if shorter.objection(plan, claim, None).is_none() {
                return Some(shorter);
            }
        }
    }
    None
}

fn actions<M: Checkable>(plan: &Plan<'_, M>, path: &Path<M>) -> Vec<M::Action> {
    let mut actions = Vec::new();
    plan.model.actions(path.last(), &mut actions);
    actions
}
