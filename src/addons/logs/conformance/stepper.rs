//! Computes the model states that are possible after a log line or after hidden steps.

use std::borrow::Cow;
use std::rc::Rc;

use concord_search::limits::{Clock, Stop};
use concord_search::model::logged::Request;
use concord_search::model::{Action, Description, State};
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use indexmap::map::Entry;
use serde_json::Value;

use super::event::{Constraint, Hidden};
use super::model::ActionPath;
use super::paths::{Paths, Root};
use super::search::Goal;
use super::space::StateCache;
use super::{Place, Specification};

/// The number of states that are expanded between two checks of the time and memory limits.
const CHECK_EVERY: usize = 64;

/// A set of possible model states, keyed by their ids in a [`StateCache`], each with a summary of the paths to it.
pub(super) type States = IndexMap<u32, PathSummary, FixedState>;

/// A summary of the paths by which the system can have reached a state.
#[derive(Clone)]
pub(super) struct PathSummary {
    /// The number of paths, saturating.
    pub(super) count: u64,
    /// The minimum number of hidden steps on any path.
    pub(super) hidden: usize,
    /// A bound that the representative path exceeds, if any.
    pub(super) exceeded: Option<&'static str>,
    initial: u32,
    /// The last action of the representative path, if paths are kept.
    last: Option<Rc<Link>>,
}

struct Link {
    action: Action,
    before: Option<Rc<Link>>,
}

/// Drops the list iteratively, because recursion would overflow the stack.
impl Drop for Link {
    fn drop(&mut self) {
        while let Some(mut before) = self.before.take().and_then(Rc::into_inner) {
            self.before = before.before.take();
        }
    }
}

impl PathSummary {
    pub(super) fn initial(initial: u32) -> Self {
        PathSummary {
            count: 1,
            hidden: 0,
            exceeded: None,
            initial,
            last: None,
        }
    }

    pub(super) fn trail(&self) -> ActionPath {
        let links = std::iter::successors(self.last.as_deref(), |link| link.before.as_deref());
        let mut actions = Vec::from_iter(links.map(|link| link.action.clone()));
        actions.reverse();
        let initial = self.initial;
        ActionPath { initial, actions }
    }
}

pub(super) fn join(states: &mut States, state: u32, ways: PathSummary) {
    match states.entry(state) {
        Entry::Vacant(new) => _ = new.insert(ways),
        Entry::Occupied(known) => {
            let known = known.into_mut();
            let count = known.count.saturating_add(ways.count);
            if (ways.exceeded.is_some(), ways.hidden) < (known.exceeded.is_some(), known.hidden) {
                *known = ways;
            }
            known.count = count;
        }
    }
}

pub(super) struct Stepper<'a> {
    pub(super) space: StateCache<'a>,
    pub(super) paths: Paths,
    pub(super) hidden: &'a Hidden,
    clock: &'a Clock<'a>,
    goal: Goal,
    max_states: usize,
    /// The maximum number of states that were possible at once so far.
    pub(super) width: usize,
    /// The number of states that were expanded.
    pub(super) visits: usize,
    /// The maximum number of states to expand. Exceeding it fails with [`Stop::States`].
    pub(super) max_visits: usize,
    /// Whether a step was skipped because its target is outside the model's bounds.
    pub(super) is_cut: bool,
    /// A cache with, for each distinct action, the serial number of the last constraint that it was matched against,
    /// and the result.
    answers: Vec<(u64, bool)>,
    constraints: u64,
}

/// A log line's constraint while it is matched against a set of states.
struct AppliedConstraint<'a> {
    constraint: &'a Constraint,
    place: Option<&'a Place>,
    is_hidden: bool,
    /// Whether the field paths in the patterns `args`, `before` and `after` are known to exist in the model.
    are_known: [bool; 3],
}

impl<'a> Stepper<'a> {
    pub(super) fn new(
        model: &'a Description<'a>,
        hidden: &'a Hidden,
        clock: &'a Clock<'a>,
        max_states: Option<usize>,
        goal: Goal,
    ) -> Self {
        Stepper {
            space: StateCache::new(model),
            paths: Paths::default(),
            hidden,
            clock,
            goal,
            max_states: max_states.unwrap_or(Specification::DEFAULT_WIDTH),
            width: 0,
            visits: 0,
            max_visits: usize::MAX,
            is_cut: false,
            answers: Vec::new(),
            constraints: 0,
        }
    }

    pub(super) fn states(
        &mut self,
        states: impl IntoIterator<Item = (State, PathSummary)>,
    ) -> States {
        (states.into_iter())
            .map(|(state, ways)| (self.space.add(state), ways))
            .collect()
    }

    /// Returns `states` and all states that are reachable from them in up to `most` hidden steps.
    pub(super) fn with_hidden<'s>(
        &mut self,
        states: &'s States,
        most: u16,
    ) -> Result<Cow<'s, States>, Stop> {
        let (mut all, mut last) = (Cow::Borrowed(states), Cow::Borrowed(states));
        if self.hidden.kinds.is_empty() {
            return Ok(all);
        }
        let hidden = Constraint {
            kinds: self.hidden.kinds.clone(),
            ..Constraint::default()
        };
        for _ in 0..most {
            if last.is_empty() {
                break;
            }
            let mut next = States::default();
            self.apply(&last, &hidden, None, true, &mut next)?;
            for (state, ways) in &mut next {
                ways.hidden += 1;
                join(all.to_mut(), *state, ways.clone());
            }
            self.measure(all.len())?;
            last = Cow::Owned(next);
        }
        Ok(all)
    }

    /// Adds to `next` the states that are possible after a log line. A line without a constraint leaves the states
    /// unchanged.
    pub(super) fn step(
        &mut self,
        states: &States,
        constraint: Option<&Constraint>,
        place: Option<&Place>,
        next: &mut States,
    ) -> Result<(), Stop> {
        let Some(constraint) = constraint else {
            return states.iter().try_for_each(|(state, ways)| {
                join(next, *state, ways.clone());
                self.visit()
            });
        };
        self.apply(states, constraint, place, false, next)
    }

    fn apply(
        &mut self,
        states: &States,
        constraint: &Constraint,
        place: Option<&Place>,
        is_hidden: bool,
        next: &mut States,
    ) -> Result<(), Stop> {
        self.constraints += 1;
        let mut applied = AppliedConstraint {
            constraint,
            place,
            is_hidden,
            are_known: [false; 3],
        };
        let request = Request {
            line: constraint.line(),
            is_hidden,
            lifts_bounds: matches!(self.goal, Goal::Beyond(_)),
        };
        for (&state, ways) in states {
            self.visit()?;
            if !self.state_matches(&mut applied, 1, state) {
                continue;
            }
            if constraint.kinds.is_empty() {
                if self.holds(&applied, state, state) {
                    join(next, state, ways.clone());
                }
                continue;
            }
            let steps = self.space.constructed(state, &request);
            for step in &*steps.unwrap_or_else(|| self.space.listed(state)) {
                if !self.label_matches(&mut applied, step.label) {
                    continue;
                }
                let Some(target) = self.space.target(state, step) else {
                    continue;
                };
                if step.exceeds.get().is_some() && !request.lifts_bounds {
                    self.is_cut = true;
                } else if self.state_matches(&mut applied, 2, target)
                    && self.holds(&applied, state, target)
                {
                    let last = (self.goal == Goal::Path).then(|| {
                        Rc::new(Link {
                            action: step.action.clone(),
                            before: ways.last.clone(),
                        })
                    });
                    let exceeded = ways.exceeded.or(step.exceeds.get());
                    join(
                        next,
                        target,
                        PathSummary {
                            last,
                            exceeded,
                            ..*ways
                        },
                    );
                }
            }
            self.measure(next.len())?;
        }
        Ok(())
    }

    /// Matches a state against the constraint's pattern `before` (if `part` is 1) or `after` (if it is 2).
    fn state_matches(
        &mut self,
        applied: &mut AppliedConstraint<'_>,
        part: usize,
        state: u32,
    ) -> bool {
        let constraint = applied.constraint;
        let pattern: &Option<Value> = if part == 1 {
            &constraint.before
        } else {
            &constraint.after
        };
        let Some(pattern) = pattern else {
            return true;
        };
        let (view, is_known) = (self.space.view(state), &mut applied.are_known[part]);
        *is_known = *is_known || self.paths.record(Root::State, pattern, view, applied.place);
        view.matches(pattern)
    }

    fn label_matches(&mut self, applied: &mut AppliedConstraint<'_>, label: u32) -> bool {
        if self.answers.len() <= label as usize {
            self.answers.resize(label as usize + 1, (0, false));
        }
        let answer = &mut self.answers[label as usize];
        if answer.0 != self.constraints {
            let (label, is_known) = (self.space.label(label), &mut applied.are_known[0]);
            let matches = applied.constraint.has_kind(label)
                && applied.constraint.args.as_ref().is_none_or(|args| {
                    *is_known = *is_known
                        || self
                            .paths
                            .record(Root::Args, args, &label.args, applied.place);
                    label.args.matches(args)
                });
            *answer = (self.constraints, matches);
        }
        answer.1
    }

    fn holds(&self, applied: &AppliedConstraint<'_>, before: u32, after: u32) -> bool {
        let (space, constraint) = (&self.space, applied.constraint);
        applied.is_hidden
            || constraint.fields.is_none()
            || (space.model).line_holds(&constraint.line(), space.state(before), space.state(after))
    }

    fn visit(&mut self) -> Result<(), Stop> {
        if self.visits.is_multiple_of(CHECK_EVERY)
            && let Some(stop) = self.clock.stop_growing()
        {
            return Err(stop);
        }
        self.visits += 1;
        (self.visits <= self.max_visits)
            .then_some(())
            .ok_or(Stop::States)
    }

    /// Records the number of states that are possible at once, and fails if it exceeds the maximum.
    pub(super) fn measure(&mut self, states: usize) -> Result<(), Stop> {
        self.width = self.width.max(states);
        (states <= self.max_states)
            .then_some(())
            .ok_or(Stop::States)
    }
}
