//! Shrinks a random walk that violates a property, by delta debugging.

use std::iter::successors;

use concord_search::counterexample::path::Path;
use concord_search::limits::{Clock, Limits};
use concord_search::model::{Action, Description, State};

use super::settle::{Ending, settle};

/// The maximum number of consecutive steps whose removal is tried at every offset. Longer runs are tried only in
/// blocks.
const FEW: usize = 6;
/// The maximum number of other initial states that are tried.
const MAX_STARTS: usize = 32;

/// Shrinks the walks that violate one property.
pub(crate) struct Shrinker<'a> {
    pub(crate) model: &'a Description<'a>,
    pub(crate) property: usize,
    /// The maximum number of fair steps that follow each attempt, if the property is a liveness property.
    pub(crate) settle_steps: usize,
    pub(crate) clock: &'a Clock<'a>,
}

/// A path that violates the property.
pub(crate) struct Violation {
    pub(crate) path: Path,
    pub(super) cycle_start: Option<usize>,
    /// The number of steps before the fair schedule, which only a liveness property has.
    random_steps: usize,
}

impl Shrinker<'_> {
    /// Shrinks the walk with these [choices](super::random_walk::RandomWalk::choices) until none of its random steps
    /// can be removed. Returns `None` if the walk does not repeat.
    pub(crate) fn shrink(&self, choices: &[u32]) -> Option<Violation> {
        let path = Path::of_listed(self.model, choices)?;
        let mut best = if self.is_liveness() {
            // A timeout may end the shrinking, but must not lose the violation.
            self.settle(path, &Clock::start(&Limits::default()))?
        } else {
            Violation::of_invariant(path)
        };
        let mut starts = self.model.initial();
        // Models tend to list their smallest configurations first.
        starts.truncate(MAX_STARTS.min(choices[0] as usize));
        loop {
            let before = best.size();
            best = self.remove_steps(best);
            for start in &starts {
                let moved = self.replay(Path::new(start.clone()), best.random_actions(), &[]);
                best = moved
                    .filter(|moved| moved.size() < best.size())
                    .unwrap_or(best);
            }
            if best.size() == before {
                return Some(self.joined(&best).unwrap_or(best));
            }
        }
    }

    /// Returns the violation without the separate steps that only choose the arguments of later ones.
    fn joined(&self, found: &Violation) -> Option<Violation> {
        // The steps to a failure are saved by their positions, which a joined step lacks.
        if self.model.guard == Some(self.property) {
            return None;
        }
        let path = found.path.joined(self.model, found.random_steps)?;
        let removed = found.path.actions.len() - path.actions.len();
        let cycle_start = match found.cycle_start {
            Some(start) if start < found.random_steps => return None,
            start => start.map(|start| start - removed),
        };
        // A property can read the previous state, which joining has changed.
        let objection = path.objection(self.model, self.property, cycle_start);
        objection.is_none().then_some(Violation {
            path,
            cycle_start,
            random_steps: found.random_steps - removed,
        })
    }

    fn is_liveness(&self) -> bool {
        self.model.properties[self.property].kind.is_liveness()
    }

    fn remove_steps(&self, mut best: Violation) -> Violation {
        let halves = successors(Some(best.random_steps / 2), |size| Some(size / 2));
        for size in halves.take_while(|size| *size > FEW).chain((1..=FEW).rev()) {
            let mut first = 0;
            while first + size <= best.random_steps && self.clock.stop().is_none() {
                let (gap, rest) = best.random_actions()[first..].split_at(size);
                match self.replay(best.path.prefix(first), rest, gap) {
                    Some(shorter) => best = shorter,
                    None => first += if size > FEW { size } else { 1 },
                }
            }
        }
        best
    }

    /// Appends those of `actions` that are still enabled without the steps in `gap`. Returns the path up to its first
    /// violation, if it has one.
    fn replay(&self, mut path: Path, actions: &[Action], gap: &[Action]) -> Option<Violation> {
        let mut removed = gap.to_vec();
        for original in actions {
            let action = self.find(path.last(), &self.model.renumbered(original, &removed));
            if !action.is_some_and(|action| path.take(self.model, action)) {
                removed.push(original.clone());
            } else if self.model.violates(self.property, path.last()) {
                return Some(Violation::of_invariant(path));
            }
        }
        self.settle(path, self.clock)
    }

    /// Returns the action of a state that equals `wanted`, or else has its text.
    fn find(&self, state: &State, wanted: &Action) -> Option<Action> {
        let mut listed = self.model.listed(state);
        if let Some(position) = listed.iter().position(|action| action == wanted) {
            return Some(listed.swap_remove(position));
        }
        // Without the gap, an action may differ in a detail that its text does not show.
        let kind = self.model.kind(wanted);
        let text = self.model.describe(wanted);
        listed.into_iter().find(|action| {
            self.model.listed_kind(action) == kind && self.model.describe(action) == text
        })
    }

    /// Returns the violation of a liveness property that fair steps lead to, if they do.
    fn settle(&self, mut path: Path, clock: &Clock<'_>) -> Option<Violation> {
        if !self.is_liveness() {
            return None;
        }
        let random_steps = path.actions.len();
        match settle(self.model, &mut path, self.settle_steps, clock, &mut |_| ()) {
            Ending::Violated {
                properties,
                cycle_start,
            } if properties.contains(&self.property) => Some(Violation {
                path,
                cycle_start,
                random_steps,
            }),
            _ => None,
        }
    }
}

impl Violation {
    fn of_invariant(path: Path) -> Self {
        Violation {
            random_steps: path.actions.len(),
            path,
            cycle_start: None,
        }
    }

    fn random_actions(&self) -> &[Action] {
        &self.path.actions[..self.random_steps]
    }

    /// Returns the measure that the shrinker minimizes.
    fn size(&self) -> (usize, usize) {
        (self.random_steps, self.path.actions.len())
    }
}
