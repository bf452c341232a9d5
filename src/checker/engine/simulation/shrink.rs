//! Shrinks a random walk that violates an invariant, by delta debugging.

use std::iter::successors;
use std::ops::Range;

use concord_counterexample::path::Path;
use concord_search::limits::Clock;
use concord_search::model::Description;

/// The maximum number of consecutive steps whose removal is tried at every offset. Longer runs are tried only in
/// blocks.
const FEW: usize = 6;

/// Shrinks the walk with these [choices](super::random_walk::RandomWalk::choices) to a path that violates the same property, and
/// from which no single step can be removed.
pub(crate) fn shrink(
    model: &Description<'_>,
    claim: usize,
    choices: &[u32],
    clock: &Clock<'_>,
) -> Option<Path> {
    let mut path = Path::of_listed(model, choices)?;
    loop {
        let before = path.actions.len();
        let halves = successors(Some(before / 2), |size| Some(size / 2));
        for size in halves.take_while(|size| *size > FEW).chain((1..=FEW).rev()) {
            let mut first = 0;
            while first + size <= path.actions.len() && clock.stop().is_none() {
                match without(model, claim, &path, first..first + size) {
                    Some(shorter) => path = shorter,
                    None => first += if size > FEW { size } else { 1 },
                }
            }
        }
        if path.actions.len() == before {
            return Some(path);
        }
    }
}

/// Replays `path` without the steps in `gap` and any steps that become disabled. Returns it up to its first violation
/// of the property `claim`, or `None` if there is none.
fn without(model: &Description<'_>, claim: usize, path: &Path, gap: Range<usize>) -> Option<Path> {
    let mut shorter = Path {
        states: path.states[..=gap.start].to_vec(),
        actions: path.actions[..gap.start].to_vec(),
    };
    let mut removed = path.actions[gap.clone()].to_vec();
    for original in &path.actions[gap.end..] {
        let wanted = &model.renumbered(original, &removed);
        // Without the gap, an action may differ in a detail that its text does not show.
        let (kind, text) = (model.kind(wanted), model.describe(wanted));
        let mut alike = model.listed(shorter.last());
        alike.retain(|action| {
            action == wanted || model.listed_kind(action) == kind && model.describe(action) == text
        });
        let action = alike.into_iter().min_by_key(|action| action != wanted);
        if !action.is_some_and(|action| shorter.take(model, action)) {
            removed.push(original.clone());
        } else if model.violates(claim, shorter.last()) {
            return Some(shorter);
        }
    }
    None
}
