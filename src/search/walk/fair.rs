//! A round-robin schedule over the fairness constraints of a model.
//!
//! The schedule has no random source, so that the shrinker can repeat it after any prefix.

use foldhash::HashMap;

use super::Step;
use crate::fairness::{Constraint, Strength};
use crate::model::{Action, Description, State};

/// Always takes the enabled action whose fairness constraint has waited longest.
pub struct FairSchedule<'a> {
    model: &'a Description<'a>,
    /// The strongest fairness that any property assumes for each action kind.
    by_kind: Vec<Option<Strength>>,
    waiting: HashMap<Constraint, Waiting>,
    /// The number of steps before the first visit of each state.
    visited: HashMap<State, usize>,
    steps: usize,
}

/// The time since which a constraint waits. The longest wait compares least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Waiting {
    /// The step in which the constraint was last taken, or else first listed.
    since: usize,
    was_taken: bool,
}

/// The decision of a [`FairSchedule`] in one state.
pub struct Turn {
    /// The next step, unless no action is enabled.
    pub step: Option<Step>,
    /// Whether no fair action is enabled.
    pub is_quiet: bool,
    /// The number of steps since the first visit of the state, if they have taken every constraint that it enables.
    /// Such a cycle is weakly fair. It may still starve a strongly fair action, or one that leaves the boundary.
    pub cycle_length: Option<usize>,
}

impl<'a> FairSchedule<'a> {
    /// Creates a schedule that is fair for all liveness properties of the model at once.
    pub fn new(model: &'a Description<'a>) -> Self {
        let mut by_kind = vec![None; model.kinds.declared.len()];
        for property in model.properties.iter().chain(&model.skipped_goals) {
            for (strongest, own) in by_kind.iter_mut().zip(model.fairness_by_kind(property)) {
                *strongest = own.max(*strongest);
            }
        }
        FairSchedule {
            model,
            by_kind,
            waiting: HashMap::default(),
            visited: HashMap::default(),
            steps: 0,
        }
    }

    /// Chooses the step from `state`, which must be the target of the previous one.
    pub fn turn(&mut self, state: &State) -> Turn {
        let actions = self.model.listed(state);
        let mut queue = Vec::with_capacity(actions.len());
        for (choice, action) in actions.iter().enumerate() {
            queue.push((choice, self.longest_wait(state, action)));
        }
        // The rotation breaks ties, so that the actions of one constraint take turns as well.
        queue.rotate_left(self.steps % actions.len().max(1));
        // Without stuttering, a path goes on while any action is enabled. Unfair actions are then the last resort.
        queue.sort_by_key(|(choice, waiting)| {
            (
                waiting.is_none(),
                *waiting,
                !matches!(actions[*choice], Action::Stutter),
            )
        });
        let take =
            |(choice, waiting)| Some((Step::take(self.model, state, &actions, choice)?, waiting));
        let (step, waiting) = queue.into_iter().find_map(take).unzip();
        let waiting = waiting.flatten();
        let cycle_length = self.visit(state, waiting);

        if let Some(instance) = step
            .as_ref()
            .and_then(|step| self.model.instance(state, &step.action))
        {
            for constraint in instance.constraints(&self.by_kind) {
                self.waiting.insert(
                    constraint,
                    Waiting {
                        since: self.steps,
                        was_taken: true,
                    },
                );
            }
        }
        self.steps += 1;
        Turn {
            step,
            is_quiet: waiting.is_none(),
            cycle_length,
        }
    }

    /// Returns the longest wait among the constraints of an action, if it has any. A new constraint begins to wait.
    fn longest_wait(&mut self, state: &State, action: &Action) -> Option<Waiting> {
        let new = Waiting {
            since: self.steps,
            was_taken: false,
        };
        let mut longest = None;
        for constraint in self
            .model
            .listed_instance(state, action)?
            .constraints(&self.by_kind)
        {
            let waiting = *self.waiting.entry(constraint).or_insert(new);
            longest = Some(waiting.min(longest.unwrap_or(waiting)));
        }
        longest
    }

    /// Records a visit of a state, given the longest wait of a constraint that it enables. Returns
    /// [`Turn::cycle_length`].
    fn visit(&mut self, state: &State, longest: Option<Waiting>) -> Option<usize> {
        let first = *self.visited.entry(state.clone()).or_insert(self.steps);
        let is_fair = longest.is_none_or(|waiting| waiting.was_taken && waiting.since >= first);
        (first < self.steps && is_fair).then(|| self.steps - first)
    }
}
